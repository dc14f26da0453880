//! Converts epochs, frames, positions and marks to and from their protobuf messages.

use autoradio_media::{
    EpochKind, EpochSource, EpochStart, Frame, FrameKind, Position, Progress, SourceTitle,
    hls::{SegmentLength, SegmentMark},
};
use autoradio_proto::peer;
use autoradio_text::Title;
use bytes::Bytes;

/// Each kind's index is its number on the wire.
const EPOCH_KINDS: [EpochKind; 7] = [
    EpochKind::Unknown,
    EpochKind::Source,
    EpochKind::Relay,
    EpochKind::Transcoder,
    EpochKind::Fallback,
    EpochKind::Silence,
    EpochKind::Playout,
];

/// A batch that describes the epoch, and has no frames yet.
pub(super) fn epoch_to_wire(start: &EpochStart) -> peer::FrameBatch {
    let EpochStart { source, interrupted, .. } = start;
    let details = source.node.map(|node| peer::EpochDetails {
        kind: (0..).zip(EPOCH_KINDS).find(|(_, kind)| *kind == source.kind).map_or(0, |(number, _)| number),
        node,
        priority: source.priority,
        slot_start_ms: source.slot_start_ms,
        dj: source.dj.clone(),
        agent: source.agent.clone(),
        encoder: source.encoder,
        resends: source.resends,
        merged_after: start.merged_after.map(position_to_wire),
        interrupted_encoder: interrupted.as_ref().map_or(0, |it| it.encoder),
        interrupted_title: interrupted.as_ref().map(|it| title_to_wire(&it.title)),
    });
    peer::FrameBatch {
        content_type: start.content_type.clone(),
        continues: start.continues.map(position_to_wire),
        is_fallback: source.is_fallback(),
        details,
        ..peer::FrameBatch::default()
    }
}

/// Takes the description of the first frame's epoch out of a batch. `None` if the batch has no frames.
pub(super) fn take_epoch(batch: &mut peer::FrameBatch) -> Option<EpochStart> {
    let (epoch, content_type) = (batch.frames.first()?.epoch, std::mem::take(&mut batch.content_type));
    let start = EpochStart::new(epoch, content_type, batch.continues.map(position_from_wire));
    let Some(details) = batch.details.take() else {
        // An epoch from before 1.1.0 lasts as long as its source is handed over from process to process.
        return Some(EpochStart { source: EpochSource::undescribed(batch.is_fallback), ..start });
    };
    let peer::EpochDetails { node, priority, slot_start_ms, dj, agent, encoder, resends, .. } = details;
    let kind = EPOCH_KINDS.get(details.kind as usize).copied().unwrap_or_default();
    let interrupted = |title: Bytes| SourceTitle { encoder: details.interrupted_encoder, title: Title::decode(&title) };
    Some(EpochStart {
        merged_after: details.merged_after.map(position_from_wire),
        source: EpochSource { kind, node: Some(node), priority, slot_start_ms, dj, agent, encoder, resends },
        interrupted: details.interrupted_title.map(interrupted),
        ..start
    })
}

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
    let SegmentMark { number, frame, packet, start_flicks, discontinuity, title, wall_clock_ms, video, length } = mark;
    let title = title_to_wire(&title);
    peer::SegmentMark {
        number,
        frame: Some(position_to_wire(frame)),
        packet,
        start_flicks,
        discontinuity,
        title,
        wall_clock_ms,
        video,
        is_short: length == SegmentLength::Short,
    }
}

pub(super) fn mark_from_wire(mark: peer::SegmentMark) -> Option<SegmentMark> {
    let peer::SegmentMark { number, frame, packet, start_flicks, discontinuity, title, wall_clock_ms, video, is_short } =
        mark;
    let title = Title::decode(&title);
    Some(SegmentMark {
        number,
        frame: position_from_wire(frame?),
        packet,
        start_flicks,
        discontinuity,
        title,
        wall_clock_ms,
        video,
        length: if is_short { SegmentLength::Short } else { SegmentLength::Standard },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_frame(batch: peer::FrameBatch) -> peer::FrameBatch {
        peer::FrameBatch { frames: vec![peer::Frame { epoch: 7, ..peer::Frame::default() }], ..batch }
    }

    #[test]
    fn epochs_round_trip() {
        for kind in EPOCH_KINDS {
            let (node, slot_start_ms, dj, agent) = (Some(3), Some(4), "ann".into(), "butt".into());
            let start = EpochStart {
                merged_after: Some(Position { epoch: 5, seq: 9 }),
                source: EpochSource { kind, node, priority: -2, slot_start_ms, dj, agent, encoder: 6, resends: true },
                interrupted: Some(SourceTitle { encoder: 8, title: "Song".into() }),
                ..EpochStart::new(7, "audio/mpeg", None)
            };
            assert_eq!(take_epoch(&mut with_frame(epoch_to_wire(&start))), Some(start));
        }
    }

    #[test]
    fn epoch_without_details_stays_a_fallbacks() {
        let start = EpochStart { source: EpochSource::undescribed(true), ..EpochStart::new(7, "audio/mpeg", None) };
        assert_eq!(take_epoch(&mut with_frame(epoch_to_wire(&start))), Some(start));
    }
}
