//! Arranges the files of all nodes into one sequence of frames, in which each moment occurs once.

use std::collections::BTreeMap;

use autoradio_media::Position;

use super::{clock::GAP_MS, copies::StoredFile};

/// The longest end of an epoch that is dropped because the next origin never received it. `radioctl send` resends such
/// audio, so keeping it would repeat it. A longer end is one side of a network partition.
const ORPHAN_MS_MAX: u64 = 10_000;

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
    continues: Option<Position>,
    is_fallback: bool,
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
        self.files.push(stored);
        true
    }

    fn last(&self) -> Position {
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

    /// Whether the run was on air at the same time as `before`, on the other side of a partition. Runs that overlap
    /// only because a clock was set back do not conflict.
    fn conflicts_with(&self, before: &Self) -> bool {
        let has_branched = self.epoch != before.epoch && self.continues.is_some_and(|last| last != before.last());
        has_branched && self.start_ms + GAP_MS <= before.end_ms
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
    drop_orphans(&mut runs);
    let mut chosen = Vec::with_capacity(runs.len());
    for run in runs {
        add_without_overlap(&mut chosen, run);
    }
    chosen
}

/// Drops the frames that a failed origin recorded but never passed on. The newest run is examined first, so that a
/// dropped run cannot displace an earlier one.
fn drop_orphans(runs: &mut Vec<Run>) {
    // For each epoch, the best epoch that continues it: a source before a fallback, and then the newest.
    let mut successors = BTreeMap::<u64, (bool, u64, u64, u64)>::new();
    // The epoch that the next source continues, and the time at which that source starts.
    let mut next_source = None::<(u64, u64)>;
    runs.reverse();
    runs.retain_mut(|run| {
        // A source's epoch is an orphan as a whole if the next source continues an earlier epoch.
        let is_skipped = next_source.is_some_and(|(earlier, start_ms)| {
            earlier < run.epoch && run.start_ms + GAP_MS >= start_ms && run.end_ms <= start_ms + ORPHAN_MS_MAX
        });
        if is_skipped && !run.is_fallback {
            return false;
        }
        if let Some(&(is_source, _, last_seq, start_ms)) = successors.get(&run.epoch) {
            let longest_ms = if is_source { ORPHAN_MS_MAX } else { GAP_MS };
            if run.last_seq > last_seq && run.end_ms <= start_ms + longest_ms {
                (run.last_seq, run.end_ms) = (last_seq, run.end_ms.min(start_ms).max(run.start_ms));
            }
        }
        if let Some(last) = run.continues.filter(|_| run.first_seq == 0) {
            let candidate = (!run.is_fallback, run.epoch, last.seq, run.start_ms);
            let best = successors.entry(last.epoch).or_insert(candidate);
            *best = candidate.max(*best);
            if *best == candidate && !run.is_fallback {
                next_source = Some((last.epoch, run.start_ms));
            }
        }
        run.first_seq <= run.last_seq
    });
    runs.reverse();
}

/// Appends a run. Where both sides of a partition were recorded, a source replaces a fallback. Otherwise the side with
/// the older epoch is kept.
fn add_without_overlap(chosen: &mut Vec<Run>, mut run: Run) {
    while let Some(before) = chosen.last_mut().filter(|before| run.conflicts_with(before)) {
        if run.is_fallback || !before.is_fallback {
            if run.end_ms < before.end_ms + GAP_MS {
                return;
            }
            (run.start_ms, run.is_start_cut) = (before.end_ms, true);
        } else if before.start_ms < run.start_ms {
            (before.end_ms, before.is_end_cut) = (run.start_ms, true);
        } else {
            chosen.pop();
        }
    }
    chosen.push(run);
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::{file_name::FileInfo, rules::copies::Holder};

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
    fn clock_that_was_set_back_hides_no_audio() {
        let files =
            [file(1, 5, (0, 99), 1_000), file(1, 5, (100, 199), 950), after(file(1, 6, (0, 9), 900), 5, 199, false)];
        assert_eq!(seconds(&files), [(5, 1_000, 1_100), (5, 950, 1_050), (6, 900, 910)]);
    }
}
