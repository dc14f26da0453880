//! Streams a backup to a client.

use std::time::Duration;

use autoradio_machine::Machine;
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{Backup, Piece, Position};
use crate::context::Context;

/// Maximum number of chunks buffered for a slow client.
const PIECES_QUEUED: usize = 16;

/// How long a client may take to accept one chunk.
const PIECE_LIMIT: Duration = Duration::from_secs(60);

/// Streams a backup of the current state. `permit` is dropped when all chunks are sent or the client disconnects.
pub async fn stream<T: Send + 'static>(
    context: &Context,
    held: impl Send + 'static,
    to: impl Fn(Piece) -> T + Send + 'static,
) -> Result<ReceiverStream<Result<T, Status>>, Status> {
    let raft = context.raft.clone();
    let made = tokio::task::spawn_blocking(move || {
        let status = raft.status();
        let position = Position { index: status.applied_index, term: status.applied_term };
        let machine = raft.read(Machine::clone);
        Backup::new(&machine, position)
    });
    let mut backup = made.await.map_err(|error| Status::internal(error.to_string()))?;
    let (sender, receiver) = mpsc::channel(PIECES_QUEUED);
    let stop = context.stop.clone();
    context.tasks.spawn(async move {
        for piece in backup.by_ref() {
            let piece = piece.map(&to).map_err(|error| Status::data_loss(error.to_string()));
            let sent = stop.run_until_cancelled(timeout(PIECE_LIMIT, sender.send(piece))).await;
            if !matches!(sent, Some(Ok(Ok(())))) {
                break;
            }
        }
        drop(held);
        // Dropping the backup may free millions of records, so do it off the runtime.
        let _going = tokio::task::spawn_blocking(move || drop(backup));
    });
    Ok(ReceiverStream::new(receiver))
}

//~ PIECES_QUEUED>QUEUED_CHUNKS_MAX PIECE_LIMIT>CHUNK_TIMEOUT piece>chunk held>permit to>to_message made>prepared _going>_detached
