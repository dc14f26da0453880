//! Who is next to have a password checked. Pure.
//!
//! A check of a chosen password takes a core for a while, and anybody may ask for one. So who was let in before from where he
//! comes now is before all others, and the others have their turn by networks: whoever tries passwords by the hundred
//! waits behind himself.

use std::collections::{BTreeMap, VecDeque};

use autoradio_process::connection_limits::Block;

/// Who waits at a time. With two checks at once of some 20 ms each, the last waits for ten seconds.
const WAITING_MAX: usize = 1_024;
/// While more than this wait, those of a network that has many of them are turned away: the others find room.
const ROOM_FOR_ALL: usize = 512;
/// What is many.
const MANY: usize = 16;

/// Those who wait, by networks, which have their turns one after the other.
#[derive(Debug)]
struct Lane<T> {
    networks: BTreeMap<Option<Block>, VecDeque<T>>,
    turns: VecDeque<Option<Block>>,
}

/// All who wait.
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
    /// Puts somebody in, and says whether there was room.
    pub(super) fn push(&mut self, network: Option<Block>, known: bool, who: T) -> bool {
        let lane = if known { &mut self.known } else { &mut self.strangers };
        // New passwords are nobody's network's, and where auth is disabled anybody may set some.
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

    /// Takes out who is next.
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
        assert!(line.push(at(1), true, (9, 0)), "from the same house, but known");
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
        assert!(line.push(at(1), true, ()), "known ones, too");
    }

    /// By port 2379 of a cluster without auth anybody could set passwords, and no source got in.
    #[test]
    fn a_flood_of_new_passwords_leaves_room_for_who_logs_in() {
        let mut line = Line::default();
        assert_eq!((0..2_000).filter(|_| line.push(None, true, ())).count(), ROOM_FOR_ALL);
        assert!((0..100).all(|_| line.push(at(1), true, ())) && line.push(at(2), false, ()));
    }
}
