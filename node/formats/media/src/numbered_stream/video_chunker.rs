//! Cuts video into short segments for Media Source Extensions.
//!
//! Segments also start between key frames, so neither the delay nor a viewer's memory grows with the key frame
//! interval. The cuts depend only on the frames since the last key frame. Any node can therefore resume after a
//! segment by reading those frames again.

use std::sync::Arc;

use super::video_webm;
use crate::{
    Container, FLICKS_PER_S, Frame, FrameKind, MountLog, Position,
    video::{Demuxer, Sample, Tracks, mp4},
};

/// The shortest segment that does not end at a key frame. Each of the node's writes then carries at least one.
const SEGMENT_FLICKS_MIN: i64 = FLICKS_PER_S as i64 / 2;
/// Added to all times, because decoding and the sound can start before the first picture is shown.
const LEAD_FLICKS: u64 = 10 * FLICKS_PER_S;
/// The most memory for samples that wait for a cut: over 3 s at the highest bit rate. Only a stream whose pictures
/// or time stamps have stopped reaches it.
const PENDING_BYTES_MAX: usize = 8 << 20;

/// The segments' MIME type, or `None` if no container that browsers accept can carry both tracks.
pub(super) fn content_type(tracks: &Tracks) -> Option<String> {
    let container = if tracks.fit_mp4() { "mp4" } else { video_webm::can_carry(tracks).then_some("webm")? };
    let audio = tracks.audio.as_ref().map(|audio| format!(",{}", audio.codec_name())).unwrap_or_default();
    Some(format!("video/{container}; codecs=\"{}{audio}\"", tracks.video.codec_name()))
}

/// Consecutive pictures and their sound.
pub(super) struct VideoSegment {
    /// Set if `data` starts with an initialization segment.
    pub(super) content_type: Option<String>,
    pub(super) is_key: bool,
    pub(super) start_flicks: u64,
    pub(super) duration_flicks: u64,
    pub(super) data: Vec<u8>,
}

/// Builds the segments for one viewer.
#[derive(Debug)]
pub(super) struct VideoChunker {
    demuxer: Demuxer,
    /// The viewer already has the segments that the frames up to this one complete.
    resumes_after: Option<Position>,
    /// The next segment's samples, starting with a picture. Empty while the viewer needs a key frame.
    pending: Vec<Sample>,
    start_flicks: i64,
    /// The tracks of the most recent initialization segment.
    announced: Option<Arc<Tracks>>,
    count: u64,
}

impl VideoChunker {
    /// Returns a chunker and the first frame that it needs. That is `next`, unless a video resumes after `after`.
    pub(super) fn new(log: &MountLog, next: Position, after: Option<Position>) -> (Self, Position) {
        let key = after.and_then(|after| log.frames().rfind(|it| it.kind == FrameKind::Join && it.position <= after));
        let key = key.map(|key| key.position).filter(|key| Demuxer::at(log, *key).has_video());
        let first = key.unwrap_or(next);
        let demuxer = Demuxer::at(log, log.newest().map_or(first, |newest| newest.min(first)));
        let resumes_after = key.and(after);
        (Self { demuxer, resumes_after, pending: Vec::new(), start_flicks: 0, announced: None, count: 0 }, first)
    }

    /// The time up to which samples have been collected, or `None` if there is no playable video.
    pub(super) fn progress(&self) -> Option<i64> {
        self.demuxer.tracks().and_then(|tracks| content_type(tracks)).map(|_| self.demuxer.end_flicks())
    }

    /// Returns the segment that this frame completes, if any.
    pub(super) fn push(&mut self, container: Container, frame: &Frame) -> Option<VideoSegment> {
        let is_repeat = self.resumes_after.is_some_and(|after| frame.position <= after);
        // The viewer's last frame was lost with its origin, so the state of the viewer's decoder is unknown.
        if self.resumes_after.take_if(|after| frame.position >= *after).is_some() && !is_repeat {
            self.pending.clear();
        }
        let tracks = self.demuxer.tracks().cloned();
        let samples = self.demuxer.push(container, frame);
        let (done, end_flicks) = if frame.kind == FrameKind::Join {
            // Audio may come between two videos, and the second one then needs its own initialization segment.
            self.announced.take_if(|_| samples.is_empty());
            let done = std::mem::replace(&mut self.pending, samples);
            (done, self.pending.first()?.time_flicks)
        } else {
            self.extend(samples)?
        };
        let start_flicks = std::mem::replace(&mut self.start_flicks, end_flicks);
        self.build(tracks.filter(|_| !is_repeat)?, done, start_flicks, end_flicks)
    }

    /// Adds samples that follow a key frame. Returns a complete segment's samples and its end.
    fn extend(&mut self, samples: Vec<Sample>) -> Option<(Vec<Sample>, i64)> {
        let bytes: usize = self.pending.iter().map(|sample| size_of::<Sample>() + sample.data.len()).sum();
        if bytes == 0 || bytes > PENDING_BYTES_MAX {
            self.pending.clear();
            return None;
        }
        self.pending.extend(samples);
        let is_long_enough = |(_, end): &(usize, i64)| end.saturating_sub(self.start_flicks) >= SEGMENT_FLICKS_MIN;
        let (index, end_flicks) = last_cut(&self.pending).filter(is_long_enough)?;
        Some((self.pending.drain(..index).collect(), end_flicks))
    }

    fn build(&mut self, tracks: Arc<Tracks>, mut samples: Vec<Sample>, start: i64, end: i64) -> Option<VideoSegment> {
        let (is_key, first) = samples.first().map(|picture| (picture.is_key, picture.time_flicks))?;
        // After a gap in the sound between two segments, a browser would drop all pictures until the next key frame.
        if let Some(last) = samples.iter_mut().rfind(|sample| !sample.is_video)
            && let Some(next) = self.pending.iter().find(|sample| !sample.is_video)
        {
            last.duration_flicks = last.duration_flicks.max(next.time_flicks.saturating_sub(last.time_flicks));
        }
        let shown = |flicks| LEAD_FLICKS.saturating_add_signed(flicks);
        // An initialization segment makes a browser wait for a key frame.
        let needs_init = is_key && self.announced.as_ref() != Some(&tracks);
        let content_type = content_type(&tracks)?;
        self.count += 1;
        let mut data = if tracks.fit_mp4() {
            mp4::fragment(&tracks, self.count, (shown(first), shown(end).saturating_sub(shown(first))), None, &samples)?
        } else {
            video_webm::clusters(&samples, end, shown)
        };
        if needs_init {
            data = [mp4::init(&tracks).or_else(|| video_webm::init(&tracks))?, data].concat();
            self.announced = Some(tracks);
        }
        Some(VideoSegment {
            content_type: needs_init.then_some(content_type),
            is_key,
            start_flicks: shown(start),
            duration_flicks: shown(end).saturating_sub(shown(start)),
            data,
        })
    }
}

/// Finds the last index that no reordered picture crosses, and the time of the first picture shown after it.
///
/// A picture that is shown later than all before it starts a run of reordered pictures. The newest run may be
/// incomplete, so the cut comes before the previous one.
fn last_cut(samples: &[Sample]) -> Option<(usize, i64)> {
    let pictures = samples.iter().enumerate().filter(|(_, it)| it.is_video).map(|(at, it)| (at, it.time_flicks));
    let (mut latest, mut runs) = (i64::MIN, [None, None]);
    for (index, time) in pictures.clone() {
        if time > latest {
            (runs, latest) = ([runs[1], Some((index, latest))], time);
        }
    }
    let (index, latest_before) = runs[0].filter(|(index, _)| *index > 0)?;
    let end = pictures.filter(|(at, _)| *at >= index).map(|(_, time)| time).min()?;
    (end > latest_before).then_some((index, end))
}
