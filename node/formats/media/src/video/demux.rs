//! Extracts pictures and audio packets from the frames of a video stream.

use std::sync::Arc;

use super::{
    Sample, Tracks,
    layout::{Layout, flicks_of_us},
};
use crate::{Container, Frame, FrameKind, MountLog, Position};

/// A frame may start this much before the previous frame ends, because durations are rounded.
const OVERLAP_FLICKS_MAX: i64 = flicks_of_us(1_000);
/// The longest gap that a splice leaves between two frames. A longer one is a jump in the time stamps.
const GAP_FLICKS_MAX: i64 = flicks_of_us(2_000_000);

/// Turns consecutive frames into samples. The first frame starts at time 0, and jumps in the time stamps are removed.
#[derive(Debug, Default)]
pub struct Demuxer {
    layout: Option<Layout>,
    tracks: Option<Arc<Tracks>>,
    /// The previous frame's start in the container's ticks.
    previous: Option<i64>,
    start_flicks: i64,
    duration_flicks: i64,
}

impl Demuxer {
    /// Creates a demuxer for the frames from `position` onward.
    #[must_use]
    pub fn at(log: &MountLog, position: Position) -> Self {
        let container = log.container(position.epoch).filter(|it| matches!(it, Container::Ts | Container::WebM));
        let layout = container.and_then(|container| Layout::of(container, &log.header_for(position)?.data));
        Self { layout, ..Self::default() }
    }

    /// Creates a demuxer for a segment, which may start between two key frames. `video` comes from its mark.
    pub(crate) fn at_segment(log: &MountLog, position: Position, video: &[u8]) -> Self {
        let demuxer = Self::at(log, position);
        let tracks = demuxer.layout.as_ref().and_then(|layout| layout.tracks_of_encoded(video));
        Self { tracks: tracks.map(Arc::new), ..demuxer }
    }

    /// Whether the most recent header describes video, of any codec.
    #[must_use]
    pub fn has_video(&self) -> bool {
        self.layout.is_some()
    }

    /// The tracks as of the most recent key frame. `None` before the first one, or if a codec is not supported.
    #[must_use]
    pub fn tracks(&self) -> Option<&Arc<Tracks>> {
        self.tracks.as_ref()
    }

    /// The time at which the most recent frame starts.
    pub(crate) fn start_flicks(&self) -> i64 {
        self.start_flicks
    }

    /// The time at which the most recent frame ends. A picture can be shown a little later than that.
    #[must_use]
    pub fn end_flicks(&self) -> i64 {
        self.start_flicks.saturating_add(self.duration_flicks)
    }

    /// Returns the frame's samples. A join point's first sample is its key frame. There are none while
    /// [`Self::tracks`] is `None`.
    pub fn push(&mut self, container: Container, frame: &Frame) -> Vec<Sample> {
        let is_timed = self.advance(container, frame);
        let layout = self.layout.as_ref().filter(|_| is_timed);
        let samples = layout.map(|layout| layout.samples(&frame.data, self.start_flicks)).unwrap_or_default();
        if frame.kind == FrameKind::Join {
            let key = samples.first().filter(|sample| sample.is_video);
            let tracks = layout.zip(key).and_then(|(layout, key)| layout.tracks(&key.data));
            if self.tracks.as_deref() != tracks.as_ref() {
                self.tracks = tracks.map(Arc::new);
            }
        }
        if self.tracks.is_some() { samples } else { Vec::new() }
    }

    /// Like [`Self::push`], but returns only the time of a key frame. Other frames are not parsed.
    pub fn key_frame_time(&mut self, container: Container, frame: &Frame) -> Option<i64> {
        if frame.kind == FrameKind::Join {
            return self.push(container, frame).first().map(|key| key.time_flicks);
        }
        self.advance(container, frame);
        None
    }

    /// Moves to the next frame. Returns whether it is a timed frame of a video stream.
    fn advance(&mut self, container: Container, frame: &Frame) -> bool {
        if frame.kind == FrameKind::Header {
            self.layout = Layout::of(container, &frame.data);
        }
        let Some(layout) = self.layout.as_ref().filter(|_| frame.kind.is_media()) else { return false };
        let Some(start) = layout.start(&frame.data) else { return false };
        let step = self.previous.replace(start).map(|previous| layout.flicks(layout.elapsed(previous, start)));
        let step = step.filter(|step| (-OVERLAP_FLICKS_MAX..=GAP_FLICKS_MAX).contains(&(step - self.duration_flicks)));
        self.start_flicks = self.start_flicks.saturating_add(step.unwrap_or(self.duration_flicks));
        self.duration_flicks = flicks_of_us(frame.duration_us);
        true
    }
}

impl Tracks {
    /// Returns the tracks at the log's newest key frame, or `None` for audio and for unsupported codecs.
    #[must_use]
    pub fn of(log: &MountLog) -> Option<Arc<Self>> {
        let key = log.frames().rfind(|frame| frame.kind == FrameKind::Join)?;
        let mut demuxer = Demuxer::at(log, key.position);
        demuxer.push(log.container(key.position.epoch)?, &key);
        demuxer.tracks
    }
}
