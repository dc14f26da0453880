//! A sender's resend buffer. It keeps the last 30 s of the stream, numbered, so that the sender can resume wherever a
//! mount log ends.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::{Cut, FrameKind, NumberedItem, StreamItem, buffer_size::bytes_for};

#[cfg(test)]
mod tests;

/// Maximum duration of the buffered audio, in microseconds. It is shorter than a mount log's retention time, because a
/// node may receive the whole backlog at once and must keep it until the other nodes have fetched it.
const BACKLOG_US_MAX: u64 = 30_000_000;
/// Maximum size of items without a duration. Each second of play time raises this limit.
const BACKLOG_BYTES_MAX: u64 = 12 * 1024 * 1024;
/// Bytes counted for each item in addition to its data, so that the size limit also bounds the number of empty items.
const OVERHEAD_BYTES: u64 = size_of::<(Totals, StreamItem)>() as u64;

/// The stream's cumulative duration and size, up to a given item.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    us: u64,
    bytes: u64,
}

/// The most recent items of a sender's stream, kept for resending.
#[derive(Debug, Default)]
pub struct Backlog {
    /// Each item, with the totals of all items before it.
    items: VecDeque<(Totals, StreamItem)>,
    /// The number of the oldest item.
    first: u64,
    totals: Totals,
    /// The title in effect before the oldest item. `header` holds the headers in effect at the same point.
    title: Option<StreamItem>,
    header: Option<StreamItem>,
    /// All items below this number have been acknowledged or dropped.
    acknowledged: u64,
    lost_us: u64,
}

impl Backlog {
    /// Creates an empty backlog whose first item gets the number `first`.
    #[must_use]
    pub fn new(first: u64) -> Self {
        Self { first, acknowledged: first, ..Self::default() }
    }

    /// The number that the next item will get.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.first + self.items.len() as u64
    }

    /// Appends an item. When the backlog is over its limit, drops the oldest items even if they are unacknowledged.
    pub fn push(&mut self, item: StreamItem) {
        let before = self.totals;
        self.totals.us += u64::from(item.duration_us());
        self.totals.bytes += item.data().len() as u64 + OVERHEAD_BYTES;
        // Copy the data: a slice would keep the whole read buffer in memory.
        let item = match item {
            StreamItem::Cut(cut) => StreamItem::Cut(Cut { data: Bytes::copy_from_slice(&cut.data), ..cut }),
            other => other,
        };
        self.items.push_back((before, item));
        while self.items.len() > 1 && self.exceeds(self.first, (BACKLOG_US_MAX, BACKLOG_BYTES_MAX)) {
            self.discard_below(self.first + 1);
        }
    }

    fn before(&self, number: u64) -> Totals {
        self.items.get(self.index(number)).map_or(self.totals, |(sum, _)| *sum)
    }

    fn index(&self, number: u64) -> usize {
        usize::try_from(number.saturating_sub(self.first)).unwrap_or(usize::MAX).min(self.items.len())
    }

    fn exceeds(&self, from: u64, (us, bytes): (u64, u64)) -> bool {
        let before = self.before(from);
        let held_us = self.totals.us - before.us;
        held_us > us || self.totals.bytes - before.bytes > bytes + bytes_for(held_us) as u64
    }

    /// Drops all items below `number`. Unacknowledged ones are counted as lost.
    pub fn discard_below(&mut self, number: u64) {
        let number = number.min(self.end());
        if number > self.acknowledged {
            self.lost_us += self.before(number).us - self.before(self.acknowledged).us;
            self.acknowledged = number;
        }
        for (_, item) in self.items.drain(..self.index(number)) {
            self.first += 1;
            match item {
                StreamItem::Title(_) => self.title = Some(item),
                StreamItem::Cut(Cut { kind: FrameKind::Header, .. }) => self.header = Some(item),
                StreamItem::Cut(_) | StreamItem::End => {}
            }
        }
    }

    /// Records that a node has received all items below `number`.
    pub fn acknowledge(&mut self, number: u64) {
        self.acknowledged = self.acknowledged.max(number.min(self.end()));
    }

    /// Prepares to resume on a new connection. `first_missing` is the first item that the node's log lacks, or `None`
    /// if the node does not know this sender. Returns the title and headers to send first, and the number to continue
    /// from.
    pub fn resume(&mut self, first_missing: Option<u64>) -> (Vec<NumberedItem>, u64) {
        // Trust the node's position over earlier acknowledgements, because acknowledged items may have been lost when
        // the previous node failed.
        let wanted = first_missing.unwrap_or(self.acknowledged).min(self.end());
        self.acknowledged = wanted.max(self.first);
        if wanted < self.first {
            let can_start = |(_, item): &(Totals, StreamItem)| !matches!(item, StreamItem::Cut(cut) if cut.kind == FrameKind::Continue);
            self.discard_below(self.first + self.items.iter().position(can_start).unwrap_or(0) as u64);
        }
        let (next, past) = (self.acknowledged, self.items.range(..self.index(self.acknowledged)).map(|(_, item)| item));
        let title = past.clone().rfind(|item| matches!(item, StreamItem::Title(_))).or(self.title.as_ref());
        let header = past.clone().rfind(|item| matches!(item, StreamItem::Cut(cut) if cut.kind == FrameKind::Header));
        let preamble = title.into_iter().chain(header.or(self.header.as_ref()));
        (preamble.map(|item| NumberedItem { next, item: item.clone() }).collect(), next)
    }

    /// Returns the item with this number, if it is still buffered.
    #[must_use]
    pub fn get(&self, number: u64) -> Option<NumberedItem> {
        let (_, item) = self.items.get(usize::try_from(number.checked_sub(self.first)?).ok()?)?;
        Some(NumberedItem { next: number + 1, item: item.clone() })
    }

    /// Whether all items have been acknowledged.
    #[must_use]
    pub fn is_acknowledged(&self) -> bool {
        self.acknowledged == self.end()
    }

    /// Whether the backlog is full enough that reading from a file should pause. Half of the backlog is reserved for
    /// items that a node has acknowledged but not yet replicated.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.exceeds(self.acknowledged, (BACKLOG_US_MAX / 2, BACKLOG_BYTES_MAX / 2))
    }

    /// Duration of the acknowledged audio, in microseconds.
    #[must_use]
    pub fn sent_us(&self) -> u64 {
        self.before(self.acknowledged).us.saturating_sub(self.lost_us)
    }

    /// Duration of the audio that awaits acknowledgement, in microseconds.
    #[must_use]
    pub fn behind_us(&self) -> u64 {
        self.totals.us - self.before(self.acknowledged).us
    }

    /// Duration of the audio that was dropped unacknowledged, in microseconds.
    #[must_use]
    pub fn lost_us(&self) -> u64 {
        self.lost_us
    }
}
