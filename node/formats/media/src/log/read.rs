//! Queries on the mount log.

use std::ops::Bound;

use autoradio_text::Title;

use super::{EpochStart, JoinPoint, MountLog, epoch::Epoch};
use crate::{Change, Container, Frame, FrameKind, LogError, Position};

/// Frames whose data rate is below this many bytes per second (12 kbit/s) are treated as silence.
const SILENCE_BYTES_PER_S: u64 = 1_500;
/// The data rate (128 kbit/s) assumed for silent frames when a burst is measured in bytes. Silent frames are so small
/// that the burst would otherwise span the whole log.
const NOMINAL_BYTES_PER_S: u64 = 16_000;

/// Returns how many bytes a frame contributes to the size of a burst.
fn burst_bytes(frame: &Frame) -> usize {
    let at_rate =
        |bytes_per_s: u64| usize::try_from(u64::from(frame.duration_us) * bytes_per_s / 1_000_000).unwrap_or(0);
    if frame.data.len() < at_rate(SILENCE_BYTES_PER_S) { at_rate(NOMINAL_BYTES_PER_S) } else { frame.data.len() }
}

impl MountLog {
    /// The position of the newest frame.
    #[must_use]
    pub fn newest(&self) -> Option<Position> {
        self.newest
    }

    /// The position of the oldest retained frame.
    #[must_use]
    pub fn oldest(&self) -> Option<Position> {
        self.frames.oldest()
    }

    /// Returns an epoch's parameters, if the log still has the epoch.
    #[must_use]
    pub fn epoch_start(&self, epoch: u64) -> Option<&EpochStart> {
        self.epoch(epoch).map(|known| &known.start)
    }

    fn epoch(&self, epoch: u64) -> Option<&Epoch> {
        let at = self.epochs.partition_point(|known| known.start.epoch < epoch);
        self.epochs.get(at).filter(|known| known.start.epoch == epoch)
    }

    /// Returns an epoch's container format, if the log still has the epoch.
    #[must_use]
    pub fn container(&self, epoch: u64) -> Option<Container> {
        self.epoch(epoch).map(|known| known.container)
    }

    /// Returns a frame's play time, estimated from its size if the epoch's frames have no durations.
    pub(super) fn play_time_us(&self, frame: &Frame) -> u64 {
        self.epoch(frame.position.epoch).map_or(0, |epoch| epoch.play_time_us(frame))
    }

    /// All retained frames, in order.
    pub fn frames(&self) -> impl DoubleEndedIterator<Item = Frame> + Clone {
        self.frames.iter()
    }

    /// The retained frames from `first` onward.
    pub fn frames_from(&self, first: Position) -> impl Iterator<Item = Frame> + Clone {
        self.frames.range(first..)
    }

    /// Returns the frames after `after`, or from the oldest for `None`. Stops at `bytes_max`, but always includes the
    /// first frame.
    ///
    /// # Errors
    /// [`LogError::Evicted`] if frames after `after` are no longer in the log.
    pub fn after(&self, after: Option<Position>, bytes_max: usize) -> Result<Vec<Frame>, LogError> {
        let start = match after {
            None => Bound::Unbounded,
            Some(after) => {
                let oldest = self.oldest();
                if oldest.is_some_and(|oldest| !self.follows_directly(after, oldest) && after < oldest) {
                    return Err(LogError::Evicted { after, oldest });
                }
                Bound::Excluded(after)
            }
        };
        let mut frames = Vec::new();
        let mut bytes = 0;
        for frame in self.frames.range((start, Bound::Unbounded)) {
            bytes += frame.data.len();
            if bytes > bytes_max && !frames.is_empty() {
                break;
            }
            frames.push(frame);
        }
        Ok(frames)
    }

    /// Whether no frame can lie between `after` and `next`.
    pub(super) fn follows_directly(&self, after: Position, next: Position) -> bool {
        if after.epoch == next.epoch {
            return after.seq.saturating_add(1) >= next.seq;
        }
        let continues = self.epoch_start(next.epoch).and_then(|start| start.continues);
        // If the epoch's predecessor is unknown, its first frame counts as the start of the stream.
        next.seq == 0 && continues.is_none_or(|last| last <= after)
    }

    /// Returns the headers that a listener needs to start at this frame, or `None` if the codec has none.
    #[must_use]
    pub fn header_for(&self, position: Position) -> Option<Frame> {
        let (mut epoch, wanted) = (position.epoch, self.container(position.epoch));
        for frame in self.frames.range(..=position).rev() {
            // Stop searching at a frame of a different container, because its headers do not apply.
            if frame.position.epoch != epoch && self.container(frame.position.epoch) != wanted {
                return None;
            }
            if frame.kind == FrameKind::Header {
                return Some(frame);
            }
            epoch = frame.position.epoch;
        }
        self.header.clone()
    }

    /// Returns the format change that this frame causes for connected listeners. Changes occur at headers, or at any
    /// MP3 or AAC frame.
    #[must_use]
    pub fn change(&self, frame: &Frame) -> Option<Change> {
        let container = self.container(frame.position.epoch)?;
        if frame.kind == FrameKind::Join && matches!(container, Container::Mp3 | Container::Adts) {
            let before = self.frames.range(..frame.position).rfind(|before| before.kind != FrameKind::Title)?;
            return Change::between_frames(container, &before.data, &frame.data);
        }
        if frame.kind != FrameKind::Header {
            return None;
        }
        let before = match self.frames.range(..frame.position).next_back() {
            Some(before) if self.container(before.position.epoch) == Some(container) => {
                self.header_for(before.position)
            }
            Some(_) => None,
            None => self.header.clone(),
        }?;
        Change::between(container, &before.data, &frame.data)
    }

    /// The longest play time between two recent join points, in microseconds. It is 0 if there are fewer. The newest
    /// interval alone is too short after a change of source.
    #[must_use]
    pub fn join_interval_us(&self) -> i64 {
        const RECENT_JOIN_POINTS: usize = 8;
        let mut since_us = 0;
        let intervals = self.frames.iter().rev().filter_map(|frame| {
            since_us += i64::from(frame.duration_us);
            (frame.kind == FrameKind::Join).then(|| std::mem::take(&mut since_us))
        });
        intervals.take(RECENT_JOIN_POINTS).skip(1).max().unwrap_or(0)
    }

    /// Returns the newest join point that has at least `burst_us` of audio after it. If there is none, returns the
    /// oldest join point since the last change of content type or format. Returns `None` if there is no join point.
    #[must_use]
    pub fn join_point(&self, burst_us: u64) -> Option<JoinPoint> {
        let content_type = |epoch| self.epoch_start(epoch).map(|start| start.content_type.as_str());
        let wanted = content_type(self.newest?.epoch);
        let (mut behind_us, mut best) = (0, None);
        for frame in self.frames.iter().rev() {
            if content_type(frame.position.epoch) != wanted || frame.position.epoch < self.joins_from {
                break;
            }
            behind_us += self.play_time_us(&frame);
            if frame.kind == FrameKind::Join {
                best = Some(frame.position);
                if behind_us >= burst_us {
                    break;
                }
            }
            if self.change(&frame).is_some() {
                break;
            }
        }
        let first = best?;
        Some(JoinPoint { first, header: self.header_for(first) })
    }

    /// Finds the shortest burst that ends at `upto` and holds at least `min_us` of audio and `min_bytes` of data.
    /// Returns the play time from the start of that burst to the log's newest frame, in microseconds.
    #[must_use]
    pub fn burst_us(&self, upto: Position, min_us: u64, min_bytes: usize) -> u64 {
        let (mut after_us, mut us, mut bytes) = (0, 0, 0);
        for frame in self.frames.iter().rev().filter(|frame| frame.kind.is_media()) {
            if frame.position <= upto && us >= min_us && bytes >= min_bytes {
                break;
            }
            if frame.position > upto {
                after_us += self.play_time_us(&frame);
            } else {
                us += self.play_time_us(&frame);
                bytes += burst_bytes(&frame);
            }
        }
        after_us + us
    }

    /// The current title.
    #[must_use]
    pub fn title(&self) -> Option<Title> {
        self.title.clone()
    }

    /// The title in effect before the frame at `next`. `None` if there was none, or if a retained frame has replaced a
    /// title that has left the log.
    #[must_use]
    pub fn title_before(&self, next: Position) -> Option<Title> {
        let mut titles = self.frames.iter().filter(|frame| frame.kind == FrameKind::Title);
        // After a fork, the current title may have come without a frame.
        if titles.clone().next_back().is_none_or(|last| last.position < next) {
            return self.title();
        }
        titles.rfind(|title| title.position < next).map(|title| Title::decode(&title.data))
    }

    /// The average bit rate of the audio in the log, or 0 if unknown. Only audio with the newest content type is
    /// counted.
    #[must_use]
    pub fn bitrate_bits_per_s(&self) -> u64 {
        let content_type = self.epochs_with_frames().next_back().map(|epoch| &epoch.start.content_type);
        let epochs =
            self.epochs_with_frames().rev().take_while(|epoch| Some(&epoch.start.content_type) == content_type);
        let (bytes, us): (u64, u64) =
            epochs.filter_map(Epoch::timed).fold((0, 0), |sum, (bytes, us)| (sum.0 + bytes, sum.1 + us));
        (bytes * 8_000_000).checked_div(us).unwrap_or(0)
    }

    fn epochs_with_frames(&self) -> impl DoubleEndedIterator<Item = &Epoch> {
        self.epochs.iter().filter(|epoch| epoch.has_frames())
    }
}
