//! Which nodes to send listeners to, and in which order.

use std::{cmp::Reverse, collections::BTreeMap};

use autoradio_machine::{Filter, LbPolicy, Member, MountName, NodeId, Policy};

use crate::{
    ClusterView, Load,
    fitness::{Unfit, bandwidth_percent, clients_percent, fitness, usable},
    host::node_host,
    seeded_hash::Dice,
    target::percent_encode,
};

/// A node's score: 0 to 10^8, the product of the filters' scores, brought to one scale.
pub(crate) fn score(policy: &LbPolicy, member: &Member, load: &Load) -> u64 {
    policy.filters.iter().fold(100_000_000, |score, filter| {
        let listeners_left = 100u64.saturating_sub(clients_percent(member, load));
        let bandwidth_left = 100u64.saturating_sub(bandwidth_percent(member, load));
        let part = match filter {
            Filter::ListenersAvailable => u64::from(listeners_left > 0) * 100,
            Filter::BandwidthAvailable => u64::from(bandwidth_left > 0) * 100,
            Filter::ListenersScore => listeners_left,
            Filter::BandwidthScore => bandwidth_left,
        };
        score * part / 100
    })
}

/// The best `n` nodes for a mount's listeners, in the order to try them: first those that hold the mount's log and
/// take frames in, then the others; within both as the policy says. If the policy refuses all of them, they count
/// alike: a listener who is sent to a full node is told so, one who is sent nowhere is lost.
#[must_use]
pub fn best_nodes(view: &ClusterView, policy: &LbPolicy, mount: &MountName, n: usize, seed: u64) -> Vec<NodeId> {
    let mut dice = Dice::new(seed);
    let silent = Load::default();
    let mut ranked: Vec<(bool, u64, NodeId)> = usable(view, |member| !member.public.ips.is_empty())
        .into_iter()
        .filter_map(|id| {
            let member = view.catalog.members.get(&id)?;
            let load = view.loads.get(&id).map_or(&silent, |heard| &heard.load);
            let has_log = load.mounts.get(mount).is_some_and(|log| log.live);
            Some((has_log, score(policy, member, load), id))
        })
        .collect();
    if ranked.iter().any(|(_, score, _)| *score > 0) {
        ranked.retain(|(_, score, _)| *score > 0);
    } else {
        ranked.iter_mut().for_each(|(_, score, _)| *score = 1);
    }
    // The lot decides first, so that nodes of one score come in any order.
    dice.shuffle(&mut ranked);
    match policy.policy {
        Policy::Random => {}
        Policy::Best => ranked.sort_by_key(|(_, score, _)| Reverse(*score)),
        Policy::Weighted => ranked = weighted(ranked, &mut dice),
        Policy::Least => ranked = of_two(ranked),
    }
    ranked.sort_by_key(|(has_log, ..)| !has_log);
    ranked.into_iter().take(n).map(|(_, _, id)| id).collect()
}

/// Draws without putting back, each with a chance in proportion to its score.
fn weighted(mut from: Vec<(bool, u64, NodeId)>, dice: &mut Dice) -> Vec<(bool, u64, NodeId)> {
    let mut drawn = Vec::with_capacity(from.len());
    while !from.is_empty() {
        let total: u64 = from.iter().map(|(_, score, _)| *score).sum();
        let mut point = dice.below(total);
        let at = from.iter().position(|(_, score, _)| {
            let hit = point < *score;
            point = point.saturating_sub(*score);
            hit
        });
        drawn.push(from.swap_remove(at.unwrap_or(0)));
    }
    drawn
}

/// Takes the better of the first two each time; they come by lot.
fn of_two(mut from: Vec<(bool, u64, NodeId)>) -> Vec<(bool, u64, NodeId)> {
    let mut drawn = Vec::with_capacity(from.len());
    while let Some((at, _)) = from.iter().take(2).enumerate().max_by_key(|(at, (_, score, _))| (*score, Reverse(*at))) {
        drawn.push(from.remove(at));
    }
    drawn
}

/// What speaks for and against a node where a mount's listeners are sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explained {
    /// The node.
    pub node: NodeId,
    /// Why it is not fit for new listeners.
    pub unfit: Option<Unfit>,
    /// Whether it takes in the mount's frames.
    pub has_log: bool,
    /// The product of the policy's scores, in per cent.
    pub score_percent: u64,
    /// How many of a hundred listeners are sent there first.
    pub share_percent: u32,
}

/// Explains where a mount's listeners are sent now: by asking a thousand times.
#[must_use]
pub fn explain(view: &ClusterView, policy: &LbPolicy, mount: &MountName) -> Vec<Explained> {
    const TIMES: u32 = 1_000;
    let mut firsts = BTreeMap::new();
    let chosen = (0..TIMES).filter_map(|seed| best_nodes(view, policy, mount, 1, seed.into()).first().copied());
    chosen.for_each(|node| *firsts.entry(node).or_insert(0) += 1);
    let silent = Load::default();
    let explained = view.catalog.members.values().map(|member| {
        let load = view.loads.get(&member.id).map_or(&silent, |heard| &heard.load);
        Explained {
            node: member.id,
            unfit: fitness(view, member.id).err(),
            has_log: load.mounts.get(mount).is_some_and(|log| log.live),
            score_percent: score(policy, member, load) / 1_000_000,
            share_percent: firsts.get(&member.id).map_or(0, |count| (count * 100 + TIMES / 2) / TIMES),
        }
    });
    explained.collect()
}

/// The URL at which a node serves a mount: by its name in the domain where it has one, else by its first address
/// (IPv4 first). `None` where it has neither.
#[must_use]
pub fn listen_url(member: &Member, domain: &str, mount: &MountName) -> Option<String> {
    url_at(member, domain, member.public.http_port, mount)
}

/// As [`listen_url`], at any port.
pub(crate) fn url_at(member: &Member, domain: &str, port: u16, mount: &MountName) -> Option<String> {
    let ips = || member.public.ips.iter();
    let host = node_host(member, domain).or_else(|| {
        let ip = ips().find(|ip| ip.is_ipv4()).or_else(|| ips().next())?;
        Some(if ip.is_ipv6() { format!("[{ip}]") } else { ip.to_string() })
    })?;
    let port = match port {
        0 | 80 => String::new(),
        port => format!(":{port}"),
    };
    Some(["http://", &host, &port, &url_path(mount)].concat())
}

/// The mount's name as a URL's path.
#[must_use]
pub fn url_path(mount: &MountName) -> String {
    percent_encode(mount.as_str(), b"/-._~!$&'()*+,;=:@")
}

#[cfg(test)]
mod tests;
