//! Places that nobody can have all of, and yet as many as there are for those who are many behind one address.
//!
//! A fixed bound for each address would shut out a school, or a town behind its mobile network's gateway, or else let a few
//! machines take everything. So the last quarter of the places is for those who have few.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
};

use super::network_prefix::{Block, is_private};

/// One in so many places is kept for those who have few.
const KEPT: usize = 4;
/// What is few: a family's players, and those of all families of a site.
const FEW_AT_HOME: usize = 8;
const FEW_AT_SITE: usize = 64;

/// Places, shared fairly. Cheap to clone, all clones are one.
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

/// Why there is no place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoPlace {
    /// For anybody.
    Full,
    /// For this address, which has many.
    TooMany,
}

/// A place, until it is dropped.
#[derive(Debug)]
pub struct Share {
    fair: Fair,
    address: IpAddr,
}

impl Fair {
    /// So many places.
    #[must_use]
    pub fn new(most: usize) -> Self {
        Self { inner: Arc::new(Inner { most, taken: Mutex::default() }) }
    }

    /// A place for somebody at this address. Private ones may have all.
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
        self.inner.taken.lock().expect("nothing panics while it holds the shares")
    }
}

/// The household, and its site where that is more; none for a private address.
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
        text.parse().expect("it is an address")
    }

    /// As many as there are for this address.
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
        assert_eq!((second.len(), why), (FEW_AT_HOME, NoPlace::TooMany), "however many have many");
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
