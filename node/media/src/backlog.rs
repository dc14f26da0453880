//! What a sender keeps of its stream: the last half minute, numbered, so that it can go on wherever a mount log ends.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::{Cut, FrameKind, Numbered, Piece};

#[cfg(test)]
mod tests;

/// Less than a mount log keeps: all of it may come at once, and must still be there when the other nodes ask.
const KEPT_US_MAX: u64 = 30_000_000;
const KEPT_BYTES_MAX: u64 = 12 * 1024 * 1024;
/// What a piece costs beside its bytes, so that those of none are bounded too.
const OVERHEAD_BYTES: u64 = size_of::<(Sum, Piece)>() as u64;

/// How much the stream had up to a place.
#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    us: u64,
    bytes: u64,
}

/// The newest pieces of one stream.
#[derive(Debug, Default)]
pub struct Backlog {
    /// Each with what was before it.
    pieces: VecDeque<(Sum, Piece)>,
    /// The oldest one's number.
    first: u64,
    all: Sum,
    /// Title and headers in force before the oldest.
    title: Option<Piece>,
    header: Option<Piece>,
    /// Nothing below this number waits for a node.
    taken: u64,
    lost_us: u64,
}

impl Backlog {
    /// For a stream whose first piece has this number.
    #[must_use]
    pub fn new(first: u64) -> Self {
        Self { first, taken: first, ..Self::default() }
    }

    /// The number that the next piece gets.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.first + self.pieces.len() as u64
    }

    /// Takes the next piece; the oldest ones make room, whether a node has them or not.
    pub fn push(&mut self, piece: Piece) {
        let before = self.all;
        self.all.us += u64::from(piece.duration_us());
        self.all.bytes += piece.data().len() as u64 + OVERHEAD_BYTES;
        // A piece of what was read at once would keep all of that.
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

    /// Never sends again what is below this number. What no node has taken of it is lost.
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

    /// A node has all below this number.
    pub fn acknowledge(&mut self, number: u64) {
        self.taken = self.taken.max(number.min(self.end()));
    }

    /// Begins a connection to a node whose log lacks all from `lacks` on; `None` where it knows nothing of this sender. Gives what is in
    /// force there, to be sent first, and the number to go on with.
    pub fn resume(&mut self, lacks: Option<u64>) -> (Vec<Numbered>, u64) {
        // What a node took may have died with it.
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

    /// The piece of this number, if it is there.
    #[must_use]
    pub fn get(&self, number: u64) -> Option<Numbered> {
        let (_, piece) = self.pieces.get(usize::try_from(number.checked_sub(self.first)?).ok()?)?;
        Some(Numbered { next: number + 1, piece: piece.clone() })
    }

    /// Whether a node has taken all.
    #[must_use]
    pub fn is_taken(&self) -> bool {
        self.taken == self.end()
    }

    /// Whether who can wait should: the rest is room for what one node has taken, and the others have not.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.exceeds(self.taken, (KEPT_US_MAX / 2, KEPT_BYTES_MAX / 2))
    }

    /// How long that plays which nodes have taken, in microseconds.
    #[must_use]
    pub fn sent_us(&self) -> u64 {
        self.before(self.taken).us.saturating_sub(self.lost_us)
    }

    /// How long that plays which waits for a node, in microseconds.
    #[must_use]
    pub fn behind_us(&self) -> u64 {
        self.all.us - self.before(self.taken).us
    }

    /// How long that plays which was forgotten before a node took it, in microseconds.
    #[must_use]
    pub fn lost_us(&self) -> u64 {
        self.lost_us
    }
}
