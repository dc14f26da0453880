//! Holds admin requests while the node or a new cluster starts. The etcd API can report a healthy cluster before the
//! node has started all its parts, and before the cluster has raised its feature level.

use std::time::Duration;

use autoradio_admin::NoNode;
use autoradio_machine::{Level, Machine};
use axum::{
    extract::Request,
    middleware::{Next, from_fn},
};
use tokio::time::{Instant, sleep};
use tonic::service::Routes;

use crate::context::{Context, NodeState};

/// Half of radioctl's default timeout, so that the user of a node that takes longer still learns the reason.
const START_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) fn is_starting(node: &NodeState) -> bool {
    match node {
        Ok(context) => is_forming(context),
        Err(reason) => *reason == NoNode::Starting,
    }
}

/// Whether a new or upgraded cluster is about to reach the minimum feature level. A cluster that stays below it delays
/// requests only just after this node's start.
pub(super) fn is_forming(context: &Context) -> bool {
    context.raft.read(Machine::level) < Level::MINIMUM && context.metrics.life.uptime() < START_TIMEOUT
}

/// Delays each request to these services while `must_wait` holds. Services that are added later do not wait.
pub(super) fn delay(services: Routes, must_wait: impl Fn() -> bool + Clone + Send + Sync + 'static) -> Routes {
    let wait = move |request: Request, next: Next| {
        let (must_wait, deadline) = (must_wait.clone(), Instant::now() + START_TIMEOUT);
        async move {
            while must_wait() && Instant::now() < deadline {
                sleep(POLL_INTERVAL).await;
            }
            next.run(request).await
        }
    };
    services.into_axum_router().route_layer(from_fn(wait)).into()
}
