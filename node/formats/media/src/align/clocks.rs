//! Puts both tracks on one clock that never jumps.
//!
//! Time stamps are trusted as long as they are close to those of the items that arrived just before. Otherwise the
//! track is moved so that it continues. If the other track then jumps by about as much, both move by the same amount,
//! which keeps them in sync. A single wrong time stamp moves nothing for good.

use serde::{Deserialize, Serialize};

use super::{AUDIO, Item, Rate, Role, VIDEO, WAIT_MS};

/// Tracks that start further apart than this have different clocks.
const SKEW_MS_MAX: i64 = 4_000;
/// The longest pause of the whole stream that is kept. One frame then still fits into an HLS segment.
const PAUSE_MS_MAX: i64 = 8_000;
/// A smaller step back is jitter.
const JITTER_MS_MAX: i64 = 50;
/// How far a picture may be shown before the key frame that precedes it, as in an open GOP.
const LEADING_MS_MAX: i64 = 1_000;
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
    /// The same before the item that raised them last. That item may have a wrong time, or be ahead of reordered ones.
    confirmed: Option<(i64, i64)>,
    key_time: i64,
    /// The usual time from one item to the next.
    step: f64,
    /// How far the newest item was behind the other track when it arrived.
    lag: i64,
    /// The highest lag. It fades within about a minute.
    lag_max: i64,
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
    /// The right time of the track's previous item, if its own has turned out to be wrong.
    pub(super) correction: Option<i64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Clocks {
    rate: Rate,
    /// Whether pictures have only presentation times, which go back if they are reordered.
    is_reordered: bool,
    tracks: [Clock; 2],
    jump: Option<Jump>,
}

impl Clocks {
    pub(super) fn new(rate: Rate, is_reordered: bool) -> Self {
        Self { rate, is_reordered, tracks: Default::default(), jump: None }
    }

    pub(super) fn offset(&self, track: usize) -> i64 {
        self.tracks[track].offset
    }

    pub(super) fn newest(&self, track: usize) -> Option<i64> {
        self.tracks[track].newest.map(|(time, _)| time)
    }

    pub(super) fn confirmed(&self, track: usize) -> Option<i64> {
        self.tracks[track].confirmed.map(|(time, _)| time)
    }

    /// How long the other track waits for this one. A track that has not started gets twice the usual time.
    pub(super) fn wait(&self, track: usize) -> i64 {
        let (clock, usual) = (self.tracks[track], self.rate.ticks(WAIT_MS));
        clock.newest.map_or(2 * usual, |_| (usual + clock.lag.max(0)).max(clock.lag_max + usual / 3))
    }

    pub(super) fn is_alone_in_jump(&self, track: usize) -> bool {
        self.jump.is_some_and(|jump| jump.track == track)
    }

    /// Whether an item continues its track, but long after the other track has passed its time.
    pub(super) fn is_late(&self, track: usize, item: &Item) -> bool {
        let (stated, wait) = (item.time + self.offset(track), self.rate.ticks(WAIT_MS) + self.tracks[track].lag.max(0));
        self.newest(track).is_some_and(|newest| stated >= newest)
            && self.confirmed(1 - track).is_some_and(|other| other - stated > wait)
    }

    /// Takes the newest of some late items. If that is still late, the track's clock stood still while it paused.
    pub(super) fn catch_up(&mut self, track: usize, newest: &Item) {
        let stated = newest.time + self.offset(track);
        let behind = self.newest(1 - track).map_or(0, |other| other - self.tracks[track].lag - stated);
        self.tracks[track].offset += if behind > self.rate.ticks(PAUSED_MS) { behind } else { 0 };
    }

    /// Finds an item's time in the output. Silence has been written up to `silence_end`.
    pub(super) fn place(&mut self, track: usize, item: &Item, silence_end: Option<i64>) -> Placed {
        self.undo_lone_jump(track, item);
        let (rate, other_offset, stated) = (self.rate, self.offset(1 - track), item.time + self.offset(track));
        let (jitter, own) = (rate.ticks(JITTER_MS_MAX), self.tracks[track]);
        let is_after_outlier =
            stated < self.earliest(track, item) && self.confirmed(track).is_some_and(|it| stated > it);
        let correction = self.confirmed(track).filter(|_| is_after_outlier).map(|before| before.midpoint(stated));
        if is_after_outlier {
            self.tracks[track].newest = own.confirmed;
        }
        let now = self.newest(VIDEO).max(self.newest(AUDIO)).unwrap_or(stated);
        let is_jump = !(self.earliest(track, item)..=self.latest(track, item, now)).contains(&stated);
        let floor = silence_end.filter(|_| track == AUDIO);
        if is_jump {
            self.follow_jump(track, item, now, floor);
        } else if let Some(late) = floor.map(|floor| floor - stated).filter(|late| *late > jitter) {
            // The sound was only held up, and silence has taken its place. The picture waits for it.
            self.tracks.iter_mut().for_each(|clock| clock.offset += late);
        }
        let (time, other_by) = (item.time + self.offset(track), self.offset(1 - track) - other_offset);
        let other = &mut self.tracks[1 - track];
        [other.newest, other.confirmed] =
            [other.newest, other.confirmed].map(|it| it.map(|(time, shown)| (time + other_by, shown + other_by)));
        let lag = other.newest.map_or(0, |(newest, _)| newest - time);
        self.tracks[track].note(item, time, lag.clamp(-rate.ticks(LEAD_MS_MAX), rate.ticks(SKEW_MS_MAX)), rate);
        Placed { time, is_jump, other_by, correction }
    }

    /// The lowest time that continues a track.
    fn earliest(&self, track: usize, item: &Item) -> i64 {
        let Some(newest) = self.newest(track) else {
            return self.confirmed(1 - track).map_or(i64::MIN, |other| other - self.rate.ticks(SKEW_MS_MAX));
        };
        if self.is_reordered && item.role == Role::Picture {
            let leading = self.tracks[track].key_time - self.rate.ticks(LEADING_MS_MAX);
            return leading.max(newest - self.rate.ticks(PAUSE_MS_MAX));
        }
        newest - self.rate.ticks(JITTER_MS_MAX)
    }

    /// The highest time that continues a track.
    fn latest(&self, track: usize, item: &Item, now: i64) -> i64 {
        let (own, ticks) = (self.tracks[track], |ms| self.rate.ticks(ms));
        let Some((newest, _)) = own.newest else { return now + ticks(SKEW_MS_MAX) };
        let is_other_flowing = self.newest(1 - track).is_some_and(|other| now - other <= self.wait(1 - track));
        if is_other_flowing && !(self.is_reordered && item.role == Role::Picture) {
            return now.max(newest + own.step as i64) + ticks(WAIT_MS);
        }
        now + ticks(PAUSE_MS_MAX)
    }

    /// Forgets a jump if the track's time stamps return to their earlier course.
    fn undo_lone_jump(&mut self, track: usize, item: &Item) {
        let own = self.tracks[track];
        let Some((jump, (newest, _))) = self.jump.filter(|jump| jump.track == track).zip(own.newest) else { return };
        let error = |offset: i64| (item.time + offset - newest - own.step as i64).abs();
        if error(jump.offsets_before[track]) < error(own.offset).min(self.rate.ticks(JITTER_MS_MAX)) {
            (self.tracks[track].offset, self.jump) = (jump.offsets_before[track], None);
        }
    }

    fn follow_jump(&mut self, track: usize, item: &Item, now: i64, floor: Option<i64>) {
        let (own, rate, offsets_before) = (self.tracks[track], self.rate, self.tracks.map(|clock| clock.offset));
        let step = if own.step > 0.0 { own.step.round() as i64 } else { rate.ticks(PAUSED_MS) };
        let next = own.newest.map(|(newest, shown)| match item.role {
            // A key frame must also be shown after all pictures before it.
            Role::Refresh => newest.max(shown - item.delay) + step,
            _ => newest + step,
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
            _ if step == 0.0 || step > rate.ticks(PAUSE_MS_MAX) as f64 => self.step,
            // Reordered and skipped pictures make single steps too long.
            _ if self.step > 0.0 => step.min(self.step * 1.1),
            _ => step,
        };
        if time >= newest {
            (self.confirmed, self.lag) = (Some((newest, shown)), lag);
            self.lag_max = lag.max(self.lag_max - ((time - newest) / 16).max(1));
        }
        self.key_time = if item.is_key() { time } else { self.key_time };
        self.newest = Some((newest.max(time), shown.max(time + item.delay)));
    }
}
