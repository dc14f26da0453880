//! The errors of this crate.

use autoradio_files::{DataError, FormatError};
use autoradio_machine::MountName;
use autoradio_text::Action;
use jiff::Timestamp;
use tonic::{Code, Status};

/// Why a recording cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum RecordingError {
    /// A disk, another node or the archive failed.
    #[error(transparent)]
    Storage(#[from] DataError),
    /// The requested time has no recording.
    #[error("no recording of {mount} was found for that time{note}{}", Action::ListRecordings.on(.mount))]
    NotFound {
        /// The requested mount.
        mount: MountName,
        /// Lists the places that could not be searched. Empty if there are none.
        note: String,
    },
    /// All copies of some frames failed.
    #[error("cannot read the recording of {mount} near {time}: {reason}; try again later{}", Action::ShowStatus)]
    Unreadable {
        /// The requested mount.
        mount: MountName,
        /// The approximate time of the frames.
        time: Timestamp,
        /// The error of the last copy that was tried.
        reason: String,
    },
    /// The node's limit on downloads is reached.
    #[error("this server is already sending {0} recordings; wait for one to finish, or use another server")]
    Busy(usize),
}

impl From<FormatError> for RecordingError {
    fn from(error: FormatError) -> Self {
        Self::Storage(error.into())
    }
}

impl From<std::io::Error> for RecordingError {
    fn from(error: std::io::Error) -> Self {
        Self::Storage(error.into())
    }
}

impl From<RecordingError> for Status {
    fn from(error: RecordingError) -> Self {
        let code = match &error {
            RecordingError::NotFound { .. } => Code::NotFound,
            RecordingError::Busy(_) => Code::ResourceExhausted,
            RecordingError::Storage(DataError::Format(_)) => Code::DataLoss,
            _ => Code::Unavailable,
        };
        Self::new(code, error.to_string())
    }
}
