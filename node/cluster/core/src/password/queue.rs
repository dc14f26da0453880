//! A fair queue for password checks. It does no IO.
//!
//! Checking a user-chosen password is expensive, and anyone can trigger a check. Clients that have logged in from the
//! same network before therefore go first.
//! Networks are served round-robin, so a client that guesses passwords only delays its own network.

use std::collections::{BTreeMap, VecDeque};

use autoradio_runtime::connection_limits::NetworkPrefix;

/// Maximum queue length. With two threads and about 20 ms per check, the last entry waits ten seconds.
const WAITING_MAX: usize = 1_024;
/// Queue length above which a network that already has `NETWORK_WAITING_MAX` entries may add no more. This leaves room
/// for other networks.
const CONGESTION_THRESHOLD: usize = 512;
const NETWORK_WAITING_MAX: usize = 16;

/// The entries of one priority, served round-robin by network.
#[derive(Debug)]
struct RoundRobin<T> {
    networks: BTreeMap<Option<NetworkPrefix>, VecDeque<T>>,
    turns: VecDeque<Option<NetworkPrefix>>,
}

/// All queued password checks. Known clients have priority over unknown ones.
#[derive(Debug)]
pub(super) struct CheckQueue<T> {
    known: RoundRobin<T>,
    unknown: RoundRobin<T>,
    waiting: usize,
}

impl<T> Default for RoundRobin<T> {
    fn default() -> Self {
        Self { networks: BTreeMap::new(), turns: VecDeque::new() }
    }
}

impl<T> Default for CheckQueue<T> {
    fn default() -> Self {
        Self { known: RoundRobin::default(), unknown: RoundRobin::default(), waiting: 0 }
    }
}

impl<T> RoundRobin<T> {
    fn len_of(&self, network: Option<NetworkPrefix>) -> usize {
        self.networks.get(&network).map_or(0, VecDeque::len)
    }

    fn push(&mut self, network: Option<NetworkPrefix>, item: T) {
        let waiting = self.networks.entry(network).or_default();
        if waiting.is_empty() {
            self.turns.push_back(network);
        }
        waiting.push_back(item);
    }

    fn next(&mut self) -> Option<T> {
        let network = self.turns.pop_front()?;
        let waiting = self.networks.get_mut(&network)?;
        let next = waiting.pop_front();
        if waiting.is_empty() {
            self.networks.remove(&network);
        } else {
            self.turns.push_back(network);
        }
        next
    }
}

impl<T> CheckQueue<T> {
    /// Adds an entry. Returns false if there is no room for it.
    pub(super) fn push(&mut self, network: Option<NetworkPrefix>, known: bool, item: T) -> bool {
        let lane = if known { &mut self.known } else { &mut self.unknown };
        // The per-network limit also applies to jobs that hash new passwords, which have no network. Anyone can set
        // passwords while auth is disabled.
        let is_limited = !known || network.is_none();
        if self.waiting >= WAITING_MAX
            || (is_limited && self.waiting >= CONGESTION_THRESHOLD && lane.len_of(network) >= NETWORK_WAITING_MAX)
        {
            return false;
        }
        self.waiting += 1;
        lane.push(network, item);
        true
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting == 0
    }

    /// Removes and returns the next entry.
    pub(super) fn next(&mut self) -> Option<T> {
        let next = self.known.next().or_else(|| self.unknown.next())?;
        self.waiting -= 1;
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(last: u8) -> Option<NetworkPrefix> {
        Some(NetworkPrefix::site([192, 0, 2, last].into()))
    }

    #[test]
    fn known_clients_go_first_and_networks_alternate() {
        let mut queue = CheckQueue::default();
        for guess in 0..100 {
            assert!(queue.push(at(1), false, (1, guess)));
        }
        assert!(queue.push(at(2), false, (2, 0)) && queue.push(at(3), false, (3, 0)));
        assert!(queue.push(at(1), true, (9, 0)), "a known client on the same network");
        let order: Vec<_> = std::iter::from_fn(|| queue.next()).collect();
        assert_eq!(order[..5], [(9, 0), (1, 0), (2, 0), (3, 0), (1, 1)]);
        assert_eq!((order.len(), queue.waiting), (103, 0));
        assert!(queue.unknown.networks.is_empty() && queue.unknown.turns.is_empty());
    }

    #[test]
    fn flood_leaves_room_for_other_networks() {
        let mut queue = CheckQueue::default();
        let flood = (0..2_000).filter(|_| queue.push(at(1), false, ())).count();
        assert_eq!(flood, CONGESTION_THRESHOLD);
        assert!((2..30).all(|last| (0..NETWORK_WAITING_MAX).all(|_| queue.push(at(last), false, ()))));
        assert!(queue.push(at(1), true, ()), "a known client still has room");
    }

    /// Without auth, anyone can set passwords through port 2379. That must not lock out sources.
    #[test]
    fn flood_of_new_passwords_leaves_room_for_logins() {
        let mut queue = CheckQueue::default();
        assert_eq!((0..2_000).filter(|_| queue.push(None, true, ())).count(), CONGESTION_THRESHOLD);
        assert!((0..100).all(|_| queue.push(at(1), true, ())) && queue.push(at(2), false, ()));
    }
}
