//! Turns the pictures and the sound of any encoder into a regular stream, for MPEG-TS and Matroska alike.
//!
//! Each track may start late, pause, end or jump by itself. The output has one clock and is ordered by time. Its sound
//! has no holes, and its picture never stands still for long. The result depends only on the order of the input, so it
//! needs no wall clock.

mod clocks;
mod filler;

use std::collections::VecDeque;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use self::{clocks::Clocks, filler::Filler};

/// The longest time for which one track waits for the other, beyond that track's usual lag. Encoders send audio in
/// batches of up to a second.
const WAIT_MS: i64 = 1_500;
/// The limits of the queues: more than the wait at the highest bit rate. They matter if time stamps do not advance.
const QUEUED_BYTES_MAX: usize = 8 * 1024 * 1024;
const QUEUED_ITEMS_MAX: usize = 2_048;
/// A late track has caught up once the other one has advanced this far, or it will not catch up.
const CATCH_UP_MS: i64 = 300;
/// How far an item of a further track may be from the main tracks.
const OTHER_SKEW_MS: i64 = 500;
const VIDEO: usize = 0;
const AUDIO: usize = 1;

/// What an [`Item`] holds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Role {
    /// A picture at which a decoder starts afresh, such as H.264's IDR picture.
    Refresh,
    /// Any other key frame. The pictures after it may depend on earlier ones.
    Recovery,
    Picture,
    /// Audio that lasts this many ticks, or 0 if that is unknown.
    Sound(f64),
    /// Data of any other track.
    Other,
}

/// A picture or an audio packet. Times are in the container's ticks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) role: Role,
    /// The decoding time, or the presentation time if the container has no other.
    pub(crate) time: i64,
    /// The time from `time` until the item is presented.
    pub(crate) delay: i64,
    pub(crate) data: Bytes,
}

impl Item {
    pub(crate) fn new(role: Role, time: i64, data: Bytes) -> Self {
        Self { role, time, delay: 0, data }
    }

    pub(crate) fn shown(&self) -> i64 {
        self.time + self.delay
    }

    fn is_key(&self) -> bool {
        matches!(self.role, Role::Refresh | Role::Recovery)
    }
}

/// The container's ticks per second.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Rate(i64);

impl Rate {
    fn ticks(self, ms: i64) -> i64 {
        self.0 * ms / 1_000
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Queued {
    item: Item,
    /// Whether the track's clock jumped just before this item.
    follows_jump: bool,
}

/// Merges a stream's main video track and its main audio track.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Aligner {
    rate: Rate,
    clocks: Clocks,
    filler: Filler,
    queues: [VecDeque<Queued>; 2],
    bytes: usize,
    /// Whether the container lists an audio track.
    pub(crate) expects_sound: bool,
    last_track: usize,
    /// The items of a track that has returned late, with that track, and the other track's time at the first one.
    late: Option<(usize, i64, Vec<Item>)>,
}

impl Aligner {
    /// With `is_reordered`, pictures have no decoding times. `blank` is a key frame that stands in for a
    /// video track that does not start.
    pub(crate) fn new(ticks_per_s: i64, is_reordered: bool, blank: Option<Bytes>) -> Self {
        let rate = Rate(ticks_per_s);
        let (clocks, filler) = (Clocks::new(rate, is_reordered), Filler::new(rate, blank));
        Self {
            rate,
            clocks,
            filler,
            queues: Default::default(),
            bytes: 0,
            expects_sound: false,
            last_track: VIDEO,
            late: None,
        }
    }

    /// Sets the packet that fills holes in the sound, with its length in ticks.
    pub(crate) fn set_silence(&mut self, silence: Option<(Bytes, f64)>) {
        self.filler.silence = silence.filter(|(_, ticks)| *ticks >= 1.0);
    }

    /// What is added to the times of pictures.
    pub(crate) fn offset(&self) -> i64 {
        self.clocks.offset(VIDEO)
    }

    pub(crate) fn push(&mut self, mut item: Item) {
        self.bytes += item.data.len();
        self.filler.earn(item.data.len());
        if item.role == Role::Other {
            // It keeps its place after the item that came before it.
            let (stated, skew) = (item.time + self.offset(), self.rate.ticks(OTHER_SKEW_MS));
            item.time = self.clocks.newest(self.last_track).unwrap_or(stated);
            item.delay = (stated - item.time).clamp(-skew, skew);
            return self.queues[self.last_track].push_back(Queued { item, follows_jump: false });
        }
        let track = if matches!(item.role, Role::Sound(_)) { AUDIO } else { VIDEO };
        // A track that was held up catches up in a burst. Until then, it looks like one whose clock stood still.
        if self.late.is_none() && self.clocks.is_late(track, &item) {
            self.late = self.clocks.newest(1 - track).map(|now| (track, now, Vec::new()));
        }
        match &mut self.late {
            Some((late, _, items)) if *late == track => items.push(item),
            _ => self.place(track, item),
        }
        let Some((track, since, items)) = &self.late else { return };
        let own = items.last().map(|item| item.time + self.clocks.offset(*track));
        if own.max(self.clocks.newest(1 - track)) >= Some(since + self.rate.ticks(CATCH_UP_MS))
            || items.len() > QUEUED_ITEMS_MAX
            || self.bytes > QUEUED_BYTES_MAX
        {
            self.place_late();
        }
    }

    fn place_late(&mut self) {
        let Some((track, _, items)) = self.late.take() else { return };
        items.last().into_iter().for_each(|newest| self.clocks.catch_up(track, newest));
        items.into_iter().for_each(|item| self.place(track, item));
    }

    fn place(&mut self, track: usize, item: Item) {
        self.last_track = track;
        let placed = self.clocks.place(track, &item, self.filler.silence_end());
        if let Some((previous, time)) = self.queues[track].back_mut().zip(placed.correction) {
            previous.item.time = time;
        }
        for queued in self.queues[1 - track].iter_mut().rev().take_while(|_| placed.other_by != 0) {
            queued.item.time += placed.other_by;
            if queued.follows_jump {
                break;
            }
        }
        let item = Item { time: placed.time, ..item };
        self.queues[track].push_back(Queued { item, follows_jump: placed.is_jump });
    }

    /// Whether a track has waited too long for the other.
    pub(crate) fn is_overdue(&self) -> bool {
        [VIDEO, AUDIO].into_iter().any(|track| {
            let (queue, wait) = (&self.queues[track], self.clocks.wait(1 - track));
            let ends = queue.front().zip(self.clocks.confirmed(track));
            ends.is_some_and(|(first, newest)| newest - first.item.time >= wait) || queue.len() > QUEUED_ITEMS_MAX
        }) || self.bytes > QUEUED_BYTES_MAX
    }

    /// Returns the items that no later input can precede, or all of them at the stream's end.
    pub(crate) fn take(&mut self, is_end: bool) -> Vec<Item> {
        if is_end {
            self.place_late();
        }
        let mut out = Vec::new();
        while let Some(Queued { item, follows_jump }) =
            self.next_track(is_end).and_then(|it| self.queues[it].pop_front())
        {
            self.bytes -= item.data.len();
            let [picture, sound] = self.queues.each_ref().map(|it| it.iter().find(|it| it.item.role != Role::Other));
            let picture = picture.map(|queued| &queued.item);
            match item.role {
                Role::Other => out.push(item),
                Role::Sound(_) => self.filler.push_sound((item, follows_jump), picture, is_end, &mut out),
                _ => self.filler.push_picture(item, sound.map(|it| (it.item.time, it.follows_jump)), is_end, &mut out),
            }
        }
        out
    }

    fn next_track(&self, is_end: bool) -> Option<usize> {
        let (track, is_known) = match self.queues.each_ref().map(|queue| queue.front().map(|queued| &queued.item)) {
            [Some(Item { role: Role::Other, .. }), _] => return Some(VIDEO),
            [_, Some(Item { role: Role::Other, .. })] => return Some(AUDIO),
            [Some(picture), Some(sound)] => (if picture.time <= sound.time { VIDEO } else { AUDIO }, true),
            [Some(_), None] => (VIDEO, false),
            [None, Some(_)] => (AUDIO, false),
            [None, None] => return None,
        };
        // The items after a jump move again if the other track follows it.
        let may_move = self.clocks.is_alone_in_jump(track) && self.queues[track].front()?.follows_jump;
        ((is_known && !may_move) || is_end || !self.expects_sound || self.is_overdue()).then_some(track)
    }
}
