//! Maps log positions to a sender's item numbers, so that the sender can resume exactly where the log ends.

use serde::{Deserialize, Serialize};

use super::MountLog;
use crate::Position;

/// Maximum number of sender progress marks that are kept for frames that have not arrived yet. This is enough for a few
/// batches even if every frame has a mark.
const AHEAD_MAX: usize = 4_096;

/// A progress mark. It records that the log up to `position` holds every item of a sender with a number below `next`.
/// Each later frame of the epoch advances `next` by one. A new mark is therefore needed only where an epoch begins, or
/// where the splicer adds or drops a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The frame that the mark belongs to.
    pub position: Position,
    /// The sender's id.
    pub sender: u64,
    /// The number of the item that the sender must send next.
    pub next: u64,
}

impl MountLog {
    /// Records a progress mark before its frame is appended. The mark is not stored if it can be derived from earlier
    /// marks.
    pub fn mark_progress(&mut self, mark: Progress) {
        let oldest = self.oldest();
        while self.progress.get(1).is_some_and(|second| Some(second.position) <= oldest) {
            self.progress.pop_front();
        }
        let at = self.progress.partition_point(|known| known.position < mark.position);
        if self.progress_at(mark.position) != Some(mark) && self.progress.len() < self.frames.len() + AHEAD_MAX {
            self.progress.insert(at, mark);
        }
    }

    pub(super) fn progress_at(&self, position: Position) -> Option<Progress> {
        let after = self.progress.partition_point(|known| known.position <= position);
        let mark = self.progress.get(after.checked_sub(1)?).filter(|mark| mark.position.epoch == position.epoch)?;
        Some(Progress { position, next: mark.next.saturating_add(position.seq - mark.position.seq), ..*mark })
    }

    /// Returns the marks to replicate with the frames from `first` to `last`, within the epoch of `first`.
    #[must_use]
    pub fn progress_between(&self, first: Position, last: Position) -> Vec<Progress> {
        let later = self.progress.range(self.progress.partition_point(|known| known.position <= first)..);
        let later = later.take_while(|mark| mark.position <= last && mark.position.epoch == first.epoch);
        self.progress_at(first).into_iter().chain(later.copied()).collect()
    }

    /// The progress mark of the newest frame. `None` unless a sender, a fallback or a transcoder has numbered that frame.
    #[must_use]
    pub fn newest_progress(&self) -> Option<Progress> {
        self.progress_at(self.newest?)
    }

    /// Returns the sender's progress as of its newest frame that is still in the log.
    #[must_use]
    pub fn progress_of(&self, sender: u64) -> Option<Progress> {
        // A standby sender calls this for each frame, and normally has no epoch in the log.
        let oldest = self.oldest()?;
        self.progress.iter().rfind(|mark| mark.sender == sender && mark.position.epoch >= oldest.epoch)?;
        self.frames.iter().rev().filter_map(|frame| self.progress_at(frame.position)).find(|at| at.sender == sender)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EpochStart, log::tests::second};

    fn append(log: &mut MountLog, epoch: u64, seq: u64, progress_mark: Option<(u64, u64)>) {
        let position = Position { epoch, seq };
        log.begin_epoch(EpochStart::new(epoch, "audio/mpeg", None)).unwrap();
        progress_mark.into_iter().for_each(|(sender, next)| log.mark_progress(Progress { position, sender, next }));
        log.append(second(position, b"")).unwrap();
    }

    #[test]
    fn replica_of_any_range_knows_the_senders_progress() {
        let nexts = [11, 12, 12, 12, 13, 15, 16];
        let mut log = MountLog::default();
        (0..).zip(nexts).for_each(|(seq, next)| append(&mut log, 3, seq, Some((9, next))));
        assert_eq!(log.progress.len(), 4, "implied marks are not stored");
        for (first, last) in (0..7).flat_map(|first| (first..7).map(move |last| (first, last))) {
            let mut copy = MountLog::default();
            // A replica may receive marks for frames that never arrive.
            let marks = log.progress_between(Position { epoch: 3, seq: first }, Position { epoch: 3, seq: 6 });
            marks.into_iter().for_each(|mark| copy.mark_progress(mark));
            (first..=last).for_each(|seq| append(&mut copy, 3, seq, None));
            assert_eq!(copy.progress_of(9).map(|at| at.next), Some(nexts[last as usize]), "{first} to {last}");
        }
    }

    #[test]
    fn progress_is_known_while_one_of_the_senders_frames_is_retained() {
        let mut log = MountLog::default();
        (0..1_000).for_each(|seq| append(&mut log, 3, seq, Some((9, 2 * seq))));
        assert!(log.progress.len() <= 50, "{} marks", log.progress.len());
        (0..47).for_each(|seq| append(&mut log, 4, seq, None));
        assert_eq!((log.progress_of(9).map(|at| at.next), log.progress_of(8)), (Some(1_998), None));
        append(&mut log, 4, 47, None);
        assert_eq!(log.progress_of(9), None);
    }
}
