//! Fills the holes in an ordered stream. Browsers stop while either track has nothing to play.
//!
//! Silence fills the sound. A picture that stands still is sent again, which also gives new viewers and HLS a key frame.
//! Without an encoder, that means repeating all pictures since the last key frame within a few ticks. The decoder then
//! has the same state as before, so the source's next picture can depend on it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Item, Rate, Role};

/// A shorter gap in the sound is jitter in the time stamps.
const HOLE_MS_MIN: i64 = 40;
const SURPLUS_MS_MAX: i64 = 1_000;
/// A picture is repeated after this time, plus some time for each picture that the repetition needs, up to a limit. The
/// repetitions then have about the stream's own bit rate.
const STILL_MS: i64 = 2_000;
const STILL_MS_PER_PICTURE: i64 = 20;
const STILL_MS_MAX: i64 = 6_000;
/// No picture is repeated if the source's next one has arrived, unless that is a key frame and at least this far away.
const ROOM_MS_MIN: i64 = 1_000;
/// Sound that starts at least this long before the first picture is kept. Less is the encoder's priming.
const LEAD_MS_MIN: i64 = 100;
/// The limits of the pictures that are kept for a repetition.
const GROUP_BYTES_MAX: usize = 4 * 1024 * 1024;
const GROUP_PICTURES_MAX: usize = 600;
/// Each byte of input allows this many bytes of filling, so that wild time stamps cannot use much memory.
const FILL_FACTOR: usize = 256;
const CREDIT_BYTES_MAX: usize = 2 * GROUP_BYTES_MAX;
/// The approximate size of an item without its data.
const ITEM_BYTES: usize = 64;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Filler {
    rate: Rate,
    blank: Option<Bytes>,
    pub(super) silence: Option<(Bytes, f64)>,
    /// Whether the source has yet to send a key frame.
    pub(super) awaits_key: bool,
    /// The time of the newest audio packet. Before the first one, the time at which it is due.
    sound_time: Option<i64>,
    /// How long after `sound_time` the sound ends if its packets are played back to back. `None` before the first one.
    sound_ticks: Option<f64>,
    /// Whether the newest audio packet is inserted silence.
    is_silent: bool,
    /// The pictures since the last refresh. Empty if they cannot be repeated.
    group: Vec<Item>,
    group_bytes: usize,
    picture_time: Option<i64>,
    /// The source's pictures must come after this time, at which a repetition ended.
    repeated_until: i64,
    credit_bytes: usize,
}

impl Filler {
    pub(super) fn new(rate: Rate, blank: Option<Bytes>) -> Self {
        Self {
            rate,
            blank,
            silence: None,
            awaits_key: true,
            sound_time: None,
            sound_ticks: None,
            is_silent: false,
            group: Vec::new(),
            group_bytes: 0,
            picture_time: None,
            repeated_until: i64::MIN,
            credit_bytes: 0,
        }
    }

    pub(super) fn earn(&mut self, bytes: usize) {
        self.credit_bytes = (self.credit_bytes + FILL_FACTOR * (bytes + ITEM_BYTES / 4)).min(CREDIT_BYTES_MAX);
    }

    fn spend(&mut self, bytes: usize) -> bool {
        self.credit_bytes.checked_sub(bytes).map(|rest| self.credit_bytes = rest).is_some()
    }

    fn sound_end(&self) -> Option<i64> {
        Some(self.sound_time? + self.sound_ticks.unwrap_or(0.0).round() as i64)
    }

    /// The end of the sound, if it ends with inserted silence.
    pub(super) fn silence_end(&self) -> Option<i64> {
        self.sound_end().filter(|_| self.is_silent)
    }

    /// `sound` is the time of the source's next audio packet, and whether it follows a jump.
    pub(super) fn push_picture(
        &mut self,
        mut item: Item,
        sound: Option<(i64, bool)>,
        is_end: bool,
        out: &mut Vec<Item>,
    ) {
        if self.awaits_key && !item.is_key() {
            return;
        }
        if self.silence.is_none() || self.sound_time.is_none() {
            (self.sound_time, self.sound_ticks, self.is_silent) = (Some(item.shown()), None, false);
        }
        if sound.is_some() || !is_end || self.is_silent {
            self.fill_sound(item.time, sound, Some(&item), out);
        }
        if item.time <= self.repeated_until {
            self.repeated_until += 1;
            (item.time, item.delay) = (self.repeated_until, (item.shown() - self.repeated_until).max(0));
        }
        (self.awaits_key, self.picture_time) = (false, Some(item.time));
        self.keep(item.clone());
        out.push(item);
    }

    /// `picture` is the source's next picture.
    pub(super) fn push_sound(
        &mut self,
        (item, follows_jump): (Item, bool),
        picture: Option<&Item>,
        is_end: bool,
        out: &mut Vec<Item>,
    ) {
        self.fill_sound(item.time, Some((item.time, follows_jump)), picture, out);
        if picture.is_some() || !is_end || self.picture_time.is_some() {
            self.fill_picture(item.time, picture, out);
        }
        self.write_sound(item, false, out);
    }

    fn write_sound(&mut self, mut item: Item, is_silent: bool, out: &mut Vec<Item>) {
        let Role::Sound(ticks) = item.role else { return };
        let before = self.sound_time.zip(self.sound_ticks);
        // Some encoders give all packets of a batch the same time stamp.
        item.time =
            before.filter(|(time, _)| item.time <= *time).map_or(item.time, |(time, _)| time + (ticks as i64).max(1));
        // No packet may be dropped, so a surplus is remembered, and fills the next hole.
        let limits = (-self.rate.ticks(HOLE_MS_MIN) as f64, self.rate.ticks(SURPLUS_MS_MAX) as f64);
        let late = before.map_or(0.0, |(time, ticks)| (ticks - (item.time - time) as f64).clamp(limits.0, limits.1));
        (self.sound_time, self.sound_ticks, self.is_silent) = (Some(item.time), Some(late + ticks), is_silent);
        out.push(item);
    }

    /// Writes the silent packets that start before `until`.
    fn fill_sound(&mut self, until: i64, next: Option<(i64, bool)>, picture: Option<&Item>, out: &mut Vec<Item>) {
        let Some((packet, ticks)) = self.silence.clone().filter(|_| self.picture_time.is_some()) else { return };
        while let Some(end) = self.sound_end().filter(|end| *end < until) {
            let is_hole = next.is_none_or(|(next, follows_jump)| {
                let is_exact = follows_jump || self.is_silent;
                (next - end) as f64 > ticks / 2.0 && (is_exact || next - end > self.rate.ticks(HOLE_MS_MIN))
            });
            if !is_hole {
                return;
            } else if !self.spend(ITEM_BYTES + packet.len()) {
                (self.sound_time, self.sound_ticks) = (Some(until), None);
                return;
            }
            self.fill_picture(end, picture, out);
            self.write_sound(Item::new(Role::Sound(ticks), end, packet.clone()), true, out);
        }
    }

    /// Makes sure that a picture accompanies the sound at `time`.
    fn fill_picture(&mut self, time: i64, next: Option<&Item>, out: &mut Vec<Item>) {
        let Some(last) = self.picture_time else {
            let is_worthwhile =
                |key: &Item| key.role == Role::Refresh && key.time - time >= self.rate.ticks(LEAD_MS_MIN);
            let first = match next {
                Some(picture) => is_worthwhile(picture).then(|| picture.data.clone()),
                None => self.blank.clone(),
            };
            if let Some(data) = first.filter(|_| self.awaits_key) {
                self.keep(Item::new(Role::Refresh, time, data));
                self.repeat(time, out);
            }
            return;
        };
        let still_ms = (STILL_MS + STILL_MS_PER_PICTURE * self.group.len() as i64).min(STILL_MS_MAX);
        let next = next.filter(|picture| picture.is_key() || !self.awaits_key);
        if time - last >= self.rate.ticks(still_ms)
            && next.is_none_or(|next| next.is_key() && next.time - time >= self.rate.ticks(ROOM_MS_MIN))
            && !self.group.is_empty()
            && self.spend(self.group_bytes)
        {
            self.repeat(time, out);
        }
    }

    fn keep(&mut self, picture: Item) {
        if picture.role == Role::Refresh {
            (self.group, self.group_bytes) = (Vec::new(), 0);
        } else if self.group.is_empty() {
            return;
        }
        self.group_bytes += ITEM_BYTES + picture.data.len();
        self.group.push(picture);
        if self.group_bytes > GROUP_BYTES_MAX || self.group.len() > GROUP_PICTURES_MAX {
            self.group = Vec::new();
        }
    }

    /// Writes the kept pictures one tick apart, in their original orders of decoding and of presentation.
    fn repeat(&mut self, start: i64, out: &mut Vec<Item>) {
        let mut by_shown: Vec<_> = (0..self.group.len()).collect();
        by_shown.sort_by_key(|index| self.group[*index].shown());
        let mut delays = vec![0; by_shown.len()];
        (0..).zip(by_shown).for_each(|(rank, index)| delays[index] = rank - index as i64);
        let lead = -delays.iter().copied().min().unwrap_or(0);
        let timed = (start..).zip(delays).zip(&self.group);
        out.extend(timed.map(|((time, delay), picture)| Item { time, delay: delay + lead, ..picture.clone() }));
        (self.picture_time, self.repeated_until) = (Some(start), start + lead + self.group.len() as i64);
    }
}
