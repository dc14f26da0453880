//! Summarizes a recording by time and by the places that hold it.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_files::rules::copies::Holder;
use autoradio_machine::{Recording, UniqueId};

use super::{clock::GAP_MS, timeline::Run};

/// A time without gaps for which the same places hold a copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub from_ms: u64,
    pub until_ms: u64,
    pub bytes: u64,
    pub holders: BTreeSet<Holder>,
    /// The id of the mount that played the audio, unless the audio belongs to the current mount.
    pub earlier_id: Option<UniqueId>,
}

/// The spans and the gaps of a recording, limited to the time from `from_ms` to `until_ms`.
pub(crate) fn summarize(
    runs: &[Run],
    from_ms: u64,
    until_ms: u64,
    earlier_id: impl Fn(Recording) -> Option<UniqueId>,
) -> (Vec<Span>, Vec<(u64, u64)>) {
    let (mut spans, mut gaps, mut before) = (Vec::<Span>::new(), Vec::new(), None::<&Run>);
    for run in runs {
        let gap = before.and_then(|before| run.gap_after(before));
        gaps.extend(
            gap.map(|(from, until)| (from.max(from_ms), until.min(until_ms))).filter(|(from, until)| from < until),
        );
        let mut may_join = gap.is_none() && before.is_some_and(|before| before.end_ms < run.start_ms + GAP_MS);
        let earlier_id = run.files.first().and_then(|stored| earlier_id(stored.file.recording()));
        for span in spans_of(run, from_ms, until_ms).into_iter().map(|span| Span { earlier_id, ..span }) {
            match spans
                .last_mut()
                .filter(|last| may_join && last.holders == span.holders && last.earlier_id == earlier_id)
            {
                Some(last) => (last.until_ms, last.bytes) = (span.until_ms.max(last.until_ms), last.bytes + span.bytes),
                None => spans.push(span),
            }
            may_join = true;
        }
        before = Some(run);
    }
    (spans, gaps)
}

fn spans_of(run: &Run, from_ms: u64, until_ms: u64) -> Vec<Span> {
    // For each sequence number at which a file starts or ends: its time, and the changes to each holder's file count.
    let mut edges = BTreeMap::<u64, (u64, Vec<(Holder, i32)>)>::new();
    edges.insert(run.first_seq, (run.start_ms, Vec::new()));
    edges.insert(run.last_seq + 1, (run.end_ms, Vec::new()));
    let (mut bytes, mut duration_ms) = (0, 0);
    for stored in &run.files {
        let file = stored.file;
        // The nodes write their newest second at different moments. That is not a missing copy.
        let is_current = file.is_open && run.end_ms < file.end_ms + GAP_MS;
        let end_seq = if is_current { run.last_seq } else { file.last_seq } + 1;
        for (seq, time_ms, change) in [(file.first_seq, file.start_ms, 1), (end_seq, file.end_ms, -1)] {
            let edge = edges.entry(seq.min(run.last_seq + 1)).or_insert((time_ms, Vec::new()));
            edge.1.push((stored.holder, change));
        }
        (bytes, duration_ms) = (bytes + u128::from(file.bytes), duration_ms + u128::from(file.end_ms - file.start_ms));
    }
    let (mut counts, mut spans, mut start_ms) = (BTreeMap::<Holder, i32>::new(), Vec::new(), run.start_ms.max(from_ms));
    for (time_ms, changes) in edges.into_values() {
        let holders: BTreeSet<_> = counts.iter().filter(|(_, count)| **count > 0).map(|(holder, _)| *holder).collect();
        let end_ms = time_ms.min(run.end_ms).min(until_ms);
        if end_ms > start_ms && !holders.is_empty() {
            let bytes = u64::try_from(bytes * u128::from(end_ms - start_ms) / duration_ms.max(1)).unwrap_or(u64::MAX);
            spans.push(Span { from_ms: start_ms, until_ms: end_ms, bytes, holders, earlier_id: None });
            start_ms = end_ms;
        }
        for (holder, change) in changes {
            *counts.entry(holder).or_default() += change;
        }
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::timeline::{runs, tests::file};

    #[test]
    fn spans_change_with_the_copies_and_not_with_file_boundaries() {
        let mut files = vec![file(1, 5, (0, 49), 0), file(1, 5, (50, 99), 50), file(2, 5, (0, 69), 0)];
        files.extend([file(1, 6, (0, 19), 200), file(2, 6, (0, 18), 200)].map(|mut stored| {
            stored.file.is_open = true;
            stored
        }));
        let (spans, gaps) = summarize(&runs(files), 10_000, u64::MAX, |_| None);
        let spans: Vec<_> = spans.iter().map(|it| (it.from_ms, it.until_ms, it.holders.len(), it.bytes)).collect();
        assert_eq!(spans, [(10_000, 70_000, 2, 6_000), (70_000, 100_000, 1, 3_000), (200_000, 220_000, 2, 2_000)]);
        assert_eq!(gaps, [(100_000, 200_000)]);
    }
}
