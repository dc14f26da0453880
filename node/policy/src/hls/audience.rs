//! Who an HLS listener is. Each of his requests may come to another node, and none says whose it is.
//!
//! Players of one kind behind one address are a *household*. Each player fetches each segment once, so a household has as many
//! listeners as it fetched a segment. One node counts them, and the others tell it what was fetched.

use std::{collections::VecDeque, net::IpAddr};

use autoradio_machine::NodeId;

use crate::{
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

/// The node that counts a household: highest random weight among the living, so that a death moves only that node's.
#[must_use]
pub fn counting_node(view: &ClusterView, household: u64) -> NodeId {
    let counts = |id: &NodeId| {
        *id == view.me || (is_alive(view, *id) && view.loads.get(id).is_some_and(|it| it.load.counts_hls))
    };
    view.catalog.members.keys().copied().filter(counts).max_by_key(|id| mix(household ^ mix(*id))).unwrap_or(view.me)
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
