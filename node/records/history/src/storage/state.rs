//! The state of the local database that the async tasks can read without waiting for the disk.

use std::collections::BTreeMap;

use autoradio_files::rules::estimate::Estimate;
use autoradio_history_db::WriterId;
use autoradio_machine::NodeId;
use autoradio_placement::reports::history::{HistoryLoad, HistoryRole};

use crate::rules::inventory::Inventory;

/// A node requests a stand-in when its new records have waited this long. A replica needs about two seconds.
const COPY_WAIT_MS: u64 = 4_000;

/// How far this node has fetched another node's records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    /// The version of the other node's inventory whose records are all here.
    pub(crate) version: u64,
    /// This node's uptime when the sealed days were last compared, or `None` if a comparison is due.
    pub(crate) days_compared_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct State {
    pub(crate) inventory: Inventory,
    /// The writer of this node's new records.
    pub(crate) writer: Option<WriterId>,
    /// `Standby`, `Filling` or `Complete`, as last decided. It is `Starting` until the first decision.
    pub(crate) duty: HistoryRole,
    /// Whether the last attempt to store this node's records failed.
    pub(crate) is_failing: bool,
    /// Whether the writer thread has stopped responding.
    pub(crate) is_stalled: bool,
    pub(crate) is_low_on_space: bool,
    /// Whether the folder is marked as holding a complete copy.
    pub(crate) is_marked_complete: bool,
    /// Whether this replica's database was damaged or deleted, and is not complete again yet.
    pub(crate) is_refilling: bool,
    /// Whether no other node could refill that database, until the gap is stored.
    pub(crate) has_lost_database: bool,
    /// While records cannot be stored, the time up to which they were.
    pub(crate) unstored_from_ms: Option<i64>,
    /// Follows the number of records that a new replica lacks, and the resulting time.
    pub(crate) fill: (Estimate, Option<u64>),
    /// This node's uptime when it stored the oldest of its records that no other node has fetched.
    pub(crate) uncopied_since_ms: Option<u64>,
    pub(crate) fetched: BTreeMap<NodeId, Progress>,
    /// The time before which the archive is known to have all sessions.
    pub(crate) exported_until_ms: i64,
    /// The folder has no listener sessions from before this time.
    pub(crate) erased_ms: i64,
}

impl State {
    pub(crate) fn is_open(&self) -> bool {
        self.inventory.version() != 0
    }

    pub(crate) fn role(&self) -> HistoryRole {
        if self.is_failing || self.is_stalled {
            HistoryRole::Failed
        } else if self.is_low_on_space {
            HistoryRole::LowSpace
        } else {
            self.duty
        }
    }

    pub(crate) fn load(&self, uptime_ms: u64) -> HistoryLoad {
        let needs_copy = self.uncopied_since_ms.is_some_and(|since| uptime_ms.saturating_sub(since) >= COPY_WAIT_MS);
        let fill_s = self.fill.1.filter(|_| self.role() == HistoryRole::Filling);
        let erased_ms = self.erased_ms.unsigned_abs();
        HistoryLoad { role: self.role(), version: self.inventory.version(), needs_copy, fill_s, erased_ms }
    }
}
