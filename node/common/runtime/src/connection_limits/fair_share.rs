//! A limit that no single network can exhaust, but that still admits many clients behind one address.
//!
//! A low per-address limit would shut out a school or a town behind carrier-grade NAT. A high limit would let a few
//! machines take every slot. Instead, the last quarter of the slots is reserved for networks that hold only a few
//! slots.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
};

use super::network_prefix::{NetworkPrefix, is_private};

/// The number of slots divided by this value is reserved for networks that hold few slots.
const RESERVED_DIVISOR: usize = 4;
/// A home network (one IPv4 address or one IPv6 /64) that holds this many slots cannot use reserved slots.
/// `SITE_THRESHOLD` is the same limit for a site (an IPv6 /48).
const HOME_THRESHOLD: usize = 8;
const SITE_THRESHOLD: usize = 64;

/// Shares a fixed number of slots fairly among client networks. Clones are cheap and share the same state.
#[derive(Clone, Debug)]
pub struct FairLimiter {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    max_slots: usize,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    total: usize,
    by_prefix: BTreeMap<NetworkPrefix, usize>,
}

impl Usage {
    fn has_many(&self, prefixes: &[NetworkPrefix]) -> bool {
        prefixes
            .iter()
            .zip([HOME_THRESHOLD, SITE_THRESHOLD])
            .any(|(prefix, threshold)| self.by_prefix.get(prefix).is_some_and(|count| *count >= threshold))
    }
}

/// Why a slot was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotError {
    /// All slots are in use.
    Full,
    /// Only reserved slots are left, and the client's network already holds many slots.
    TooMany,
}

/// A slot of a [`FairLimiter`]. Dropping the permit releases the slot.
#[derive(Debug)]
pub struct FairPermit {
    limiter: FairLimiter,
    address: IpAddr,
}

impl FairLimiter {
    /// Creates a limiter with `max_slots` slots.
    #[must_use]
    pub fn new(max_slots: usize) -> Self {
        Self { inner: Arc::new(Inner { max_slots, usage: Mutex::default() }) }
    }

    /// Acquires a slot for a client. Private addresses may also use all reserved slots.
    pub fn acquire(&self, address: IpAddr) -> Result<FairPermit, SlotError> {
        let mut usage = self.usage();
        let free = self.inner.max_slots.saturating_sub(usage.total);
        if free == 0 {
            return Err(SlotError::Full);
        }
        let prefixes = prefixes(address);
        if free <= self.inner.max_slots / RESERVED_DIVISOR && usage.has_many(&prefixes) {
            return Err(SlotError::TooMany);
        }
        usage.total += 1;
        for prefix in &prefixes {
            *usage.by_prefix.entry(*prefix).or_default() += 1;
        }
        Ok(FairPermit { limiter: self.clone(), address })
    }

    /// Whether the address's network already has so many connections that it may not use the reserved slots. Always
    /// false for a private address.
    #[must_use]
    pub fn has_many(&self, address: IpAddr) -> bool {
        self.usage().has_many(&prefixes(address))
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.inner.usage.lock().expect("the usage lock is not poisoned")
    }
}

/// Returns the network prefixes under which the address is counted: its home network, and its site if that differs.
/// Returns nothing for a private address.
fn prefixes(address: IpAddr) -> Vec<NetworkPrefix> {
    if is_private(address) {
        return Vec::new();
    }
    let (home, site) = (NetworkPrefix::home(address), NetworkPrefix::site(address));
    if home == site { vec![home] } else { vec![home, site] }
}

impl Drop for FairPermit {
    fn drop(&mut self) {
        let mut usage = self.limiter.usage();
        usage.total -= 1;
        for prefix in &prefixes(self.address) {
            if let Some(count) = usage.by_prefix.get_mut(prefix) {
                *count -= 1;
                if *count == 0 {
                    usage.by_prefix.remove(prefix);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().expect("the address is valid")
    }

    /// Acquires slots until the limiter refuses one.
    fn fill(limiter: &FairLimiter, mut address: impl FnMut(usize) -> IpAddr) -> (Vec<FairPermit>, SlotError) {
        let mut permits = Vec::new();
        loop {
            match limiter.acquire(address(permits.len())) {
                Ok(permit) => permits.push(permit),
                Err(why) => return (permits, why),
            }
        }
    }

    #[test]
    fn one_address_cannot_take_the_reserved_slots() {
        let limiter = FairLimiter::new(1_000);
        let (school, why) = fill(&limiter, |_| ip("192.0.2.1"));
        assert_eq!((school.len(), why), (750, SlotError::TooMany));
        let (second, why) = fill(&limiter, |_| ip("192.0.2.2"));
        assert_eq!(
            (second.len(), why),
            (HOME_THRESHOLD, SlotError::TooMany),
            "a second large network gets only a few slots"
        );
        let (others, why) = fill(&limiter, |n| ip(&format!("198.51.{}.{}", n / 250, n % 250)));
        assert_eq!((others.len(), why), (250 - HOME_THRESHOLD, SlotError::Full));
        drop((school, second, others));
        assert!(limiter.usage().by_prefix.is_empty() && limiter.usage().total == 0);
    }

    #[test]
    fn one_ipv6_site_cannot_take_the_reserved_slots() {
        let limiter = FairLimiter::new(1_000);
        let (site, why) = fill(&limiter, |n| ip(&format!("2001:db8:1:{n:x}::1")));
        assert_eq!((site.len(), why), (750, SlotError::TooMany));
        assert!(limiter.acquire(ip("2001:db8:2::1")).is_ok());
    }

    #[test]
    fn local_proxy_may_take_all_slots() {
        let limiter = FairLimiter::new(100);
        let (proxied, why) = fill(&limiter, |_| ip("127.0.0.1"));
        assert_eq!((proxied.len(), why), (100, SlotError::Full));
    }
}
