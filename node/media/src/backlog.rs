//! A sender's resend buffer. It keeps the last 30 s of the stream, numbered, so that the sender can resume wherever a
//! mount log ends.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::{Cut, FrameKind, Numbered, Piece};

#[cfg(test)]
mod tests;

/// Less than a mount log retains: the whole backlog may arrive at once, and must stay in the log until other nodes
/// fetch it.
const KEPT_US_MAX: u64 = 30_000_000;
const KEPT_BYTES_MAX: u64 = 12 * 1024 * 1024;
/// Bookkeeping cost per item, so that the number of empty items is bounded too.
const OVERHEAD_BYTES: u64 = size_of::<(Sum, Piece)>() as u64;

/// The stream's total duration and size up to some item.
#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    us: u64,
    bytes: u64,
}

/// The most recent items of a sender's stream, kept for resending.
#[derive(Debug, Default)]
pub struct Backlog {
    /// Each item, with the totals of all items before it.
    pieces: VecDeque<(Sum, Piece)>,
    /// The number of the oldest item.
    first: u64,
    all: Sum,
    /// The title and headers in effect before the oldest item.
    title: Option<Piece>,
    header: Option<Piece>,
    /// All items below this number have been acknowledged or dropped.
    taken: u64,
    lost_us: u64,
}

impl Backlog {
    /// Creates an empty backlog whose first item gets the number `first`.
    #[must_use]
    pub fn new(first: u64) -> Self {
        Self { first, taken: first, ..Self::default() }
    }

    /// The number that the next item will get.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.first + self.pieces.len() as u64
    }

    /// Appends an item. When the backlog is over its limit, drops the oldest items even if they are unacknowledged.
    pub fn push(&mut self, piece: Piece) {
        let before = self.all;
        self.all.us += u64::from(piece.duration_us());
        self.all.bytes += piece.data().len() as u64 + OVERHEAD_BYTES;
        // Copy the data: a slice would keep the whole read buffer in memory.
        let piece = match piece {
            Piece::Cut(cut) => Piece::Cut(Cut { data: Bytes::copy_from_slice(&cut.data), ..cut }),
            other => other,
        };
        self.pieces.push_back((before, piece));
        while self.pieces.len() > 1 && self.exceeds(self.first, (KEPT_US_MAX, KEPT_BYTES_MAX)) {
            self.forget_below(self.first + 1);
        }
    }

    fn before(&self, number: u64) -> Sum {
        self.pieces.get(self.index(number)).map_or(self.all, |(sum, _)| *sum)
    }

    fn index(&self, number: u64) -> usize {
        usize::try_from(number.saturating_sub(self.first)).unwrap_or(usize::MAX).min(self.pieces.len())
    }

    fn exceeds(&self, from: u64, (us, bytes): (u64, u64)) -> bool {
        let before = self.before(from);
        self.all.us - before.us > us || self.all.bytes - before.bytes > bytes
    }

    /// Drops all items below `number`. Unacknowledged ones are counted as lost.
    pub fn forget_below(&mut self, number: u64) {
        let number = number.min(self.end());
        if number > self.taken {
            self.lost_us += self.before(number).us - self.before(self.taken).us;
            self.taken = number;
        }
        for (_, piece) in self.pieces.drain(..self.index(number)) {
            self.first += 1;
            match piece {
                Piece::Title(_) => self.title = Some(piece),
                Piece::Cut(Cut { kind: FrameKind::Header, .. }) => self.header = Some(piece),
                Piece::Cut(_) | Piece::End => {}
            }
        }
    }

    /// Records that a node has received all items below `number`.
    pub fn acknowledge(&mut self, number: u64) {
        self.taken = self.taken.max(number.min(self.end()));
    }

    /// Prepares to resume on a new connection. `first_missing` is the first item that the node's log lacks, or `None`
    /// if the node does not know this sender. Returns the title and headers to send first, and the number to continue
    /// from.
    pub fn resume(&mut self, lacks: Option<u64>) -> (Vec<Numbered>, u64) {
        // Acknowledged items may have been lost with the node that acknowledged them.
        let wanted = lacks.unwrap_or(self.taken).min(self.end());
        self.taken = wanted.max(self.first);
        if wanted < self.first {
            let can_start =
                |(_, piece): &(Sum, Piece)| !matches!(piece, Piece::Cut(cut) if cut.kind == FrameKind::Continue);
            self.forget_below(self.first + self.pieces.iter().position(can_start).unwrap_or(0) as u64);
        }
        let (next, past) = (self.taken, self.pieces.range(..self.index(self.taken)).map(|(_, piece)| piece));
        let title = past.clone().rfind(|piece| matches!(piece, Piece::Title(_))).or(self.title.as_ref());
        let header = past.clone().rfind(|piece| matches!(piece, Piece::Cut(cut) if cut.kind == FrameKind::Header));
        let again = title.into_iter().chain(header.or(self.header.as_ref()));
        (again.map(|piece| Numbered { next, piece: piece.clone() }).collect(), next)
    }

    /// Returns the item with this number, if it is still buffered.
    #[must_use]
    pub fn get(&self, number: u64) -> Option<Numbered> {
        let (_, piece) = self.pieces.get(usize::try_from(number.checked_sub(self.first)?).ok()?)?;
        Some(Numbered { next: number + 1, piece: piece.clone() })
    }

    /// Whether all items have been acknowledged.
    #[must_use]
    pub fn is_taken(&self) -> bool {
        self.taken == self.end()
    }

    /// Whether an input that can pause should do so. Half of the backlog is reserved for items that are acknowledged
    /// but not yet replicated.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.exceeds(self.taken, (KEPT_US_MAX / 2, KEPT_BYTES_MAX / 2))
    }

    /// Duration of the acknowledged audio, in microseconds.
    #[must_use]
    pub fn sent_us(&self) -> u64 {
        self.before(self.taken).us.saturating_sub(self.lost_us)
    }

    /// Duration of the audio that awaits acknowledgement, in microseconds.
    #[must_use]
    pub fn behind_us(&self) -> u64 {
        self.all.us - self.before(self.taken).us
    }

    /// Duration of the audio that was dropped unacknowledged, in microseconds.
    #[must_use]
    pub fn lost_us(&self) -> u64 {
        self.lost_us
    }
}

//~ KEPT_US_MAX>BACKLOG_US_MAX KEPT_BYTES_MAX>BACKLOG_BYTES_MAX Sum>Totals pieces>items piece>item all>totals taken>acknowledged lacks>first_missing again>preamble is_taken>is_acknowledged forget_below>discard_below
