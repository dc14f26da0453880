//! The frames of a source that have not been played yet.

use std::collections::VecDeque;

use crate::{Cut, FrameKind, Numbered, Piece};

/// Bookkeeping cost per item, so that the number of empty items is bounded too.
const OVERHEAD_BYTES: usize = size_of::<Numbered>();

/// A queue of stream items that can be trimmed at the front without losing the current headers or title.
#[derive(Debug, Default)]
pub(super) struct Queue {
    pieces: VecDeque<Numbered>,
    audio_us: i64,
    bytes: usize,
    /// The headers in effect at the front of the queue.
    header: Option<Piece>,
    /// The newest title that was dropped.
    title: Option<Piece>,
    /// [`NumberedItem::next`] of the last item that left the queue.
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

    /// Whether other audio can be inserted before the first item.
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

    /// Drops the first item.
    pub(super) fn discard(&mut self) {
        if let Some(Numbered { piece: title @ Piece::Title(_), .. }) = self.pop() {
            self.title = Some(title);
        }
    }

    /// Drops the items before the newest join point that leaves at least `keep_us` queued. Returns whether any were
    /// dropped.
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

    /// Drops the items before the first join point. Returns whether a join point was found.
    pub(super) fn seek_join_point(&mut self) -> bool {
        while self.front().is_some_and(|piece| kind(piece) != Some(FrameKind::Join)) {
            self.discard();
        }
        self.front().is_some()
    }

    /// Returns the title and headers that must precede the front of the queue after other audio or a skip.
    pub(super) fn preamble(&mut self) -> Vec<Numbered> {
        let pieces = self.title.take().into_iter().chain(self.header.clone());
        pieces.map(|piece| Numbered { next: self.next, piece }).collect()
    }

    /// Sets the current headers of a stream that another process began.
    pub(super) fn set_header(&mut self, header: Option<Cut>) {
        self.header = header.map(Piece::Cut);
    }
}

//~ pieces>items piece>item
