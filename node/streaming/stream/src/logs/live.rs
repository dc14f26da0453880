//! A mount's state on this node: its log, its listeners, and its source if that is connected here.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_machine::{Catalog, MountName};
use autoradio_media::{
    EpochSource, EpochStart, Frame, LogError, LogLimits, MountLog, Position, Progress, Splicer, UnchainedLog,
    hls::SegmentMark,
};
use autoradio_placement::MountLoad;
use autoradio_text::Title;
use bytes::Bytes;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;
use tracing_mutex::stdsync::{Mutex, RwLock};

use super::{Window, awake_clock::AwakeClock};

mod copying;
mod cursor;
mod delivery_mode;
mod lag;
mod listening;
mod memory;
mod playout;
mod saved;
mod source_handle;
#[cfg(test)]
mod tests;
mod titles;

use copying::CopyStatus;
pub use copying::Subscriber;
pub use cursor::{ChunkFeedId, Cursor, Next};
use delivery_mode::ChunkFeed;
pub use delivery_mode::Delivery;
use lag::KnownEnd;
pub use listening::ListenerHandle;
pub(crate) use memory::Floor;
use playout::Playout;
pub use source_handle::SourceHandle;
pub use source_handle::WaitingSource;
pub(crate) use titles::TITLE_LEAD_MAX;

/// A mount is live if it has received a frame within this time.
const LIVE_WITHIN: Duration = Duration::from_secs(2);
/// If the gap between two sources is longer than this, a new listener's burst omits the audio from before the gap.
const STALE_AFTER: Duration = Duration::from_secs(10);
const UNPOISONED: &str = "the mount's locks are not poisoned";

/// The state that listeners watch: the number of the newest chunk, and whether the mount has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct SealState {
    pub(super) number: u64,
    /// The mount was deleted, so all listeners must disconnect.
    pub(super) ended: bool,
}

/// A snapshot of a source that is connected to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceState {
    /// The epoch of the source's claim, or 0 while the claim is pending.
    pub epoch: u64,
    /// The priority in the source's claim.
    pub priority: i32,
    /// Time since the source last sent data.
    pub idle: Duration,
    /// How long the source has had this epoch.
    pub held_for: Duration,
    /// Whether the audio has been silent for longer than the mount's `--silence-after`.
    pub is_dead_air: bool,
}

/// The channels that control a source while it holds a mount's source slot.
#[derive(Clone, Debug)]
pub struct SourceControl {
    /// When the source connected, which may be long before it goes on air.
    pub connected: Instant,
    /// The priority in the source's claim.
    pub priority: i32,
    /// Delivers titles that are set outside the stream, such as through `/admin/metadata`.
    pub titles: mpsc::Sender<Title>,
    /// Cancelling this token disconnects the source.
    pub stop: CancellationToken,
    /// Cancelling this token makes the source yield to another source. The displaced source stays connected and may go
    /// back on air.
    pub displace: CancellationToken,
}

#[derive(Debug)]
struct Source {
    title_order: titles::TitleOrder,
    epoch: u64,
    /// When the source last sent data, on the mount's clock that excludes pauses of this process.
    last_byte: Duration,
    epoch_began: Duration,
    is_dead_air: bool,
    control: SourceControl,
}

impl Source {
    fn state(&self, now: Duration) -> SourceState {
        SourceState {
            epoch: self.epoch,
            priority: self.control.priority,
            idle: now.saturating_sub(self.last_byte),
            held_for: now.saturating_sub(self.epoch_began),
            is_dead_air: self.is_dead_air,
        }
    }
}

/// A mount's log, listeners and local source on this node.
#[derive(Debug)]
pub struct LiveMount {
    name: MountName,
    /// The revision at which the mount was created. It distinguishes the mount from a deleted one with the same name.
    created: u64,
    log: RwLock<MountLog>,
    /// Incremented on each append, to wake tasks that read the log directly.
    appended: watch::Sender<u64>,
    as_sent: ChunkFeed,
    one_chain: ChunkFeed,
    /// The log with chained Ogg rewritten as one logical stream. It feeds `one_chain`, and is empty while `one_chain`
    /// has no listeners.
    unchained: Mutex<UnchainedLog>,
    window: Mutex<Weak<Window>>,
    /// Number of listeners that are only probes, and are not reported.
    probes: AtomicU32,
    source: Mutex<Option<Source>>,
    codec: Mutex<String>,
    /// The latest title of each waiting source, by DJ. Bounded by the mount's number of DJs.
    pending_titles: Mutex<BTreeMap<String, Title>>,
    /// Measures how long the source and the mount have been idle.
    clock: AwakeClock,
    last_frame: Mutex<Option<Duration>>,
    gaps: AtomicU32,
    remote_end: Mutex<Option<KnownEnd>>,
    playout: Mutex<Playout>,
    waiting_sources: AtomicU32,
    copying: CopyStatus,
    /// The highest epoch that this node has chosen, used or not.
    chosen_epoch: AtomicU64,
}

impl LiveMount {
    pub(super) fn new(name: MountName, created: u64, clock: AwakeClock) -> Self {
        let mut log = MountLog::new(LogLimits::default());
        // Reject frames of a deleted mount with the same name, which a node of an earlier version may still send. Such
        // nodes use store revisions as epochs, so those frames have epochs below `created`.
        log.fence(created);
        Self {
            name,
            created,
            log: RwLock::new(log),
            appended: watch::Sender::default(),
            as_sent: ChunkFeed::default(),
            one_chain: ChunkFeed::default(),
            unchained: Mutex::default(),
            window: Mutex::default(),
            probes: AtomicU32::new(0),
            source: Mutex::default(),
            codec: Mutex::default(),
            pending_titles: Mutex::default(),
            clock,
            last_frame: Mutex::default(),
            gaps: AtomicU32::new(0),
            remote_end: Mutex::default(),
            playout: Mutex::default(),
            waiting_sources: AtomicU32::new(0),
            copying: CopyStatus::default(),
            chosen_epoch: AtomicU64::new(0),
        }
    }

    /// The mount's name.
    #[must_use]
    pub fn name(&self) -> &MountName {
        &self.name
    }

    /// The revision at which the mount was created.
    #[must_use]
    pub fn created(&self) -> u64 {
        self.created
    }

    /// Whether the catalog contains this mount. False if the mount was deleted, even if a new mount has the same name.
    #[must_use]
    pub fn is_in(&self, catalog: &Catalog) -> bool {
        catalog.mounts.contains_key(&self.name) && catalog.created(&self.name) == self.created
    }

    /// Calls `f` with the log under a read lock. `f` must return quickly.
    pub fn with_log<R>(&self, f: impl FnOnce(&MountLog) -> R) -> R {
        f(&self.log.read().expect(UNPOISONED))
    }

    /// Begins a new epoch. Once its first frame has arrived, frames of older epochs are rejected.
    ///
    /// # Errors
    /// A newer epoch is known.
    pub fn begin_epoch(&self, start: EpochStart) -> Result<(), LogError> {
        self.log.write().expect(UNPOISONED).begin_epoch(start)
    }

    /// Begins an epoch with this node as origin, and rejects frames of older epochs from now on. The returned splicer
    /// rewrites the source's frames so that they continue the stream. If `is_merge` is set, the epoch needs no
    /// preceding frame, so it can follow any earlier log.
    #[must_use]
    pub fn begin_own_epoch(&self, epoch: u64, content_type: &str, source: EpochSource, is_merge: bool) -> Splicer {
        let mut log = self.log.write().expect(UNPOISONED);
        let splicer = Splicer::new(epoch, content_type, &log);
        let start = log.next_epoch(epoch, content_type, source, is_merge);
        if let Err(error) = log.begin_epoch(start) {
            // Frames of a newer claim have already arrived. This epoch's frames are rejected until the catalog shows
            // the newer claim.
            tracing::debug!(mount = %self.name, %error, "the new epoch is already superseded");
        }
        log.fence(epoch);
        splicer
    }

    /// Rejects frames of older epochs from now on. Used when a claim is made, before its source has sent a frame.
    pub fn fence(&self, epoch: u64) {
        self.log.write().expect(UNPOISONED).fence(epoch);
    }

    /// Records an epoch that this node has chosen.
    pub(crate) fn note_epoch(&self, epoch: u64) {
        self.chosen_epoch.fetch_max(epoch, Ordering::Relaxed);
    }

    /// The highest of three epochs: the log's newest epoch, the lowest epoch that the log still accepts, and the last
    /// epoch that this node has chosen.
    pub fn highest_epoch(&self) -> u64 {
        let logged = self.with_log(|log| log.fenced_below().max(log.newest().unwrap_or_default().epoch));
        logged.max(self.chosen_epoch.load(Ordering::Relaxed))
    }

    /// Sets the stream headers and the title for the first frame that this node copies from another node. If the
    /// headers start a new logical stream that began during a gap in this log, they are appended to the log as a frame.
    /// After a break, the log's title is out of date, and is replaced.
    ///
    /// # Errors
    /// The headers' epoch is stale.
    pub fn prepare(
        &self,
        content_type: &str,
        header: Option<Frame>,
        title: Option<Bytes>,
        is_break: bool,
    ) -> Result<(), LogError> {
        let mut log = self.log.write().expect(UNPOISONED);
        match title.map(|title| Title::decode(&title)) {
            title if is_break && log.title().is_some() => log.replace_title(title.unwrap_or_default()),
            Some(title) => log.set_title(title),
            None => {}
        }
        let Some(header) = header else { return Ok(()) };
        match log.newest() {
            None => log.set_header(header),
            Some(newest) if header.position > newest => {
                if log.epoch_start(header.position.epoch).is_none() {
                    log.begin_epoch(EpochStart::new(header.position.epoch, content_type, None))?;
                }
                log.append_after_gap(header)?;
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Appends frames in order and skips duplicates. If `over_gaps` is given, gaps are allowed and the number of
    /// missing frames is added to it.
    ///
    /// # Errors
    /// The epoch is stale, or there is a gap and `over_gaps` is `None`.
    pub fn append(&self, frames: Vec<Frame>, over_gaps: Option<&mut u64>) -> Result<(), LogError> {
        self.append_marked(frames, &[], over_gaps)
    }

    /// Like [`Self::append`], with HLS segment marks. A frame and its marks become visible to readers together.
    pub(crate) fn append_marked(
        &self,
        frames: Vec<Frame>,
        marks: &[SegmentMark],
        mut over_gaps: Option<&mut u64>,
    ) -> Result<(), LogError> {
        let (mut result, mut appended, mut audio_us) = (Ok(()), 0, 0);
        let first_us = frames.iter().map(|frame| frame.duration_us).find(|us| *us > 0).unwrap_or(0);
        let is_past = self.is_stale();
        {
            let mut log = self.log.write().expect(UNPOISONED);
            if let Some(first) = frames.first().filter(|_| is_past) {
                log.join_from(first.position.epoch);
            }
            for frame in frames {
                let (position, duration_us) = (frame.position, frame.duration_us);
                result = match (log.append(frame.clone()), &mut over_gaps) {
                    (Err(LogError::Duplicate { .. }), _) => continue,
                    (Err(LogError::Gap { .. }), Some(lost)) => log.append_after_gap(frame).map(|n| **lost += n),
                    (result, _) => result,
                };
                if result.is_err() {
                    break;
                }
                marks.iter().filter(|mark| mark.frame == position).for_each(|mark| log.push_mark(mark.clone()));
                (appended, audio_us) = (appended + 1, audio_us + i64::from(duration_us));
            }
            // Advance the playout clock while the log is locked, so that readers see a lead that matches the frames.
            self.advance_clocks(audio_us, Duration::from_micros(first_us.into()));
        }
        if appended > 0 {
            if self.idle_for() >= Some(LIVE_WITHIN) || over_gaps.is_some_and(|lost| *lost > 0) {
                self.gaps.fetch_add(1, Ordering::Relaxed);
            }
            *self.last_frame.lock().expect(UNPOISONED) = Some(self.clock.now());
        }
        self.appended.send_modify(|n| *n += 1);
        result
    }

    /// Records how far a sender's stream has progressed, for frames that are about to be appended to the log.
    pub fn mark_progress(&self, marks: impl IntoIterator<Item = Progress>) {
        for mark in marks {
            self.log.write().expect(UNPOISONED).mark_progress(mark);
        }
    }

    /// The number of interruptions so far. An interruption is counted when frames resume after the mount was not live,
    /// or after frames were lost.
    #[must_use]
    pub fn gaps(&self) -> u32 {
        self.gaps.load(Ordering::Relaxed)
    }

    /// Returns a receiver that is notified after each append.
    #[must_use]
    pub fn appends(&self) -> watch::Receiver<u64> {
        self.appended.subscribe()
    }

    /// The number of tasks that each append wakes.
    #[must_use]
    pub fn reader_count(&self) -> usize {
        self.appended.receiver_count()
    }

    /// The position of the newest frame.
    #[must_use]
    pub fn newest(&self) -> Option<Position> {
        self.with_log(MountLog::newest)
    }

    /// Whether a frame has arrived within the last two seconds.
    #[must_use]
    pub fn live(&self) -> bool {
        self.idle_for().is_some_and(|idle| idle < LIVE_WITHIN)
    }

    /// Time since the last frame, excluding pauses of this process. `None` if no frame has arrived yet.
    #[must_use]
    pub fn idle_for(&self) -> Option<Duration> {
        let last = *self.last_frame.lock().expect(UNPOISONED);
        last.map(|at| self.clock.now().saturating_sub(at))
    }

    /// The format of the last local source, such as `mp3 44100 Hz stereo`. Empty if there was no local source.
    #[must_use]
    pub fn codec(&self) -> String {
        self.codec.lock().expect(UNPOISONED).clone()
    }

    /// Counts a listener for as long as the guard lives.
    #[must_use]
    pub fn listen(self: &Arc<Self>) -> ListenerHandle {
        ListenerHandle::new(self.clone())
    }

    /// Number of listeners on this node, including probes, which are left out of the reported count.
    #[must_use]
    pub fn listeners(&self) -> u32 {
        self.as_sent.listeners() + self.one_chain.listeners()
    }

    /// Number of listeners on this node, excluding probes.
    #[must_use]
    pub fn reported_listeners(&self) -> u32 {
        self.listeners().saturating_sub(self.probes.load(Ordering::Relaxed))
    }

    /// Disconnects all listeners and the source.
    pub fn end(&self) {
        for delivery in [Delivery::AsSent, Delivery::OneChain] {
            self.feed(delivery).sealed.send_modify(|sealed| sealed.ended = true);
        }
        self.stop_source();
    }

    /// Acquires the mount's source slot on this node. Returns `None` if another source holds it.
    #[must_use]
    pub fn take_source(self: &Arc<Self>, control: &SourceControl) -> Option<SourceHandle> {
        let mut source = self.source.lock().expect(UNPOISONED);
        if source.is_some() {
            return None;
        }
        let now = self.clock.now();
        *source = Some(Source {
            epoch: 0,
            last_byte: now,
            epoch_began: now,
            is_dead_air: false,
            control: control.clone(),
            title_order: titles::TitleOrder::new(control.connected),
        });
        Some(SourceHandle { live: self.clone() })
    }

    /// The state of the source that is connected to this node, if any.
    #[must_use]
    pub fn source(&self) -> Option<SourceState> {
        let now = self.clock.now();
        let source = self.source.lock().expect(UNPOISONED);
        source.as_ref().map(|source| source.state(now))
    }

    /// Tells the local source to yield if `may_displace` returns true for it. Returns whether the source was told.
    pub fn displace(&self, may_displace: impl FnOnce(SourceState) -> bool) -> bool {
        let now = self.clock.now();
        let displace_token_of =
            |source: &Source| may_displace(source.state(now)).then(|| source.control.displace.clone());
        let displace = self.source.lock().expect(UNPOISONED).as_ref().and_then(displace_token_of);
        displace.inspect(CancellationToken::cancel).is_some()
    }

    /// Disconnects the local source, if there is one.
    pub fn stop_source(&self) {
        let stop = self.source.lock().expect(UNPOISONED).as_ref().map(|source| source.control.stop.clone());
        if let Some(stop) = stop {
            stop.cancel();
        }
    }

    /// The mount's entry in this node's load report.
    #[must_use]
    pub fn load(&self) -> MountLoad {
        let (newest, bitrate, title, content_type) = self.with_log(|log| {
            let content_type = log.newest_epoch().map(|start| start.content_type.clone()).unwrap_or_default();
            (log.newest(), log.bitrate_bits_per_s(), log.title(), content_type)
        });
        let newest = newest.unwrap_or_default();
        MountLoad {
            epoch: newest.epoch,
            seq: newest.seq,
            live: self.live(),
            listeners: self.reported_listeners(),
            // `Shows::add_listener_peaks` fills in the peak later.
            listener_peak: 0,
            bitrate_bits_per_s: bitrate,
            codec: self.codec(),
            content_type,
            title: title.map(|title| title.without_url()).unwrap_or_default(),
            has_waiting_source: self.has_waiting_source(),
            is_leftover: self.is_leftover(),
            // `Public::add_songs` fills in the song later.
            song: autoradio_placement::song::Song::default(),
        }
    }
}
