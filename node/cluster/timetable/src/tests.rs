mod properties;

use std::ops::Range;

use autoradio_machine::{
    Dj, Mount, Rank, Slot, UniqueId,
    show::{DateChange, Show, Times},
};
use jiff::{Timestamp, tz::TimeZone};

use super::*;

/// Berlin's clocks skip 02:00-03:00 on 2027-03-28, and repeat that hour on 2027-10-31.
fn berlin() -> TimeZone {
    TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap()
}

fn dj(slots: &str) -> Dj {
    let texts: Vec<_> = slots.split(';').map(str::to_owned).collect();
    Dj { slots: Slot::parse_all(&texts).unwrap(), ..Dj::default() }
}

fn ms(utc: &str) -> u64 {
    format!("2027-{utc}Z").parse::<Timestamp>().unwrap().as_millisecond().unsigned_abs()
}

fn with_times<T>(dj: &Dj, read: impl FnOnce(DjTimes<'_>) -> T) -> T {
    let mount = Mount { djs: [("anna".into(), dj.clone())].into(), ..Mount::default() };
    read(DjTimes::of(&mount, "anna").unwrap())
}

fn periods(dj: &Dj, zone: &TimeZone, now_ms: u64) -> Vec<Range<u64>> {
    with_times(dj, |times| times.periods(zone, now_ms))
}

fn access(dj: &Dj, zone: &TimeZone, now_ms: u64) -> Access {
    with_times(dj, |times| times.access(zone, now_ms))
}

#[test]
fn waiting_source_yields_only_at_the_start_of_a_higher_ranking_slot() {
    let start_ms = ms("03-23T19:00");
    for (rank, now_ms, expected) in [
        (Rank::of_source(0, None), start_ms - 1_000, false),
        (Rank::of_source(0, None), start_ms - 100, true),
        (Rank::of_source(0, None), start_ms + 500, true),
        (Rank::of_source(0, None), start_ms + 1_000, false),
        (Rank::of_source(1, None), start_ms, false),
        (Rank::of_source(0, Some(start_ms)), start_ms, false),
    ] {
        assert_eq!(
            with_times(&dj("Tue 20:00-22:00"), |times| times.is_about_to_outrank(rank, &berlin(), now_ms)),
            expected,
            "{rank:?} {now_ms}"
        );
    }
}

#[test]
fn slots_follow_the_local_clock() {
    for (slots, now, from, until) in [
        ("Tue 20:00-22:00", "03-22T00:00", "03-23T19:00", "03-23T21:00"),
        ("Tue 20:00-22:00", "03-23T21:00", "03-30T18:00", "03-30T20:00"),
        ("Sun 23:00-01:00", "01-03T23:30", "01-03T22:00", "01-04T00:00"),
        ("Sun 22:00-24:00;Mon 0:00-2:00;Mon 1:00-1:30", "01-03T23:30", "01-03T21:00", "01-04T01:00"),
        // The skipped hour.
        ("Sun 01:00-04:00", "03-27T12:00", "03-28T00:00", "03-28T02:00"),
        ("Sun 02:30-04:00", "03-27T12:00", "03-28T01:00", "03-28T02:00"),
        ("Sun 01:00-02:30", "03-27T12:00", "03-28T00:00", "03-28T01:00"),
        ("Sun 02:00-03:00", "03-21T12:00", "04-04T00:00", "04-04T01:00"),
        ("Sun 01:00-02:00;Sun 03:00-04:00", "03-27T12:00", "03-28T00:00", "03-28T02:00"),
        // The repeated hour.
        ("Sun 02:00-03:00", "10-30T12:00", "10-31T00:00", "10-31T02:00"),
        ("Sun 01:00-02:30", "10-30T12:00", "10-30T23:00", "10-31T00:30"),
        ("Sun 02:30-04:00", "10-31T01:10", "10-31T00:30", "10-31T03:00"),
    ] {
        assert_eq!(periods(&dj(slots), &berlin(), ms(now))[0], ms(from)..ms(until), "{slots} at {now}");
    }
}

#[test]
fn dj_may_connect_an_hour_early() {
    let open = Access::Open { slot_start_ms: Some(ms("01-05T19:00")) };
    for (now, expected) in [
        ("01-05T17:59", Access::Closed),
        ("01-05T18:00", Access::Early { slot_start_ms: open.slot_start_ms() }),
        ("01-05T19:00", open),
        ("01-05T20:59", open),
        ("01-05T21:00", Access::Closed),
    ] {
        assert_eq!(access(&dj("Tue 20:00-22:00"), &berlin(), ms(now)), expected, "{now}");
    }
}

#[test]
fn dates_limit_the_slots() {
    let (from_ms, until_ms) = (Some(ms("06-01T19:00")), Some(ms("06-08T18:30")));
    let limited = Dj { from_ms, until_ms, ..dj("Tue 20:00-22:00") };
    let expected = [ms("06-01T19:00")..ms("06-01T20:00"), ms("06-08T18:00")..ms("06-08T18:30")];
    assert_eq!(periods(&limited, &berlin(), ms("01-01T00:00")), expected);
    assert_eq!(periods(&limited, &berlin(), ms("06-08T18:30")), []);
    let never = Dj { from_ms: Some(u64::MAX - 1), ..dj("Tue 20:00-22:00") };
    assert_eq!(access(&never, &berlin(), 0), Access::Closed);
}

#[test]
fn dj_without_slots_may_send_only_between_their_dates() {
    let guest = Dj { from_ms: Some(10), until_ms: Some(20), ..Dj::default() };
    let open = Access::Open { slot_start_ms: None };
    let found = [9, 10, 19, 20].map(|now_ms| access(&guest, &berlin(), now_ms));
    assert_eq!(found, [Access::Closed, open, open, Access::Closed]);
}

#[test]
fn slots_that_fill_the_week_never_end() {
    let found = periods(&dj("daily 00:00-24:00"), &berlin(), ms("03-28T01:00"));
    assert_eq!((found.len(), &found[0]), (1, &(0..u64::MAX)));
}

fn show(name: &str, slots: &str, runs: &str, from: &str) -> Show {
    let from = format!("2027-{from}").parse().unwrap();
    let times = Times { slots: dj(slots).slots, runs: runs.parse().unwrap(), from, ..Times::default() };
    Show { id: UniqueId::of_dj_name(name), name: name.into(), times, ..Show::default() }
}

fn change(show: &mut Show, regular_start: &str, change: DateChange) {
    show.times.changes.insert(format!("2027-{regular_start}").parse().unwrap(), change);
}

fn moved(date: &str, slot: &str) -> DateChange {
    DateChange::Moved { date: format!("2027-{date}").parse().unwrap(), slot: dj(slot).slots[0] }
}

/// The timetable in Berlin's local time.
fn listing(shows: &[Show], from: &str, until: &str) -> Vec<String> {
    let mount = Mount { shows: shows.to_vec(), ..Mount::default() };
    let line = |Airtime { broadcast, period }| {
        let [start, end] = [period.start, period.end].map(|ms| local_time(&berlin(), ms));
        format!("{} {}-{}", broadcast.show.name, start.strftime("%m-%d %H:%M"), end.strftime("%H:%M"))
    };
    timetable(&mount, &berlin(), &(ms(from)..ms(until))).into_iter().map(line).collect()
}

#[test]
fn shows_run_in_their_weeks() {
    for (slots, runs, from, expected) in [
        ("Tue 20-22", "weekly", "03-17", "03-23 03-30 04-06 04-13 04-20 04-27"),
        ("Tue 20-22", "every second week", "03-03", "03-09 03-23 04-06 04-20"),
        ("Mon 20-22;Thu 20-22", "every-second-week", "03-31", "04-01 04-12 04-15 04-26 04-29"),
        ("Tue 20-22", "first", "01-01", "03-02 04-06"),
        ("Sun 23:00-01:00", "4th", "01-01", "03-28 04-25"),
        ("Tue 20-22", "fifth", "01-01", "03-30"),
        ("Tue 20-22", "last", "01-01", "03-30 04-27"),
        ("Tue 20-22", "once", "03-10", "03-16"),
    ] {
        let listed = listing(&[show("a", slots, runs, from)], "03-01T12:00", "05-01T00:00");
        assert_eq!(listed.iter().map(|line| &line[2..7]).collect::<Vec<_>>().join(" "), expected, "{runs}");
    }
}

#[test]
fn single_broadcasts_are_cancelled_and_moved() {
    let mut jazz = show("jazz", "Tue 20-22", "weekly", "01-01");
    jazz.times.until = "2027-01-26".parse().ok();
    change(&mut jazz, "01-12T20:00", DateChange::Cancelled);
    change(&mut jazz, "01-19T20:00", moved("02-20", "Sat 23:00-02:00"));
    // No broadcast starts at this time.
    change(&mut jazz, "01-20T20:00", moved("01-21", "Thu 10:00-11:00"));
    let expected = ["jazz 01-05 20:00-22:00", "jazz 01-26 20:00-22:00", "jazz 02-20 23:00-02:00"];
    assert_eq!(listing(&[jazz.clone()], "01-01T00:00", "03-01T00:00"), expected);
    assert_eq!(listing(&[jazz.clone()], "02-21T00:00", "02-21T00:01"), expected[2..]);
    assert!(all_broadcasts(&jazz, &berlin(), &(ms("01-12T00:00")..ms("01-13T00:00")))[0].is_cancelled());
}

#[test]
fn rarer_show_wins_and_then_the_later_one() {
    let shows = [
        show("day", "Tue 08:00-23:00", "weekly", "01-01"),
        show("news", "Tue 12:00-12:05", "weekly", "01-01"),
        show("jazz", "Tue 20:00-22:00", "weekly", "01-01"),
        show("gala", "Tue 19:00-21:00", "once", "01-05"),
    ];
    let expected = [
        "day 01-05 08:00-12:00",
        "news 01-05 12:00-12:05",
        "day 01-05 12:05-19:00",
        "gala 01-05 19:00-21:00",
        "jazz 01-05 21:00-22:00",
        "day 01-05 22:00-23:00",
    ];
    assert_eq!(listing(&shows, "01-05T00:00", "01-06T00:00"), expected);
    assert_eq!(listing(&shows, "01-05T15:00", "01-05T15:01"), expected[2..3]);
    let mount = Mount { shows: shows.to_vec(), ..Mount::default() };
    let zone = berlin();
    let found = OverlapFinder::new(&mount, &zone).of_show(shows[2].id, ms("01-01T00:00"));
    let mut found: Vec<_> = found.iter().map(|it| (&*it.winner.show.name, &*it.loser.show.name)).collect();
    found.sort_unstable();
    assert_eq!(found, [("gala", "jazz"), ("jazz", "day")]);
}

#[test]
fn consecutive_shows_stay_consecutive_when_the_clocks_change() {
    let shows = [("a", "Sun 01:00-02:00"), ("b", "Sun 02:00-03:00"), ("c", "Sun 03:00-04:00")];
    let mount =
        Mount { shows: shows.map(|(name, slot)| show(name, slot, "weekly", "01-01")).into(), ..Mount::default() };
    let hours = |from, until| -> Vec<_> {
        let airtimes = timetable(&mount, &berlin(), &(ms(from)..ms(until)));
        assert!(airtimes.windows(2).all(|pair| pair[0].period.end == pair[1].period.start));
        airtimes.iter().map(|it| (&*it.broadcast.show.name, (it.period.end - it.period.start) / 3_600_000)).collect()
    };
    assert_eq!(hours("03-27T00:00", "03-29T00:00"), [("a", 1), ("c", 1)]);
    assert_eq!(hours("10-30T00:00", "11-01T00:00"), [("a", 1), ("b", 2), ("c", 1)]);
}

#[test]
fn dj_may_send_during_their_slots_and_airtimes() {
    let jazz = Show { djs: vec!["anna".into()], ..show("jazz", "Tue 20:00-22:00", "last", "02-01") };
    let shows = vec![jazz, show("gala", "Tue 21:00-23:00", "once", "02-23")];
    let mut mount = Mount { shows, djs: [("anna".into(), Dj::default())].into(), ..Mount::default() };
    let anna = DjTimes::of(&mount, "anna").unwrap();
    assert_eq!(anna.periods(&berlin(), ms("01-01T00:00"))[0], ms("02-23T19:00")..ms("02-23T20:00"));
    let found = ["17:59", "18:00", "19:00", "20:00"].map(|time| anna.access(&berlin(), ms(&format!("02-23T{time}"))));
    let open = Access::Open { slot_start_ms: Some(ms("02-23T19:00")) };
    assert_eq!(found, [Access::Closed, Access::Early { slot_start_ms: open.slot_start_ms() }, open, Access::Closed]);
    mount.djs.insert("anna".into(), dj("Tue 18:00-20:00"));
    let anna = DjTimes::of(&mount, "anna").unwrap();
    assert_eq!(anna.periods(&berlin(), ms("02-23T00:00"))[0], ms("02-23T17:00")..ms("02-23T20:00"));
}
