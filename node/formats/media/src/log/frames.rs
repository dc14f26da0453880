//! The frames of a log, stored compactly.
//!
//! A standalone frame needs about 100 bytes of bookkeeping, as much as the audio in an MP3 frame at 32 kbit/s. So all
//! but the newest frames are packed into blocks, where the overhead is 8 bytes per frame.

use std::{
    collections::VecDeque,
    ops::{Bound, RangeBounds},
};

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Frame, FrameKind, Position};

/// Maximum number of frames per block. A block can hold a second of lossy audio, which listeners are sent without a
/// copy. Larger blocks would be freed later, because a block lives until its last frame has left the log.
const BLOCK_FRAMES_MAX: usize = 64;
/// Maximum size of a block that holds several frames. A frame's offset in the block must fit in 16 bits.
const BLOCK_BYTES_MAX: usize = 48 * 1024;
/// Small unpacked frames share allocations of this size. Allocating per frame took a fifth of a mount's CPU time.
const SHARED_BYTES: usize = 2 * 1024;

/// Frames in order of position. They are serialized as a plain sequence.
#[derive(Clone, Debug, Default)]
pub(super) struct Frames {
    blocks: VecDeque<Block>,
    /// How many frames of the first block have been removed.
    removed: usize,
    /// The frames after the last block. They have consecutive positions.
    unpacked: Vec<Frame>,
    unpacked_bytes: usize,
    /// The unused part of the current shared allocation.
    spare: BytesMut,
    len: usize,
}

/// Frames with consecutive positions in one allocation.
#[derive(Clone, Debug)]
struct Block {
    first: Position,
    data: Bytes,
    slots: Box<[Slot]>,
}

#[derive(Clone, Copy, Debug)]
struct Slot {
    duration_us: u32,
    offset: u16,
    kind: FrameKind,
}

impl Block {
    fn of(frames: &[Frame], bytes: usize) -> Option<Self> {
        let mut offset = 0;
        let slot = |frame: &Frame| {
            let start = offset;
            offset += frame.data.len();
            Slot { duration_us: frame.duration_us, offset: u16::try_from(start).unwrap_or(u16::MAX), kind: frame.kind }
        };
        let slots = frames.iter().map(slot).collect();
        let data = match frames {
            [only] => only.data.clone(),
            _ => {
                let mut data = Vec::with_capacity(bytes);
                frames.iter().for_each(|frame| data.extend_from_slice(&frame.data));
                data.into()
            }
        };
        Some(Self { first: frames.first()?.position, data, slots })
    }

    fn position(&self, index: usize) -> Position {
        Position { seq: self.first.seq + index as u64, ..self.first }
    }

    fn frame(&self, index: usize) -> Option<Frame> {
        let Slot { duration_us, kind, .. } = *self.slots.get(index)?;
        Some(Frame { position: self.position(index), kind, duration_us, data: self.data_of(index, index)? })
    }

    fn data_of(&self, first: usize, last: usize) -> Option<Bytes> {
        let end = self.slots.get(last + 1).map_or(self.data.len(), |next| next.offset.into());
        Some(self.data.slice(self.slots.get(first)?.offset.into()..end))
    }
}

/// Locates a frame by the index of its block and its index within that block. The unpacked frames count as an extra
/// block at the end.
type Cursor = (usize, usize);

impl Frames {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn oldest(&self) -> Option<Position> {
        match self.blocks.front() {
            Some(block) => Some(block.position(self.removed)),
            None => self.unpacked.first().map(|frame| frame.position),
        }
    }

    /// Appends a copy of the frame. The original is a slice of a read buffer, and would keep that whole buffer in
    /// memory.
    pub(super) fn push(&mut self, frame: &Frame) {
        let follows = self.unpacked.last().is_none_or(|last| {
            last.position.epoch == frame.position.epoch && last.position.seq.checked_add(1) == Some(frame.position.seq)
        });
        if !follows
            || self.unpacked.len() == BLOCK_FRAMES_MAX
            || self.unpacked_bytes + frame.data.len() > BLOCK_BYTES_MAX
        {
            self.pack();
        }
        self.unpacked_bytes += frame.data.len();
        let data = self.copy(&frame.data);
        self.unpacked.push(Frame { data, ..*frame });
        self.len += 1;
    }

    fn copy(&mut self, data: &[u8]) -> Bytes {
        if data.len() > SHARED_BYTES / 2 {
            return Bytes::copy_from_slice(data);
        }
        if self.spare.capacity() < data.len() {
            self.spare = BytesMut::with_capacity(SHARED_BYTES);
        }
        self.spare.extend_from_slice(data);
        self.spare.split().freeze()
    }

    pub(super) fn pack(&mut self) {
        self.blocks.extend(Block::of(&self.unpacked, std::mem::take(&mut self.unpacked_bytes)));
        self.unpacked.clear();
    }

    pub(super) fn pop_oldest(&mut self) -> Option<Frame> {
        if self.blocks.is_empty() {
            self.pack();
        }
        let block = self.blocks.front()?;
        let frame = block.frame(self.removed)?;
        (self.removed, self.len) = (self.removed + 1, self.len - 1);
        if self.removed == block.slots.len() {
            self.blocks.pop_front();
            self.removed = 0;
        }
        Some(frame)
    }

    pub(super) fn shared_data(&self, first: Position, last: Position) -> Option<Bytes> {
        let [(block, from), (last_block, to)] = [first, last].map(|wanted| self.seek(|position| position < wanted));
        self.blocks.get(block).filter(|_| block == last_block && from <= to)?.data_of(from, to)
    }

    pub(super) fn iter(&self) -> Iter<'_> {
        self.range(..)
    }

    pub(super) fn range(&self, range: impl RangeBounds<Position>) -> Iter<'_> {
        let front = match range.start_bound() {
            Bound::Included(first) => self.seek(|position| position < *first),
            Bound::Excluded(after) => self.seek(|position| position <= *after),
            Bound::Unbounded => (0, self.removed),
        };
        let back = match range.end_bound() {
            Bound::Included(last) => self.seek(|position| position <= *last),
            Bound::Excluded(end) => self.seek(|position| position < *end),
            Bound::Unbounded => (self.blocks.len(), self.unpacked.len()),
        };
        Iter { frames: self, front, back }
    }

    /// Returns the cursor of the first frame for which `is_before(position)` is false.
    fn seek(&self, is_before: impl Fn(Position) -> bool) -> Cursor {
        if self.unpacked.first().is_some_and(|first| is_before(first.position)) {
            return (self.blocks.len(), self.unpacked.partition_point(|frame| is_before(frame.position)));
        }
        let at = self.blocks.partition_point(|block| is_before(block.position(block.slots.len() - 1)));
        let within = |block: &Block| (0..block.slots.len()).take_while(|i| is_before(block.position(*i))).count();
        (at, self.blocks.get(at).map_or(0, within)).max((0, self.removed))
    }

    fn get(&self, (block, index): Cursor) -> Option<Frame> {
        self.blocks.get(block).map_or_else(|| self.unpacked.get(index).cloned(), |block| block.frame(index))
    }
}

/// The frames between two cursors.
#[derive(Clone, Debug)]
pub(super) struct Iter<'a> {
    frames: &'a Frames,
    front: Cursor,
    back: Cursor,
}

impl Iterator for Iter<'_> {
    type Item = Frame;

    fn next(&mut self) -> Option<Frame> {
        let (block, index) = Some(self.front).filter(|front| *front < self.back)?;
        let is_last = self.frames.blocks.get(block).is_some_and(|block| index + 1 == block.slots.len());
        self.front = if is_last { (block + 1, 0) } else { (block, index + 1) };
        self.frames.get((block, index))
    }
}

impl DoubleEndedIterator for Iter<'_> {
    fn next_back(&mut self) -> Option<Frame> {
        self.back = match Some(self.back).filter(|back| *back > self.front)? {
            (block, 0) => (block - 1, self.frames.blocks.get(block - 1)?.slots.len() - 1),
            (block, index) => (block, index - 1),
        };
        self.frames.get(self.back)
    }
}

impl Serialize for Frames {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.iter().collect::<Vec<_>>().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Frames {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut frames = Self::default();
        Vec::<Frame>::deserialize(deserializer)?.iter().for_each(|frame| frames.push(frame));
        Ok(frames)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn behaves_like_a_queue_of_frames(
            steps in prop::collection::vec((0..40u8, prop_oneof![9 => 0..500usize, 1 => 0..70_000usize]), 0..300),
            bounds in (0..300usize, 0..300usize),
        ) {
            let (mut frames, mut model, mut position) = (Frames::default(), VecDeque::new(), Position::default());
            let mut used = vec![position];
            for (step, bytes) in steps {
                position = match step {
                    0 => Position { epoch: position.epoch + 1, seq: 0 },
                    1 => Position { seq: position.seq + 5, ..position },
                    _ => Position { seq: position.seq + 1, ..position },
                };
                used.extend([position.before(), position]);
                let kind = if step % 2 == 0 { FrameKind::Join } else { FrameKind::Continue };
                let frame = Frame { position, kind, duration_us: step.into(), data: vec![step; bytes].into() };
                frames.push(&frame);
                model.push_back(frame);
                if step > 34 {
                    prop_assert_eq!(frames.pop_oldest(), model.pop_front());
                }
                prop_assert_eq!((frames.len(), frames.oldest()), (model.len(), model.front().map(|it| it.position)));
            }
            prop_assert!(frames.iter().eq(model.iter().cloned()));
            let [from, to] = [bounds.0, bounds.1].map(|at| used[at % used.len()]);
            let between = model.iter().filter(|it| from <= it.position && it.position < to).cloned();
            prop_assert!(frames.range(from..to).rev().eq(between.rev()));
            let inside: Vec<_> = model.iter().filter(|it| (from..=to).contains(&it.position)).collect();
            let ends = inside.first().zip(inside.last());
            if let Some(data) = ends.and_then(|(first, last)| frames.shared_data(first.position, last.position)) {
                prop_assert_eq!(data, inside.iter().flat_map(|it| it.data.to_vec()).collect::<Vec<_>>());
            }
            let after = model.iter().filter(|it| from < it.position && it.position <= to).cloned();
            prop_assert!(frames.range((Bound::Excluded(from), Bound::Included(to))).eq(after));
        }
    }
}
