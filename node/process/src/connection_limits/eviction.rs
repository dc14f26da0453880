//! Who has a place, and who does nothing with it.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering::Relaxed},
};

use super::{
    Full,
    activity::{Answer, Seat},
    network_prefix::Block,
};

/// The connections of one network.
#[derive(Debug, Default)]
struct Network {
    /// Counted only where it has a bound: else each listener's household would be kept here.
    all: usize,
    /// Those that did nothing when they were looked at last, the oldest first.
    silent: BTreeMap<u64, Arc<Seat>>,
}

/// How soon a network has to give a place back: who has most silent connections, then whose has been silent for longest.
type Rank = (usize, Reverse<u64>);

impl Network {
    fn rank(&self) -> Option<Rank> {
        self.silent.first_key_value().map(|(oldest, _)| (self.silent.len(), Reverse(*oldest)))
    }
}

/// What came of asking for a place.
#[derive(Debug)]
pub(super) enum Entry {
    /// There is one.
    Seated(Arc<Seat>),
    /// There will be, when one of those has gone that were told to.
    Soon,
    /// There is none.
    Full(Full),
}

/// The places of a port.
#[derive(Debug)]
pub(super) struct Table {
    most: usize,
    most_of_network: usize,
    all: usize,
    /// Those who were told to go, and have their descriptors still.
    leaving: usize,
    networks: BTreeMap<Option<Block>, Network>,
    ranks: BTreeSet<(Rank, Option<Block>)>,
    orders: u64,
}

/// How many may be on their way out beside those who have a place.
const LEAVING_MAX: usize = 64;

impl Table {
    pub(super) fn new(most: usize, most_of_network: usize) -> Self {
        let (networks, ranks) = (BTreeMap::new(), BTreeSet::new());
        Self { most, most_of_network, all: 0, leaving: 0, networks, ranks, orders: 0 }
    }

    /// A seat for a connection of this network; somebody who does nothing goes for it where there is none.
    pub(super) fn enter(&mut self, block: Option<Block>) -> Entry {
        let has = self.networks.get(&block).map_or(0, |network| network.all);
        let (is_full, has_many) = (self.all >= self.most, block.is_some() && has >= self.most_of_network);
        if is_full || has_many {
            if self.leaving >= LEAVING_MAX {
                return Entry::Soon;
            }
            // Who has as many as it may have can only be in its own way.
            if !self.make_room(has_many.then_some(block)) {
                let full = if has_many { Full::Network(self.most_of_network) } else { Full::All(self.most) };
                return Entry::Full(full);
            }
        }
        let seat = Arc::new(Seat::new(block));
        self.all += 1;
        if self.most_of_network < usize::MAX {
            self.change(block, |network| network.all += 1);
        }
        self.list(&seat);
        Entry::Seated(seat)
    }

    /// Lets one go that does nothing: of this network, or of the one that has most of them.
    fn make_room(&mut self, of: Option<Option<Block>>) -> bool {
        // Each is asked again once, where it has just been at work.
        for _ in 0..=2 * self.all {
            let block = match of {
                Some(block) => block,
                None => match self.ranks.last() {
                    Some((_, block)) => *block,
                    None => return false,
                },
            };
            let silent = self.networks.get(&block).and_then(|network| network.silent.first_key_value());
            let Some(seat) = silent.map(|(_, seat)| seat.clone()) else { return false };
            self.unlist(&seat);
            match seat.ask() {
                Answer::Goes => {
                    self.leaving += 1;
                    self.give_back(block);
                    return true;
                }
                Answer::Stirred => self.list(&seat),
                Answer::Works => {}
            }
        }
        false
    }

    /// A connection has nothing under way any more.
    pub(super) fn rests(&mut self, seat: &Arc<Seat>) {
        if seat.is_back() {
            self.list(seat);
        }
    }

    /// A connection may stay, whatever it does.
    pub(super) fn stays(&mut self, seat: &Arc<Seat>) {
        self.unlist(seat);
    }

    /// A connection has gone; whether somebody waits for that.
    pub(super) fn leave(&mut self, seat: &Arc<Seat>) -> bool {
        self.unlist(seat);
        let was_told = seat.leave();
        if was_told {
            self.leaving -= 1;
        } else {
            self.give_back(seat.block);
        }
        was_told
    }

    fn give_back(&mut self, block: Option<Block>) {
        self.all -= 1;
        if self.most_of_network < usize::MAX {
            self.change(block, |network| network.all -= 1);
        }
    }

    /// Puts it behind all that are silent.
    fn list(&mut self, seat: &Arc<Seat>) {
        self.orders += 1;
        let order = self.orders;
        seat.order.store(order, Relaxed);
        self.change(seat.block, |network| drop(network.silent.insert(order, seat.clone())));
    }

    fn unlist(&mut self, seat: &Arc<Seat>) {
        let order = seat.order.swap(0, Relaxed);
        if order != 0 {
            self.change(seat.block, |network| drop(network.silent.remove(&order)));
        }
    }

    /// Changes a network, and with it the order in which they give places back.
    fn change(&mut self, block: Option<Block>, change: impl FnOnce(&mut Network)) {
        let network = self.networks.entry(block).or_default();
        let before = network.rank();
        change(network);
        let (after, is_gone) = (network.rank(), network.all == 0 && network.silent.is_empty());
        if is_gone {
            self.networks.remove(&block);
        }
        if before == after {
            return;
        }
        if let Some(rank) = before {
            self.ranks.remove(&(rank, block));
        }
        if let Some(rank) = after {
            self.ranks.insert((rank, block));
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.all == 0 && self.leaving == 0 && self.networks.is_empty() && self.ranks.is_empty()
    }
}
