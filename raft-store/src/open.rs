//! Startup: opens a node's identity, log and newest snapshot, configures openraft, and publishes its status.

use std::{io, path::Path, sync::Arc, thread::JoinHandle, time::Duration};

use autoradio_machine::{NodeId, SnapshotError};
use autoradio_watched::{News, Watched};
use openraft::{Config, SnapshotPolicy};
use tokio::{sync::watch, time::timeout};

use crate::{
    Disk, Files, Identity, Observer, Options, RaftStatus, StoreError,
    applied::Applied,
    critical_tasks::CriticalTasks,
    disk_space::SpaceWatch,
    files,
    folder_files::FolderFiles,
    identity,
    journal_over_sled::SledDisk,
    log::LogStore,
    network, quarantine,
    quorum::Quorum,
    sled_folder::fault,
    snapshot::{Kept, Snapshots, State},
    state::StateMachine,
    types::Metrics,
    version_too_old::Outdated,
    watermark::Watermark,
};

/// The most entries in one append. The follower syncs them together.
const PAYLOAD_ENTRIES_MAX: u64 = 128;
/// The size of a snapshot chunk. It must stay well below the message size limit between peers.
const SNAPSHOT_CHUNK_BYTES: u64 = 1024 * 1024;

/// The storage backends of a node.
#[derive(Clone)]
pub struct Storage {
    /// Stores the log.
    pub disk: Arc<dyn Disk>,
    /// Stores the snapshots.
    pub files: Arc<dyn Files>,
}

impl std::fmt::Debug for Storage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Storage").field("files", &self.files.folder()).finish_non_exhaustive()
    }
}

/// An opened node folder.
pub(crate) struct Folder {
    pub(crate) storage: Storage,
    pub(crate) witness: Watermark,
    pub(crate) space: SpaceWatch,
    /// Already includes the disk space thread.
    pub(crate) vitals: CriticalTasks,
    /// The flusher thread. Join it after dropping the storage.
    pub(crate) flusher: JoinHandle<()>,
}

/// Opens the folder and checks its identity, or initializes a new folder. Blocks.
pub(crate) fn folder(options: &Options, identity: &Identity) -> Result<Folder, StoreError> {
    let dir = &options.dir;
    let io_error = |source| StoreError::Io { what: format!("creating {}", dir.display()), source };
    files::private_folder(dir).map_err(io_error)?;
    let found = identity::lives_or(dir, identity)?;
    if let Some(Identity { cluster_id, node_id }) = found.clone().filter(|found| found != identity) {
        return Err(StoreError::Foreign { dir: dir.clone(), node_id, cluster_id });
    }
    let new = found.is_none();
    if new {
        set_unborn_aside(dir)?;
    }
    let (disk, flusher) = SledDisk::open(&dir.join("log"), new)?;
    let opening = |what: &str| {
        let what = format!("opening {what} in {}", dir.display());
        move |source| StoreError::Io { what, source }
    };
    let witness = Watermark::open(&dir.join("witness")).map_err(opening("the log's watermark file"))?;
    let files = FolderFiles::open(dir.join("snapshots")).map_err(opening("the snapshots"))?;
    let vitals = CriticalTasks::default();
    let looking = vitals.hold("the thread that monitors disk space");
    let space = SpaceWatch::start(dir.clone(), options.space_reserve_bytes, looking)
        .map_err(opening("the file system statistics"))?;
    if new {
        // Write the identity last, so that a folder with an identity is always complete.
        identity::write(dir, identity)?;
        dir.parent().map_or(Ok(()), files::sync_folder).map_err(io_error)?;
        quarantine::forget(dir).map_err(io_error)?;
    }
    let storage = Storage { disk: Arc::new(disk), files: Arc::new(files) };
    Ok(Folder { storage, witness, space, vitals, flusher })
}

/// Renames a log that has no identity. It comes from an interrupted initialization and never acknowledged anything, but
/// is kept to be safe.
fn set_unborn_aside(dir: &Path) -> Result<(), StoreError> {
    let log = dir.join("log");
    if !log.exists() {
        return Ok(());
    }
    let unborn = (0..).map(|n| dir.join(format!("log.unborn-{n}"))).find(|path| !path.exists());
    let unborn = unborn.unwrap_or_else(|| dir.join("log.unborn"));
    tracing::warn!(dir = %unborn.display(), "moving aside an unused log from an interrupted initialization");
    std::fs::rename(&log, &unborn)
        .map_err(|source| StoreError::Io { what: format!("setting {} aside", log.display()), source })
}

/// Classifies a panic in sled, which panics on unforeseen corruption and on some IO errors.
pub(crate) fn panicked(dir: &Path, panic: &str) -> StoreError {
    let of_the_disk = ["os error", "Os {", "No space left", "StorageFull", "Input/output error"]
        .iter()
        .any(|sign| panic.contains(sign));
    if of_the_disk {
        StoreError::Io { what: format!("opening {}", dir.display()), source: io::Error::other(panic.to_owned()) }
    } else {
        StoreError::Damaged { dir: dir.to_owned(), reason: panic.to_owned() }
    }
}

/// Opens the log and the snapshots, and verifies the whole log. Blocks if the disk does.
pub(crate) fn logs(
    dir: &Path,
    storage: Storage,
    witness: Option<Watermark>,
    node_id: NodeId,
) -> Result<(LogStore, Snapshots), StoreError> {
    let (log, snapshots) = (LogStore::new(storage.disk, witness, node_id), Snapshots::new(storage.files));
    log.check().map_err(|error| fault(dir, error))?;
    Ok((log, snapshots))
}

/// Restores the state machine from the newest readable snapshot, which must reach the start of the log. Blocks if the
/// files do.
pub(crate) fn state(
    dir: &Path,
    log: &LogStore,
    snapshots: &Snapshots,
    observer: Arc<dyn Observer>,
    outdated: Outdated,
) -> Result<StateMachine, StoreError> {
    let (kept, wrong) = snapshots.newest()?;
    for reason in &wrong {
        tracing::warn!(%reason, "a snapshot cannot be read");
    }
    let purged = log.purged().map_err(|error| fault(dir, error))?;
    let covered = kept.as_ref().and_then(|k| k.meta.last_log_id).map_or(0, |id| id.index);
    if let Some(purged) = purged.filter(|id| id.index > covered) {
        let wrong = if wrong.is_empty() { "no snapshot exists".into() } else { wrong.join("; ") };
        let reason = format!("no readable snapshot reaches the start of the log ({wrong})");
        let (dir, asked) = (dir.to_owned(), "not attempted".into());
        return Err(StoreError::SnapshotLost { dir, reason, at_least: purged.index, asked });
    }
    let reading = |source| StoreError::Io { what: format!("reading the snapshot in {}", dir.display()), source };
    let snapshot_format = kept.as_ref().map(Kept::state_format).transpose().map_err(reading)?;
    log.find_first_release(snapshot_format).map_err(|error| fault(dir, error))?;
    let machine = |kept: Kept| {
        let State { meta, machine } = snapshots.load(kept).map_err(|error| match error {
            SnapshotError::Io(source) => reading(source),
            SnapshotError::Newer { found, known } => StoreError::Newer { dir: dir.to_owned(), found, known },
            error @ SnapshotError::Damaged(_) => StoreError::Damaged { dir: dir.to_owned(), reason: error.to_string() },
        })?;
        Ok((meta, machine))
    };
    let state = StateMachine::new(kept.map(machine).transpose()?, snapshots.clone(), observer, log.clone(), outdated);
    log.follow_level_of(state.machine());
    Ok(state)
}

/// openraft's configuration. It uses `heartbeat_interval` as its RPC timeout, so that is set to our longest timeout.
/// Its heartbeat and election timers are disabled: `leader_heartbeat.rs` and `election.rs` replace them.
pub(crate) fn config(options: &Options, identity: &Identity) -> Config {
    let call_limit_ms = u64::try_from(network::CALL_LIMIT.as_millis()).unwrap_or(u64::MAX / 4);
    Config {
        cluster_name: format!("{:x}", identity.cluster_id),
        heartbeat_interval: call_limit_ms,
        election_timeout_min: call_limit_ms + 1,
        election_timeout_max: call_limit_ms + 2,
        enable_heartbeat: false,
        enable_elect: false,
        install_snapshot_timeout: call_limit_ms,
        max_payload_entries: PAYLOAD_ENTRIES_MAX,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(options.snapshot_every_entries),
        replication_lag_threshold: options.snapshot_every_entries.max(options.keep_entries),
        max_in_snapshot_log_to_keep: options.keep_entries,
        snapshot_max_chunk_size: SNAPSHOT_CHUNK_BYTES,
        ..Config::default()
    }
}

/// Channels for the status and for the leader alone. A task that waits for a new leader need not wake for every entry.
pub(crate) struct Followed {
    pub(crate) status: watch::Receiver<RaftStatus>,
    pub(crate) leader: watch::Receiver<Option<NodeId>>,
}

/// The minimum time between status updates. A single entry changes the status several times, and many tasks watch it.
const FOLLOW_EVERY: Duration = Duration::from_millis(5);
/// How often the status is recomputed without a change in openraft, so that an unreachable leader is noticed.
const AGES_EVERY: Duration = Duration::from_millis(100);
/// The refresh interval of a sole member, whose leadership cannot expire.
const ALONE_EVERY: Duration = Duration::from_secs(5);

/// The fatal error for when openraft's task panicked or was dropped without reporting one.
const SILENT: &str = "the Raft task exited without reporting an error";

/// Spawns a task that publishes openraft's metrics as a [`RaftStatus`] for as long as there are receivers. The final
/// status always has a fatal error. Otherwise a node whose Raft task or critical task died would look like a leader
/// forever.
pub(crate) fn follow(
    mut metrics: watch::Receiver<Metrics>,
    applied: Applied,
    quorum: Quorum,
    vitals: CriticalTasks,
) -> Followed {
    let first = RaftStatus::of(&metrics.latest(), &quorum);
    let (leader_sender, leader) = watch::channel(first.leader);
    let (sender, status) = watch::channel(first);
    tokio::spawn(async move {
        let mut lost = std::pin::pin!(vitals.lost());
        loop {
            let period = if sender.look(RaftStatus::leads_alone) { ALONE_EVERY } else { AGES_EVERY };
            let ended = tokio::select! {
                changed = timeout(period, metrics.changed()) => {
                    matches!(changed, Ok(Err(_))).then(|| SILENT.to_owned())
                }
                lost = &mut lost => Some(format!("{lost} exited unexpectedly; this is a bug")),
            };
            let mut status = RaftStatus::of(&metrics.latest(), &quorum);
            if let Some(reason) = ended {
                status.end(reason);
            }
            let (now, is_over) = (status.leader, status.fatal.is_some());
            leader_sender.send_if_modified(|leader| std::mem::replace(leader, now) != now);
            if is_over {
                applied.close();
            }
            sender.send_if_modified(|old| {
                let is_new = *old != status;
                *old = status;
                is_new
            });
            if sender.is_closed() || is_over {
                return;
            }
            tokio::time::sleep(FOLLOW_EVERY).await;
        }
    });
    Followed { status, leader }
}

//~ Folder>NodeFolder witness>watermark vitals>critical_tasks looking>monitor_task set_unborn_aside>move_unused_log_aside panicked>classify_panic of_the_disk>is_io_error kept>stored wrong>problems Followed>StatusChannels follow>publish_status FOLLOW_EVERY>PUBLISH_INTERVAL AGES_EVERY>REFRESH_INTERVAL SILENT>RAFT_TASK_EXITED call_limit_ms>rpc_timeout_ms
