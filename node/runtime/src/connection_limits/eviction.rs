//! Counts a port's connections and chooses which idle connection to evict.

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
    /// Counted only if there is a per-network limit. Otherwise the table would hold an entry for every listener's
    /// network.
    all: usize,
    /// Connections that were idle when last checked, oldest first.
    silent: BTreeMap<u64, Arc<Seat>>,
}

/// A network's eviction priority: most idle connections first, then the oldest idle connection.
type Rank = (usize, Reverse<u64>);

impl Network {
    fn rank(&self) -> Option<Rank> {
        self.silent.first_key_value().map(|(oldest, _)| (self.silent.len(), Reverse(*oldest)))
    }
}

/// The result of requesting a slot.
#[derive(Debug)]
pub(super) enum Entry {
    /// The connection got a slot.
    Seated(Arc<Seat>),
    /// The caller must wait until an evicted connection has closed.
    Soon,
    /// A limit is reached and no connection can be evicted.
    Full(Full),
}

/// The connection slots of one port.
#[derive(Debug)]
pub(super) struct Table {
    most: usize,
    most_of_network: usize,
    all: usize,
    /// Evicted connections that still hold their descriptors.
    leaving: usize,
    networks: BTreeMap<Option<Block>, Network>,
    ranks: BTreeSet<(Rank, Option<Block>)>,
    orders: u64,
}

/// Maximum number of evicted connections that have not closed yet. They do not count against the port's limit.
const LEAVING_MAX: usize = 64;

impl Table {
    pub(super) fn new(most: usize, most_of_network: usize) -> Self {
        let (networks, ranks) = (BTreeMap::new(), BTreeSet::new());
        Self { most, most_of_network, all: 0, leaving: 0, networks, ranks, orders: 0 }
    }

    /// Allocates a slot for a connection from this network. At a limit, evicts an idle connection first.
    pub(super) fn enter(&mut self, block: Option<Block>) -> Entry {
        let has = self.networks.get(&block).map_or(0, |network| network.all);
        let (is_full, has_many) = (self.all >= self.most, block.is_some() && has >= self.most_of_network);
        if is_full || has_many {
            if self.leaving >= LEAVING_MAX {
                return Entry::Soon;
            }
            // A network at its own limit may evict only its own connections.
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

    /// Evicts one idle connection from the given network, or else from the network with the most idle connections.
    fn make_room(&mut self, of: Option<Option<Block>>) -> bool {
        // A recently active connection gets a second chance, so each connection may be visited twice.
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

    /// Puts a connection back on the idle list after its last request has ended.
    pub(super) fn rests(&mut self, seat: &Arc<Seat>) {
        if seat.is_back() {
            self.list(seat);
        }
    }

    /// Removes a pinned connection from the idle list.
    pub(super) fn stays(&mut self, seat: &Arc<Seat>) {
        self.unlist(seat);
    }

    /// Removes a closed connection. Returns whether it had been evicted, in which case new connections may be waiting.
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

    /// Appends the connection to its network's idle list.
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

    /// Modifies a network and updates its eviction rank.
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

//~ all>connections silent>idle Entry>Admission Seated>Admitted Soon>Wait Table>SlotTable most>max_connections most_of_network>max_per_network leaving>closing orders>last_order LEAVING_MAX>CLOSING_MAX enter>admit has>network_connections has_many>is_network_full seat>slot block>prefix make_room>evict_one of>only_network rests>mark_idle stays>mark_pinned leave>remove was_told>was_evicted give_back>release is_gone>is_unused
