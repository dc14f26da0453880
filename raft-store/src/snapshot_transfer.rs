//! Sends a snapshot from the leader to a follower, in chunks.

use std::{
    io::{self, Write},
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use openraft::{
    StorageError,
    errors::{RPCError, StreamingError},
    type_config::TypeConfigExt,
};

use crate::{
    Consensus, ConsensusError, RpcKind,
    messages::{self, ChunkError, RemoteError, Response, SnapshotChunk},
    network::{BACKOFF, Connection, unreachable},
    rounds::{decode_payload, stopped},
    snapshot::{Snapshots, StoredSnapshot},
    types::{TypeConfig, Vote},
};

/// The size of a chunk. It must stay well below the message size limit between peers.
pub(crate) const CHUNK_BYTES: usize = 1024 * 1024;
/// How often one chunk is tried. After that, openraft starts again with the newest snapshot.
const CHUNK_ATTEMPTS: u32 = 5;
/// How long a node with a full disk waits before it rejects a chunk.
const DISK_FULL_PAUSE: Duration = Duration::from_secs(2);

/// Sends a snapshot as the leader with `vote`. Returns the follower's vote, which is higher if it has rejected the
/// leader.
pub(crate) async fn send(
    connection: &Connection,
    vote: Vote,
    snapshot: &StoredSnapshot,
) -> Result<Vote, StreamingError<TypeConfig>> {
    let mut offset = 0;
    loop {
        let data = snapshot
            .machine
            .chunk(offset, CHUNK_BYTES)
            .map_err(|error| StorageError::read_snapshot(None, TypeConfig::err_from_error(&error)))?;
        let end = offset + data.len() as u64;
        let is_last = end == snapshot.machine.length();
        let chunk = SnapshotChunk { vote, meta: snapshot.meta.clone(), offset, data: data.into(), is_last };
        let theirs = send_chunk(connection, &chunk).await?.map_err(unreachable)?;
        if is_last || theirs > vote {
            return Ok(theirs);
        }
        offset = end;
    }
}

async fn send_chunk(connection: &Connection, chunk: &SnapshotChunk) -> Result<Response<Vote>, RPCError<TypeConfig>> {
    for _ in 1..CHUNK_ATTEMPTS {
        match connection.call(RpcKind::Snapshot, chunk).await {
            Ok(response) => return Ok(response),
            Err(error) => tracing::debug!(%error, "failed to send a chunk of a snapshot; retrying"),
        }
        tokio::time::sleep(BACKOFF).await;
    }
    connection.call(RpcKind::Snapshot, chunk).await
}

/// The part of a snapshot that this node has received, and the vote of its sender.
struct Transfer {
    vote: Vote,
    received: StoredSnapshot,
}

impl Transfer {
    /// Whether the chunk belongs to this transfer and leaves no gap.
    fn accepts(&self, chunk: &SnapshotChunk) -> bool {
        (self.vote, &self.received.meta) == (chunk.vote, &chunk.meta) && chunk.offset <= self.received.machine.length()
    }

    /// Appends the new bytes of a chunk. The leader repeats a chunk whose response was lost.
    fn append(&mut self, chunk: &SnapshotChunk) -> io::Result<()> {
        let known_bytes = usize::try_from(self.received.machine.length() - chunk.offset).unwrap_or(usize::MAX);
        self.received.machine.write_all(chunk.data.get(known_bytes..).unwrap_or_default())
    }
}

/// The transfer in progress on a follower. Clones share the same state.
#[derive(Clone, Default)]
pub(crate) struct IncomingSnapshot(Arc<Mutex<Option<Transfer>>>);

const UNPOISONED: &str = "the incoming snapshot's lock is not poisoned";

impl IncomingSnapshot {
    /// The disk space that the transfer takes.
    fn bytes(&self) -> u64 {
        self.0.lock().expect(UNPOISONED).as_ref().map_or(0, |transfer| transfer.received.machine.length())
    }

    /// Removes and returns the transfer that the chunk continues.
    fn take_for(&self, chunk: &SnapshotChunk) -> Option<Transfer> {
        self.0.lock().expect(UNPOISONED).take_if(|transfer| transfer.accepts(chunk))
    }

    fn replace(&self, transfer: Option<Transfer>) -> Option<Transfer> {
        std::mem::replace(&mut *self.0.lock().expect(UNPOISONED), transfer)
    }
}

impl Consensus {
    /// Handles a chunk from the leader. The last chunk triggers the installation.
    pub(crate) async fn handle_snapshot_chunk(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let chunk: SnapshotChunk = decode_payload(payload)?;
        // Reject the chunk early, so that the leader does not send the whole snapshot in vain. Pause first, because the
        // leader soon retries.
        if self.space().is_full_without(self.incoming_snapshot.bytes()) {
            tokio::time::sleep(DISK_FULL_PAUSE).await;
            return Err(ConsensusError::NoSpace("not enough space to receive a snapshot".into()));
        }
        messages::encode(&self.receive_chunk(chunk).await?).map_err(stopped)
    }

    async fn receive_chunk(&self, chunk: SnapshotChunk) -> Result<Response<Vote>, ConsensusError> {
        let own_vote = self.current_vote().await?;
        if own_vote > chunk.vote {
            return Ok(Ok(own_vote));
        }
        let mut transfer = if chunk.offset == 0 {
            drop(self.incoming_snapshot.replace(None));
            let machine = self.snapshots.run(Snapshots::receiver).await.map_err(stopped)?;
            Transfer { vote: chunk.vote, received: StoredSnapshot { meta: chunk.meta.clone(), machine } }
        } else if let Some(transfer) = self.incoming_snapshot.take_for(&chunk) {
            transfer
        } else {
            let id = chunk.meta.snapshot_id;
            let mismatch = ChunkError::Mismatch { expected: (id.clone(), 0), received: (id, chunk.offset) };
            return Ok(Err(RemoteError::Snapshot(mismatch)));
        };
        transfer.append(&chunk).map_err(|error| stopped(format!("cannot store the leader's snapshot: {error}")))?;
        if !chunk.is_last {
            drop(self.incoming_snapshot.replace(Some(transfer)));
            return Ok(Ok(own_vote));
        }
        let installed = self.raft.install_full_snapshot(chunk.vote, transfer.received.into_raft_snapshot()).await;
        Ok(Ok(installed.map_err(stopped)?.vote))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{snapshot_data::SnapshotData, types::SnapshotMeta};

    fn chunk(offset: u64, data: &'static [u8]) -> SnapshotChunk {
        let meta = SnapshotMeta::default();
        SnapshotChunk { vote: Vote::new_committed(2, 1), meta, offset, data: Bytes::from_static(data), is_last: false }
    }

    fn begun(first: &SnapshotChunk) -> Transfer {
        let received = StoredSnapshot { meta: first.meta.clone(), machine: SnapshotData::in_memory(Vec::new()) };
        let mut transfer = Transfer { vote: first.vote, received };
        transfer.append(first).unwrap();
        transfer
    }

    #[test]
    fn repeated_and_late_chunks_are_stored_once() {
        let mut transfer = begun(&chunk(0, b"ab"));
        for next in [chunk(2, b"cd"), chunk(2, b"cd"), chunk(4, b"ef"), chunk(2, b"cd"), chunk(6, b"g")] {
            assert!(transfer.accepts(&next));
            transfer.append(&next).unwrap();
        }
        assert_eq!(transfer.received.machine.chunk(0, 100).unwrap(), b"abcdefg");
    }

    #[test]
    fn chunk_after_a_gap_or_of_another_transfer_is_rejected() {
        let incoming = IncomingSnapshot::default();
        incoming.replace(Some(begun(&chunk(0, b"ab"))));
        let other_meta = SnapshotMeta { snapshot_id: "other".into(), ..SnapshotMeta::default() };
        assert!(incoming.take_for(&chunk(3, b"d")).is_none());
        assert!(incoming.take_for(&SnapshotChunk { meta: other_meta, ..chunk(2, b"c") }).is_none());
        assert!(incoming.take_for(&SnapshotChunk { vote: Vote::new_committed(3, 2), ..chunk(2, b"c") }).is_none());
        assert_eq!(incoming.bytes(), 2, "the transfer survives rejected chunks");
        assert!(incoming.take_for(&chunk(2, b"c")).is_some());
    }
}
