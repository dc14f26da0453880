//! Lets a replica start with the newest frames and receive the older frames afterwards.

use super::MountLog;
use crate::Position;

impl MountLog {
    /// Empties the log, so that it starts again at `first`. Returns false, and changes nothing, if that frame would be rejected.
    pub fn restart_at(&mut self, first: Position) -> bool {
        if self.newest >= Some(first) || self.fence > first.epoch {
            return false;
        }
        let fence = self.fence.max(self.newest.unwrap_or_default().epoch);
        *self = Self { fence, joins_from: self.joins_from, ..Self::new(self.limits) };
        true
    }

    /// Puts the frames of `older` in front of this log's. Returns false, and changes nothing, unless `older` ends directly before
    /// this log's oldest frame.
    pub fn prepend(&mut self, mut older: Self) -> bool {
        let Some((oldest, end)) = self.oldest().zip(older.newest).filter(|(oldest, end)| end < oldest) else {
            return false;
        };
        if !self.follows_directly(end, oldest) {
            return false;
        }
        if self.epochs.iter().try_for_each(|epoch| older.begin_epoch(epoch.start.clone())).is_err() {
            return false;
        }
        for frame in self.frames.iter() {
            let position = frame.position;
            if older.append_after_gap(frame).is_err() {
                return false;
            }
            self.marks.iter().filter(|mark| mark.frame == position).for_each(|mark| older.push_mark(mark.clone()));
        }
        self.progress.iter().for_each(|mark| older.mark_progress(*mark));
        let title = self.title.take().or(older.title.take());
        let joined_timeline = self.joined_timeline.take();
        *self = Self { title, joined_timeline, fence: self.fence, joins_from: self.joins_from, ..older };
        true
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;
    use crate::{EpochStart, Progress, log::tests::second};

    fn log_of(epoch: u64, seconds: Range<u64>) -> MountLog {
        let mut log = MountLog::default();
        log.begin_epoch(EpochStart::new(epoch, "audio/aac", None)).unwrap();
        for seq in seconds {
            let position = Position { epoch, seq };
            log.mark_progress(Progress { position, sender: 9, next: seq + 100 });
            log.append(second(position, b"aac")).unwrap();
        }
        log
    }

    #[test]
    fn older_frames_complete_the_log_up_to_its_limit() {
        let mut log = log_of(3, 50..60);
        log.fence(3);
        assert!(log.prepend(log_of(3, 10..50)));
        assert!(log.frames().eq(log_of(3, 0..60).frames()));
        assert_eq!((log.fenced_below(), log.progress_of(9).map(|it| it.next)), (3, Some(159)));
        assert_eq!(log.bitrate_bits_per_s(), 24);
    }

    #[test]
    fn frames_that_do_not_lead_to_the_oldest_are_rejected() {
        for older in [log_of(3, 10..49), log_of(3, 10..51), log_of(2, 10..50), log_of(3, 0..0)] {
            let mut log = log_of(3, 50..60);
            assert!(!log.prepend(older));
            assert_eq!(log.frames().count(), 10);
        }
    }

    #[test]
    fn log_restarts_only_at_a_frame_that_it_would_accept() {
        let mut log = log_of(3, 0..10);
        assert!(!log.restart_at(Position { epoch: 3, seq: 9 }));
        log.fence(5);
        assert!(!log.restart_at(Position { epoch: 4, seq: 70 }));
        assert!(log.restart_at(Position { epoch: 5, seq: 70 }));
        assert_eq!((log.newest(), log.fenced_below()), (None, 5));
    }
}
