//! Counts a port's connections and chooses which idle connection to evict.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering::Relaxed},
};

use super::{
    LimitReached,
    activity::{EvictOutcome, Slot},
    network_prefix::NetworkPrefix,
};

/// The connections of one network.
#[derive(Debug, Default)]
struct Network {
    /// The number of open connections from this network. They are counted only if there is a per-network limit. Without
    /// such a limit, the table then needs no entry for each listener's network.
    connections: usize,
    /// Connections that were idle when last checked, oldest first.
    idle: BTreeMap<u64, Arc<Slot>>,
}

/// A network's eviction priority: most idle connections first, then the oldest idle connection.
type Rank = (usize, Reverse<u64>);

impl Network {
    fn rank(&self) -> Option<Rank> {
        self.idle.first_key_value().map(|(oldest, _)| (self.idle.len(), Reverse(*oldest)))
    }
}

/// The result of requesting a slot.
#[derive(Debug)]
pub(super) enum Admission {
    /// The connection got a slot.
    Admitted(Arc<Slot>),
    /// The caller must wait until an evicted connection has closed.
    Wait,
    /// A limit is reached and no connection can be evicted.
    Full(LimitReached),
}

/// The connection slots of one port.
#[derive(Debug)]
pub(super) struct SlotTable {
    max_connections: usize,
    max_per_network: usize,
    connections: usize,
    /// Evicted connections that still hold their descriptors.
    closing: usize,
    networks: BTreeMap<Option<NetworkPrefix>, Network>,
    ranks: BTreeSet<(Rank, Option<NetworkPrefix>)>,
    last_order: u64,
}

/// Maximum number of evicted connections that have not closed yet. They do not count against the port's limit.
const CLOSING_MAX: usize = 64;

impl SlotTable {
    pub(super) fn new(max_connections: usize, max_per_network: usize) -> Self {
        let (networks, ranks) = (BTreeMap::new(), BTreeSet::new());
        Self { max_connections, max_per_network, connections: 0, closing: 0, networks, ranks, last_order: 0 }
    }

    /// Allocates a slot for a connection from this network. At a limit, evicts an idle connection first.
    pub(super) fn admit(&mut self, prefix: Option<NetworkPrefix>) -> Admission {
        let network_connections = self.networks.get(&prefix).map_or(0, |network| network.connections);
        let (is_full, is_network_full) =
            (self.connections >= self.max_connections, prefix.is_some() && network_connections >= self.max_per_network);
        if is_full || is_network_full {
            if self.closing >= CLOSING_MAX {
                return Admission::Wait;
            }
            // A network at its own limit may evict only its own connections.
            if !self.evict_one(is_network_full.then_some(prefix)) {
                let full = if is_network_full {
                    LimitReached::Network(self.max_per_network)
                } else {
                    LimitReached::All(self.max_connections)
                };
                return Admission::Full(full);
            }
        }
        let slot = Arc::new(Slot::new(prefix));
        self.connections += 1;
        if self.max_per_network < usize::MAX {
            self.change(prefix, |network| network.connections += 1);
        }
        self.list(&slot);
        Admission::Admitted(slot)
    }

    /// Evicts one idle connection from the given network, or else from the network with the most idle connections.
    fn evict_one(&mut self, only_network: Option<Option<NetworkPrefix>>) -> bool {
        // A recently active connection gets a second chance, so each connection may be visited twice.
        for _ in 0..=2 * self.connections {
            let prefix = match only_network {
                Some(prefix) => prefix,
                None => match self.ranks.last() {
                    Some((_, prefix)) => *prefix,
                    None => return false,
                },
            };
            let idle = self.networks.get(&prefix).and_then(|network| network.idle.first_key_value());
            let Some(slot) = idle.map(|(_, slot)| slot.clone()) else { return false };
            self.unlist(&slot);
            match slot.try_evict() {
                EvictOutcome::Evicted => {
                    self.closing += 1;
                    self.release(prefix);
                    return true;
                }
                EvictOutcome::RecentlyActive => self.list(&slot),
                EvictOutcome::Busy => {}
            }
        }
        false
    }

    /// Puts a connection back on the idle list after its last request has ended.
    pub(super) fn mark_idle(&mut self, slot: &Arc<Slot>) {
        if slot.try_relist() {
            self.list(slot);
        }
    }

    /// Removes a pinned connection from the idle list.
    pub(super) fn mark_pinned(&mut self, slot: &Arc<Slot>) {
        self.unlist(slot);
    }

    /// Removes a closed connection. Returns whether it had been evicted, in which case new connections may be waiting.
    pub(super) fn remove(&mut self, slot: &Arc<Slot>) -> bool {
        self.unlist(slot);
        let was_evicted = slot.close();
        if was_evicted {
            self.closing -= 1;
        } else {
            self.release(slot.prefix);
        }
        was_evicted
    }

    fn release(&mut self, prefix: Option<NetworkPrefix>) {
        self.connections -= 1;
        if self.max_per_network < usize::MAX {
            self.change(prefix, |network| network.connections -= 1);
        }
    }

    /// Appends the connection to its network's idle list.
    fn list(&mut self, slot: &Arc<Slot>) {
        self.last_order += 1;
        let order = self.last_order;
        slot.order.store(order, Relaxed);
        self.change(slot.prefix, |network| drop(network.idle.insert(order, slot.clone())));
    }

    fn unlist(&mut self, slot: &Arc<Slot>) {
        let order = slot.order.swap(0, Relaxed);
        if order != 0 {
            self.change(slot.prefix, |network| drop(network.idle.remove(&order)));
        }
    }

    /// Modifies a network and updates its eviction rank.
    fn change(&mut self, prefix: Option<NetworkPrefix>, change: impl FnOnce(&mut Network)) {
        let network = self.networks.entry(prefix).or_default();
        let before = network.rank();
        change(network);
        let (after, is_unused) = (network.rank(), network.connections == 0 && network.idle.is_empty());
        if is_unused {
            self.networks.remove(&prefix);
        }
        if before == after {
            return;
        }
        if let Some(rank) = before {
            self.ranks.remove(&(rank, prefix));
        }
        if let Some(rank) = after {
            self.ranks.insert((rank, prefix));
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.connections == 0 && self.closing == 0 && self.networks.is_empty() && self.ranks.is_empty()
    }
}
