//! The result of `library add`, which the command fills in and the renderers show.

use std::{fmt::Display, path::Path};

use autoradio_proto::admin::{CheckCopiesReply, TrackInfo};
use serde::Serialize;

/// An error or a warning about one local file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct FileNote {
    pub(crate) file: String,
    pub(crate) message: String,
}

impl FileNote {
    pub(crate) fn new(file: &Path, message: impl Display) -> Self {
        Self { file: file.display().to_string(), message: message.to_string() }
    }
}

/// The result of `library add`.
#[derive(Debug, Default)]
pub(crate) struct UploadSummary {
    pub(crate) added: Vec<TrackInfo>,
    /// The tracks that got new audio.
    pub(crate) replaced: Vec<TrackInfo>,
    pub(crate) duplicates: Vec<TrackInfo>,
    /// The library paths that now have their file's audio, and whether it has replaced other audio.
    pub(crate) stored: Vec<(String, bool)>,
    /// The audio files that were left out on purpose.
    pub(crate) skipped: Vec<FileNote>,
    pub(crate) failed: Vec<FileNote>,
    pub(crate) warnings: Vec<FileNote>,
    pub(crate) passed_over: usize,
    /// The number of files that an error of the node left unfinished.
    pub(crate) remaining: usize,
    /// The tracks that lack a second copy; `None` if the node could not tell.
    pub(crate) copies: Option<CheckCopiesReply>,
}
