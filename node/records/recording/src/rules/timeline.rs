//! Arranges the files of all nodes into one sequence of frames, in which each moment occurs once.

use std::cmp::Ordering;

use autoradio_machine::OriginKind;
use autoradio_media::Position;

use super::{
    branches::{drop_overlaps, drop_resent},
    clock::GAP_MS,
    lineage::Lineage,
};
use crate::{file_name::RecordedSource, kind::StoredFile};

/// The most audio that `radioctl send` resends to a new origin: the length of its backlog.
const SENDER_RESENT_MS_MAX: u64 = 30_000;
/// The most audio that other sources are assumed to resend, such as a relay with its upstream's burst.
const RESENT_MS_MAX: u64 = 10_000;

/// Consecutive frames of one epoch without a pause, and the files that hold them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub epoch: u64,
    pub first_seq: u64,
    pub last_seq: u64,
    pub start_ms: u64,
    pub end_ms: u64,
    /// Whether the frames before `start_ms` are left out, because the other side of a partition covers that time.
    pub is_start_cut: bool,
    /// Whether the frames after `end_ms` are left out, for the same reason.
    pub is_end_cut: bool,
    pub(super) continues: Option<Position>,
    is_fallback: bool,
    source: Option<RecordedSource>,
    /// Sorted by their first frame.
    pub files: Vec<StoredFile>,
}

impl Run {
    fn new(stored: StoredFile) -> Self {
        let file = stored.file;
        Self {
            epoch: file.epoch,
            first_seq: file.first_seq,
            last_seq: file.last_seq,
            start_ms: file.start_ms,
            end_ms: file.end_ms,
            is_start_cut: false,
            is_end_cut: false,
            continues: file.continues,
            is_fallback: file.is_fallback,
            source: file.source,
            files: vec![stored],
        }
    }

    /// Adds the file if it overlaps or continues the run.
    fn extend(&mut self, stored: StoredFile) -> bool {
        let file = stored.file;
        let is_next = file.first_seq == self.last_seq + 1 && file.start_ms.abs_diff(self.end_ms) < GAP_MS;
        if file.epoch != self.epoch || (file.first_seq > self.last_seq && !is_next) {
            return false;
        }
        if file.last_seq > self.last_seq {
            (self.last_seq, self.end_ms) = (file.last_seq, file.end_ms.max(self.start_ms));
        }
        self.continues = self.continues.or(file.continues);
        self.is_fallback &= file.is_fallback;
        self.source = self.source.or(file.source);
        self.files.push(stored);
        true
    }

    pub(super) fn first(&self) -> Position {
        Position { epoch: self.epoch, seq: self.first_seq }
    }

    pub(super) fn last(&self) -> Position {
        Position { epoch: self.epoch, seq: self.last_seq }
    }

    /// Whether the run's first frame directly follows the last frame of `before`.
    pub(crate) fn follows(&self, before: &Self) -> bool {
        let is_next = if self.epoch == before.epoch {
            self.first_seq == before.last_seq + 1
        } else {
            self.first_seq == 0 && self.continues == Some(before.last())
        };
        is_next && !self.is_start_cut && !before.is_end_cut
    }

    /// The time without audio between `before` and this run. A known loss of frames is a gap of any length.
    pub(crate) fn gap_after(&self, before: &Self) -> Option<(u64, u64)> {
        let lacks_frames = if self.epoch == before.epoch {
            self.first_seq > before.last_seq + 1
        } else {
            self.first_seq > 0 || self.continues > Some(before.last())
        };
        let is_loss = lacks_frames && !self.is_start_cut && !before.is_end_cut && self.start_ms > before.end_ms;
        (is_loss || self.start_ms >= before.end_ms + GAP_MS).then_some((before.end_ms, self.start_ms))
    }

    /// A source outranks a fallback. Two sources count as equal unless the names of both state their ranks.
    pub(super) fn compare_rank(&self, other: &Self) -> Ordering {
        let ranks = self.source.zip(other.source).map(|(own, other)| own.rank().cmp(&other.rank()));
        other.is_fallback.cmp(&self.is_fallback).then(ranks.unwrap_or(Ordering::Equal))
    }

    /// The longest end of a branch that the run's source can have resent. A longer one was one side of a partition.
    pub(super) fn resent_ms_max(&self) -> u64 {
        let is_sender =
            self.source.is_some_and(|source| OriginKind::of_priority(source.priority) == OriginKind::Encoder);
        if is_sender { SENDER_RESENT_MS_MAX } else { RESENT_MS_MAX }
    }

    /// Whether both runs may come from one source.
    pub(super) fn may_share_source(&self, next: &Self) -> bool {
        self.compare_rank(next).is_eq()
    }

    /// Whether the run's source may have begun by resending the end of `before`. If the name has no rank, this is
    /// assumed unless other audio came between the runs.
    pub(super) fn may_resend(&self, before: &Self) -> bool {
        let is_next = self.continues.is_some_and(|last| last.epoch <= before.epoch);
        match self.source {
            // A fallback continues from its last mark in the log, but only if it takes over directly.
            Some(source) => source.resends && (is_next || !self.is_fallback),
            None => is_next && !self.is_fallback,
        }
    }

    /// Whether the run's source is known to have begun without regard to where its earlier audio ended.
    pub(super) fn resends_nothing(&self) -> bool {
        self.source.is_some_and(|source| !source.resends)
    }

    pub(super) fn continues_epoch_of(&self, before: &Self) -> bool {
        self.continues.is_some_and(|last| last.epoch == before.epoch)
    }

    /// Whether the runs competed although their lineage is incomplete. If not, a clock may have been set back.
    pub(super) fn is_rival_of(&self, before: &Self) -> bool {
        let ranks_differ = self.source.zip(before.source).is_some_and(|(own, other)| own.rank() != other.rank());
        ranks_differ || (self.continues.is_some() && self.start_ms + GAP_MS <= before.end_ms)
    }
}

/// The runs that make up the recording, in the order in which they were on air.
pub(crate) fn runs(mut files: Vec<StoredFile>) -> Vec<Run> {
    files.sort_unstable_by_key(|stored| (stored.file, stored.holder));
    let mut runs = Vec::<Run>::new();
    for stored in files {
        if !runs.last_mut().is_some_and(|run| run.extend(stored)) {
            runs.push(Run::new(stored));
        }
    }
    let lineage = Lineage::new(runs.iter().map(|run| (run.epoch, run.continues)));
    drop_overlaps(drop_resent(runs, &lineage), &lineage)
}

#[cfg(test)]
pub(crate) mod tests {
    use autoradio_files::rules::copies::Holder;

    use super::*;
    use crate::file_name::FileInfo;

    /// A file with one frame per second.
    pub(crate) fn file(node: u64, epoch: u64, (first_seq, last_seq): (u64, u64), start_s: u64) -> StoredFile {
        let (start_ms, frames) = (start_s * 1_000, last_seq + 1 - first_seq);
        let (end_ms, bytes) = (start_ms + frames * 1_000, frames * 100);
        let file = FileInfo { epoch, first_seq, last_seq, start_ms, end_ms, bytes, ..FileInfo::default() };
        StoredFile { holder: Holder::Node(node), file }
    }

    fn after(mut stored: StoredFile, epoch: u64, seq: u64, is_fallback: bool) -> StoredFile {
        (stored.file.continues, stored.file.is_fallback) = (Some(Position { epoch, seq }), is_fallback);
        stored
    }

    /// A file of an encoder that resends nothing.
    fn ranked(mut stored: StoredFile, priority: i32) -> StoredFile {
        stored.file.source = Some(RecordedSource { priority, slot_start_ms: None, resends: false });
        stored
    }

    /// A file with the first `seconds` of an epoch that follows the frame `last`.
    fn branch(epoch: u64, last: (u64, u64), start_s: u64, seconds: u64, priority: i32) -> StoredFile {
        ranked(after(file(1, epoch, (0, seconds - 1), start_s), last.0, last.1, priority == i32::MIN), priority)
    }

    fn seconds(files: &[StoredFile]) -> Vec<(u64, u64, u64)> {
        runs(files.to_vec()).iter().map(|run| (run.epoch, run.start_ms / 1_000, run.end_ms / 1_000)).collect()
    }

    #[test]
    fn copies_with_different_boundaries_form_one_run() {
        let files = [file(1, 5, (0, 59), 0), file(2, 5, (40, 99), 41), file(1, 5, (100, 119), 100)];
        assert_eq!(seconds(&files), [(5, 0, 120)]);
    }

    #[test]
    fn pauses_and_lost_frames_are_gaps() {
        let runs = runs(vec![file(1, 5, (0, 9), 0), file(1, 5, (10, 19), 30), file(1, 5, (21, 29), 41)]);
        let gaps: Vec<_> = runs.windows(2).map(|pair| pair[1].gap_after(&pair[0])).collect();
        assert_eq!(gaps, [Some((10_000, 30_000)), Some((40_000, 41_000))]);
    }

    #[test]
    fn frames_that_the_next_origin_never_had_are_dropped() {
        let runs = runs(vec![file(1, 5, (0, 61), 0), after(file(2, 7, (0, 9), 60), 5, 59, false)]);
        assert_eq!(runs[0].last_seq, 59);
        assert!(runs[1].follows(&runs[0]) && runs[1].gap_after(&runs[0]).is_none());
    }

    #[test]
    fn short_epoch_that_no_other_node_received_is_dropped() {
        let [lost, resent] = [(2, 7, 1), (3, 9, 9)].map(|(node, epoch, last)| file(node, epoch, (0, last), 60));
        let files = [file(1, 5, (0, 59), 0), after(lost, 5, 59, false), after(resent, 5, 59, false)];
        assert_eq!(seconds(&files), [(5, 0, 60), (9, 60, 70)]);
    }

    #[test]
    fn sender_that_alternates_between_the_sides_of_a_partition_loses_nothing() {
        let files = [
            file(1, 5, (0, 60), 0),
            after(file(2, 6, (0, 2), 60), 5, 59, false),
            after(file(1, 7, (0, 2), 61), 5, 60, false),
            after(file(2, 8, (0, 9), 63), 6, 2, false),
        ];
        assert_eq!(seconds(&files), [(5, 0, 60), (6, 60, 63), (8, 63, 73)]);
        assert!(runs(files.to_vec()).windows(2).all(|pair| pair[1].follows(&pair[0])));
    }

    #[test]
    fn consecutive_epochs_that_no_other_node_received_are_all_dropped() {
        let files = [
            file(1, 5, (0, 59), 0),
            after(file(2, 6, (0, 1), 60), 5, 59, false),
            after(file(2, 7, (0, 1), 62), 6, 1, false),
            after(file(1, 8, (0, 9), 60), 5, 59, false),
        ];
        assert_eq!(seconds(&files), [(5, 0, 60), (8, 60, 70)]);
    }

    #[test]
    fn source_wins_over_the_fallback_on_the_other_side_of_a_partition() {
        let fallback = after(file(2, 7, (0, 99), 100), 5, 99, true);
        assert_eq!(
            seconds(&[file(1, 5, (0, 199), 0), fallback, file(1, 9, (0, 9), 200)]),
            [(5, 0, 200), (9, 200, 210)]
        );
        let moved_source = after(file(1, 8, (0, 79), 120), 5, 99, false);
        assert_eq!(
            seconds(&[file(2, 5, (0, 99), 0), fallback, moved_source]),
            [(5, 0, 100), (7, 100, 120), (8, 120, 200)]
        );
    }

    #[test]
    fn other_side_of_a_partition_fills_the_time_after_the_source_ends() {
        let files = [file(1, 5, (0, 149), 0), after(file(2, 7, (0, 99), 100), 5, 99, true)];
        assert_eq!(seconds(&files), [(5, 0, 150), (7, 150, 200)]);
    }

    #[test]
    fn short_part_of_the_other_side_stays_if_the_next_epoch_continues_it() {
        let [former, other] = [ranked(file(1, 5, (0, 129), 0), 0), branch(7, (5, 99), 100, 32, 0)];
        assert_eq!(seconds(&[former, other]), [(5, 0, 130)]);
        let files = [former, other, branch(9, (7, 31), 132, 60, 10)];
        assert_eq!(seconds(&files), [(5, 0, 130), (7, 130, 132), (9, 132, 192)]);
        assert!(runs(files.to_vec()).windows(2).all(|pair| pair[1].gap_after(&pair[0]).is_none()));
        let files = [former, branch(7, (5, 99), 100, 33, 0), files[2]];
        assert_eq!(seconds(&files), [(5, 0, 130), (7, 130, 132), (9, 132, 192)], "with a frame after the takeover");

        let files = [ranked(file(1, 5, (0, 99), 0), 0), branch(7, (5, 99), 100, 30, 0), branch(9, (7, 1), 102, 60, 10)];
        assert_eq!(seconds(&files), [(5, 0, 100), (7, 100, 102), (9, 102, 162)]);
        let files =
            [files[0], branch(7, (5, 99), 100, 2, 0), branch(8, (7, 1), 102, 9, 0), branch(9, (5, 99), 101, 60, 10)];
        assert_eq!(seconds(&files), [(5, 0, 100), (9, 101, 161)], "the epoch that continues it has lost too");
    }

    #[test]
    fn other_side_of_a_partition_does_not_fill_a_pause_of_the_show() {
        let [before, after] =
            [((0, 109), 0), ((110, 199), 114)].map(|(seqs, start_s)| ranked(file(1, 5, seqs, start_s), 10));
        assert_eq!(seconds(&[before, after, branch(7, (5, 99), 100, 60, 0)]), [(5, 0, 110), (5, 114, 204)]);
    }

    #[test]
    fn show_stays_whole_after_a_partition_of_any_length() {
        for other_priority in [i32::MIN, 0, 10] {
            for length_s in [1, 2, 3, 7, 11, 600] {
                let healed_s = 100 + length_s;
                let files = [
                    ranked(file(1, 5, (0, healed_s - 1), 0), 10),
                    branch(7, (5, 99), 100, length_s + 1, other_priority),
                    branch(8, (7, length_s), healed_s + 1, 1, i32::MIN),
                    branch(9, (5, healed_s - 1), healed_s, 50, 10),
                ];
                let expected = [(5, 0, healed_s), (9, healed_s, healed_s + 50)];
                assert_eq!(seconds(&files), expected, "{other_priority} {length_s}");
                let runs = runs(files.to_vec());
                assert!(runs[1].follows(&runs[0]));
            }
        }
    }

    #[test]
    fn show_stays_whole_while_a_link_flaps() {
        let files = [
            ranked(file(1, 5, (0, 104), 0), 10),
            branch(7, (5, 99), 100, 6, 0),
            branch(9, (5, 104), 105, 4, 10),
            branch(11, (7, 5), 106, 6, 0),
            branch(13, (9, 3), 109, 8, 10),
            branch(15, (13, 3), 113, 4, 0),
            branch(17, (13, 7), 117, 20, 10),
        ];
        assert_eq!(seconds(&files), [(5, 0, 105), (9, 105, 109), (13, 109, 117), (17, 117, 137)]);
    }

    #[test]
    fn show_on_the_other_side_interrupts_a_lower_source() {
        let files = [ranked(file(1, 5, (0, 299), 0), 0), branch(7, (5, 99), 100, 60, 10)];
        assert_eq!(seconds(&files), [(5, 0, 100), (7, 100, 160), (5, 160, 300)]);
        let without_a_log = ranked(file(2, 7, (0, 59), 100), 10);
        assert_eq!(seconds(&[files[0], without_a_log]), seconds(&files));
    }

    #[test]
    fn end_of_a_show_is_kept_unless_its_source_resends_it() {
        let mut files =
            [ranked(file(1, 5, (0, 106), 0), 10), branch(7, (5, 99), 100, 12, 0), branch(9, (7, 11), 112, 50, 10)];
        assert_eq!(seconds(&files), [(5, 0, 107), (7, 107, 112), (9, 112, 162)]);
        files[0].file.source.as_mut().unwrap().resends = true;
        assert_eq!(seconds(&files), [(5, 0, 107), (7, 107, 112), (9, 112, 162)], "a sender returns from standby");
        files[2].file.source.as_mut().unwrap().resends = true;
        assert_eq!(seconds(&files), [(5, 0, 100), (7, 100, 112), (9, 112, 162)]);
        (files[0].file.last_seq, files[0].file.end_ms) = (124, 125_000);
        assert_eq!(seconds(&files), [(5, 0, 100), (7, 100, 112), (9, 112, 162)], "the whole backlog is resent");
    }

    #[test]
    fn playout_that_a_paused_node_catches_up_on_does_not_replace_its_successor() {
        let late = file(1, 5, (100, 104), 103);
        let files = [file(1, 5, (0, 99), 0), late, after(file(2, 7, (0, 49), 100), 5, 99, true)].map(|mut stored| {
            stored.file.is_fallback = true;
            stored.file.source = Some(RecordedSource { priority: i32::MIN, slot_start_ms: None, resends: true });
            stored
        });
        assert_eq!(seconds(&files), [(5, 0, 100), (7, 100, 150)]);
    }

    #[test]
    fn source_without_a_rank_resends_nothing_after_a_fallback() {
        let (fallback, next) = (file(2, 7, (0, 39), 100), file(2, 9, (0, 9), 140));
        let files = [file(1, 5, (0, 106), 0), after(fallback, 5, 99, true), after(next, 7, 39, false)];
        assert_eq!(seconds(&files), [(5, 0, 107), (7, 107, 140), (9, 140, 150)]);
    }

    #[test]
    fn sender_on_the_other_side_does_not_replace_a_show_that_continues() {
        let mut sender = branch(7, (5, 99), 100, 25, 0);
        sender.file.source.as_mut().unwrap().resends = true;
        let files = [ranked(file(1, 5, (0, 124), 0), 0), sender, branch(9, (5, 124), 125, 10, 0)];
        assert_eq!(seconds(&files), [(5, 0, 125), (9, 125, 135)]);
    }

    #[test]
    fn one_side_of_a_partition_is_chosen_although_the_fork_is_not_listed() {
        let files = [file(1, 5, (5_000, 5_099), 5_000), after(file(2, 11, (0, 49), 5_020), 7, 99, false)];
        assert_eq!(seconds(&files), [(5, 5_000, 5_100)]);
    }

    #[test]
    fn long_end_of_a_branch_is_not_taken_for_resent_audio() {
        let files = [file(1, 5, (0, 699), 0), after(file(2, 7, (0, 9), 700), 5, 99, false)];
        assert_eq!(seconds(&files), [(5, 0, 700), (7, 700, 710)]);
    }

    #[test]
    fn clock_that_was_set_back_hides_no_audio() {
        let files =
            [file(1, 5, (0, 99), 1_000), file(1, 5, (100, 199), 950), after(file(1, 6, (0, 9), 900), 5, 199, false)];
        assert_eq!(seconds(&files), [(5, 1_000, 1_100), (5, 950, 1_050), (6, 900, 910)]);
        let restarted = [after(file(1, 5, (0, 99), 1_000), 3, 9, true), file(1, 6, (0, 99), 1_000)];
        assert_eq!(seconds(&restarted), [(5, 1_000, 1_100), (6, 1_000, 1_100)]);
    }

    #[test]
    fn resent_frames_occur_once_although_a_fallback_continues_the_former_branch() {
        let recorded = |former_s: u64| {
            let mut resent = branch(7, (5, 99), former_s - 2, 4, 0);
            resent.file.source.as_mut().unwrap().resends = true;
            let fallback = branch(8, (5, former_s - 1), former_s, 8, i32::MIN);
            seconds(&[
                ranked(file(1, 5, (0, former_s - 1), 0), 0),
                resent,
                fallback,
                branch(9, (8, 7), former_s + 8, 9, 0),
            ])
        };
        assert_eq!(recorded(102)[..2], [(5, 0, 100), (7, 100, 104)]);
        assert_eq!(recorded(110)[0], (5, 0, 110), "only a part was resent");
    }

    #[test]
    fn sender_that_resends_its_next_stream_keeps_the_end_of_the_previous_one() {
        let mut resent = branch(9, (5, 99), 103, 9, 0);
        resent.file.source.as_mut().unwrap().resends = true;
        let files = [ranked(file(1, 5, (0, 101), 0), 0), branch(7, (5, 101), 103, 2, 0), resent];
        assert_eq!(seconds(&files), [(5, 0, 102), (9, 103, 112)]);
    }

    #[test]
    fn resent_end_is_kept_although_the_next_stream_continues_the_former_branch() {
        let mut resent = branch(7, (5, 99), 99, 3, 0);
        resent.file.source.as_mut().unwrap().resends = true;
        let files = [ranked(file(1, 5, (0, 101), 0), 0), resent, branch(8, (5, 101), 111, 9, 0)];
        assert_eq!(seconds(&files), [(5, 0, 100), (7, 99, 102), (8, 111, 120)]);
    }

    #[test]
    fn sender_on_the_other_side_does_not_replace_a_show_that_continues_after_a_pause() {
        let mut rival = branch(7, (5, 99), 100, 25, 0);
        rival.file.source.as_mut().unwrap().resends = true;
        let files = [ranked(file(1, 5, (0, 124), 0), 0), rival, branch(9, (5, 124), 130, 9, 0)];
        assert_eq!(seconds(&files), [(5, 0, 125), (9, 130, 139)]);
    }
}
