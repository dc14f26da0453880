//! Decides whether a node is eligible for new listeners.

use autoradio_machine::{Member, NodeId};

use crate::{
    ClusterView, Load, LoadReport,
    nodes::{
        bandwidth::{Limit, used_bytes_per_s},
        own_address::is_behind_nat,
    },
};

/// A node counts as dead after this long without a report. Reports are sent every second, so two may be lost. The value
/// is for a LAN; other links add [`crate::nodes::link::Link::grace_ms`].
pub const LIVENESS_TIMEOUT_MS: u64 = 3_000;
/// A node's load report counts as late after this time plus the link's grace time. Since the cluster view may be half a
/// second old, a dead node is noticed within two seconds.
const FRESH_REPORT_TIMEOUT_MS: u64 = 1_400;
/// A node counts as full at this percentage of its limits. The margin is needed because many listeners can arrive
/// between two load reports.
pub const FULL_PERCENT: u64 = 90;

/// Why a node gets no new listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IneligibleReason {
    /// The node is not a member.
    #[error("it is not a member")]
    Unknown,
    /// The node's last report is too old. Holds its age in milliseconds, or `None` if no report has ever arrived.
    #[error("it has been unreachable {}", .0.map_or_else(|| "since this node started".to_owned(), |ms| format!("for {} s", ms / 1000)))]
    Unreachable(Option<u64>),
    /// The node is still starting, or is stopping.
    #[error("it is not ready")]
    NotReady,
    /// An operator has taken the node out of service.
    #[error("it is drained")]
    Drained,
    /// The node is cut off from the majority, and has no audio for at least one mount.
    #[error("it has no majority, and no audio for some mounts")]
    Starved,
    /// The node is behind NAT, so listeners on the internet could not reach it.
    #[error("it has only a private address, while other servers have public addresses")]
    BehindNat,
    /// The node has reached its listener limit.
    #[error("it has reached its --max-clients limit")]
    ClientsFull,
    /// The node has reached its bandwidth limit.
    #[error("its listeners use all the bandwidth that --bwlimit allows")]
    BandwidthFull,
}

/// Checks whether a node is eligible for new listeners.
///
/// # Errors
/// The most serious reason why the node is not eligible.
pub fn eligibility(view: &ClusterView, node: NodeId) -> Result<(), IneligibleReason> {
    let member = view.catalog.members.get(&node).ok_or(IneligibleReason::Unknown)?;
    let report = view.loads.get(&node).ok_or(IneligibleReason::Unreachable(None))?;
    if !report.is_within(LIVENESS_TIMEOUT_MS, view.me) {
        return Err(IneligibleReason::Unreachable(Some(report.age_ms)));
    }
    if !report.load.ready {
        return Err(IneligibleReason::NotReady);
    }
    if member.drained {
        return Err(IneligibleReason::Drained);
    }
    if !report.load.starved.is_empty() {
        return Err(IneligibleReason::Starved);
    }
    if is_behind_nat(view, member) {
        return Err(IneligibleReason::BehindNat);
    }
    if is_full(report.load.listeners.into(), member.public.max_clients.into()) {
        return Err(IneligibleReason::ClientsFull);
    }
    if is_full(used_bytes_per_s(&report.load), Limit::of(member, &report.load).bytes_per_s().unwrap_or(0)) {
        return Err(IneligibleReason::BandwidthFull);
    }
    Ok(())
}

/// Whether a node is eligible for listeners, apart from being full.
#[must_use]
pub fn is_in_service(view: &ClusterView, node: NodeId) -> bool {
    matches!(eligibility(view, node), Ok(()) | Err(IneligibleReason::ClientsFull | IneligibleReason::BandwidthFull))
}

/// Whether the node has reported recently, eligible or not.
#[must_use]
pub fn is_alive(view: &ClusterView, node: NodeId) -> bool {
    alive_report(view, node).is_some()
}

/// Whether the node is alive, has the cluster's state, and can store further changes.
#[must_use]
pub fn is_caught_up(view: &ClusterView, node: NodeId) -> bool {
    alive_report(view, node).is_some_and(|it| it.load.ready && !it.load.is_behind && !it.load.disk_full)
}

/// Whether the node has not reported yet, and this node has run too briefly to conclude that it is down.
#[must_use]
pub fn is_unknown(view: &ClusterView, node: NodeId) -> bool {
    /// Peers report every second once they have reconnected.
    const JUST_STARTED_S: u64 = 10;
    !view.loads.contains_key(&node) && view.loads.get(&view.me).is_none_or(|own| own.load.uptime_s < JUST_STARTED_S)
}

/// The node's last report, if the node is alive.
pub(crate) fn alive_report(view: &ClusterView, node: NodeId) -> Option<&LoadReport> {
    view.loads.get(&node).filter(|report| report.is_within(LIVENESS_TIMEOUT_MS, view.me))
}

/// The load of each node that is alive, in id order.
pub fn alive_loads(view: &ClusterView) -> impl Iterator<Item = (NodeId, &Load)> {
    let alive = view.loads.iter().filter(|(_, report)| report.is_within(LIVENESS_TIMEOUT_MS, view.me));
    alive.map(|(node, report)| (*node, &*report.load))
}

/// Whether the node is alive, and this node can open connections to it. Audio travels only on such connections.
#[must_use]
pub fn can_supply(view: &ClusterView, node: NodeId) -> bool {
    is_alive(view, node) && is_reached(view, node)
}

/// Whether this node can open connections to the node, as far as it knows.
pub(crate) fn is_reached(view: &ClusterView, node: NodeId) -> bool {
    view.reachability.get(&view.me).is_none_or(|own| !own.unreached.contains_key(&node))
}

/// Whether the node's last report arrived on time. Use this check where a false alarm is cheap and a late reaction is
/// costly.
#[must_use]
pub fn has_fresh_report(view: &ClusterView, node: NodeId) -> bool {
    view.loads.get(&node).is_some_and(|report| report.is_within(FRESH_REPORT_TIMEOUT_MS, view.me))
}

/// Whether `used` has reached [`FULL_PERCENT`] of `limit`. A limit of 0 means that there is none.
fn is_full(used: u64, limit: u64) -> bool {
    used.saturating_mul(100).checked_div(limit).is_some_and(|percent| percent >= FULL_PERCENT)
}

/// The members to send listeners to, in id order. Only members that `wanted` accepts are considered.
///
/// Returns the first of these groups that is not empty: eligible nodes, full nodes, reachable nodes, all nodes. The
/// last group ensures that an incorrect cluster view cannot take the station off the air.
#[must_use]
pub fn usable(view: &ClusterView, wanted: impl Fn(&Member) -> bool) -> Vec<NodeId> {
    let eligible = |id| eligibility(view, id).is_ok();
    let in_service = |id| is_in_service(view, id);
    let tiers: [&dyn Fn(NodeId) -> bool; 4] = [&eligible, &in_service, &|id| is_alive(view, id), &|_| true];
    let all = || view.catalog.members.values().filter(|member| wanted(member)).map(|member| member.id);
    let mut tiers = tiers.into_iter().map(|keep| all().filter(|id| keep(*id)).collect::<Vec<_>>());
    tiers.find(|tier| !tier.is_empty()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    #[test]
    fn retransmitted_reports_of_a_distant_node_are_not_late() {
        let mut cluster = Example::nodes(2);
        cluster.load(2).links.insert(1, crate::nodes::link::Link { rtt_ms: 150, loss_ppm: 30_000, uses_bbr: false });
        for (age_ms, fresh, alive) in [(2_200, true, true), (3_600, false, true), (4_200, false, false)] {
            cluster.report(2).age_ms = age_ms;
            assert_eq!((has_fresh_report(&cluster.view, 2), is_alive(&cluster.view, 2)), (fresh, alive), "{age_ms}");
            assert_eq!(eligibility(&cluster.view, 2).is_ok(), alive);
        }
    }

    #[test]
    fn ineligible_nodes_have_a_reason() {
        let mut cluster = Example::nodes(3);
        assert_eq!(eligibility(&cluster.view(), 1), Ok(()));
        assert_eq!(eligibility(&cluster.view(), 9), Err(IneligibleReason::Unknown));
        cluster.report(1).age_ms = 3_000;
        assert_eq!(eligibility(&cluster.view(), 1), Err(IneligibleReason::Unreachable(Some(3_000))));
        cluster.view.loads.remove(&1);
        assert_eq!(
            eligibility(&cluster.view(), 1).unwrap_err().to_string(),
            "it has been unreachable since this node started"
        );
        cluster.load(2).ready = false;
        assert_eq!(eligibility(&cluster.view(), 2), Err(IneligibleReason::NotReady));
        cluster.member(3).drained = true;
        assert_eq!(eligibility(&cluster.view(), 3), Err(IneligibleReason::Drained));
    }

    #[test]
    fn node_is_full_at_90_percent_of_a_limit() {
        let mut cluster = Example::nodes(1);
        cluster.member(1).public.max_clients = 100;
        cluster.member(1).public.bwlimit_mbit_per_s = 100;
        cluster.load(1).listeners = 89;
        cluster.load(1).sent_bytes_per_s = 89 * 125_000;
        assert_eq!(eligibility(&cluster.view(), 1), Ok(()));
        cluster.load(1).sent_bytes_per_s = 90 * 125_000;
        assert_eq!(eligibility(&cluster.view(), 1), Err(IneligibleReason::BandwidthFull));
        cluster.load(1).listeners = 90;
        assert_eq!(eligibility(&cluster.view(), 1), Err(IneligibleReason::ClientsFull));
        cluster.load(1).sent_bytes_per_s = u64::MAX;
        cluster.member(1).public.max_clients = 0;
        cluster.member(1).public.bwlimit_mbit_per_s = 0;
        assert_eq!(eligibility(&cluster.view(), 1), Ok(()));
    }

    #[test]
    fn some_node_is_always_usable() {
        let mut cluster = Example::nodes(3);
        assert_eq!(usable(&cluster.view(), |_| true), [1, 2, 3]);
        cluster.member(1).drained = true;
        cluster.member(2).public.max_clients = 1;
        cluster.load(2).listeners = 5;
        cluster.report(3).age_ms = 60_000;
        assert_eq!(usable(&cluster.view(), |_| true), [2]);
        cluster.load(2).ready = false;
        assert_eq!(usable(&cluster.view(), |_| true), [1, 2]);
        cluster.view.loads.clear();
        assert_eq!(usable(&cluster.view(), |_| true), [1, 2, 3]);
        assert_eq!(usable(&cluster.view(), |m| m.id == 3), [3]);
    }
}
