//! Finds blocked peer ports, and describes them for operators.

use autoradio_machine::NodeId;

use super::{ConnectFailure, FailureKind, PortState, fresh_report, port_state};
use crate::{
    ClusterView,
    label::{node_label, node_labels},
    nodes::eligibility::is_alive,
};

/// A port is reported as blocked only after this long, so that a restart raises no alarm.
pub(super) const REPORT_AFTER_MS: u64 = 5_000;

/// The peer port of a running node that other nodes cannot reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedPort {
    /// The node whose port is blocked.
    pub node: NodeId,
    /// The nodes that cannot reach the port.
    pub to: Vec<NodeId>,
    /// The nodes that can reach the port.
    pub open_to: Vec<NodeId>,
    /// The failure that has lasted longest.
    pub unreached: ConnectFailure,
}

/// Whether a node has run long enough that its peers have found it and it knows which of them it can reach.
fn is_settled(view: &ClusterView, node: NodeId) -> bool {
    view.loads.get(&node).is_none_or(|report| report.load.uptime_s.saturating_mul(1_000) >= REPORT_AFTER_MS)
}

/// Whether there is any evidence that a node is running: a peer reaches it, or it sends reports or responses.
#[must_use]
pub fn is_up(view: &ClusterView, node: NodeId) -> bool {
    let reaches = |id: NodeId| id != node && is_settled(view, id) && port_state(view, id, node) == PortState::Open;
    let is_reached = || view.reachability.keys().any(|id| reaches(*id));
    is_alive(view, node) || fresh_report(view, node).is_some() || is_reached()
}

/// The ports of running members that some other node has been unable to reach for a while.
#[must_use]
pub fn find_blocked(view: &ClusterView) -> Vec<BlockedPort> {
    let is_member = |id: &NodeId| view.catalog.members.contains_key(id);
    let check = |&node: &NodeId| {
        let (mut to, mut open_to, mut longest) = (Vec::new(), Vec::new(), ConnectFailure::default());
        for id in view.reachability.keys().copied().filter(|id| *id != node && is_member(id)) {
            match port_state(view, id, node) {
                PortState::Closed(unreached) if unreached.for_ms >= REPORT_AFTER_MS => {
                    to.push(id);
                    if unreached.for_ms > longest.for_ms {
                        longest = unreached;
                    }
                }
                PortState::Open if is_settled(view, id) => open_to.push(id),
                PortState::Open | PortState::Closed(_) | PortState::Unknown => {}
            }
        }
        (!to.is_empty() && is_settled(view, node) && is_up(view, node)).then_some(BlockedPort {
            node,
            to,
            open_to,
            unreached: longest,
        })
    };
    view.catalog.members.keys().filter_map(check).collect()
}

/// Describes a blocked port and how to fix it.
pub(crate) fn describe_blocked(view: &ClusterView, closed: &BlockedPort) -> String {
    let (name, port) = (node_label(view, closed.node), port(view, closed.node));
    let (peers, ConnectFailure { for_ms, why, said }) = (node_labels(view, &closed.to), &closed.unreached);
    let seconds = for_ms / 1_000;
    if closed.open_to.is_empty() {
        let detail = match why {
            FailureKind::NoAnswer => "open it in the firewall".to_owned(),
            FailureKind::Refused => {
                format!(
                    "open the port in the firewall, or make autoradio-node on {name} listen on that port (--listen-peer-urls)"
                )
            }
            FailureKind::Other => said.clone(),
        };
        return format!(
            "{name} can connect to other nodes, but no node can reach its port {port}: {detail} ({peers} tried for {seconds} s)."
        );
    }
    let does = |nodes: &[NodeId]| if nodes.len() == 1 { "does" } else { "do" };
    let detail = match why {
        FailureKind::NoAnswer => "no response",
        FailureKind::Refused => "refused",
        FailureKind::Other => said,
    };
    format!(
        "{peers} {} not reach port {port} of {name} ({detail}, for {seconds} s), though {} {}: open that port to all nodes, or \
        fix the network between them.",
        does(&closed.to),
        node_labels(view, &closed.open_to),
        does(&closed.open_to)
    )
}

fn port(view: &ClusterView, node: NodeId) -> u16 {
    let url = view.catalog.members.get(&node).and_then(|member| member.peer_urls.first());
    let port = url.and_then(|url| url.trim_end_matches('/').rsplit_once(':')?.1.parse().ok());
    port.unwrap_or(2380)
}
