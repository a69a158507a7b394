//! A client of one API server: its connection, and what it knows of the server's kinds.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use http::Request;
use kube::config::Kubeconfig;
use serde_json::Value;
use tokio::sync::RwLock;

use super::discovery::Kinds;
use super::error::Result;
use super::install::ReadRelease;
use crate::clients::api_server::{Connection, Deadlines, Options, configuration, refused};

/// A client of one Kubernetes API server. Cheap to clone; clones share connections and what they know of kinds and releases.
#[derive(Clone)]
pub struct Client {
    connection: Connection,
    pub(super) kinds: Arc<RwLock<Option<Arc<Kinds>>>>,
    /// By namespace and name.
    pub(super) read_releases: Arc<RwLock<BTreeMap<(String, String), ReadRelease>>>,
}

impl Client {
    /// A client with the credentials of a kubeconfig (its text). Nothing is sent yet.
    ///
    /// # Errors
    /// [`Cause::Kubeconfig`](super::Cause::Kubeconfig) when the text, its certificates or the server's URL cannot be used.
    pub async fn from_kubeconfig(kubeconfig: &str, options: &Options) -> Result<Self> {
        let kubeconfig = Kubeconfig::from_yaml(kubeconfig).map_err(|error| refused(error.into()))?;
        let config = configuration(kubeconfig, options)?;
        let connection = Connection::new(Arc::new(config), options.deadlines).await?;
        Ok(Self { connection, kinds: Arc::default(), read_releases: Arc::default() })
    }

    /// The URL of the server that this client talks to.
    #[must_use]
    pub fn server(&self) -> &str {
        self.connection.server()
    }

    pub(super) fn deadlines(&self) -> Deadlines {
        self.connection.deadlines()
    }

    pub(super) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Sends a request and reads the answer as JSON.
    pub(super) async fn json(
        &self,
        attempt: &str,
        request: Result<Request<Vec<u8>>, kube::core::request::Error>,
    ) -> Result<Value> {
        self.connection.json(attempt, request).await
    }

    /// Sends a request and gives the answer's body, or fails at `deadline`.
    pub(super) async fn text(
        &self,
        attempt: &str,
        request: Result<Request<Vec<u8>>, kube::core::request::Error>,
        deadline: Duration,
    ) -> Result<String> {
        self.connection.text(attempt, request, deadline).await
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Client").field("server", &self.server()).finish_non_exhaustive()
    }
}
