//! The state of the router.

use std::{ops::Deref, sync::Arc, time::Duration};

use autoradio_admin::{AdminService, Context, NodeHandle};
use autoradio_placement::status::health::without_majority;
use axum::{extract::FromRef, http::StatusCode};

use super::Problem;
use crate::web::built_files::BuiltFiles;

/// How long a change waits for a leader. An election after a node's death takes about a second.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// When a client should retry a change that found no majority.
const RETRY_AFTER_S: u64 = 5;

/// The services that handlers call. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Api(Arc<Services>);

/// The content of an [`Api`].
pub(crate) struct Services {
    pub(crate) context: Context,
    /// For creating further services.
    pub(crate) node: NodeHandle,
    /// Implements the services `Admin`, `Ops`, `History`, `Recordings` and `Library`.
    pub(crate) admin: AdminService,
    pub(crate) built_files: BuiltFiles,
}

impl Api {
    pub(crate) fn new(context: Context) -> Self {
        let running = context.clone();
        let node = NodeHandle::new(move || Ok(running.clone()));
        Self(Arc::new(Services {
            context,
            admin: AdminService::new(node.clone()),
            node,
            built_files: BuiltFiles::default(),
        }))
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.context.clock.now_ms()
    }

    /// Fails unless the cluster has a leader, or elects one within [`ELECTION_TIMEOUT`].
    pub(crate) async fn require_majority(&self) -> Result<(), Problem> {
        let raft = &self.context.raft;
        let mut leader = raft.watch_leader();
        let elected = async { while !raft.has_majority() && leader.changed().await.is_ok() {} };
        if tokio::time::timeout(ELECTION_TIMEOUT, elected).await.is_ok() {
            return Ok(());
        }
        let detail = format!(
            "Nothing was changed, because this node cannot reach a majority of the cluster. {} Start the missing \
             nodes or fix the network between them, then try again.",
            without_majority(&self.context.view.now())
        );
        Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, detail).with_code("no_majority").retry_after(RETRY_AFTER_S))
    }
}

impl Deref for Api {
    type Target = Services;

    fn deref(&self) -> &Services {
        &self.0
    }
}

impl FromRef<Api> for Context {
    fn from_ref(api: &Api) -> Self {
        api.context.clone()
    }
}
