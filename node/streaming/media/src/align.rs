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
}

impl Aligner {
    /// A picture's time may be `reorder_ms` before an earlier picture's. `blank` is a key frame that stands in for a
    /// video track that does not start.
    pub(crate) fn new(ticks_per_s: i64, reorder_ms: i64, blank: Option<Bytes>) -> Self {
        let rate = Rate(ticks_per_s);
        let (clocks, filler) = (Clocks::new(rate, reorder_ms), Filler::new(rate, blank));
        Self { rate, clocks, filler, queues: Default::default(), bytes: 0, expects_sound: false, last_track: VIDEO }
    }

    /// For a stream that is already running, and so needs no key frame.
    pub(crate) fn resumed(mut self) -> Self {
        self.filler.awaits_key = false;
        self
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
        self.last_track = if matches!(item.role, Role::Sound(_)) { AUDIO } else { VIDEO };
        let placed = self.clocks.place(self.last_track, &item, self.filler.silence_end());
        for queued in self.queues[1 - self.last_track].iter_mut().rev().take_while(|_| placed.other_by != 0) {
            queued.item.time += placed.other_by;
            if queued.follows_jump {
                break;
            }
        }
        let item = Item { time: placed.time, ..item };
        self.queues[self.last_track].push_back(Queued { item, follows_jump: placed.is_jump });
    }

    /// Whether a track has waited too long for the other.
    pub(crate) fn is_overdue(&self) -> bool {
        [VIDEO, AUDIO].into_iter().any(|track| {
            let (queue, wait) = (&self.queues[track], self.rate.ticks(WAIT_MS));
            // A track that has not started gets twice the time.
            let wait = wait + self.clocks.lag(1 - track).unwrap_or(wait);
            let ends = queue.front().zip(self.clocks.newest(track));
            ends.is_some_and(|(first, newest)| newest - first.item.time >= wait) || queue.len() > QUEUED_ITEMS_MAX
        }) || self.bytes > QUEUED_BYTES_MAX
    }

    /// Returns the items that no later input can precede, or all of them at the stream's end.
    pub(crate) fn take(&mut self, is_end: bool) -> Vec<Item> {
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
