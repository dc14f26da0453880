//! Time zones and daylight saving. The zones are POSIX rules, so the tests do not depend on the package tzdata.

use super::*;

const BERLIN: &str = "CET-1CEST,M3.5.0,M10.5.0/3";
/// Changes its clocks at midnight.
const SANTIAGO: &str = "<-04>4<-03>,M9.1.6/24,M4.1.6/24";
/// Changes its clocks by half an hour.
const LORD_HOWE: &str = "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0";
const KATHMANDU: &str = "<+0545>-5:45";

fn zone(rule: &str) -> TimeZone {
    TimeZone::posix(rule).unwrap()
}

/// The statistics of one local day, with one listener who listens all year.
fn one_day(rule: &str, date: &str, by: By) -> Stats {
    let node = Node::with([listen(1, time("2026-01-01T00:00Z"), 365 * DAY)]);
    let (from_ms, until_ms) = day_range(date.parse().unwrap(), &zone(rule)).unwrap();
    node.reader.stats(&range(from_ms, until_ms), by, &zone(rule)).unwrap()
}

#[test]
fn days_have_their_local_length() {
    for (rule, date, minutes) in [
        (BERLIN, "2026-03-29", 23 * 60),
        (BERLIN, "2026-10-25", 25 * 60),
        (SANTIAGO, "2026-04-04", 25 * 60),
        (SANTIAGO, "2026-09-05", 24 * 60),
        (SANTIAGO, "2026-09-06", 23 * 60),
        (LORD_HOWE, "2026-04-05", 24 * 60 + 30),
        (LORD_HOWE, "2026-10-04", 23 * 60 + 30),
        (KATHMANDU, "2026-06-01", 24 * 60),
    ] {
        assert_eq!(listened(&one_day(rule, date, By::Day)), [(date, minutes * MINUTE)]);
        let hours = one_day(rule, date, By::Hour);
        assert_eq!(hours.rows.len(), (minutes as usize).div_ceil(60), "{date}");
        assert_eq!(listened_ms(&hours.total), minutes * MINUTE);
        assert!(hours.rows.iter().all(|row| row.key.starts_with(date) && row.figures.average == 1.0), "{hours:?}");
    }
}

#[test]
fn repeated_hour_has_two_rows_and_skipped_hour_has_none() {
    let autumn = one_day(BERLIN, "2026-10-25", By::Hour);
    assert_eq!(listened(&autumn)[2..4], [("2026-10-25T02:00+02:00", HOUR), ("2026-10-25T02:00+01:00", HOUR)]);
    let spring = one_day(BERLIN, "2026-03-29", By::Hour);
    assert_eq!(listened(&spring)[1..3], [("2026-03-29T01:00+01:00", HOUR), ("2026-03-29T03:00+02:00", HOUR)]);
}

#[test]
fn minutes_have_local_labels() {
    let node = Node::with([listen(1, T0 + 30 * SECOND, MINUTE)]);
    let stats = node.reader.stats(&range(T0, T0 + 2 * MINUTE), By::Minute, &zone(KATHMANDU)).unwrap();
    assert_eq!(listened(&stats), [("2026-12-01T05:45+05:45", 30 * SECOND), ("2026-12-01T05:46+05:45", 30 * SECOND)]);
    assert!(node.reader.stats(&range(T0, T0 + 7 * DAY), By::Minute, &UTC).is_err());
}

#[test]
fn months_begin_at_local_midnight() {
    let berlin = zone(BERLIN);
    assert_eq!(month_range(2026, 10, &berlin).unwrap(), (time("2026-09-30T22:00Z"), time("2026-10-31T23:00Z")));
    assert!(month_range(2026, 13, &berlin).is_err());
    let node = Node::with([listen(1, time("2026-12-31T22:30Z"), 2 * HOUR)]);
    let stats = node.reader.stats(&range(T0, T0 + 40 * DAY), By::Month, &berlin).unwrap();
    assert_eq!(listened(&stats), [("2026-12", 30 * MINUTE), ("2027-01", 90 * MINUTE)]);
}

#[test]
fn change_of_zone_recomputes_cached_days() {
    let (mut node, berlin) = (Node::with([listen(1, T0 + 22 * HOUR, 2 * HOUR)]), zone(BERLIN));
    node.maintain(&KEEP_ALL, &UTC, T0 + 3 * DAY);
    for _ in ["before maintenance", "after maintenance"] {
        let stats = node.reader.stats(&range(T0 - HOUR, T0 + 47 * HOUR), By::Day, &berlin).unwrap();
        assert_eq!(listened(&stats), [("2026-12-01", HOUR), ("2026-12-02", HOUR)]);
        node.maintain(&KEEP_ALL, &berlin, T0 + 3 * DAY);
    }
}

#[test]
fn change_of_zone_neither_loses_nor_repeats_time_next_to_sealed_days() {
    for rule in ["<+13>-13", "<-11>11", KATHMANDU] {
        let mut node = Node::with([listen(1, T0, 6 * DAY), listen(2, T0 + 47 * HOUR, 2 * HOUR)]);
        node.maintain(&keep_days(5), &UTC, T0 + 7 * DAY);
        assert_eq!(node.reader.sealed_days().unwrap().len(), 2);
        for days in [5, 3, 1] {
            node.maintain(&keep_days(days), &zone(rule), T0 + 7 * DAY);
            let stats = node.reader.stats(&range(T0 - DAY, T0 + 7 * DAY), By::Day, &zone(rule)).unwrap();
            assert_eq!((listened_ms(&stats.total), stats.total.sessions), (6 * DAY + 2 * HOUR, 2), "{rule}");
            assert!(stats.rows.is_sorted_by(|a, b| a.key < b.key), "{:?}", listened(&stats));
        }
    }
}
