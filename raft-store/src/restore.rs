//! Disaster recovery: creates a node folder from a given state, and reads the state of a folder without joining the
//! cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    sync::Arc,
};

use autoradio_machine::{Event, LogIndex, Machine, NodeId};
use futures_util::future::BoxFuture;
use openraft::{
    RaftLogReader,
    storage::{RaftLogStorage, RaftStateMachine},
};

use crate::{
    Consensus, Identity, Observer, Options, StoreError, files,
    log::LogStore,
    open::{self, NodeFolder},
    snapshot::{SnapshotState, Snapshots},
    state::StateMachine,
    types::{Membership, Peer, SnapshotMeta, log_id},
    version_too_old::VersionGuard,
};

/// The state that was recovered from a stopped node's folder.
#[derive(Debug)]
pub struct SalvagedState {
    /// The node that owned the folder.
    pub identity: Identity,
    /// The state after applying the whole log. That includes entries not known to be committed: they may have been
    /// acknowledged, and no other node is left to confirm them.
    pub machine: Machine,
    /// The index of the last applied entry.
    pub last_index: LogIndex,
    /// The voters in the last membership.
    pub voters: Vec<NodeId>,
}

/// An observer that ignores everything.
struct NoopObserver;

impl Observer for NoopObserver {
    fn applied(&self, _: &Machine, _: LogIndex, _: &[Event]) {}
    fn restored(&self, _: &Machine, _: LogIndex) {}
}

impl Consensus {
    /// Atomically creates the folder of a single-voter cluster whose state is `machine`. Blocks.
    ///
    /// # Errors
    /// [`StoreError`], also if `dir` already exists.
    pub fn seed(dir: &Path, identity: &Identity, addr: &str, machine: &Machine) -> Result<(), StoreError> {
        let io = |what: &str| {
            let what = format!("{what} {}", dir.display());
            move |source| StoreError::Io { what, source }
        };
        if dir.exists() {
            return Err(io("creating")(std::io::Error::from(std::io::ErrorKind::AlreadyExists)));
        }
        let new = dir.with_extension("new");
        if new.exists() {
            fs::remove_dir_all(&new).map_err(io("removing an unfinished copy of"))?;
        }
        let NodeFolder { storage, watermark, space, flusher, .. } = open::folder(&Options::new(new.clone()), identity)?;
        let voters = BTreeSet::from([identity.node_id]);
        let nodes = BTreeMap::from([(identity.node_id, Peer { addr: addr.to_owned() })]);
        let first = log_id(0, 0, 1);
        let members =
            openraft::Membership::new(vec![voters], nodes).map_err(std::io::Error::other).map_err(io("creating"))?;
        let meta = SnapshotMeta {
            last_log_id: Some(first),
            last_membership: Membership::new(Some(first), members),
            snapshot_id: "seed".into(),
        };
        let written =
            Snapshots::new(storage.files.clone()).write(&SnapshotState { meta, machine: machine.clone() }).map(drop);
        drop((storage, watermark, space));
        // The flusher thread holds the database, which must be closed before its folder is renamed.
        let closed = flusher.join().map_err(|_| std::io::Error::other("the thread that syncs the log panicked"));
        written.and(closed).map_err(io("writing"))?;
        fs::rename(&new, dir).map_err(io("creating"))?;
        dir.parent().map_or(Ok(()), files::sync_folder).map_err(io("creating"))
    }

    /// Reads the state from the folder of a stopped node. The folder's log and snapshots keep their contents.
    ///
    /// # Errors
    /// [`StoreError`], in particular `InUse` if a daemon is running on the folder.
    pub fn salvage(dir: &Path) -> BoxFuture<'_, Result<SalvagedState, StoreError>> {
        Box::pin(async move {
            let damaged = |reason: String| StoreError::Damaged { dir: dir.to_owned(), reason };
            let identity = Self::identity(dir)?.ok_or_else(|| damaged("the identity file is missing".into()))?;
            let (options, owner) = (Options::new(dir.to_owned()), identity.clone());
            let opened = tokio::task::spawn_blocking(move || {
                let NodeFolder { storage, watermark, flusher, .. } = open::folder(&options, &owner)?;
                let (log, snapshots) = open::logs(&options.dir, storage, Some(watermark), owner.node_id)?;
                let state = open::state(
                    &options.dir,
                    &log,
                    &snapshots,
                    Arc::new(NoopObserver),
                    VersionGuard::new(options.level),
                )?;
                Ok::<_, StoreError>(((log, state), flusher))
            });
            let ((mut log, mut state), flusher) = opened.await.map_err(|error| damaged(error.to_string()))??;
            let (machine, outdated) = (state.machine(), state.outdated.clone());
            let read = apply_all(&mut log, &mut state).await;
            drop((log, state));
            let closed = tokio::task::spawn_blocking(move || flusher.join()).await;
            if let Some(reason) = outdated.get() {
                return Err(StoreError::Outdated(reason.to_owned()));
            }
            let (last_index, voters) = read.map_err(|error| damaged(error.to_string()))?;
            if !matches!(closed, Ok(Ok(()))) {
                return Err(damaged("the thread that syncs the log panicked".into()));
            }
            Ok(SalvagedState { identity, machine: machine.with(Machine::clone), last_index, voters })
        })
    }
}

/// Applies all log entries after the snapshot. Returns the last applied index and the voters at that point.
async fn apply_all(log: &mut LogStore, state: &mut StateMachine) -> std::io::Result<(LogIndex, Vec<NodeId>)> {
    let last = log.get_log_state().await?.last_log_id.map_or(0, |id| id.index);
    loop {
        let applied = state.applied_state().await?.0.map(|id| id.index);
        let next = applied.map_or(0, |index| index + 1);
        if next > last {
            break;
        }
        let entries = log.try_get_log_entries(next..=last).await?;
        if entries.is_empty() || state.outdated.get().is_some() {
            break;
        }
        state.apply_all(entries).await?;
    }
    let (applied, membership) = state.applied_state().await?;
    Ok((applied.map_or(0, |id| id.index), membership.membership().voter_ids().collect()))
}
