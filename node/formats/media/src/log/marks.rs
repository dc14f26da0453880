//! Stores HLS segment marks in the log and reads the packets between two marks.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;

use super::MountLog;
use crate::{
    Container, EpochKind, Frame, FrameKind, Position, Track,
    demux::Demuxer,
    hls::SegmentMark,
    track::{Packet, flicks_of, rescale},
};

/// Maximum number of segment marks in a log. A log normally holds up to 24, and more only if the source keeps changing its
/// format.
const MARKS_MAX: usize = 64;

impl MountLog {
    /// Adds a mark for the newest frame. A mark for any other frame is ignored.
    pub fn push_mark(&mut self, mark: SegmentMark) {
        if Some(mark.frame) == self.newest {
            // Drop the marks of a failed origin's last frames, which the new origin never received.
            self.marks.retain(|known| known.number < mark.number);
            self.marks.extend(self.mark_at_fork(&mark).into_iter().chain([mark]));
            self.marks.drain(..self.marks.len().saturating_sub(MARKS_MAX));
            self.joined_timeline = None;
        }
    }

    /// The newest known point of the timeline.
    pub(crate) fn open_mark(&self) -> Option<&SegmentMark> {
        self.joined_timeline.as_deref().or(self.marks.back())
    }

    /// The time that the timeline has reached, to within one frame.
    #[must_use]
    pub fn timeline_ms(&self) -> Option<u64> {
        let open = self.open_mark()?;
        Some(rescale(open.start_flicks, 1_000) + self.audio_us_after(open.frame).unsigned_abs() / 1_000)
    }

    /// The segment and the time that an audio stream has reached at the start of this frame.
    #[must_use]
    pub fn timeline_at(&self, frame: Position) -> Option<SegmentMark> {
        let open = self
            .marks
            .iter()
            .chain(self.joined_timeline.as_deref())
            .rfind(|mark| (mark.frame, mark.packet) <= (frame, 0))?;
        let mut point = SegmentMark { frame, packet: 0, ..open.clone() };
        let (track, packets) = self.packets_between(open, Some(&point))?;
        let played_flicks = track.duration_flicks(&packets);
        point.start_flicks = open.start_flicks.saturating_add(played_flicks);
        point.wall_clock_ms = open.wall_clock_ms.map(|ms| ms.saturating_add(rescale(played_flicks, 1_000)));
        Some(point)
    }

    /// Adopts the upstream's [`Self::timeline_at`] if it is ahead, so that a source on this node does not set it back.
    pub fn join_timeline(&mut self, point: SegmentMark) {
        let is_newest = self.open_mark().is_none_or(|open| open.frame < point.frame && open.number <= point.number);
        if is_newest
            && self.contains(point.frame)
            && self.timeline_at(point.frame).is_none_or(|own| own.start_flicks < point.start_flicks)
        {
            self.joined_timeline = Some(Box::new(point));
        }
    }

    /// Stands in for the mark before `next`, if this log has left the other side's frame with that mark out at a fork.
    /// The segment then begins where this log joined the other side.
    fn mark_at_fork(&self, next: &SegmentMark) -> Option<SegmentMark> {
        let is_two_before =
            |last: &&SegmentMark| next.number - last.number == 2 && last.discontinuity == next.discontinuity;
        let frames = Vec::from_iter(self.frames.range(self.marks.back().filter(is_two_before)?.frame..next.frame));
        let is_merge =
            |at: Position| at.seq == 0 && self.epoch_start(at.epoch).is_some_and(|it| it.continues.is_none());
        let is_fork =
            |two: &[Frame]| !self.follows_directly(two[0].position, two[1].position) || is_merge(two[1].position);
        let after = &frames[frames.windows(2).rposition(is_fork)? + 1..];
        let after = &after[after.iter().position(|frame| frame.kind == FrameKind::Join)?..];
        let mark = SegmentMark {
            number: next.number - 1,
            frame: after[0].position,
            packet: 0,
            video: Bytes::new(),
            ..next.clone()
        };
        let played_flicks = match self.packets_between(&mark, Some(next)) {
            Some((track, packets)) => track.duration_flicks(&packets),
            None => flicks_of(after.iter().map(|frame| Duration::from_micros(frame.duration_us.into())).sum()),
        };
        Some(SegmentMark {
            start_flicks: next.start_flicks.saturating_sub(played_flicks),
            wall_clock_ms: next.wall_clock_ms.map(|ms| ms.saturating_sub(rescale(played_flicks, 1_000))),
            ..mark
        })
    }

    /// Whether this log has left frames out in this segment or in the one before it. The segment may then differ from
    /// the origin's.
    #[must_use]
    pub fn has_break_near(&self, number: u64) -> bool {
        let start = |number: u64| self.mark(number).map(|mark| mark.frame);
        let (from, to) = (start(number.saturating_sub(1)).or(start(number)), start(number.saturating_add(1)));
        let frames = self.frames.range(from.unwrap_or_default()..).map(|frame| frame.position);
        let mut steps = frames.clone().zip(frames.skip(1)).take_while(|(_, next)| to.is_none_or(|to| *next <= to));
        steps.any(|(one, next)| !self.follows_directly(one, next))
    }

    /// The HLS segment boundaries among the frames in the log, in order.
    pub fn marks(&self) -> impl DoubleEndedIterator<Item = &SegmentMark> + Clone {
        self.marks.iter()
    }

    /// Returns the mark of the segment with this number.
    #[must_use]
    pub fn mark(&self, number: u64) -> Option<&SegmentMark> {
        self.marks.get(self.marks.binary_search_by_key(&number, |mark| mark.number).ok()?)
    }

    /// Whether the position is in an epoch that ended long before the current audio began.
    #[must_use]
    pub(crate) fn is_outdated(&self, position: Position) -> bool {
        position.epoch < self.joins_from
    }

    /// Whether a later epoch branched off the log before this frame. That happens when the new origin could not fetch
    /// the frame, so other nodes may lack the frame too.
    fn is_orphaned(&self, frame: &Frame) -> bool {
        let later = self.epochs.iter().filter(|known| known.start.epoch > frame.position.epoch && known.has_frames());
        later.filter_map(|known| known.start.continues).any(|last| last < frame.position)
    }

    /// Returns the frames from one mark to another inclusive, or to the end. These are the origin's frames if the log
    /// has all of them. After a fork they are the frames that this node's listeners got. Returns `None` if frames are
    /// missing within an epoch, except between its headers and a join point.
    pub(crate) fn frames_between(
        &self,
        from: &SegmentMark,
        to: Option<&SegmentMark>,
    ) -> Option<Vec<(Container, Frame)>> {
        let frames = self.frames.range(from.frame..).take_while(|frame| to.is_none_or(|to| frame.position <= to.frame));
        let frames = Vec::from_iter(frames);
        let joined = |may_fork: bool| {
            let frames = Vec::from_iter(frames.iter().filter(|frame| may_fork || !self.is_orphaned(frame)));
            // A copy that joins the other side gets its headers, and then the frames from a later join point.
            let follows = |one: &Frame, next: &Frame| {
                let is_joint = one.position.epoch < next.position.epoch
                    || (one.kind == FrameKind::Header && next.kind != FrameKind::Continue);
                self.follows_directly(one.position, next.position) || (may_fork && is_joint)
            };
            let (first, last) = (frames.first()?.position, frames.last()?.position);
            let is_complete = first == from.frame
                && to.is_none_or(|to| last == to.frame)
                && frames.windows(2).all(|two| follows(two[0], two[1]));
            is_complete.then_some(frames)
        };
        let frames = joined(false).or_else(|| joined(true))?.into_iter();
        frames.map(|frame| Some((self.container(frame.position.epoch)?, frame.clone()))).collect()
    }

    /// Like [`Self::frames_between`], without the fallback that this node has inserted at a fork. That video has other
    /// decoder parameters, and only an origin can give it a segment of its own.
    pub(crate) fn video_between(
        &self,
        from: &SegmentMark,
        to: Option<&SegmentMark>,
    ) -> Option<Vec<(Container, Frame)>> {
        let is_inserted =
            |at: Position| self.epoch_start(at.epoch).is_some_and(|it| it.source.kind == EpochKind::Silence);
        let mut frames = self.frames_between(from, to)?;
        frames.retain(|(_, frame)| !is_inserted(frame.position));
        Some(frames)
    }

    /// Returns the audio packets between two marks, or from one mark to the end. Returns `None` if frames are missing,
    /// or if the two sides of a fork have different formats.
    pub(crate) fn packets_between(
        &self,
        from: &SegmentMark,
        to: Option<&SegmentMark>,
    ) -> Option<(Arc<Track>, Vec<Packet>)> {
        let (mut demuxer, mut track, mut all) = (Demuxer::at(self, from.frame), None, Vec::new());
        for (container, frame) in self.frames_between(from, to)? {
            let position = frame.position;
            let Some((frame_track, mut packets)) = demuxer.push(container, &frame) else { continue };
            if let Some(to) = to.filter(|to| to.frame == position) {
                packets.truncate(to.packet as usize);
            }
            if *track.get_or_insert_with(|| frame_track.clone()) != frame_track && !packets.is_empty() {
                return None;
            }
            all.extend(packets.into_iter().skip(if position == from.frame { from.packet as usize } else { 0 }));
        }
        track.map(|track| (track, all))
    }
}
