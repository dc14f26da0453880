//! Compares previews with what plays, and checks the problems that they name.

use autoradio_proto::admin::{ProgrammeEntry, ProgrammeProblem};
use autoradio_timetable::{airings, day_ms};

use super::{
    shows::{part, with_file},
    *,
};
use crate::rules::agenda::Part;

impl Station {
    pub(super) fn preview(&self, day: &std::ops::Range<u64>) -> (Vec<ProgrammeEntry>, Vec<ProgrammeProblem>) {
        self.with_inputs(|inputs| preview(&self.programme, inputs, self.situation(), day, &|| false))
    }
}

/// A station with every kind of programming. It starts on the Thursday before the clocks go back.
fn full_station() -> Station {
    let mut station = Station::new("/a.mp3");
    station.zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
    station.start_ms = day_ms(&station.zone, "2027-10-28".parse().unwrap()).start - 600_000;
    for id in 0..180 {
        station.add(["hits", "oldies", "night"][id as usize % 3], id..id + 1, 70, 150_000 + id * 7_919 % 120_000);
    }
    for (id, name, seconds) in [(200, "ids", 6), (202, "news", 150), (204, "ads", 30), (206, "sale", 20)] {
        station.add(name, id..id + 2, 1, seconds * 1_000);
    }
    let with_segues = |playlist: Playlist| Playlist { crossfade_ms: None, ..playlist };
    station.define("hits", shuffled(1));
    station.define("oldies", shuffled(2));
    station.define("ids", with_segues(insert(InsertRule::InClocks)));
    station.define("ads", Playlist::default());
    let sale = InsertRule::AtTimes(["02:30", "12:14:50"].map(|time| time.parse().unwrap()).into());
    station
        .with("day:2", Playlist { slots: slots("daily 06:00-23:00"), restart: true, ..clock("ids,hits,oldies,hits") })
        .with("night", Playlist { slots: slots("daily 21:00-06:00"), ..shuffled(3) })
        .with("news", with_segues(on_time(&[0])))
        .with("break", Playlist { insert: Some(InsertRule::AtMinutes(vec![12, 56])), ..clock("ads,ads") })
        .with("sale", Playlist { on_time: true, last_date: "2027-11-01".parse().ok(), ..with_segues(insert(sale)) })
}

#[test]
fn week_equals_its_preview_and_every_spot_airs_as_ordered() {
    let mut station = full_station();
    station.play(60, 20);
    let first: jiff::civil::Date = "2027-10-28".parse().unwrap();
    let days = Vec::from_iter((0..7).map(|day| day_ms(&station.zone, autoradio_timetable::add_days(first, day))));
    let previews = Vec::from_iter(days.iter().map(|day| station.preview(day)));
    station.play(7 * 86_400 + 3 * 3_600, 45);
    let start_ms = |entry: &Entry| station.programme.time_ms(entry.start).unwrap();
    for (day, (entries, problems)) in days.iter().zip(previews) {
        let played = station.played.iter().filter(|entry| day.contains(&start_ms(entry)));
        let played = Vec::from_iter(played.map(|entry| (start_ms(entry), entry.track.to_string())));
        let planned = entries.into_iter().filter(|entry| day.contains(&entry.start_ms));
        assert_eq!(Vec::from_iter(planned.map(|entry| (entry.start_ms, entry.track))), played);
        assert!(
            played.len() > 400 && problems.iter().all(|it| ["relaxed", "late"].contains(&&*it.kind)),
            "{problems:?}"
        );
    }
    let week = days[0].start..days[6].end;
    for (name, count, late_ms) in [("news", 169, 1_000), ("sale", 10, 1_000), ("break", 338, 15 * 60_000)] {
        let name = name.parse().unwrap();
        let own = station.played.iter().filter(|it| it.clock.as_ref().or(it.playlist.as_ref()) == Some(&name));
        let own = Vec::from_iter(own.filter(|entry| week.contains(&entry.due_ms.unwrap())));
        let (playlist, steps) =
            (&station.library.playlists[&name], station.library.playlists[&name].clock.len().max(1));
        let ordered = airings(playlist, &station.zone, &week);
        assert_eq!(ordered.len(), count);
        assert!(own.iter().map(|it| it.due_ms.unwrap()).eq(ordered.iter().flat_map(|ms| vec![*ms; steps])), "{name}");
        let is_right =
            |it: &&Entry| start_ms(it).abs_diff(it.due_ms.unwrap()) < late_ms && it.placement.full_length.is_none();
        assert!(own.iter().all(is_right), "{name}");
    }
}

#[test]
fn problems_are_named_with_their_times() {
    let mut station = Station::songs(3, 3, 200_000, Playlist { slots: slots("Mon 04:00-05:30"), ..shuffled(1) });
    station.add("news", 20..21, 1, 10_000);
    station.add("old", 21..22, 1, 10_000);
    Arc::make_mut(station.library.tracks.get_mut(&TrackId(21)).unwrap()).expires_ms = Some(START_MS);
    let mut station = station.with("news", on_time(&[0])).with("old", on_time(&[10]));
    station = station.with("morning", Playlist { slots: slots("Mon 06:00-07:00"), ..plain() });
    let live = Part { name: "Breakfast".into(), has_source: true, ..part(5_000..6_000) };
    station.agenda.parts = vec![live, Part { name: "Talk".into(), ..with_file(part(8_500..9_900), 1_400) }];
    station.play(10, 10);
    let (entries, problems) = station.preview(&(START_MS..START_MS + 3 * HOUR_MS));
    let find = |text: &str| {
        let problem = problems.iter().find(|it| it.message.contains(text)).unwrap_or_else(|| panic!("{problems:#?}"));
        (problem.kind.as_str(), (problem.time_ms - START_MS) / 60_000)
    };
    assert_eq!(find("news cannot air, because the show \"Breakfast\" is live"), ("missed", 90));
    assert_eq!(find("news cannot air, because the show \"Talk\" plays a file"), ("missed", 150));
    assert_eq!(find("old cannot air, because it has no track"), ("missed", 40));
    assert_eq!(find("morning has no tracks"), ("empty", 90));
    assert_eq!([find("is stale").0, find("others fill in").0, find("repeats a track").0], ["stale", "gap", "relaxed"]);
    let at = entries.iter().position(|entry| entry.kind == "live").unwrap();
    assert_eq!(entries[at - 1].start_ms + entries[at - 1].length_ms, START_MS + 5_000_000);
    assert!(entries[at + 1].start_ms.abs_diff(START_MS + 6_000_000) < 100);
}

#[test]
fn preview_expects_a_fresh_bulletin_to_be_renewed_and_starts_while_a_dj_is_on_air() {
    let mut station = Station::songs(9, 9, 200_000, plain());
    station.add("news", 20..21, 1, 10_000);
    Arc::make_mut(station.library.tracks.get_mut(&TrackId(20)).unwrap()).expires_ms = Some(START_MS + 600_000);
    let station = station.with("news", on_time(&[0]));
    let (off_air, day) = (Situation { is_on_air: false, ..station.situation() }, START_MS..START_MS + 5 * HOUR_MS);
    let (entries, problems) =
        station.with_inputs(|inputs| preview(&station.programme, inputs, off_air, &day, &|| false));
    assert_eq!((entries.iter().filter(|entry| entry.kind == "insert").count(), problems), (5, Vec::new()));
}
