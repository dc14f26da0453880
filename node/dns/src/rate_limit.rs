//! Response rate limiting: a token bucket for each client network, so that nobody uses us to flood somebody else.
//!
//! Networks find their bucket by a hash with a key of this process. So a flood with forged addresses fills no table and
//! pushes nobody out: it spreads over all buckets, of which each bears far more than its part, and honest resolvers are
//! answered during it as before. Pure but for the key: the caller says what time it is.

use std::{
    hash::{BuildHasher, RandomState},
    net::{IpAddr, Ipv6Addr},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

/// Answers a second and network. A large resolver farm asks a zone with a TTL of 10 s far less often.
pub const DEFAULT_RATE_PER_S: u32 = 200;
/// A network may have the answers of two seconds at once.
const BURST_NS: u64 = 2_000_000_000;
/// Buckets: 512 KiB. At the default rate, a flood of 13 million questions a second empties them.
const BUCKETS: usize = 65_536;

/// What to do with a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Answer it.
    Answer,
    /// Answer it empty with TC=1: a real client asks again over TCP, a forged address gets no amplification.
    Slip,
    /// Say nothing.
    Drop,
}

/// Token buckets by /24 and /56, for all threads, without a lock.
#[derive(Debug)]
pub(super) struct RateLimit {
    /// When each will be full again, in nanoseconds. The lowest bit is whether its last refusal slipped.
    buckets: Vec<AtomicU64>,
    /// What one answer costs.
    answer_ns: u64,
    key: RandomState,
}

impl RateLimit {
    /// `None` for a rate of 0: no limit.
    pub(super) fn new(rate_per_s: u32) -> Option<Self> {
        let answer_ns = 1_000_000_000_u64.checked_div(rate_per_s.into())?;
        Some(Self { buckets: (0..BUCKETS).map(|_| AtomicU64::new(0)).collect(), answer_ns, key: RandomState::new() })
    }

    /// Takes a token of the client's network.
    pub(super) fn take(&self, client: IpAddr, now: Duration) -> Verdict {
        let bucket = &self.buckets[self.key.hash_one(network(client)) as usize % BUCKETS];
        let now_ns = u64::try_from(now.as_nanos()).unwrap_or(u64::MAX);
        let take = |full_ns: u64| {
            let then_ns = now_ns.max(full_ns).saturating_add(self.answer_ns) & !1;
            (then_ns <= now_ns.saturating_add(BURST_NS)).then_some(then_ns)
        };
        match bucket.fetch_update(Relaxed, Relaxed, take) {
            Ok(_) => Verdict::Answer,
            Err(_) if bucket.fetch_xor(1, Relaxed) & 1 == 0 => Verdict::Slip,
            Err(_) => Verdict::Drop,
        }
    }
}

/// The client's /24 or /56, as what one site usually has.
fn network(client: IpAddr) -> Ipv6Addr {
    match client {
        IpAddr::V4(v4) => Ipv6Addr::from_bits(u128::from(v4.to_bits() & 0xffff_ff00)),
        IpAddr::V6(v6) => match v6.to_ipv4_mapped() {
            Some(v4) => network(IpAddr::V4(v4)),
            None => Ipv6Addr::from_bits(v6.to_bits() & (u128::MAX << 72)),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_network_has_its_burst_then_slips_every_second_query() {
        let limit = RateLimit::new(DEFAULT_RATE_PER_S).unwrap();
        let now = Duration::from_secs(5);
        for i in 0..2 * DEFAULT_RATE_PER_S {
            let client = ip(&format!("192.0.2.{}", i % 250));
            assert_eq!(limit.take(client, now), Verdict::Answer, "query {i}");
        }
        assert_eq!(limit.take(ip("192.0.2.9"), now), Verdict::Slip);
        assert_eq!(limit.take(ip("192.0.2.9"), now), Verdict::Drop);
        assert_eq!(limit.take(ip("192.0.2.8"), now), Verdict::Slip);
        let later = now + Duration::from_millis(10);
        assert_eq!(limit.take(ip("192.0.2.9"), later), Verdict::Answer);
        assert_eq!(limit.take(ip("192.0.2.9"), later), Verdict::Answer);
        assert_ne!(limit.take(ip("192.0.2.9"), later), Verdict::Answer);
    }

    #[test]
    fn the_rate_is_set_or_off() {
        let limit = RateLimit::new(5).unwrap();
        assert_eq!((0..99).filter(|_| limit.take(ip("192.0.2.1"), Duration::ZERO) == Verdict::Answer).count(), 10);
        assert!(RateLimit::new(0).is_none());
    }

    #[test]
    fn the_networks_are_24_and_56_bits() {
        assert_eq!(network(ip("192.0.2.1")), network(ip("192.0.2.255")));
        assert_ne!(network(ip("192.0.2.1")), network(ip("192.0.3.1")));
        assert_eq!(network(ip("2001:db8:0:100::1")), network(ip("2001:db8:0:1ff::1")));
        assert_ne!(network(ip("2001:db8:0:100::1")), network(ip("2001:db8:0:200::1")));
        assert_eq!(network(ip("::ffff:192.0.2.1")), network(ip("192.0.2.7")));
    }

    /// After a flood with forged addresses no new resolver was answered for as long as anybody at all went on asking.
    #[test]
    fn honest_resolvers_are_answered_during_a_flood_with_forged_addresses_and_after_it() {
        let limit = RateLimit::new(DEFAULT_RATE_PER_S).unwrap();
        let honest = |second: u32| IpAddr::V4((0x0a00_0000 + (second << 8)).into());
        // 100,000 questions a second for ten seconds, each from a network of its own; a new resolver comes each second.
        for second in 0..10 {
            for i in 0..100_000_u32 {
                let now = Duration::from_secs(second.into()) + Duration::from_micros(u64::from(i) * 10);
                let forged = IpAddr::V4((((second * 100_000 + i) << 8) | 0x4000_0000).into());
                assert_eq!(limit.take(forged, now), Verdict::Answer, "which is no amplification of any address");
            }
            assert_eq!(limit.take(honest(second), Duration::from_secs((second + 1).into())), Verdict::Answer);
        }
        // A resolver with many clients behind it, which goes on all the time.
        for i in 0..1_000 {
            let now = Duration::from_secs(11) + Duration::from_millis(i * 5);
            assert_eq!(limit.take(ip("192.0.2.1"), now), Verdict::Answer);
        }
    }

    #[test]
    fn time_that_runs_backwards_gives_no_tokens() {
        let limit = RateLimit::new(DEFAULT_RATE_PER_S).unwrap();
        while limit.take(ip("192.0.2.1"), Duration::from_secs(9)) == Verdict::Answer {}
        assert_ne!(limit.take(ip("192.0.2.1"), Duration::from_secs(1)), Verdict::Answer);
        assert_ne!(limit.take(ip("192.0.2.1"), Duration::from_secs(9)), Verdict::Answer);
    }
}
