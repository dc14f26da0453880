//! Decides when to warn that a fetched track will be skipped.

use autoradio_machine::{Catalog, MountName, library::Download};
use autoradio_timetable::local_time;
use jiff::tz::TimeZone;

use super::{air_times::air_times, schedule::LEAD_MS};

/// The shortest notice. Publishers are often only minutes ahead, so it follows the check before the air time.
const NOTICE_MIN_MS: u64 = LEAD_MS - 60_000;
/// The longest notice.
const NOTICE_MAX_MS: u64 = 6 * 3_600_000;
/// If the file is stale already, or its URL fails, the notice is the maximum age divided by this. A daily file thus
/// gets an hour, and an hourly one raises no alarm between two bulletins.
const NOTICE_DIVISOR: u64 = 24;

/// Whether a download's track can play.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// It can play now, and nothing suggests that it will miss an air time.
    Fresh,
    /// It is stale or has no file, and is not due on air soon.
    Stale,
    /// It is due on air soon, and will be skipped unless a new file arrives.
    StaleAtAirTime(StaleAiring),
}

/// An air time at which a track will be stale.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleAiring {
    /// The mounts on which it is due soon.
    pub mounts: Vec<MountName>,
    /// The time and the reason, as a phrase.
    pub cause: String,
}

/// The state of a download's track. It depends only on the catalog and the time, so all nodes agree on it.
#[must_use]
pub fn freshness(catalog: &Catalog, download: &Download, zone: &TimeZone, now_ms: u64) -> Freshness {
    let track = catalog.library.fetched_track(download).map(|(_, track)| track);
    let (expires_ms, error) = (track.map_or(0, |track| download.expires_ms(track)), &download.state.error);
    let is_stale = expires_ms <= now_ms;
    let notice_ms =
        if is_stale || !error.is_empty() { u64::from(download.max_age_s()) * 1_000 / NOTICE_DIVISOR } else { 0 };
    let during = expires_ms.max(now_ms)..now_ms + notice_ms.clamp(NOTICE_MIN_MS, NOTICE_MAX_MS);
    if during.is_empty() {
        return Freshness::Fresh;
    }
    let times = air_times(catalog, download, zone, &during);
    let Some(air_ms) = times.keys().next().copied() else {
        return if is_stale { Freshness::Stale } else { Freshness::Fresh };
    };
    let show = |time_ms, format: &str| local_time(zone, time_ms).strftime(format).to_string();
    let reason = match track {
        Some(track) => format!("its file from {} is too old by then", show(download.published_ms(track), "%F %H:%M")),
        None => "it has no file".into(),
    };
    let check =
        if error.is_empty() { "the URL has no new one".into() } else { format!("the last check failed ({error})") };
    let mut mounts = Vec::from_iter(times.into_values().flatten());
    mounts.sort();
    mounts.dedup();
    let cause = format!("it is due at {}, but {reason}, and {check}", show(air_ms, "%H:%M"));
    Freshness::StaleAtAirTime(StaleAiring { mounts, cause })
}

#[cfg(test)]
mod tests {
    use autoradio_machine::library::DownloadState;

    use super::*;
    use crate::rules::example::{MINUTE_MS, NOON_MS, live, news, station};

    fn at(download: &Download, minutes: u64) -> Freshness {
        freshness(&station(), download, &TimeZone::UTC, NOON_MS + minutes * MINUTE_MS)
    }

    #[test]
    fn hourly_file_raises_no_alarm_before_its_successor_is_overdue() {
        let hourly = Download { max_age_s: Some(1_800), ..news() };
        assert_eq!([at(&hourly, 10), at(&hourly, 55)], [Freshness::Fresh, Freshness::Stale]);
        let cause =
            "it is due at 13:00, but its file from 2027-01-05 11:50 is too old by then, and the URL has no new one";
        assert_eq!(
            at(&hourly, 57),
            Freshness::StaleAtAirTime(StaleAiring { mounts: vec![live()], cause: cause.into() })
        );
        assert_eq!(at(&hourly, 61), Freshness::Stale);
    }

    #[test]
    fn file_that_expires_just_before_its_air_time_is_reported_while_it_is_fresh() {
        assert!(matches!(at(&Download { max_age_s: Some(69 * 60), ..news() }, 57), Freshness::StaleAtAirTime(_)));
        assert_eq!(at(&Download { max_age_s: Some(71 * 60), ..news() }, 57), Freshness::Fresh);
    }

    #[test]
    fn failing_url_matters_only_if_the_file_will_be_stale() {
        let mut failing = Download { max_age_s: None, ..news() };
        failing.state.error = "the server returned HTTP 500".into();
        assert_eq!(at(&failing, 57), Freshness::Fresh);
        failing.state = DownloadState { error: failing.state.error, ..DownloadState::default() };
        let Freshness::StaleAtAirTime(airing) = at(&failing, 5) else { panic!("it has no file") };
        assert!(airing.cause.ends_with("it has no file, and the last check failed (the server returned HTTP 500)"));
    }
}
