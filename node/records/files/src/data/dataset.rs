//! The interface of a kind of data outside Raft.

use std::{collections::BTreeSet, time::Duration};

use autoradio_machine::NodeId;
use autoradio_proto::keep;
use tokio::sync::watch;

use super::Gap;
use crate::{DataError, ObjectStore, rules::deletion::Rules};

/// A hand-over fails after this time without progress. It exceeds the transfer of the largest file at 3 Mbit/s.
pub const HAND_OVER_STALL: Duration = Duration::from_secs(120);
/// The most problems, and the most notes, that a backup or a restore lists for one kind of data.
const MESSAGES_MAX: usize = 100;

/// The current step of a long operation.
#[derive(Debug, Default)]
pub struct Progress(pub watch::Sender<keep::Progress>);

impl Progress {
    /// Reports a step of unknown length.
    pub fn begin(&self, step: String) {
        self.items(step, 0, 0);
    }

    /// Reports a step that counts items.
    pub fn items(&self, step: String, done: u64, total: u64) {
        self.0.send_replace(keep::Progress { step, done, total: total.max(done), is_bytes: false });
    }

    /// Reports a step that counts bytes.
    pub fn bytes(&self, step: String, done: u64, total: u64) {
        self.0.send_replace(keep::Progress { step, done, total: total.max(done), is_bytes: true });
    }
}

/// The result of a backup or a restore of one kind of data.
#[derive(Clone, Debug, Default)]
pub struct Transferred {
    /// The number of objects that this run copied.
    pub objects: u64,
    /// Their size.
    pub bytes: u64,
    /// The number of objects in the backup.
    pub stored: u64,
    /// One sentence for each part that is missing.
    pub problems: Vec<String>,
    /// Other things that the administrator should know.
    pub notes: Vec<String>,
    /// For a backup of chosen series, those of which it has any file.
    pub present_series: BTreeSet<u128>,
    /// For such a backup, the damaged files that have no other copy, each with its series. The caller knows who needs
    /// them.
    pub damaged_files: Vec<(u128, String)>,
}

impl Transferred {
    /// Counts a copied object.
    pub fn count(&mut self, bytes: u64) {
        (self.objects, self.bytes) = (self.objects + 1, self.bytes.saturating_add(bytes));
    }

    /// Names a part that is missing.
    pub fn problem(&mut self, text: String) {
        tracing::warn!("{text}");
        match self.problems.len() {
            ..MESSAGES_MAX => self.problems.push(text),
            MESSAGES_MAX => self.problems.push("further parts are missing, which the node's log lists".into()),
            _ => {}
        }
    }

    /// Adds a note.
    pub fn note(&mut self, text: String) {
        self.notes.extend((self.notes.len() < MESSAGES_MAX).then_some(text));
    }
}

/// The data that the cluster lacks without some of its nodes.
#[derive(Clone, Debug)]
pub struct Loss {
    /// Names the data that has no other copy. `None` if no such data is known, so that no consent is needed.
    pub what: Option<String>,
    /// The gap that results must report after the loss.
    pub gap: Gap,
}

/// What a backup or a restore of one kind of data covers.
#[derive(Clone, Debug, Default)]
pub struct TransferScope {
    /// The series of files that are needed, in place of the kind's retention. A backup deletes all others.
    pub series: Option<BTreeSet<u128>>,
    /// Whether a backup also reads what it has, and replaces what is damaged.
    pub verify: bool,
    /// Whether a restore only counts what it would copy.
    pub is_dry_run: bool,
}

/// A kind of data that nodes keep outside Raft.
#[async_trait::async_trait]
pub trait Dataset: Send + Sync {
    /// The name in messages and in backups.
    fn name(&self) -> &'static str;
    /// The retention settings.
    fn rules(&self) -> Rules;
    /// Waits until the nodes that stay have all of this node's data.
    async fn hand_over(&self, progress: &Progress) -> Result<(), DataError>;
    /// The data that the reachable nodes lack if the nodes in `gone` are given up.
    async fn losses(&self, gone: &BTreeSet<NodeId>) -> Vec<Loss>;
    /// Copies to this node what only the other reachable nodes have. This node then keeps its surplus copies until it
    /// stops.
    async fn gather(&self, progress: &Progress) -> Result<(), DataError>;
    /// Adds to a backup what it lacks.
    async fn back_up(
        &self,
        to: &dyn ObjectStore,
        scope: &TransferScope,
        progress: &Progress,
    ) -> Result<Transferred, DataError>;
    /// Adds to the cluster what it lacks.
    async fn restore(
        &self,
        from: &dyn ObjectStore,
        scope: &TransferScope,
        progress: &Progress,
    ) -> Result<Transferred, DataError>;
}
