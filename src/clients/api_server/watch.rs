//! A watch that goes on where it broke.

use std::pin::Pin;

use futures::future::FutureExt as _;
use futures::stream::{Stream, StreamExt as _};
use kube::api::{WatchEvent, WatchParams};
use kube::core::Request;
use serde_json::Value;

use super::connection::Connection;
use super::error::{Cause, Error, Result};

/// How long one watch lasts before the server ends it, in seconds; below what API servers and proxies allow.
const WATCH_SECONDS: u32 = 290;

/// A watch on the objects under one path.
///
/// It is open or not. One that broke is opened again where it last was, so that nothing is missed.
pub(crate) struct Watch {
    parameters: WatchParams,
    /// The newest version seen; none until the first event.
    version: Option<String>,
    events: Option<Events>,
}

type Events = Pin<Box<dyn Stream<Item = kube::Result<WatchEvent<Value>>> + Send>>;

impl Watch {
    /// Of the objects that these selectors hold, since a version; without one, whatever there is counts as a change.
    pub(crate) fn new(labels: Option<String>, fields: Option<String>, version: Option<String>) -> Self {
        let parameters = WatchParams {
            label_selector: labels,
            field_selector: fields,
            timeout: Some(WATCH_SECONDS),
            bookmarks: true,
            ..WatchParams::default()
        };
        Self { parameters, version, events: None }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.events.is_some()
    }

    /// The newest version seen.
    pub(crate) fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    /// Opens it. Only the objects' metadata is sent.
    ///
    /// # Errors
    /// [`Cause::Expired`] when the server no longer keeps what came since the version we know: anything may have changed,
    /// and the next watch begins anew.
    pub(crate) async fn open(
        &mut self,
        connection: &Connection,
        attempt: &str,
        objects: &Request,
    ) -> Result<()> {
        let version = self.version.as_deref().unwrap_or_default();
        let request = objects.watch_metadata(&self.parameters, version).map_err(|error| {
            Error::new(attempt, Cause::of(kube::Error::BuildRequest(error), connection.server()))
        })?;
        let opening = connection.stream_client().request_events::<Value>(request);
        let deadline = connection.deadlines().probe;
        match tokio::time::timeout(deadline, opening).await {
            Ok(Ok(events)) => {
                self.events = Some(Box::pin(events));
                Ok(())
            }
            Ok(Err(error)) => {
                let cause = Cause::of(error, connection.server());
                if matches!(cause, Cause::Expired) {
                    self.version = None;
                }
                Err(Error::new(attempt, cause))
            }
            Err(_) => Err(connection.timed_out(attempt, deadline)),
        }
    }

    /// True at a change; false when it ended or broke, or is not open.
    pub(crate) async fn changed(&mut self) -> bool {
        let Some(events) = &mut self.events else { return false };
        let mut changed = false;
        loop {
            // Changes that are already here belong to the same wake-up.
            let event = match events.next().now_or_never() {
                Some(event) => event,
                None if changed => return true,
                None => events.next().await,
            };
            match event {
                Some(Ok(event)) => match news(event) {
                    News::Changed(version) => {
                        self.version = version;
                        changed = true;
                    }
                    News::Bookmark(version) => self.version = Some(version),
                    News::Lost => {
                        self.version = None;
                        self.events = None;
                        return true;
                    }
                },
                Some(Err(error)) => {
                    tracing::debug!(%error, "a watch broke");
                    self.events = None;
                    return changed;
                }
                None => {
                    self.events = None;
                    return changed;
                }
            }
        }
    }
}

enum News {
    Changed(Option<String>),
    Bookmark(String),
    /// The server no longer keeps what came since the version we know: anything may have changed.
    Lost,
}

fn news(event: WatchEvent<Value>) -> News {
    match event {
        WatchEvent::Added(object) | WatchEvent::Modified(object) | WatchEvent::Deleted(object) => {
            let version = object.pointer("/metadata/resourceVersion").and_then(Value::as_str);
            News::Changed(version.map(str::to_owned))
        }
        WatchEvent::Bookmark(bookmark) => News::Bookmark(bookmark.metadata.resource_version),
        WatchEvent::Error(_) => News::Lost,
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use serde_json::json;

    use super::*;

    /// What a watch since version 1 makes of one event and the end of its stream.
    async fn after(event: &Value) -> (bool, Option<String>) {
        let event = serde_json::from_str(&event.to_string()).unwrap();
        let mut watch = Watch::new(None, None, Some("1".to_owned()));
        watch.events = Some(Box::pin(futures::stream::iter([Ok(event)])));
        (watch.changed().await, watch.version)
    }

    #[tokio::test]
    async fn a_bookmark_wakes_nobody_and_is_where_the_next_watch_begins() {
        let object = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "resourceVersion": "7" } });
        assert_eq!(
            after(&json!({ "type": "BOOKMARK", "object": object })).await,
            (false, Some("7".to_owned()))
        );
        assert_eq!(
            after(&json!({ "type": "MODIFIED", "object": object })).await,
            (true, Some("7".to_owned()))
        );
    }

    #[tokio::test]
    async fn after_a_version_that_is_no_longer_kept_anything_may_have_changed() {
        let status = json!({ "status": "Failure", "reason": "Expired", "code": 410 });
        assert_eq!(after(&json!({ "type": "ERROR", "object": status })).await, (true, None));
    }
}
