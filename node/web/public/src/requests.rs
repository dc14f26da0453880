//! Runs listeners' searches, and stores their requests.
//!
//! Anybody can call both. A node therefore runs one search at a time, and one request at a time for each mount.

use std::{
    collections::BTreeMap,
    fmt::Display,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use autoradio_access::Anonymizer;
use autoradio_cluster::raft::RaftError;
use autoradio_machine::{
    Catalog, Command, Machine, MountName, Response,
    library::{LibraryWrite, PlaylistName, QueueEdits, TrackId},
};
use autoradio_runtime::connection_limits::{FairLimiter, FairPermit, NetworkPrefix};
use autoradio_timetable::cached_time_zone;
use bytes::Bytes;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep_until, timeout},
};

use crate::{
    Context,
    rules::requests::{
        Refusal, due_playlists,
        index::SongIndex,
        is_enabled,
        limits::{Candidate, Playback},
        listing::{ListQuery, Listing, Urls},
    },
};

/// The most searches and requests that wait or run on a node.
const CALLS_MAX: usize = 64;
/// The most lists without pages that a node is sending. Each can take megabytes.
const PLAIN_LISTS_MAX: usize = 16;
/// The longest time for a search or a request, including its wait.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The size of all indexes together. A song takes about 200 bytes, and a library has at most 200,000.
const INDEXED_SONGS_MAX: usize = 250_000;
/// A mount's playout is polled at most this often, however many requests are refused.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Each conflict means that another request or edit was stored, and the list is soon full.
const ATTEMPTS_MAX: usize = 16;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The reason is only logged, because it may name nodes or paths.
fn failed(mount: &MountName, reason: &dyn Display) -> Refusal {
    tracing::debug!(%mount, %reason, "cannot serve a listener's song search or request");
    Refusal::Failed
}

/// A response body that holds its permit until it has been sent.
struct LimitedBody {
    json: Vec<u8>,
    _permit: Option<FairPermit>,
}

impl AsRef<[u8]> for LimitedBody {
    fn as_ref(&self) -> &[u8] {
        &self.json
    }
}

/// The last poll of a mount's playout.
#[derive(Default)]
struct PlaybackCache {
    playback: Option<Playback>,
    next_poll: Option<Instant>,
}

impl PlaybackCache {
    async fn get(&mut self, context: &Context, mount: &MountName) -> Result<&Playback, Refusal> {
        if self.next_poll.is_some_and(|at| at <= Instant::now()) {
            self.playback = None;
        }
        let playback = match self.playback.take() {
            Some(playback) => playback,
            None => self.poll(context, mount).await?,
        };
        Ok(self.playback.insert(playback))
    }

    async fn poll(&mut self, context: &Context, mount: &MountName) -> Result<Playback, Refusal> {
        // A poll also counts if it fails, or if its client disconnects.
        if let Some(at) = self.next_poll {
            sleep_until(at).await;
        }
        self.next_poll = Some(Instant::now() + POLL_INTERVAL);
        let queue = context.playout.queue(mount).await.map_err(|error| failed(mount, &error))?;
        self.next_poll = Some(Instant::now() + POLL_INTERVAL);
        let current = queue.reply.current.filter(|_| queue.reply.is_on_air).and_then(|entry| entry.track.parse().ok());
        Ok(Playback { current, granted: queue.granted, ages_ms: queue.recent })
    }
}

type Indexes = BTreeMap<MountName, SongIndex>;

/// The searches and requests of one node.
pub(crate) struct Requests {
    context: Context,
    anonymizer: Anonymizer,
    calls: FairLimiter,
    plain_lists: FairLimiter,
    /// Held by the one blocking thread that builds or searches an index.
    indexes: Arc<tokio::sync::Mutex<Indexes>>,
    /// A mount's lock is held during a request, so that a burst of requests causes no burst of writes.
    playbacks: Mutex<BTreeMap<MountName, Arc<tokio::sync::Mutex<PlaybackCache>>>>,
}

impl Requests {
    pub(crate) fn new(context: Context) -> Self {
        Self {
            anonymizer: context.access.anonymizer(),
            context,
            calls: FairLimiter::new(CALLS_MAX),
            plain_lists: FairLimiter::new(PLAIN_LISTS_MAX),
            indexes: Arc::default(),
            playbacks: Mutex::default(),
        }
    }

    /// Returns the list as JSON, and the number of songs that match. `mount` is the one that has the playlists.
    pub(crate) async fn list(
        &self,
        mount: &MountName,
        ip: IpAddr,
        query: ListQuery,
        urls: Urls,
    ) -> Result<(Bytes, usize), Refusal> {
        let (catalog, due) = self.due_playlists(mount)?;
        let _call = self.calls.acquire(ip).map_err(|_| Refusal::Busy)?;
        let permit = (!query.has_pages()).then(|| self.plain_lists.acquire(ip)).transpose();
        let permit = permit.map_err(|_| Refusal::Busy)?;
        let search = self.with_index(catalog, mount, due, move |index| query.render(index, &urls));
        let rendered = timeout(TIMEOUT, search).await.map_err(|_| Refusal::Busy)??;
        let Listing { json, total } = rendered.map_err(|error| failed(mount, &error))?;
        Ok((Bytes::from_owner(LimitedBody { json, _permit: permit }), total))
    }

    /// Adds a request to the mount's queue.
    pub(crate) async fn submit(&self, mount: &MountName, ip: IpAddr, song: &str) -> Result<(), Refusal> {
        let (catalog, due) = self.due_playlists(mount)?;
        if due.is_empty() {
            return Err(Refusal::Closed);
        }
        let track: TrackId = song.parse().map_err(|_| Refusal::UnknownSong)?;
        // The index may still have a track that was just deleted.
        if !catalog.library.tracks.get(&track).is_some_and(|track| track.is_usable_by(Some(mount))) {
            return Err(Refusal::UnknownSong);
        }
        let _call = self.calls.acquire(ip).map_err(|_| Refusal::Busy)?;
        let submit = async {
            let requests = catalog.library.queues.get(mount).into_iter().flat_map(|edits| &edits.listener_requests);
            let requested: Vec<_> = requests.map(|request| request.track).collect();
            let has_us_limits =
                due.iter().any(|name| catalog.library.playlists.get(name).is_some_and(|it| it.us_limits));
            let look_up = move |index: &SongIndex| {
                (index.repeat_ms(track), requested.into_iter().filter(|id| index.repeat_ms(*id).is_none()).collect())
            };
            let (repeat_ms, paused) = self.with_index(catalog, mount, due, look_up).await?;
            let repeat_ms = repeat_ms.ok_or(Refusal::UnknownSong)?;
            if !self.context.raft.has_majority() {
                return Err(Refusal::NoMajority);
            }
            let cache = self.playback_of(mount);
            let mut cache = cache.lock().await;
            let candidate =
                Candidate { track, repeat_ms, has_us_limits, listener: self.listener_hash(mount, ip)?, paused };
            self.store(mount, candidate, &mut cache).await
        };
        timeout(TIMEOUT, submit).await.map_err(|error| failed(mount, &error))?
    }

    fn due_playlists(&self, mount: &MountName) -> Result<(Catalog, Vec<PlaylistName>), Refusal> {
        let catalog = self.context.raft.catalog();
        if !is_enabled(&catalog, mount) {
            return Err(Refusal::Off);
        }
        // The status reports an unknown time zone.
        let zone = cached_time_zone(&self.context.raft.settings().zone()).ok();
        let due = due_playlists(&catalog, mount, zone.as_ref(), self.context.now_ms());
        Ok((catalog, due))
    }

    /// Runs `work` on a blocking thread. The thread keeps the lock, even if the client disconnects.
    async fn with_index<T: Send + 'static>(
        &self,
        catalog: Catalog,
        mount: &MountName,
        due: Vec<PlaylistName>,
        work: impl FnOnce(&SongIndex) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let mut indexes = self.indexes.clone().lock_owned().await;
        let (name, now_ms) = (mount.clone(), self.context.now_ms());
        let run = move || {
            let known = indexes.remove(&name).filter(|index| index.is_current(&catalog.library, &due, now_ms));
            let index = known.unwrap_or_else(|| {
                let index = SongIndex::build(&catalog.library, &name, due, now_ms);
                indexes.retain(|name, _| catalog.mounts.contains_key(name));
                if indexes.values().map(SongIndex::song_count).sum::<usize>() + index.song_count() > INDEXED_SONGS_MAX {
                    indexes.clear();
                }
                index
            });
            work(indexes.entry(name).or_insert(index))
        };
        spawn_blocking(run).await.map_err(|error| failed(mount, &error))
    }

    fn playback_of(&self, mount: &MountName) -> Arc<tokio::sync::Mutex<PlaybackCache>> {
        let (catalog, mut playbacks) = (self.context.raft.catalog(), lock(&self.playbacks));
        if !playbacks.contains_key(mount) {
            playbacks.retain(|name, _| catalog.mounts.contains_key(name));
        }
        playbacks.entry(mount.clone()).or_default().clone()
    }

    /// Hashes the client's network with the history's key, which all nodes share. The mount is hashed too, so that the
    /// result matches neither the history nor another mount's list.
    fn listener_hash(&self, mount: &MountName, ip: IpAddr) -> Result<u64, Refusal> {
        let text = format!("{} {mount}", NetworkPrefix::home(ip));
        let hashed = self.anonymizer.hash(Ipv4Addr::UNSPECIFIED.into(), &text, self.context.now_ms());
        hashed.map(|it| it.hash).ok_or_else(|| failed(mount, &"the node has just started, and has no hash key"))
    }

    /// The write fails if the queue has changed since it was read, and the request is then judged again.
    async fn store(&self, mount: &MountName, candidate: Candidate, cache: &mut PlaybackCache) -> Result<(), Refusal> {
        let raft = &self.context.raft;
        for _ in 0..ATTEMPTS_MAX {
            let catalog = raft.read(Machine::catalog);
            let mut edits = catalog.library.queues.get(mount).map(|it| QueueEdits::clone(it)).unwrap_or_default();
            candidate.check_interval(&edits.listener_requests, self.context.now_ms())?;
            let playback = cache.get(&self.context, mount).await?;
            let (waiting, now_ms) = (std::mem::take(&mut edits.listener_requests), self.context.now_ms());
            edits.listener_requests = candidate.add_to(&waiting, playback, now_ms)?;
            candidate.check_us_limits(&catalog.library, &waiting, playback, now_ms)?;
            let write = LibraryWrite::new(Some(mount.clone()), catalog.revision).queue(mount, Some(&edits));
            // The command names no caller, so it adds nothing to the audit log.
            match raft.propose(Command::Library(write)).await {
                Ok(proposed) if matches!(proposed.response, Response::Txn { succeeded: true, .. }) => return Ok(()),
                Ok(_) => {}
                Err(RaftError::NoLeader) => return Err(Refusal::NoMajority),
                Err(error) => return Err(failed(mount, &error)),
            }
        }
        Err(Refusal::Busy)
    }
}
