//! A limit that no single network can exhaust, but that still admits many clients behind one address.
//!
//! A low per-address limit would shut out a school or a town behind carrier-grade NAT. A high one would let a few
//! machines take every slot. Instead, the last quarter of the slots is reserved for networks that hold few.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
};

use super::network_prefix::{Block, is_private};

/// One slot in this many is reserved for networks that hold few slots.
const KEPT: usize = 4;
/// A home network, or a whole site, that holds this many slots cannot use the reserved ones.
const FEW_AT_HOME: usize = 8;
const FEW_AT_SITE: usize = 64;

/// Shares a fixed number of slots fairly among client networks. Clones are cheap and share the same state.
#[derive(Clone, Debug)]
pub struct Fair {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    most: usize,
    taken: Mutex<Taken>,
}

#[derive(Debug, Default)]
struct Taken {
    all: usize,
    by: BTreeMap<Block, usize>,
}

impl Taken {
    fn has_many(&self, blocks: &[Block]) -> bool {
        blocks
            .iter()
            .zip([FEW_AT_HOME, FEW_AT_SITE])
            .any(|(block, few)| self.by.get(block).is_some_and(|has| *has >= few))
    }
}

/// Why a slot was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoPlace {
    /// All slots are in use.
    Full,
    /// Only reserved slots are left, and the client's network already holds many slots.
    TooMany,
}

/// A slot of a [`FairLimiter`]. Dropping the permit releases the slot.
#[derive(Debug)]
pub struct Share {
    fair: Fair,
    address: IpAddr,
}

impl Fair {
    /// Creates a limiter with `max_slots` slots.
    #[must_use]
    pub fn new(most: usize) -> Self {
        Self { inner: Arc::new(Inner { most, taken: Mutex::default() }) }
    }

    /// Acquires a slot for a client. Private addresses may also use all reserved slots.
    pub fn take(&self, address: IpAddr) -> Result<Share, NoPlace> {
        let mut taken = self.taken();
        let free = self.inner.most.saturating_sub(taken.all);
        if free == 0 {
            return Err(NoPlace::Full);
        }
        let blocks = blocks(address);
        if free <= self.inner.most / KEPT && taken.has_many(&blocks) {
            return Err(NoPlace::TooMany);
        }
        taken.all += 1;
        for block in &blocks {
            *taken.by.entry(*block).or_default() += 1;
        }
        Ok(Share { fair: self.clone(), address })
    }

    /// Whether an address has more than a few slots. A private address never has.
    #[must_use]
    pub fn has_many(&self, address: IpAddr) -> bool {
        self.taken().has_many(&blocks(address))
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.inner.taken.lock().expect("the usage lock is not poisoned")
    }
}

/// Returns the address's home prefix, and its site prefix if that differs. Returns nothing for a private address.
fn blocks(address: IpAddr) -> Vec<Block> {
    if is_private(address) {
        return Vec::new();
    }
    let (home, site) = (Block::home(address), Block::site(address));
    if home == site { vec![home] } else { vec![home, site] }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut taken = self.fair.taken();
        taken.all -= 1;
        for block in &blocks(self.address) {
            if let Some(has) = taken.by.get_mut(block) {
                *has -= 1;
                if *has == 0 {
                    taken.by.remove(block);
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
    fn fill(fair: &Fair, mut address: impl FnMut(usize) -> IpAddr) -> (Vec<Share>, NoPlace) {
        let mut shares = Vec::new();
        loop {
            match fair.take(address(shares.len())) {
                Ok(share) => shares.push(share),
                Err(why) => return (shares, why),
            }
        }
    }

    #[test]
    fn a_school_gets_in_and_leaves_room_for_others() {
        let fair = Fair::new(1_000);
        let (school, why) = fill(&fair, |_| ip("192.0.2.1"));
        assert_eq!((school.len(), why), (750, NoPlace::TooMany));
        let (second, why) = fill(&fair, |_| ip("192.0.2.2"));
        assert_eq!(
            (second.len(), why),
            (FEW_AT_HOME, NoPlace::TooMany),
            "a second large network gets only a few slots"
        );
        let (others, why) = fill(&fair, |n| ip(&format!("198.51.{}.{}", n / 250, n % 250)));
        assert_eq!((others.len(), why), (250 - FEW_AT_HOME, NoPlace::Full));
        drop((school, second, others));
        assert!(fair.taken().by.is_empty() && fair.taken().all == 0);
    }

    #[test]
    fn who_has_many_prefixes_leaves_room_too() {
        let fair = Fair::new(1_000);
        let (site, why) = fill(&fair, |n| ip(&format!("2001:db8:1:{n:x}::1")));
        assert_eq!((site.len(), why), (750, NoPlace::TooMany));
        assert!(fair.take(ip("2001:db8:2::1")).is_ok());
    }

    #[test]
    fn a_proxy_beside_the_node_may_have_all() {
        let fair = Fair::new(100);
        let (proxied, why) = fill(&fair, |_| ip("127.0.0.1"));
        assert_eq!((proxied.len(), why), (100, NoPlace::Full));
    }
}

//~ KEPT>RESERVED_DIVISOR FEW_AT_HOME>HOME_THRESHOLD FEW_AT_SITE>SITE_THRESHOLD Fair>FairLimiter fair>limiter most>max_slots Taken>Usage taken>usage all>total by>by_prefix blocks>prefixes block>prefix few>threshold has>count NoPlace>SlotError Share>FairPermit share>permit shares>permits take>acquire a_school_gets_in_and_leaves_room_for_others>one_address_cannot_take_the_reserved_slots who_has_many_prefixes_leaves_room_too>one_ipv6_site_cannot_take_the_reserved_slots a_proxy_beside_the_node_may_have_all>local_proxy_may_take_all_slots
