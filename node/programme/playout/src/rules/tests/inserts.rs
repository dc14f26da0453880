//! Plans inserts, breaks and pins.

use autoradio_machine::library::Pin;
use autoradio_placement::reports::song::airing_entry_id;

use super::{
    shows::{FILE, part, with_file},
    *,
};
use crate::rules::agenda::Part;

/// Has songs of `song_s`, and the folders `a`, `b` and `c` with one spot of 20 s each: the tracks 20, 21 and 22.
fn station(song_s: u64) -> Station {
    let mut station = Station::songs(9, 9, song_s * 1_000, plain());
    for (id, folder) in (20..).zip(["a", "b", "c"]) {
        station.add(folder, id..id + 1, 1, 20_000);
        station.define(folder, plain());
    }
    station
}

#[test]
fn insert_on_the_second_fades_a_long_song_out() {
    for playlist in [plain(), Playlist::default()] {
        let mut station = station(5_000).with("a", on_time(&[0, 45]));
        station.define("songs", playlist);
        station.play(5_500, 5);
        assert_eq!(station.starts_of(20), [(900, 20), (1_800, 20), (4_500, 20), (5_400, 20)]);
        assert_eq!(station.order(), [0, 20, 1, 20, 2, 20, 3, 20, 4]);
    }
}

#[test]
fn insert_is_on_time_wherever_the_songs_end() {
    for song_ms in (116_000..124_000).step_by(250) {
        let mut station = station(1).with("a", on_time(&[32]));
        station.add("songs", 0..9, 9, song_ms);
        station.define("songs", Playlist::default());
        station.define("a", Playlist { crossfade_ms: None, ..on_time(&[32]) });
        station.play(200, 2);
        let starts = station.played.iter().filter(|it| it.is_jingle).map(|it| station.programme.format.ms(it.start));
        assert!(matches!(Vec::from_iter(starts)[..], [119_490..=120_010]), "songs of {song_ms} ms");
    }
}

#[test]
fn spots_of_one_minute_all_air_once_after_the_song() {
    let at = |minute| insert(InsertRule::AtMinute(minute));
    let mut station = station(200).with("a", at(32)).with("b", at(32)).with("c", at(31));
    station.play(1_000, 5);
    assert_eq!(station.starts_of(20), [(200, 22), (220, 20), (240, 21)]);
}

#[test]
fn spot_does_not_loop_to_make_up_for_a_long_track() {
    let mut station = station(1_000).with("a", insert(InsertRule::EveryMs(300_000)));
    station.play(2_100, 5);
    assert_eq!(station.order(), [20, 0, 20, 1, 20, 2]);
}

#[test]
fn inserts_air_only_within_their_slots_and_dates() {
    let hourly = Playlist { slots: slots("Mon 05:00-07:00"), ..on_time(&[0]) };
    let counted = Playlist { first_date: "1970-01-06".parse().ok(), ..insert(InsertRule::EverySongs(1)) };
    let mut station = station(200).with("a", hourly).with("b", counted);
    station.play(4 * 3_600, 10);
    assert_eq!(station.starts_of(20), [(1_800, 20), (5_400, 20)]);
}

#[test]
fn other_inserts_do_not_count_as_songs() {
    let every = |songs| insert(InsertRule::EverySongs(songs));
    let mut station = station(100).with("a", every(3)).with("b", every(1));
    station.play(790, 5);
    assert_eq!(station.order(), [0, 21, 1, 21, 2, 20, 21, 3, 21, 4, 21, 5, 20, 21, 6]);
}

#[test]
fn added_tracks_do_not_delay_an_insert_that_is_due() {
    let mut station = station(100).with("a", insert(InsertRule::EverySongs(2)));
    station.edit(&[7, 8, 5], &[]);
    station.play(300, 5);
    assert_eq!(station.order(), [7, 8, 20, 5]);
}

#[test]
fn break_plays_as_one_block_and_leaves_out_what_has_ended() {
    let spots = Playlist { insert: Some(InsertRule::AtMinute(31)), ..clock("a,b,b,ended,a") };
    let mut station = station(100).with("break", spots).with("c", insert(InsertRule::AtMinute(32)));
    station.define("ended", Playlist { folders: vec!["c".into()], last_date: "1970-01-04".parse().ok(), ..plain() });
    station.edit(&[7], &[]);
    station.play(270, 5);
    assert_eq!(station.order(), [7, 20, 21, 20, 22, 0]);
    assert!(station.played[1..4].iter().all(|it| it.is_jingle && it.due_ms == Some(START_MS + 60_000)));
}

#[test]
fn spot_that_would_delay_the_news_airs_after_it() {
    let mut station = station(110).with("a", insert(InsertRule::AtMinute(31))).with("b", on_time(&[32]));
    station.play(300, 5);
    assert_eq!(station.starts_of(20), [(120, 21), (140, 20)]);
}

#[test]
fn insert_is_never_cut_for_another() {
    let mut station = station(200).with("a", on_time(&[31])).with("b", on_time(&[31]));
    station.play(300, 5);
    assert_eq!(station.starts_of(20), [(60, 20), (80, 21)]);
}

#[test]
fn inserts_play_in_a_show_only_if_it_has_them_and_never_in_its_file() {
    for (has_inserts, expected) in [(true, &[(180, 20), (400, FILE)][..]), (false, &[(400, FILE)])] {
        let mut station = station(100).with("a", on_time(&[33, 37]));
        station.define("jazz", Playlist { folders: vec!["songs".into()], ..plain() });
        let jazz = Part { playlist: "jazz".parse().ok(), has_inserts, ..part(50..400) };
        station.agenda.parts = vec![jazz, with_file(part(400..1_000), 600)];
        station.play(1_200, 5);
        assert_eq!(station.starts_of(20), expected);
    }
}

#[test]
fn stale_bulletin_is_skipped_without_fading_the_song_until_a_new_one_arrives() {
    let mut station = station(1_000).with("a", on_time(&[32, 34, 36]));
    let expire = |station: &mut Station, seconds: u64| {
        Arc::make_mut(station.library.tracks.get_mut(&TrackId(20)).unwrap()).expires_ms =
            Some(START_MS + seconds * 1_000);
    };
    expire(&mut station, 200);
    station.play(330, 5);
    expire(&mut station, 4_000);
    station.play(100, 5);
    assert_eq!(station.starts_of(0), [(0, 0), (120, 20), (140, 1), (360, 20), (380, 2)]);
}

#[test]
fn removed_airing_leaves_the_song_whole() {
    let mut station = station(200).with("a", on_time(&[32, 35]));
    station.play(30, 5);
    station.edit(&[], &[airing_entry_id(&"a".parse().unwrap(), START_MS + 120_000, 0)]);
    station.play(280, 5);
    assert_eq!(station.starts_of(0), [(0, 0), (200, 1), (300, 20)]);
}

#[test]
fn spot_outlasts_a_short_interruption_but_not_a_live_show() {
    for (away_s, airings) in [(10, 1), (1_800, 0)] {
        let mut station = station(200).with("a", insert(InsertRule::AtMinute(31)));
        station.play(100, 5);
        station.start_ms += away_s * 1_000;
        station.plan_with(|it| (it.is_on_air, it.is_interrupted) = (false, true));
        station.play(600, 5);
        assert_eq!(station.starts_of(20).len(), airings, "after {away_s} s");
    }
}

#[test]
fn spots_air_again_after_a_wrong_clock_was_corrected() {
    let mut station = station(200).with("a", on_time(&[35]));
    station.start_ms += 1_000 * HOUR_MS;
    station.play(400, 5);
    station.start_ms = START_MS;
    station.play(3_600, 5);
    assert_eq!(station.starts_of(20), [(300, 20), (3_900, 20)]);
}

#[test]
fn pins_play_once_at_their_times() {
    let mut station = station(100);
    station.add("special", 30..32, 2, 50_000);
    station.play(20, 5);
    let pin = |id, second: u64, on_time| Pin { time_ms: START_MS + second * 1_000, track: TrackId(id), on_time };
    station.edits().pins = vec![pin(30, 70, true), pin(31, 130, false), pin(99, 300, true)];
    station.play(400, 5);
    assert_eq!(station.starts_of(0), [(0, 0), (70, 30), (120, 1), (220, 31), (270, 2), (370, 3)]);
}

#[test]
fn mount_with_timed_inserts_leaves_room_for_the_reserve_when_no_track_can_be_read() {
    let mut station = station(100).with("a", on_time(&[0]));
    station.broken.extend(0..9);
    station.plan_with(|it| it.margin = Duration::ZERO);
    assert_eq!(station.programme.segments, []);
}

#[test]
fn track_that_is_replaced_during_its_show_does_not_continue() {
    let mut station = station(100);
    station.agenda.parts = vec![with_file(part(30..900), 60)];
    station.play(50, 5);
    station.agenda.parts = vec![with_file(part(30..900), 600)];
    station.agenda.parts[0].file.as_mut().unwrap().clip.track.added_ms = 1;
    station.play(200, 5);
    assert_eq!(station.order(), [0, FILE, 1, 2]);
}

#[test]
fn news_is_on_time_whenever_a_dj_ends_before_it_and_comes_first_just_after() {
    // The news is ordered for second 1,800.
    for end_s in (1_771..1_880).step_by(3) {
        let mut station = station(200).with("a", on_time(&[0]));
        station.play(100, 5);
        station.start_ms += (end_s - 100) * 1_000;
        station.return_from_source();
        station.play(300, 1);
        let news = station.played.iter().filter(|entry| entry.is_jingle);
        let starts_s = Vec::from_iter(news.map(|it| (station.time_ms(it) - START_MS + 500) / 1_000));
        assert_eq!(starts_s, Vec::from_iter((end_s <= 1_860).then_some(end_s.max(1_800))), "at {end_s} s");
        assert!(station.played.iter().any(|it| it.track.0 == 1 && !it.is_cut), "a song is lost at {end_s} s");
    }
}

#[test]
fn news_does_not_start_early_if_the_next_dj_would_cut_it() {
    let mut station = station(200).with("a", on_time(&[0]));
    station.agenda.handovers_ms = vec![START_MS + 1_800_000];
    station.start_ms += 1_792_000;
    station.plan_with(|it| (it.is_on_air, it.is_interrupted) = (false, true));
    assert_eq!(station.programme.entries[0].track, TrackId(0));
}

#[test]
fn playlist_in_order_leaves_no_fragment_of_a_song_before_the_news() {
    for (song_s, expected) in
        [(118, &[(0, 0), (120, 20), (140, 1)][..]), (116, &[(0, 0), (116, 1), (120, 20), (140, 2)])]
    {
        let mut station = station(song_s).with("a", on_time(&[32]));
        station.play(200, 2);
        assert_eq!(station.starts_of(0), expected);
    }
}

#[test]
fn jingle_that_fits_plays_in_the_last_seconds_before_the_news() {
    let mut station = station(118).with("a", on_time(&[32])).with("id", insert(InsertRule::EverySongs(1)));
    station.add("id", 30..31, 1, 1_800);
    station.play(130, 2);
    assert_eq!(station.starts_of(0), [(0, 0), (118, 30), (120, 20)]);
}

#[test]
fn shuffle_leaves_no_fragment_of_a_song_before_the_news() {
    let mut station = station(1).with("a", on_time(&[0, 15, 30, 45]));
    (100..300).for_each(|id| station.add("many", id..id + 1, 200, 120_000 + id * 7_919 % 120_000));
    station.define("songs", Playlist { folders: vec!["many".into()], ..shuffled(1) });
    station.play(12 * 3_600, 5);
    let lengths_ms = station.played.iter().map(|entry| station.programme.format.ms(entry.length));
    assert!(lengths_ms.min() > Some(19_000));
}
