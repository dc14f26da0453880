//! Marks where HLS segments begin. Only a mount's origin node sets these marks.

use std::sync::Arc;

use autoradio_text::Title;

use super::{SEGMENT_S, SegmentMark, clock::SegmentClock};
use crate::{
    Container, Frame, FrameKind, MountLog, Track,
    demux::Demuxer,
    track::{FLICKS_PER_S, rescale},
};

const SEGMENT_FLICKS: u64 = SEGMENT_S * FLICKS_PER_S;

/// Marks the segments of one epoch, continuing the timeline of earlier epochs.
///
/// The timeline is divided into six-second intervals, and segment N holds the packets that start in interval N. Mounts
/// with matching timelines therefore have matching segment boundaries.
#[derive(Debug)]
pub struct Segmenter {
    container: Container,
    demuxer: Demuxer,
    /// When the next packet plays.
    time_flicks: u64,
    /// The number and track of the current segment.
    open: Option<(u64, Arc<Track>)>,
    discontinuity: u64,
    title: Title,
    clock: SegmentClock,
}

impl Segmenter {
    /// Creates a segmenter that continues `log`. If the log has no timeline, or the mount `was_off_air`, a new timeline
    /// starts at `start_s`.
    #[must_use]
    pub fn new(log: &MountLog, content_type: &str, start_s: u64, was_off_air: bool) -> Self {
        let mut segmenter = Self {
            container: Container::of_mime(content_type),
            demuxer: log.newest().map(|newest| Demuxer::at(log, newest)).unwrap_or_default(),
            time_flicks: (start_s / SEGMENT_S).saturating_mul(SEGMENT_FLICKS),
            open: None,
            discontinuity: 0,
            title: log.title().unwrap_or_default(),
            clock: SegmentClock::default(),
        };
        let Some(mark) = log.marks().next_back() else { return segmenter };
        // Do not continue a timeline that lags behind its segment numbers. Older versions wrote shorter segments, so
        // such a timeline would need months to catch up.
        let is_continuous = !was_off_air && mark.start_flicks / SEGMENT_FLICKS >= mark.number;
        if let Some((track, packets)) = log.packets_between(mark, None).filter(|_| is_continuous) {
            let played_flicks = track.duration_flicks(&packets);
            segmenter.time_flicks = mark.start_flicks.saturating_add(played_flicks);
            segmenter.clock = SegmentClock::resume(mark.wall_clock_ms, played_flicks);
            (segmenter.open, segmenter.discontinuity) = (Some((mark.number, track)), mark.discontinuity);
        } else {
            // The mount was off air, or the open segment cannot be continued. Skip a segment number, so that the new
            // audio is never mistaken for the rest of the open segment.
            segmenter.time_flicks =
                segmenter.time_flicks.max(mark.number.saturating_add(2).saturating_mul(SEGMENT_FLICKS));
            segmenter.discontinuity = mark.discontinuity.saturating_add(1);
        }
        segmenter
    }

    /// Processes the next frames and returns the marks of the segments that start in them. `now_ms` is the Unix time
    /// at which the frames arrived.
    pub fn push(&mut self, frames: &[Frame], now_ms: u64) -> Vec<SegmentMark> {
        let mut marks = Vec::new();
        // The last packet was produced just now, and earlier packets correspondingly earlier.
        let batch_ms = frames.iter().map(|frame| u64::from(frame.duration_us)).sum::<u64>() / 1_000;
        let (first_ms, mut offset_flicks) = (now_ms.saturating_sub(batch_ms), 0);
        for frame in frames {
            if frame.kind == FrameKind::Title {
                self.title = Title::decode(&frame.data);
            }
            let Some((track, packets)) = self.demuxer.push(self.container, frame) else { continue };
            if let Some((number, _)) = self.open.take_if(|(_, open)| *open != track) {
                self.time_flicks = number.saturating_add(1).saturating_mul(SEGMENT_FLICKS);
                self.discontinuity = self.discontinuity.saturating_add(1);
            }
            for (index, packet) in (0..).zip(&packets) {
                let due = self.time_flicks / SEGMENT_FLICKS;
                let next = self.open.as_ref().map_or(Some(due), |(open, _)| (due > *open).then(|| open + 1));
                if let Some(number) = next {
                    self.open = Some((number, track.clone()));
                    marks.push(SegmentMark {
                        number,
                        frame: frame.position,
                        packet: index,
                        start_flicks: self.time_flicks,
                        discontinuity: self.discontinuity,
                        title: self.title.clone(),
                        wall_clock_ms: Some(self.clock.start_segment(first_ms + rescale(offset_flicks, 1_000))),
                    });
                }
                let flicks = track.flicks(packet);
                self.time_flicks = self.time_flicks.saturating_add(flicks);
                self.clock.advance(flicks);
                offset_flicks += flicks;
            }
        }
        marks
    }
}
