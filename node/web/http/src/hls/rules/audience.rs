//! Identifies HLS listeners. A listener's requests may go to different nodes, and carry no listener id.
//!
//! Players with the same address and user agent form a *client group*. Each player fetches each segment once, so the
//! number of fetches of a segment is the group's number of listeners. One node counts each group, and the other nodes
//! report their fetches to it.

use std::{collections::VecDeque, net::IpAddr};

use autoradio_machine::NodeId;
use autoradio_placement::{
    ClusterView,
    nodes::eligibility::is_alive,
    seeded_hash::{hash, mix},
};

/// The width of a listener id, chosen so that a JavaScript number represents it exactly. The low `INDEX_BITS` bits hold
/// the listener's index in its client group, and suffice for all listeners of a node. The other bits identify the
/// group.
const ID_BITS: u32 = 52;
const INDEX_BITS: u32 = 15;
/// The number of recent segments whose fetches are counted. It exceeds the number of segments in a playlist.
const SEGMENTS_MAX: usize = 12;

/// The client group id for this address and user agent. Apple's players also send a `session` id.
#[must_use]
pub fn client_group(ip: IpAddr, user_agent: &str, session: &str) -> u64 {
    client_group_of(hash(&format!("{} {user_agent}\n{session}", ip.to_canonical())) >> (u64::BITS - ID_BITS))
}

/// The client group of the listener with this id. A group's id equals that of its first listener.
#[must_use]
pub fn client_group_of(id: u64) -> u64 {
    id >> INDEX_BITS << INDEX_BITS
}

/// The nodes that count client groups, each with its weight.
#[derive(Clone, Debug)]
pub struct CountingNodes {
    me: NodeId,
    nodes: Vec<(NodeId, u32)>,
}

impl CountingNodes {
    /// Selects the nodes that are alive. Each node is weighted by its `--max-clients`, because every HLS listener that
    /// a node counts takes one of its listener slots.
    #[must_use]
    pub fn of(view: &ClusterView) -> Self {
        let counts = |id: &NodeId| *id == view.me || is_alive(view, *id);
        let members = view.catalog.members.iter().filter(|(id, _)| counts(id));
        let nodes = members.map(|(id, member)| (*id, member.public.max_clients.max(1))).collect();
        Self { me: view.me, nodes }
    }

    /// The node that counts a client group. Weighted rendezvous hashing ensures that a node failure moves only that
    /// node's groups.
    #[must_use]
    pub fn node_for(&self, group: u64) -> NodeId {
        let rank = |(id, weight): &(NodeId, u32)| {
            let uniform = mix(group ^ mix(*id)) as f64 / u64::MAX as f64;
            (uniform.ln() / f64::from(*weight), *id)
        };
        self.nodes.iter().map(rank).max_by(|a, b| a.0.total_cmp(&b.0)).map_or(self.me, |(_, id)| id)
    }
}

/// How often a client group has fetched each recent segment.
#[derive(Clone, Debug, Default)]
pub struct FetchCounts(VecDeque<(u64, u64)>);

impl FetchCounts {
    /// Records that `segment` was fetched, and returns the zero-based index of the listener that fetched it.
    pub fn record(&mut self, segment: u64) -> u64 {
        if let Some((_, index)) = self.0.iter_mut().find(|(known, _)| *known == segment) {
            *index = (*index + 1).min((1 << INDEX_BITS) - 1);
            return *index;
        }
        if self.0.len() == SEGMENTS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((segment, 0));
        0
    }
}
