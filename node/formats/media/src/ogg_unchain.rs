//! Merges chained Ogg streams into one. Encoders begin a new chain for each title, but browsers by design play only the
//! first chain.

use serde::{Deserialize, Serialize};

use crate::{
    Container, Cut, EpochStart, Frame, FrameKind, LogError, LogLimits, MountLog, Position, ogg_splice::OggSplice,
};

/// A copy of a mount log, rewritten so that it remains a single logical Ogg stream while the codec parameters are
/// unchanged. Frames keep their original positions.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnchainedLog {
    log: MountLog,
    splice: OggSplice,
    container: Option<Container>,
    upto: Option<Position>,
}

impl Default for UnchainedLog {
    fn default() -> Self {
        let log = MountLog::new(LogLimits::default());
        Self { log, splice: OggSplice::single_chain(), container: None, upto: None }
    }
}

impl UnchainedLog {
    /// The rewritten log to serve to listeners.
    #[must_use]
    pub fn log(&self) -> &MountLog {
        &self.log
    }

    /// See [`MountLog::shrink`].
    pub fn shrink(&mut self, bytes_max: usize, keep_us: u64) {
        self.log.shrink(bytes_max, keep_us);
    }

    /// Copies the frames that were appended to `log` since the last call.
    pub fn follow(&mut self, log: &MountLog) {
        let frames = match log.after(self.upto, usize::MAX) {
            Err(LogError::Evicted { .. }) => {
                *self = Self::default();
                log.after(None, usize::MAX)
            }
            frames => frames,
        };
        self.log.join_from(log.joins_from);
        for frame in frames.unwrap_or_default() {
            let Some(start) = log.epoch_start(frame.position.epoch) else { continue };
            self.begin(start, log, &frame);
            self.upto = Some(frame.position);
            self.push(frame);
        }
    }

    /// Begins the epoch that `frame` belongs to. Also copies the headers if the container has changed or if copying
    /// starts in the middle of an Ogg chain.
    fn begin(&mut self, start: &EpochStart, log: &MountLog, frame: &Frame) {
        if self.log.epoch_start(start.epoch).is_none() {
            // Any gap before this epoch is also a gap in the original log.
            let _stale = self.log.begin_epoch(EpochStart { continues: None, ..start.clone() });
        }
        let container = Some(Container::of_mime(&start.content_type));
        if self.container == container {
            return;
        }
        (self.container, self.splice) = (container, OggSplice::single_chain());
        let header = log.header_for(frame.position).filter(|header| header.position < frame.position);
        if let Some(header) = header.and_then(|header| self.rewrite(header)) {
            self.log.set_header(header);
        }
    }

    fn push(&mut self, frame: Frame) {
        if let Some(frame) = self.rewrite(frame) {
            // Allow gaps, because dropped headers leave positions unused. The append cannot fail as stale, because the
            // original log accepted the frame.
            let _missing = self.log.append_after_gap(frame);
        }
    }

    /// Rewrites a frame. Returns `None` for dropped headers.
    fn rewrite(&mut self, frame: Frame) -> Option<Frame> {
        if self.container != Some(Container::Ogg) || frame.kind == FrameKind::Title {
            return Some(frame);
        }
        let Frame { position, kind, duration_us, data } = frame;
        let rewritten = self.splice.push(Cut { kind, duration_us, data }).into_iter().next()?;
        Some(Frame { position, kind: rewritten.kind, duration_us: rewritten.duration_us, data: rewritten.data })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::ogg::{
        pages,
        tests::{cuts, opus},
    };

    /// Builds a log with one epoch that holds these streams in sequence.
    fn log(streams: &[Bytes]) -> MountLog {
        let mut log = MountLog::new(LogLimits::default());
        log.begin_epoch(EpochStart::new(1, "audio/ogg", None)).unwrap();
        for (seq, Cut { kind, duration_us, data }) in (0..).zip(cuts(&streams.concat().into())) {
            log.append(Frame { position: Position { epoch: 1, seq }, kind, duration_us, data }).unwrap();
        }
        log
    }

    #[test]
    fn songs_are_one_stream() {
        let songs = [opus(7, "First", 3), opus(8, "Second", 4), opus(7, "Third", 2)];
        let mut one = UnchainedLog::default();
        (1..=3).for_each(|count| one.follow(&log(&songs[..count])));
        let frames: Vec<_> = one.log().frames().collect();
        assert_eq!(frames.iter().filter(|frame| frame.kind == FrameKind::Header).count(), 1);
        let pages: Vec<_> = frames.iter().skip(1).flat_map(|frame| pages(&frame.data)).collect();
        let marks: Vec<_> =
            pages.iter().map(|page| (page.marks.serial, page.marks.sequence, page.marks.granule)).collect();
        assert_eq!(marks, (0..9).map(|n| (7, n + 2, i64::from(n + 1) * 4_800)).collect::<Vec<_>>());
        assert!(one.log().join_point(0).unwrap().header.is_some());
    }

    #[test]
    fn copy_that_starts_mid_song_has_its_headers() {
        let whole = log(&[opus(7, "First", 9)]);
        let mut later = MountLog::new(LogLimits::default());
        later.begin_epoch(whole.epoch_start(1).unwrap().clone()).unwrap();
        later.set_header(whole.frames().next().unwrap());
        whole.frames().skip(4).for_each(|frame| later.append(frame).unwrap());
        let mut one = UnchainedLog::default();
        one.follow(&later);
        assert_eq!(one.log().frames().count(), later.frames().count());
        assert_eq!(one.log().join_point(u64::MAX), later.join_point(u64::MAX));
    }
}
