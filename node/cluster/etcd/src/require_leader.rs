//! Implements etcd's `WithRequireLeader` (the metadata key `hasleader`). Such a request fails at once when there is no
//! leader, so that the client can try another node.

use std::time::Duration;

use autoradio_cluster::raft::RaftHandle;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::time::timeout;
use tonic::{Request, Status, metadata::MetadataMap, service::Interceptor};

const KEY: &str = "hasleader";

/// How long a stream tolerates having no leader. As in etcd, this is three election timeouts of one second.
const LEADERLESS_MAX: Duration = Duration::from_secs(3);

/// Whether the request requires a leader.
pub(super) fn is_required(metadata: &MetadataMap) -> bool {
    metadata.get(KEY).is_some_and(|value| value.as_bytes() == b"true")
}

pub(super) fn no_leader() -> Status {
    Status::unavailable("etcdserver: no leader")
}

/// Rejects requests that require a leader while there is none.
#[derive(Clone)]
pub(super) struct RequireLeader {
    pub(super) raft: RaftHandle,
}

impl Interceptor for RequireLeader {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let has_leader = || self.raft.watch_leader().value().is_some();
        if is_required(request.metadata()) && !has_leader() { Err(no_leader()) } else { Ok(request) }
    }
}

/// Waits until there has been no leader for [`LEADERLESS_MAX`], or Raft has stopped.
pub(super) async fn lost(raft: &RaftHandle) {
    let mut leaders = raft.watch_leader();
    loop {
        if leaders.until(Option::is_none).await.is_err() {
            return;
        }
        let found = timeout(LEADERLESS_MAX, leaders.until(Option::is_some)).await;
        if !matches!(found, Ok(Ok(_))) {
            return;
        }
    }
}
