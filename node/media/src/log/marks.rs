//! The marks of HLS's segments in the log, and the sound between two of them.

use std::sync::Arc;

use super::MountLog;
use crate::{Frame, Position, Track, demux::Demuxer, hls::SegmentMark, track::Packet};

/// A log has seven, unless its source changes its format all the time.
const MARKS_MAX: usize = 64;

impl MountLog {
    /// Takes a mark of the frame that was appended last; any other is nothing.
    pub fn push_mark(&mut self, mark: SegmentMark) {
        if Some(mark.frame) == self.newest {
            // Those of a dead origin's last frames, which the new one never had.
            self.marks.retain(|known| known.number < mark.number);
            if self.marks.len() == MARKS_MAX {
                self.marks.pop_front();
            }
            self.marks.push_back(mark);
        }
    }

    /// The marks of the frames that are there, in order.
    pub fn marks(&self) -> impl DoubleEndedIterator<Item = &SegmentMark> + Clone {
        self.marks.iter()
    }

    /// Where the segment with this number begins.
    #[must_use]
    pub fn mark(&self, number: u64) -> Option<&SegmentMark> {
        self.marks.get(self.marks.binary_search_by_key(&number, |mark| mark.number).ok()?)
    }

    /// Whether what is here ended long before the sound that is on air began.
    #[must_use]
    pub(crate) fn is_past(&self, position: Position) -> bool {
        position.epoch < self.joins_from
    }

    /// Whether the next epoch goes on from before this frame: its origin could not fetch it, and others may never have it.
    fn is_disowned(&self, frame: &Frame) -> bool {
        let later = self.epochs.iter().filter(|known| known.start.epoch > frame.position.epoch && known.has_frames());
        later.filter_map(|known| known.start.continues).any(|last| last < frame.position)
    }

    /// The packets from one mark to another, or to the end; `None` where frames between them are missing.
    pub(crate) fn packets_between(
        &self,
        from: &SegmentMark,
        to: Option<&SegmentMark>,
    ) -> Option<(Arc<Track>, Vec<Packet>)> {
        if !self.contains(from.frame) {
            return None;
        }
        let frames = self.frames.range(from.frame..).take_while(|frame| to.is_none_or(|to| frame.position <= to.frame));
        let (mut demuxer, mut before) = (Demuxer::at(self, from.frame), None);
        let (mut track, mut all) = (None, Vec::new());
        for frame in frames.filter(|frame| !self.is_disowned(frame)) {
            let position = frame.position;
            if before
                .replace(position)
                .map_or(position != from.frame, |before| !self.follows_directly(before, position))
            {
                return None;
            }
            let Some((its, mut packets)) = demuxer.push(self.container(position.epoch)?, &frame) else { continue };
            if let Some(to) = to.filter(|to| to.frame == position) {
                packets.truncate(to.packet as usize);
            }
            all.extend(packets.into_iter().skip(if position == from.frame { from.packet as usize } else { 0 }));
            track.get_or_insert(its);
        }
        track.map(|track| (track, all)).filter(|_| to.is_none_or(|to| before == Some(to.frame)))
    }
}
