//! An index of the bans. A lookup costs about the same for ten bans as for ten thousand.

use std::net::IpAddr;

use aho_corasick::AhoCorasick;
use autoradio_machine::{BanTarget, Bans};
use ipnet::IpNet;

/// An index of the bans that were active when it was built.
#[derive(Debug, Default)]
pub struct BanIndex {
    ipv4: Ranges<u32>,
    ipv6: Ranges<u128>,
    user_agents: Option<AhoCorasick>,
    /// When the first of the indexed bans ends.
    outdated_ms: Option<u64>,
}

/// The first and last addresses of networks, sorted and without overlaps.
#[derive(Debug, Default)]
struct Ranges<T>(Vec<(T, T)>);

impl<T: Copy + Ord> Ranges<T> {
    fn new(mut ranges: Vec<(T, T)>) -> Self {
        ranges.sort_unstable();
        ranges.dedup_by(|next, kept| {
            let overlaps = next.0 <= kept.1;
            if overlaps {
                kept.1 = kept.1.max(next.1);
            }
            overlaps
        });
        Self(ranges)
    }

    fn contains(&self, address: T) -> bool {
        self.0.get(self.0.partition_point(|(_, last)| *last < address)).is_some_and(|(first, _)| *first <= address)
    }
}

impl BanIndex {
    /// Indexes the bans that are active at `now_ms`.
    #[must_use]
    pub fn new(bans: &Bans, now_ms: u64) -> Self {
        let active = || bans.iter().filter(|(_, ban)| ban.is_active(now_ms));
        let (mut ipv4, mut ipv6, mut agents) = (Vec::new(), Vec::new(), Vec::new());
        for (target, _) in active() {
            match target {
                BanTarget::Network(IpNet::V4(net)) => ipv4.push((net.network().to_bits(), net.broadcast().to_bits())),
                BanTarget::Network(IpNet::V6(net)) => ipv6.push((net.network().to_bits(), net.broadcast().to_bits())),
                BanTarget::UserAgent(text) => agents.push(text.as_bytes()),
            }
        }
        let user_agents = (!agents.is_empty()).then(|| {
            let built = AhoCorasick::builder().ascii_case_insensitive(true).build(agents);
            built.expect("the store's limits on bans are far below the automaton's")
        });
        let outdated_ms = active().filter_map(|(_, ban)| ban.until_ms).min();
        Self { ipv4: Ranges::new(ipv4), ipv6: Ranges::new(ipv6), user_agents, outdated_ms }
    }

    /// Whether a ban applies to this listener.
    #[must_use]
    pub fn contains(&self, ip: IpAddr, user_agent: &str) -> bool {
        let has_address = match ip.to_canonical() {
            IpAddr::V4(ip) => self.ipv4.contains(ip.to_bits()),
            IpAddr::V6(ip) => self.ipv6.contains(ip.to_bits()),
        };
        has_address || self.user_agents.as_ref().is_some_and(|agents| agents.is_match(user_agent))
    }

    /// Whether one of the indexed bans has ended.
    #[must_use]
    pub fn is_outdated(&self, now_ms: u64) -> bool {
        self.outdated_ms.is_some_and(|outdated_ms| outdated_ms <= now_ms)
    }
}
