//! Streams a backup to a client.

use std::time::Duration;

use autoradio_machine::Machine;
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{Backup, BackupChunk, Position};
use crate::context::Context;

/// Maximum number of chunks buffered for a slow client.
const QUEUED_CHUNKS_MAX: usize = 16;

/// How long a client may take to accept one chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

/// Streams a backup of the current state. `permit` is dropped when all chunks are sent or the client disconnects.
pub async fn stream<T: Send + 'static>(
    context: &Context,
    permit: impl Send + 'static,
    to_message: impl Fn(BackupChunk) -> T + Send + 'static,
) -> Result<ReceiverStream<Result<T, Status>>, Status> {
    let raft = context.raft.clone();
    let prepared = tokio::task::spawn_blocking(move || {
        let status = raft.status();
        let position = Position { index: status.applied_index, term: status.applied_term };
        let machine = raft.read(Machine::clone);
        Backup::new(&machine, position)
    });
    let mut backup = prepared.await.map_err(|error| Status::internal(error.to_string()))?;
    let (sender, receiver) = mpsc::channel(QUEUED_CHUNKS_MAX);
    let stop = context.stop.clone();
    context.tasks.spawn(async move {
        for chunk in backup.by_ref() {
            let chunk = chunk.map(&to_message).map_err(|error| Status::data_loss(error.to_string()));
            let sent = stop.run_until_cancelled(timeout(CHUNK_TIMEOUT, sender.send(chunk))).await;
            if !matches!(sent, Some(Ok(Ok(())))) {
                break;
            }
        }
        drop(permit);
        // Dropping the backup may free millions of records, so do it off the runtime.
        let _detached = tokio::task::spawn_blocking(move || drop(backup));
    });
    Ok(ReceiverStream::new(receiver))
}
