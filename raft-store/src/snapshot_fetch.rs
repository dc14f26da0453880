//! Replaces a corrupt snapshot with one from another node, before Raft starts.
//!
//! This is safe because the log and the vote are intact, so the node has lost no Raft state. A snapshot contains only
//! committed entries, so any snapshot can be used if it leaves no gap before the first log entry.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    sync::Arc,
    time::Duration,
};

use autoradio_machine::{LogIndex, NodeId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Consensus, ConsensusError, RpcKind, StoreError, Transport,
    log::LogStore,
    messages,
    rounds::{decode_payload, stopped},
    snapshot::{SnapshotState, Snapshots, StoredSnapshot},
    snapshot_transfer::CHUNK_BYTES,
    threads::Mutex,
    types::SnapshotMeta,
};

/// The timeout for receiving one chunk. It allows for the peer having to write a snapshot before it sends the first
/// chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// How many times each peer is tried. `BETWEEN_ROUNDS` is the pause between those rounds.
const ROUNDS: u32 = 3;
const BETWEEN_ROUNDS: Duration = Duration::from_secs(1);
/// The largest snapshot that is accepted from a peer. No valid state is this large.
const SNAPSHOT_BYTES_MAX: u64 = 4 << 30;

#[derive(Debug, Serialize, Deserialize)]
struct ChunkRequest {
    /// The log index that the snapshot must reach.
    at_least: LogIndex,
    /// The snapshot's id. `None` in the request for the first chunk.
    id: Option<String>,
    offset: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct ChunkResponse {
    meta: SnapshotMeta,
    total_bytes: u64,
    bytes: Bytes,
}

/// Caches the snapshot that is being sent, so that the file is not verified again for each chunk.
#[derive(Clone, Default)]
pub(crate) struct OutgoingSnapshot(Arc<Mutex<Option<Arc<StoredSnapshot>>>>);

impl OutgoingSnapshot {
    fn find(&self, id: &str) -> Option<Arc<StoredSnapshot>> {
        let cached = self.0.lock().expect("the snapshot cache lock is not poisoned");
        cached.clone().filter(|stored| stored.meta.snapshot_id == id)
    }

    fn set(&self, stored: Option<Arc<StoredSnapshot>>) {
        *self.0.lock().expect("the snapshot cache lock is not poisoned") = stored;
    }
}

fn reaches(stored: &StoredSnapshot, at_least: LogIndex) -> bool {
    stored.meta.last_log_id.is_some_and(|id| id.index >= at_least)
}

impl Consensus {
    /// Responds with a chunk of this node's newest snapshot. Writes a new snapshot first if the newest is too old.
    pub(crate) async fn handle_fetch(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let request: ChunkRequest = decode_payload(payload)?;
        let stored = match request.id.as_deref().and_then(|id| self.outgoing_snapshot.find(id)) {
            Some(stored) => stored,
            None => self.choose_snapshot(request.at_least).await?,
        };
        let bytes = Bytes::from(stored.machine.chunk(request.offset, CHUNK_BYTES).map_err(stopped)?);
        let response = ChunkResponse { meta: stored.meta.clone(), total_bytes: stored.machine.length(), bytes };
        self.outgoing_snapshot
            .set((request.offset.saturating_add(CHUNK_BYTES as u64) < response.total_bytes).then_some(stored));
        messages::encode(&response).map_err(stopped)
    }

    async fn choose_snapshot(&self, at_least: LogIndex) -> Result<Arc<StoredSnapshot>, ConsensusError> {
        let newest = async || {
            let found = self.snapshots.run(Snapshots::newest).await.map_err(stopped)?.map_err(stopped)?;
            Ok::<_, ConsensusError>(found.0.filter(|stored| reaches(stored, at_least)))
        };
        if let Some(stored) = newest().await? {
            return Ok(Arc::new(stored));
        }
        self.snapshot_now(CHUNK_TIMEOUT / 2).await?;
        let missing = || stopped(format!("this node has no snapshot that reaches entry {at_least} yet"));
        newest().await?.map(Arc::new).ok_or_else(missing)
    }
}

/// A snapshot from another node, and the format version in which it arrived.
pub(crate) struct FetchedSnapshot {
    state: SnapshotState,
    format: u8,
}

/// Asks each node in turn for a snapshot that includes the log index `at_least`. If all nodes fail, returns the last
/// error.
pub(crate) async fn fetch(
    transport: &dyn Transport,
    snapshots: &Snapshots,
    nodes: &BTreeMap<NodeId, String>,
    at_least: LogIndex,
) -> Result<FetchedSnapshot, String> {
    let mut last = "no other node is known".to_owned();
    for round in 0..ROUNDS {
        if round > 0 && !nodes.is_empty() {
            tokio::time::sleep(BETWEEN_ROUNDS).await;
        }
        for (node, addr) in nodes {
            match fetch_from(transport, snapshots, *node, addr, at_least).await {
                Ok(fetched) => return Ok(fetched),
                Err(error) => last = error,
            }
        }
    }
    Err(last)
}

/// Writes the snapshot that [`fetch`] returned.
pub(crate) async fn store(snapshots: &Snapshots, log: LogStore, fetched: FetchedSnapshot) -> Result<(), StoreError> {
    let write = move |snapshots: &Snapshots| {
        // Find the first release's entries before writing the snapshot. The snapshot is written in the current format,
        // which would hide that the log is from the first release.
        log.find_first_release(Some(fetched.format))?;
        snapshots.write(&fetched.state).map(drop)
    };
    let written = snapshots.run(write).await;
    let what = "writing the snapshot fetched from another node".to_owned();
    written.map_err(io::Error::other).and_then(|written| written).map_err(|source| StoreError::Io { what, source })
}

async fn fetch_from(
    transport: &dyn Transport,
    snapshots: &Snapshots,
    node: NodeId,
    addr: &str,
    at_least: LogIndex,
) -> Result<FetchedSnapshot, String> {
    let mut machine = snapshots.run(Snapshots::receiver).await.map_err(|e| e.to_string())?;
    let mut id: Option<String> = None;
    loop {
        let request = ChunkRequest { at_least, id: id.clone(), offset: machine.length() };
        let payload = messages::encode(&request).map_err(|e| e.to_string())?;
        let answer = transport.call(node, addr.to_owned(), RpcKind::Fetch, payload, CHUNK_TIMEOUT);
        let response: ChunkResponse = messages::decode(&answer.await.map_err(|e| e.to_string())?)?;
        if id.get_or_insert_with(|| response.meta.snapshot_id.clone()) != &response.meta.snapshot_id {
            return Err(format!("node {node:x} switched to another snapshot during the transfer"));
        }
        machine.write_all(&response.bytes).map_err(|e| format!("the snapshot of {node:x} cannot be stored: {e}"))?;
        if machine.length() >= response.total_bytes {
            let stored = StoredSnapshot { meta: response.meta, machine };
            if !reaches(&stored, at_least) {
                return Err(format!("the snapshot of node {node:x} is too old"));
            }
            let format = stored.state_format().map_err(|e| format!("{node:x}: {e}"))?;
            // Loading verifies the checksum.
            let state = snapshots.run(move |snapshots| snapshots.load(stored)).await.map_err(|e| e.to_string())?;
            return state.map(|state| FetchedSnapshot { state, format }).map_err(|e| format!("{node:x}: {e}"));
        }
        if response.bytes.is_empty() || response.total_bytes > SNAPSHOT_BYTES_MAX {
            return Err(format!("node {node:x} sent an incomplete or oversized snapshot"));
        }
    }
}
