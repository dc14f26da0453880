//! Decides when a node is ready for listeners. It is ready once it has caught up with the cluster, or has found that
//! the cluster has no majority.

use std::time::Duration;

use autoradio_machine::Catalog;
use autoradio_runtime::backoff::Backoff;
use autoradio_runtime::watched::WatchReceiverExt;
use tokio::time::sleep;

use crate::context::Context;

/// The initial and the maximum delay between attempts to catch up with the cluster.
const RETRY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));
/// How often a starting node checks whether it is isolated.
const POLL_EVERY: Duration = Duration::from_millis(100);

/// Marks the node as ready. An isolated node serves from its last known configuration (invariant 5).
pub(super) async fn announce(context: Context) {
    let announce = async {
        let is_current = tokio::select! {
            () = catch_up(&context) => true,
            () = isolated_with_configuration(&context) => false,
        };
        if context.raft.watch_catalog().until(|catalog| is_published(&context, catalog)).await.is_err() {
            return;
        }
        context.metrics.life.set_ready(true);
        tracing::info!(node = %context.config.name, "ready");
        if !is_current {
            tracing::warn!("cannot reach a majority of the cluster; serving from the last known configuration");
            catch_up(&context).await;
        }
        // End the turn to restart, unless another restart of this node has already started.
        context.http.handover.until_begun(crate::restart_turn::release(&context)).await;
    };
    context.stop.run_until_cancelled(announce).await;
}

/// Returns when the node has applied everything that was committed before the call.
async fn catch_up(context: &Context) {
    let mut backoff = Backoff::new(RETRY.0, RETRY.1);
    while let Err(error) = context.raft.barrier().await {
        tracing::debug!(%error, "this node has not caught up with the leader yet");
        sleep(backoff.next_delay()).await;
    }
}

async fn isolated_with_configuration(context: &Context) {
    let is_member =
        |catalog: &Catalog| catalog.members.contains_key(&context.raft.node_id()) && is_published(context, catalog);
    while !(context.http.logs.isolation().is_isolated() && context.raft.with_catalog(is_member)) {
        sleep(POLL_EVERY).await;
    }
}

/// Whether the member list contains this node's addresses. Until it does, other nodes send no clients to this node.
/// They also assume that this node has never started, so another machine could join under its id.
fn is_published(context: &Context, catalog: &Catalog) -> bool {
    context.config.client_urls.is_empty()
        || catalog.members.get(&context.raft.node_id()).is_some_and(|member| !member.client_urls.is_empty())
}
