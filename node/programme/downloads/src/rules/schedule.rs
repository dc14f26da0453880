//! Decides when a download is checked.

use autoradio_machine::library::Download;
use autoradio_timetable::daily_times;
use jiff::tz::TimeZone;

/// A download is checked this long before each air time. That leaves time to measure, copy and encode the file.
pub(crate) const LEAD_MS: u64 = 300_000;
/// The first and the longest delay after a failure.
const RETRY_MS: (u64, u64) = (60_000, 900_000);
const DAY_MS: u64 = 86_400_000;

/// The past checks of one download.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timer {
    /// The time of the first check, until it has begun.
    first_ms: Option<u64>,
    began_ms: u64,
    ended_ms: u64,
    /// The number of checks that have failed in a row.
    failures: u32,
}

impl Timer {
    pub(crate) fn new(first_ms: u64) -> Self {
        Self { first_ms: Some(first_ms), began_ms: 0, ended_ms: 0, failures: 0 }
    }

    pub(crate) fn begin(&mut self, now_ms: u64) {
        self.first_ms = None;
        self.began_ms = now_ms;
    }

    pub(crate) fn end(&mut self, has_succeeded: bool, now_ms: u64) {
        self.ended_ms = now_ms;
        self.failures = if has_succeeded { 0 } else { self.failures.saturating_add(1) };
    }

    /// `soon` has the air times of the next [`LEAD_MS`]. `expires_ms` is 0 if there is no file.
    pub(crate) fn is_due(
        &self,
        download: &Download,
        soon: &[u64],
        expires_ms: u64,
        zone: &TimeZone,
        now_ms: u64,
    ) -> bool {
        if let Some(first_ms) = self.first_ms {
            return now_ms >= first_ms;
        }
        // After the clock has been set back, the differences count as waits.
        let (since_start_ms, since_end_ms) = (now_ms.abs_diff(self.began_ms), now_ms.abs_diff(self.ended_ms));
        let retry_ms = self.failures.checked_sub(1).map(|count| (RETRY_MS.0 << count.min(10)).min(RETRY_MS.1));
        let passed = (self.began_ms + 1).max(now_ms.saturating_sub(DAY_MS))..now_ms + 1;
        download.interval_s().is_some_and(|every_s| since_start_ms >= u64::from(every_s) * 1_000)
            || retry_ms.is_some_and(|retry_ms| since_end_ms >= retry_ms)
            || soon.iter().any(|air_ms| self.began_ms + LEAD_MS < *air_ms)
            || (soon.iter().any(|air_ms| expires_ms <= *air_ms) && since_start_ms >= RETRY_MS.0)
            || (!download.at.is_empty() && !passed.is_empty() && !daily_times(zone, &download.at, &passed).is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::example::{MINUTE_MS, NOON_MS, news};

    /// The checks of the 70 minutes from noon, in minutes. The track is due on air at 13:00.
    fn checks(download: &Download, expires_ms: u64, has_succeeded: bool) -> Vec<u64> {
        let (mut timer, mut checks, air_ms) = (Timer::new(NOON_MS), Vec::new(), NOON_MS + 60 * MINUTE_MS);
        for now_ms in (NOON_MS..NOON_MS + 70 * MINUTE_MS).step_by(5_000) {
            let soon = Vec::from_iter((now_ms..=now_ms + LEAD_MS).contains(&air_ms).then_some(air_ms));
            if timer.is_due(download, &soon, expires_ms, &TimeZone::UTC, now_ms) {
                timer.begin(now_ms);
                timer.end(has_succeeded, now_ms);
                checks.push((now_ms - NOON_MS) / MINUTE_MS);
            }
        }
        checks
    }

    fn at_times() -> Download {
        Download { at: vec!["12:20".parse().unwrap()], ..news() }
    }

    #[test]
    fn url_is_checked_on_its_schedule_and_before_the_air_time() {
        assert_eq!(checks(&news(), u64::MAX, true), [0, 15, 30, 45, 55]);
        assert_eq!(checks(&at_times(), u64::MAX, true), [0, 20, 55]);
        assert_eq!(checks(&Download { every_s: Some(1_800), ..at_times() }, u64::MAX, true), [0, 20, 50, 55]);
    }

    #[test]
    fn late_bulletin_is_looked_for_each_minute_until_its_air_time() {
        assert_eq!(checks(&at_times(), NOON_MS + 59 * MINUTE_MS, true), [0, 20, 55, 56, 57, 58, 59, 60]);
    }

    #[test]
    fn failed_check_is_repeated_less_and_less_often() {
        assert_eq!(checks(&at_times(), u64::MAX, false), [0, 1, 3, 7, 15, 20, 35, 50, 55]);
    }
}
