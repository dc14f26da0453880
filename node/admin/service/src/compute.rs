//! Runs a request's computation away from the async workers, where it would delay audio and heartbeats.

use std::io;

use autoradio_runtime::request_work;
use tonic::Status;

/// Runs `work`, which must change nothing, with [`request_work::compute`].
pub(crate) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Status> {
    request_work::compute(work).await.map_err(|error| to_status(&error))
}

/// Like [`compute`], for work that may take a second or more.
pub(crate) async fn compute_bulk<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Status> {
    request_work::compute_bulk(work).await.map_err(|error| to_status(&error))
}

fn to_status(error: &io::Error) -> Status {
    match error.kind() {
        io::ErrorKind::TimedOut => Status::unavailable(error.to_string()),
        _ => Status::internal(error.to_string()),
    }
}

/// Ends a long loop within [`compute`] if its caller has gone.
pub(crate) fn check_caller() -> Result<(), Status> {
    if request_work::is_abandoned() { Err(Status::cancelled("the caller has gone")) } else { Ok(()) }
}
