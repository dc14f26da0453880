//! Turns a listener's address into the keyed hash and the country that the history stores.
//!
//! Anyone with the key could reverse a hash by trying all IPv4 addresses. So the key changes daily, and exists only in
//! the nodes' memory (invariant 18).

mod schedule;

use std::{
    net::IpAddr,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use arc_swap::ArcSwap;
use autoradio_cluster::trust::{self, TrustError};
use autoradio_machine::Machine;
use autoradio_placement::reports::listener_keys::{DailyKey, ListenerKeys};

use self::schedule::{HashKey, Schedule};
use crate::{Access, rules::Country};

/// How long nodes that start together need to learn each other's new keys.
const AGREEMENT_MS: u64 = 3_000;

/// The keys that this node knows, and those that it uses.
#[derive(Default)]
pub(crate) struct HashKeys {
    known: Mutex<ListenerKeys>,
    schedule: ArcSwap<Schedule>,
}

/// A listener's hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListenerHash {
    /// The hash under the key of the requested time.
    pub hash: u64,
    /// The hash under the key before it, if that has just been replaced.
    pub earlier: Option<u64>,
}

/// Computes the anonymous facts about a listener. Cheap to clone.
#[derive(Clone)]
pub struct Anonymizer(Access);

impl Access {
    /// This node's anonymizer.
    #[must_use]
    pub fn anonymizer(&self) -> Anonymizer {
        Anonymizer(self.clone())
    }
}

impl Anonymizer {
    fn keys(&self) -> &HashKeys {
        &self.0.0.hash_keys
    }

    fn lock(&self) -> MutexGuard<'_, ListenerKeys> {
        self.keys().known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The keys for the load report, and for the next process.
    #[must_use]
    pub fn known_keys(&self) -> ListenerKeys {
        self.lock().clone()
    }

    /// Takes over the keys of the previous process.
    pub fn resume(&self, keys: ListenerKeys) {
        *self.lock() = keys;
    }

    /// Agrees with the other nodes' reports on the keys, and forgets old ones. Call it once a second.
    ///
    /// # Errors
    /// The random number generator failed.
    pub fn refresh(&self, now_ms: u64, today: &Range<u64>) -> Result<(), TrustError> {
        let (raft, view) = (&self.0.0.ctx.raft, self.0.0.ctx.view.now());
        let is_alone = view.catalog.members.keys().eq([&view.me]);
        // A lone node uses its key at once, so that key must win against that of a node that joins at this moment.
        let made_ms = now_ms.saturating_sub(if is_alone { AGREEMENT_MS } else { 0 });
        let spare = [trust::random()?, trust::random()?].map(|secret| DailyKey { made_ms, secret });
        let others = view.loads.values().map(|report| &report.load.listener_keys);
        let [current, next] = self.lock().agree(others, today, spare);
        let is_agreed = is_alone || (now_ms.abs_diff(current.made_ms) >= AGREEMENT_MS && raft.claims().is_informed());
        let [current, next] = match raft.read(Machine::stored_listener_key) {
            // The upgrade has not destroyed it yet, so other nodes still use it.
            Some(secret) => [HashKey::stored(&secret), HashKey::stored(&secret)],
            None if is_agreed => [current, next].map(|key| HashKey::daily(&key.secret)),
            None => return Ok(()),
        };
        let schedule = &self.keys().schedule;
        schedule.store(Arc::new(schedule.load().updated(now_ms, current, (today.end, next))));
        Ok(())
    }

    /// Whether there is a key.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        !self.keys().schedule.load().is_empty()
    }

    /// When the key last changed, for as long as the earlier key is known.
    #[must_use]
    pub fn last_change_ms(&self, now_ms: u64) -> Option<u64> {
        self.keys().schedule.load().last_change_ms(now_ms)
    }

    /// The hashes of a listener who connected at `start_ms`, or `None` if there is no key yet.
    #[must_use]
    pub fn hash(&self, ip: IpAddr, user_agent: &str, start_ms: u64) -> Option<ListenerHash> {
        self.keys().schedule.load().hash(ip, user_agent, start_ms)
    }

    /// The address's country code, if the country database has one.
    #[must_use]
    pub fn country(&self, ip: IpAddr) -> Option<[u8; 2]> {
        match self.0.0.countries.of(ip) {
            Country::Code(code) => Some(code),
            Country::Unknown | Country::NoDatabase => None,
        }
    }
}
