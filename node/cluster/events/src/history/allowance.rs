//! Limits the listener parts that one address adds to the history. This module does no IO and reads no clock.
//!
//! A client that reconnects in a loop makes short parts, and an office makes long ones. So the longer a part has
//! lasted, the more such parts an address may have.

use std::{collections::BTreeMap, net::IpAddr};

use autoradio_runtime::connection_limits::NetworkPrefix;

/// A part of this length counts as long. A client must receive audio for that time, which slows it down.
pub(super) const LONG_MS: u64 = 30_000;
/// A part of this length is always recorded. The limits on listeners bound the number of such parts.
const UNLIMITED_MS: u64 = 30 * 60_000;
/// The rate for parts of any length. It covers the comings and goings of a large office.
const SHORT: Rate = Rate { burst: 300, interval_ms: 10_000 };
/// The further rate for long parts. It covers the listeners behind a carrier's address who fail over at once.
const LONG: Rate = Rate { burst: 5_000, interval_ms: 5_000 };
/// The most addresses that are remembered. Further addresses share one allowance.
const ADDRESSES_MAX: usize = 100_000;
/// How often the addresses with a full allowance are forgotten.
const SWEEP_INTERVAL_MS: u64 = 10_000;

/// A token bucket that holds `burst` tokens, and gains one per interval.
struct Rate {
    burst: u64,
    interval_ms: u64,
}

impl Rate {
    /// Takes a token from the bucket that is full again at `full_ms`.
    fn take(&self, full_ms: &mut u64, now_ms: u64) -> bool {
        // The upper bound applies after the clock was set back.
        let empty_ms = now_ms + self.burst * self.interval_ms;
        *full_ms = (*full_ms).clamp(now_ms, empty_ms);
        let has_token = *full_ms + self.interval_ms <= empty_ms;
        if has_token {
            *full_ms += self.interval_ms;
        }
        has_token
    }
}

/// The times at which an address's two buckets are full again.
#[derive(Debug, Default)]
struct Buckets {
    short_ms: u64,
    long_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Allowances {
    /// An IPv6 /64 counts as one address.
    addresses: BTreeMap<NetworkPrefix, Buckets>,
    shared: Buckets,
    swept_ms: u64,
}

impl Allowances {
    /// Whether a part that has lasted `length_ms` may be recorded. If so, it is charged to its address.
    pub(super) fn admit(&mut self, ip: IpAddr, length_ms: u64, now_ms: u64) -> bool {
        if length_ms >= UNLIMITED_MS {
            return true;
        }
        if now_ms.abs_diff(self.swept_ms) >= SWEEP_INTERVAL_MS {
            self.addresses.retain(|_, buckets| buckets.short_ms.max(buckets.long_ms) > now_ms);
            self.swept_ms = now_ms;
        }
        let address = NetworkPrefix::home(ip);
        let has_room = self.addresses.len() < ADDRESSES_MAX || self.addresses.contains_key(&address);
        let buckets = if has_room { self.addresses.entry(address).or_default() } else { &mut self.shared };
        (length_ms >= LONG_MS && LONG.take(&mut buckets.long_ms, now_ms)) || SHORT.take(&mut buckets.short_ms, now_ms)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;

    #[test]
    fn addresses_of_one_ipv6_network_share_an_allowance_that_refills() {
        let mut allowances = Allowances::default();
        let mut admitted = |network, now_ms| {
            let ip = |host| Ipv6Addr::new(0x2001, 0xdb8, 0, network, 0, 0, 0, host).into();
            (0..1_000).filter(|host| allowances.admit(ip(*host), 0, now_ms)).count()
        };
        assert_eq!([admitted(1, 0), admitted(2, 0), admitted(1, 0), admitted(1, 60_000)], [300, 300, 0, 6]);
    }

    #[test]
    fn table_of_addresses_is_bounded_and_empties() {
        let mut allowances = Allowances::default();
        let addresses = (0..ADDRESSES_MAX as u32 + 1_000).map(Ipv4Addr::from_bits);
        assert_eq!(addresses.filter(|ip| allowances.admit((*ip).into(), 0, 0)).count(), ADDRESSES_MAX + 300);
        assert_eq!(allowances.addresses.len(), ADDRESSES_MAX);
        assert!(allowances.admit(Ipv4Addr::LOCALHOST.into(), 0, SWEEP_INTERVAL_MS));
        assert_eq!(allowances.addresses.len(), 1);
    }
}
