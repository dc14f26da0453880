//! Marks where HLS segments begin. A mount's origin sets these marks, and so does a node that inserts silence.

use std::time::Duration;

use autoradio_text::Title;
use bytes::Bytes;

use super::{SegmentLength, SegmentMark, SegmentTracks, clock::SegmentClock};
use crate::{
    Container, Frame, FrameKind, MountLog,
    demux::Demuxer,
    track::{FLICKS_PER_S, flicks_of, rescale},
    video,
};

/// How much longer than the target duration a video segment may be. It still rounds to the target duration.
const VIDEO_EXCESS_FLICKS: u64 = FLICKS_PER_S * 45 / 100;
/// A video segment ends early if the next key frame may come too late, unless it has less than one part in this many.
const EARLY_END_DIVISOR: u64 = 3;

/// Marks the segments of one epoch, continuing the timeline of earlier epochs.
///
/// The timeline is divided into intervals of one [`SegmentLength`], and segment N holds the packets that start in interval N. Mounts
/// with matching timelines therefore have matching segment boundaries. A video segment starts at the first key frame of
/// an interval, or at an earlier one if waiting could exceed the target duration. As a last resort, it starts between
/// two key frames. The numbers of video segments therefore differ from those of the intervals.
#[derive(Debug)]
pub struct Segmenter {
    length: SegmentLength,
    container: Container,
    demuxer: Demuxer,
    video: video::Demuxer,
    /// The time of the previous key frame or mark, as `video` counts it.
    key_frame_flicks: i64,
    /// How long after the start of its frame the previous key frame was shown.
    delay_flicks: i64,
    /// The time since the previous key frame, and the longest such time. The latter fades within a few minutes.
    interval_flicks: (u64, u64),
    /// The time since the open video segment began, and whether it began between key frames.
    open_video: (u64, bool),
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
    /// Creates a segmenter that continues `log`. If the log has no timeline of this `length`, or the mount
    /// `was_off_air`, a new timeline starts at `start_s`.
    #[must_use]
    pub fn new(log: &MountLog, content_type: &str, length: SegmentLength, start_s: u64, was_off_air: bool) -> Self {
        let mut segmenter = Self {
            length,
            container: Container::of_mime(content_type),
            demuxer: log.newest().map(|newest| Demuxer::at(log, newest)).unwrap_or_default(),
            video: log.newest().map(|newest| video::Demuxer::at(log, newest)).unwrap_or_default(),
            key_frame_flicks: 0,
            delay_flicks: 0,
            interval_flicks: (0, 0),
            open_video: (0, false),
            start_s,
            start_unix_s: None,
            time_flicks: (start_s / length.seconds()).saturating_mul(length.flicks()),
            open: None,
            discontinuity: 0,
            title: log.title().unwrap_or_default(),
            clock: SegmentClock::default(),
        };
        let Some(mark) = log.open_mark() else { return segmenter };
        // A change of the length ends the timeline too. Its numbers still rise, because players stop if they fall.
        let has_ended = was_off_air || mark.length != length;
        // Do not continue a timeline that lags behind its segment numbers. 1.1.0 can hand over one that it
        // inherited with shorter segments, and it would need months to catch up.
        let is_continuous = !has_ended && mark.start_flicks / length.flicks() >= mark.number;
        let audio = log.packets_between(mark, None).filter(|_| is_continuous);
        let audio = audio.map(|(track, packets)| (track.duration_flicks(&packets), SegmentTracks::Audio(track)));
        if let Some((played_flicks, track)) = audio.or_else(|| segmenter.resume_video(log, mark).filter(|_| !has_ended))
        {
            segmenter.time_flicks = mark.start_flicks.saturating_add(played_flicks);
            segmenter.clock = SegmentClock::resume(mark.wall_clock_ms, played_flicks);
            (segmenter.open, segmenter.discontinuity) = (Some((mark.number, track)), mark.discontinuity);
        } else {
            // The mount was off air, or the open segment cannot be continued. Skip a segment number, so that the new
            // audio is never mistaken for the rest of the open segment.
            segmenter.time_flicks =
                segmenter.time_flicks.max(mark.number.saturating_add(2).saturating_mul(length.flicks()));
            segmenter.discontinuity = mark.discontinuity.saturating_add(1);
        }
        segmenter
    }

    /// The marks of `frames` that fill a gap after `log`, until the Unix time `end_ms`.
    /// Empty for video, and if the frames would begin another timeline.
    #[must_use]
    pub fn marks_after(log: &MountLog, frames: &[Frame], end_ms: u64) -> Vec<SegmentMark> {
        let Some((open, epoch)) = log.open_mark().zip(log.newest_epoch()) else { return Vec::new() };
        let mut segmenter = Self::new(log, &epoch.content_type, open.length, 0, false);
        let mut marks = segmenter.push(frames, end_ms);
        let is_audio = matches!(segmenter.open, Some((_, SegmentTracks::Audio(_))));
        marks.retain(|mark| is_audio && mark.discontinuity == open.discontinuity);
        marks
    }

    /// The length of the segments that this segmenter marks.
    #[must_use]
    pub fn length(&self) -> SegmentLength {
        self.length
    }

    /// Moves the timeline on by `time`, without a discontinuity, so that it matches a timeline that has played on.
    pub fn skip(&mut self, time: Duration) {
        let Some((number, _)) = &mut self.open else { return };
        let (flicks, interval) = (flicks_of(time), self.time_flicks / self.length.flicks());
        self.time_flicks = self.time_flicks.saturating_add(flicks);
        *number = number.saturating_add((self.time_flicks / self.length.flicks() - interval).saturating_sub(1));
        self.open_video.1 = true;
        self.clock.advance(flicks);
    }

    /// Reads the open video segment. Returns the time from its start to its last key frame, and its tracks.
    fn resume_video(&mut self, log: &MountLog, mark: &SegmentMark) -> Option<(u64, SegmentTracks)> {
        let (mut video, mut keys) = (video::Demuxer::at_segment(log, mark.frame, &mark.video), Vec::new());
        keys.extend((!mark.video.is_empty()).then_some((0, 0)));
        for (container, frame) in log.video_between(mark, None)? {
            keys.extend(video.key_frame_time(container, &frame).map(|time| (time, time - video.start_flicks())));
        }
        let tracks = SegmentTracks::Video(video.tracks()?.clone());
        (self.video, (self.key_frame_flicks, self.delay_flicks)) = (video, *keys.last()?);
        let played_flicks = u64::try_from(self.key_frame_flicks.saturating_sub(keys.first()?.0)).ok()?;
        self.open_video = (played_flicks, !mark.video.is_empty());
        Some((played_flicks, tracks))
    }

    /// Processes the next frames and returns the marks of the segments that start in them. `now_ms` is the Unix time
    /// at which the frames arrived.
    pub fn push(&mut self, frames: &[Frame], now_ms: u64) -> Vec<SegmentMark> {
        let mut marks = Vec::new();
        // The last packet was produced just now, and earlier packets correspondingly earlier.
        let (first_ms, mut offset_flicks) = (now_ms.saturating_sub(length_ms(frames)), 0);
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
                self.time_flicks = number.saturating_add(1).saturating_mul(self.length.flicks());
                self.discontinuity = self.discontinuity.saturating_add(1);
            }
            for (index, packet) in (0..).zip(&packets) {
                let due = self.time_flicks / self.length.flicks();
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
        let flicks_max = self.length.target_s(true) * FLICKS_PER_S + VIDEO_EXCESS_FLICKS;
        let key = self.video.key_frame_time(self.container, frame);
        self.delay_flicks = key.map_or(self.delay_flicks, |time| time.saturating_sub(self.video.start_flicks()));
        let since_key = |time: i64| u64::try_from(time.saturating_sub(self.key_frame_flicks)).unwrap_or(0);
        let until_end = since_key(self.video.end_flicks().saturating_add(self.delay_flicks));
        let is_full = self.open.is_some() && self.open_video.0.saturating_add(until_end) > flicks_max;
        let start = Some(self.video.start_flicks()).filter(|start| is_full && since_key(*start) > 0);
        let time = key.or(start.filter(|_| frame.kind == FrameKind::Continue))?;
        let (video, step) = (self.video.tracks()?.clone(), since_key(time));
        let tracks = SegmentTracks::Video(video.clone());
        self.key_frame_flicks = time;
        let Some((number, open)) = &self.open else {
            // Start at the exact wall-clock time, so that variants from one encoder get the same time stamps.
            let start_ms = (self.start_s * 1_000 + arrival_ms).saturating_sub(self.start_unix_s? * 1_000);
            let start_flicks = start_ms.saturating_mul(FLICKS_PER_S / 1_000);
            let number = self.time_flicks.max(start_flicks) / self.length.flicks();
            self.time_flicks = start_flicks;
            return Some(self.start_segment(number, tracks, frame, arrival_ms));
        };
        let (next, has_changed, interval) = (number + 1, *open != tracks, self.time_flicks / self.length.flicks());
        self.time_flicks = self.time_flicks.saturating_add(step);
        self.clock.advance(step);
        self.discontinuity = self.discontinuity.saturating_add(has_changed.into());
        let (since, longest) = (self.interval_flicks.0.saturating_add(step), self.interval_flicks.1);
        self.interval_flicks = (if key.is_some() { 0 } else { since }, since.max(longest.saturating_sub(step / 32)));
        let (length, lacks_key) = (self.open_video.0.saturating_add(step), self.open_video.1);
        self.open_video.0 = length;
        let may_overrun = length >= self.length.flicks() / EARLY_END_DIVISOR
            && length.saturating_add(self.interval_flicks.1) > flicks_max;
        if !(is_full || has_changed || lacks_key || may_overrun || self.time_flicks / self.length.flicks() > interval) {
            return None;
        }
        let mark = self.start_segment(next, tracks, frame, arrival_ms);
        self.open_video.1 = key.is_none();
        Some(if key.is_some() { mark } else { SegmentMark { video: video.video.encode(), ..mark } })
    }

    fn start_segment(&mut self, number: u64, tracks: SegmentTracks, frame: &Frame, arrival_ms: u64) -> SegmentMark {
        (self.open, self.open_video) = (Some((number, tracks)), (0, false));
        SegmentMark {
            number,
            frame: frame.position,
            packet: 0,
            start_flicks: self.time_flicks,
            discontinuity: self.discontinuity,
            title: self.title.without_insert(),
            wall_clock_ms: Some(self.clock.start_segment(arrival_ms)),
            video: Bytes::new(),
            length: self.length,
        }
    }
}

fn length_ms(frames: &[Frame]) -> u64 {
    frames.iter().map(|frame| u64::from(frame.duration_us)).sum::<u64>() / 1_000
}
