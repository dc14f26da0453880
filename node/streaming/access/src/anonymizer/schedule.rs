//! Which key hashes the listeners of which time. This module reads no clock.

use std::net::IpAddr;

use autoradio_icy::head::first_chars;
use autoradio_stream::logs::AGENT_CHARS_MAX;
use ring::hmac;

use super::ListenerHash;

/// How long a replaced key is kept. A session continues if its player reconnects within three minutes.
const OVERLAP_MS: u64 = 5 * 60_000;
/// The bits of a daily hash that depend on the listener. The others mark the key, so that the history can tell when one
/// day has hashes of several keys. The highest is always set, which no hash of the stored key has.
const LISTENER_BITS: u64 = (1 << 48) - 1;

#[derive(Clone)]
pub(super) struct HashKey {
    key: hmac::Key,
    /// Identifies the key without revealing it.
    id: u64,
    is_daily: bool,
}

fn sign(key: &hmac::Key, text: &str) -> u64 {
    hmac::sign(key, text.as_bytes()).as_ref().iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

impl HashKey {
    pub(super) fn daily(secret: &[u8]) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
        Self { id: sign(&key, ""), key, is_daily: true }
    }

    /// The key that releases up to feature level 10 keep in the store.
    pub(super) fn stored(secret: &[u8]) -> Self {
        Self { is_daily: false, ..Self::daily(secret) }
    }

    fn hash(&self, text: &str) -> u64 {
        let hash = sign(&self.key, text);
        if self.is_daily { 1 << 63 | self.id & !LISTENER_BITS | hash & LISTENER_BITS } else { hash >> 1 }
    }
}

/// The keys in the order of the times from which they apply. The first also applies before its time.
#[derive(Clone, Default)]
pub(super) struct Schedule(Vec<(u64, HashKey)>);

impl Schedule {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The schedule in which `current` applies from now on, unless it already does, and `next` from its time.
    pub(super) fn updated(&self, now_ms: u64, current: HashKey, next: (u64, HashKey)) -> Self {
        let mut keys = Vec::from_iter(self.0.iter().filter(|(from_ms, _)| *from_ms <= now_ms).cloned());
        let expired = keys.iter().skip(1).take_while(|(from_ms, _)| from_ms + OVERLAP_MS < now_ms).count();
        keys.drain(..expired);
        keys.extend([(now_ms, current), next]);
        keys.dedup_by_key(|(_, key)| key.id);
        Self(keys)
    }

    fn position(&self, time_ms: u64) -> usize {
        self.0.partition_point(|(from_ms, _)| *from_ms <= time_ms).saturating_sub(1)
    }

    pub(super) fn last_change_ms(&self, now_ms: u64) -> Option<u64> {
        Some(self.position(now_ms)).filter(|at| *at > 0).map(|at| self.0[at].0)
    }

    pub(super) fn hash(&self, ip: IpAddr, user_agent: &str, start_ms: u64) -> Option<ListenerHash> {
        // The ways of listening truncate the user agent at different lengths. This is the shortest of them.
        let text = format!("{} {}", ip.to_canonical(), first_chars(user_agent, AGENT_CHARS_MAX));
        let at = self.position(start_ms);
        let earlier = at.checked_sub(1).map(|before| self.0[before].1.hash(&text));
        Some(ListenerHash { hash: self.0.get(at)?.1.hash(&text), earlier })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIDNIGHT_MS: u64 = 86_400_000;

    fn hash(schedule: &Schedule, ip: &str, agent: &str, start_ms: u64) -> ListenerHash {
        schedule.hash(ip.parse().unwrap(), agent, start_ms).unwrap()
    }

    /// Nodes of the previous release compute the same during an upgrade. Python's `hmac` computed the expected value.
    #[test]
    fn stored_key_gives_the_hashes_of_earlier_releases() {
        let schedule = Schedule::default().updated(0, HashKey::stored(b"k"), (MIDNIGHT_MS, HashKey::stored(b"k")));
        assert_eq!(hash(&schedule, "192.0.2.1", "VLC/3", 5).hash, 92_444_400_184_853_143);
        assert_eq!(schedule.last_change_ms(MIDNIGHT_MS), None);
    }

    #[test]
    fn key_changes_at_midnight_and_the_old_one_is_forgotten() {
        let [first, second, third] = [b"1", b"2", b"3"].map(|secret| HashKey::daily(secret));
        let evening = Schedule::default().updated(1_000, first, (MIDNIGHT_MS, second.clone()));
        let [before, after] = [MIDNIGHT_MS - 1, MIDNIGHT_MS].map(|ms| hash(&evening, "192.0.2.1", "VLC/3", ms));
        assert_eq!((before.earlier, after.earlier), (None, Some(before.hash)));
        assert_ne!(before.hash >> 48, after.hash >> 48);
        assert_eq!(hash(&evening, "::ffff:192.0.2.1", "VLC/3", 0), before);
        for other in [hash(&evening, "192.0.2.2", "VLC/3", 0), hash(&evening, "192.0.2.1", "mpv", 0)] {
            assert!(other.hash != before.hash && other.hash >> 48 == before.hash >> 48);
        }

        let at = |ms| evening.updated(MIDNIGHT_MS + ms, second.clone(), (2 * MIDNIGHT_MS, third.clone()));
        assert_eq!(at(OVERLAP_MS).last_change_ms(MIDNIGHT_MS + OVERLAP_MS), Some(MIDNIGHT_MS));
        let morning = at(OVERLAP_MS + 1);
        assert_eq!(hash(&morning, "192.0.2.1", "VLC/3", 0), ListenerHash { hash: after.hash, earlier: None });
    }
}
