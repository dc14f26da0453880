//! The replicated audit log: the last [`ENTRIES_MAX`] changes of each person, with their address and the time.
//!
//! `apply` writes entries for every successful [`crate::Command::As`]. Commands that nodes issue themselves are not
//! logged. The log holds no passwords or hashes and, from [`crate::Level::THIRD`] on, no secret parts of URLs.

mod bin;
mod describe;
mod difference;
mod library;
mod logins;

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use autoradio_text::redact;
use imbl::Vector;
use serde::{Deserialize, Serialize};

use crate::{Caller, Level, Machine};

/// Number of entries kept for one person, or for all of them below [`Level::NINTH`]. This covers a few months of a
/// typical station.
const ENTRIES_MAX: usize = 1_000;
/// The same for a DJ or a panel, so that one of them cannot fill the largest page of the log.
const GUEST_ENTRIES_MAX: usize = 500;
/// Number of entries kept in all, which take a few megabytes. Then the person who has the most loses their oldest.
const TOTAL_ENTRIES_MAX: usize = 3_000;
/// Maximum entries per command, so that deleting all mounts does not evict the rest of the log.
const ENTRIES_PER_COMMAND: usize = 50;
/// Maximum expected clock skew between nodes. Timestamps are kept monotonic only within this skew. Otherwise one clock
/// that is years ahead would set the time of all later entries.
const CLOCK_SKEW_MAX_MS: u64 = 10 * 60 * 1_000;
/// Maximum length of each text in an audit entry. Longer texts are truncated.
const TEXT_BYTES_MAX: usize = 1_024;

/// One change in the audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// The entry's sequence number, starting at 1.
    pub seq: u64,
    /// Unix time in milliseconds, by the clock of the node that received the request. It is never before the previous
    /// entry's time, unless that entry's clock was wrong.
    pub at_ms: u64,
    /// The user, the system user at the admin socket, or `nobody` if no credentials were required.
    pub who: String,
    /// The client's address or socket.
    pub from: String,
    /// The action, such as `mount created`.
    pub action: String,
    /// The object of the action, such as `/live.ogg`.
    pub target: String,
    /// The old values of the changed fields; empty if the object is new.
    pub old: String,
    /// The new values of the changed fields; empty if the object was deleted.
    pub new: String,
}

impl AuditEntry {
    /// The entry as it may be shown. Entries written below [`crate::Level::THIRD`] can have secrets in URLs.
    #[must_use]
    pub fn redacted(&self) -> Self {
        Self { old: redact::urls_in(&self.old), new: redact::urls_in(&self.new), ..self.clone() }
    }
}

/// An audit entry without its author, address and time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) action: String,
    pub(crate) target: String,
    pub(crate) old: String,
    pub(crate) new: String,
}

/// The last entries, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Audit {
    seq: u64,
    entries: Vector<Arc<AuditEntry>>,
}

/// Whether a name in the log is that of a DJ or of a mount's panel.
fn is_guest(who: &str) -> bool {
    who.starts_with("DJ ") || who.starts_with("panel of ")
}

/// An operator can create any number of DJs and mounts. So all guests share the room of one person.
fn group_of(who: &str) -> &str {
    if is_guest(who) { "" } else { who }
}

impl Audit {
    /// Removes the secrets from the stored entries when the cluster reaches [`crate::Level::THIRD`].
    pub(crate) fn redact_entries(&mut self) {
        self.entries = self.entries.iter().map(|entry| Arc::new(entry.redacted())).collect();
    }

    /// Records up to `ENTRIES_PER_COMMAND` changes, and a summary of the rest. `count` is their total number.
    pub(crate) fn record(
        &mut self,
        level: Level,
        caller: &Caller,
        changes: impl Iterator<Item = Change>,
        count: usize,
    ) {
        let more = count.saturating_sub(ENTRIES_PER_COMMAND);
        for change in changes.take(ENTRIES_PER_COMMAND) {
            self.push(level, caller, change);
        }
        if more > 0 {
            let action = format!("and {more} more changes by the same command");
            self.push(level, caller, Change { action, ..Change::default() });
        }
    }

    /// The position of the entry that must go before `who` adds one.
    fn entry_to_evict(&self, level: Level, who: &str) -> Option<usize> {
        if level < Level::NINTH {
            return (self.entries.len() >= ENTRIES_MAX).then_some(0);
        }
        let oldest_of = |who: &str| self.entries.iter().position(|entry| entry.who == who);
        let limit = if is_guest(who) { GUEST_ENTRIES_MAX } else { ENTRIES_MAX };
        if self.entries.iter().filter(|entry| entry.who == who).count() >= limit {
            return oldest_of(who);
        } else if self.entries.len() < TOTAL_ENTRIES_MAX {
            return None;
        }
        let (mut by_group, mut by_name) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, usize>::new());
        for name in self.entries.iter().map(|entry| entry.who.as_str()).chain([who]) {
            *by_group.entry(group_of(name)).or_default() += 1;
            *by_name.entry(name).or_default() += 1;
        }
        let counts = |name: &str| Reverse((by_group[group_of(name)], by_name[name]));
        let ranked = self.entries.iter().enumerate().map(|(at, entry)| (counts(&entry.who), at));
        ranked.min().map(|(_, at)| at)
    }

    fn push(&mut self, level: Level, caller: &Caller, change: Change) {
        self.seq += 1;
        let last = self.entries.back().map_or(0, |entry| entry.at_ms);
        let is_near = last.saturating_sub(caller.at_ms) <= CLOCK_SKEW_MAX_MS;
        let who = truncate(caller.who.name());
        if let Some(position) = self.entry_to_evict(level, &who) {
            self.entries.remove(position);
        }
        self.entries.push_back(Arc::new(AuditEntry {
            seq: self.seq,
            at_ms: if is_near { caller.at_ms.max(last) } else { caller.at_ms },
            who,
            from: truncate(&caller.from),
            action: truncate(&change.action),
            target: truncate(&change.target),
            old: truncate(&change.old),
            new: truncate(&change.new),
        }));
    }
}

/// Truncates a text to `TEXT_BYTES_MAX`.
fn truncate(text: &str) -> String {
    if text.len() <= TEXT_BYTES_MAX {
        return text.to_owned();
    }
    let end = (0..=TEXT_BYTES_MAX).rev().find(|&end| text.is_char_boundary(end)).unwrap_or(0);
    format!("{}…", &text[..end])
}

impl Machine {
    /// The audit log, newest first.
    pub fn audit(&self) -> impl Iterator<Item = &AuditEntry> {
        self.audit.entries.iter().rev().map(|entry| &**entry)
    }
}
