//! When a node may be sent listeners: when it has caught up with the cluster.

use std::time::Duration;

use autoradio_machine::Catalog;
use autoradio_process::backoff::Backoff;
use autoradio_watched::News;

use crate::context::Context;

/// First and longest wait between looks.
const RETRY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Sets the node ready once it has applied what the cluster had when it asked.
pub(super) async fn announce(context: Context) {
    let mut backoff = Backoff::new(RETRY.0, RETRY.1);
    loop {
        match context.stop.run_until_cancelled(context.raft.barrier()).await {
            None => return,
            Some(Ok(())) => break,
            Some(Err(error)) => tracing::debug!(%error, "not caught up yet"),
        }
        if context.stop.run_until_cancelled(tokio::time::sleep(backoff.step())).await.is_none() {
            return;
        }
    }
    // Until the others know where this node is, it is sent nobody; and they take it for one that has never started, which may be
    // let in anew under its id.
    let (me, mut catalog) = (context.raft.node_id(), context.raft.watch_catalog());
    let is_known = |catalog: &Catalog| catalog.members.get(&me).is_some_and(|member| !member.client_urls.is_empty());
    let known = context.config.client_urls.is_empty() || {
        let known = context.stop.run_until_cancelled(catalog.until(is_known)).await;
        matches!(known, Some(Ok(_)))
    };
    if !known {
        return;
    }
    context.metrics.life.set_ready(true);
    tracing::info!(node = %context.config.name, "ready");
    // A node that is told to restart again at once keeps its turn.
    let given_back =
        context.air.handover.until_begun(super::restart_turn::give_back(&context.raft, &context.config.name));
    context.stop.run_until_cancelled(given_back).await;
}
