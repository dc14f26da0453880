//! The errors of this crate.

use std::io;

use autoradio_cluster::raft::RaftError;
use autoradio_files::DataError;
use autoradio_runtime::child::FfmpegError;
use autoradio_text::InvalidValue;

/// Why a track cannot be added or read.
#[derive(Debug, thiserror::Error)]
pub enum LibraryError {
    /// The request or the file is unusable. Other files may work.
    #[error(transparent)]
    Invalid(#[from] InvalidValue),
    /// This node lacks disk space.
    #[error("this server has no room for the file; free some space, or upload to another server")]
    NoRoom,
    /// The person has reached a limit of their own.
    #[error("{0}")]
    Limit(String),
    /// An upload or an edit was stopped, for this reason.
    #[error("the upload or edit was stopped, because {0}")]
    Stopped(&'static str),
    /// This node has too many complete uploads to measure.
    #[error("this server is busy with other uploads; try again in a moment")]
    Busy,
    /// No holder has a part of a track.
    #[error("no reachable server or archive has its audio{0}; start the missing servers, or add the file again")]
    Missing(String),
    /// ffmpeg cannot run at all.
    #[error(transparent)]
    Ffmpeg(FfmpegError),
    /// A disk, a node or the archive failed.
    #[error(transparent)]
    Data(#[from] DataError),
    /// The index cannot be changed.
    #[error(transparent)]
    Raft(#[from] RaftError),
}

impl From<io::Error> for LibraryError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::StorageFull { Self::NoRoom } else { Self::Data(error.into()) }
    }
}

impl From<FfmpegError> for LibraryError {
    fn from(error: FfmpegError) -> Self {
        match error {
            FfmpegError::OutOfTime => Self::Invalid(format!("{error}; convert it to MP3 or FLAC first").into()),
            FfmpegError::Failed(_, line) if line.contains("Cannot allocate memory") => Self::Invalid(
                "ffmpeg needs more memory for the file than its size allows; convert it to MP3 or FLAC first".into(),
            ),
            FfmpegError::Failed(_, line) => {
                let reason = line.rsplit(": ").next().unwrap_or_default();
                Self::Invalid(format!("it is damaged, or has no audio in a supported format ({reason})").into())
            }
            other => Self::Ffmpeg(other),
        }
    }
}
