//! Computes the bandwidth that a node's listeners need, and whether `--bwlimit` has room for another listener.
//!
//! The demand is computed from bit rates. A measured rate would lag behind a surge of listeners, and cannot exceed what
//! a congested link carries.

mod ledger;
#[cfg(test)]
mod tests;

pub use ledger::Ledger;

use autoradio_machine::{Member, MountName};

use crate::{ClusterView, Load, nodes::eligibility::FULL_PERCENT};

/// The bit rate that is assumed for a mount whose bit rate is not known yet. 128 kbit/s is the most common rate.
const ASSUMED_BITS_PER_S: u64 = 128_000;
/// The network overhead on top of the audio. Ethernet, IP and TCP headers add 6 to 8 %. The rest is for TLS, titles and
/// retransmissions.
const OVERHEAD_PERCENT: u64 = 10;
/// Once this percentage of the bandwidth limit is in use, the node refuses new listeners from addresses that already
/// have many listeners. `--max-clients` has the same rule.
const SCARCE_PERCENT: u64 = 75;
/// The percentage of the bandwidth limit up to which the node keeps serving existing listeners. Exceeding 100 % is
/// safe, because the allowance for network overhead is rarely used in full.
const OVERDRAFT_PERCENT: u64 = 105;

/// Adds the network overhead to a payload rate.
#[must_use]
pub fn with_overhead(bytes_per_s: u64) -> u64 {
    bytes_per_s.saturating_mul(100 + OVERHEAD_PERCENT) / 100
}

/// The bandwidth that one listener needs on the wire. A bit rate of 0 means unknown.
#[must_use]
pub fn listener_bytes_per_s(bits_per_s: u64) -> u64 {
    with_overhead(if bits_per_s == 0 { ASSUMED_BITS_PER_S } else { bits_per_s }.div_ceil(8))
}

/// A mount's bit rate as its origin reports it; 0 if it is unknown.
#[must_use]
pub fn reported_bits_per_s(view: &ClusterView, mount: &MountName) -> u64 {
    let at_origin = || view.log(view.catalog.origins.get(mount)?.origin.node, mount);
    at_origin().map_or(0, |log| log.bitrate_bits_per_s)
}

/// A node's `--bwlimit`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limit {
    /// The limit in Mbit/s; 0 for no limit.
    pub mbit_per_s: u32,
    /// Whether the limit is a guess, because neither the operator nor the network device supplied it. A node that
    /// reaches a guessed limit redirects listeners, but never refuses them.
    pub is_guess: bool,
}

/// How much bandwidth a node has left for one more listener. The variants are ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// The node has room for any listener.
    Free,
    /// Only the node's reserve bandwidth is left. The reserve is for listeners that cannot be redirected to a node with
    /// spare bandwidth.
    Reserve,
    /// The node accepts only listeners who are already playing the stream and are moving here from another node.
    Overdraft,
    /// The node accepts no listener.
    Exhausted,
}

impl Limit {
    /// A node's limit, from its member record and its load report.
    #[must_use]
    pub fn of(member: &Member, load: &Load) -> Self {
        Self { mbit_per_s: member.public.bwlimit_mbit_per_s, is_guess: load.bwlimit_is_guess }
    }

    /// The limit in bytes per second; `None` for no limit.
    #[must_use]
    pub fn bytes_per_s(self) -> Option<u64> {
        (self.mbit_per_s > 0).then(|| u64::from(self.mbit_per_s) * 125_000)
    }

    fn share(self, percent: u64) -> u64 {
        self.bytes_per_s().map_or(u64::MAX, |limit| limit * percent / 100)
    }

    /// Whether the node has room for a new listener. The listener needs `more_bytes_per_s`, and the node's current
    /// demand is `needed_bytes_per_s`.
    #[must_use]
    pub fn room(self, needed_bytes_per_s: u64, more_bytes_per_s: u64) -> Room {
        let after = needed_bytes_per_s.saturating_add(more_bytes_per_s);
        let fits = after <= self.share(100);
        if fits && needed_bytes_per_s < self.share(FULL_PERCENT) {
            Room::Free
        } else if fits || self.is_guess {
            Room::Reserve
        } else if after <= self.share(OVERDRAFT_PERCENT) {
            Room::Overdraft
        } else {
            Room::Exhausted
        }
    }

    /// Whether bandwidth is so low that the remainder is reserved for client addresses with few listeners.
    #[must_use]
    pub fn is_scarce(self, needed_bytes_per_s: u64) -> bool {
        !self.is_guess && needed_bytes_per_s >= self.share(SCARCE_PERCENT)
    }
}

/// The bandwidth that a node uses: its computed demand or its measured traffic, whichever is larger. The measured
/// traffic includes that of other programs.
#[must_use]
pub fn used_bytes_per_s(load: &Load) -> u64 {
    load.sent_bytes_per_s.max(load.needed_bytes_per_s.unwrap_or(0))
}

/// Whether a node would accept a listener that was redirected to it.
#[must_use]
pub fn has_room(member: &Member, load: &Load, listener_bytes_per_s: u64) -> bool {
    let needed_bytes_per_s = load.needed_bytes_per_s.unwrap_or(load.sent_bytes_per_s);
    (member.public.max_clients == 0 || load.listeners < member.public.max_clients)
        && Limit::of(member, load).room(needed_bytes_per_s, listener_bytes_per_s) <= Room::Reserve
}
