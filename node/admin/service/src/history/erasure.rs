//! Erases the listener sessions on all nodes.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_files::data::Gap;
use autoradio_machine::{Level, Machine, NodeId, Refusal};
use autoradio_placement::{
    ClusterView,
    label::{node_label, sorted_labels},
    nodes::eligibility::is_alive,
    status::data_copies::HISTORY,
};
use autoradio_proto::{admin::EraseSessionsReply, failure};
use autoradio_runtime::watched::WatchReceiverExt;
use tokio::time::timeout;
use tonic::Status;

use crate::{
    Context,
    error::{from_raft, from_refusal},
};

/// How long the call waits for the nodes. The HTTP server closes a connection after a minute without progress.
const ERASE_TIMEOUT: Duration = Duration::from_secs(40);

fn pending(view: &ClusterView, before_ms: u64) -> impl Iterator<Item = NodeId> {
    let erased_ms = |id: &NodeId| view.loads.get(id).and_then(|it| it.load.history).map_or(0, |it| it.erased_ms);
    view.catalog.members.keys().copied().filter(move |id| erased_ms(id) < before_ms)
}

/// The listeners that only an unreachable node has recorded can no longer be added to the totals.
async fn note_absent_nodes(context: &Context, now_ms: u64) -> Result<(), Status> {
    let view = context.view.now();
    let uptime_ms = view.loads.get(&view.me).map_or(0, |own| own.load.uptime_s * 1_000);
    for &node in view.catalog.members.keys().filter(|node| !is_alive(&view, **node)) {
        let away_ms = view.loads.get(&node).map_or(uptime_ms, |report| report.age_ms);
        let reason = format!("{} was unreachable when the listener sessions were erased", node_label(&view, node));
        let gap = Gap::new(HISTORY, now_ms.saturating_sub(away_ms), now_ms, reason);
        let stored = context.raft.propose(gap.command(&format!("erased-{now_ms}-{node:x}"))).await;
        stored.map_err(|error| from_raft(&error))?;
    }
    Ok(())
}

pub(super) async fn erase(context: &Context, asker: &Requester) -> Result<EraseSessionsReply, Status> {
    let (level, needed) = (context.raft.read(Machine::level), Level::ELEVENTH);
    if level < needed {
        return Err(from_refusal(&Refusal::LevelTooLow { needed, level }));
    }
    let before_ms = context.history.calendar().now_ms;
    let order = autoradio_history::erase_sessions_before(before_ms);
    context.raft.propose_as(asker, order).await.map_err(|error| from_raft(&error))?;
    note_absent_nodes(context, before_ms).await.map_err(|status| failure::after("the erasure was ordered", &status))?;
    let mut views = context.view.watch();
    let is_done = |view: &Arc<ClusterView>| !pending(view, before_ms).any(|id| is_alive(view, id));
    let view = timeout(ERASE_TIMEOUT, views.until(is_done)).await.ok().and_then(Result::ok);
    let view = view.unwrap_or_else(|| context.view.now());
    Ok(EraseSessionsReply { before_ms, pending_nodes: sorted_labels(&view, pending(&view, before_ms)) })
}
