//! Stores HLS segment marks in the log and reads the packets between two marks.

use std::sync::Arc;

use super::MountLog;
use crate::{Container, Frame, Position, Track, demux::Demuxer, hls::SegmentMark, track::Packet};

/// Maximum number of segment marks in a log. A log normally holds up to 24, and more only if the source keeps changing its
/// format.
const MARKS_MAX: usize = 64;

impl MountLog {
    /// Adds a mark for the newest frame. A mark for any other frame is ignored.
    pub fn push_mark(&mut self, mark: SegmentMark) {
        if Some(mark.frame) == self.newest {
            // Drop the marks of a failed origin's last frames, which the new origin never received.
            self.marks.retain(|known| known.number < mark.number);
            if self.marks.len() == MARKS_MAX {
                self.marks.pop_front();
            }
            self.marks.push_back(mark);
        }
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

    /// Returns the frames from one mark to another inclusive, or to the end. Returns `None` if frames are missing.
    pub(crate) fn frames_between(
        &self,
        from: &SegmentMark,
        to: Option<&SegmentMark>,
    ) -> Option<Vec<(Container, Frame)>> {
        let frames = self.frames.range(from.frame..).take_while(|frame| to.is_none_or(|to| frame.position <= to.frame));
        let frames: Vec<_> = frames.filter(|frame| !self.is_orphaned(frame)).collect();
        let (first, last) = (frames.first()?.position, frames.last()?.position);
        let is_complete = first == from.frame
            && to.is_none_or(|to| last == to.frame)
            && frames.windows(2).all(|two| self.follows_directly(two[0].position, two[1].position));
        is_complete
            .then(|| frames.into_iter().map(|frame| Some((self.container(frame.position.epoch)?, frame))).collect())?
    }

    /// Returns the audio packets between two marks, or from one mark to the end. Returns `None` if frames are missing.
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
            all.extend(packets.into_iter().skip(if position == from.frame { from.packet as usize } else { 0 }));
            track.get_or_insert(frame_track);
        }
        track.map(|track| (track, all))
    }
}
