//! Polls the other nodes for the state of their disks and a summary of their files.

use std::sync::Arc;

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::eligibility::is_alive;
use autoradio_proto::peer::{RecordingMountSummary, recording_request::What};
use futures_util::future::join_all;

use super::rounds::next_round;
use crate::shared::{PeerState, Shared};

pub(super) async fn run(shared: &Shared) {
    loop {
        next_round(shared).await;
        let view = shared.ctx.view.now();
        shared.peer_states.with(|states| states.retain(|node, _| view.catalog.members.contains_key(node)));
        let peers = view.catalog.members.keys().copied().filter(|node| *node != view.me && is_alive(&view, *node));
        let polls: Vec<_> = peers.map(|node| poll(shared, node)).collect();
        join_all(polls).await;
    }
}

/// A node that does not respond, such as a node of an earlier release, counts as unable to record.
async fn poll(shared: &Shared, node: NodeId) {
    let mut state = shared.peer_states.with(|states| states.get(&node).cloned()).unwrap_or_default();
    match shared.call(node, "", What::Summary(state.stamp)).await {
        Ok(reply) => {
            (state.can_record, state.can_archive) = (reply.can_record, !reply.has_archive_failure);
            if std::mem::replace(&mut state.stamp, reply.stamp) != reply.stamp {
                let parse = |it: RecordingMountSummary| {
                    Some((MountName::parse(&it.mount).ok()?, it.days.into_iter().zip(it.digests).collect()))
                };
                state.mounts = Arc::new(reply.mounts.into_iter().filter_map(parse).collect());
            }
        }
        Err(error) => {
            tracing::debug!(%error, "cannot poll a node for its recordings");
            state = PeerState { can_record: false, can_archive: false, ..state };
        }
    }
    shared.peer_states.with(|states| states.insert(node, state));
}
