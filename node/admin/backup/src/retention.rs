//! Decides which runs a backup keeps. This module does no IO.
//!
//! The rules count the days, weeks and months that have a run, and never read the clock. So a backup that has not run
//! for a year keeps all its runs.

use std::collections::BTreeMap;

use autoradio_files::layout::timestamp;
use autoradio_machine::KeptRuns;
use autoradio_text::duration::DAY_MS;
use jiff::tz::TimeZone;

/// 1970 began on a Thursday, and a week begins on a Monday.
const WEEK_OFFSET_DAYS: u64 = 3;

/// A run that has reached its end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ended {
    pub number: u64,
    pub time_ms: u64,
    pub is_complete: bool,
}

/// For each run that stays, the rules that keep it.
pub(crate) type Kept = BTreeMap<u64, Vec<&'static str>>;

/// Numbers the day, week or other period of a run.
type Period = fn(&Ended) -> u64;

fn month(run: &Ended) -> u64 {
    let date = timestamp(run.time_ms).to_zoned_datetime(TimeZone::UTC);
    u64::from(date.year().unsigned_abs()) * 12 + u64::from(date.month().unsigned_abs())
}

fn apply(runs: &[Ended], keep: KeptRuns, kept: &mut Kept) {
    let mut add = |run: &Ended, reason| {
        let reasons = kept.entry(run.number).or_default();
        reasons.extend((!reasons.contains(&reason)).then_some(reason));
    };
    let rules: [(_, _, Period); 4] = [
        ("last", keep.last, |run| run.number),
        ("daily", keep.daily, |run| run.time_ms / DAY_MS),
        ("weekly", keep.weekly, |run| (run.time_ms / DAY_MS + WEEK_OFFSET_DAYS) / 7),
        ("monthly", keep.monthly, month),
    ];
    let mut has_room = false;
    for (name, count, period) in rules {
        let mut periods = Vec::new();
        for run in runs.iter().rev() {
            if periods.len() < count as usize && !periods.contains(&period(run)) {
                periods.push(period(run));
                add(run, name);
            }
        }
        has_room |= periods.len() < count as usize;
    }
    // Otherwise a young backup would reach back only to the end of its first week or month.
    if let Some(oldest) = runs.first().filter(|_| has_room) {
        add(oldest, "oldest");
    }
}

/// `runs` is sorted by number. The rules are also applied to the complete runs alone, so that a series of incomplete
/// ones cannot push those out.
pub(crate) fn kept(runs: &[Ended], keep: KeptRuns) -> Kept {
    let mut kept = Kept::new();
    apply(runs, keep, &mut kept);
    apply(&Vec::from_iter(runs.iter().copied().filter(|run| run.is_complete)), keep, &mut kept);
    for reasons in kept.values_mut().filter(|reasons| reasons.len() > 1) {
        reasons.retain(|reason| *reason != "oldest");
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULT: KeptRuns = KeptRuns { last: 7, daily: 7, weekly: 4, monthly: 6 };
    /// Monday, 4 January 2027.
    const FIRST_DAY: u64 = 20_822;

    /// Makes a run on each of these days, and applies the rules after each. Returns the days of the remaining runs.
    fn remaining(keep: KeptRuns, days: impl IntoIterator<Item = u64>, is_complete: impl Fn(u64) -> bool) -> Vec<u64> {
        let mut runs = Vec::new();
        for (number, day) in (1..).zip(days) {
            runs.push(Ended { number, time_ms: (FIRST_DAY + day) * DAY_MS + 7_200_000, is_complete: is_complete(day) });
            let kept = kept(&runs, keep);
            runs.retain(|run| kept.contains_key(&run.number));
        }
        runs.iter().map(|run| run.time_ms / DAY_MS - FIRST_DAY).collect()
    }

    #[test]
    fn year_of_nights_leaves_days_sundays_and_ends_of_months() {
        let expected = [239, 269, 300, 330, 349, 356, 358, 359, 360, 361, 362, 363, 364];
        assert_eq!(remaining(DEFAULT, 0..365, |_| true), expected);
    }

    #[test]
    fn young_backup_keeps_its_first_run() {
        assert_eq!(remaining(DEFAULT, 0..12, |_| true), [0, 5, 6, 7, 8, 9, 10, 11]);
    }

    #[test]
    fn many_runs_on_one_day_do_not_push_out_the_earlier_days() {
        let days = remaining(DEFAULT, (0..6).chain([6; 50]), |_| true);
        assert_eq!(days, [0, 1, 2, 3, 4, 5, 6, 6, 6, 6, 6, 6, 6]);
    }

    #[test]
    fn long_pause_or_wrong_clock_costs_one_run_per_rule() {
        let keep = KeptRuns { daily: 4, ..KeptRuns::default() };
        assert_eq!(remaining(keep, [0, 1, 2, 3, 4_000], |_| true), [1, 2, 3, 4_000]);
        assert_eq!(remaining(keep, [0, 4_000, 1, 2, 3, 4], |_| true), [1, 2, 3, 4]);
    }

    #[test]
    fn incomplete_runs_are_kept_beside_the_complete_ones() {
        let keep = KeptRuns { last: 2, ..KeptRuns::default() };
        assert_eq!(remaining(keep, 0..30, |day| day < 5), [3, 4, 28, 29]);
    }
}
