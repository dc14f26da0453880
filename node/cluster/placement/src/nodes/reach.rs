//! Tracks which nodes can reach each other's peer port (2380).
//!
//! Each node lists the peers that it cannot reach, both in its load reports and in its responses to reports. A response
//! uses the requester's connection, so a node learns that its port is blocked even if no peer can connect to it.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{LogIndex, NodeId};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterView,
    nodes::{
        eligibility::{LIVENESS_TIMEOUT_MS, is_alive},
        link::grace_ms,
    },
};

mod blocked_ports;

pub(crate) use blocked_ports::describe_blocked;
pub use blocked_ports::{BlockedPort, find_blocked, is_up};

/// If a peer responds to this node's reports but sends no report of its own for this long, it is assumed to be unable
/// to reach this node. Reports are sent every second. A busy peer that still responds on time may delay one report, but
/// not two in a row. A leader election also finishes within this time.
pub const REPORTS_MISSED_MS: u64 = 2_500;

/// Why a port cannot be reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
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
pub struct ConnectFailure {
    /// How long the port has been unreachable, in milliseconds.
    pub for_ms: u64,
    /// The kind of failure.
    pub why: FailureKind,
    /// The error message from the operating system or TLS, if it adds detail.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub said: String,
}

/// A node's latest list of the peers that it cannot reach.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReachabilityReport {
    /// The time since the list of unreachable peers arrived, in milliseconds. The list may arrive in a report or in a
    /// response.
    pub age_ms: u64,
    /// The time since the node's last request arrived at this node, in milliseconds.
    pub since_request_ms: u64,
    /// The peers whose ports the node cannot reach.
    pub unreached: Arc<BTreeMap<NodeId, ConnectFailure>>,
}

/// Whether one node reaches another's port.
#[derive(Clone, Debug, PartialEq, Eq)]
enum PortState {
    /// There is no recent report.
    Unknown,
    Open,
    Closed(ConnectFailure),
}

/// A node's reachability report, unless it is stale.
fn fresh_report(view: &ClusterView, node: NodeId) -> Option<&ReachabilityReport> {
    view.reachability.get(&node).filter(|told| told.age_ms < LIVENESS_TIMEOUT_MS + grace_ms(view, node))
}

fn port_state(view: &ClusterView, from: NodeId, to: NodeId) -> PortState {
    let Some(report) = fresh_report(view, from) else { return PortState::Unknown };
    if let Some(unreached) = report.unreached.get(&to) {
        return PortState::Closed(unreached.clone());
    }
    // This node can tell by itself that a peer's requests have stopped arriving.
    if to == view.me && from != view.me && report.since_request_ms >= REPORTS_MISSED_MS + grace_ms(view, from) {
        return PortState::Closed(ConnectFailure { for_ms: report.since_request_ms, ..ConnectFailure::default() });
    }
    PortState::Open
}

/// Whether a voter counts towards a majority: it is alive, and not known to be unreachable from the leader.
#[must_use]
pub fn counts_for_majority(view: &ClusterView, voter: NodeId) -> bool {
    let is_blocked_from = |leader| leader != voter && matches!(port_state(view, leader, voter), PortState::Closed(_));
    voter == view.me || (is_alive(view, voter) && !view.leader.is_some_and(is_blocked_from))
}

/// Whether a node could lead, which requires that it and a majority of the voters reach each other. A leader needs
/// outbound connections to commit, and inbound connections to receive other nodes' writes.
#[must_use]
pub fn can_lead(view: &ClusterView, node: NodeId) -> bool {
    let is_open = |other: NodeId| {
        port_state(view, node, other) == PortState::Open && port_state(view, other, node) == PortState::Open
    };
    let has_majority = |voters: &[NodeId]| {
        let connected = voters.iter().filter(|voter| **voter == node || is_open(**voter)).count();
        connected > voters.len() / 2
    };
    view.voters_by_set().all(has_majority)
}

/// Chooses the next leader. Among the other voters that are able to lead, returns the one with the longest log
/// according to `matched`.
#[must_use]
pub fn successor(view: &ClusterView, matched: &BTreeMap<NodeId, LogIndex>) -> Option<NodeId> {
    let has_room = |id: &NodeId| view.loads.get(id).is_none_or(|report| !report.load.disk_full);
    let others = view.voters.iter().copied().filter(|id| *id != view.me);
    others.filter(|id| has_room(id) && can_lead(view, *id)).max_by_key(|id| matched.get(id).copied())
}

/// The node to transfer leadership to. Returns `None` if this node is suitable as the leader, or if no other voter is
/// suitable.
#[must_use]
pub fn better_leader(view: &ClusterView, matched: &BTreeMap<NodeId, LogIndex>) -> Option<NodeId> {
    if can_lead(view, view.me) { None } else { successor(view, matched) }
}

#[cfg(test)]
mod tests;
