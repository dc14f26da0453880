//! Seeded properties of generated schedules, around the changes of the clocks.

use autoradio_machine::library::{InsertRule, Playlist};
use autoradio_text::duration::{DAY_MS, MINUTE_MS};
use proptest::{
    collection::{btree_set, vec},
    prelude::*,
    sample::select,
    test_runner::RngSeed,
};

use super::*;

/// A zone, and four days around a change of its clocks. Santiago's change at midnight, and Lord Howe's by half an hour.
fn days() -> impl Strategy<Value = (TimeZone, Range<u64>)> {
    let zones = vec![
        "CET-1CEST,M3.5.0,M10.5.0/3",
        "<-04>4<-03>,M9.1.6/24,M4.1.6/24",
        "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0",
        "EST5EDT,M3.2.0,M11.1.0",
    ];
    (select(zones), 0..2_usize, DAY_MS..2 * DAY_MS).prop_map(|(zone, nth, before_ms)| {
        let zone = TimeZone::posix(zone).unwrap();
        let change = zone.following("2027-01-01T00:00Z".parse().unwrap()).nth(nth).unwrap().timestamp();
        let start_ms = change.as_millisecond().unsigned_abs() - before_ms;
        (zone, start_ms..start_ms + 4 * DAY_MS)
    })
}

fn slot() -> impl Strategy<Value = String> {
    (select(vec!["daily", "Sun", "Sat-Mon"]), 0..1_440, 1..1_440).prop_map(|(days, start, length)| {
        let end = (start + length) % 1_440;
        format!("{days} {:02}:{:02}-{:02}:{:02}", start / 60, start % 60, end / 60, end % 60)
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, rng_seed: RngSeed::Fixed(110), ..ProptestConfig::default() })]

    #[test]
    fn each_moment_of_a_broadcast_has_one_show_however_it_is_asked_for(
        (zone, during) in days(),
        slots in vec(slot(), 1..6),
        offsets_ms in vec(0..4 * DAY_MS, 20),
    ) {
        let shows = slots.iter().enumerate().map(|(at, slot)| show(&at.to_string(), slot, "weekly", "01-01")).collect();
        let mount = Mount { shows, ..Mount::default() };
        let airtimes = timetable(&mount, &zone, &during);
        prop_assert!(airtimes.windows(2).all(|two| two[0].period.end <= two[1].period.start));
        for time_ms in offsets_ms.into_iter().map(|ms| during.start + ms) {
            let listed = airtimes.iter().find(|airtime| airtime.period.contains(&time_ms));
            let is_scheduled = mount.shows.iter().any(|show| !broadcasts(show, &zone, &(time_ms..time_ms + 1)).is_empty());
            prop_assert_eq!(listed.is_some(), is_scheduled);
            prop_assert_eq!(listed.cloned(), on_air(&mount, &zone, time_ms));
        }
    }

    #[test]
    fn dayparts_that_end_on_the_hour_or_at_59_leave_no_gap(
        (zone, during) in days(),
        hours in btree_set(0..24, 2..6),
        ends_at_59 in any::<bool>(),
    ) {
        let ends = hours.iter().cycle().skip(1);
        let dayparts = hours.iter().zip(ends).map(|(start, end)| match ends_at_59 {
            true => format!("daily {start:02}:00-{:02}:59", (end + 23) % 24),
            false => format!("daily {start:02}:00-{end:02}:00"),
        });
        let playlist = Playlist { slots: Slot::parse_all(&Vec::from_iter(dayparts)).unwrap(), ..Playlist::default() };
        let periods = due_periods(&playlist, &zone, &during);
        prop_assert!(periods.windows(2).all(|two| two[0].end == two[1].start));
        prop_assert!(periods[0].start <= during.start && periods[periods.len() - 1].end >= during.end);
    }

    #[test]
    fn airings_do_not_depend_on_the_period_that_is_asked_for(
        (zone, during) in days(),
        slots in vec(slot(), 0..3),
        interval_min in 1..400_u32,
        split_ms in 0..4 * DAY_MS,
    ) {
        let insert = Some(InsertRule::EveryMs(interval_min * 60_000));
        let playlist = Playlist { insert, slots: Slot::parse_all(&slots).unwrap(), ..Playlist::default() };
        let split_ms = during.start + split_ms;
        let parts = [during.start..split_ms, split_ms..during.end].map(|part| airings(&playlist, &zone, &part));
        prop_assert_eq!(parts.concat(), airings(&playlist, &zone, &during));
    }

    #[test]
    fn interval_that_divides_the_day_keeps_to_the_clock(
        (zone, during) in days(),
        interval_min in select(vec![10, 30, 40, 45, 90, 120, 180, 240, 360, 720]),
    ) {
        let playlist = Playlist { insert: Some(InsertRule::EveryMs(interval_min * 60_000)), ..Playlist::default() };
        let times = airings(&playlist, &zone, &during);
        let minute = |ms: &u64| local_time(&zone, *ms).time().duration_since(jiff::civil::Time::MIN).as_mins();
        // A time that the clocks skip airs when they jump.
        prop_assert!(times.iter().filter(|ms| minute(ms) % i64::from(interval_min) != 0).count() <= 1);
        prop_assert!(times.windows(2).all(|two| two[1] - two[0] <= u64::from(interval_min + 60) * MINUTE_MS));
    }
}
