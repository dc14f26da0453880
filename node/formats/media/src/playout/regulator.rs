//! Decides which frames of one source are played, held or dropped.

use std::time::Duration;

use autoradio_text::Title;

use super::{
    LeadTrend, PlayerBuffer, PlayoutClock, SourceKind, TOLERANCE_US,
    arrivals::{Arrivals, PAUSE, SETTLE, SETTLE_WAITING},
    drift::Drift,
    duration, micros,
    queue::Queue,
};
use crate::{Cut, NumberedItem, StreamItem, buffer_size::bytes_for};

/// Maximum queued audio per source, in microseconds. Reading from the source pauses at this limit. The value fits two
/// long HLS segments.
const QUEUE_US_MAX: i64 = 20_000_000;
/// How much audio is read ahead from a source that sends faster than real time, in microseconds. The value exceeds the
/// longest pause between two reads of such a source.
const READ_AHEAD_US: i64 = 5_000_000;
/// Maximum size of a queue whose frames have no durations. Each second of play time raises this limit.
const QUEUE_BYTES_MAX: usize = 8 << 20;
/// How much audio an HLS relay keeps queued, in microseconds, so that a late segment does not stall the stream.
const SEGMENT_RESERVE_US: i64 = 12_000_000;
/// For this long after a mount's first audio, frames are played as soon as they arrive. They form the initial burst for
/// the first listeners.
const START_PERIOD: Duration = Duration::from_secs(2);
/// The most audio in one step of the start period, in microseconds. Each such step first sets the clock back by its
/// length. After a longer one, listeners would count as having run dry, and skip audio.
const START_STEP_US_MAX: i64 = 1_000_000;
/// Cap on the frame duration used to decide when a frame is due, in microseconds. Longer frames are scheduled as if
/// they had this duration.
const FRAME_US_MAX: i64 = 1_000_000;

fn is_due(lead_us: i64, frame_us: i64) -> bool {
    lead_us + frame_us.min(FRAME_US_MAX) <= TOLERANCE_US
}

/// The next action for a source that is on air.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Append these items to the log.
    Play(Vec<NumberedItem>),
    /// Frames were dropped or inserted. Start a new splice, and append these headers and titles.
    Splice(Vec<NumberedItem>),
    /// Fill a gap: append this much fallback audio, if the mount has any, and then call
    /// [`Regulator::require_join_point`].
    Fill(Duration),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Off air, and nothing has played in the source's place.
    Waiting,
    /// Off air, while a fallback or another source plays. The source's audio for that period must be dropped.
    Covered,
    /// On air, but it is not yet known how much backlog will arrive.
    Joining(Join),
    /// The next item must be a frame at which a new listener could start (a join point).
    Splicing,
    Playing,
}

/// The circumstances in which a source goes on air.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Join {
    /// The source missed air time, because it was off air or stalled. Its audio for that period must be dropped.
    is_covered: bool,
    /// The source is resuming after a stall during which listeners received no audio at all.
    has_run_dry: bool,
    /// A gap that could not wait for the backlog has been filled.
    is_bridged: bool,
}

/// How a source began to send.
#[derive(Debug, Default)]
struct Opening {
    /// How long the source waited before its frames were read.
    admission: Duration,
    /// Whether the source will resend the audio missing from the log. If so, the gap need not be filled with other
    /// audio.
    resends: bool,
    /// Until this time, frames are played as they arrive.
    period_end: Duration,
}

/// Decides when the frames of one source are played. The source is initially off air.
#[derive(Debug)]
pub struct Regulator {
    kind: SourceKind,
    state: State,
    opening: Opening,
    queue: Queue,
    arrivals: Option<Arrivals>,
    trend: LeadTrend,
    /// A constant shortage of audio, which is filled at the next point where a decoder can join the stream.
    shortfall: Option<Duration>,
    drift: Drift,
}

impl Regulator {
    /// A regulator for a new source.
    #[must_use]
    pub fn new(kind: SourceKind) -> Self {
        Self {
            kind,
            state: State::Waiting,
            opening: Opening::default(),
            queue: Queue::default(),
            arrivals: None,
            trend: LeadTrend::default(),
            shortfall: None,
            drift: Drift::default(),
        }
    }

    /// The kind of source being regulated.
    #[must_use]
    pub fn kind(&self) -> SourceKind {
        self.kind
    }

    /// Sets whether the frames' durations add up to the play time. This is not always true of video streams.
    pub fn set_timed(&mut self, is_timed: bool) {
        self.queue.is_untimed = !is_timed;
    }

    /// Sets the current codec headers of a stream that was handed over from the previous process.
    pub fn set_header(&mut self, header: Option<Cut>) {
        self.queue.set_header(header);
    }

    /// Queues an item that has arrived.
    pub fn push(&mut self, now: Duration, item: NumberedItem, buffer: PlayerBuffer) {
        if matches!(item.item, StreamItem::Cut(_)) {
            self.note_arrival(now, item.item.duration_us().into(), buffer);
        }
        self.queue.push(item);
        // An encoder that starts late sends its title at the same time as the backlog to which the title belongs.
        if self.kind == SourceKind::Live && self.drift.has_started_late() && !self.drift.knows_reserve() {
            self.queue.advance_first_title();
        }
        if self.is_covered() {
            let kept_us = if self.queue.is_untimed { 0 } else { micros(buffer.max) + self.kept_us() };
            self.queue.needs_splice |= self.queue.keep_newest(kept_us);
            while self.is_too_large() {
                self.queue.discard();
                self.queue.needs_splice = true;
            }
        }
    }

    /// Whether a covered source is on air with only headers. The backlog that must be dropped is still to come.
    fn awaits_audio(&self) -> bool {
        matches!(self.state, State::Joining(Join { is_covered: true, .. }))
            && !self.queue.is_untimed
            && self.queue.audio_us() == 0
    }

    fn is_too_large(&self) -> bool {
        self.queue.bytes() >= QUEUE_BYTES_MAX + bytes_for(self.queue.audio_us().min(QUEUE_US_MAX).unsigned_abs())
    }

    fn note_arrival(&mut self, now: Duration, audio_us: i64, buffer: PlayerBuffer) {
        let awaits_audio = self.awaits_audio();
        let Some(arrivals) = self.arrivals.as_mut().filter(|_| !awaits_audio) else {
            let was_throttled = self.arrivals.is_some_and(|before| before.was_throttled);
            self.arrivals = Some(Arrivals::new(now, audio_us).throttled(was_throttled));
            return;
        };
        let is_starting = arrivals.last < self.opening.period_end;
        let (pause, is_expected) = arrivals.record(now, audio_us);
        // The rest of a sender's backlog belongs to the start of a new log too. It would otherwise stay queued.
        if is_starting
            && pause >= PAUSE
            && self.kind == SourceKind::LiveSender
            && std::mem::take(&mut self.opening.resends)
        {
            self.opening.period_end = now + START_PERIOD;
        }
        // A shortfall that is corrected in the middle of a backlog would leave the rest of that backlog queued.
        if !is_expected && pause >= PAUSE {
            self.trend = LeadTrend::default();
            self.shortfall = None;
        }
        if !is_expected && self.state == State::Playing {
            self.note_stall(pause, buffer);
        }
    }

    /// Rejoins after a stall that has emptied the players' buffers. Its whole backlog would add permanent latency.
    pub fn note_stall(&mut self, stall: Duration, buffer: PlayerBuffer) {
        if stall > buffer.max + PAUSE && self.kind != SourceKind::LiveSender {
            let is_covered = self.kind != SourceKind::File;
            self.state = State::Joining(Join { is_covered, has_run_dry: true, is_bridged: false });
        }
    }

    /// How much audio stays queued when the queue is trimmed, in addition to the audio that listeners have missed, in
    /// microseconds. It is zero except for HLS relays.
    fn kept_us(&self) -> i64 {
        if self.kind == SourceKind::Segmented { SEGMENT_RESERVE_US } else { 0 }
    }

    /// Whether the source must not be read until more of the queue has been played.
    #[must_use]
    pub fn is_full(&self) -> bool {
        !self.is_covered() && (self.queue.audio_us() >= QUEUE_US_MAX || self.is_too_large())
    }

    /// Records that the node reads the source more slowly than the source could send. Such a source is a recording, so
    /// its growing queue must not be treated as clock drift.
    pub fn note_throttled(&mut self) {
        self.drift.restart(None);
        self.arrivals = self.arrivals.map(|arrivals| arrivals.throttled(true));
    }

    /// Whether to keep reading from the source even though it is ahead of real time. Returns true while the playout
    /// clock controls when frames are played and the queue is short. Pausing reads at such a time would drain
    /// listeners' buffers.
    #[must_use]
    pub fn wants_more(&self, now: Duration) -> bool {
        let is_paced = self.state == State::Playing && !self.queue.is_untimed && now >= self.opening.period_end;
        is_paced && self.queue.audio_us() < READ_AHEAD_US
    }

    /// Records that a fallback or another source is playing instead of this source. From now on, the queue keeps only
    /// recent frames.
    pub fn cover(&mut self) {
        self.state = State::Covered;
        self.queue.needs_splice = true;
    }

    /// Drops what a live source has sent while it was off air, up to the newest join point.
    pub fn drop_covered_audio(&mut self) {
        if self.state == State::Covered && self.kind != SourceKind::File {
            self.queue.keep_newest(1);
        }
    }

    /// Whether an off-air source has new frames and can go on air.
    ///
    /// A source that was replaced by other audio must also have delivered its backlog, and must still be sending. The
    /// backlog alone proves nothing, because the source may have stalled after it. A stalled upstream server even sends
    /// its old burst to each new connection.
    #[must_use]
    pub fn is_ready(&self, now: Duration) -> bool {
        let Some(arrivals) = self.arrivals.filter(|_| self.queue.has_join_point()) else { return false };
        if !self.is_covered() {
            return true;
        }
        let is_flowing =
            arrivals.last >= arrivals.first + SETTLE_WAITING && now <= arrivals.last + arrivals.frame + PAUSE;
        now >= arrivals.steady_since + SETTLE_WAITING && (is_flowing || self.kind == SourceKind::Segmented)
    }

    /// The title of the audio that is played next, given the source's `newest` title.
    #[must_use]
    pub fn opening_title(&self, newest: Option<&Title>) -> Option<Title> {
        self.queue.opening_title(newest)
    }

    /// Records how long the source waited to be admitted. Its audio of that time is a backlog, and not a reserve.
    pub fn note_admission(&mut self, wait: Duration) {
        self.opening.admission = wait;
    }

    /// Records a stall before the source first goes on air. Its backlog is dropped once the source proves to be live.
    pub fn note_late_start(&mut self, stall: Duration) {
        self.drift.add_late_start(micros(stall));
    }

    /// Drops a covered sender's items below the number `next`, because another node has played them.
    pub fn skip_played(&mut self, next: u64) {
        while self.is_covered() && self.queue.front().is_some_and(|item| item.next <= next) {
            self.queue.discard();
        }
    }

    /// Records that the source has claimed the mount.
    pub fn go_on_air(&mut self) {
        let has_run_dry = matches!(self.state, State::Joining(Join { has_run_dry: true, .. }));
        self.state = State::Joining(Join { is_covered: self.is_covered(), has_run_dry, is_bridged: false });
    }

    /// Records that the source is a sender that has reconnected and will resend the audio missing from the log.
    pub fn expect_backlog(&mut self) {
        self.opening.resends = true;
    }

    /// Makes the source resume at a frame where a new listener could start (a join point). Call this after fallback
    /// audio, silence or another source's audio was appended to the log.
    pub fn require_join_point(&mut self) {
        self.queue.needs_splice = true;
    }

    /// Call this if nothing can fill a gap. The clock keeps only the deficit that the queued audio makes up.
    pub fn give_up_gap(&self, now: Duration, clock: &mut PlayoutClock) {
        clock.limit_deficit(now, duration(self.queue.audio_us() - self.kept_us()));
    }

    /// Sets whether playing stops before the next join point, so that a new epoch can begin there.
    pub fn stop_at_join_point(&mut self, stops: bool) {
        self.queue.stops_at_join_point = stops;
    }

    /// Whether playing has stopped before a join point.
    #[must_use]
    pub fn has_stopped(&self) -> bool {
        self.queue.stops_at_join_point && self.queue.starts_stream()
    }

    /// Whether the caller must act again even if no more frames arrive.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        self.has_queued() || self.queue.stops_at_join_point
    }

    /// Whether the source may begin with audio that another origin has played. A covered source drops that audio, and a
    /// sender with a new stream has none.
    #[must_use]
    pub fn may_resend(&self) -> bool {
        self.will_resend() || (!self.is_covered() && matches!(self.kind, SourceKind::Live | SourceKind::Segmented))
    }

    fn will_resend(&self) -> bool {
        self.opening.resends && !self.is_covered()
    }

    /// Whether the source missed air time because it was replaced or stalled, and has not been on air since.
    #[must_use]
    pub fn is_covered(&self) -> bool {
        matches!(self.state, State::Covered | State::Joining(Join { is_covered: true, .. }))
    }

    /// Continues playing at the end of the log without a splice, for example after a handover.
    pub fn resume(&mut self) {
        self.state = State::Playing;
    }

    /// Whether any items are queued. If so, [`Regulator::step`] may return a step later even if no more frames arrive.
    #[must_use]
    pub fn has_queued(&self) -> bool {
        self.queue.front().is_some()
    }

    /// The play time of the queued frames, in microseconds.
    #[must_use]
    pub fn queued_us(&self) -> i64 {
        self.queue.audio_us()
    }

    /// Returns the next step, if one is due. The caller must perform the step, which advances the clock, and then call
    /// this method again.
    pub fn step(&mut self, now: Duration, clock: &mut PlayoutClock, buffer: PlayerBuffer) -> Option<Step> {
        match self.state {
            State::Waiting | State::Covered => None,
            State::Joining(join) => self.join(join, now, clock, buffer),
            State::Splicing if !self.queue.needs_splice => {
                self.state = State::Playing;
                self.step(now, clock, buffer)
            }
            State::Splicing => self.queue.seek_join_point().then(|| {
                self.state = State::Playing;
                self.queue.needs_splice = false;
                Step::Splice(self.queue.preamble())
            }),
            State::Playing => self.correct(now, clock, buffer).or_else(|| self.play(now, clock)),
        }
    }

    /// Returns the steps that play the rest of the queue after the source has ended. This audio increases the clock's
    /// lead, which delays the next source by the same amount.
    pub fn flush(&mut self) -> Vec<Step> {
        let is_spliced = self.queue.needs_splice;
        if matches!(self.state, State::Waiting | State::Covered) || (is_spliced && !self.queue.seek_join_point()) {
            return Vec::new();
        }
        self.queue.needs_splice = false;
        // A covered source that is handed over must still join in the next process.
        if !self.is_covered() {
            self.state = State::Playing;
        }
        let splice = is_spliced.then(|| Step::Splice(self.queue.preamble()));
        splice.into_iter().chain([Step::Play(std::iter::from_fn(|| self.queue.pop()).collect())]).collect()
    }

    /// Aligns the queued audio with the playout clock when the source goes on air. Drops audio for the air time that
    /// the source has missed, or requests filler audio if there is a gap.
    fn join(&mut self, join: Join, now: Duration, clock: &mut PlayoutClock, buffer: PlayerBuffer) -> Option<Step> {
        let arrivals = self.arrivals.filter(|_| self.has_queued())?;
        let resends = self.will_resend();
        let is_settled = now >= arrivals.steady_since + SETTLE && !self.awaits_audio();
        let has_backlog = self.queue.audio_us() > TOLERANCE_US + micros(arrivals.frame);
        if !resends || self.kind != SourceKind::LiveSender {
            // A sender's whole backlog counts against the deficit. The rest would otherwise stay queued.
            let is_late = has_backlog && self.kind == SourceKind::LiveSender && !join.is_covered;
            let limit = buffer.max.max(if is_late { duration(self.queue.audio_us()) } else { arrivals.frame });
            if is_late && !is_settled && clock.deficit(now) > Some(limit) {
                return None;
            }
            // The deficit must grow during a wait for audio, because it starts the fallback.
            let wait = if self.awaits_audio() { now.saturating_sub(arrivals.last) } else { Duration::ZERO };
            clock.limit_deficit(now, limit + wait);
        }
        let (mut gap_us, mut rounding_us) = (0, 0);
        match clock.deficit(now) {
            None => {}
            // There is no gap to measure if a sender is about to resend its backlog, or if the audio is not timed.
            Some(_) if resends || self.queue.is_untimed => {}
            // A source may send only headers for a long time. The gap is filled later, unless it would count as a stall.
            Some(deficit)
                if self.queue.audio_us() == 0
                    && !self.awaits_audio()
                    && deficit + buffer.frame + SETTLE * 2 < buffer.stall_limit() => {}
            Some(deficit) => {
                // A source is not read while the node claims the mount for it or is paused. That audio is about to arrive.
                let unread = now.saturating_sub(arrivals.last + arrivals.frame);
                let missing_us = micros(deficit) - if join.is_covered { micros(unread) } else { 0 };
                gap_us = missing_us - self.queue.audio_us();
                // A splice drops the frames before the first join point.
                if self.queue.needs_splice || gap_us > TOLERANCE_US {
                    gap_us += self.queue.before_join_point_us();
                }
                // Stop waiting for the backlog when the players' buffers are about to run empty. If the buffers are
                // already empty, keep waiting, because the backlog will be dropped or will fill the gap.
                let is_dry = join.has_run_dry || (has_backlog && !join.is_covered && deficit >= buffer.max);
                let may_wait = deficit + SETTLE * 2 < buffer.stall_limit() || is_dry;
                if !is_settled && may_wait && (join.is_covered || gap_us > TOLERANCE_US) {
                    return None;
                }
                if join.is_covered {
                    // Audio that arrives after the last trim would stay queued, and later be dropped as drift.
                    if !is_settled && gap_us > TOLERANCE_US && !join.is_bridged {
                        self.state = State::Joining(Join { is_bridged: true, ..join });
                        return Some(Step::Fill(duration(gap_us)));
                    }
                    self.queue.needs_splice |= self.queue.keep_newest((missing_us + self.kept_us()).max(1));
                    let is_streaming = arrivals.last >= arrivals.delivery.0 + SETTLE_WAITING;
                    let has_unread_surplus = may_wait && is_streaming && missing_us + self.kept_us() < -TOLERANCE_US;
                    // Only the fallback's last frame is awaited. A longer wait would cost the source its opening.
                    let lead_us = clock.lead_us(now)?;
                    let is_early = !is_due(lead_us, micros(arrivals.frame)) && lead_us <= TOLERANCE_US + FRAME_US_MAX;
                    if self.awaits_audio() || ((has_unread_surplus || is_early) && self.kind != SourceKind::File) {
                        return None;
                    }
                    // The distance back to a join point stays queued. Listeners would notice if it were dropped later.
                    rounding_us =
                        (self.queue.audio_us() - self.kept_us() - missing_us).clamp(0, micros(buffer.min) / 2);
                }
            }
        }
        let is_filled = gap_us > TOLERANCE_US;
        let held_us = arrivals.held_us(now + if resends { Duration::ZERO } else { self.opening.admission });
        match join.is_covered {
            true => self.drift = Drift::default(),
            false => self.drift.add_wait(clock.lead_us(now).map_or(0, |us| us + held_us).max(0)),
        }
        // After missed air time or a filled gap, the queued audio belongs to a period that has passed. It does not
        // count as a reserve.
        self.drift.restart((join.is_covered || is_filled).then(|| self.kept_us() + rounding_us));
        self.state = State::Splicing;
        self.trend = LeadTrend::default();
        self.shortfall = None;
        if is_filled { Some(Step::Fill(duration(gap_us))) } else { self.step(now, clock, buffer) }
    }

    /// Compensates for an encoder clock that runs slow or fast, and for gaps whose audio the source will never deliver.
    fn correct(&mut self, now: Duration, clock: &mut PlayoutClock, buffer: PlayerBuffer) -> Option<Step> {
        if self.queue.starts_at_join_point()
            && let Some(shortfall) = self.shortfall.take()
        {
            self.state = State::Splicing;
            clock.limit_deficit(now, buffer.max);
            return Some(Step::Fill(shortfall.min(clock.deficit(now)?)));
        }
        let queued_us = self.queue.audio_us();
        // Overdue audio is about to be played. It would pass for a reserve, and hide the delay of a source that has waited.
        // The wait of a late start includes that audio.
        if self.drift.has_pending_wait() && !self.drift.has_started_late() && queued_us > 0 && clock.lead_us(now)? < 0 {
            return None;
        }
        let surplus_us = self.drift.record(now, queued_us, self.kept_us())?;
        let may_drop = self.kind != SourceKind::File && !self.is_full();
        (may_drop && self.queue.keep_newest(queued_us - surplus_us)).then(|| Step::Splice(self.queue.preamble()))
    }

    /// Plays the items that are due.
    fn play(&mut self, now: Duration, clock: &mut PlayoutClock) -> Option<Step> {
        if clock.lead_us(now).is_none() {
            clock.start_period_end = now + START_PERIOD;
        }
        self.opening.period_end = clock.start_period_end.max(self.opening.period_end);
        let sets_clock = self.queue.is_untimed || now < self.opening.period_end;
        let (lead_us, mut played_us, mut items) = (clock.lead_us(now).unwrap_or(0), 0, Vec::new());
        while let Some(length_us) = self.queue.front().map(|item| i64::from(item.item.duration_us()))
            && !self.has_stopped()
            && (sets_clock || is_due(lead_us + played_us, length_us))
            && (self.queue.is_untimed || !sets_clock || played_us == 0 || played_us + length_us <= START_STEP_US_MAX)
        {
            played_us += length_us;
            items.extend(self.queue.pop());
        }
        if items.is_empty() {
            return None;
        }
        if self.queue.is_untimed {
            clock.set_lead(now, -played_us);
        } else if sets_clock && played_us > 0 {
            clock.set_lead(now, clock.lead_us(now).map_or(-played_us, |lead| lead.min(-played_us)));
        } else if played_us > 0 {
            self.shortfall = self.trend.record(now, lead_us + played_us).or(self.shortfall);
        }
        Some(Step::Play(items))
    }
}
