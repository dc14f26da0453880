//! Takes the frames that are not yet recorded from a mount log. No IO.

use autoradio_media::{
    Container, EpochStart, Frame, FrameKind, MountLog, Position,
    hls::{Segment, playlist::Entry},
};

use crate::{
    block::{Block, RecordedMark},
    rules::clock::GAP_MS,
};

/// A block ends with the frame that exceeds this size. Only video or a backlog reaches it.
const BLOCK_BYTES: usize = 256 << 10;

/// The last recorded frame, and the codec headers that were in effect after it.
#[derive(Clone, Debug)]
pub(super) struct Bookmark {
    pub position: Position,
    /// `None` if the headers are unknown.
    pub header: Option<Option<Frame>>,
}

impl Bookmark {
    pub(super) fn after(block: &Block) -> Option<Self> {
        let header = block.frames.iter().rfind(|frame| frame.kind == FrameKind::Header).or(block.header.as_ref());
        // Copy the data, so that the header does not keep a block of the mount log in memory.
        let header = header.map(|header| Frame { data: header.data.to_vec().into(), ..header.clone() });
        Some(Self { position: block.frames.last()?.position, header: Some(header) })
    }

    pub(super) fn is_directly_before(&self, position: Position) -> bool {
        self.position.epoch == position.epoch && self.position.seq + 1 == position.seq
    }
}

/// A block that has no time yet. The times of its marks count from the start of the block.
#[derive(Debug)]
pub(super) struct Captured {
    pub epoch: EpochStart,
    pub block: Block,
    /// Whether the frames have no durations, because the format is unknown.
    pub is_untimed: bool,
}

/// The blocks before the first place at which the log has left frames out. Empty if there is no such place.
pub(super) fn before_break(captured: &[Captured]) -> &[Captured] {
    let is_break = |two: &[Captured]| {
        let Captured { epoch, block, .. } = &two[1];
        let before = block.first_seq().checked_sub(1).map(|seq| Position { epoch: epoch.epoch, seq });
        before.or(epoch.predecessor()) != two[0].block.frames.last().map(|frame| frame.position)
    };
    &captured[..captured.windows(2).position(is_break).map_or(0, |last| last + 1)]
}

/// The first blocks, if they are short and end their epoch. Such a remainder was sent before its source left, even if a
/// paused node has read it much later. `has_stopped` means that no further frames arrive.
pub(super) fn remainder(captured: &[Captured], has_stopped: bool) -> Option<&[Captured]> {
    let blocks = captured.chunk_by(|one, next| one.epoch.epoch == next.epoch.epoch).next()?;
    let is_short = blocks.iter().map(|it| it.block.duration_us).sum::<u64>() < GAP_MS * 1_000;
    (is_short && (has_stopped || blocks.len() < captured.len())).then_some(blocks)
}

/// When consecutive blocks began according to the date of their first HLS segment, in microseconds since 1970.
pub(super) fn marked_start_us(captured: &[Captured]) -> Option<u64> {
    let (index, first) = captured.iter().enumerate().find_map(|(index, it)| Some((index, it.block.marks.first()?)))?;
    let block_us = first.mark.wall_clock_ms?.checked_sub(first.time_ms)?.checked_mul(1_000)?;
    block_us.checked_sub(captured[..index].iter().map(|it| it.block.duration_us).sum())
}

/// Splits the frames after `bookmark` into blocks. Returns nothing until there is new audio, because titles and headers
/// have no time of their own.
pub(super) fn capture(log: &MountLog, mut bookmark: Option<Bookmark>) -> Vec<Captured> {
    let after = bookmark.as_ref().map(|bookmark| bookmark.position);
    let frames: Vec<_> = log.frames_from(after.unwrap_or_default()).filter(|it| Some(it.position) > after).collect();
    if !frames.iter().any(|frame| frame.kind.is_media()) {
        return Vec::new();
    }
    let (mut frames, mut captured) = (frames.into_iter().peekable(), Vec::new());
    while let Some(first) = frames.next() {
        let Position { epoch, seq } = first.position;
        let known = bookmark.filter(|it| it.is_directly_before(first.position)).and_then(|it| it.header);
        let mut block = Block { header: known.unwrap_or_else(|| log.header_for(first.position)), ..Block::default() };
        let (mut bytes, mut next) = (0, Some(first));
        while let Some(frame) = next {
            bytes += frame.data.len();
            push(&mut block, log, frame);
            let expected = Position { epoch, seq: seq + block.frames.len() as u64 };
            next = frames.next_if(|frame| frame.position == expected && bytes < BLOCK_BYTES);
        }
        bookmark = Bookmark::after(&block);
        let is_untimed = match log.container(epoch) {
            Some(Container::Bytes) => true,
            // MPEG-TS that is passed through has no header, and has durations only if it carries a clock.
            Some(Container::Ts) => block.header.is_none() && log.frames().all(|frame| frame.duration_us == 0),
            _ => false,
        };
        captured.extend(log.epoch_start(epoch).map(|epoch| Captured { epoch: epoch.clone(), block, is_untimed }));
    }
    captured
}

fn push(block: &mut Block, log: &MountLog, frame: Frame) {
    for mark in log.marks().filter(|mark| mark.frame == frame.position) {
        // Rewinding builds the segment from the origin's frames, and would not get this node's checksum.
        let previous = mark.number.checked_sub(1).filter(|number| !log.has_break_near(*number));
        let previous = previous.and_then(|number| Segment::of(log, number));
        let previous = previous.as_ref().map(Entry::from);
        block.marks.push(RecordedMark { mark: mark.clone(), time_ms: block.duration_us / 1_000, previous });
    }
    block.duration_us += u64::from(frame.duration_us);
    block.frames.push(frame);
}
