//! The paths between hosts: their delay, their loss, and which of them are cut.

use std::{collections::BTreeSet, net::Ipv4Addr};

/// The last byte of a host's address. Nodes count from 1.
pub(crate) type Host = u8;

/// The hosts from this number on run sources and listeners. Their links to the nodes are short and lose nothing.
pub(crate) const FIRST_CLIENT: Host = 100;
const CLIENT_DELAY_MS: u64 = 3;

/// The address is a loopback address, because a node checks that its address belongs to the machine.
pub(crate) fn ip(host: Host) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 9, host)
}

/// The state of all links.
#[derive(Debug, Default)]
pub(crate) struct Links {
    /// The round trip between two nodes.
    pub(crate) round_trip_ms: u64,
    pub(crate) loss_per_mille: u64,
    /// A node whose links have this much more delay in each direction, and this much more loss.
    pub(crate) degraded: Option<(Host, u64, u64)>,
    /// A node that sends at most this many bytes per second on each connection to another node.
    pub(crate) throttled: Option<(Host, u64)>,
    /// Pairs of hosts. No packet passes on the connections that the first opens to the second.
    pub(crate) cut: BTreeSet<(Host, Host)>,
    pub(crate) without_power: BTreeSet<Host>,
}

impl Links {
    pub(crate) fn is_open(&self, opener: Host, acceptor: Host) -> bool {
        !self.cut.contains(&(opener, acceptor))
            && !self.without_power.contains(&opener)
            && !self.without_power.contains(&acceptor)
    }

    /// How long these bytes occupy a connection.
    pub(crate) fn sending_ms(&self, (from, to): (Host, Host), bytes: usize) -> u64 {
        let limit = self.throttled.filter(|(host, _)| *host == from && to != from && to < FIRST_CLIENT);
        limit.map_or(0, |(_, bytes_per_s)| bytes as u64 * 1_000 / bytes_per_s)
    }

    /// The delay in one direction, and the loss per mille.
    pub(crate) fn quality(&self, one: Host, other: Host) -> (u64, u64) {
        if one == other || one.max(other) >= FIRST_CLIENT {
            return (CLIENT_DELAY_MS, 0);
        }
        let (_, delay_ms, loss) = self.degraded.filter(|(host, ..)| [one, other].contains(host)).unwrap_or_default();
        ((self.round_trip_ms / 2).max(1) + delay_ms, self.loss_per_mille + loss)
    }
}
