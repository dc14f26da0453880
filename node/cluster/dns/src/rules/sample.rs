//! Chooses the nodes that one DNS response lists.
//!
//! Resolvers rotate the addresses of a cached response and clients sort them, so the order cannot express a weight.
//! Instead, each node appears in a share of the responses that is proportional to its free capacity.

use autoradio_machine::NodeId;
use autoradio_placement::{
    routing::balance::{WeightedNode, draw},
    seeded_hash::Rng,
};

use super::MAX_ADDRESSES;

/// Weights are capped at this percentage of the largest weight, so that nodes of similar size all appear in every
/// response.
const WEIGHT_CAP_PERCENT: u64 = 75;

/// The nodes of one response.
pub(super) struct Sample {
    pub(super) chosen: Vec<NodeId>,
    /// A second node, added if only one was chosen. A client needs another address when the chosen node dies.
    pub(super) backup: Option<NodeId>,
}

/// Chooses nodes by systematic sampling. The weights are laid end to end as intervals on a line, and evenly spaced
/// points are placed on that line. A node is chosen if its interval contains a point.
pub(super) fn sample(mut nodes: Vec<WeightedNode>, rng: &mut Rng) -> Sample {
    let largest = nodes.iter().map(|it| it.weight).max().unwrap_or(0);
    let ceiling = (largest * WEIGHT_CAP_PERCENT).div_ceil(100);
    let total: u64 = nodes.iter().map(|it| it.weight.min(ceiling)).sum();
    let spacing = ceiling.max(total / MAX_ADDRESSES as u64);
    rng.shuffle(&mut nodes);
    let (mut chosen, mut to_point) = (Vec::new(), rng.below(spacing));
    nodes.retain(|it| {
        let length = it.weight.min(ceiling);
        let is_hit = to_point < length;
        if is_hit {
            chosen.push(it.node);
            to_point += spacing;
        }
        to_point -= length;
        !is_hit
    });
    let backup = if chosen.len() == 1 { draw(&mut nodes, rng) } else { None };
    Sample { chosen, backup }
}
