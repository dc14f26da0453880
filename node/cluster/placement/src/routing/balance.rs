//! Which nodes to send listeners to, and in which order.

use std::{cmp::Reverse, collections::BTreeMap};

use autoradio_icy::paths::url_path;
use autoradio_machine::{Filter, LbPolicy, Member, MountName, NodeId, Policy};

use crate::{
    ClusterView, Load,
    nodes::{
        bandwidth::{Limit, Room, has_room, listener_bytes_per_s, reported_bits_per_s, used_bytes_per_s},
        eligibility::{IneligibleReason, eligibility, is_in_service, usable},
        host::node_host,
    },
    seeded_hash::Rng,
};

/// A node and its weight for load balancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WeightedNode {
    /// The node.
    pub node: NodeId,
    /// The number of additional listeners that the node has capacity for.
    pub weight: u64,
}

/// How many more listeners a node can accept, based on the scarcest resource that the policy considers; `None` if
/// unlimited.
fn free_capacity(policy: &LbPolicy, member: &Member, load: &Load, listener_bytes_per_s: u64) -> Option<u64> {
    let max_clients = member.public.max_clients;
    let by_clients = (max_clients > 0).then(|| u64::from(max_clients.saturating_sub(load.listeners)));
    let free_bytes_per_s =
        Limit::of(member, load).bytes_per_s().map(|limit| limit.saturating_sub(used_bytes_per_s(load)));
    let by_bandwidth = free_bytes_per_s.map(|free| free / listener_bytes_per_s);
    let bound = |filter: &Filter| match filter {
        Filter::ListenersAvailable => by_clients.filter(|free| *free == 0),
        Filter::BandwidthAvailable => by_bandwidth.filter(|free| *free == 0),
        Filter::ListenersScore => by_clients,
        Filter::BandwidthScore => by_bandwidth,
    };
    policy.filters.iter().filter_map(bound).min()
}

/// Computes each node's weight for listeners of the given bit rate (0 if unknown).
///
/// A node without limits gets the same weight as the highest-weighted node that has limits. If all nodes are full, they
/// get equal weights, because a full node can still redirect a listener or tell it to retry.
pub fn weigh(view: &ClusterView, policy: &LbPolicy, nodes: &[NodeId], bits_per_s: u64) -> Vec<WeightedNode> {
    const UNLIMITED: u64 = u64::MAX;
    let (unreported, each) = (Load::default(), listener_bytes_per_s(bits_per_s));
    let weighted = |node: &NodeId| {
        let load = view.loads.get(node).map_or(&unreported, |report| &report.load);
        let free = free_capacity(policy, view.catalog.members.get(node)?, load, each);
        Some(WeightedNode { node: *node, weight: free.unwrap_or(UNLIMITED) })
    };
    let mut nodes: Vec<_> = nodes.iter().filter_map(weighted).collect();
    let are_all_full = nodes.iter().all(|it| it.weight == 0);
    let largest = nodes.iter().map(|it| it.weight).filter(|weight| *weight != UNLIMITED).fold(1, u64::max);
    nodes.iter_mut().filter(|it| are_all_full || it.weight == UNLIMITED).for_each(|it| it.weight = largest);
    nodes
}

/// Removes and returns a random node, chosen with a probability proportional to its weight.
pub fn draw(from: &mut Vec<WeightedNode>, rng: &mut Rng) -> Option<NodeId> {
    let mut point = rng.below(from.iter().map(|it| it.weight).sum());
    let at = from.iter().position(|it| {
        let is_hit = point < it.weight;
        point = point.saturating_sub(it.weight);
        is_hit
    });
    (!from.is_empty()).then(|| from.swap_remove(at.unwrap_or(0)).node)
}

/// Orders the nodes by the policy, and drops the nodes that the policy excludes.
fn ranked(
    view: &ClusterView,
    policy: &LbPolicy,
    nodes: &[NodeId],
    bits_per_s: u64,
    seed: u64,
) -> impl Iterator<Item = NodeId> + use<> {
    let (mut rng, mut nodes, policy) = (Rng::new(seed), weigh(view, policy, nodes, bits_per_s), policy.policy);
    nodes.retain(|it| it.weight > 0);
    // Break ties between equal weights at random.
    rng.shuffle(&mut nodes);
    std::iter::from_fn(move || {
        let among = match policy {
            Policy::Weighted => return draw(&mut nodes, &mut rng),
            Policy::Random => 1,
            Policy::Least => 2,
            Policy::Best => nodes.len(),
        };
        let (at, _) = nodes.iter().take(among).enumerate().min_by_key(|(_, it)| Reverse(it.weight))?;
        Some(nodes.remove(at).node)
    })
}

/// Whether the mount's origin has audio that does not reach this node's listeners. A node without listeners never
/// counts as stalled, because it fetches the audio when its first listener connects.
pub fn is_stalled(view: &ClusterView, mount: &MountName, node: NodeId) -> bool {
    let log_at = |node| view.log(node, mount);
    log_at(node).is_some_and(|log| !log.live && log.listeners > 0)
        && view.catalog.origins.get(mount).and_then(|claim| log_at(claim.origin.node)).is_some_and(|log| log.live)
}

/// The best `n` nodes for a mount's listeners, in the order to try them. Nodes at which the mount has stalled come last.
#[must_use]
pub fn best_nodes(view: &ClusterView, policy: &LbPolicy, mount: &MountName, n: usize, seed: u64) -> Vec<NodeId> {
    best_among(view, policy, mount, &usable(view, |member| !member.public.ips.is_empty()), n, seed)
}

fn best_among(
    view: &ClusterView,
    policy: &LbPolicy,
    mount: &MountName,
    nodes: &[NodeId],
    n: usize,
    seed: u64,
) -> Vec<NodeId> {
    let mut stalled = Vec::new();
    let is_playing = |node: &NodeId| {
        let is_stalled = is_stalled(view, mount, *node);
        stalled.extend(is_stalled.then_some(*node));
        !is_stalled
    };
    let ranked = ranked(view, policy, nodes, reported_bits_per_s(view, mount), seed);
    let mut best: Vec<_> = ranked.filter(is_playing).take(n).collect();
    best.extend(stalled);
    best.truncate(n);
    best
}

/// Returns the node to redirect a listener to, or `None` if no other node has more spare capacity than this node's
/// `room`. `is_reachable` returns whether the listener can connect to a node.
#[must_use]
pub fn redirect_target(
    view: &ClusterView,
    mount: &MountName,
    room: Room,
    seed: u64,
    is_reachable: impl Fn(&Member) -> bool,
) -> Option<NodeId> {
    let each = listener_bytes_per_s(reported_bits_per_s(view, mount));
    let is_better_off = |member: &Member| {
        let is_eligible = if room <= Room::Reserve {
            eligibility(view, member.id).is_ok() && !is_stalled(view, mount, member.id)
        } else {
            is_in_service(view, member.id)
        };
        is_eligible && view.loads.get(&member.id).is_some_and(|report| has_room(member, &report.load, each))
    };
    let is_other = |member: &Member| member.id != view.me && !member.public.ips.is_empty();
    let nodes = usable(view, |member| is_other(member) && is_better_off(member) && is_reachable(member));
    best_among(view, &view.settings.lb_policy, mount, &nodes, 1, seed).first().copied()
}

/// How the load balancer rates one node for a mount's listeners.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRating {
    /// The node.
    pub node: NodeId,
    /// Why the node is not eligible for new listeners; `None` if it is eligible.
    pub ineligible: Option<IneligibleReason>,
    /// Whether the node is receiving the mount's frames.
    pub has_log: bool,
    /// The node's weight, as a percentage of the largest weight.
    pub score_percent: u64,
    /// The percentage of listeners for which this node is the first choice.
    pub share_percent: u32,
}

/// Estimates how a mount's listeners are currently distributed, by running the load balancer 1,000 times.
#[must_use]
pub fn explain(view: &ClusterView, policy: &LbPolicy, mount: &MountName) -> Vec<NodeRating> {
    const TRIALS: u32 = 1_000;
    let mut firsts = BTreeMap::new();
    let chosen = (0..TRIALS).filter_map(|seed| best_nodes(view, policy, mount, 1, seed.into()).first().copied());
    chosen.for_each(|node| *firsts.entry(node).or_insert(0) += 1);
    let members: Vec<_> = view.catalog.members.keys().copied().collect();
    let weights = weigh(view, policy, &members, reported_bits_per_s(view, mount));
    let largest = weights.iter().map(|it| it.weight).fold(1, u64::max);
    let ratings = weights.into_iter().map(|WeightedNode { node, weight }| NodeRating {
        node,
        ineligible: eligibility(view, node).err(),
        has_log: view.log(node, mount).is_some_and(|log| log.live),
        score_percent: weight * 100 / largest,
        share_percent: firsts.get(&node).map_or(0, |count| (count * 100 + TRIALS / 2) / TRIALS),
    });
    ratings.collect()
}

/// The cluster's base URL. It uses the first member's HTTP port, so that every node announces the same URL.
#[must_use]
pub fn cluster_url(view: &ClusterView) -> Option<String> {
    let domain = view.settings.domain()?;
    Some(match view.catalog.members.values().map(|member| member.public.http_port).find(|port| *port != 0) {
        None | Some(80) => format!("http://{domain}"),
        Some(port) => format!("http://{domain}:{port}"),
    })
}

/// The URL at which a node serves a mount on the given port. The host is the node's name in the domain, or else its
/// first address (IPv4 preferred). `None` if the node has neither.
pub fn url_at(member: &Member, domain: &str, port: u16, mount: &MountName) -> Option<String> {
    Some(base_url(member, domain, port)? + &url_path(mount))
}

/// The scheme, host and port of [`url_at`], without the path.
pub(crate) fn base_url(member: &Member, domain: &str, port: u16) -> Option<String> {
    let ips = || member.public.ips.iter();
    let host = node_host(member, domain).or_else(|| {
        let ip = ips().find(|ip| ip.is_ipv4()).or_else(|| ips().next())?;
        Some(if ip.is_ipv6() { format!("[{ip}]") } else { ip.to_string() })
    })?;
    let port = match port {
        0 | 80 => String::new(),
        port => format!(":{port}"),
    };
    Some(["http://", &host, &port].concat())
}

#[cfg(test)]
mod tests;
