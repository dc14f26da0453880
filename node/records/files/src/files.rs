//! The handle for one kind of files, and the state that its tasks share.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    io,
    ops::RangeInclusive,
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use autoradio_archive::Archives;
use autoradio_machine::NodeId;
use autoradio_placement::{nodes::eligibility::is_alive, status::data_copies::FileCopies};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::{sync::Semaphore, task::spawn_blocking, time::timeout};

use crate::{
    Assembly, Bucket, Context, DataError, Extent, File, FormatError, Kind, Locked, Metrics, ObjectFiles, Part,
    data::leaving_nodes,
    disk::{Folder, Index, Summary},
    layout::{Day, Group},
    peers::PeerState,
    rules::{
        copies::{Holder, Stored},
        estimate::Estimate,
        holdings::{Holdings, stranded},
        space,
    },
};

/// Files with their contents.
type Fetched<K> = Vec<(<K as Kind>::File, Bytes)>;

/// Limits the threads that a hanging disk can block.
const DISK_JOBS_MAX: usize = 8;
const DISK_TIMEOUT: Duration = Duration::from_secs(30);
/// Users wait for listings of the archive, so these time out sooner than transfers.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);

/// The state of this node's disk and of its access to the archive.
#[derive(Clone, Copy, Debug, Default)]
pub struct Health {
    /// Whether the disk has no room for files.
    pub is_full: bool,
    /// Whether the last write of an open file failed.
    pub has_write_failure: bool,
    /// When the write that is in progress began.
    pub writing_since: Option<Instant>,
    /// Whether the last attempt to move files to the archive failed.
    pub has_archive_failure: bool,
}

impl Health {
    /// A node whose write has taken this long reports that it cannot store files. The next node then takes over a
    /// recording while the mount log still holds the unwritten audio.
    pub const WRITE_STALL: Duration = Duration::from_secs(15);

    /// Whether the disk has room, and accepts writes.
    #[must_use]
    pub fn can_store(self) -> bool {
        !self.is_full && !self.has_write_failure && self.writing_since.is_none_or(|it| it.elapsed() < Self::WRITE_STALL)
    }
}

/// The result of comparing this node's files with those of the other nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Count {
    pub holdings: Arc<Holdings>,
    /// Whether every day has been compared.
    pub is_complete: bool,
}

/// One kind of files in the whole cluster, as seen from one node.
pub struct Files<K: Kind> {
    /// The handles of the node.
    pub ctx: Context,
    /// This node's files.
    pub folder: Arc<Folder<K::File>>,
    /// The state of this node's disk. The writer of open files keeps its part up to date.
    pub health: Locked<Health>,
    pub(crate) metrics: Metrics,
    pub(crate) peer_states: Locked<BTreeMap<NodeId, PeerState>>,
    pub(crate) count: Locked<Count>,
    /// Whether the repair leaves surplus copies alone, because this node is about to be the only one.
    pub(crate) keeps_surplus: AtomicBool,
    estimate: Locked<Estimate>,
    index: Locked<Index<K::File>>,
    /// `None` until the folder has been listed.
    summary: Locked<Option<Arc<Summary<K::File>>>>,
    archives: Archives,
    disk_jobs: Arc<Semaphore>,
}

impl<K: Kind> Files<K> {
    /// Creates the handle. It does no IO.
    #[must_use]
    pub fn new(ctx: Context, metrics: Metrics) -> Self {
        Self {
            folder: Arc::new(Folder::new(ctx.data_dir.join(K::NAME), metrics.damaged_files.clone())),
            ctx,
            health: Locked::default(),
            metrics,
            peer_states: Locked::default(),
            count: Locked::default(),
            keeps_surplus: AtomicBool::new(false),
            estimate: Locked::default(),
            index: Locked::default(),
            summary: Locked::default(),
            archives: Archives::default(),
            disk_jobs: Arc::new(Semaphore::new(DISK_JOBS_MAX)),
        }
    }

    /// This node's id.
    pub fn me(&self) -> NodeId {
        self.ctx.raft.node_id()
    }

    /// The cluster time, which one node's wrong clock does not affect.
    pub fn now_ms(&self) -> u64 {
        self.ctx.clock.now_ms()
    }

    /// This node's files, as of a few seconds ago.
    pub fn summary(&self) -> Arc<Summary<K::File>> {
        self.summary.with(|summary| summary.clone()).unwrap_or_default()
    }

    pub(crate) fn has_summary(&self) -> bool {
        self.summary.with(|summary| summary.is_some())
    }

    /// Lists the folders that have changed.
    pub(crate) async fn refresh_summary(&self) -> Result<Arc<Summary<K::File>>, DataError> {
        // A concurrent call starts with an empty index, which is only slower.
        let mut index = self.index.with(std::mem::take);
        let (summary, index) =
            self.on_disk(move |folder| index.refresh(folder).map(|it| (Arc::new(it), index))).await?;
        self.index.with(|known| *known = index);
        self.summary.with(|known| *known = Some(summary.clone()));
        Ok(summary)
    }

    pub(crate) fn peers(&self) -> BTreeMap<NodeId, PeerState> {
        self.peer_states.with(|states| states.clone())
    }

    /// The members that take no new files, because they are leaving or their last response said so.
    pub fn unable_nodes(&self) -> BTreeSet<NodeId> {
        let unable = self.peers().into_iter().filter(|(_, peer)| !peer.can_store).map(|(node, _)| node);
        unable.chain(leaving_nodes(&self.ctx.raft)).collect()
    }

    /// This node, and the members that have files of the group or have not been surveyed yet.
    pub fn likely_holders(&self, group: &Group) -> Vec<Holder> {
        let (peers, catalog) = (self.peers(), self.ctx.raft.catalog());
        let has_files = |node: &NodeId| peers.get(node).is_none_or(|peer| peer.groups.contains_key(group));
        catalog.members.keys().copied().filter(has_files).map(Holder::Node).collect()
    }

    /// The reachable nodes that have files of a group and a day, each with a digest of those files.
    pub fn holders_of(&self, group: &Group, day: Day) -> Vec<(NodeId, u64)> {
        let view = self.ctx.view.now();
        let own = self.summary().get(group).and_then(|days| Some((view.me, days.get(&day)?.digest)));
        self.peer_states.with(|states| {
            let reachable = states.iter().filter(|(node, _)| is_alive(&view, **node));
            let others = reachable.filter_map(|(node, peer)| Some((*node, *peer.groups.get(group)?.get(&day)?)));
            own.into_iter().chain(others).collect()
        })
    }

    /// A number that changes when a reachable node gains or loses a file, or when a node with files comes or goes.
    pub fn reachable_digest(&self) -> u64 {
        let (view, mut hasher) = (self.ctx.view.now(), DefaultHasher::new());
        self.summary().values().flat_map(BTreeMap::values).for_each(|day| day.digest.hash(&mut hasher));
        for (_, peer) in self.peers().into_iter().filter(|(node, _)| is_alive(&view, *node)) {
            peer.groups.values().flat_map(BTreeMap::values).for_each(|digest| digest.hash(&mut hasher));
        }
        hasher.finish()
    }

    /// The groups and days of which another reachable node has files.
    pub(crate) fn days_elsewhere(&self) -> BTreeSet<(Group, Day)> {
        let (view, mut all) = (self.ctx.view.now(), BTreeSet::new());
        for (_, peer) in self.peers().into_iter().filter(|(node, _)| is_alive(&view, *node)) {
            for (group, days) in peer.groups.iter() {
                all.extend(days.keys().map(|day| (group.clone(), *day)));
            }
        }
        all
    }

    /// Brings [`Self::holders_of`] up to date.
    pub async fn refresh_holders(&self) -> Result<(), DataError> {
        self.refresh_summary().await?;
        self.survey().await;
        Ok(())
    }

    /// The name of a reachable node that has never reported its files.
    pub fn unsurveyed_node(&self) -> Option<String> {
        let (peers, view) = (self.peers(), self.ctx.view.now());
        let mut others = view.catalog.members.keys().copied().filter(|node| *node != view.me && is_alive(&view, *node));
        let node = others.find(|node| peers.get(node).is_none_or(|peer| !peer.has_responded))?;
        Some(crate::node_name(&view, node))
    }

    /// Fails if this node's disk takes no more files.
    pub(crate) fn check_room(&self) -> Result<(), DataError> {
        let fix = "free some space or add nodes, and run the command again";
        match self.health.with(|health| health.is_full) {
            true => Err(DataError::Blocked(format!("this node has no room for more {}; {fix}", K::NAME))),
            false => Ok(()),
        }
    }

    /// Whether every reachable node has been surveyed.
    pub fn has_surveyed_all(&self) -> bool {
        let (peers, view) = (self.peers(), self.ctx.view.now());
        view.catalog.members.keys().all(|node| *node == view.me || peers.contains_key(node) || !is_alive(&view, *node))
    }

    /// The longest earlier retention time of a group that another node still applies. This node may have missed it.
    pub fn held_elsewhere_s(&self, group: &Group) -> u64 {
        let view = self.ctx.view.now();
        self.peer_states.with(|states| {
            let reachable = states.iter().filter(|(node, _)| is_alive(&view, **node));
            reachable.filter_map(|(_, peer)| peer.previous_keep_s.get(group.as_str()).copied()).max().unwrap_or(0)
        })
    }

    /// The groups that are being written, or have files on any node.
    pub fn groups(&self) -> BTreeSet<Group> {
        let mut groups = K::written_groups(self);
        groups.extend(self.summary().keys().cloned());
        self.peers().values().for_each(|peer| groups.extend(peer.groups.keys().cloned()));
        groups
    }

    /// Whether any group is being written, or any node is known to have files.
    pub(crate) fn is_in_use(&self) -> bool {
        !self.summary().is_empty()
            || self.peer_states.with(|states| states.values().any(|state| !state.groups.is_empty()))
            || !K::written_groups(self).is_empty()
    }

    /// Whether a member may have files whose copies this node knows nothing about.
    pub(crate) fn is_uncounted(&self, node: NodeId) -> bool {
        let view = self.ctx.view.now();
        match self.peers().get(&node).filter(|peer| peer.has_responded) {
            Some(peer) => !peer.is_counted && !peer.groups.is_empty(),
            None if node == view.me => !self.count.with(|count| count.is_complete) && !self.summary().is_empty(),
            None => view.catalog.members.get(&node).is_some_and(|it| !it.client_urls.is_empty()) && self.is_in_use(),
        }
    }

    /// This kind's part of the load report. `None` if this node knows of no files.
    pub fn copies(&self) -> Option<FileCopies> {
        let (view, count, peers) = (self.ctx.view.now(), self.count.with(|count| count.clone()), self.peers());
        let is_counted = !view.catalog.members.keys().any(|node| self.is_uncounted(*node));
        if is_counted && self.summary().is_empty() && peers.values().all(|peer| peer.groups.is_empty()) {
            return None;
        }
        let is_reachable = |node| view.catalog.members.contains_key(&node) && is_alive(&view, node);
        let sole_bytes = count.holdings.lacking_bytes(1, is_reachable);
        let absent =
            peers.iter().filter(|(node, _)| !is_reachable(**node)).map(|(node, peer)| (*node, &*peer.holdings));
        Some(FileCopies {
            is_counted,
            sole_bytes,
            unreachable_bytes: stranded(absent, is_reachable).bytes,
            repair_s: self.estimate.with(|estimate| estimate.update(sole_bytes, self.ctx.raft.now_ms())),
        })
    }

    /// Measures the space that files may still use, and updates [`Health::is_full`]. Blocks.
    pub fn measure_room(&self) -> io::Result<u64> {
        let (available_bytes, disk_bytes) = self.folder.space()?;
        let room_bytes = space::room_bytes(available_bytes, disk_bytes, self.ctx.raft.space().needed_bytes);
        self.health.with(|health| health.is_full = space::is_full(room_bytes, health.is_full));
        self.metrics.room_bytes.set(i64::try_from(room_bytes).unwrap_or(i64::MAX));
        Ok(room_bytes)
    }

    /// Runs blocking work on another thread.
    pub async fn on_disk<R: Send + 'static, E: Into<DataError> + Send + 'static>(
        &self,
        work: impl FnOnce(&Folder<K::File>) -> Result<R, E> + Send + 'static,
    ) -> Result<R, DataError> {
        let (folder, jobs) = (self.folder.clone(), self.disk_jobs.clone());
        let run = async move {
            let permit = jobs.acquire_owned().await.map_err(io::Error::other)?;
            let job = move || {
                let _permit = permit;
                work(&folder)
            };
            spawn_blocking(job).await.map_err(io::Error::other)
        };
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "the disk does not respond");
        timeout(DISK_TIMEOUT, run).await.map_err(timed_out)??.map_err(Into::into)
    }

    /// Returns `None` if the cluster has no archive.
    pub async fn archive(&self) -> Result<Option<Bucket>, DataError> {
        let settings = self.ctx.raft.settings();
        let Some(archive) = &settings.archive else { return Ok(None) };
        let client = self.archives.get(archive).await.map_err(|error| DataError::Store(error.to_string()))?;
        Ok(Some(Bucket { client, setting: "archive" }))
    }

    /// Like [`Self::archive`], for uploads and deletions. Also returns `None` if the cluster may only read the archive.
    pub async fn writable_archive(&self) -> Result<Option<Bucket>, DataError> {
        if self.ctx.raft.settings().trial { Ok(None) } else { self.archive().await }
    }

    /// The files of one holder that start on some days.
    pub fn list<'a>(
        &'a self,
        holder: Holder,
        group: &'a Group,
        days: RangeInclusive<Day>,
    ) -> BoxFuture<'a, Result<Vec<Stored<K::File>>, DataError>> {
        Box::pin(async move {
            let files = match holder {
                Holder::Archive => match self.archive().await? {
                    Some(archive) => {
                        let listed = timeout(LIST_TIMEOUT, ObjectFiles::<K>::new(&archive).files(group, days)).await;
                        let reason = "the archive does not respond; check the setting archive-endpoint";
                        listed.map_err(|_| DataError::Store(reason.into()))??
                    }
                    None => Vec::new(),
                },
                Holder::Node(node) if node == self.me() => {
                    let group = group.clone();
                    self.on_disk(move |folder| folder.list(&group, days, usize::MAX)).await?.0
                }
                Holder::Node(node) => self.list_on_peer(node, group, days).await?,
            };
            Ok(files.into_iter().map(|file| Stored { holder, file }).collect())
        })
    }

    /// Reads the start of a part of a file. The archive always returns the whole file, which is checked.
    pub async fn read(&self, group: &Group, stored: Stored<K::File>, part: Part) -> Result<Bytes, DataError> {
        let Stored { holder, file } = stored;
        match holder {
            Holder::Archive => {
                let cleared = || DataError::Store("the archive setting was cleared".into());
                let data = ObjectFiles::<K>::new(&self.archive().await?.ok_or_else(cleared)?).get(group, &file).await?;
                self.on_disk(move |_| file.verify(&data).map(|()| data)).await
            }
            Holder::Node(node) if node == self.me() => {
                let group = group.clone();
                self.on_disk(move |folder| folder.read(&group, &file, |file, handle| file.read(handle, part))).await
            }
            Holder::Node(node) => self.read_on_peer(node, group, file, part).await,
        }
    }

    /// Copies some units of a file into memory, as finished files.
    pub(crate) fn fetch<'a>(
        &'a self,
        group: &'a Group,
        stored: Stored<K::File>,
        part: Extent,
    ) -> BoxFuture<'a, Result<Fetched<K>, DataError>> {
        Box::pin(async move {
            let (Stored { holder, file }, Extent { mut first, last, .. }) = (stored, part);
            if part == file.extent() && !file.is_open() {
                if holder == Holder::Archive {
                    return Ok(vec![(file, self.read(group, stored, Part { first, last, from_ms: 0 }).await?)]);
                } else if holder == Holder::Node(self.me()) {
                    let group = group.clone();
                    return Ok(vec![(file, self.on_disk(move |folder| folder.verify(&group, &file)).await?)]);
                }
            }
            let mut assembly = <K::File as File>::Assembly::new(&file, first, last);
            while first <= last {
                let data = self.read(group, stored, Part { first, last, from_ms: 0 }).await?;
                let reached;
                (reached, assembly) = self.on_disk(move |_| assembly.push(&data).map(|it| (it, assembly))).await?;
                first = reached.filter(|reached| *reached >= first).ok_or(FormatError::Damaged)? + 1;
            }
            Ok(assembly.finish())
        })
    }

    /// Stores a finished file on this node.
    pub(crate) async fn put(&self, group: &Group, file: K::File, data: Bytes) -> Result<(), DataError> {
        let group = group.clone();
        self.on_disk(move |folder| folder.put(&group, &file, &data)).await?;
        self.metrics.copied_bytes.inc_by(file.bytes());
        Ok(())
    }
}
