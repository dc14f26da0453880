//! Caches recent successful password checks. It stores only HMACs under a per-process key, so a password cannot be
//! recovered without that key.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_runtime::connection_limits::NetworkPrefix;
use ring::hmac;

/// How long a verified password stays cached after its last use. Encoders send it with every title update and every
/// reconnect.
const PASSWORD_TTL: Duration = Duration::from_secs(600);
/// How long the network of a successful login is remembered.
const NETWORK_TTL: Duration = Duration::from_secs(24 * 3_600);
/// Maximum number of entries in each map. The least recently used entry is evicted.
const ENTRIES_MAX: usize = 4_096;

type CacheKey = [u8; 32];

/// Recently verified passwords, and the networks that they came from.
#[derive(Debug)]
pub(super) struct PasswordCache {
    key: hmac::Key,
    passwords: BTreeMap<CacheKey, Instant>,
    networks: BTreeMap<CacheKey, Instant>,
    /// Cached mismatches from logins that were checked against several hashes: the password failed this hash but
    /// matched another. A wrong guess matches no hash, so it is never stored here.
    mismatches: BTreeMap<CacheKey, Instant>,
}

/// The cache keys of one login: HMACs of (hash, password) and of (hash, network).
#[derive(Clone, Copy, Debug)]
pub(super) struct LoginKeys {
    password: CacheKey,
    network: CacheKey,
}

impl PasswordCache {
    /// An empty cache that computes its HMACs with `key`.
    pub(super) fn new(key: &[u8]) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        Self { key, passwords: BTreeMap::new(), networks: BTreeMap::new(), mismatches: BTreeMap::new() }
    }

    /// Computes the cache keys of a login. Both include the hash, so changing the password invalidates them.
    pub(super) fn keys(&self, hash: &str, password: &str, from: Option<NetworkPrefix>) -> LoginKeys {
        let mark = |what: &[u8], value: &[u8]| {
            let mut context = hmac::Context::with_key(&self.key);
            [hash.as_bytes(), b"\0", what, b"\0", value].iter().for_each(|part| context.update(part));
            let (mut mark, tag) = (CacheKey::default(), context.sign());
            mark.copy_from_slice(tag.as_ref());
            mark
        };
        let network = from.map_or_else(String::new, |block| block.to_string());
        LoginKeys { password: mark(b"password", password.as_bytes()), network: mark(b"place", network.as_bytes()) }
    }

    /// Whether the password was verified recently. A hit renews the entry.
    pub(super) fn is_verified(&mut self, keys: &LoginKeys, now: Instant) -> bool {
        let used = self.passwords.get_mut(&keys.password).filter(|used| now.duration_since(**used) < PASSWORD_TTL);
        let is_verified = used.is_some();
        if let Some(used) = used {
            *used = now;
        }
        is_verified
    }

    /// Whether a login for this hash recently succeeded from the same network.
    pub(super) fn is_known_network(&self, keys: &LoginKeys, now: Instant) -> bool {
        self.networks.get(&keys.network).is_some_and(|used| now.duration_since(*used) < NETWORK_TTL)
    }

    /// Whether the password is known not to match the hash.
    pub(super) fn is_mismatch(&self, keys: &LoginKeys) -> bool {
        self.mismatches.contains_key(&keys.password)
    }

    /// Records that a password, which is valid for another hash, does not match this one.
    pub(super) fn record_mismatch(&mut self, keys: &LoginKeys, now: Instant) {
        remember(&mut self.mismatches, keys.password, PASSWORD_TTL, now);
    }

    /// Records the result of a password check. After a single failure, the client's network no longer counts as known.
    pub(super) fn record(&mut self, keys: &LoginKeys, is_valid: bool, now: Instant) {
        if is_valid {
            remember(&mut self.passwords, keys.password, PASSWORD_TTL, now);
            remember(&mut self.networks, keys.network, NETWORK_TTL, now);
        } else {
            self.networks.remove(&keys.network);
        }
    }
}

fn remember(keys: &mut BTreeMap<CacheKey, Instant>, mark: CacheKey, ttl: Duration, now: Instant) {
    if keys.len() >= ENTRIES_MAX {
        keys.retain(|_, used| now.duration_since(*used) < ttl);
    }
    if keys.len() >= ENTRIES_MAX
        && let Some(first) = keys.iter().min_by_key(|(_, used)| **used).map(|(mark, _)| *mark)
    {
        keys.remove(&first);
    }
    keys.insert(mark, now);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verified_password_is_cached_per_hash_until_it_expires() {
        let (mut cache, now) = (PasswordCache::new(b"key"), Instant::now());
        let home = Some(NetworkPrefix::site([192, 0, 2, 1].into()));
        let keys = cache.keys("hash", "secret", home);
        assert!(!cache.is_verified(&keys, now) && !cache.is_known_network(&keys, now));
        cache.record(&keys, true, now);
        assert!(cache.is_verified(&keys, now) && cache.is_known_network(&keys, now));
        for other in [cache.keys("other", "secret", home), cache.keys("hash", "Secret", home)] {
            assert!(!cache.is_verified(&other, now));
        }
        assert!(!cache.is_known_network(&cache.keys("hash", "secret", None), now), "a different network");
        // Each use renews the entry.
        let later = now + PASSWORD_TTL - Duration::from_secs(1);
        assert!(cache.is_verified(&keys, later) && cache.is_verified(&keys, later + Duration::from_secs(2)));
        assert!(!cache.is_verified(&keys, later + 2 * PASSWORD_TTL));
        let guess = cache.keys("hash", "guess", home);
        cache.record(&guess, false, now);
        assert!(!cache.is_known_network(&keys, now), "a wrong guess came from this network");
    }

    #[test]
    fn cache_size_is_bounded() {
        let (mut cache, now) = (PasswordCache::new(b"key"), Instant::now());
        for number in 0..ENTRIES_MAX + 10 {
            let keys = cache.keys("hash", &number.to_string(), None);
            cache.record(&keys, true, now + Duration::from_millis(number as u64));
        }
        assert_eq!((cache.passwords.len(), cache.networks.len()), (ENTRIES_MAX, 1));
        assert!(!cache.is_verified(&cache.keys("hash", "0", None), now), "the oldest entry is evicted");
    }
}
