//! The replicated audit log: the last [`ENTRIES_MAX`] changes, each with its author, address and time.
//!
//! `apply` writes entries for every successful [`crate::Command::As`]. Commands that nodes issue themselves are not
//! logged. The log holds no passwords or hashes and, from [`crate::Level::THIRD`] on, no secret parts of URLs.

mod bin;
mod describe;
mod difference;
mod library;
mod logins;

use std::sync::Arc;

use autoradio_text::redact;
use imbl::Vector;
use serde::{Deserialize, Serialize};

use crate::{Caller, Machine};

/// Number of entries kept. This covers a few months of a typical station, and takes a few megabytes at most.
const ENTRIES_MAX: usize = 1_000;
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

impl Audit {
    /// Removes the secrets from the stored entries when the cluster reaches [`crate::Level::THIRD`].
    pub(crate) fn redact_entries(&mut self) {
        self.entries = self.entries.iter().map(|entry| Arc::new(entry.redacted())).collect();
    }

    /// Records up to `ENTRIES_PER_COMMAND` changes, and a summary of the rest. `count` is their total number.
    pub(crate) fn record(&mut self, caller: &Caller, changes: impl Iterator<Item = Change>, count: usize) {
        let more = count.saturating_sub(ENTRIES_PER_COMMAND);
        for change in changes.take(ENTRIES_PER_COMMAND) {
            self.push(caller, change);
        }
        if more > 0 {
            let action = format!("and {more} more changes by the same command");
            self.push(caller, Change { action, ..Change::default() });
        }
    }

    fn push(&mut self, caller: &Caller, change: Change) {
        self.seq += 1;
        let last = self.entries.back().map_or(0, |entry| entry.at_ms);
        let is_near = last.saturating_sub(caller.at_ms) <= CLOCK_SKEW_MAX_MS;
        if self.entries.len() >= ENTRIES_MAX {
            self.entries.pop_front();
        }
        self.entries.push_back(Arc::new(AuditEntry {
            seq: self.seq,
            at_ms: if is_near { caller.at_ms.max(last) } else { caller.at_ms },
            who: truncate(caller.who.name()),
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
