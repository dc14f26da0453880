//! The sources of a mount that are connected to this node.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_description::StreamDescription;
use autoradio_placement::reports::silence::Silence;
use autoradio_text::Title;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;
use tracing_mutex::stdsync::Mutex;

use super::{
    AwakeClock, LiveMount, UNPOISONED,
    last_silence::{LastSilence, SoundReading},
};

/// How long before a source connects its first title may arrive. Encoders send it while they connect, and automation
/// software sends it even earlier.
pub(crate) const TITLE_LEAD_MAX: Duration = Duration::from_secs(60);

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
    /// Whether the audio has been silent for longer than the mount allows.
    pub is_silent: bool,
    /// Whether other audio must therefore replace it.
    pub is_dead_air: bool,
}

/// The channels that control a source while it holds a mount's source slot.
#[derive(Clone, Debug)]
pub struct SourceControl {
    /// Outlives the source's hold on the slot, because an old title may arrive when the source returns.
    title_order: Arc<Mutex<TitleOrder>>,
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

impl SourceControl {
    /// The control of a source that connects now.
    pub fn new(priority: i32, titles: mpsc::Sender<Title>, stop: CancellationToken) -> Self {
        let title_order = Arc::new(Mutex::new(TitleOrder::new(Instant::now())));
        Self { title_order, priority, titles, stop, displace: CancellationToken::new() }
    }
}

#[derive(Debug)]
struct Source {
    epoch: u64,
    /// When the source last sent data, on the mount's clock that excludes pauses of this process.
    last_byte: Duration,
    acquired: Duration,
    epoch_began: Duration,
    is_silent: bool,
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
            is_silent: self.is_silent,
            is_dead_air: self.is_dead_air,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Waiter {
    /// Empty for a source that is no DJ.
    dj: String,
    /// The cluster time before which the source may not go on air, or 0.
    start_ms: u64,
    /// Whether it must make a sound before it may go on air.
    is_silent: bool,
}

/// A mount's local source, and the sources that wait for its slot.
#[derive(Debug, Default)]
pub struct SourceSlot {
    clock: AwakeClock,
    source: Mutex<Option<Source>>,
    /// Outlives its source, which playlists replace as soon as the silence is detected.
    last_silence: Mutex<Option<LastSilence>>,
    changed: watch::Sender<()>,
    codec: Mutex<StreamDescription>,
    file: Mutex<String>,
    /// The latest title of each waiting source, by DJ. Bounded by the mount's number of DJs.
    pending_titles: Mutex<BTreeMap<String, Title>>,
    waiting_sources: Mutex<Vec<Waiter>>,
    chosen_epoch: AtomicU64,
    needs_merge: AtomicBool,
}

impl SourceSlot {
    pub(super) fn new(clock: AwakeClock) -> Self {
        Self { clock, ..Self::default() }
    }

    /// The state of the source that is connected to this node, if any.
    pub fn source(&self) -> Option<SourceState> {
        let now = self.clock.now();
        let source = self.source.lock().expect(UNPOISONED);
        source.as_ref().map(|source| source.state(now))
    }

    /// The latest silence of a source on this node, if it has just been detected or has just ended.
    pub fn silence(&self) -> Option<Silence> {
        let last = *self.last_silence.lock().expect(UNPOISONED);
        last?.report(self.clock.total())
    }

    fn end_silence(&self, ago: Duration) {
        if let Some(last) = &mut *self.last_silence.lock().expect(UNPOISONED) {
            last.end(self.clock.total().saturating_sub(ago));
        }
    }

    /// Returns a receiver that is notified when the slot becomes free, and when its source gets an epoch.
    pub(crate) fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Whether the local source has claimed the mount, and so writes the log.
    pub(crate) fn is_origin(&self) -> bool {
        self.source().is_some_and(|source| source.epoch != 0)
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
        stop.inspect(CancellationToken::cancel);
    }

    /// The format of the last local source, such as `mp3 44100 Hz stereo`. Empty if there was no local source.
    pub fn codec(&self) -> StreamDescription {
        self.codec.lock().expect(UNPOISONED).clone()
    }

    /// The fallback file that is playing; otherwise empty.
    pub(crate) fn file(&self) -> String {
        self.file.lock().expect(UNPOISONED).clone()
    }

    pub(crate) fn note_epoch(&self, epoch: u64) {
        self.chosen_epoch.fetch_max(epoch, Ordering::Relaxed);
    }

    /// The highest epoch that this node has chosen, used or not.
    pub(super) fn chosen_epoch(&self) -> u64 {
        self.chosen_epoch.load(Ordering::Relaxed)
    }

    /// Whether the source on this node must start a new epoch to merge logs that have diverged.
    pub(crate) fn needs_merge(&self) -> bool {
        self.needs_merge.load(Ordering::SeqCst)
    }

    pub(crate) fn set_needs_merge(&self, needs_merge: bool) {
        self.needs_merge.store(needs_merge, Ordering::SeqCst);
    }

    /// Whether a source is connected to this node and waiting to go on air on this mount.
    pub fn has_waiting_source(&self) -> bool {
        !self.waiting_sources.lock().expect(UNPOISONED).is_empty()
    }

    /// The DJs among the waiting sources. The music does not stop for one who is silent, so those are left out.
    pub fn waiting_djs(&self) -> BTreeSet<String> {
        let dj_of = |waiter: &Waiter| (!waiter.dj.is_empty()).then(|| waiter.dj.clone());
        self.waiting_sources
            .lock()
            .expect(UNPOISONED)
            .iter()
            .filter(|waiter| !waiter.is_silent)
            .filter_map(dj_of)
            .collect()
    }

    /// The cluster time before which none of the waiting sources may go on air, or 0.
    pub(super) fn waits_until_ms(&self) -> u64 {
        self.waiting_sources.lock().expect(UNPOISONED).iter().map(|waiter| waiter.start_ms).min().unwrap_or(0)
    }

    /// Removes a waiting source, and adds `new` in the same step.
    fn replace_waiter(&self, old: &Waiter, new: Option<Waiter>) {
        let mut waiting = self.waiting_sources.lock().expect(UNPOISONED);
        if let Some(index) = waiting.iter().position(|it| it == old) {
            waiting.swap_remove(index);
        }
        waiting.extend(new);
    }

    /// Stores a waiting source's title until that source goes on air.
    pub fn store_title(&self, dj: &str, title: Title) {
        self.pending_titles.lock().expect(UNPOISONED).insert(dj.to_owned(), title);
    }

    /// Removes and returns the title that was stored for a waiting source.
    pub fn take_title(&self, dj: &str) -> Option<Title> {
        self.pending_titles.lock().expect(UNPOISONED).remove(dj)
    }

    /// Passes a new title to whichever source is on air here. Returns whether a source accepted it.
    #[must_use]
    pub fn set_title(&self, title: Title) -> bool {
        self.set_title_for(0, Duration::ZERO, title)
    }

    /// Passes a title that has waited for `age` to the source of `epoch` or a later one. A replaced source keeps its slot
    /// for a moment, and must not get its successor's title. Returns false if the caller must retry.
    pub(crate) fn set_title_for(&self, epoch: u64, age: Duration, title: Title) -> bool {
        self.source.lock().expect(UNPOISONED).as_ref().filter(|source| source.epoch >= epoch).is_some_and(|source| {
            let Ok(permit) = source.control.titles.try_reserve() else { return false };
            if source.control.title_order.lock().expect(UNPOISONED).record(Instant::now(), age) {
                permit.send(title);
            }
            true
        })
    }
}

/// Guard for a mount's source slot on this node. Dropping it frees the slot.
#[derive(Debug)]
pub struct SourceHandle {
    live: Arc<LiveMount>,
}

impl SourceHandle {
    /// Acquires the mount's source slot on this node. Returns `None` if another source holds it.
    #[must_use]
    pub fn acquire(live: &Arc<LiveMount>, control: &SourceControl) -> Option<Self> {
        let mut source = live.slot.source.lock().expect(UNPOISONED);
        if source.is_some() {
            return None;
        }
        let now = live.slot.clock.now();
        *source = Some(Source {
            epoch: 0,
            last_byte: now,
            acquired: now,
            epoch_began: now,
            is_silent: false,
            is_dead_air: false,
            control: control.clone(),
        });
        Some(Self { live: live.clone() })
    }

    fn change(&self, f: impl FnOnce(&mut Source)) {
        if let Some(source) = &mut *self.live.slot.source.lock().expect(UNPOISONED) {
            f(source);
        }
    }

    /// Records the epoch of a successful claim. Resets the idle time, so that the wait for the claim does not count
    /// against the source.
    pub fn set_epoch(&self, epoch: u64) {
        let now = self.live.slot.clock.now();
        self.change(|s| (s.epoch, s.last_byte, s.epoch_began) = (epoch, now, now));
        self.live.slot.changed.send_replace(());
    }

    pub(crate) fn set_priority(&self, priority: i32) {
        self.change(|s| s.control.priority = priority);
    }

    /// Records that the source has just sent data.
    pub fn received(&self) {
        let now = self.live.slot.clock.now();
        self.change(|s| s.last_byte = now);
    }

    /// Records whether the audio has been silent for the mount's `--silence-after`. The newest audio is on air at the
    /// cluster time `now_ms`.
    pub(crate) fn set_silence(&self, reading: SoundReading, is_dead_air: bool, now_ms: u64) {
        let slot = &self.live.slot;
        self.change(|source| {
            source.is_dead_air = is_dead_air;
            match (std::mem::replace(&mut source.is_silent, matches!(reading, SoundReading::Silent(_))), reading) {
                (false, SoundReading::Silent(length)) => {
                    let on_air = length.min(slot.clock.now().saturating_sub(source.acquired));
                    let silence = LastSilence::new(on_air, now_ms, slot.clock.total());
                    *slot.last_silence.lock().expect(UNPOISONED) = Some(silence);
                }
                (true, SoundReading::Audible(length)) => slot.end_silence(length),
                _ => {}
            }
        });
    }

    /// Records the audio format that the parser detected.
    pub fn set_codec(&self, codec: StreamDescription) {
        *self.live.slot.codec.lock().expect(UNPOISONED) = codec;
    }

    /// Records the fallback file that is playing, for the status.
    pub fn set_file(&self, file: String) {
        *self.live.slot.file.lock().expect(UNPOISONED) = file;
    }
}

impl Drop for SourceHandle {
    fn drop(&mut self) {
        self.set_file(String::new());
        self.live.slot.end_silence(Duration::ZERO);
        let _former = self.live.slot.source.lock().expect(UNPOISONED).take();
        self.live.slot.changed.send_replace(());
    }
}

/// Guard for a source that is connected to this node and waits for the mount.
#[derive(Debug)]
pub struct WaitingSource {
    live: Arc<LiveMount>,
    waiter: Waiter,
}

impl WaitingSource {
    /// Counts a waiting source of the mount until the guard is dropped. `dj` is empty for a source that is no DJ.
    pub fn new(live: &Arc<LiveMount>, dj: &str) -> Self {
        let waiter = Waiter { dj: dj.to_owned(), start_ms: 0, is_silent: false };
        live.slot.waiting_sources.lock().expect(UNPOISONED).push(waiter.clone());
        Self { live: live.clone(), waiter }
    }

    /// Records the cluster time before which the source may not go on air. 0 means that it may at any time.
    pub fn set_start(&mut self, start_ms: u64) {
        if start_ms != self.waiter.start_ms {
            self.replace(Waiter { start_ms, ..self.waiter.clone() });
        }
    }

    /// Records whether the source must make a sound before it may go on air.
    pub fn set_silent(&mut self, is_silent: bool) {
        if is_silent != self.waiter.is_silent {
            self.replace(Waiter { is_silent, ..self.waiter.clone() });
        }
    }

    fn replace(&mut self, waiter: Waiter) {
        self.live.slot.replace_waiter(&self.waiter, Some(waiter.clone()));
        self.waiter = waiter;
    }
}

impl Drop for WaitingSource {
    fn drop(&mut self) {
        self.live.slot.replace_waiter(&self.waiter, None);
    }
}

/// Orders the titles of one source. Titles that have waited for the source at several nodes arrive in any order.
#[derive(Debug)]
struct TitleOrder {
    /// When the newest title arrived here, and how long it had waited by then.
    newest: (Instant, Duration),
}

impl TitleOrder {
    /// Titles from long before `connected` belong to an earlier connection, such as a sound check.
    fn new(connected: Instant) -> Self {
        Self { newest: (connected, TITLE_LEAD_MAX) }
    }

    /// Records a title that has waited for `age`. Returns false if a newer title has arrived before it.
    fn record(&mut self, now: Instant, age: Duration) -> bool {
        let (arrived, waited) = self.newest;
        let is_newest = age <= waited.saturating_add(now - arrived);
        if is_newest {
            self.newest = (now, age);
        }
        is_newest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn title_that_has_waited_does_not_replace_a_newer_one() {
        let connected = Instant::now();
        let (mut order, start) = (TitleOrder::new(connected), connected + Duration::from_secs(600));
        for (at_s, age_s, is_set) in [
            (0, 700, false),
            (0, 300, true),
            (0, 600, false),
            (1, 100, true),
            (2, 0, true),
            (2, 0, true),
            (3, 2, false),
        ] {
            assert_eq!(order.record(start + Duration::from_secs(at_s), Duration::from_secs(age_s)), is_set, "{age_s}");
        }
    }
}
