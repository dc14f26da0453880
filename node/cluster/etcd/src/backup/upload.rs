//! Receives the file of `radioctl restore`. An invalid or oversized file is rejected after its header.

use std::time::Duration;

use autoradio_proto::keep::Piece;
use autoradio_text::size;
use bytes::Bytes;
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::{
    FileError,
    header::{HEADER_BYTES, declared_bytes},
};

/// How long a client may take to send one chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

/// The largest accepted backup: the default quota plus the state's overhead, with a margin.
const BACKUP_BYTES_MAX: u64 = 4 << 30;

/// An upload with a valid backup header.
pub struct Upload {
    chunks: Streaming<Piece>,
    file: Vec<u8>,
    declared_bytes: u64,
}

impl Upload {
    /// Receives and checks the header.
    ///
    /// # Errors
    /// The upload stalled, or the file is not a backup or is too large.
    pub async fn begin(mut chunks: Streaming<Piece>) -> Result<Self, Status> {
        let mut file = Vec::new();
        while file.len() < HEADER_BYTES
            && let Some(data) = next(&mut chunks).await?
        {
            file.extend_from_slice(&data);
        }
        let declared_bytes = declared_bytes(&file).map_err(|error| invalid(&error))?;
        check_size(declared_bytes)?;
        Ok(Self { chunks, file, declared_bytes })
    }

    /// Receives the rest of the upload, and returns the whole file.
    ///
    /// # Errors
    /// The upload stalled, exceeds its declared size, or does not fit into memory.
    pub async fn finish(mut self) -> Result<Vec<u8>, Status> {
        let no_memory = |_| {
            Status::resource_exhausted(
                "the backup does not fit into this node's memory; raise the daemon's memory limit, or restore on a larger machine",
            )
        };
        let declared = usize::try_from(self.declared_bytes).unwrap_or(usize::MAX);
        self.file.try_reserve_exact(declared.saturating_sub(self.file.len())).map_err(no_memory)?;
        while let Some(data) = next(&mut self.chunks).await? {
            if self.file.len() + data.len() > declared {
                return Err(invalid(&FileError::RawDatabase));
            }
            self.file.extend_from_slice(&data);
        }
        Ok(self.file)
    }
}

async fn next(chunks: &mut Streaming<Piece>) -> Result<Option<Bytes>, Status> {
    let stalled = |_| Status::deadline_exceeded(format!("the upload stalled: no data for {CHUNK_TIMEOUT:?}"));
    Ok(timeout(CHUNK_TIMEOUT, chunks.message()).await.map_err(stalled)??.map(|chunk| chunk.data))
}

fn check_size(bytes: u64) -> Result<(), Status> {
    if bytes <= BACKUP_BYTES_MAX {
        return Ok(());
    }
    let limit = size::show(BACKUP_BYTES_MAX);
    Err(Status::invalid_argument(format!(
        "the backup is larger than the limit of {limit}; compact the store and take a new one"
    )))
}

fn invalid(error: &FileError) -> Status {
    Status::invalid_argument(error.to_string())
}
