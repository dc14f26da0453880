//! Chooses between runs that were on air at the same time, on different sides of a partition.

use std::{cmp::Ordering, collections::BTreeSet};

use autoradio_media::LogLimits;

use super::{
    clock::GAP_MS,
    lineage::{Lineage, Relation},
    timeline::Run,
};

/// Drops the frames that an origin recorded but never passed on, if their source then resent them to another origin.
/// The newest run is examined first, so that a dropped run cannot displace an earlier one.
pub(super) fn drop_resent(runs: Vec<Run>, lineage: &Lineage) -> Vec<Run> {
    // A source can resume only at a frame that is still in a mount log.
    let resumes_within_ms = LogLimits::default().duration_us_max / 1_000;
    let (mut kept, mut dropped_ms) = (Vec::<Run>::new(), 0);
    let mut dropped = None::<Run>;
    for mut run in runs.into_iter().rev() {
        let soon = kept.iter().rev().take_while(|next| next.start_ms <= run.end_ms + resumes_within_ms);
        let mut later = Vec::from_iter(soon.filter(|next| next.epoch > run.epoch && run.may_share_source(next)));
        // A sender resends only its current stream, so the start of a new one counts even if it was dropped.
        later.extend(dropped.iter().filter(|next| next.resends_nothing() && next.continues_epoch_of(&run)));
        later.sort_by_key(|next| next.epoch);
        let is_resent = later.first().is_some_and(|next| next.may_resend(&run));
        let (lost, lost_ms) = if is_resent { resent_end(&run, &later, lineage) } else { (0, 0) };
        if dropped_ms + lost_ms <= run.resent_ms_max() {
            if run.first_seq + lost > run.last_seq {
                (dropped_ms, dropped) = (dropped_ms + lost_ms, Some(run));
                continue;
            }
            (run.last_seq, run.end_ms) = (run.last_seq - lost, run.end_ms - lost_ms);
        }
        dropped_ms = 0;
        kept.push(run);
    }
    kept.reverse();
    kept
}

/// The number of frames at the end of `run` that no `later` run of its source descends from, and their length.
fn resent_end(run: &Run, later: &[&Run], lineage: &Lineage) -> (u64, u64) {
    let frames = run.last_seq + 1 - run.first_seq;
    let end_without = |later: &[&Run]| {
        let shared = later.iter().filter_map(|next| lineage.ancestor(next.last(), run.epoch));
        let first = shared.map(|last| if last.epoch == run.epoch { last.seq.saturating_add(1) } else { 0 }).max();
        let lost = first.map_or(0, |seq| (run.last_seq + 1).saturating_sub(seq).min(frames));
        (lost, (run.end_ms - run.start_ms).saturating_mul(lost) / frames)
    };
    // A source that has resent the whole end may later return with live audio, after a fallback that follows that end.
    let (resumed, returned) = later.split_at(later.iter().take_while(|next| !next.resends_nothing()).count());
    let (lost, lost_ms) = end_without(resumed);
    let is_whole = resumed.iter().map(|next| next.end_ms - next.start_ms).sum::<u64>() >= lost_ms;
    // The resent frames would lose to a run that continues this one at about the same time. A long end may have
    // been on air beside another sender of equal rank.
    let competes = |next: &&Run| {
        next.continues_epoch_of(run)
            && (lost_ms > GAP_MS || resumed.iter().any(|it| next.start_ms < it.end_ms + GAP_MS))
    };
    if is_whole && !returned.iter().any(competes) { (lost, lost_ms) } else { end_without(later) }
}

/// Whether `one` is preferred to `other`: the higher rank, and then the senior branch. `None` if they do not compete.
fn is_preferred(one: &Run, other: &Run, lineage: &Lineage) -> Option<bool> {
    if one.epoch > other.epoch {
        return is_preferred(other, one, lineage).map(|is_other| !is_other);
    }
    match (lineage.relation(one.last(), other.last()), one.compare_rank(other)) {
        (Relation::Sequential, _) => None,
        (Relation::Unknown, rank) => other.is_rival_of(one).then_some(rank.is_ge()),
        (Relation::Concurrent { is_earlier_senior }, Ordering::Equal) => Some(is_earlier_senior),
        (_, rank) => Some(rank.is_gt()),
    }
    .filter(|_| one.epoch != other.epoch)
}

/// Leaves each run only the time that no preferred run covers. `runs` must be sorted by position. The result is in the
/// order in which the audio was on air.
pub(super) fn drop_overlaps(runs: Vec<Run>, lineage: &Lineage) -> Vec<Run> {
    let mut by_time: Vec<_> = runs.iter().enumerate().collect();
    by_time.sort_by_key(|(_, run)| run.start_ms);
    let mut covered = vec![Vec::new(); runs.len()];
    // A source also covers its own pauses. After other audio, its video could continue only at the next key frame.
    let end_ms = |index: usize| {
        let (run, next) = (&runs[index], runs.get(index + 1));
        next.filter(|next| next.epoch == run.epoch && next.follows(run)).map_or(0, |next| next.start_ms).max(run.end_ms)
    };
    for (at, &(index, run)) in by_time.iter().enumerate() {
        for &(next_index, next) in
            by_time[at + 1..].iter().take_while(|(_, next)| next.start_ms < end_ms(index) + GAP_MS)
        {
            match is_preferred(run, next, lineage) {
                Some(true) => covered[next_index].push((run.start_ms, end_ms(index))),
                Some(false) => covered[index].push((next.start_ms, end_ms(next_index))),
                None => {}
            }
        }
    }
    let successors: BTreeSet<_> = runs.iter().filter_map(|run| Some((run.continues?, run.start_ms))).collect();
    let parts_of = |(run, covered): (Run, _)| {
        let continued_ms = Vec::from_iter(successors.range((run.first(), 0)..=(run.last(), u64::MAX)).map(|it| it.1));
        uncovered_parts(run, covered, &continued_ms)
    };
    let mut chosen = Vec::<Run>::with_capacity(runs.len());
    for part in runs.into_iter().zip(covered).flat_map(parts_of) {
        // Times order only the runs of different branches, because a clock may have been set back.
        let is_later = |other: &&Run| {
            other.start_ms > part.start_ms
                && other.end_ms >= part.end_ms
                && is_preferred(other, &part, lineage).is_some()
        };
        let at = chosen.len() - chosen.iter().rev().take_while(is_later).count();
        chosen.insert(at, part);
    }
    chosen
}

/// The parts of a run outside the covered times. The nodes' times for one moment differ by less than [`GAP_MS`], so a
/// shorter hole is not filled, and a shorter overlap at the start is not cut off. The exception is a part that
/// leads into the audio that follows it. `continued_ms` has the times at which the epochs begin that continue this run.
fn uncovered_parts(run: Run, mut covered: Vec<(u64, u64)>, continued_ms: &[u64]) -> Vec<Run> {
    if covered.is_empty() {
        return vec![run];
    }
    covered.sort_unstable();
    let (mut parts, mut free_ms) = (Vec::new(), 0);
    for (from_ms, until_ms) in covered.into_iter().chain([(u64::MAX, u64::MAX)]) {
        let is_start_cut = free_ms >= run.start_ms + GAP_MS;
        let (start_ms, end_ms) = (if is_start_cut { free_ms } else { run.start_ms }, from_ms.min(run.end_ms));
        let is_end_cut = end_ms < run.end_ms;
        let is_continued = match is_end_cut {
            true => start_ms < end_ms && continued_ms.contains(&end_ms),
            false => continued_ms.iter().any(|next_ms| next_ms.abs_diff(end_ms) < GAP_MS),
        };
        let shortest_ms = if (is_start_cut || is_end_cut) && !is_continued { GAP_MS } else { 0 };
        let is_hole = is_continued || from_ms.saturating_sub(free_ms) >= GAP_MS;
        if is_hole && end_ms > free_ms && end_ms >= start_ms + shortest_ms {
            let mut part = run.clone();
            (part.start_ms, part.end_ms, part.is_start_cut, part.is_end_cut) =
                (start_ms, end_ms, is_start_cut, is_end_cut);
            parts.push(part);
        }
        free_ms = free_ms.max(until_ms);
    }
    parts
}
