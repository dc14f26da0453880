//! The frames of a source that have not been played yet.

use std::collections::VecDeque;

use crate::{Cut, FrameKind, Numbered, Piece};

/// The cost of a piece besides its bytes, so that empty pieces are bounded too.
const OVERHEAD_BYTES: usize = size_of::<Numbered>();

/// A queue of pieces that can be shortened at the front without losing the headers or the title in force.
#[derive(Debug, Default)]
pub(super) struct Queue {
    pieces: VecDeque<Numbered>,
    audio_us: i64,
    bytes: usize,
    /// The headers in force at the front.
    header: Option<Piece>,
    /// The newest title that was dropped.
    title: Option<Piece>,
    /// [`Numbered::next`] of the last piece that left the queue.
    next: u64,
}

fn cost(piece: &Numbered) -> (i64, usize) {
    (piece.piece.duration_us().into(), piece.piece.data().len() + OVERHEAD_BYTES)
}

fn kind(piece: &Numbered) -> Option<FrameKind> {
    match &piece.piece {
        Piece::Cut(Cut { kind, .. }) => Some(*kind),
        Piece::Title(_) | Piece::End => None,
    }
}

impl Queue {
    pub(super) fn audio_us(&self) -> i64 {
        self.audio_us
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn front(&self) -> Option<&Numbered> {
        self.pieces.front()
    }

    /// Whether a decoder can start at any of the frames.
    pub(super) fn has_join_point(&self) -> bool {
        self.pieces.iter().any(|piece| matches!(kind(piece), Some(FrameKind::Join | FrameKind::Header)))
    }

    /// Whether other audio can be inserted before the first piece.
    pub(super) fn starts_at_join_point(&self) -> bool {
        self.front().is_some_and(|piece| kind(piece) == Some(FrameKind::Join))
    }

    pub(super) fn push(&mut self, piece: Numbered) {
        let (us, bytes) = cost(&piece);
        (self.audio_us, self.bytes) = (self.audio_us + us, self.bytes + bytes);
        self.pieces.push_back(piece);
    }

    pub(super) fn pop(&mut self) -> Option<Numbered> {
        let piece = self.pieces.pop_front()?;
        let (us, bytes) = cost(&piece);
        (self.audio_us, self.bytes, self.next) = (self.audio_us - us, self.bytes - bytes, piece.next);
        if kind(&piece) == Some(FrameKind::Header) {
            self.header = Some(piece.piece.clone());
        }
        Some(piece)
    }

    /// Drops the first piece.
    pub(super) fn discard(&mut self) {
        if let Some(Numbered { piece: title @ Piece::Title(_), .. }) = self.pop() {
            self.title = Some(title);
        }
    }

    /// Drops the pieces before the newest join point that has at least `keep_us` from it to the end. Returns whether there were any.
    pub(super) fn keep_newest(&mut self, keep_us: i64) -> bool {
        let (mut left_us, mut count) = (self.audio_us, 0);
        for (index, piece) in self.pieces.iter().enumerate() {
            if left_us < keep_us {
                break;
            }
            if kind(piece) == Some(FrameKind::Join) {
                count = index;
            }
            left_us -= cost(piece).0;
        }
        (0..count).for_each(|_| self.discard());
        count > 0
    }

    /// Drops the pieces before the first join point. Returns whether there is one.
    pub(super) fn seek_join_point(&mut self) -> bool {
        while self.front().is_some_and(|piece| kind(piece) != Some(FrameKind::Join)) {
            self.discard();
        }
        self.front().is_some()
    }

    /// The pieces that a decoder needs before the front of the queue, after other audio or a skip.
    pub(super) fn preamble(&mut self) -> Vec<Numbered> {
        let pieces = self.title.take().into_iter().chain(self.header.clone());
        pieces.map(|piece| Numbered { next: self.next, piece }).collect()
    }

    /// Sets the headers in force for a stream that another process began.
    pub(super) fn set_header(&mut self, header: Option<Cut>) {
        self.header = header.map(Piece::Cut);
    }
}
