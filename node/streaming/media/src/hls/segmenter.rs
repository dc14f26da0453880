//! Marks where HLS segments begin. Only a mount's origin node sets these marks.

use autoradio_text::Title;

use super::{SEGMENT_S, SegmentMark, SegmentTracks, clock::SegmentClock};
use crate::{
    Container, Frame, FrameKind, MountLog,
    demux::Demuxer,
    track::{FLICKS_PER_S, rescale},
    video,
};

const SEGMENT_FLICKS: u64 = SEGMENT_S * FLICKS_PER_S;

/// Marks the segments of one epoch, continuing the timeline of earlier epochs.
///
/// The timeline is divided into six-second intervals, and segment N holds the packets that start in interval N. Mounts
/// with matching timelines therefore have matching segment boundaries. A video segment starts at the first key frame of
/// an interval. If an interval has no key frame, the segment numbers fall behind the timeline.
#[derive(Debug)]
pub struct Segmenter {
    container: Container,
    demuxer: Demuxer,
    video: video::Demuxer,
    /// The time of the previous key frame, as `video` counts it.
    key_frame_flicks: i64,
    /// The second of the timeline at which this segmenter was created.
    start_s: u64,
    /// The same second as Unix time. It is set by the first frames.
    start_unix_s: Option<u64>,
    /// When the next audio packet plays, or when the previous key frame was shown.
    time_flicks: u64,
    /// The number and tracks of the current segment.
    open: Option<(u64, SegmentTracks)>,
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
            video: log.newest().map(|newest| video::Demuxer::at(log, newest)).unwrap_or_default(),
            key_frame_flicks: 0,
            start_s,
            start_unix_s: None,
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
        let audio = log.packets_between(mark, None).filter(|_| is_continuous);
        let audio = audio.map(|(track, packets)| (track.duration_flicks(&packets), SegmentTracks::Audio(track)));
        if let Some((played_flicks, track)) =
            audio.or_else(|| segmenter.resume_video(log, mark).filter(|_| !was_off_air))
        {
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

    /// Reads the open video segment. Returns the time from its start to its last key frame, and its tracks.
    fn resume_video(&mut self, log: &MountLog, mark: &SegmentMark) -> Option<(u64, SegmentTracks)> {
        let (mut video, frames) = (video::Demuxer::at(log, mark.frame), log.frames_between(mark, None)?);
        let keys: Vec<_> =
            frames.iter().filter_map(|(container, frame)| video.key_frame_time(*container, frame)).collect();
        let tracks = SegmentTracks::Video(video.tracks()?.clone());
        (self.video, self.key_frame_flicks) = (video, *keys.last()?);
        Some((u64::try_from(self.key_frame_flicks.saturating_sub(*keys.first()?)).ok()?, tracks))
    }

    /// Processes the next frames and returns the marks of the segments that start in them. `now_ms` is the Unix time
    /// at which the frames arrived.
    pub fn push(&mut self, frames: &[Frame], now_ms: u64) -> Vec<SegmentMark> {
        let mut marks = Vec::new();
        // The last packet was produced just now, and earlier packets correspondingly earlier.
        let batch_ms = frames.iter().map(|frame| u64::from(frame.duration_us)).sum::<u64>() / 1_000;
        let (first_ms, mut offset_flicks) = (now_ms.saturating_sub(batch_ms), 0);
        self.start_unix_s.get_or_insert(now_ms / 1_000);
        for frame in frames {
            if frame.kind == FrameKind::Title {
                self.title = Title::decode(&frame.data);
            }
            let Some((track, packets)) = self.demuxer.push(self.container, frame) else {
                marks.extend(self.push_video(frame, first_ms + rescale(offset_flicks, 1_000)));
                offset_flicks += u64::from(frame.duration_us) * FLICKS_PER_S / 1_000_000;
                continue;
            };
            let tracks = SegmentTracks::Audio(track.clone());
            if let Some((number, _)) = self.open.take_if(|(_, open)| *open != tracks) {
                self.time_flicks = number.saturating_add(1).saturating_mul(SEGMENT_FLICKS);
                self.discontinuity = self.discontinuity.saturating_add(1);
            }
            for (index, packet) in (0..).zip(&packets) {
                let due = self.time_flicks / SEGMENT_FLICKS;
                let next = self.open.as_ref().map_or(Some(due), |(open, _)| (due > *open).then(|| open + 1));
                if let Some(number) = next {
                    let mark =
                        self.start_segment(number, tracks.clone(), frame, first_ms + rescale(offset_flicks, 1_000));
                    marks.push(SegmentMark { packet: index, ..mark });
                }
                let flicks = track.flicks(packet);
                self.time_flicks = self.time_flicks.saturating_add(flicks);
                self.clock.advance(flicks);
                offset_flicks += flicks;
            }
        }
        marks
    }

    /// Returns a mark if a video segment starts at this frame. The time stamps run on across a change of tracks,
    /// because ffmpeg and mpv ignore discontinuities.
    fn push_video(&mut self, frame: &Frame, arrival_ms: u64) -> Option<SegmentMark> {
        let key_frame_flicks = self.video.key_frame_time(self.container, frame)?;
        let tracks = SegmentTracks::Video(self.video.tracks()?.clone());
        let step = key_frame_flicks.saturating_sub(std::mem::replace(&mut self.key_frame_flicks, key_frame_flicks));
        let Some((number, open)) = &self.open else {
            // Start at the exact wall-clock time, so that variants from one encoder get the same time stamps.
            let start_ms = (self.start_s * 1_000 + arrival_ms).saturating_sub(self.start_unix_s? * 1_000);
            let start_flicks = start_ms.saturating_mul(FLICKS_PER_S / 1_000);
            let number = self.time_flicks.max(start_flicks) / SEGMENT_FLICKS;
            self.time_flicks = start_flicks;
            return Some(self.start_segment(number, tracks, frame, arrival_ms));
        };
        let (next, has_changed, interval) = (number + 1, *open != tracks, self.time_flicks / SEGMENT_FLICKS);
        let step = u64::try_from(step).unwrap_or(0);
        self.time_flicks = self.time_flicks.saturating_add(step);
        self.clock.advance(step);
        self.discontinuity = self.discontinuity.saturating_add(has_changed.into());
        (has_changed || self.time_flicks / SEGMENT_FLICKS > interval)
            .then(|| self.start_segment(next, tracks, frame, arrival_ms))
    }

    fn start_segment(&mut self, number: u64, tracks: SegmentTracks, frame: &Frame, arrival_ms: u64) -> SegmentMark {
        self.open = Some((number, tracks));
        SegmentMark {
            number,
            frame: frame.position,
            packet: 0,
            start_flicks: self.time_flicks,
            discontinuity: self.discontinuity,
            title: self.title.clone(),
            wall_clock_ms: Some(self.clock.start_segment(arrival_ms)),
        }
    }
}
