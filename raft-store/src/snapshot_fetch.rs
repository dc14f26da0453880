//! A snapshot that is damaged is fetched anew from another node, before the consensus starts.
//!
//! Log and vote are whole then, so that nothing was forgotten: any snapshot from the log's beginning on will do, since it
//! holds what was committed and no more.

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
    network,
    read_index::{read, stopped},
    snapshot::{Kept, Snapshots, State},
    threads::Mutex,
    types::SnapshotMeta,
};

/// A message must fit the peers' limit with room to spare.
const PIECE_BYTES: usize = 1024 * 1024;
/// How long a piece is waited for: the first may be written first.
const PIECE_LIMIT: Duration = Duration::from_secs(10);
/// How often all others are asked, and how long is waited between.
const ROUNDS: u32 = 3;
const BETWEEN_ROUNDS: Duration = Duration::from_secs(1);
/// More than any state: what an answer may make this node hold.
const SNAPSHOT_BYTES_MAX: u64 = 4 << 30;

#[derive(Debug, Serialize, Deserialize)]
struct Wanted {
    /// The snapshot must reach as far.
    at_least: LogIndex,
    /// Which one, once it is known.
    id: Option<String>,
    offset: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct Piece {
    meta: SnapshotMeta,
    total_bytes: u64,
    bytes: Bytes,
}

/// What is being given, so that the file is not read again for each piece.
#[derive(Clone, Default)]
pub(crate) struct Giving(Arc<Mutex<Option<Arc<Kept>>>>);

impl Giving {
    fn find(&self, id: &str) -> Option<Arc<Kept>> {
        let giving = self.0.lock().expect("nothing panics while it holds this");
        giving.clone().filter(|kept| kept.meta.snapshot_id == id)
    }

    fn set(&self, kept: Option<Arc<Kept>>) {
        *self.0.lock().expect("nothing panics while it holds this") = kept;
    }
}

fn reaches(kept: &Kept, at_least: LogIndex) -> bool {
    kept.meta.last_log_id.is_some_and(|id| id.index >= at_least)
}

impl Consensus {
    /// Answers with a piece of this node's newest snapshot, which is written first where there is none that reaches as far.
    pub(crate) async fn give_snapshot(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let wanted: Wanted = read(payload)?;
        let kept = match wanted.id.as_deref().and_then(|id| self.giving.find(id)) {
            Some(kept) => kept,
            None => self.choose_snapshot(wanted.at_least).await?,
        };
        let bytes = Bytes::from(kept.machine.chunk(wanted.offset, PIECE_BYTES).map_err(stopped)?);
        let piece = Piece { meta: kept.meta.clone(), total_bytes: kept.machine.length(), bytes };
        self.giving.set((wanted.offset.saturating_add(PIECE_BYTES as u64) < piece.total_bytes).then_some(kept));
        network::encode(&piece).map_err(stopped)
    }

    async fn choose_snapshot(&self, at_least: LogIndex) -> Result<Arc<Kept>, ConsensusError> {
        let newest = async || {
            let found = self.snapshots.run(Snapshots::newest).await.map_err(stopped)?.map_err(stopped)?;
            Ok::<_, ConsensusError>(found.0.filter(|kept| reaches(kept, at_least)))
        };
        if let Some(kept) = newest().await? {
            return Ok(Arc::new(kept));
        }
        self.snapshot_now(PIECE_LIMIT / 2).await?;
        let missing = || stopped(format!("no snapshot here reaches entry {at_least} yet"));
        newest().await?.map(Arc::new).ok_or_else(missing)
    }
}

/// A snapshot of another node, and the format in which it came.
pub(crate) struct Fetched {
    state: State,
    format: u8,
}

/// Asks the nodes in turn for a snapshot that reaches `at_least`; what the last one said where none gave one.
pub(crate) async fn fetch(
    transport: &dyn Transport,
    snapshots: &Snapshots,
    nodes: &BTreeMap<NodeId, String>,
    at_least: LogIndex,
) -> Result<Fetched, String> {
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

/// Writes what [`fetch`] gave.
pub(crate) async fn store(snapshots: &Snapshots, log: LogStore, fetched: Fetched) -> Result<(), StoreError> {
    let write = move |snapshots: &Snapshots| {
        // First, because the snapshot is written in today's format, which hides that the log is the first release's.
        log.find_first_release(Some(fetched.format))?;
        snapshots.write(&fetched.state).map(drop)
    };
    let written = snapshots.run(write).await;
    let what = "writing the snapshot that another node gave".to_owned();
    written.map_err(io::Error::other).and_then(|written| written).map_err(|source| StoreError::Io { what, source })
}

async fn fetch_from(
    transport: &dyn Transport,
    snapshots: &Snapshots,
    node: NodeId,
    addr: &str,
    at_least: LogIndex,
) -> Result<Fetched, String> {
    let mut machine = snapshots.run(Snapshots::receiver).await.map_err(|e| e.to_string())?;
    let mut id: Option<String> = None;
    loop {
        let wanted = Wanted { at_least, id: id.clone(), offset: machine.length() };
        let payload = network::encode(&wanted).map_err(|e| e.to_string())?;
        let answer = transport.call(node, addr.to_owned(), RpcKind::Fetch, payload, PIECE_LIMIT);
        let piece: Piece = network::decode(&answer.await.map_err(|e| e.to_string())?)?;
        if id.get_or_insert_with(|| piece.meta.snapshot_id.clone()) != &piece.meta.snapshot_id {
            return Err(format!("{node:x} changed to another snapshot meanwhile"));
        }
        machine.write_all(&piece.bytes).map_err(|e| format!("the snapshot of {node:x} cannot be stored: {e}"))?;
        if machine.length() >= piece.total_bytes {
            let kept = Kept { meta: piece.meta, machine };
            if !reaches(&kept, at_least) {
                return Err(format!("{node:x} has no newer snapshot"));
            }
            let format = kept.state_format().map_err(|e| format!("{node:x}: {e}"))?;
            // Its checksum is looked at here.
            let state = snapshots.run(move |snapshots| snapshots.load(kept)).await.map_err(|e| e.to_string())?;
            return state.map(|state| Fetched { state, format }).map_err(|e| format!("{node:x}: {e}"));
        }
        if piece.bytes.is_empty() || piece.total_bytes > SNAPSHOT_BYTES_MAX {
            return Err(format!("{node:x} gave a snapshot that does not end"));
        }
    }
}
