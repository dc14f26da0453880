//! Caches recent successful password checks. It stores only HMACs under a per-process key, so a password cannot be
//! recovered without that key.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_runtime::connection_limits::Block;
use ring::{digest::SHA256_OUTPUT_LEN, hmac};

/// How long a verified password stays cached after its last use. Encoders send it with every title update and every
/// reconnect.
const RIGHT_FOR: Duration = Duration::from_secs(600);
/// How long the network of a successful login is remembered.
const PLACE_FOR: Duration = Duration::from_secs(24 * 3_600);
/// Maximum number of entries in each map. The least recently used entry is evicted.
const REMEMBERED_MAX: usize = 4_096;

type Mark = [u8; SHA256_OUTPUT_LEN];

/// Recently verified passwords, and the networks that they came from.
#[derive(Debug)]
pub(super) struct Known {
    key: hmac::Key,
    right: BTreeMap<Mark, Instant>,
    places: BTreeMap<Mark, Instant>,
}

/// The cache keys of one login: HMACs of (hash, password) and of (hash, network).
#[derive(Clone, Copy, Debug)]
pub(super) struct Marks {
    password: Mark,
    place: Mark,
}

impl Known {
    /// An empty cache that computes its HMACs with `key`.
    pub(super) fn new(key: &[u8]) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        Self { key, right: BTreeMap::new(), places: BTreeMap::new() }
    }

    /// Computes the cache keys of a login. Both include the hash, so changing the password invalidates them.
    pub(super) fn marks(&self, hash: &str, password: &str, from: Option<Block>) -> Marks {
        let mark = |what: &[u8], value: &[u8]| {
            let mut context = hmac::Context::with_key(&self.key);
            [hash.as_bytes(), b"\0", what, b"\0", value].iter().for_each(|part| context.update(part));
            let (mut mark, tag) = (Mark::default(), context.sign());
            mark.copy_from_slice(tag.as_ref());
            mark
        };
        let place = from.map_or_else(String::new, |block| block.to_string());
        Marks { password: mark(b"password", password.as_bytes()), place: mark(b"place", place.as_bytes()) }
    }

    /// Whether the password was verified recently. A hit renews the entry.
    pub(super) fn is_right(&mut self, marks: &Marks, now: Instant) -> bool {
        let used = self.right.get_mut(&marks.password).filter(|used| now.duration_since(**used) < RIGHT_FOR);
        let is_right = used.is_some();
        if let Some(used) = used {
            *used = now;
        }
        is_right
    }

    /// Whether a login for this hash recently succeeded from the same network.
    pub(super) fn is_known(&self, marks: &Marks, now: Instant) -> bool {
        self.places.get(&marks.place).is_some_and(|used| now.duration_since(*used) < PLACE_FOR)
    }

    /// Records the result of a check. One failure removes the network from the known ones.
    pub(super) fn found(&mut self, marks: &Marks, right: bool, now: Instant) {
        if right {
            remember(&mut self.right, marks.password, RIGHT_FOR, now);
            remember(&mut self.places, marks.place, PLACE_FOR, now);
        } else {
            self.places.remove(&marks.place);
        }
    }
}

fn remember(marks: &mut BTreeMap<Mark, Instant>, mark: Mark, life: Duration, now: Instant) {
    if marks.len() >= REMEMBERED_MAX {
        marks.retain(|_, used| now.duration_since(*used) < life);
    }
    if marks.len() >= REMEMBERED_MAX
        && let Some(first) = marks.iter().min_by_key(|(_, used)| **used).map(|(mark, _)| *mark)
    {
        marks.remove(&first);
    }
    marks.insert(mark, now);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_right_is_known_for_a_while_and_only_with_the_same_hash() {
        let (mut known, now) = (Known::new(b"key"), Instant::now());
        let home = Some(Block::site([192, 0, 2, 1].into()));
        let marks = known.marks("hash", "secret", home);
        assert!(!known.is_right(&marks, now) && !known.is_known(&marks, now));
        known.found(&marks, true, now);
        assert!(known.is_right(&marks, now) && known.is_known(&marks, now));
        for other in [known.marks("other", "secret", home), known.marks("hash", "Secret", home)] {
            assert!(!known.is_right(&other, now));
        }
        assert!(!known.is_known(&known.marks("hash", "secret", None), now), "a different network");
        // Each use renews the entry.
        let later = now + RIGHT_FOR - Duration::from_secs(1);
        assert!(known.is_right(&marks, later) && known.is_right(&marks, later + Duration::from_secs(2)));
        assert!(!known.is_right(&marks, later + 2 * RIGHT_FOR));
        let guess = known.marks("hash", "guess", home);
        known.found(&guess, false, now);
        assert!(!known.is_known(&marks, now), "a wrong guess came from this network");
    }

    #[test]
    fn a_bounded_number_is_remembered() {
        let (mut known, now) = (Known::new(b"key"), Instant::now());
        for number in 0..REMEMBERED_MAX + 10 {
            let marks = known.marks("hash", &number.to_string(), None);
            known.found(&marks, true, now + Duration::from_millis(number as u64));
        }
        assert_eq!((known.right.len(), known.places.len()), (REMEMBERED_MAX, 1));
        assert!(!known.is_right(&known.marks("hash", "0", None), now), "the oldest entry is evicted");
    }
}

//~ RIGHT_FOR>PASSWORD_TTL PLACE_FOR>NETWORK_TTL REMEMBERED_MAX>ENTRIES_MAX Mark>CacheKey Marks>LoginKeys Known>PasswordCache known>cache right#0>passwords right#3>is_valid places>networks place>network marks>keys is_right>is_verified is_known>is_known_network found>record life>ttl what_was_right_is_known_for_a_while_and_only_with_the_same_hash>verified_password_is_cached_per_hash_until_it_expires a_bounded_number_is_remembered>cache_size_is_bounded
