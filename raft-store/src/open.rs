//! Startup: opens a node's identity, log and newest snapshot, configures openraft, and publishes its status.

use std::{io, path::Path, sync::Arc, thread::JoinHandle, time::Duration};

use autoradio_machine::{NodeId, SnapshotError};
use autoradio_runtime::watched::WatchExt;
use openraft::{Config, SnapshotPolicy, StepDownPolicy};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use crate::{
    Disk, Files, Identity, Observer, Options, RaftStatus, StoreError,
    applied::AppliedIndex,
    critical_tasks::CriticalTasks,
    disk_space::SpaceMonitor,
    files,
    folder_files::FolderFiles,
    identity,
    journal_over_sled::SledDisk,
    log::LogStore,
    metrics::{MetricsWatch, RoleWatch},
    network, quarantine,
    quorum::Quorum,
    rollback::{self, Rollback},
    sled_folder::to_store_error,
    snapshot::{SnapshotState, Snapshots, StoredSnapshot},
    state::StateMachine,
    types::Raft,
    version_too_old::VersionGuard,
    watermark::Watermark,
};

/// Maximum number of entries in one append. The follower syncs them together.
const PAYLOAD_ENTRIES_MAX: u64 = 128;
/// openraft's election timeout, which is also its leader lease. Ours are in `quorum.rs`. This one only decides after how
/// long without a write the next write must first confirm the leadership.
const OPENRAFT_LEASE_MS: u64 = 24 * 60 * 60 * 1000;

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
pub(crate) struct NodeFolder {
    pub(crate) storage: Storage,
    pub(crate) watermark: Watermark,
    pub(crate) space: SpaceMonitor,
    pub(crate) rollback: Option<Rollback>,
    /// The critical tasks, with the thread that monitors disk space already registered.
    pub(crate) critical_tasks: CriticalTasks,
    /// The flusher thread. Join it after dropping the storage.
    pub(crate) flusher: JoinHandle<()>,
}

/// Opens the folder and checks its identity, or initializes a new folder. Blocks.
pub(crate) fn folder(options: &Options, identity: &Identity) -> Result<NodeFolder, StoreError> {
    let dir = &options.dir;
    let io_error = |source| StoreError::Io { what: format!("creating {}", dir.display()), source };
    files::create_private_folder(dir).map_err(io_error)?;
    let found = identity::load_for(dir, identity)?;
    if let Some(Identity { cluster_id, node_id }) = found.clone().filter(|found| found != identity) {
        return Err(StoreError::Foreign { dir: dir.clone(), node_id, cluster_id });
    }
    let new = found.is_none();
    if new {
        move_unused_log_aside(dir)?;
    }
    let open_log = |new| SledDisk::open(&dir.join("log"), new);
    let (disk, flusher) = match rollback::set_diverged_store_aside(dir, || open_log(true))? {
        Some(empty) => empty,
        None => open_log(new)?,
    };
    let opening = |what: &str| {
        let what = format!("opening {what} in {}", dir.display());
        move |source| StoreError::Io { what, source }
    };
    let watermark = Watermark::open(&dir.join("witness")).map_err(opening("the log's watermark file"))?;
    let files = FolderFiles::open(dir.join("snapshots")).map_err(opening("the snapshots"))?;
    let critical_tasks = CriticalTasks::default();
    let monitor_task = critical_tasks.register("the thread that monitors disk space");
    let space = SpaceMonitor::start(dir.clone(), options.space_reserve_bytes, monitor_task)
        .map_err(opening("the file system statistics"))?;
    if new {
        // Write the identity last, so that a folder with an identity is always complete.
        identity::write(dir, identity)?;
        dir.parent().map_or(Ok(()), files::sync_folder).map_err(io_error)?;
        quarantine::clear(dir).map_err(io_error)?;
    }
    let storage = Storage { disk: Arc::new(disk), files: Arc::new(files) };
    let rollback = rollback::read(dir).map_err(opening("the record of a rollback"))?;
    Ok(NodeFolder { storage, watermark, space, rollback, critical_tasks, flusher })
}

/// Renames a log whose folder has no identity file. Such a log comes from an interrupted initialization and holds no
/// acknowledged data, but it is kept to be safe.
fn move_unused_log_aside(dir: &Path) -> Result<(), StoreError> {
    let log = dir.join("log");
    if !log.exists() {
        return Ok(());
    }
    let unborn = (0..).map(|n| dir.join(format!("log.unborn-{n}"))).find(|path| !path.exists());
    let unborn = unborn.unwrap_or_else(|| dir.join("log.unborn"));
    tracing::warn!(dir = %unborn.display(), "moving aside an unused log that an interrupted initialization left behind");
    std::fs::rename(&log, &unborn)
        .map_err(|source| StoreError::Io { what: format!("moving {} aside", log.display()), source })
}

/// Converts a panic in sled to a `StoreError`. sled panics on unexpected corruption and on some IO errors.
pub(crate) fn classify_panic(dir: &Path, panic: &str) -> StoreError {
    let is_io_error = ["os error", "Os {", "No space left", "StorageFull", "Input/output error"]
        .iter()
        .any(|sign| panic.contains(sign));
    if is_io_error {
        StoreError::Io { what: format!("opening {}", dir.display()), source: io::Error::other(panic.to_owned()) }
    } else {
        StoreError::Damaged { dir: dir.to_owned(), reason: panic.to_owned() }
    }
}

/// Opens the log and the snapshots, and verifies the whole log. May block on disk IO.
pub(crate) fn logs(
    dir: &Path,
    storage: Storage,
    watermark: Option<Watermark>,
    node_id: NodeId,
) -> Result<(LogStore, Snapshots), StoreError> {
    let (log, snapshots) = (LogStore::new(storage.disk, watermark, node_id), Snapshots::new(storage.files));
    log.check().map_err(|error| to_store_error(dir, error))?;
    Ok((log, snapshots))
}

/// Restores the state machine from the newest readable snapshot. There must be no gap between that snapshot and the
/// first log entry. May block on disk IO.
pub(crate) fn state(
    dir: &Path,
    log: &LogStore,
    snapshots: &Snapshots,
    observer: Arc<dyn Observer>,
    outdated: VersionGuard,
) -> Result<StateMachine, StoreError> {
    let (stored, problems) = snapshots.newest()?;
    for reason in &problems {
        tracing::warn!(%reason, "a snapshot cannot be read");
    }
    let purged = log.purged().map_err(|error| to_store_error(dir, error))?;
    let covered = stored.as_ref().and_then(|k| k.meta.last_log_id).map_or(0, |id| id.index);
    if let Some(purged) = purged.filter(|id| id.index > covered) {
        let problems = if problems.is_empty() { "no snapshot exists".into() } else { problems.join("; ") };
        let reason = format!("no readable snapshot covers the entries that were deleted from the log ({problems})");
        let (dir, asked) = (dir.to_owned(), "not attempted".into());
        return Err(StoreError::SnapshotLost { dir, reason, at_least: purged.index, asked });
    }
    let reading = |source| StoreError::Io { what: format!("reading the snapshot in {}", dir.display()), source };
    let snapshot_format = stored.as_ref().map(StoredSnapshot::state_format).transpose().map_err(reading)?;
    log.find_first_release(snapshot_format).map_err(|error| to_store_error(dir, error))?;
    let machine = |stored: StoredSnapshot| {
        let SnapshotState { meta, machine } = snapshots.load(stored).map_err(|error| match error {
            SnapshotError::Io(source) => reading(source),
            SnapshotError::Newer { found, known } => StoreError::Newer { dir: dir.to_owned(), found, known },
            error @ SnapshotError::Damaged(_) => StoreError::Damaged { dir: dir.to_owned(), reason: error.to_string() },
        })?;
        Ok((meta, machine))
    };
    let state = StateMachine::new(stored.map(machine).transpose()?, snapshots.clone(), observer, log.clone(), outdated);
    log.follow_level_of(state.machine());
    Ok(state)
}

/// Builds openraft's configuration. openraft uses `heartbeat_interval` as its RPC timeout, so that field is set to our
/// longest timeout. openraft neither sends heartbeats nor changes the leader on its own: `leader_heartbeat.rs`,
/// `election.rs` and `handover.rs` do that.
pub(crate) fn config(options: &Options, identity: &Identity) -> Config {
    let rpc_timeout_ms = u64::try_from(network::RPC_TIMEOUT_MAX.as_millis()).unwrap_or(u64::MAX / 4);
    Config {
        cluster_name: format!("{:x}", identity.cluster_id),
        heartbeat_interval: rpc_timeout_ms,
        election_timeout_min: OPENRAFT_LEASE_MS - 1,
        election_timeout_max: OPENRAFT_LEASE_MS,
        enable_tick: false,
        enable_heartbeat: false,
        enable_elect: false,
        // `rollback.rs` keeps such a follower from voting until it has caught up.
        allow_log_reversion: Some(true),
        enable_leader_restore: Some(false),
        removed_leader_step_down: StepDownPolicy::Never,
        install_snapshot_timeout: rpc_timeout_ms,
        max_payload_entries: PAYLOAD_ENTRIES_MAX,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(options.snapshot_every_entries),
        max_in_snapshot_log_to_keep: options.keep_entries,
        ..Config::default()
    }
}

/// One channel for the whole status, and one for only the leader's id. With the second channel, a task that waits for a
/// new leader does not wake for every entry.
pub(crate) struct StatusChannels {
    pub(crate) status: watch::Receiver<RaftStatus>,
    pub(crate) leader: watch::Receiver<Option<NodeId>>,
}

/// The minimum time between status updates. A single entry changes the status several times, and many tasks watch it.
const PUBLISH_INTERVAL: Duration = Duration::from_millis(5);
/// After this many updates in a row, further ones wait for [`BUSY_PUBLISH_INTERVAL`] unless a role changes. Publishing
/// every few entries would take a tenth of the CPU time of a run of writes.
const BUSY_UPDATES: u32 = 8;
const BUSY_PUBLISH_INTERVAL: Duration = Duration::from_millis(50);
/// How often the status is recomputed without a leader, because openraft does not report that a leader is back.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);
/// How often the status is recomputed in a single-node cluster, where leadership cannot expire.
const ALONE_EVERY: Duration = Duration::from_secs(5);

/// The fatal error to publish if openraft's task panicked or was dropped without reporting an error.
const RAFT_TASK_EXITED: &str = "the Raft task exited without reporting an error";

/// Spawns a task that publishes openraft's metrics as a [`RaftStatus`] for as long as there are receivers. The final
/// status always has a fatal error. Otherwise a node whose Raft task or critical task died would look like a leader
/// forever.
pub(crate) fn publish_status(
    raft: &Raft,
    applied: AppliedIndex,
    quorum: Quorum,
    critical_tasks: CriticalTasks,
) -> StatusChannels {
    let (mut metrics, mut roles) = (MetricsWatch::of(raft), RoleWatch::of(raft));
    let first = RaftStatus::from_metrics(&metrics.latest(), &quorum);
    let (leader_sender, leader) = watch::channel(first.leader);
    let (sender, status) = watch::channel(first);
    tokio::spawn(async move {
        let mut lost = std::pin::pin!(critical_tasks.wait_for_failure());
        let mut updates_in_a_row = 0u32;
        loop {
            let waiting_since = Instant::now();
            let period = sender.with_value(|status| match status.leader {
                _ if status.leads_alone() => ALONE_EVERY,
                Some(_) => quorum.time_until_leader_loss(status).max(REFRESH_INTERVAL),
                None => REFRESH_INTERVAL,
            });
            let (has_changed, ended) = tokio::select! {
                changed = timeout(period, metrics.changed()) => {
                    (changed.is_ok(), matches!(changed, Ok(Err(_))).then(|| RAFT_TASK_EXITED.to_owned()))
                }
                reason = &mut lost => (true, Some(reason)),
            };
            let mut status = RaftStatus::from_metrics(&metrics.latest(), &quorum);
            if let Some(reason) = ended {
                status.mark_stopped(reason);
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
            let is_in_a_row = waiting_since.elapsed() < PUBLISH_INTERVAL;
            updates_in_a_row = if is_in_a_row { updates_in_a_row.saturating_add(1) } else { 0 };
            if has_changed {
                tokio::time::sleep(PUBLISH_INTERVAL).await;
            }
            if updates_in_a_row >= BUSY_UPDATES && timeout(BUSY_PUBLISH_INTERVAL, roles.changed()).await.is_ok() {
                updates_in_a_row = 0;
            }
        }
    });
    StatusChannels { status, leader }
}
