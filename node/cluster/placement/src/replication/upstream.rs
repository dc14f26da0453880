//! Chooses the upstream, the node from which this node copies a mount. That is its parent in the [tree](super::tree),
//! unless the parent fails or stalls.
//!
//! It decides from load reports alone, so a mount without a source causes no traffic.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{MountName, NodeId};

use crate::{
    ClusterView,
    deadline::{Deadline, millis, request_time},
    nodes::{
        eligibility::{can_supply, has_fresh_report, is_alive, is_reached},
        link,
    },
    replication::{
        followers::upstreams,
        lag::{self, LagDetector, LogPosition},
    },
};

/// An upstream counts as stalled if it sends nothing for this long, plus some round trips, while another node has newer
/// frames.
pub const STALL_MS: u64 = 1_500;
/// The number of round-trip times that are added to [`STALL_MS`]. Opening a connection takes three round trips, and TCP
/// needs about as many to recover from a lost packet.
const STALL_ROUND_TRIPS: u32 = 4;
/// The stall timeout doubles after this many stalls without a frame, up to [`DOUBLINGS_MAX`] times.
const STALLS_PER_DOUBLING: u32 = 4;
const DOUBLINGS_MAX: u32 = 4;
/// How long a frame may take to arrive after a load report has announced it. A report can overtake the frame, and Ogg
/// pages may be seconds apart.
const IN_FLIGHT_MS: u64 = 500;
/// The initial and the maximum backoff before a failed upstream is tried again, if there is no other upstream.
const RETRY_MS: (u64, u64) = (50, 2_000);
/// The initial and the maximum backoff before replication switches from a working upstream back to a parent node that
/// failed earlier.
const RETURN_MS: (u64, u64) = (500, 300_000);
/// A stall or a timeout counts as this many failures, because detecting it uses up seconds of the listeners' buffers.
const STALL_STRIKES: u32 = 5;

/// How an upstream has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The upstream rejected the subscription, or ended it.
    Ended,
    /// The upstream lacks the next frames.
    LacksFrames,
    /// The upstream did not respond in time.
    TimedOut,
    /// The upstream sends nothing or sends more slowly than real time, while other nodes have newer frames.
    Stalled,
}

/// The current state of this node's copy of one mount.
#[derive(Clone, Copy, Debug)]
pub struct CopyState<'a> {
    /// The current view of the cluster.
    pub view: &'a ClusterView,
    /// The mount that is copied.
    pub mount: &'a MountName,
    /// The copy's newest frame.
    pub newest: LogPosition,
    /// The current time on a monotonic clock, in milliseconds.
    pub now_ms: u64,
}

impl CopyState<'_> {
    fn is_ahead(&self, node: NodeId) -> bool {
        is_alive(self.view, node) && self.view.log(node, self.mount).is_some_and(|log| log.position() > self.newest)
    }

    /// Whether `node` holds a claim under which no node has frames yet. It fetches the earlier frames itself.
    fn is_about_to_play(&self, node: NodeId) -> bool {
        let Some(claim) = self.view.catalog.origins.get(self.mount) else { return false };
        claim.origin.node == node
            && lag::furthest(self.view, self.mount, None).is_some_and(|(_, (epoch, _))| epoch < claim.epoch)
    }

    /// Whether the origin is sending, but `node` receives no frames.
    fn is_dormant(&self, node: NodeId) -> bool {
        let is_live = |node| self.view.log(node, self.mount).is_some_and(|log| log.live);
        self.view.catalog.origins.get(self.mount).is_some_and(|claim| is_live(claim.origin.node)) && !is_live(node)
    }
}

/// Adapts a LAN's wait for frames to the link to an upstream.
fn stall_timeout(wait_ms: u64, round_trip: Duration) -> Duration {
    link::timeout(Duration::from_millis(wait_ms), round_trip, STALL_ROUND_TRIPS)
}

/// Whether to leave an `upstream` that lacks the next frames, as it does if it joined their epoch later than this node.
/// The origin has those frames, so it must be reachable. The listeners must also outlast a stall of the next upstream.
#[must_use]
pub fn can_avoid_hole(view: &ClusterView, mount: &MountName, upstream: NodeId, deadline: Deadline) -> bool {
    let origin = view.catalog.origins.get(mount).map(|claim| claim.origin.node);
    let is_usable =
        |node| ![upstream, view.me].contains(&node) && has_fresh_report(view, node) && can_supply(view, node);
    let stall = stall_timeout(STALL_MS, deadline.round_trip);
    origin.is_some_and(is_usable) && deadline.left > stall + request_time(deadline.round_trip)
}

/// Chooses the node from which this node replicates one mount's log, and remembers which upstream nodes have failed.
#[derive(Clone, Debug, Default)]
pub struct UpstreamChoice {
    failed: BTreeMap<NodeId, FailureRecord>,
    /// This copy's newest position and the time, both recorded when another node was first seen to have newer frames.
    behind: Option<(LogPosition, u64)>,
    /// The number of stalls since `behind` was set. It slows down the retries when no node can supply the frames.
    stalls: u32,
    lag: LagDetector,
    /// Whether the last upstream stalled or lacked frames. The next one should then have newer frames than this node.
    needs_more: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct FailureRecord {
    at_ms: u64,
    /// Failures since the node last sent a frame.
    in_a_row: u32,
    strikes: u32,
}

fn backoff_ms((first, longest): (u64, u64), count: u32) -> u64 {
    count.checked_sub(1).map_or(0, |doublings| (first << doublings.min(20)).min(longest))
}

impl UpstreamChoice {
    /// Records a failure. `had_frames` is whether the subscription had delivered any frame.
    pub fn fail(&mut self, node: NodeId, failure: Failure, had_frames: bool, now_ms: u64) {
        // Forget a node's failures once it has outlasted the longest backoff, and as long again.
        self.failed.retain(|_, failed| now_ms < failed.at_ms + 2 * RETURN_MS.1);
        let failed = self.failed.entry(node).or_default();
        failed.at_ms = now_ms;
        failed.in_a_row = if had_frames || failure == Failure::Stalled { 0 } else { failed.in_a_row.saturating_add(1) };
        let was_slow = matches!(failure, Failure::TimedOut | Failure::Stalled);
        failed.strikes = failed.strikes.saturating_add(if was_slow { STALL_STRIKES } else { 1 });
        self.needs_more = matches!(failure, Failure::Stalled | Failure::LacksFrames);
    }

    /// Forgets a node's failures. Call it when that node has claimed the mount.
    pub fn clear_failures(&mut self, node: NodeId) {
        self.failed.remove(&node);
    }

    fn has_waited(&self, node: NodeId, now_ms: u64, wait_ms: impl Fn(&FailureRecord) -> u64) -> bool {
        self.failed.get(&node).is_none_or(|failed| now_ms >= failed.at_ms + wait_ms(failed))
    }

    /// Whether this node may switch its copy of the log to `node`, although the current upstream node still works.
    #[must_use]
    pub fn may_return_to(&self, copy: &CopyState<'_>, node: NodeId) -> bool {
        is_reached(copy.view, node)
            && !copy.is_dormant(node)
            && self.has_waited(node, copy.now_ms, |failed| backoff_ms(RETURN_MS, failed.strikes))
    }

    /// The node to subscribe to; `None` if every node that has the log is in its backoff after a failure. `in_tree` is
    /// the result of [`Topology::upstreams`](crate::replication::tree::Topology::upstreams).
    pub fn choose(&mut self, copy: &CopyState<'_>, in_tree: &[NodeId]) -> Option<NodeId> {
        let needs_more = std::mem::take(&mut self.needs_more);
        let may_retry =
            |node: &NodeId| self.has_waited(*node, copy.now_ms, |failed| backoff_ms(RETRY_MS, failed.in_a_row));
        let others = upstreams(copy.view, copy.mount, copy.view.me);
        // A late report may be the first sign of a partition.
        let has_alternative = others.iter().any(|node| has_fresh_report(copy.view, *node) && copy.is_ahead(*node));
        in_tree.iter().chain(&others).copied().filter(may_retry).min_by_key(|&node| {
            let doubts = (!can_supply(copy.view, node), has_alternative && !has_fresh_report(copy.view, node));
            (doubts, needs_more && !copy.is_ahead(node), !self.may_return_to(copy, node), !in_tree.contains(&node))
        })
    }

    /// Whether `upstream`, which has sent nothing for `idle_ms`, has stalled. Call it several times a second while no
    /// frames arrive. `is_behind` means that a node has newer frames, even if no load report shows them.
    pub fn has_stalled(&mut self, copy: &CopyState<'_>, upstream: NodeId, idle_ms: u64, is_behind: bool) -> bool {
        if !is_behind && lag::furthest(copy.view, copy.mount, None).is_none_or(|(_, position)| position <= copy.newest)
        {
            self.behind = None;
            return false;
        }
        let since_ms = match self.behind {
            Some((at, since_ms)) if at == copy.newest => since_ms,
            _ => {
                (self.behind, self.stalls) = (Some((copy.newest, copy.now_ms)), 0);
                copy.now_ms
            }
        };
        let round_trip = link::round_trip(copy.view, upstream);
        // Wait longer for an upstream that also lacks the frames, because it is repairing its own subscription. Do not if a
        // former upstream has them: the nodes that left it together may now be waiting for each other.
        let has_left_them = self.failed.keys().any(|node| !self.may_return_to(copy, *node) && copy.is_ahead(*node));
        let lacks_frames = has_fresh_report(copy.view, upstream) && !copy.is_ahead(upstream);
        let repair_end_ms = since_ms + 2 * millis(stall_timeout(STALL_MS, round_trip));
        // The time without frames before a takeover does not count against the new origin.
        if lacks_frames && copy.now_ms < repair_end_ms && copy.is_about_to_play(upstream) {
            return false;
        }
        let doublings =
            u32::from(lacks_frames && !has_left_them) + (self.stalls / STALLS_PER_DOUBLING).min(DOUBLINGS_MAX);
        // Listeners cannot wait for two whole stalls in a row.
        let wait_ms = if lacks_frames && has_left_them && self.stalls == 1 { IN_FLIGHT_MS } else { STALL_MS };
        let has_stalled = idle_ms >= millis(stall_timeout(wait_ms, round_trip)) << doublings
            && copy.now_ms >= since_ms + link::timeout_ms(IN_FLIGHT_MS, round_trip, 1);
        self.stalls = self.stalls.saturating_add(has_stalled.into());
        has_stalled
    }

    /// Whether another node had newer frames at the last call of [`Self::has_stalled`].
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.behind.is_some()
    }

    /// Whether `upstream` sends slower than the stream plays, while another node keeps up. Call it every two seconds.
    pub fn is_too_slow(&mut self, copy: &CopyState<'_>, upstream: NodeId) -> bool {
        self.lag.check(copy.newest, lag::furthest(copy.view, copy.mount, Some(upstream)).map(|(_, end)| end))
    }
}

#[cfg(test)]
mod tests;
