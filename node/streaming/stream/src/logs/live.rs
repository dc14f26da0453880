//! A mount's state on this node: its log, its listeners, and its source if that is connected here.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use autoradio_machine::{Catalog, Mount, MountName};
use autoradio_media::{
    EpochKind, EpochSource, EpochStart, Format, Frame, LogError, LogLimits, MountLog, Position, Progress, Splicer,
    buffer_size::is_high_rate,
    hls::SegmentMark,
    playout::{ListenerClock, PlayerBuffer, TOLERANCE_US, micros},
};
use autoradio_placement::{ClusterView, MountLoad, failover::epoch, replication::lag};
use autoradio_text::Title;
use bytes::Bytes;
use tokio::sync::watch;
use tracing_mutex::stdsync::{Mutex, RwLock};

use super::{LatencyProfile, awake_clock::AwakeClock};

mod copying;
mod feeds;
mod last_silence;
mod playout;
mod saved;
mod source_slot;
#[cfg(test)]
mod tests;

pub use copying::{CopyStatus, Subscriber};
pub(crate) use feeds::Floor;
pub use feeds::{
    Delivery, Feeds,
    cursor::{ChunkFeedId, Cursor, Next},
    listening::ListenerHandle,
};
pub(crate) use last_silence::SoundReading;
pub use playout::Playout;
use playout::buffer_of;
pub(crate) use source_slot::TITLE_LEAD_MAX;
pub use source_slot::{SourceControl, SourceHandle, SourceSlot, SourceState, WaitingSource};

/// A mount is live if it has received a frame within this time.
const LIVE_WITHIN: Duration = Duration::from_secs(2);
/// If the gap between two sources is longer than this, a new listener's burst omits the audio from before the gap.
const STALE_AFTER: Duration = Duration::from_secs(10);
/// The most delay that listeners keep because they resumed at an earlier join point. It covers the recommended distance
/// between key frames.
const ROUNDING_US_MAX: i64 = 2_000_000;
const UNPOISONED: &str = "the mount's locks are not poisoned";

/// A mount's log, listeners and local source on this node.
#[derive(Debug)]
pub struct LiveMount {
    name: MountName,
    /// The revision at which the mount was created. It distinguishes the mount from a deleted one with the same name.
    created: u64,
    log: Arc<RwLock<MountLog>>,
    /// Incremented on each append, to wake tasks that read the log directly.
    appended: watch::Sender<u64>,
    /// Measures how long the mount has been idle.
    clock: AwakeClock,
    last_frame: Mutex<Option<Duration>>,
    gaps: AtomicU32,
    slot: SourceSlot,
    playout: Playout,
    copying: CopyStatus,
    feeds: Feeds,
}

/// How long a fallback keeps the title of the encoder that it replaces. After that, the song has ended.
const INTERRUPTED_TITLE_MAX_S: u64 = 300;

/// Whether the log ends with a fallback that began too long before the epoch `next`.
fn has_title_expired(log: &MountLog, next: u64) -> bool {
    // The epoch of inserted silence follows its predecessor's number, not the clock.
    let fallback = log.newest_epoch().filter(|it| it.source.is_fallback() && it.source.kind != EpochKind::Silence);
    fallback.is_some_and(|start| next > epoch::later(start.epoch, INTERRUPTED_TITLE_MAX_S))
}

impl LiveMount {
    pub(super) fn new(name: MountName, created: u64, clock: AwakeClock) -> Self {
        let mut log = MountLog::new(LogLimits::default());
        // Reject frames of a deleted mount with the same name, if their epoch is a store revision. 1.1.0 can hand
        // over such an epoch that it inherited.
        log.fence(created);
        let log = Arc::new(RwLock::new(log));
        Self {
            name,
            created,
            appended: watch::Sender::default(),
            last_frame: Mutex::default(),
            gaps: AtomicU32::new(0),
            slot: SourceSlot::new(clock.clone()),
            playout: Playout::new(clock.clone()),
            copying: CopyStatus::default(),
            feeds: Feeds::new(log.clone()),
            log,
            clock,
        }
    }

    /// The sources that are connected to this node.
    pub fn slot(&self) -> &SourceSlot {
        &self.slot
    }

    /// How far the log and its listeners are ahead of real time.
    pub fn playout(&self) -> &Playout {
        &self.playout
    }

    /// The replication state of the log.
    pub fn copying(&self) -> &CopyStatus {
        &self.copying
    }

    /// The listeners and their buffers.
    pub fn feeds(&self) -> &Feeds {
        &self.feeds
    }

    /// The mount's name.
    pub fn name(&self) -> &MountName {
        &self.name
    }

    /// The revision at which the mount was created.
    pub fn created(&self) -> u64 {
        self.created
    }

    /// Whether the catalog contains this mount. False if the mount was deleted, even if a new mount has the same name.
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

    /// The title that must precede the audio of `source` in `epoch`, as in [`MountLog::opening_title`].
    pub(crate) fn opening_title(&self, epoch: u64, source: &EpochSource) -> Option<Title> {
        self.with_log(|log| {
            let title = log.opening_title(source)?;
            Some(if has_title_expired(log, epoch) { Title::default() } else { title })
        })
    }

    /// Begins an epoch with this node as origin, and rejects frames of older epochs from now on. The returned splicer
    /// rewrites the source's frames so that they continue the stream. If `is_merge` is set, the epoch needs no
    /// preceding frame, so it can follow any earlier log.
    #[must_use]
    pub fn begin_own_epoch(&self, epoch: u64, content_type: &str, source: EpochSource, is_merge: bool) -> Splicer {
        let mut log = self.log.write().expect(UNPOISONED);
        let splicer = Splicer::new(epoch, content_type, &log);
        let mut start = log.next_epoch(epoch, content_type, source, is_merge);
        start.interrupted.take_if(|_| has_title_expired(&log, epoch));
        if let Err(error) = log.begin_epoch(start) {
            // Frames of a newer claim have already arrived. The writer stops when it next checks its claim.
            tracing::debug!(mount = %self.name, %error, "the new epoch is already superseded");
        }
        log.fence(epoch);
        splicer
    }

    /// Rejects frames of older epochs from now on. Used when a claim is made, before its source has sent a frame.
    pub fn fence(&self, epoch: u64) {
        self.log.write().expect(UNPOISONED).fence(epoch);
    }

    /// Accepts older epochs from other nodes again, unless this node is the origin. A fence that remains from a failed
    /// claim would reject frames that lead up to the current epoch, including their headers.
    pub(crate) fn remove_unused_fence(&self) {
        if self.with_log(MountLog::fenced_below) <= self.created {
            return;
        }
        let mut log = self.log.write().expect(UNPOISONED);
        // Check this under the log's lock, because a writer sets its epoch and then its fence.
        if !self.slot.is_origin() {
            self.slot.note_epoch(log.lower_fence(self.created));
        }
    }

    /// The highest epoch that the log knows, or that this node has chosen.
    pub fn highest_epoch(&self) -> u64 {
        self.with_log(MountLog::lowest_accepted_epoch).max(self.slot.chosen_epoch())
    }

    /// Sets the stream headers and the title for the first frame that this node copies from another node. If the
    /// headers start a new logical stream that began during a gap in this log, they are appended to the log as a frame.
    /// `replaces_title` means that the log's title is out of date.
    ///
    /// # Errors
    /// The headers' epoch is stale.
    pub fn prepare(
        &self,
        content_type: &str,
        header: Option<Frame>,
        title: Option<Bytes>,
        replaces_title: bool,
    ) -> Result<(), LogError> {
        let mut log = self.log.write().expect(UNPOISONED);
        match title.map(|title| Title::decode(&title)) {
            title if replaces_title && log.title().is_some() => log.replace_title(title.unwrap_or_default()),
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
        self.append_marked(frames, &[], None, over_gaps)
    }

    /// Like [`Self::append`], with HLS segment marks and the upstream's `timeline`. Readers see them with the frames.
    pub(crate) fn append_marked(
        &self,
        frames: Vec<Frame>,
        marks: &[SegmentMark],
        timeline: Option<SegmentMark>,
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
            timeline.into_iter().for_each(|point| log.join_timeline(point));
            // Advance the playout clock while the log is locked, so that readers see a lead that matches the frames.
            self.playout.advance(audio_us, Duration::from_micros(first_us.into()));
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
    pub fn gaps(&self) -> u32 {
        self.gaps.load(Ordering::Relaxed)
    }

    /// Returns a receiver that is notified after each append.
    pub fn appends(&self) -> watch::Receiver<u64> {
        self.appended.subscribe()
    }

    /// The number of tasks that each append wakes.
    pub fn reader_count(&self) -> usize {
        self.appended.receiver_count()
    }

    /// The position of the newest frame.
    pub fn newest(&self) -> Option<Position> {
        self.with_log(MountLog::newest)
    }

    /// Whether a frame has arrived within the last two seconds.
    pub fn live(&self) -> bool {
        self.idle_for().is_some_and(|idle| idle < LIVE_WITHIN)
    }

    /// Whether the mount is live, and no other node is known to have newer frames.
    pub fn is_current(&self) -> bool {
        self.live() && !self.catching_up()
    }

    /// How long the next frame may still take, allowing for the length of a frame. `None` if the mount has stalled.
    pub fn stalls_in(&self) -> Option<Duration> {
        (LIVE_WITHIN + self.player_buffer(None).frame).checked_sub(self.idle_for()?)
    }

    /// Time since the last frame, excluding pauses of this process. `None` if no frame has arrived yet.
    pub fn idle_for(&self) -> Option<Duration> {
        let last = *self.last_frame.lock().expect(UNPOISONED);
        last.map(|at| self.clock.now().saturating_sub(at))
    }

    /// Counts a listener for as long as the guard lives.
    #[must_use]
    pub fn listen(self: &Arc<Self>) -> ListenerHandle {
        ListenerHandle::new(self.clone())
    }

    /// Disconnects all listeners and the source.
    pub fn end(&self) {
        self.feeds.end();
        self.slot.stop_source();
    }

    /// See [`MountLog::set_short`].
    pub(crate) fn set_short_log(&self, is_short: bool) {
        self.log.write().expect(UNPOISONED).set_short(is_short);
    }

    /// Empties the log, because the upstream node has skipped ahead to `first`.
    pub(crate) fn restart_at(&self, first: Position) {
        if self.log.write().expect(UNPOISONED).restart_at(first) {
            self.copying.set_history_missing(true);
        }
    }

    /// Ends the wait for the history, and prepends the older frames to the log if they were fetched. Returns whether
    /// they were prepended.
    pub(crate) fn settle_history(&self, older: Option<MountLog>) -> bool {
        let fits = older.is_some_and(|older| self.log.write().expect(UNPOISONED).prepend(older));
        self.copying.set_history_missing(false);
        fits
    }

    /// Records that another node's log has frames up to `upto`. New listeners wait until this log has that frame, or
    /// any frame of a later epoch.
    pub fn catch_up(&self, upto: Option<Position>) {
        if let Some(upto) = upto.filter(|upto| Some(*upto) > self.newest()) {
            self.copying.note_remote_end(upto, self.clock.now());
        }
    }

    /// The newest position known on this node or any other.
    pub fn known_end(&self) -> Option<Position> {
        self.copying.remote_end(self.clock.now()).max(self.newest())
    }

    /// Whether another node has newer frames than this log.
    pub fn catching_up(&self) -> bool {
        // Read the known end first, so that a frame that arrives between the two reads does not cause a wait.
        self.known_end() > self.newest()
    }

    /// The newest position in the load reports of the nodes that are alive.
    pub fn reported_end(&self, view: &ClusterView) -> Option<Position> {
        let (_, (epoch, seq)) = lag::furthest(view, &self.name, None)?;
        // Ignore the default position, which is what an empty log reports.
        Some(Position { epoch, seq }).filter(|end| *end != Position::default())
    }

    /// Whether this log is known to be out of date, because it is still catching up or has not been replicated
    /// recently.
    pub fn is_behind(&self, view: &ClusterView) -> bool {
        self.catching_up() || (!self.live() && self.reported_end(view) > self.newest())
    }

    /// Whether the log's last frame is too old to be played before a new source's audio. If the same source resumes,
    /// the old audio is played regardless of its age.
    pub fn is_stale(&self) -> bool {
        self.idle_for().is_some_and(|silent| silent >= STALE_AFTER)
    }

    /// Whether the log is stale, and its players have used up their `buffer`.
    pub fn has_run_out(&self, buffer: PlayerBuffer) -> bool {
        self.is_stale() && self.playout.deficit().is_none_or(|deficit| deficit >= buffer.min)
    }

    /// Whether the log is stale, and no listener has received its end. A long burst can outlast the time to get stale.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_stale() && !self.playout.tracks_listeners()
    }

    /// Makes listeners skip the audio for the time in which they were dry. The log keeps it for HLS and recordings.
    /// Returns false while they must get nothing, because too little of that audio has arrived.
    pub(crate) fn skip_surplus(&self) -> bool {
        let surplus = self.playout.with_listener_clock(|listeners, log, now| listeners.surplus(log, now));
        // Video resumes at an earlier key frame. A second jump to undo that rounding would disturb more than the delay.
        let interval_us = surplus.map(|_| self.with_log(MountLog::join_interval_us).min(ROUNDING_US_MAX));
        let rounding_us = self.playout.record_rounding(interval_us);
        let exceeds_rounding = |it: &Duration| micros(*it) > rounding_us + TOLERANCE_US;
        let Some(surplus) = surplus.filter(exceeds_rounding) else { return true };
        let has_fallback = self.playout.has_timely_fallback();
        // `radioctl send` is lossless even if its listeners have to wait, unless a fallback is to keep them from waiting.
        let may_skip = self.with_log(|log| {
            (has_fallback || log.sender_progress().is_none())
                && Format::of(log).is_some_and(|it| it.describe().is_timed())
        });
        let skipped = if may_skip { self.feeds.skip_ahead(surplus) } else { Some(surplus) };
        tracing::debug!(mount = %self.name(), ?surplus, ?skipped, "listeners are late");
        self.playout.with_listener_clock(|listeners, _, _| listeners.skip(skipped.unwrap_or_default()));
        skipped.is_some() || !self.live()
    }

    /// Applies the mount's settings, and starts or stops the listeners' clock.
    pub(crate) fn track_listeners(&self, settings: Option<&Mount>) {
        let buffer = (self.feeds.listeners() > 0).then(|| self.player_buffer(settings).max);
        // The first listeners join only when the log has caught up, and miss nothing before that.
        let new = self.is_current().then(ListenerClock::default);
        self.playout.track_listeners(settings, new, buffer);
    }

    /// How much audio this mount's players have buffered when the stream is neither ahead of nor behind real time.
    pub fn player_buffer(&self, settings: Option<&Mount>) -> PlayerBuffer {
        self.with_log(|log| {
            let burst =
                LatencyProfile::of(settings).burst.minimum(log.newest().and_then(|newest| log.container(newest.epoch)));
            buffer_of(burst, log.bitrate_bits_per_s(), log.frames().next_back().map_or(0, |frame| frame.duration_us))
        })
    }

    /// The default [`LiveMount::player_buffer`], for a mount that has no log on this node.
    pub fn default_buffer(settings: &Mount) -> PlayerBuffer {
        buffer_of(LatencyProfile::of(Some(settings)).burst.minimum(None), 0, 0)
    }

    /// Caps the amount by which the mount's audio counts as behind real time at the size of the players' buffer. Any
    /// delay beyond that has already caused an underrun, so it is not made up.
    pub fn limit_deficit(&self, settings: Option<&Mount>) {
        let most = self.player_buffer(settings).max;
        self.playout.with_clock(|clock, now| clock.limit_deficit(now, most));
    }

    /// Whether this node's own log shows that the mount carries video.
    pub(crate) fn has_video_log(&self) -> bool {
        is_video(&self.load()) || self.with_log(Format::of).is_some_and(|format| format.picture_size().is_some())
    }

    /// Whether the mount carries video. Without a report from its origin, the other nodes' reports decide.
    pub(crate) fn is_video(&self, view: &ClusterView) -> bool {
        let name = self.name();
        let at_origin = view.catalog.origins.get(name).and_then(|claim| view.log(claim.origin.node, name));
        match at_origin.filter(|log| !log.codec.is_empty()) {
            Some(log) => is_video(log),
            None => view.loads.values().filter_map(|report| report.load.mounts.get(name)).any(is_video),
        }
    }

    /// The mount's entry in this node's load report.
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
            listeners: self.feeds.reported_listeners(),
            // `Shows::add_listener_peaks` fills in the peak later.
            listener_peak: 0,
            bitrate_bits_per_s: bitrate,
            codec: self.slot.codec(),
            content_type,
            title: title.map(|title| title.without_url()).unwrap_or_default(),
            file: self.slot.file(),
            has_waiting_source: self.slot.has_waiting_source(),
            waiting_djs: self.slot.waiting_djs(),
            waits_until_ms: self.slot.waits_until_ms(),
            is_leftover: self.copying.is_leftover(),
            has_hls_players: self.feeds.has_window(),
            // `Public::add_songs` fills in the song later.
            song: autoradio_placement::reports::song::Song::default(),
        }
    }
}

/// Only the origin reports the codec, and only for the formats that it parses. The content type alone is not enough,
/// because encoders also send audio as `video/webm`.
fn is_video(log: &MountLoad) -> bool {
    log.codec.picture().is_some() || (is_high_rate(log.bitrate_bits_per_s) && log.content_type.starts_with("video/"))
}
