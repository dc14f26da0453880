//! One Ogg stream made of those that follow one another. Encoders begin a new one with each title, and browsers play the first
//! and fall silent: their makers have it so.

use serde::{Deserialize, Serialize};

use crate::{
    Container, Cut, EpochStart, Frame, FrameKind, LogError, LogLimits, MountLog, Position, ogg_splice::OggSplice,
};

/// A log as one chain, for as long as the codec's setup stays the same. Its frames are at the places of those that they are made of.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OneChain {
    log: MountLog,
    splice: OggSplice,
    container: Option<Container>,
    upto: Option<Position>,
}

impl Default for OneChain {
    fn default() -> Self {
        let log = MountLog::new(LogLimits::default());
        Self { log, splice: OggSplice::of_one_chain(), container: None, upto: None }
    }
}

impl OneChain {
    /// The log.
    #[must_use]
    pub fn log(&self) -> &MountLog {
        &self.log
    }

    /// Takes in what `log` has more than when it was looked at last.
    pub fn follow(&mut self, log: &MountLog) {
        let frames = match log.after(self.upto, usize::MAX) {
            Err(LogError::Fallen { .. }) => {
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

    /// Begins a frame's epoch, and with another container, or in the middle of a chain, its headers.
    fn begin(&mut self, start: &EpochStart, log: &MountLog, frame: &Frame) {
        if self.log.epoch_start(start.epoch).is_none() {
            // What is missing before it is missing there, too.
            let _stale = self.log.begin_epoch(EpochStart { continues: None, ..start.clone() });
        }
        let container = Some(Container::of_mime(&start.content_type));
        if self.container == container {
            return;
        }
        (self.container, self.splice) = (container, OggSplice::of_one_chain());
        let header = log.header_for(frame.position).filter(|header| header.position < frame.position);
        if let Some(header) = header.and_then(|header| self.made_of(header)) {
            self.log.set_header(header);
        }
    }

    fn push(&mut self, frame: Frame) {
        if let Some(frame) = self.made_of(frame) {
            // Headers that are left out are gaps; nothing is stale that was not there.
            let _missing = self.log.append_after_gap(frame);
        }
    }

    /// What a frame becomes; `None` for headers that are left out.
    fn made_of(&mut self, frame: Frame) -> Option<Frame> {
        if self.container != Some(Container::Ogg) || frame.kind == FrameKind::Title {
            return Some(frame);
        }
        let Frame { position, kind, duration_us, data } = frame;
        let made = self.splice.push(Cut { kind, duration_us, data }).into_iter().next()?;
        Some(Frame { position, kind: made.kind, duration_us: made.duration_us, data: made.data })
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

    /// A log of an epoch with these streams, one after the other.
    fn log(streams: &[Bytes]) -> MountLog {
        let mut log = MountLog::new(LogLimits::default());
        log.begin_epoch(EpochStart { epoch: 1, content_type: "audio/ogg".into(), continues: None }).unwrap();
        for (seq, Cut { kind, duration_us, data }) in (0..).zip(cuts(&streams.concat().into())) {
            log.append(Frame { position: Position { epoch: 1, seq }, kind, duration_us, data }).unwrap();
        }
        log
    }

    #[test]
    fn songs_are_one_stream() {
        let songs = [opus(7, "First", 3), opus(8, "Second", 4), opus(7, "Third", 2)];
        let mut one = OneChain::default();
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
    fn who_comes_in_the_middle_of_a_song_has_its_headers() {
        let whole = log(&[opus(7, "First", 9)]);
        let mut later = MountLog::new(LogLimits::default());
        later.begin_epoch(whole.epoch_start(1).unwrap().clone()).unwrap();
        later.set_header(whole.frames().next().unwrap());
        whole.frames().skip(4).for_each(|frame| later.append(frame).unwrap());
        let mut one = OneChain::default();
        one.follow(&later);
        assert_eq!(one.log().frames().count(), later.frames().count());
        assert_eq!(one.log().join_point(u64::MAX), later.join_point(u64::MAX));
    }
}
