//! The figures that `radioctl` and the metrics show for each node.

use autoradio_machine::NodeId;

use super::{Link, reported};
use crate::{
    ClusterView,
    nodes::eligibility::{alive_loads, alive_report},
};

/// A node as this node sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    /// The link between the two nodes, with the packet loss of the worse direction. `None` for this node itself, and
    /// for a link that has not been measured yet.
    pub link: Option<Link>,
    /// How far the node's slowest copy of a mount is behind.
    pub replication_lag_ms: u32,
    /// How many Raft log entries the node is behind the most advanced node, according to their last reports.
    pub log_lag_entries: u64,
}

/// The status of `node`; `None` if it is unreachable.
#[must_use]
pub fn peer_status(view: &ClusterView, node: NodeId) -> Option<PeerStatus> {
    let load = &alive_report(view, node)?.load;
    let (outbound, inbound) = (reported(view, view.me, node), reported(view, node, view.me));
    let loss_ppm = [outbound, inbound].iter().flatten().map(|link| link.loss_ppm).max().unwrap_or(0);
    let newest = alive_loads(view).map(|(_, load)| load.applied_index).max().unwrap_or(0);
    Some(PeerStatus {
        link: outbound.or(inbound).map(|link| Link { loss_ppm, ..link }),
        replication_lag_ms: load.replication_lag_ms.values().copied().max().unwrap_or(0),
        log_lag_entries: newest.saturating_sub(load.applied_index),
    })
}
