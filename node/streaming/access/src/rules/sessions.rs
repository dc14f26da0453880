//! The table of sessions. A session groups the separate requests of one HLS player or web player.
//!
//! Each node stores the sessions that it serves. Each session is also stored on two nodes, called its *keepers*, which
//! are chosen by the session's key. The first keeper reports the end of the session to the authentication backend.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::NodeId;
use autoradio_placement::seeded_hash::mix;
use autoradio_runtime::connection_limits::FairPermit;
use autoradio_stream::logs::Grant;

/// A session ends after this long without a request. The time equals three HLS segments, after which a player's buffer
/// is empty.
pub(crate) const IDLE_TIMEOUT_MS: u64 = 18_000;
/// How long a node that stores a session waits for late reports from other nodes before it reports the session's end.
const REPORT_GRACE_MS: u64 = 3_000;
/// How often a session is renewed while one of its requests stays open.
const RENEW_INTERVAL_MS: u64 = 3_000;
/// The maximum number of sessions in a node's table that started on that node.
pub(crate) const OWN_SESSIONS_MAX: usize = 50_000;
/// The maximum size of the table. It also holds the sessions that started on other nodes.
const SESSIONS_MAX: usize = 4 * OWN_SESSIONS_MAX;
/// The number of nodes that store a copy of each session. With two keepers, a session survives the death of one node.
const KEEPERS: usize = 2;

/// A hash of a player's address, user agent and credentials.
pub(crate) type SessionKey = u128;

/// One session's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) key: SessionKey,
    pub(crate) grant: Arc<Grant>,
    pub(crate) last_seen_ms: u64,
}

impl Record {
    fn is_alive(&self, now_ms: u64) -> bool {
        now_ms < self.last_seen_ms.saturating_add(IDLE_TIMEOUT_MS)
    }

    /// Orders two sessions with the same key. The session that started first wins.
    fn rank(&self) -> (u64, u32) {
        (self.grant.since_ms, self.grant.id)
    }
}

struct Entry {
    record: Record,
    /// Whether this node has served a request that it has not yet reported to the session's keepers (the two nodes that
    /// store it).
    is_unreported: bool,
    /// Limits the sessions that one network starts on this node.
    _slot: Option<FairPermit>,
}

/// The sessions that one node serves or keeps.
#[derive(Default)]
pub(crate) struct SessionTable {
    entries: BTreeMap<SessionKey, Entry>,
    /// The number of requests in flight on this node, for the sessions that have any.
    held: BTreeMap<SessionKey, usize>,
}

impl SessionTable {
    /// The session with this key, unless it has ended.
    pub(crate) fn get(&self, key: SessionKey, now_ms: u64) -> Option<Record> {
        self.entries.get(&key).map(|entry| &entry.record).filter(|record| record.is_alive(now_ms)).cloned()
    }

    /// Records a request that this node has served.
    pub(crate) fn touch(&mut self, key: SessionKey, now_ms: u64) {
        if let Some(entry) = self.entries.get_mut(&key) {
            (entry.record.last_seen_ms, entry.is_unreported) = (now_ms, true);
        }
    }

    /// Keeps a session alive until [`Self::release`].
    pub(crate) fn hold(&mut self, key: SessionKey) {
        *self.held.entry(key).or_default() += 1;
    }

    pub(crate) fn release(&mut self, key: SessionKey, now_ms: u64) {
        if let Some(count @ 2..) = self.held.remove(&key) {
            self.held.insert(key, count - 1);
        }
        self.touch(key, now_ms);
    }

    /// Adds or updates a session. `slot` is set for a session that starts on this node. If the table has a different
    /// session with the same key, only one of the two sessions continues. The other session ends and is returned.
    pub(crate) fn merge(&mut self, record: Record, slot: Option<FairPermit>, now_ms: u64) -> Option<Record> {
        let is_full = self.entries.len() >= SESSIONS_MAX && slot.is_none();
        match self.entries.get_mut(&record.key).map(|entry| &mut entry.record) {
            Some(known) if known.rank() == record.rank() => {
                known.last_seen_ms = known.last_seen_ms.max(record.last_seen_ms);
                None
            }
            Some(known) if known.is_alive(now_ms) && known.rank() < record.rank() => Some(record),
            None if is_full => None,
            _ => self
                .entries
                .insert(record.key, Entry { record, is_unreported: false, _slot: slot })
                .map(|old| old.record),
        }
    }

    /// Renews the sessions that have a request in flight. Returns the sessions that must be reported to the nodes that
    /// store them.
    pub(crate) fn take_unreported(&mut self, now_ms: u64) -> Vec<Record> {
        let is_due = |key: &SessionKey| {
            self.entries.get(key).is_some_and(|it| it.record.last_seen_ms + RENEW_INTERVAL_MS <= now_ms)
        };
        for key in self.held.keys().copied().filter(is_due).collect::<Vec<_>>() {
            self.touch(key, now_ms);
        }
        let take = |entry: &mut Entry| std::mem::take(&mut entry.is_unreported).then(|| entry.record.clone());
        self.entries.values_mut().filter_map(take).collect()
    }

    /// Removes and returns the sessions that have ended.
    pub(crate) fn take_ended(&mut self, now_ms: u64) -> Vec<Record> {
        let mut ended = Vec::new();
        self.entries.retain(|_, entry| {
            let stays = entry.record.is_alive(now_ms.saturating_sub(REPORT_GRACE_MS));
            if !stays {
                ended.push(entry.record.clone());
            }
            stays
        });
        ended
    }

    pub(crate) fn all(&self) -> Vec<Record> {
        self.entries.values().map(|entry| entry.record.clone()).collect()
    }
}

/// Selects the nodes that store a session (its keepers), in order of rank. With rendezvous hashing, the second keeper
/// becomes the first when the first keeper dies.
pub(crate) fn keepers(nodes: &[NodeId], key: SessionKey) -> Vec<NodeId> {
    let seed = u64::try_from(key >> u64::BITS).unwrap_or_default();
    let mut ranked = nodes.to_vec();
    ranked.sort_unstable_by_key(|node| (mix(seed ^ mix(*node)), *node));
    ranked.truncate(KEEPERS);
    ranked
}
