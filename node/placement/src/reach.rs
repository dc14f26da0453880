//! Tracks which nodes can reach each other's peer port (2380).
//!
//! Each node lists the peers that it cannot reach, both in its load reports and in its responses to reports. A response
//! uses the requester's connection, so a node learns that its port is blocked even if no peer can connect to it.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{LogIndex, NodeId};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterView,
    fitness::{HEARD_LIMIT_MS, is_alive},
    link::grace_ms,
};

mod blocked_ports;

pub use blocked_ports::{Closed, closed};
pub(crate) use blocked_ports::{is_up, sentence};

/// A peer that responds to this node's reports, but has sent none for this long, cannot reach this node. Reports are
/// sent every second. One may be late on a busy machine, but not two in a row while responses arrive on time. An
/// election takes no longer than this.
pub const REPORTS_MISSED_MS: u64 = 2_500;

/// Why a port cannot be reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Why {
    /// The connection was refused: no process listens on the port, or a firewall rejects it.
    Refused,
    /// The connection timed out, as it does behind a firewall that drops packets.
    #[default]
    NoAnswer,
    /// Any other error. The failure's message has the details.
    #[serde(other)]
    Other,
}

/// A node's failure to reach a peer's port.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Unreached {
    /// How long the port has been unreachable, in milliseconds.
    pub for_ms: u64,
    /// The kind of failure.
    pub why: Why,
    /// The error message from the operating system or TLS, if it adds detail.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub said: String,
}

/// A node's latest list of the peers that it cannot reach.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Told {
    /// The age of the list in milliseconds, whether it came in a report or in a response.
    pub age_ms: u64,
    /// The time since the node's last request arrived at this node, in milliseconds.
    pub silent_ms: u64,
    /// The peers whose ports the node cannot reach.
    pub unreached: Arc<BTreeMap<NodeId, Unreached>>,
}

/// Whether one node reaches another's port.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Way {
    /// There is no recent report.
    Unknown,
    Open,
    Closed(Unreached),
}

/// A node's reachability report, unless it is stale.
fn told(view: &ClusterView, node: NodeId) -> Option<&Told> {
    view.told.get(&node).filter(|told| told.age_ms < HEARD_LIMIT_MS + grace_ms(view, node))
}

fn way(view: &ClusterView, from: NodeId, to: NodeId) -> Way {
    let Some(told) = told(view, from) else { return Way::Unknown };
    if let Some(unreached) = told.unreached.get(&to) {
        return Way::Closed(unreached.clone());
    }
    // This node can tell by itself that a peer's requests have stopped arriving.
    if to == view.me && from != view.me && told.silent_ms >= REPORTS_MISSED_MS + grace_ms(view, from) {
        return Way::Closed(Unreached { for_ms: told.silent_ms, ..Unreached::default() });
    }
    Way::Open
}

/// Whether a voter counts towards a majority: it is alive, and not known to be unreachable from the leader.
#[must_use]
pub fn counts(view: &ClusterView, voter: NodeId) -> bool {
    let is_shut_to = |leader| leader != voter && matches!(way(view, leader, voter), Way::Closed(_));
    voter == view.me || (is_alive(view, voter) && !view.leader.is_some_and(is_shut_to))
}

/// Whether a node could lead, which requires that it and a majority of the voters reach each other. A leader needs
/// outbound connections to commit, and inbound connections to receive other nodes' writes.
#[must_use]
pub fn can_lead(view: &ClusterView, node: NodeId) -> bool {
    let is_open = |other: NodeId| way(view, node, other) == Way::Open && way(view, other, node) == Way::Open;
    let has_majority = |voters: &[NodeId]| {
        let with_it = voters.iter().filter(|voter| **voter == node || is_open(**voter)).count();
        with_it > voters.len() / 2
    };
    view.voters_by_set().all(has_majority)
}

/// The best next leader: of the other voters that could lead, the one with the longest log according to `matched`.
#[must_use]
pub fn successor(view: &ClusterView, matched: &BTreeMap<NodeId, LogIndex>) -> Option<NodeId> {
    let has_room = |id: &NodeId| view.loads.get(id).is_none_or(|heard| !heard.load.disk_full);
    let others = view.voters.iter().copied().filter(|id| *id != view.me);
    others.filter(|id| has_room(id) && can_lead(view, *id)).max_by_key(|id| matched.get(id).copied())
}

/// The node to transfer leadership to; `None` if this node can lead, or if no other voter can.
#[must_use]
pub fn better_leader(view: &ClusterView, matched: &BTreeMap<NodeId, LogIndex>) -> Option<NodeId> {
    if can_lead(view, view.me) { None } else { successor(view, matched) }
}

#[cfg(test)]
mod tests;

//~ Told>ReachabilityReport told#0>fresh_report told#4>report Why>FailureKind Unreached>ConnectFailure Way>PortState way>port_state counts>counts_for_majority is_shut_to>is_blocked_from silent_ms>since_request_ms heard>report with_it>connected
