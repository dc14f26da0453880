//! The errors of this crate, and their gRPC statuses.

use std::time::Duration;

use autoradio_cluster::peer::PeerError;
use autoradio_files::DataError;
use autoradio_history_db as db;
use autoradio_text::Action;
use tonic::Status;

#[derive(Debug, thiserror::Error)]
pub(crate) enum HistoryError {
    #[error(transparent)]
    Database(#[from] db::Error),
    #[error("the history database is not open{}", Action::ShowStatus)]
    NotOpen,
    #[error("the history database was damaged or deleted, and is being refilled")]
    Replaced,
    #[error("the disk has too little free space; free some space in the data folder")]
    NoSpace,
    #[error("the history database did not respond within {} s; check the disk", .0.as_secs())]
    Stalled(Duration),
    #[error("too many history queries are running; try again later")]
    Busy,
    #[error("the history query took more than {} s; choose a shorter time range", .0.as_secs())]
    QueryTimedOut(Duration),
    #[error("the node is shutting down")]
    Stopped,
    #[error(transparent)]
    NoClient(#[from] PeerError),
    #[error("{}", .0.message())]
    Rpc(#[from] Status),
    #[error("no response within {} s", .0.as_secs())]
    RpcTimedOut(Duration),
    #[error("invalid history data from another node: {0}")]
    Malformed(String),
}

impl From<std::io::Error> for HistoryError {
    fn from(error: std::io::Error) -> Self {
        Self::Database(error.into())
    }
}

impl From<prost::DecodeError> for HistoryError {
    fn from(error: prost::DecodeError) -> Self {
        Self::Malformed(error.to_string())
    }
}

impl From<HistoryError> for DataError {
    fn from(error: HistoryError) -> Self {
        Self::Blocked(error.to_string())
    }
}

impl From<HistoryError> for Status {
    fn from(error: HistoryError) -> Self {
        match error {
            HistoryError::Rpc(status) => status,
            HistoryError::Database(db::Error::Invalid(reason)) => Self::invalid_argument(reason),
            HistoryError::Database(db::Error::UnknownMount(_)) => Self::not_found(error.to_string()),
            HistoryError::Busy => Self::resource_exhausted(error.to_string()),
            HistoryError::QueryTimedOut(_) => Self::deadline_exceeded(error.to_string()),
            _ => Self::unavailable(error.to_string()),
        }
    }
}
