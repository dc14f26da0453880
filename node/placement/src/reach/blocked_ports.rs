//! Finds blocked peer ports, and describes them for operators.

use autoradio_machine::NodeId;

use super::{Unreached, Way, Why, told, way};
use crate::{
    ClusterView,
    fitness::is_alive,
    label::{node_label, node_labels},
};

/// A port is reported as blocked only after this long, so that a restart raises no alarm.
const SAID_AFTER_MS: u64 = 5_000;

/// The peer port of a running node that other nodes cannot reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closed {
    /// The node whose port is blocked.
    pub node: NodeId,
    /// The nodes that cannot reach the port.
    pub to: Vec<NodeId>,
    /// The nodes that can reach the port.
    pub open_to: Vec<NodeId>,
    /// The failure that has lasted longest.
    pub unreached: Unreached,
}

/// Whether a node has run long enough for its peers to find it, and to know which peers it can reach.
fn is_settled(view: &ClusterView, node: NodeId) -> bool {
    view.loads.get(&node).is_none_or(|heard| heard.load.uptime_s.saturating_mul(1_000) >= SAID_AFTER_MS)
}

/// Whether there is any evidence that a node is running: a peer reaches it, or it sends reports or responses.
pub(crate) fn is_up(view: &ClusterView, node: NodeId) -> bool {
    let reaches = |id: NodeId| id != node && is_settled(view, id) && way(view, id, node) == Way::Open;
    let is_reached = || view.told.keys().any(|id| reaches(*id));
    is_alive(view, node) || told(view, node).is_some() || is_reached()
}

/// The ports of running members that some other node has been unable to reach for a while.
#[must_use]
pub fn closed(view: &ClusterView) -> Vec<Closed> {
    let is_member = |id: &NodeId| view.catalog.members.contains_key(id);
    let look = |&node: &NodeId| {
        let (mut to, mut open_to, mut longest) = (Vec::new(), Vec::new(), Unreached::default());
        for id in view.told.keys().copied().filter(|id| *id != node && is_member(id)) {
            match way(view, id, node) {
                Way::Closed(unreached) if unreached.for_ms >= SAID_AFTER_MS => {
                    to.push(id);
                    if unreached.for_ms > longest.for_ms {
                        longest = unreached;
                    }
                }
                Way::Open if is_settled(view, id) => open_to.push(id),
                Way::Open | Way::Closed(_) | Way::Unknown => {}
            }
        }
        (!to.is_empty() && is_settled(view, node) && is_up(view, node)).then_some(Closed {
            node,
            to,
            open_to,
            unreached: longest,
        })
    };
    view.catalog.members.keys().filter_map(look).collect()
}

/// Describes a blocked port and how to fix it.
pub(crate) fn sentence(view: &ClusterView, closed: &Closed) -> String {
    let (who, port) = (node_label(view, closed.node), port(view, closed.node));
    let (they, Unreached { for_ms, why, said }) = (node_labels(view, &closed.to), &closed.unreached);
    let seconds = for_ms / 1_000;
    if closed.open_to.is_empty() {
        let what = match why {
            Why::NoAnswer => "open it in the firewall".to_owned(),
            Why::Refused => {
                format!("open it in the firewall, or make autoradio-node listen on it (--listen-peer-urls) on {who}")
            }
            Why::Other => said.clone(),
        };
        return format!(
            "{who} can connect to other nodes, but no node can reach its port {port}: {what} ({they} tried for {seconds} s)."
        );
    }
    let does = |nodes: &[NodeId]| if nodes.len() == 1 { "does" } else { "do" };
    let what = match why {
        Why::NoAnswer => "no answer",
        Why::Refused => "refused",
        Why::Other => said,
    };
    format!(
        "{they} {} not reach port {port} of {who} ({what}, for {seconds} s), though {} {}: open it there to all nodes, or \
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

//~ Closed#0>BlockedPort closed#0>find_blocked SAID_AFTER_MS>REPORT_AFTER_MS sentence>describe_blocked look>check heard>report who>name they>peers what>detail
