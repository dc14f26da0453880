//! Converts frames, positions and marks to and from their protobuf messages.

use autoradio_media::{Frame, FrameKind, Position, Progress, hls::SegmentMark};
use autoradio_proto::peer;
use autoradio_text::Title;
use bytes::Bytes;

pub(super) fn to_wire(frame: Frame) -> peer::Frame {
    peer::Frame {
        epoch: frame.position.epoch,
        seq: frame.position.seq,
        kind: match frame.kind {
            FrameKind::Header => 0,
            FrameKind::Join => 1,
            FrameKind::Continue => 2,
            FrameKind::Title => 3,
        },
        duration_us: frame.duration_us,
        data: frame.data,
    }
}

/// Returns `None` for a frame kind that this version does not know.
pub(super) fn from_wire(frame: peer::Frame) -> Option<Frame> {
    Some(Frame {
        position: Position { epoch: frame.epoch, seq: frame.seq },
        kind: match frame.kind {
            0 => FrameKind::Header,
            1 => FrameKind::Join,
            2 => FrameKind::Continue,
            3 => FrameKind::Title,
            _ => return None,
        },
        duration_us: frame.duration_us,
        data: frame.data,
    })
}

/// The total size of the frame data in a batch.
pub(super) fn audio_bytes(batch: &peer::FrameBatch) -> u64 {
    let run = batch.run.iter().map(|run| &run.data);
    batch.frames.iter().map(|frame| &frame.data).chain(run).map(|data| data.len() as u64).sum()
}

pub(super) fn progress_to_wire(Progress { position, sender, next }: Progress) -> peer::Progress {
    peer::Progress { position: Some(position_to_wire(position)), sender, next }
}

pub(super) fn progress_from_wire(peer::Progress { position, sender, next }: peer::Progress) -> Option<Progress> {
    Some(Progress { position: position_from_wire(position?), sender, next })
}

pub(super) fn position_to_wire(position: Position) -> peer::Position {
    peer::Position { epoch: position.epoch, seq: position.seq }
}

pub(super) fn position_from_wire(position: peer::Position) -> Position {
    Position { epoch: position.epoch, seq: position.seq }
}

pub(super) fn title_to_wire(title: &Title) -> Bytes {
    Bytes::copy_from_slice(title.encoded().as_bytes())
}

pub(super) fn mark_to_wire(mark: SegmentMark) -> peer::SegmentMark {
    let SegmentMark { number, frame, packet, start_flicks, discontinuity, title, wall_clock_ms } = mark;
    let title = title_to_wire(&title);
    peer::SegmentMark {
        number,
        frame: Some(position_to_wire(frame)),
        packet,
        start_flicks,
        discontinuity,
        title,
        wall_clock_ms,
    }
}

pub(super) fn mark_from_wire(mark: peer::SegmentMark) -> Option<SegmentMark> {
    let peer::SegmentMark { number, frame, packet, start_flicks, discontinuity, title, wall_clock_ms } = mark;
    let title = Title::decode(&title);
    Some(SegmentMark {
        number,
        frame: position_from_wire(frame?),
        packet,
        start_flicks,
        discontinuity,
        title,
        wall_clock_ms,
    })
}
