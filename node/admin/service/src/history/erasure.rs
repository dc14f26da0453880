//! Erases the listener sessions on all nodes.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_machine::{Level, Machine, NodeId, Refusal};
use autoradio_placement::{ClusterView, label::sorted_labels, nodes::eligibility::is_alive};
use autoradio_proto::admin::EraseSessionsReply;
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

pub(super) async fn erase(context: &Context, asker: &Requester) -> Result<EraseSessionsReply, Status> {
    let (level, needed) = (context.raft.read(Machine::level), Level::ELEVENTH);
    if level < needed {
        return Err(from_refusal(&Refusal::LevelTooLow { needed, level }));
    }
    let before_ms = context.history.calendar().now_ms;
    let order = autoradio_history::erase_sessions_before(before_ms);
    context.raft.propose_as(asker, order).await.map_err(|error| from_raft(&error))?;
    let mut views = context.view.watch();
    let is_done = |view: &Arc<ClusterView>| !pending(view, before_ms).any(|id| is_alive(view, id));
    let view = timeout(ERASE_TIMEOUT, views.until(is_done)).await.ok().and_then(Result::ok);
    let view = view.unwrap_or_else(|| context.view.now());
    Ok(EraseSessionsReply { before_ms, pending_nodes: sorted_labels(&view, pending(&view, before_ms)) })
}
