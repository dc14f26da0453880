//! The distribution tree of a mount, which determines the node from which each node copies the mount's audio.
//!
//! Every node computes the same tree from the load reports, so no coordination protocol is needed. The nodes are sorted
//! in an order that depends only on the mount and the node ids. Each node's parent is the nearest earlier node that has
//! room for another child. A parent always comes before its children, so no cycle can form even if nodes disagree on
//! distances or on which node holds the mount.

use autoradio_machine::{MountName, NodeId};

use crate::{
    ClusterView, Load,
    nodes::{eligibility::alive_loads, link::NOISE_MS},
    replication::followers::FollowerPool,
    seeded_hash::{hash, mix},
};

/// The maximum number of children of one node in a mount's distribution tree. A node may send six copies of a mount, so
/// this limit leaves room for one more child when another node fails.
pub const CHILDREN_MAX: usize = 5;

/// The distance that is assumed between two nodes whose round trip has not been measured, in units of `NOISE_MS`.
const UNMEASURED: u32 = 10;
/// The distance to an unreachable node. It is larger than the distance to any reachable node.
const UNREACHABLE: u32 = 10_000;
/// The cost of one hop, which is added to the length of a path. It keeps the tree shallow when all nodes are equally
/// far apart.
const HOP: u32 = 2;
/// When candidate parents are compared, the link to a candidate has this weight, and the candidate's own path from the
/// origin has weight 1. The link weighs more because a short link saves long-distance traffic and loses fewer packets.
/// A short path only reduces delay.
const LINK_WEIGHT: u32 = 4;

/// The reachable nodes and the distances between them, computed once for the trees of all mounts.
#[derive(Clone, Debug)]
pub struct Topology<'a> {
    view: &'a ClusterView,
    spread: FollowerPool,
    nodes: Vec<(NodeId, &'a Load)>,
    /// The round-trip time between each pair of nodes, in units of `NOISE_MS`, so that noise does not rearrange a tree.
    distances: Vec<Vec<u32>>,
}

/// The node from which each node copies a mount. The tree is empty while the mount has no reachable origin.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tree {
    /// The origin comes first, and each parent comes before its children.
    members: Vec<Member>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Member {
    node: NodeId,
    /// The node's index in the topology.
    index: usize,
    /// The parent's index among the members.
    parent: Option<usize>,
    children: usize,
    /// The length of the path from the origin, in units of `NOISE_MS`.
    path: u32,
    /// Whether other nodes can copy the mount from this node. False until the node has received a frame.
    can_feed: bool,
}

impl<'a> Topology<'a> {
    /// Computes the topology of a view.
    #[must_use]
    pub fn of(view: &'a ClusterView) -> Self {
        let nodes: Vec<_> = alive_loads(view).filter(|(id, _)| view.catalog.members.contains_key(id)).collect();
        let distance = |(a, at_a): &(NodeId, &Load), (b, at_b): &(NodeId, &Load)| {
            if at_a.unreached.contains_key(b) {
                return UNREACHABLE;
            }
            let links = [at_a.links.get(b), at_b.links.get(a)].into_iter().flatten();
            links.map(|link| (link.rtt_ms / NOISE_MS).min(UNREACHABLE)).max().unwrap_or(UNMEASURED)
        };
        let distances = nodes.iter().map(|a| nodes.iter().map(|b| distance(a, b)).collect()).collect();
        Self { view, spread: FollowerPool::of(view), nodes, distances }
    }

    /// Builds a mount's distribution tree. The tree contains the origin, the followers and the nodes that report having
    /// a copy. It also contains `joining`, which is a node that is about to start copying.
    #[must_use]
    pub fn tree(&self, mount: &MountName, joining: Option<NodeId>) -> Tree {
        let origin = self.view.catalog.origins.get(mount).map(|claim| claim.origin.node);
        let Some(origin) = origin.filter(|origin| self.nodes.iter().any(|(id, _)| id == origin)) else {
            return Tree::default();
        };
        let (followers, seed) = (self.spread.followers(mount, origin), hash(mount.as_str()));
        let member =
            |(index, (node, load)): (usize, &(NodeId, &Load))| {
                let log = load.mounts.get(mount).filter(|log| !log.is_leftover);
                let can_feed = *node == origin || log.is_some_and(|log| log.epoch > 0);
                (*node == origin || log.is_some() || followers.contains(node) || joining == Some(*node))
                    .then_some(Member { node: *node, index, parent: None, children: 0, path: 0, can_feed })
            };
        let mut members: Vec<_> = self.nodes.iter().enumerate().filter_map(member).collect();
        members.sort_by_cached_key(|it| (it.node != origin, !mix(seed ^ mix(it.node))));
        members[0].children = followers.len();
        for at in 1..members.len() {
            // Followers must have all frames if the origin dies, so they copy from the origin directly.
            let is_follower = followers.contains(&members[at].node);
            let nearest = self.candidates(&members, at, CHILDREN_MAX).min().filter(|_| !is_follower);
            let parent = nearest.map_or(0, |(.., parent)| parent);
            members[parent].children += usize::from(!is_follower);
            members[at].parent = Some(parent);
            members[at].path = members[parent].path + self.distances[members[at].index][members[parent].index] + HOP;
        }
        Tree { members }
    }

    /// The nodes that `node` may copy from without risking a cycle. Its parent comes first, followed by the nearest
    /// nodes that can take another child.
    #[must_use]
    pub fn upstreams(&self, tree: &Tree, node: NodeId) -> Vec<NodeId> {
        let Some(at) = tree.position(node) else { return Vec::new() };
        let mut candidates: Vec<_> = self.candidates(&tree.members, at, usize::MAX).collect();
        let has_room = |index: usize| tree.members[index].children < CHILDREN_MAX;
        candidates
            .sort_by_key(|&(cost, tie, index)| (Some(index) != tree.members[at].parent, !has_room(index), cost, tie));
        candidates.into_iter().map(|(.., index)| tree.members[index].node).collect()
    }

    /// The possible parents of a member: the earlier members with fewer than `children_max` children. Yields each
    /// candidate's cost, a tie-breaker, and its index.
    fn candidates(
        &self,
        members: &[Member],
        at: usize,
        children_max: usize,
    ) -> impl Iterator<Item = (u32, u64, usize)> {
        let (child, distances) = (mix(members[at].node), &self.distances[members[at].index]);
        let earlier = members[..at].iter().enumerate().filter(move |(_, it)| it.can_feed && it.children < children_max);
        earlier.map(move |(index, it)| (LINK_WEIGHT * distances[it.index] + it.path, mix(child ^ it.node), index))
    }
}

impl Tree {
    fn position(&self, node: NodeId) -> Option<usize> {
        self.members.iter().position(|member| member.node == node)
    }

    /// The node that `node` copies from. `None` for the origin, and for a node that is not in the tree.
    #[must_use]
    pub fn parent(&self, node: NodeId) -> Option<NodeId> {
        Some(self.members[self.members[self.position(node)?].parent?].node)
    }

    /// The nodes that copy from `node`.
    #[must_use]
    pub fn children(&self, node: NodeId) -> Vec<NodeId> {
        let Some(at) = self.position(node) else { return Vec::new() };
        self.members.iter().filter(|member| member.parent == Some(at)).map(|member| member.node).collect()
    }

    /// The hops from the origin to `node`; 0 for a node that is not in the tree.
    #[must_use]
    pub fn depth(&self, node: NodeId) -> usize {
        std::iter::successors(self.parent(node), |node| self.parent(*node)).count()
    }
}

#[cfg(test)]
mod tests;
