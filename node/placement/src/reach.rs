//! Who reaches whose port for other nodes (2380).
//!
//! Each node tells whom it does not reach: in its load reports, and in its answers to those of others. Answers come over the
//! connection of who asked, so that a node hears of its own port when nobody can call it.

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

/// Reports come once a second. Who answers this node's, and whose own have been missing for so long, does not reach it: one
/// may come late on a busy machine, two in a row do not, while answers come in time. Elections take no longer.
pub const REPORTS_MISSED_MS: u64 = 2_500;

/// Why a port cannot be reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Why {
    /// Nothing listens there, or a firewall says so.
    Refused,
    /// Nothing comes back, as behind a firewall that drops what it does not like.
    #[default]
    NoAnswer,
    /// What is said beside it.
    #[serde(other)]
    Other,
}

/// A port that one node does not reach.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Unreached {
    /// For how long, in milliseconds.
    pub for_ms: u64,
    /// Why.
    pub why: Why,
    /// What the system or TLS says, where that is more.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub said: String,
}

/// What a node told last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Told {
    /// How long ago, in milliseconds, by whichever way it came.
    pub age_ms: u64,
    /// For how long its own calls have not come here.
    pub silent_ms: u64,
    /// The nodes whose ports it does not reach.
    pub unreached: Arc<BTreeMap<NodeId, Unreached>>,
}

/// Whether one node reaches another's port.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Way {
    /// Nobody told of it lately.
    Unknown,
    Open,
    Closed(Unreached),
}

/// What a node told, unless that is long ago.
fn told(view: &ClusterView, node: NodeId) -> Option<&Told> {
    view.told.get(&node).filter(|told| told.age_ms < HEARD_LIMIT_MS + grace_ms(view, node))
}

fn way(view: &ClusterView, from: NodeId, to: NodeId) -> Way {
    let Some(told) = told(view, from) else { return Way::Unknown };
    if let Some(unreached) = told.unreached.get(&to) {
        return Way::Closed(unreached.clone());
    }
    // This node need not be told that it is not called.
    if to == view.me && from != view.me && told.silent_ms >= REPORTS_MISSED_MS + grace_ms(view, from) {
        return Way::Closed(Unreached { for_ms: told.silent_ms, ..Unreached::default() });
    }
    Way::Open
}

/// Whether a voter counts when a majority is needed: it lives, and the leader reaches it, as far as that is known.
#[must_use]
pub fn counts(view: &ClusterView, voter: NodeId) -> bool {
    let is_shut_to = |leader| leader != voter && matches!(way(view, leader, voter), Way::Closed(_));
    voter == view.me || (is_alive(view, voter) && !view.leader.is_some_and(is_shut_to))
}

/// Whether a node could lead: it and a majority of the voters reach each other. Without what it calls nothing is committed,
/// and without who calls it nobody else can change anything.
#[must_use]
pub fn can_lead(view: &ClusterView, node: NodeId) -> bool {
    let is_open = |other: NodeId| way(view, node, other) == Way::Open && way(view, other, node) == Way::Open;
    let has_majority = |voters: &[NodeId]| {
        let with_it = voters.iter().filter(|voter| **voter == node || is_open(**voter)).count();
        with_it > voters.len() / 2
    };
    view.voters_by_set().all(has_majority)
}

/// Who could lead next: of the other voters that could, the one with most of the log, by what each is known to hold
/// (`matched`).
#[must_use]
pub fn successor(view: &ClusterView, matched: &BTreeMap<NodeId, LogIndex>) -> Option<NodeId> {
    let has_room = |id: &NodeId| view.loads.get(id).is_none_or(|heard| !heard.load.disk_full);
    let others = view.voters.iter().copied().filter(|id| *id != view.me);
    others.filter(|id| has_room(id) && can_lead(view, *id)).max_by_key(|id| matched.get(id).copied())
}

/// Who should lead rather than this node: nobody where this node could, or where no other voter is better off.
#[must_use]
pub fn better_leader(view: &ClusterView, matched: &BTreeMap<NodeId, LogIndex>) -> Option<NodeId> {
    if can_lead(view, view.me) { None } else { successor(view, matched) }
}

#[cfg(test)]
mod tests;
