//! Puts both tracks on one clock that never jumps.
//!
//! Time stamps are trusted as long as they are close to those of the items that arrived just before. Otherwise the
//! track is moved so that it continues. If the other track then jumps by about as much, both move by the same amount,
//! which keeps them in sync.

use serde::{Deserialize, Serialize};

use super::{AUDIO, Item, Rate, Role, VIDEO};

/// Tracks that arrive further apart than this have different clocks.
const SKEW_MS_MAX: i64 = 4_000;
/// The longest pause of the whole stream that is kept. One frame then still fits into an HLS segment.
const PAUSE_MS_MAX: i64 = 8_000;
/// A smaller step back is jitter.
const JITTER_MS_MAX: i64 = 50;
/// A track that is this much later than usual has paused.
const PAUSED_MS: i64 = 1_000;
/// A track that leads by more does so because the other one has paused.
const LEAD_MS_MAX: i64 = 80;
/// How long after one track's jump the other track may follow it.
const FOLLOW_MS_MAX: i64 = 20_000;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Clock {
    /// Added to the source's time stamps.
    offset: i64,
    /// The highest time so far, and the highest presentation time.
    newest: Option<(i64, i64)>,
    /// The usual time from one item to the next.
    step: f64,
    /// How far the newest item was behind the other track when it arrived.
    lag: i64,
}

/// A jump that the other track has not made.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Jump {
    track: usize,
    time: i64,
    offsets_before: [i64; 2],
}

pub(super) struct Placed {
    pub(super) time: i64,
    pub(super) is_jump: bool,
    /// How far the other track's items since its last jump must move.
    pub(super) other_by: i64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Clocks {
    rate: Rate,
    reorder_ms: i64,
    tracks: [Clock; 2],
    jump: Option<Jump>,
}

impl Clocks {
    pub(super) fn new(rate: Rate, reorder_ms: i64) -> Self {
        Self { rate, reorder_ms, tracks: Default::default(), jump: None }
    }

    pub(super) fn offset(&self, track: usize) -> i64 {
        self.tracks[track].offset
    }

    pub(super) fn newest(&self, track: usize) -> Option<i64> {
        self.tracks[track].newest.map(|(time, _)| time)
    }

    /// `None` if the track has not started.
    pub(super) fn lag(&self, track: usize) -> Option<i64> {
        self.newest(track).map(|_| self.tracks[track].lag.max(0))
    }

    pub(super) fn is_alone_in_jump(&self, track: usize) -> bool {
        self.jump.is_some_and(|jump| jump.track == track)
    }

    /// Finds an item's time in the output. Silence has been written up to `silence_end`.
    pub(super) fn place(&mut self, track: usize, item: &Item, silence_end: Option<i64>) -> Placed {
        let (rate, other_offset, stated) = (self.rate, self.offset(1 - track), item.time + self.offset(track));
        let now = self.newest(VIDEO).max(self.newest(AUDIO)).unwrap_or(stated);
        let skew = rate.ticks(SKEW_MS_MAX);
        let is_other_flowing = self.newest(1 - track).is_some_and(|newest| now - newest <= skew);
        let lead = if is_other_flowing { skew } else { rate.ticks(PAUSE_MS_MAX) };
        let back = rate.ticks(if track == VIDEO { self.reorder_ms.max(JITTER_MS_MAX) } else { JITTER_MS_MAX });
        let earliest = self.newest(track).map_or(i64::MIN, |newest| newest - back).max(now - skew);
        let (is_jump, floor) = (!(earliest..=now + lead).contains(&stated), silence_end.filter(|_| track == AUDIO));
        if is_jump {
            self.follow_jump(track, item, now, floor);
        } else if let Some(late) = floor.map(|floor| floor - stated).filter(|late| *late > back) {
            // The sound was only held up, and silence has taken its place. The picture waits for it.
            self.tracks.iter_mut().for_each(|clock| clock.offset += late);
        }
        let (time, other_by) = (item.time + self.offset(track), self.offset(1 - track) - other_offset);
        let other = &mut self.tracks[1 - track].newest;
        *other = other.map(|(newest, shown)| (newest + other_by, shown + other_by));
        let lag = other.map_or(0, |(newest, _)| (newest - time).clamp(-rate.ticks(LEAD_MS_MAX), skew));
        self.tracks[track].note(item, time, lag, rate);
        Placed { time, is_jump, other_by }
    }

    fn follow_jump(&mut self, track: usize, item: &Item, now: i64, floor: Option<i64>) {
        let (own, rate, offsets_before) = (self.tracks[track], self.rate, self.tracks.map(|clock| clock.offset));
        let next = own.newest.map(|(newest, shown)| match item.role {
            // A key frame must also be shown after all pictures before it.
            Role::Refresh => newest.max(shown - item.delay) + own.step.round() as i64,
            _ => newest + own.step.round() as i64,
        });
        // The first sound lies somewhere between two pictures.
        let lag = if own.newest.is_none() && track == AUDIO { -self.tracks[VIDEO].step as i64 / 2 } else { own.lag };
        let beside = (now - lag).max(floor.unwrap_or(i64::MIN));
        let earliest = next.max(floor).unwrap_or(beside);
        let has_paused = next.is_none_or(|next| next < beside - rate.ticks(PAUSED_MS));
        self.tracks[track].offset = if has_paused { beside } else { earliest } - item.time;

        self.jump.take_if(|jump| now - jump.time > rate.ticks(FOLLOW_MS_MAX));
        let jump = *self.jump.get_or_insert(Jump { track, time: now, offsets_before });
        let mut moves = [VIDEO, AUDIO].map(|it| self.offset(it) - jump.offsets_before[it]);
        if jump.track == track || moves[VIDEO].abs_diff(moves[AUDIO]) > rate.ticks(SKEW_MS_MAX).unsigned_abs() {
            return;
        }
        moves[track] = earliest - item.time - jump.offsets_before[track];
        // Whole packets of silence must fit into the gap in the sound.
        let (gap, packet) = ((moves[VIDEO] - moves[AUDIO]).max(0) as f64, self.tracks[AUDIO].step.max(1.0));
        let common = moves[AUDIO] + ((gap / packet).ceil() * packet).round() as i64;
        let common = if (-rate.ticks(PAUSE_MS_MAX)..0).contains(&common) { 0 } else { common };
        self.tracks.iter_mut().zip(jump.offsets_before).for_each(|(clock, before)| clock.offset = before + common);
        self.jump = None;
    }
}

impl Clock {
    fn note(&mut self, item: &Item, time: i64, lag: i64, rate: Rate) {
        let (newest, shown) = self.newest.unwrap_or((time, time + item.delay));
        let step = time.abs_diff(newest) as f64;
        self.step = match item.role {
            Role::Sound(ticks) if ticks > 0.0 => ticks,
            _ if step == 0.0 || step > rate.ticks(PAUSED_MS) as f64 => self.step,
            // Reordered and skipped pictures make single steps too long.
            _ if self.step > 0.0 => step.min(self.step * 1.1),
            _ => step,
        };
        (self.newest, self.lag) = (Some((newest.max(time), shown.max(time + item.delay))), lag);
    }
}
