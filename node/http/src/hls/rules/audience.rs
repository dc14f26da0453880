//! Who an HLS listener is. Each of his requests may come to another node, and none says whose it is.
//!
//! Players of one kind behind one address are a *household*. Each player fetches each segment once, so a household has as many
//! listeners as it fetched a segment. One node counts them, and the others tell it what was fetched.

use std::{collections::VecDeque, net::IpAddr};

use autoradio_machine::NodeId;
use autoradio_placement::{
    ClusterView,
    fitness::is_alive,
    seeded_hash::{hash, mix},
};

/// A listener's id is his household's and his seat's, in JavaScript's whole numbers; a node has no more listeners than seats.
const ID_BITS: u32 = 52;
const SEAT_BITS: u32 = 15;
/// Segments whose fetches are counted: more than a playlist lists.
const SEGMENTS_MAX: usize = 12;

/// The household of who comes from this address with this program. Apple's players name their `session`.
#[must_use]
pub fn household(ip: IpAddr, user_agent: &str, session: &str) -> u64 {
    household_of(hash(&format!("{} {user_agent}\n{session}", ip.to_canonical())) >> (u64::BITS - ID_BITS))
}

/// The household of the listener with this id, whose first listener has the same.
#[must_use]
pub fn household_of(id: u64) -> u64 {
    id >> SEAT_BITS << SEAT_BITS
}

/// The nodes that count households, each with its weight.
#[derive(Clone, Debug)]
pub struct CountingNodes {
    me: NodeId,
    nodes: Vec<(NodeId, u32)>,
}

impl CountingNodes {
    /// The living nodes. A counted listener takes one of a node's `--max-clients` slots, so that limit is the weight.
    #[must_use]
    pub fn of(view: &ClusterView) -> Self {
        let load = |id: &NodeId| view.loads.get(id).map(|heard| &heard.load);
        let counts = |id: &NodeId| *id == view.me || (is_alive(view, *id) && load(id).is_some_and(|it| it.counts_hls));
        let members = view.catalog.members.iter().filter(|(id, _)| counts(id));
        let mut nodes: Vec<_> = members.map(|(id, member)| (*id, member.public.max_clients.max(1))).collect();
        // All nodes must agree, and a version that does not report its need uses no weights.
        if nodes.iter().any(|(id, _)| load(id).is_some_and(|it| it.needed_bytes_per_s.is_none())) {
            nodes.iter_mut().for_each(|(_, weight)| *weight = 1);
        }
        Self { me: view.me, nodes }
    }

    /// The node that counts a household: by weighted rendezvous hashing, so that a death moves only that node's households.
    #[must_use]
    pub fn node_for(&self, household: u64) -> NodeId {
        let rank = |(id, weight): &(NodeId, u32)| {
            let uniform = mix(household ^ mix(*id)) as f64 / u64::MAX as f64;
            (uniform.ln() / f64::from(*weight), *id)
        };
        self.nodes.iter().map(rank).max_by(|a, b| a.0.total_cmp(&b.0)).map_or(self.me, |(_, id)| id)
    }
}

/// How often a household fetched each of the last segments.
#[derive(Clone, Debug, Default)]
pub struct Seats(VecDeque<(u64, u64)>);

impl Seats {
    /// Takes note of a fetch; which of the household's listeners it was, from 0.
    pub fn take(&mut self, segment: u64) -> u64 {
        if let Some((_, seat)) = self.0.iter_mut().find(|(known, _)| *known == segment) {
            *seat = (*seat + 1).min((1 << SEAT_BITS) - 1);
            return *seat;
        }
        if self.0.len() == SEGMENTS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((segment, 0));
        0
    }
}
