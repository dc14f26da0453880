//! Serves HLS playlists and segments from recordings (`--rewind`). The caller has applied the mount's access rules.

use std::{
    collections::{BTreeMap, VecDeque},
    net::IpAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use autoradio_icy::response_heads::RefusalReason;
use autoradio_machine::{Mount, MountName};
use autoradio_media::hls::{
    Segment,
    playlist::{self, Entry},
};
use autoradio_placement::mounts::aac_sibling::is_sibling;
use autoradio_recording::{RecordedMark, RecordingError, Recordings};
use autoradio_runtime::{aligned, connection_limits::LogThrottle};
use bytes::Bytes;
use tokio::{
    sync::{OnceCell, Semaphore},
    time::{Instant, timeout},
};
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::{
    rules::{Budgets, Timeline},
    siblings::segment_source,
};
use crate::context::Context;

/// A mount's list of recorded segments is read at most once in this interval, regardless of the request rate.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// How often unused lists, segments and budgets are dropped.
const SWEEP_INTERVAL: Duration = Duration::from_secs(30);
/// The timeout for reading from the recordings, including the wait for a permit. hls.js gives up after 10 s.
const READ_TIMEOUT: Duration = Duration::from_secs(8);
/// The maximum number of segments that are read from the recordings at once.
const READS_MAX: usize = 8;
/// A video segment counts as this many reads, both for [`READS_MAX`] and for the client's budget.
const READS_PER_VIDEO_SEGMENT: u32 = 4;
/// The maximum size of the cached segments. One video segment at the highest bit rate fits.
const CACHE_BYTES_MAX: usize = 48 * 1024 * 1024;
/// The maximum number of cached segments, which bounds the search.
const CACHE_SEGMENTS_MAX: usize = 256;
/// A playlist of this size costs a client as much as a segment read.
const PLAYLIST_BYTES_PER_UNIT: usize = 100_000;

/// This node's access to the recordings for rewinding listeners. Cheap to clone.
#[derive(Clone)]
pub struct Rewind(Arc<Shared>);

struct Shared {
    recordings: Recordings,
    reads: Arc<Semaphore>,
    started: Instant,
    failure_log: LogThrottle,
    caches: Mutex<Caches>,
}

/// The index of one mount. The first request fills the cell, and concurrent requests wait for it.
type IndexCell = Arc<OnceCell<(Instant, Result<Arc<Index>, RefusalReason>)>>;

#[derive(Default)]
struct Caches {
    /// The indexes by recorded mount, its [`autoradio_machine::Catalog::created`] and rewind time.
    indexes: BTreeMap<(MountName, u64, u32), IndexCell>,
    /// Recently read segments, newest first.
    segments: VecDeque<(MountName, Instant, Segment)>,
    budgets: Budgets,
}

/// The recorded segments of a mount.
struct Index {
    marks: Arc<Vec<RecordedMark>>,
    timeline: Timeline,
    /// The text of the whole playlist, rendered on first use.
    playlist: OnceLock<Bytes>,
}

/// A client's access to the recent past of a mount.
pub(crate) struct Past<'a> {
    shared: &'a Shared,
    /// The mount whose recordings hold the segments.
    source: MountName,
    created: u64,
    rewind_s: u32,
    client: IpAddr,
    now_ms: u64,
}

/// The result of a request for a rewind playlist.
pub(crate) enum RewindPlaylist {
    Text(Bytes),
    /// The recording is shorter than the requested delay. The player should request this delay instead, in seconds.
    ShorterDelay(u64),
}

impl Rewind {
    /// Creates empty caches in front of `recordings`.
    #[must_use]
    pub fn new(recordings: Recordings) -> Self {
        let (reads, started) = (Arc::new(Semaphore::new(READS_MAX)), Instant::now());
        Self(Arc::new(Shared {
            recordings,
            reads,
            started,
            failure_log: LogThrottle::default(),
            caches: Mutex::default(),
        }))
    }

    /// Frees memory that rewinding listeners no longer need. Never returns.
    pub(super) async fn sweep(&self) {
        loop {
            aligned::sleep(SWEEP_INTERVAL).await;
            self.0.caches().sweep(self.0.uptime_ms());
        }
    }
}

impl Shared {
    fn caches(&self) -> MutexGuard<'_, Caches> {
        self.caches.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    fn uptime_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

impl Caches {
    fn index(&mut self, key: (MountName, u64, u32)) -> IndexCell {
        let cell = self.indexes.entry(key).or_default();
        if cell.get().is_some_and(|(read, _)| read.elapsed() >= REFRESH_INTERVAL) {
            *cell = IndexCell::default();
        }
        cell.clone()
    }

    fn segment(&self, mount: &MountName, entry: &Entry) -> Option<Segment> {
        let is_same = |it: &Segment| it.mark.number == entry.number && Some(it.checksum) == entry.checksum;
        self.segments.iter().find(|(of, _, it)| is_same(it) && of == mount).map(|(_, _, it)| it.clone())
    }

    fn add_segment(&mut self, mount: &MountName, segment: &Segment) {
        self.segments.push_front((mount.clone(), Instant::now(), segment.clone()));
        self.segments.truncate(CACHE_SEGMENTS_MAX);
        let mut bytes = 0;
        self.segments.retain(|(_, _, it)| {
            bytes += it.data.len();
            bytes <= CACHE_BYTES_MAX
        });
    }

    fn sweep(&mut self, uptime_ms: u64) {
        self.indexes.retain(|_, cell| cell.get().is_some_and(|(read, _)| read.elapsed() < REFRESH_INTERVAL));
        self.segments.retain(|(_, read, _)| read.elapsed() < SWEEP_INTERVAL);
        self.budgets.sweep(uptime_ms);
    }
}

/// The mount's rewind time. An AAC copy has the setting only to be recorded, and is rewound through its source mount.
pub(crate) fn rewind_s(settings: &Mount) -> Option<u32> {
    settings.rewind_s.filter(|_| !is_sibling(settings))
}

impl<'a> Past<'a> {
    /// Returns `None` if the mount cannot be rewound.
    pub(crate) fn of(ctx: &'a Context, mount: &MountName, settings: &Mount, client: IpAddr) -> Option<Self> {
        let rewind_s = rewind_s(settings)?;
        let (catalog, now_ms) = (ctx.raft.catalog(), ctx.clock.now_ms());
        let source = segment_source(ctx, &catalog, mount);
        Some(Self { shared: &ctx.rewind.0, created: catalog.created(&source), source, rewind_s, client, now_ms })
    }

    /// The playlist of the whole rewind time, or with the parameter `ago`, a short playlist that lags by that many
    /// seconds.
    pub(crate) async fn playlist(&self, ago: Option<&str>) -> Result<RewindPlaylist, RefusalReason> {
        let parse = |text: &str| text.parse().ok().filter(|ago_s: &u32| *ago_s <= self.rewind_s);
        let invalid = || RefusalReason::Other(400, format!("ago must be a number of seconds up to {}", self.rewind_s));
        let ago_s = ago.map(|text| parse(text).ok_or_else(invalid)).transpose()?;
        let (index, oldest_ms) = (self.index().await?, self.ms_ago(self.rewind_s));
        if let Some(first_ms) = ago_s.and_then(|ago_s| index.timeline.later_start_ms(self.ms_ago(ago_s))) {
            return Ok(RewindPlaylist::ShorterDelay(self.now_ms.saturating_sub(first_ms) / 1_000));
        }
        let render = |entries: Vec<Entry>| Bytes::from(playlist::render(".", &entries));
        let text = match ago_s {
            Some(ago_s) => render(index.timeline.delayed(oldest_ms, self.ms_ago(ago_s))),
            None => index.playlist.get_or_init(|| render(index.timeline.whole(oldest_ms))).clone(),
        };
        if text.is_empty() {
            return Err(RefusalReason::Busy("no HLS segment was recorded within the rewind time".into()));
        }
        self.spend(text.len().div_ceil(PLAYLIST_BYTES_PER_UNIT) as u64)?;
        Ok(RewindPlaylist::Text(text))
    }

    /// Whether the playlist marks this segment as a gap.
    pub(crate) async fn is_gap(&self, number: u64) -> bool {
        self.index().await.is_ok_and(|index| index.timeline.is_gap(number))
    }

    /// The newest segment within the rewind time that `is_wanted` accepts.
    pub(crate) async fn segment(&self, is_wanted: impl Fn(&Entry) -> bool) -> Result<Option<Segment>, RefusalReason> {
        let index = self.index().await?;
        let Some(entry) = index.timeline.find(self.ms_ago(self.rewind_s), is_wanted) else { return Ok(None) };
        let cached = self.shared.caches().segment(&self.source, &entry);
        if cached.is_some() {
            return Ok(cached);
        }
        let at = index.marks.partition_point(|it| it.mark.number < entry.number);
        let Some([from, to]) = index.marks.get(at..at + 2) else { return Ok(None) };
        let reads = if entry.is_video { READS_PER_VIDEO_SEGMENT } else { 1 };
        self.spend(reads.into())?;
        let segment = self.read(async {
            let permit = self.shared.reads.clone().acquire_many_owned(reads).await;
            let log = self.shared.recordings.segment_log(&self.source, from, to).await?;
            let built = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                Segment::with_checksum(&log, entry.number, entry.checksum?)
            });
            Ok(built.await.map_err(std::io::Error::from)?)
        });
        Ok(segment.await?.inspect(|segment| self.shared.caches().add_segment(&self.source, segment)))
    }

    async fn index(&self) -> Result<Arc<Index>, RefusalReason> {
        let cell = self.shared.caches().index((self.source.clone(), self.created, self.rewind_s));
        let load = || async {
            let window = Duration::from_secs(self.rewind_s.into());
            let marks = self.read(self.shared.recordings.marks(&self.source, window)).await;
            (Instant::now(), marks.map(|marks| Arc::new(Index::new(marks))))
        };
        cell.get_or_init(load).await.1.clone()
    }

    /// Awaits a read. The cause of a failure is only logged, because it may name nodes and buckets.
    async fn read<T>(&self, read: impl Future<Output = Result<T, RecordingError>>) -> Result<T, RefusalReason> {
        let error = match timeout(READ_TIMEOUT, read).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        if self.shared.failure_log.is_due() {
            tracing::warn!(mount = %self.source, error, "cannot read the recording for a rewinding listener");
        }
        Err(RefusalReason::Busy("the recording cannot be read at the moment; try again".into()))
    }

    fn spend(&self, units: u64) -> Result<(), RefusalReason> {
        let is_allowed = self.shared.caches().budgets.spend(self.client, units, self.shared.uptime_ms());
        let refusal =
            || RefusalReason::Other(429, "too many rewind requests from this address; retry in a second".into());
        is_allowed.then_some(()).ok_or_else(refusal)
    }

    fn ms_ago(&self, seconds: u32) -> u64 {
        self.now_ms.saturating_sub(u64::from(seconds) * 1_000)
    }
}

impl Index {
    fn new(marks: Arc<Vec<RecordedMark>>) -> Self {
        let segments = marks.iter().zip(marks.iter().skip(1)).filter_map(|(start, end)| {
            let entry = end.previous.filter(|entry| entry.number == start.mark.number)?;
            Some((start.time_ms, entry))
        });
        Self { timeline: Timeline::new(segments), playlist: OnceLock::new(), marks }
    }
}
