//! Plans dayparts, selections and clocks.

use autoradio_machine::library::Selection;

use super::*;

/// Has the songs 0 to 8 all day, and 10 to 18 in the folder `early`. Each lasts 100 s.
fn station(early: Playlist) -> Station {
    let mut station = Station::songs(9, 9, 100_000, plain());
    station.add("early", 10..19, 9, 100_000);
    station.with("early", early)
}

#[test]
fn due_playlists_mix_and_an_exclusive_one_plays_alone() {
    for (exclusive, expected) in [(false, [0, 1, 2, 10, 3, 11, 4, 5]), (true, [0, 1, 10, 11, 12, 13, 2, 3])] {
        let mut station = station(Playlist { slots: slots("Mon 04:33-04:39"), exclusive, ..plain() });
        station.play(790, 10);
        assert_eq!(station.order(), expected);
    }
}

#[test]
fn daypart_starts_from_the_top_only_if_it_restarts() {
    for (restart, first) in [(false, 12), (true, 10)] {
        let slots = [slots("Mon 04:30-04:33"), slots("Mon 04:36-04:39")].concat();
        let mut station = station(Playlist { slots, restart, exclusive: true, ..plain() });
        station.play(590, 10);
        assert_eq!(station.order(), [10, 11, 0, 1, first, first + 1]);
    }
}

#[test]
fn gap_between_dayparts_has_music_but_none_that_is_out_of_date() {
    let mut station = station(Playlist { first_date: "1970-12-01".parse().ok(), ..plain() });
    station.define("songs", Playlist { slots: slots("Mon 04:30-04:32"), ..plain() });
    station.play(490, 10);
    assert_eq!(station.order(), [0, 1, 2, 3, 4]);
}

#[test]
fn gap_has_the_music_of_its_own_day() {
    for (own, expected) in [("Mon 12:00-18:00", 0), ("Tue-Sat 12:00-18:00", 0), ("Tue 12:00-18:00", 1)] {
        let mut station = station(Playlist { slots: slots("Sun 06:00-02:00"), ..plain() });
        station.define("songs", Playlist { slots: slots(own), ..plain() });
        station.play(190, 10);
        assert_eq!(station.order().iter().filter(|id| **id >= 10).count(), expected, "{own}");
    }
}

#[test]
fn recorded_programme_plays_once_in_its_time() {
    let hour = Playlist { slots: slots("daily 05:00-06:00"), exclusive: true, ..plain() };
    for (minutes, expected) in [
        (&[55][..], &[10, 10][..]),
        (&[20], &[10, 10]),
        (&[50, 50, 50], &[10, 11]),
        (&[19, 19, 19], &[10, 11, 12, 10, 11, 12]),
        (&[1, 45, 1], &[10, 11, 12, 10, 11, 12]),
    ] {
        let mut station = Station::songs(9, 9, 200_000, plain());
        (10..).zip(minutes).for_each(|(id, minutes)| station.add("talk", id..id + 1, 1, minutes * 60_000));
        let mut station = station.with("talk", hour.clone());
        station.play(26 * 3_600, 50);
        assert_eq!(Vec::from_iter(station.starts_of(10).into_iter().map(|(_, id)| id)), expected, "{minutes:?}");
    }
}

#[test]
fn programme_in_parts_begins_with_its_first_part_even_if_the_last_was_left_out() {
    let mut station = Station::songs(9, 9, 600_000, plain());
    station.add("talk", 10..11, 1, 59 * 60_000 + 30_000);
    station.add("talk", 11..12, 1, 20_000);
    let mut station = station.with("talk", Playlist { slots: slots("daily 05:05-06:05"), exclusive: true, ..plain() });
    station.play(27 * 3_600, 50);
    assert_eq!(Vec::from_iter(station.starts_of(10).into_iter().map(|(_, id)| id)), [10, 10]);
}

#[test]
fn recorded_programme_in_a_clock_plays_once_too() {
    let mut station = Station::songs(9, 9, 200_000, plain());
    station.add("talk", 10..11, 1, 20 * 60_000);
    station.define("talk", plain());
    station.define("hour", Playlist { slots: slots("daily 05:00-06:00"), exclusive: true, ..clock("talk") });
    station.mount.playlist.push("hour".parse().unwrap());
    station.play(26 * 3_600, 50);
    assert_eq!(station.starts_of(10).len(), 2);
}

#[test]
fn music_fills_a_show_after_its_programme_and_a_lone_programme_loops() {
    let mut station = Station::songs(9, 9, 200_000, plain());
    station.add("talk", 10..11, 1, 900_000);
    station.define("talk", plain());
    station.agenda.parts = vec![agenda::Part { playlist: "talk".parse().ok(), ..shows::part(100..1_500) }];
    station.play(1_450, 10);
    assert_eq!(station.order(), [0, 10, 1, 2, 3]);
    let mut lone = Station::songs(1, 1, 900_000, Playlist { slots: slots("Mon 04:00-06:00"), ..plain() });
    lone.play(2_000, 50);
    assert_eq!(lone.order(), [0, 0, 0]);
}

#[test]
fn edit_applies_at_the_next_song_and_keeps_the_rotation() {
    let mut station = station(Playlist { slots: slots("Tue 10:00-11:00"), ..plain() });
    station.play(250, 10);
    station.define("early", Playlist { slots: slots("Mon 04:00-04:37"), exclusive: true, ..plain() });
    station.play(340, 10);
    assert_eq!(station.order(), [0, 1, 2, 10, 11, 3]);
}

#[test]
fn music_that_waits_for_a_dj_is_that_of_the_daypart_in_which_it_returns() {
    let mut station = station(Playlist { slots: slots("Mon 06:00-09:00"), exclusive: true, ..plain() });
    station.play(50, 10);
    for (hours, first) in [(1, 1), (2, 10), (5, 1)] {
        station
            .plan_with(|it| (it.is_on_air, it.is_interrupted, it.due_ms) = (false, true, START_MS + hours * HOUR_MS));
        assert_eq!(station.programme.entries[0].track.0, first);
    }
}

#[test]
fn selection_follows_the_library_and_the_time() {
    let selection = Selection { years: "1980s".parse().ok(), newer_than_s: Some(7_200), ..Selection::default() };
    let mut station = Station::songs(4, 4, 1_000_000, Playlist { selection, ..plain() });
    for (id, year, age_h) in [(0, 1984, 1), (1, 1991, 0), (2, 1989, 0), (3, 1980, 3)] {
        let track = Arc::make_mut(station.library.tracks.get_mut(&TrackId(id)).unwrap());
        (track.tags.year, track.added_ms) = (Some(year), START_MS - age_h * HOUR_MS);
    }
    station.play(6_500, 50);
    assert_eq!(station.order(), [0, 2, 0, 2, 2, 2, 2]);
}

#[test]
fn whole_library_leaves_out_fetched_tracks_and_inserts_even_those_that_no_longer_air() {
    let mut station = Station::songs(2, 2, 100_000, Playlist { folders: vec![String::new()], ..shuffled(1) });
    station.add("ads", 20..21, 1, 10_000);
    station.add("bumpers", 21..22, 1, 10_000);
    station.define("ads", Playlist { last_date: "1970-01-01".parse().ok(), ..insert(InsertRule::AtMinute(5)) });
    station.add("fetched", 22..23, 1, 10_000);
    Arc::make_mut(station.library.tracks.get_mut(&TrackId(22)).unwrap()).expires_ms = Some(u64::MAX);
    station.define("bumpers", plain());
    station.define("break", Playlist { insert: Some(InsertRule::InClocks), ..clock("bumpers") });
    station.define("careless", Playlist { folders: vec![String::new()], ..insert(InsertRule::EverySongs(4)) });
    station.play(1_000, 10);
    assert_eq!(BTreeSet::from_iter(station.order()), BTreeSet::from([0, 1]));
}

#[test]
fn clock_plays_its_steps_in_turn_and_passes_over_the_empty_ones() {
    let mut station = Station::new("/a.mp3");
    for (name, ids) in [("hits", 0..9), ("oldies", 10..19), ("night", 30..39)] {
        station.add(name, ids, 9, 100_000);
        station.define(name, plain());
    }
    station.add("ids", 20..22, 1, 5_000);
    station.define("ids", insert(InsertRule::InClocks));
    station.define("night", Playlist { slots: slots("daily 00:00-02:00"), ..plain() });
    station.define("empty", plain());
    let mut station = station.with("hour", clock("ids,hits,empty,oldies,night,deleted,hour,hits"));
    station.play(600, 5);
    assert_eq!(station.order(), [20, 0, 10, 1, 21, 2, 11, 3]);
    let names = |entry: &Entry| format!("{} {}", entry.clock.as_ref().unwrap(), entry.playlist.as_ref().unwrap());
    assert_eq!([0, 2].map(|at| names(&station.played[at])), ["hour ids", "hour oldies"]);
    assert_eq!([0, 2].map(|at| station.played[at].kind()), ["insert", "rotation"]);
}

#[test]
fn impossible_repeat_rules_never_cause_silence_in_a_clock() {
    let mut station = Station::new("/a.mp3");
    station.add("hits", 0..3, 1, 100_000);
    station.define("hits", Playlist { repeat_artist_ms: 24 * 3_600_000, us_limits: true, ..shuffled(1) });
    let mut station = station.with("hour", clock("hits,hits"));
    station.play(3_000, 10);
    assert!(closest(station.order()) > 1 && !station.programme.warnings(station.position).is_empty());
}

#[test]
fn inserts_that_the_mount_does_not_play_never_take_all_its_music() {
    let mut station = Station::songs(3, 3, 100_000, Playlist { folders: vec![String::new()], ..plain() });
    station.define("greedy", Playlist { folders: vec!["songs".into()], ..insert(InsertRule::EverySongs(4)) });
    station.play(250, 10);
    assert_eq!(station.order(), [0, 1, 2]);
}

#[test]
fn selection_that_matches_only_a_spot_does_not_loop_it() {
    let selection = Selection { genres: vec!["Christmas".into()], ..Selection::default() };
    let mut station = station(Playlist { folders: vec![String::new()], selection, exclusive: true, ..plain() });
    station.add("ads", 20..21, 1, 10_000);
    Arc::make_mut(station.library.tracks.get_mut(&TrackId(20)).unwrap()).tags.genre = "Christmas".into();
    station.define("ads", insert(InsertRule::InClocks));
    station.play(250, 10);
    assert_eq!(station.order(), [0, 1, 2]);
}

#[test]
fn only_a_change_that_concerns_the_mount_outdates_its_plan() {
    let mut station = Station::songs(50, 50, 100_000, plain());
    station.play(10, 10);
    let is_outdated_by = |edit: &dyn Fn(&mut Library)| {
        let (old, mut new) = (&station.library, station.library.clone());
        edit(&mut new);
        let (name, mount, agenda) = (&station.name, &station.mount, &station.agenda);
        crate::rules::LibraryChange { old, new: &new, name, mount, agenda }.outdates(&station.programme)
    };
    let by_edit = |id, edit: fn(&mut Track)| {
        is_outdated_by(&|library| edit(Arc::make_mut(library.tracks.get_mut(&TrackId(id)).unwrap())))
    };
    assert!(!by_edit(40, |track| track.tags.title = "New".into()));
    assert!(by_edit(1, |track| track.tags.title = "New".into()));
    assert!(by_edit(40, |track| track.paths = vec!["moved.mp3".into()]));
    let foreign = Track { mount: Some("/other".parse().unwrap()), paths: vec!["x.mp3".into()], ..Track::default() };
    assert!(!is_outdated_by(&|library| _ = library.tracks.insert(TrackId(99), Arc::new(foreign.clone()))));
    let by_playlist = |playlist: Playlist| {
        is_outdated_by(&|library| _ = library.playlists.insert("unused".parse().unwrap(), playlist.clone().into()))
    };
    assert!(!by_playlist(Playlist::default()));
    assert!(by_playlist(Playlist { insert: Some(InsertRule::EverySongs(2)), ..Playlist::default() }));
    assert!(is_outdated_by(&|library| library.playlists.clear()));
}

#[test]
fn tag_that_takes_a_track_into_a_playlist_outdates_the_plan() {
    let mut playlist = plain();
    playlist.selection.genres = vec!["Jazz".into()];
    let mut station = Station::songs(50, 50, 100_000, playlist);
    (0..30).for_each(|id| station.track(id).tags.genre = "Jazz".into());
    let selection = Selection { genres: vec!["Spot".into()], ..Selection::default() };
    station.define("unused", Playlist { folders: vec![String::new()], selection, ..insert(InsertRule::InClocks) });
    station.play(10, 10);
    let is_outdated_by = |genre: &str| {
        let (old, mut new) = (&station.library, station.library.clone());
        Arc::make_mut(new.tracks.get_mut(&TrackId(40)).unwrap()).tags.genre = genre.into();
        let (name, mount, agenda) = (&station.name, &station.mount, &station.agenda);
        crate::rules::LibraryChange { old, new: &new, name, mount, agenda }.outdates(&station.programme)
    };
    assert_eq!(["Jazz", "Spot", "Folk"].map(is_outdated_by), [true, true, false]);
}
