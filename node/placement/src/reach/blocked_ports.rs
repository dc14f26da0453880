//! Which ports are closed to whom, for people.

use autoradio_machine::NodeId;

use super::{Unreached, Way, Why, told, way};
use crate::{
    ClusterView,
    fitness::is_alive,
    label::{node_label, node_labels},
};

/// A port is called closed after so long: what is started anew needs nobody's help.
const SAID_AFTER_MS: u64 = 5_000;

/// A living node's port that other nodes do not reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closed {
    /// Whose port.
    pub node: NodeId,
    /// Who does not reach it.
    pub to: Vec<NodeId>,
    /// Who does.
    pub open_to: Vec<NodeId>,
    /// Since when, and why, for who has tried longest.
    pub unreached: Unreached,
}

/// Whether a node has run for long enough to have been found by the others, and to know whom it reaches.
fn is_settled(view: &ClusterView, node: NodeId) -> bool {
    view.loads.get(&node).is_none_or(|heard| heard.load.uptime_s.saturating_mul(1_000) >= SAID_AFTER_MS)
}

/// Whether a node is known to live, however that is known: somebody reaches it, or it says something.
pub(crate) fn is_up(view: &ClusterView, node: NodeId) -> bool {
    let reaches = |id: NodeId| id != node && is_settled(view, id) && way(view, id, node) == Way::Open;
    let is_reached = || view.told.keys().any(|id| reaches(*id));
    is_alive(view, node) || told(view, node).is_some() || is_reached()
}

/// The ports of living members that some other node has not reached for a while.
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

/// What an administrator is told of it.
pub(crate) fn sentence(view: &ClusterView, closed: &Closed) -> String {
    let (who, port) = (node_label(view, closed.node), port(view, closed.node));
    let (they, Unreached { for_ms, why, said }) = (node_labels(view, &closed.to), &closed.unreached);
    let seconds = for_ms / 1_000;
    if closed.open_to.is_empty() {
        let what = match why {
            Why::NoAnswer => "open it in the firewall".to_owned(),
            Why::Refused => {
                format!("open it in the firewall, or let autoradio-node listen on it (--listen-peer-urls) on {who}")
            }
            Why::Other => said.clone(),
        };
        return format!(
            "{who} can call the others, but nobody reaches its port {port}: {what} ({they} tried for {seconds} s)."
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
         mend the network between them.",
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
