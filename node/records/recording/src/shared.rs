//! The state that the tasks of this crate share.

use std::{
    collections::BTreeMap,
    io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_archive::Archives;
use autoradio_cluster::{
    peer::{Lane, Peers},
    raft::RaftHandle,
    view::ViewHandle,
};
use autoradio_machine::{Identity, MountName, NodeId, UniqueId, hex_id};
use autoradio_placement::ClusterView;
use autoradio_proto::peer::{RecordingReply, RecordingRequest, recording_request::What};
use autoradio_runtime::supervisor::Supervisor;
use autoradio_stream::{logs::MountLogs, problems::Problems};
use tokio::{sync::Semaphore, task::spawn_blocking, time::timeout};

use crate::{
    disk::{Store, Summary},
    error::RecordingError,
    file_name::Day,
    locked::Locked,
    metrics::Metrics,
    rules::{
        retention::{ClockGuard, Retention, Retentions, SHORTENING_DELAY, Settings, identity_of},
        space,
    },
};

/// Limits the threads that a hanging disk can block.
const DISK_JOBS_MAX: usize = 8;
const DISK_TIMEOUT: Duration = Duration::from_secs(30);
/// A node whose write has taken this long reports that it cannot record. The next node then takes over while the mount
/// log still holds the unwritten audio.
pub(crate) const WRITE_STALL: Duration = Duration::from_secs(15);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout of a call that transfers audio or checks a whole file.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(30);

/// The handles that recording needs.
#[derive(Clone)]
pub struct Context {
    /// The node's data directory.
    pub data_dir: PathBuf,
    /// The replicated state.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// This node's mount logs.
    pub logs: MountLogs,
    /// The problems that `radioctl status` shows for this node.
    pub problems: Problems,
    /// The metrics of this crate.
    pub metrics: Arc<Metrics>,
    /// Runs the background tasks.
    pub supervisor: Supervisor,
}

/// The state of this node's disk and of its access to the archive.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Health {
    pub is_full: bool,
    pub has_write_failure: bool,
    pub writing_since: Option<Instant>,
    pub has_archive_failure: bool,
}

impl Health {
    pub(crate) fn can_record(self) -> bool {
        !self.is_full && !self.has_write_failure && self.writing_since.is_none_or(|it| it.elapsed() < WRITE_STALL)
    }
}

/// Another node's last response to the survey.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerState {
    pub can_record: bool,
    pub can_archive: bool,
    pub stamp: u64,
    /// For each mount and day, a digest of the node's files.
    pub mounts: Arc<BTreeMap<MountName, BTreeMap<Day, u64>>>,
}

pub(crate) struct Shared {
    pub ctx: Context,
    pub store: Arc<Store>,
    pub archives: Archives,
    pub health: Locked<Health>,
    pub summary: Locked<Arc<Summary>>,
    pub peer_states: Locked<BTreeMap<NodeId, PeerState>>,
    /// The settings and the identity of each recorded mount, and since when this process has seen them. Reassigned
    /// recordings change the identity, so they get the same delay as a shortened setting.
    pub settings_since: Locked<BTreeMap<MountName, (Settings, Identity, Instant)>>,
    clock_guard: Locked<ClockGuard>,
    pub started: Instant,
    disk_jobs: Arc<Semaphore>,
}

impl Shared {
    pub(crate) fn new(ctx: Context) -> Self {
        Self {
            store: Arc::new(Store::new(&ctx.data_dir, ctx.metrics.damaged_files.clone())),
            ctx,
            archives: Archives::default(),
            health: Locked::default(),
            summary: Locked::default(),
            peer_states: Locked::default(),
            settings_since: Locked::default(),
            clock_guard: Locked::default(),
            started: Instant::now(),
            disk_jobs: Arc::new(Semaphore::new(DISK_JOBS_MAX)),
        }
    }

    pub(crate) fn me(&self) -> NodeId {
        self.ctx.raft.node_id()
    }

    /// The cluster time, which one node's wrong clock does not affect.
    pub(crate) fn now_ms(&self) -> u64 {
        self.ctx.peers.keyring().time().now_ms()
    }

    /// The current time, and the guard that decides whether that time is reliable enough for deleting files.
    pub(crate) fn checked_time(&self) -> (u64, ClockGuard) {
        let (now_ms, uptime) = (self.now_ms(), self.started.elapsed());
        let guard = self.clock_guard.with(|guard| {
            guard.observe(now_ms, uptime);
            *guard
        });
        (now_ms, guard)
    }

    pub(crate) fn own_summary(&self) -> Arc<Summary> {
        self.summary.with(|summary| summary.clone())
    }

    pub(crate) fn peers(&self) -> BTreeMap<NodeId, PeerState> {
        self.peer_states.with(|states| states.clone())
    }

    /// Whether any mount is recorded, or any node is known to have recordings.
    pub(crate) fn is_in_use(&self) -> bool {
        !self.own_summary().is_empty()
            || self.peer_states.with(|states| states.values().any(|state| !state.mounts.is_empty()))
            || !Settings::of_recorded(&self.ctx.raft.catalog()).is_empty()
    }

    pub(crate) fn retention(&self, mount: &MountName) -> Retentions {
        let catalog = self.ctx.raft.catalog();
        let settings = Settings::lookup(&catalog, mount);
        let identity = identity_of(&catalog, mount);
        let is_confirmed = self.settings_since.with(|all| {
            all.get(mount).is_some_and(|known| {
                (known.0, &known.1) == (settings, &identity) && known.2.elapsed() >= SHORTENING_DELAY
            })
        });
        let mut retentions = Retentions::new(Retention { settings, is_confirmed, last_keep_s: 0 }, identity);
        let (summary, mut newest) = (self.own_summary(), BTreeMap::<&UniqueId, &u64>::new());
        // Later days replace earlier ones.
        newest.extend(summary.get(mount).into_iter().flatten().flat_map(|(_, day)| &day.last_keep_s));
        newest.into_iter().for_each(|(id, keep_s)| retentions.note_newest(*id, *keep_s));
        retentions
    }

    /// Measures the space that recordings may still use, and updates [`Health::is_full`]. Blocks.
    pub(crate) fn measure_room(&self) -> io::Result<u64> {
        let (available_bytes, disk_bytes) = self.store.space()?;
        let room_bytes = space::room_bytes(available_bytes, disk_bytes, self.ctx.raft.space().needed_bytes);
        self.health.with(|health| health.is_full = space::is_full(room_bytes, health.is_full));
        Ok(room_bytes)
    }

    /// Runs blocking work on another thread.
    pub(crate) async fn on_disk<R: Send + 'static, E: Into<RecordingError> + Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<R, E> + Send + 'static,
    ) -> Result<R, RecordingError> {
        let (store, jobs) = (self.store.clone(), self.disk_jobs.clone());
        let run = async move {
            let permit = jobs.acquire_owned().await.map_err(io::Error::other)?;
            let job = move || {
                let _permit = permit;
                work(&store)
            };
            spawn_blocking(job).await.map_err(io::Error::other)
        };
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "the disk does not respond");
        timeout(DISK_TIMEOUT, run).await.map_err(timed_out)??.map_err(Into::into)
    }

    pub(crate) async fn call(&self, node: NodeId, mount: &str, what: What) -> Result<RecordingReply, RecordingError> {
        let failed = |reason: String| RecordingError::Peer { node: node_name(&self.ctx.view.now(), node), reason };
        let base = if matches!(what, What::Read(_) | What::Verify(_)) { TRANSFER_TIMEOUT } else { CALL_TIMEOUT };
        let mut client = self.ctx.peers.client_on(node, Lane::Data).map_err(|error| failed(error.to_string()))?;
        let call = Box::pin(client.recording(RecordingRequest { mount: mount.to_owned(), what: Some(what) }));
        let reply = timeout(self.ctx.peers.request_timeout(node, base), call).await;
        let reply = reply.map_err(|_| failed("the request timed out".into()))?;
        let rejected = |status: tonic::Status| match status.code() {
            tonic::Code::Unimplemented => failed("it runs an earlier version; upgrade it".into()),
            _ => failed(status.message().to_owned()),
        };
        Ok(reply.map_err(rejected)?.into_inner())
    }
}

pub(crate) fn node_name(view: &ClusterView, node: NodeId) -> String {
    view.catalog.members.get(&node).map_or_else(|| hex_id(node), |member| member.name.clone())
}
