//! A fair queue for password checks. It does no IO.
//!
//! Checking a user-chosen password is expensive, and anyone can trigger a check. Clients that have logged in from the
//! same network before therefore go first.
//! Networks are served round-robin, so a client that guesses passwords only delays its own network.

use std::collections::{BTreeMap, VecDeque};

use autoradio_runtime::connection_limits::Block;

/// Maximum queue length. With two threads and about 20 ms per check, the last entry waits ten seconds.
const WAITING_MAX: usize = 1_024;
/// Above this length, a network that already has `NETWORK_WAITING_MAX` entries is rejected, to leave room for other
/// networks.
const ROOM_FOR_ALL: usize = 512;
const MANY: usize = 16;

/// The entries of one priority, served round-robin by network.
#[derive(Debug)]
struct Lane<T> {
    networks: BTreeMap<Option<Block>, VecDeque<T>>,
    turns: VecDeque<Option<Block>>,
}

/// All waiting checks. Known clients have priority over unknown ones.
#[derive(Debug)]
pub(super) struct Line<T> {
    known: Lane<T>,
    strangers: Lane<T>,
    waiting: usize,
}

impl<T> Default for Lane<T> {
    fn default() -> Self {
        Self { networks: BTreeMap::new(), turns: VecDeque::new() }
    }
}

impl<T> Default for Line<T> {
    fn default() -> Self {
        Self { known: Lane::default(), strangers: Lane::default(), waiting: 0 }
    }
}

impl<T> Lane<T> {
    fn of(&self, network: Option<Block>) -> usize {
        self.networks.get(&network).map_or(0, VecDeque::len)
    }

    fn push(&mut self, network: Option<Block>, who: T) {
        let waiting = self.networks.entry(network).or_default();
        if waiting.is_empty() {
            self.turns.push_back(network);
        }
        waiting.push_back(who);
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

impl<T> Line<T> {
    /// Adds an entry. Returns false if there is no room for it.
    pub(super) fn push(&mut self, network: Option<Block>, known: bool, who: T) -> bool {
        let lane = if known { &mut self.known } else { &mut self.strangers };
        // Jobs that hash new passwords have no network. They are limited too, because anyone can set passwords while
        // auth is disabled.
        let may_be_many = !known || network.is_none();
        if self.waiting >= WAITING_MAX || (may_be_many && self.waiting >= ROOM_FOR_ALL && lane.of(network) >= MANY) {
            return false;
        }
        self.waiting += 1;
        lane.push(network, who);
        true
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting == 0
    }

    /// Removes and returns the next entry.
    pub(super) fn next(&mut self) -> Option<T> {
        let next = self.known.next().or_else(|| self.strangers.next())?;
        self.waiting -= 1;
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(last: u8) -> Option<Block> {
        Some(Block::site([192, 0, 2, last].into()))
    }

    #[test]
    fn who_was_let_in_before_is_before_all_and_guessers_wait_behind_themselves() {
        let mut line = Line::default();
        for guess in 0..100 {
            assert!(line.push(at(1), false, (1, guess)));
        }
        assert!(line.push(at(2), false, (2, 0)) && line.push(at(3), false, (3, 0)));
        assert!(line.push(at(1), true, (9, 0)), "a known client on the same network");
        let order: Vec<_> = std::iter::from_fn(|| line.next()).collect();
        assert_eq!(order[..5], [(9, 0), (1, 0), (2, 0), (3, 0), (1, 1)]);
        assert_eq!((order.len(), line.waiting), (103, 0));
        assert!(line.strangers.networks.is_empty() && line.strangers.turns.is_empty());
    }

    #[test]
    fn a_flood_finds_no_room_and_others_do() {
        let mut line = Line::default();
        let flood = (0..2_000).filter(|_| line.push(at(1), false, ())).count();
        assert_eq!(flood, ROOM_FOR_ALL);
        assert!((2..30).all(|last| (0..MANY).all(|_| line.push(at(last), false, ()))));
        assert!(line.push(at(1), true, ()), "a known client still has room");
    }

    /// Without auth, anyone can set passwords through port 2379. That must not lock out sources.
    #[test]
    fn a_flood_of_new_passwords_leaves_room_for_who_logs_in() {
        let mut line = Line::default();
        assert_eq!((0..2_000).filter(|_| line.push(None, true, ())).count(), ROOM_FOR_ALL);
        assert!((0..100).all(|_| line.push(at(1), true, ())) && line.push(at(2), false, ()));
    }
}

//~ ROOM_FOR_ALL>CONGESTION_THRESHOLD MANY>NETWORK_WAITING_MAX Line>CheckQueue line>queue Lane>RoundRobin strangers>unknown who>item of>len_of may_be_many>is_limited who_was_let_in_before_is_before_all_and_guessers_wait_behind_themselves>known_clients_go_first_and_networks_alternate a_flood_finds_no_room_and_others_do>flood_leaves_room_for_other_networks a_flood_of_new_passwords_leaves_room_for_who_logs_in>flood_of_new_passwords_leaves_room_for_logins
