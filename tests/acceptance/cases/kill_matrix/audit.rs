//! The API server as a witness: its audit log, which it sends before it carries out a request and after, and for whose
//! answer it waits.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use hyper::StatusCode;
use libtest_mimic::Failed;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::acts::{Act, Seen, Witness};
use crate::http::{Answered, Server};

/// Who the provider is to the API server.
const USER: &str = "admin";

/// Receives the audit events of the provider's writes.
pub(crate) struct Audit {
    server: Server,
    folder: PathBuf,
    log: Arc<Log>,
}

#[derive(Default)]
struct Log {
    kept: Mutex<Kept>,
    /// How often what was held was let go, and whether it may go on.
    let_go: watch::Sender<(u64, bool)>,
}

#[derive(Default)]
struct Kept {
    /// With the id under which the API server tells of a request again.
    seen: Vec<(String, Seen)>,
    hold: Hold,
    /// The acts that wait now.
    held: Vec<Act>,
    /// The ids of requests that were dropped. The API server asks again whether it may carry them out.
    dropped: Vec<Value>,
}

#[derive(Default)]
struct Hold {
    acts: Vec<Act>,
    /// They are counted from there on.
    since: usize,
    /// Once they were carried out.
    reply: bool,
}

impl Audit {
    /// Listens, and writes the files that an API server needs into a folder.
    pub(crate) async fn listen(address: Ipv4Addr, folder: &Path) -> Result<Self, Failed> {
        let log = Arc::new(Log::default());
        let told = Arc::clone(&log);
        let server = Server::serve(address, move |(_, _, body)| answer(Arc::clone(&told), body)).await?;
        let audit = Self { server, folder: folder.to_owned(), log };
        let cluster = json!({ "name": "test", "cluster": { "server": audit.server.url() } });
        let context = json!({ "name": "test", "context": { "cluster": "test", "user": "" } });
        let kubeconfig = json!({ "apiVersion": "v1", "kind": "Config", "clusters": [cluster],
            "contexts": [context], "current-context": "test" });
        let writes = json!({ "level": "Metadata", "users": [USER],
            "verbs": ["create", "update", "patch", "delete", "deletecollection"] });
        let policy = json!({ "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["ResponseStarted"],
            "rules": [writes, { "level": "None" }] });
        // JSON is YAML.
        std::fs::write(audit.kubeconfig(), kubeconfig.to_string())?;
        std::fs::write(audit.policy(), policy.to_string())?;
        Ok(audit)
    }

    fn kubeconfig(&self) -> PathBuf {
        self.folder.join("audit-webhook.yaml")
    }

    fn policy(&self) -> PathBuf {
        self.folder.join("audit-policy.yaml")
    }

    /// The API server's flags, as a patch of Talos' configuration in a module.
    pub(crate) fn patch(&self) -> String {
        format!(
            r#"yamlencode({{ cluster = {{ apiServer = {{ extraArgs = {{
                "audit-policy-file" = "{}", "audit-webhook-config-file" = "{}", "audit-webhook-mode" = "blocking-strict"
            }} }} }} }})"#,
            self.policy().display(),
            self.kubeconfig().display()
        )
    }

    /// How many acts there were so far.
    pub(crate) fn count(&self) -> usize {
        self.log.kept().seen.len()
    }

    /// What was seen after these many acts.
    pub(crate) fn seen(&self, since: usize) -> Vec<Seen> {
        self.log.kept().seen.iter().skip(since).map(|(_, seen)| seen.clone()).collect()
    }

    /// Has the API server wait before it carries out any of these acts, or before it answers them.
    pub(crate) fn hold(&self, acts: Vec<Act>, since: usize, reply: bool) {
        self.log.kept().hold = Hold { acts, since, reply };
    }

    /// The acts at which the API server waits: several, where they are sent at once.
    pub(crate) fn held(&self) -> Vec<Act> {
        self.log.kept().held.clone()
    }

    /// Lets the API server go on; with `dropped` it refuses what it did not carry out yet.
    pub(crate) fn let_go(&self, dropped: bool) {
        let mut kept = self.log.kept();
        (kept.hold, kept.held) = Default::default();
        drop(kept);
        self.log.let_go.send_modify(|(count, goes_on)| (*count, *goes_on) = (*count + 1, !dropped));
    }
}

impl Log {
    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes an event. Whether it is to be held.
    fn note(&self, event: &Value) -> bool {
        let text = |path: &str| event.pointer(path).and_then(Value::as_str).unwrap_or_default();
        // A dry run changes nothing, and a review is a question.
        if text("/requestURI").contains("dryRun=") || text("/objectRef/apiGroup") == "authorization.k8s.io" {
            return false;
        }
        let (id, completed) = (text("/auditID"), text("/stage") == "ResponseComplete");
        let mut kept = self.kept();
        if !completed {
            let parts = [text("/objectRef/namespace"), text("/objectRef/resource"), text("/objectRef/name")];
            let parts =
                parts.into_iter().chain([text("/objectRef/subresource")]).filter(|part| !part.is_empty());
            let what = format!("{} {}", text("/verb"), parts.collect::<Vec<_>>().join("/"));
            let at = text("/requestReceivedTimestamp").parse().unwrap_or_default();
            kept.seen.push((id.to_owned(), Seen { at, witness: Witness::Kubernetes, what }));
        }
        let Some(position) = kept.seen.iter().rposition(|(known, _)| known == id) else { return false };
        let what = kept.seen[position].1.what.clone();
        let counted = kept.seen[..=position].iter().skip(kept.hold.since);
        let number = counted.filter(|(_, seen)| seen.what == what).count();
        let act = Act { witness: Witness::Kubernetes, what, number };
        let is_held = kept.hold.reply == completed && kept.hold.acts.contains(&act);
        kept.held.extend(is_held.then_some(act));
        is_held
    }
}

async fn answer(log: Arc<Log>, body: Bytes) -> Answered {
    let mut let_go = log.let_go.subscribe();
    let events: Value = serde_json::from_slice(&body).unwrap_or_default();
    let id = &events["items"][0]["auditID"];
    if log.kept().dropped.contains(id) {
        return (StatusCode::FORBIDDEN, Bytes::from_static(b"{}"));
    }
    // Each is noted, also behind one that is held.
    let held = events["items"].as_array().into_iter().flatten().filter(|event| log.note(event)).count() > 0;
    // The sender lives as long as the log.
    let goes_on = !held || (let_go.changed().await.is_ok() && let_go.borrow().1);
    log.kept().dropped.extend((!goes_on).then(|| id.clone()));
    let status = if goes_on { StatusCode::OK } else { StatusCode::FORBIDDEN };
    (status, Bytes::from_static(b"{}"))
}
