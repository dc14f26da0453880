//! The errors of backups and restores.

use autoradio_cluster::raft::RaftError;
use autoradio_files::DataError;
use autoradio_machine::Refusal;
use autoradio_proto::failure;
use autoradio_text::Message;
use tokio::task::JoinError;
use tonic::Status;

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The request or the snapshot is malformed.
    #[error("{0}")]
    Invalid(Box<Message>),
    /// The backup, the run or the item does not exist.
    #[error("{0}")]
    NotFound(Box<Message>),
    /// The state of the cluster or of the node does not allow the request.
    #[error("{0}")]
    Conflict(Box<Message>),
    /// The backup lacks a part of the data, or that part cannot be read.
    #[error("{0}")]
    Damaged(String),
    #[error("this node is reading a backup for another request; try again in a moment")]
    Busy,
    #[error("this node is shutting down")]
    Stopping,
    /// The [`RestoreWriter`](crate::RestoreWriter) has rejected a write, or could not make it.
    #[error("{}", .0.message())]
    Write(Status),
    #[error(transparent)]
    Data(#[from] DataError),
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Task(#[from] JoinError),
}

impl BackupError {
    /// This error, of a step that came after the change `done`.
    pub(crate) fn after(self, done: &str) -> Self {
        let status = match self {
            Self::Write(status) => status,
            other => Status::unknown(other.to_string()),
        };
        Self::Write(failure::after(done, &status))
    }

    pub(crate) fn invalid(message: impl Into<Message>) -> Self {
        Self::Invalid(Box::new(message.into()))
    }

    pub(crate) fn not_found(message: impl Into<Message>) -> Self {
        Self::NotFound(Box::new(message.into()))
    }

    pub(crate) fn conflict(message: impl Into<Message>) -> Self {
        Self::Conflict(Box::new(message.into()))
    }
}
