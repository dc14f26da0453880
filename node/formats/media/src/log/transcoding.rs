//! Records in a transcoded mount's log how much of its input has played, so that any node can continue from there.

use super::{EpochKind, MountLog, Progress};
use crate::Position;

/// The low bits of a mark's `next` hold milliseconds. A frame without a mark advances `next` by one, which is then
/// negligible, so only the last frame of each write needs a mark.
const MS_BITS: u32 = 16;
const MS_MAX: u64 = (1 << MS_BITS) - 1;

/// A point in the audio of a transcoder's input mount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InputPoint {
    frame: Position,
    /// The time from the start of that frame. An Ogg page can be a second long.
    offset_ms: u64,
}

impl InputPoint {
    /// The mark which records that the transcoded log up to `position` holds the input up to this point.
    #[must_use]
    pub fn mark(self, position: Position) -> Progress {
        Progress { position, sender: self.frame.epoch, next: self.frame.seq << MS_BITS | self.offset_ms.min(MS_MAX) }
    }

    fn from_mark(mark: Progress) -> Self {
        Self { frame: Position { epoch: mark.sender, seq: mark.next >> MS_BITS }, offset_ms: mark.next & MS_MAX }
    }
}

impl MountLog {
    /// The point of the mount `input` at which this log ends. `None` if it ends with other audio, or has no progress
    /// mark.
    #[must_use]
    pub fn transcoded_until(&self, input: &str) -> Option<InputPoint> {
        let source = &self.newest_epoch()?.source;
        let is_copy = source.kind == EpochKind::Transcoder && source.agent == input;
        self.newest_progress().filter(|_| is_copy).map(InputPoint::from_mark)
    }

    /// The point that lies `us` of audio before the end of the frame `end`. `None` if the log is too short.
    #[must_use]
    pub fn point_before(&self, end: Position, us: i64) -> Option<InputPoint> {
        let mut passed_us = 0;
        self.frames.range(..=end).rev().find_map(|frame| {
            passed_us += i64::from(frame.duration_us);
            let offset_us = u64::try_from(passed_us - us).ok()?;
            Some(InputPoint { frame: frame.position, offset_ms: offset_us / 1_000 })
        })
    }

    /// The play time after a point, in microseconds.
    #[must_use]
    pub fn audio_us_after_point(&self, point: InputPoint) -> i64 {
        // The frame may have been lost with the input's origin.
        let offset_ms = if self.contains(point.frame) { point.offset_ms } else { 0 };
        (self.audio_us_after(point.frame.before()) - offset_ms.cast_signed() * 1_000).max(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EpochSource, EpochStart, log::tests::second};

    fn at(epoch: u64, seq: u64) -> Position {
        Position { epoch, seq }
    }

    fn extend(log: &mut MountLog, epoch: u64, source: EpochSource, seconds: u64) {
        log.begin_epoch(EpochStart { source, ..EpochStart::new(epoch, "audio/mpeg", log.newest()) }).unwrap();
        (0..seconds).for_each(|seq| log.append(second(at(epoch, seq), b"")).unwrap());
    }

    fn transcoder() -> EpochSource {
        EpochSource { kind: EpochKind::Transcoder, agent: "/live".into(), ..EpochSource::default() }
    }

    #[test]
    fn copy_knows_its_point_within_a_frame_of_the_input() {
        let (mut input, mut copy) = (MountLog::default(), MountLog::default());
        extend(&mut input, 3, EpochSource::default(), 5);
        extend(&mut copy, 8, transcoder(), 2);
        assert_eq!(copy.transcoded_until("/live"), None, "the log has no mark yet");
        copy.mark_progress(input.point_before(at(3, 4), 1_300_000).unwrap().mark(at(8, 1)));
        extend(&mut input, 4, EpochSource::default(), 2);
        assert_eq!(input.audio_us_after_point(copy.transcoded_until("/live").unwrap()), 3_300_000);
        assert_eq!((copy.transcoded_until("/other"), copy.sender_progress()), (None, None));
        assert_eq!(input.point_before(at(3, 4), 5_000_001), None);

        extend(&mut copy, 9, EpochSource::undescribed(true), 1);
        copy.mark_progress(Progress { position: at(9, 0), sender: 3, next: 1 });
        assert_eq!(copy.transcoded_until("/live"), None, "a fallback has played since");
    }

    #[test]
    fn point_in_frames_that_died_with_their_origin_leads_to_the_next_epoch() {
        let (mut dead, mut survivor) = (MountLog::default(), MountLog::default());
        extend(&mut dead, 3, EpochSource::default(), 5);
        extend(&mut survivor, 3, EpochSource::default(), 3);
        extend(&mut survivor, 4, EpochSource::default(), 2);
        assert_eq!(survivor.audio_us_after_point(dead.point_before(at(3, 4), 200_000).unwrap()), 2_000_000);
    }
}
