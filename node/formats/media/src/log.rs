//! The mount log: the last few seconds of a mount's audio, stored as numbered frames.

use std::collections::VecDeque;

use autoradio_text::Title;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Frame, FrameKind, LogError, Position,
    buffer_size::bytes_for,
    hls::{SEGMENT_S, SegmentMark},
};

mod epoch;
mod fork;
mod frames;
mod history;
mod marks;
mod progress;
mod read;
mod resume;
mod start;
mod transcoding;

#[cfg(test)]
mod property_tests;
#[cfg(test)]
mod tests;

use epoch::Epoch;
use frames::Frames;
pub use progress::Progress;
pub use resume::{CopyEnd, Joint, LogEnd, Resume};
pub use start::{EpochKind, EpochSource, EpochStart, SourceTitle};
pub use transcoding::InputPoint;

/// Maximum number of epochs without frames that the log remembers. Each source that connects and sends nothing leaves
/// such an epoch. Beyond the limit, the oldest empty epochs are dropped. If frames of a dropped epoch arrive later, the
/// replica begins that epoch again.
const EMPTY_EPOCHS_MAX: usize = 64;
/// Bytes counted for each frame in addition to its data. This makes the size limit also bound the number of frames
/// without audio, such as titles.
const FRAME_OVERHEAD_BYTES: usize = size_of::<Frame>();
/// Maximum size of a log whose frames have no durations. Each second of play time raises this limit.
const UNTIMED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The least play time of a short log. It covers the three segments with which a new HLS player starts, and a second
/// until the newest of them is listed. The log holds up to one segment more, so that it starts with a whole segment.
pub const SHORT_LOG_US: u64 = (3 * SEGMENT_S + 1) * 1_000_000;

/// Limits on how much a mount log retains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLimits {
    /// Maximum duration of the retained audio, in microseconds.
    pub duration_us_max: u64,
    /// Maximum size of the retained frames, including a fixed overhead per frame.
    pub bytes_max: usize,
}

impl Default for LogLimits {
    /// 48 s covers the six segments of an HLS playlist, one that is being replicated and the open one.
    fn default() -> Self {
        let duration_us_max = 48_000_000;
        Self { duration_us_max, bytes_max: bytes_for(duration_us_max) }
    }
}

/// The starting point of a new listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinPoint {
    /// The first frame to send; its kind is `Join` or `Header`.
    pub first: Position,
    /// The headers to send before `first`. `None` if the codec has none, or if `first` is itself the header.
    pub header: Option<Frame>,
}

/// The last few seconds of a mount's audio, stored as numbered frames in order of position.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MountLog {
    /// A restored log gets the limits of this version, not those of the version that saved it.
    #[serde(skip_deserializing)]
    limits: LogLimits,
    /// Whether the log keeps only [`SHORT_LOG_US`] while it has one epoch.
    #[serde(skip)]
    is_short: bool,
    frames: Frames,
    /// The epochs of the retained frames, and epochs that have begun but have no frames yet.
    epochs: VecDeque<Epoch>,
    /// Sender progress marks, sorted by position.
    #[serde(default)]
    progress: VecDeque<Progress>,
    /// The headers in effect before the oldest frame.
    header: Option<Frame>,
    /// The current title.
    title: Option<Title>,
    newest: Option<Position>,
    /// The lowest accepted epoch. Frames of older epochs are refused.
    fence: u64,
    /// New listeners never start in an epoch older than this.
    pub(crate) joins_from: u64,
    bytes: usize,
    /// The positions at which HLS segments start in the retained frames.
    #[serde(default)]
    marks: VecDeque<SegmentMark>,
    /// The timeline at the frame where this log joined the other side of a fork. The next mark replaces it.
    #[serde(skip)]
    joined_timeline: Option<Box<SegmentMark>>,
}

/// How much a frame counts against [`LogLimits::bytes_max`].
fn cost_bytes(frame: &Frame) -> usize {
    frame.data.len() + FRAME_OVERHEAD_BYTES
}

impl MountLog {
    /// An empty log.
    #[must_use]
    pub fn new(limits: LogLimits) -> Self {
        Self { limits, ..Self::default() }
    }

    /// Begins an epoch. Repeating the call can only add its source. Frames of older epochs are accepted until the new epoch's
    /// first frame arrives, because a follower receives the end of the previous epoch first.
    ///
    /// # Errors
    /// [`LogError::StaleEpoch`] if the log has frames of a newer epoch.
    pub fn begin_epoch(&mut self, start: EpochStart) -> Result<(), LogError> {
        if let Some(newest) = self.newest.filter(|newest| newest.epoch > start.epoch) {
            return Err(LogError::StaleEpoch { epoch: start.epoch, newest: newest.epoch });
        }
        match self.epoch_mut(start.epoch) {
            // An epoch without an origin, which 1.1.0 can have inherited, may be marked as a fallback's only later.
            Some(known) if known.start.source.node.is_none() => known.start.source = start.source,
            Some(_) => {}
            None => {
                self.drop_empty_epochs();
                let at = self.epochs.partition_point(|known| known.start.epoch < start.epoch);
                self.epochs.insert(at, Epoch::new(start));
            }
        }
        Ok(())
    }

    /// Drops empty epochs that are already stale, and the oldest ones beyond [`EMPTY_EPOCHS_MAX`].
    fn drop_empty_epochs(&mut self) {
        let newest = self.newest.map(|newest| newest.epoch);
        self.epochs.retain(|known| known.has_frames() || Some(known.start.epoch) > newest);
        let mut empty = self.epochs.iter().filter(|known| !known.has_frames()).count();
        self.epochs.retain(|known| {
            let excess = !known.has_frames() && empty >= EMPTY_EPOCHS_MAX;
            empty -= usize::from(excess);
            !excess
        });
    }

    /// Rejects frames of older epochs from now on. Call this once the origin has begun `epoch` and has announced which
    /// frame the new epoch follows.
    pub fn fence(&mut self, epoch: u64) {
        self.fence = self.fence.max(epoch);
    }

    /// Lowers the fence to `epoch`, and returns the former fence. Frames older than the newest frame are still rejected.
    pub fn lower_fence(&mut self, epoch: u64) -> u64 {
        std::mem::replace(&mut self.fence, epoch)
    }

    /// The fencing epoch. The log rejects frames with a lower epoch.
    #[must_use]
    pub fn fenced_below(&self) -> u64 {
        self.fence
    }

    /// The log rejects the frames of lower epochs, because of its fence or its newest frame.
    #[must_use]
    pub fn lowest_accepted_epoch(&self) -> u64 {
        self.fence.max(self.newest.unwrap_or_default().epoch)
    }

    /// Prevents new listeners from starting in older epochs, whose audio is out of date.
    pub fn join_from(&mut self, epoch: u64) {
        self.joins_from = self.joins_from.max(epoch);
    }

    /// Sets the headers in effect before the oldest frame, for a log that starts in the middle of a chain. Ignores a
    /// header that is not older than the oldest frame.
    pub fn set_header(&mut self, header: Frame) {
        if self.oldest().is_none_or(|oldest| header.position < oldest) {
            self.header = Some(Frame { data: Bytes::copy_from_slice(&header.data), ..header });
        }
    }

    /// Sets the initial title. Does nothing if the log already has a title, because a title from a frame is newer.
    pub fn set_title(&mut self, title: Title) {
        self.title.get_or_insert(title);
    }

    /// Replaces the title, because the frames that the log is about to skip may have changed it.
    pub fn replace_title(&mut self, title: Title) {
        self.title = Some(title);
    }

    /// Appends the next frame.
    ///
    /// # Errors
    /// [`LogError`] if the frame is stale, a duplicate, out of sequence or of an unknown epoch. The log is then
    /// unchanged.
    pub fn append(&mut self, frame: Frame) -> Result<(), LogError> {
        self.check(&frame)?;
        if self.missing_before(frame.position) > 0 {
            return Err(LogError::Gap { frame: frame.position, newest: self.newest });
        }
        self.push(frame);
        Ok(())
    }

    /// Appends a frame even if earlier frames are missing. Use this when no node has the missing frames any more.
    /// Returns a lower bound on the number of missing frames.
    ///
    /// # Errors
    /// As [`Self::append`], except that a gap is not an error.
    pub fn append_after_gap(&mut self, frame: Frame) -> Result<u64, LogError> {
        self.check(&frame)?;
        let missing = self.missing_before(frame.position);
        self.push(frame);
        Ok(missing)
    }

    fn check(&self, frame: &Frame) -> Result<(), LogError> {
        let position = frame.position;
        if position.epoch < self.lowest_accepted_epoch() {
            return Err(LogError::StaleEpoch { epoch: position.epoch, newest: self.lowest_accepted_epoch() });
        }
        if Some(position) <= self.newest {
            return Err(LogError::Duplicate(position));
        }
        if self.epoch_start(position.epoch).is_none() {
            return Err(LogError::NotBegun { epoch: position.epoch });
        }
        Ok(())
    }

    /// Counts the frames known to be missing before `position`. Returns 0 for an empty log.
    fn missing_before(&self, position: Position) -> u64 {
        let Some(newest) = self.newest else { return 0 };
        if position.epoch == newest.epoch {
            return position.seq - newest.seq - 1;
        }
        let continues = self.epoch_start(position.epoch).and_then(|start| start.continues);
        let before = match continues {
            // The new epoch continues either the log's newest epoch, whose last frames are missing, or a later epoch
            // that is missing entirely.
            Some(last) if last.epoch == newest.epoch => last.seq.saturating_sub(newest.seq),
            Some(last) if last.epoch > newest.epoch => last.seq.saturating_add(1),
            _ => 0,
        };
        before.saturating_add(position.seq)
    }

    fn push(&mut self, frame: Frame) {
        if frame.kind == FrameKind::Title {
            self.title = Some(Title::decode(&frame.data));
        }
        self.newest = Some(frame.position);
        if let Some(epoch) = self.epoch_mut(frame.position.epoch) {
            epoch.add(&frame);
        }
        self.bytes += cost_bytes(&frame);
        self.frames.push(&frame);
        // Evict the oldest frames while the log exceeds a limit. Always keep the newest frame, however large it is.
        while self.frames.len() > 1 && self.exceeds_limits() {
            self.evict_oldest();
        }
    }

    fn exceeds_limits(&self) -> bool {
        let timed_us = self.timed_us();
        let starts_with_segment = self.marks.front().is_some_and(|mark| Some(mark.frame) == self.oldest());
        let short_us = SHORT_LOG_US + if starts_with_segment { SEGMENT_S * 1_000_000 } else { 0 };
        // After a change of source, the earlier source may return and resume at its last frame.
        (self.is_short && self.epochs.len() == 1 && timed_us > short_us)
            || timed_us > self.limits.duration_us_max
            || self.bytes > self.limits.bytes_max.min(UNTIMED_BYTES_MAX + bytes_for(timed_us))
    }

    /// Sets whether the log may drop audio that is older than [`SHORT_LOG_US`].
    pub fn set_short(&mut self, is_short: bool) {
        self.is_short = is_short;
    }

    /// Moves the newest frames into one allocation, which [`Self::shared_data`] can then return.
    pub fn pack(&mut self) {
        self.frames.pack();
    }

    /// The data of the frames from `first` to `last` without a copy, if it lies in one allocation.
    #[must_use]
    pub fn shared_data(&self, first: Position, last: Position) -> Option<Bytes> {
        self.frames.shared_data(first, last)
    }

    /// The size of the retained frames, including a fixed overhead per frame.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Evicts the oldest frames until the log fits into `bytes_max`, or only `keep_us` of play time is left.
    pub fn shrink(&mut self, bytes_max: usize, keep_us: u64) {
        while self.frames.len() > 1 && self.bytes > bytes_max && self.timed_us() > keep_us {
            self.evict_oldest();
        }
    }

    fn evict_oldest(&mut self) {
        let Some(evicted) = self.frames.pop_oldest() else { return };
        self.bytes -= cost_bytes(&evicted);
        while self.marks.front().is_some_and(|mark| mark.frame <= evicted.position) {
            self.marks.pop_front();
        }
        if let Some(epoch) = self.epoch_mut(evicted.position.epoch) {
            epoch.remove(&evicted);
        }
        let (evicted_epoch, oldest) = (evicted.position.epoch, self.oldest().map_or(0, |oldest| oldest.epoch));
        if evicted.kind == FrameKind::Header {
            // Copy the data, so that the header does not keep its whole block in memory.
            self.header = Some(Frame { data: Bytes::copy_from_slice(&evicted.data), ..evicted });
        }
        if self.container(evicted_epoch) != self.container(oldest) {
            // Drop the header, because it belongs to a different container than the remaining frames.
            self.header = None;
        }
        while self.epochs.front().is_some_and(|known| known.start.epoch < oldest) {
            self.epochs.pop_front();
        }
    }

    fn epoch_mut(&mut self, epoch: u64) -> Option<&mut Epoch> {
        let at = self.epochs.partition_point(|known| known.start.epoch < epoch);
        self.epochs.get_mut(at).filter(|known| known.start.epoch == epoch)
    }

    /// Total duration of the epochs whose frames have known durations. The other epochs are limited only by size,
    /// because guessing their duration could evict a high-bitrate stream before it is sent.
    fn timed_us(&self) -> u64 {
        self.epochs.iter().filter_map(Epoch::timed).map(|(_, us)| us).sum()
    }
}
