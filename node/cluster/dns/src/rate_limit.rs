//! Response rate limiting: a token bucket per client network, which prevents amplification attacks.
//!
//! A keyed hash maps each network to one of a fixed number of buckets. A flood with spoofed addresses therefore fills
//! no table and evicts no client. The flood spreads thinly over all buckets, so legitimate resolvers still get
//! responses. The hash key is random per process. The caller supplies the time.

use std::{
    hash::{BuildHasher, RandomState},
    net::{IpAddr, Ipv6Addr},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

/// The default limit of responses per second to one network. Even a large resolver farm queries a zone with a 10 s TTL
/// far less often.
pub const DEFAULT_RATE_PER_S: u32 = 200;
/// A network may use two seconds' worth of tokens in one burst.
const BURST_NS: u64 = 2_000_000_000;
/// Number of token buckets, which take 512 KiB in total. At the default rate, draining them all takes 13 million
/// queries per second.
const BUCKETS: usize = 65_536;

/// What to do with a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Respond normally.
    Answer,
    /// Send an empty response with TC=1. A real client retries over TCP, and a spoofed query is not amplified.
    Slip,
    /// Do not respond.
    Drop,
}

/// Lock-free token buckets per /24 (IPv4) or /56 (IPv6), shared by all threads.
#[derive(Debug)]
pub(super) struct RateLimit {
    /// When each bucket will be full again, in nanoseconds. The lowest bit records whether the bucket's last rejection
    /// was a `Verdict::Slip`.
    buckets: Vec<AtomicU64>,
    /// The time in which a bucket gains one token.
    token_interval_ns: u64,
    key: RandomState,
}

impl RateLimit {
    /// Returns `None` for a rate of 0, which means no limit.
    pub(super) fn new(rate_per_s: u32) -> Option<Self> {
        let token_interval_ns = 1_000_000_000_u64.checked_div(rate_per_s.into())?;
        Some(Self {
            buckets: (0..BUCKETS).map(|_| AtomicU64::new(0)).collect(),
            token_interval_ns,
            key: RandomState::new(),
        })
    }

    /// Takes a token from the bucket of the client's network.
    pub(super) fn take(&self, client: IpAddr, now: Duration) -> Verdict {
        let bucket = &self.buckets[self.key.hash_one(network(client)) as usize % BUCKETS];
        let now_ns = u64::try_from(now.as_nanos()).unwrap_or(u64::MAX);
        let take = |full_ns: u64| {
            let then_ns = now_ns.max(full_ns).saturating_add(self.token_interval_ns) & !1;
            (then_ns <= now_ns.saturating_add(BURST_NS)).then_some(then_ns)
        };
        match bucket.try_update(Relaxed, Relaxed, take) {
            Ok(_) => Verdict::Answer,
            Err(_) if bucket.fetch_xor(1, Relaxed) & 1 == 0 => Verdict::Slip,
            Err(_) => Verdict::Drop,
        }
    }
}

/// The client's /24 or /56, the usual allocation of one site.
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
    fn rate_is_configurable_and_zero_disables_the_limit() {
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

    /// A flood with spoofed addresses must not lock out new resolvers, even while other clients keep querying.
    #[test]
    fn resolvers_are_answered_during_and_after_a_spoofed_flood() {
        let limit = RateLimit::new(DEFAULT_RATE_PER_S).unwrap();
        let honest = |second: u32| IpAddr::V4((0x0a00_0000 + (second << 8)).into());
        // 100,000 queries per second for ten seconds, each from a different network. A new resolver appears each
        // second.
        for second in 0..10 {
            for i in 0..100_000_u32 {
                let now = Duration::from_secs(second.into()) + Duration::from_micros(u64::from(i) * 10);
                let forged = IpAddr::V4((((second * 100_000 + i) << 8) | 0x4000_0000).into());
                assert_eq!(limit.take(forged, now), Verdict::Answer, "one response per network is not amplification");
            }
            assert_eq!(limit.take(honest(second), Duration::from_secs((second + 1).into())), Verdict::Answer);
        }
        // A resolver with many clients, which queries continuously.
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
