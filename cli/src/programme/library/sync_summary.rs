//! The result of one pass of `library sync`, which the command fills in and the renderers show.

use serde::Serialize;

use crate::programme::library::upload_summary::FileNote;

/// The changes that a pass made, or that a dry run would make. This is also the JSON output. Paths are those in the library.
#[derive(Debug, Default, Serialize)]
pub(crate) struct SyncSummary {
    pub(crate) dry_run: bool,
    pub(crate) added: Vec<String>,
    pub(crate) replaced: Vec<String>,
    pub(crate) moved: Vec<Move>,
    /// The paths of the tracks that went to the bin.
    pub(crate) deleted: Vec<String>,
    /// The paths that were taken from tracks that also lie elsewhere.
    pub(crate) removed: Vec<String>,
    pub(crate) unchanged: usize,
    /// The files that may still be written.
    pub(crate) waiting: Vec<String>,
    /// The tracks that stay although they have no file.
    pub(crate) kept: Vec<Kept>,
    pub(crate) skipped: Vec<FileNote>,
    pub(crate) failed: Vec<FileNote>,
    pub(crate) warnings: Vec<FileNote>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Move {
    pub(crate) from: String,
    pub(crate) to: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Kept {
    pub(crate) path: String,
    pub(crate) reason: KeepReason,
}

/// Why a track without a file is not deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum KeepReason {
    /// The file may be in a place that could not be read.
    Unreadable,
    /// Its folder may be the mount point of an absent share.
    EmptyFolder,
    /// The file may be on its way to another path.
    MayBeMoving,
    /// More tracks have lost their files than may be deleted without a question.
    TooMany,
}

impl SyncSummary {
    pub(crate) fn has_changes(&self) -> bool {
        !self.moved.is_empty()
            || [&self.added, &self.replaced, &self.deleted, &self.removed].iter().any(|it| !it.is_empty())
    }

    /// Whether the library matches the folder after the changes.
    pub(crate) fn is_complete(&self) -> bool {
        self.waiting.is_empty() && self.kept.is_empty() && self.failed.is_empty()
    }
}
