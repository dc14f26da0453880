//! Detects dead nodes that hold transcoding leases. Each node is probed in the background, so that an unresponsive node
//! does not delay other mounts.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{
    ClusterView,
    deadline::{CHECK_INTERVAL, SENDING_WITHIN, millis},
    failover::{takeover::HolderResponse, transcode::is_gone},
    nodes::eligibility::has_fresh_report,
};
use autoradio_stream::origin::Claims;
use tokio::task::JoinSet;

/// The lease holders whose load reports are overdue.
#[derive(Default)]
pub(super) struct Holders {
    late: BTreeMap<NodeId, LateHolder>,
    probes: JoinSet<(NodeId, HolderResponse)>,
}

#[derive(Default)]
struct LateHolder {
    /// When the first unanswered probe started. The clock excludes the time during which this process was paused.
    unanswered_since: Option<Duration>,
    probed: Option<Instant>,
    is_in_flight: bool,
    /// Whether this node copies one of the holder's mounts, and that copy has stalled.
    lacks_audio: bool,
    answer: Option<HolderResponse>,
}

impl Holders {
    /// Probes each node that holds a transcoding lease and whose load report is late, unless it was probed recently.
    pub(super) fn poll(&mut self, claims: &Claims, view: &ClusterView) {
        let ctx = claims.context();
        let is_late = |node| node != view.me && !has_fresh_report(view, node);
        let leases = view.catalog.transcoders.iter().filter(|(_, lease)| is_late(lease.node));
        let late: BTreeMap<NodeId, &MountName> = leases.map(|(name, lease)| (lease.node, name)).collect();
        let has_stalled = |name| {
            ctx.logs.get(name).is_some_and(|live| {
                live.playout().deficit().is_some_and(|it| it >= SENDING_WITHIN + live.player_buffer(None).frame)
            })
        };
        self.late.retain(|node, _| late.contains_key(node));
        for (node, name) in late {
            let holder = self.late.entry(node).or_default();
            holder.lacks_audio =
                view.catalog.transcoders.iter().any(|(name, lease)| lease.node == node && has_stalled(name));
            if holder.is_in_flight || holder.probed.is_some_and(|probed| probed.elapsed() < CHECK_INTERVAL) {
                continue;
            }
            (holder.is_in_flight, holder.probed) = (true, Some(Instant::now()));
            let since = *holder.unanswered_since.get_or_insert_with(|| ctx.logs.clock().now());
            let (claims, live) = (claims.clone(), ctx.logs.open(name, &view.catalog));
            self.probes.spawn(async move {
                let mut answer = claims.elsewhere().query_holder(node, &live).await;
                if let HolderResponse::NoResponse { waited_ms: asked_ms } = &mut answer {
                    *asked_ms = millis(claims.context().logs.clock().now().saturating_sub(since));
                }
                (node, answer.net_of(claims.context().peers.round_trip(node)))
            });
        }
    }

    /// Waits for the next probe to end, and records its result. Cancel safe.
    pub(super) async fn probed(&mut self) {
        match self.probes.join_next().await {
            None => std::future::pending().await,
            Some(Ok((node, answer))) => {
                let Some(holder) = self.late.get_mut(&node) else { return };
                (holder.is_in_flight, holder.answer) = (false, Some(answer));
                if !matches!(answer, HolderResponse::NoResponse { .. }) {
                    holder.unanswered_since = None;
                }
            }
            Some(Err(error)) => {
                tracing::error!(%error, "the probe of a transcoding node panicked; this is a bug");
                self.late.clear();
            }
        }
    }

    pub(super) fn is_gone(&self, view: &ClusterView, node: NodeId) -> bool {
        let Some(LateHolder { answer: Some(answer), lacks_audio, .. }) = self.late.get(&node) else { return false };
        is_gone(view.loads.get(&node).map(|report| report.net_age_ms(view.me)), *answer, *lacks_audio)
    }
}
