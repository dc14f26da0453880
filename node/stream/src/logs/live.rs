//! One mount on this node: its log, its source if it is here, and who listens.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_machine::{Catalog, MountName};
use autoradio_media::{
    EpochStart, Frame, LogError, LogLimits, MountLog, OneChain, Position, Progress, Splicer, hls::SegmentMark,
};
use autoradio_placement::MountLoad;
use autoradio_text::Title;
use bytes::Bytes;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tracing_mutex::stdsync::{Mutex, RwLock};

use super::awake_clock::AwakeClock;

mod copying;
mod cursor;
mod lag;
mod listening;
mod playout;
mod saved;
mod source_handle;
#[cfg(test)]
mod tests;
mod way;

use copying::Copying;
pub use copying::Subscriber;
pub use cursor::{Cursor, LineId, Next};
use lag::KnownEnd;
pub use listening::Listening;
use playout::Playout;
pub use source_handle::SourceHandle;
pub use source_handle::WaitingSource;
use way::Line;
pub use way::Way;

/// Frames came in within so long: the mount is live.
const LIVE_WITHIN: Duration = Duration::from_secs(2);
/// What ended so long before the next source began is no part of a new listener's burst.
const PAST_AFTER: Duration = Duration::from_secs(10);
const UNPOISONED: &str = "nothing panics while it holds a mount's log";

/// What listeners wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sealed {
    pub(super) number: u64,
    /// The mount was deleted: everybody goes.
    pub(super) ended: bool,
}

/// What a node can tell of a source that is connected to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceState {
    /// Its lease's epoch; 0 while the claim is being made.
    pub epoch: u64,
    /// As in its claim.
    pub priority: i32,
    /// How long ago it last sent something.
    pub idle: Duration,
    /// How long it has had this epoch.
    pub held_for: Duration,
    /// Whether its sound has been silent for longer than the mount bears.
    pub is_dead_air: bool,
}

/// What a source is reached by for as long as it has a mount's place.
#[derive(Clone, Debug)]
pub struct Seat {
    /// As in its claim.
    pub priority: i32,
    /// Titles from outside.
    pub titles: mpsc::Sender<Title>,
    /// Ends its connection.
    pub stop: CancellationToken,
    /// Asks it to give way to another: it keeps its connection, and may be back.
    pub aside: CancellationToken,
}

#[derive(Debug)]
struct Source {
    epoch: u64,
    /// By the mount's clock.
    last_byte: Duration,
    epoch_began: Duration,
    is_dead_air: bool,
    seat: Seat,
}

impl Source {
    fn state(&self, now: Duration) -> SourceState {
        SourceState {
            epoch: self.epoch,
            priority: self.seat.priority,
            idle: now.saturating_sub(self.last_byte),
            held_for: now.saturating_sub(self.epoch_began),
            is_dead_air: self.is_dead_air,
        }
    }
}

/// One mount on this node.
#[derive(Debug)]
pub struct LiveMount {
    name: MountName,
    /// The revision at which this mount was created: another of its name that was deleted has another.
    created: u64,
    log: RwLock<MountLog>,
    /// Grows with each append, for those who read the log itself.
    appended: watch::Sender<u64>,
    as_sent: Line,
    one_chain: Line,
    /// What the latter is made of, while somebody listens so.
    one: Mutex<OneChain>,
    /// Who only looks before he listens.
    probes: AtomicU32,
    source: Mutex<Option<Source>>,
    codec: Mutex<String>,
    /// Of sources that wait, by dj: as many as the mount has.
    kept_titles: Mutex<BTreeMap<String, Title>>,
    /// By which silence is counted.
    clock: AwakeClock,
    last_frame: Mutex<Option<Duration>>,
    gaps: AtomicU32,
    end_elsewhere: Mutex<Option<KnownEnd>>,
    playout: Mutex<Playout>,
    waiting_sources: AtomicU32,
    copying: Copying,
    /// The highest epoch that this node has chosen, used or not.
    chosen_epoch: AtomicU64,
}

impl LiveMount {
    pub(super) fn new(name: MountName, created: u64, clock: AwakeClock) -> Self {
        let mut log = MountLog::new(LogLimits::default());
        // An earlier version may still send frames of a deleted mount with this name. Its epochs are revisions.
        log.fence(created);
        Self {
            name,
            created,
            log: RwLock::new(log),
            appended: watch::Sender::default(),
            as_sent: Line::default(),
            one_chain: Line::default(),
            one: Mutex::default(),
            probes: AtomicU32::new(0),
            source: Mutex::default(),
            codec: Mutex::default(),
            kept_titles: Mutex::default(),
            clock,
            last_frame: Mutex::default(),
            gaps: AtomicU32::new(0),
            end_elsewhere: Mutex::default(),
            playout: Mutex::default(),
            waiting_sources: AtomicU32::new(0),
            copying: Copying::default(),
            chosen_epoch: AtomicU64::new(0),
        }
    }

    /// The mount.
    #[must_use]
    pub fn name(&self) -> &MountName {
        &self.name
    }

    /// The revision at which the mount was created.
    #[must_use]
    pub fn created(&self) -> u64 {
        self.created
    }

    /// Whether this is the mount that the catalog has, and not one of that name which was deleted.
    #[must_use]
    pub fn is_in(&self, catalog: &Catalog) -> bool {
        catalog.mounts.contains_key(&self.name) && catalog.created(&self.name) == self.created
    }

    /// Reads the log; `f` must be short.
    pub fn with_log<R>(&self, f: impl FnOnce(&MountLog) -> R) -> R {
        f(&self.log.read().expect(UNPOISONED))
    }

    /// Begins an epoch; frames of older ones are refused once its first frame has come.
    ///
    /// # Errors
    /// A newer epoch is known.
    pub fn begin_epoch(&self, start: EpochStart) -> Result<(), LogError> {
        self.log.write().expect(UNPOISONED).begin_epoch(start)
    }

    /// Begins this node's own epoch after what the log has; frames of older ones are refused from this moment on. The
    /// splicer makes the source's frames continue the stream. A merge epoch continues no particular frame.
    #[must_use]
    pub fn begin_own_epoch(&self, epoch: u64, content_type: &str, is_merge: bool) -> Splicer {
        let mut log = self.log.write().expect(UNPOISONED);
        let splicer = Splicer::new(epoch, content_type, &log);
        let start =
            EpochStart { epoch, content_type: content_type.to_owned(), continues: log.newest().filter(|_| !is_merge) };
        if let Err(error) = log.begin_epoch(start) {
            // A newer claim's frames are here already: this one's are refused one by one, until the catalog says so.
            tracing::debug!(mount = %self.name, %error, "the epoch is over as it begins");
        }
        log.fence(epoch);
        splicer
    }

    /// Refuses frames of older epochs from now on: the claim was made, and what its source sends is yet to be seen.
    pub fn fence(&self, epoch: u64) {
        self.log.write().expect(UNPOISONED).fence(epoch);
    }

    /// Records an epoch that this node has chosen.
    pub(crate) fn note_epoch(&self, epoch: u64) {
        self.chosen_epoch.fetch_max(epoch, Ordering::Relaxed);
    }

    /// The highest epoch that this log has taken or was fenced by, or that this node has chosen.
    pub fn highest_epoch(&self) -> u64 {
        let logged = self.with_log(|log| log.fenced_below().max(log.newest().unwrap_or_default().epoch));
        logged.max(self.chosen_epoch.load(Ordering::Relaxed))
    }

    /// What is in force before the first frame that a follower gets: headers and title. Headers of a chain that began in a
    /// gap take their place in the log.
    ///
    /// # Errors
    /// The headers' epoch is stale.
    pub fn prepare(&self, header: Option<Frame>, title: Option<Bytes>) -> Result<(), LogError> {
        let mut log = self.log.write().expect(UNPOISONED);
        if let Some(title) = title {
            log.set_title(Title::decode(&title));
        }
        let Some(header) = header else { return Ok(()) };
        match log.newest() {
            None => log.set_header(header),
            Some(newest) if header.position > newest && log.epoch_start(header.position.epoch).is_some() => {
                log.append_after_gap(header)?;
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Appends frames in order; those that are there already are passed over. `lost` is told of sequence numbers that
    /// nobody had.
    ///
    /// # Errors
    /// The epoch is stale, or a frame is missing before one of these.
    pub fn append(&self, frames: Vec<Frame>, over_gaps: Option<&mut u64>) -> Result<(), LogError> {
        self.append_marked(frames, &[], over_gaps)
    }

    /// The same with the marks of HLS's segments among them: no frame is seen without its marks, and no mark without its frame.
    pub(crate) fn append_marked(
        &self,
        frames: Vec<Frame>,
        marks: &[SegmentMark],
        mut over_gaps: Option<&mut u64>,
    ) -> Result<(), LogError> {
        let (mut result, mut appended, mut audio_us) = (Ok(()), 0, 0);
        let is_past = self.is_past();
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
            // Under the log's lock, so that a reader sees the lead that belongs to the frames.
            self.with_playout_clock(|clock, now| clock.advance(now, audio_us));
        }
        if appended > 0 {
            if self.silent_for() >= Some(LIVE_WITHIN) || over_gaps.is_some_and(|lost| *lost > 0) {
                self.gaps.fetch_add(1, Ordering::Relaxed);
            }
            *self.last_frame.lock().expect(UNPOISONED) = Some(self.clock.now());
        }
        self.appended.send_modify(|n| *n += 1);
        result
    }

    /// Takes in how far a sender has come with frames that are about to be appended.
    pub fn mark_progress(&self, marks: impl IntoIterator<Item = Progress>) {
        for mark in marks {
            self.log.write().expect(UNPOISONED).mark_progress(mark);
        }
    }

    /// How often frames came again after it was not live, or after some that were lost.
    #[must_use]
    pub fn gaps(&self) -> u32 {
        self.gaps.load(Ordering::Relaxed)
    }

    /// Tells of appends.
    #[must_use]
    pub fn appends(&self) -> watch::Receiver<u64> {
        self.appended.subscribe()
    }

    /// The newest frame's place.
    #[must_use]
    pub fn newest(&self) -> Option<Position> {
        self.with_log(MountLog::newest)
    }

    /// Whether frames came in lately.
    #[must_use]
    pub fn live(&self) -> bool {
        self.silent_for().is_some_and(|silent| silent < LIVE_WITHIN)
    }

    /// How long ago the last frame came, as far as this process was awake; `None` for never.
    #[must_use]
    pub fn silent_for(&self) -> Option<Duration> {
        let last = *self.last_frame.lock().expect(UNPOISONED);
        last.map(|at| self.clock.now().saturating_sub(at))
    }

    /// What the source sends that was here last: `mp3 44100 Hz stereo`; empty where there was none.
    #[must_use]
    pub fn codec(&self) -> String {
        self.codec.lock().expect(UNPOISONED).clone()
    }

    /// Keeps a title for a source that waits until the mount is free for it.
    pub fn keep_title(&self, dj: &str, title: Title) {
        self.kept_titles.lock().expect(UNPOISONED).insert(dj.to_owned(), title);
    }

    /// The title that was kept for a source.
    pub fn take_title(&self, dj: &str) -> Option<Title> {
        self.kept_titles.lock().expect(UNPOISONED).remove(dj)
    }

    // === listeners ===
    /// Counts a listener for as long as the guard lives.
    #[must_use]
    pub fn listen(self: &Arc<Self>) -> Listening {
        Listening::new(self.clone())
    }

    /// Listeners here.
    #[must_use]
    pub fn listeners(&self) -> u32 {
        self.as_sent.listeners() + self.one_chain.listeners()
    }

    /// Those of them that are reported: without who only looks.
    #[must_use]
    pub fn people(&self) -> u32 {
        self.listeners().saturating_sub(self.probes.load(Ordering::Relaxed))
    }

    /// Lets everybody go.
    pub fn end(&self) {
        for way in [Way::AsSent, Way::OneChain] {
            self.line(way).sealed.send_modify(|sealed| sealed.ended = true);
        }
        self.stop_source();
    }

    // === the source, if it is here ===

    /// Takes the place of this node's source for a connection; `None` while another has it.
    #[must_use]
    pub fn take_source(self: &Arc<Self>, seat: &Seat) -> Option<SourceHandle> {
        let mut source = self.source.lock().expect(UNPOISONED);
        if source.is_some() {
            return None;
        }
        let now = self.clock.now();
        *source = Some(Source { epoch: 0, last_byte: now, epoch_began: now, is_dead_air: false, seat: seat.clone() });
        Some(SourceHandle { live: self.clone() })
    }

    /// The source that is connected here.
    #[must_use]
    pub fn source(&self) -> Option<SourceState> {
        let now = self.clock.now();
        let source = self.source.lock().expect(UNPOISONED);
        source.as_ref().map(|source| source.state(now))
    }

    /// Asks the source that is here to give way to another, if `may` says so of it.
    pub fn displace(&self, may: impl FnOnce(SourceState) -> bool) -> bool {
        let now = self.clock.now();
        let aside_of = |source: &Source| may(source.state(now)).then(|| source.seat.aside.clone());
        let aside = self.source.lock().expect(UNPOISONED).as_ref().and_then(aside_of);
        aside.inspect(CancellationToken::cancel).is_some()
    }

    /// Sets the title through the source that is connected here; false if there is none.
    #[must_use]
    pub fn set_title(&self, title: Title) -> bool {
        let source = self.source.lock().expect(UNPOISONED);
        source.as_ref().is_some_and(|s| s.seat.titles.try_send(title).is_ok())
    }

    /// Ends the connection of the source that is here, if there is one.
    pub fn stop_source(&self) {
        let stop = self.source.lock().expect(UNPOISONED).as_ref().map(|source| source.seat.stop.clone());
        if let Some(stop) = stop {
            stop.cancel();
        }
    }

    /// What this node reports of the mount.
    #[must_use]
    pub fn load(&self) -> MountLoad {
        let (newest, bitrate, title, content_type) = self.with_log(|log| {
            let start = log.newest().and_then(|newest| log.epoch_start(newest.epoch));
            let content_type = start.map(|start| start.content_type.clone()).unwrap_or_default();
            (log.newest(), log.bitrate_bits_per_s(), log.title(), content_type)
        });
        let newest = newest.unwrap_or_default();
        MountLoad {
            epoch: newest.epoch,
            seq: newest.seq,
            live: self.live(),
            listeners: self.people(),
            bitrate_bits_per_s: bitrate,
            codec: self.codec(),
            content_type,
            title: title.map(|title| title.without_url()).unwrap_or_default(),
            has_waiting_source: self.has_waiting_source(),
            is_leftover: self.is_leftover(),
        }
    }
}
