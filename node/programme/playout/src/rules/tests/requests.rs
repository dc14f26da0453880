//! Plans listeners' requests, and songs that were moved in the queue.

use autoradio_machine::library::ListenerRequest;

use super::*;

/// Has nine songs of 100 s by three artists, who may repeat after 250 s.
fn station(requests: bool) -> Station {
    Station::songs(9, 3, 100_000, Playlist { requests, repeat_artist_ms: 250_000, ..plain() })
}

fn request(station: &mut Station, ids: &[u64]) {
    let request = |(at, id): (u64, &u64)| ListenerRequest { time_ms: START_MS + at, track: TrackId(*id), listener: at };
    station.edits().listener_requests = (1..).zip(ids).map(request).collect();
}

#[test]
fn request_waits_for_the_artist_rule_and_plays_once() {
    let mut station = station(true);
    station.play(50, 10);
    request(&mut station, &[6, 8]);
    station.play(500, 10);
    assert_eq!(station.order(), [0, 8, 1, 6, 2, 3]);
    assert_eq!([1, 2].map(|at| station.played[at].kind()), ["request", "rotation"]);
}

#[test]
fn request_is_held_to_no_stricter_rule_than_the_rotation() {
    let mut station = Station::songs(40, 1, 200_000, Playlist { requests: true, ..shuffled(1) });
    station.play(50, 10);
    let wanted = (station.order()[0] + 1) % 40;
    request(&mut station, &[wanted]);
    station.play(200, 10);
    assert_eq!((station.order()[1], station.played[1].kind()), (wanted, "request"));
}

#[test]
fn request_outlasts_its_daypart() {
    let mut station = station(false);
    station.add("early", 10..19, 9, 100_000);
    let daypart = Playlist { slots: slots("Mon 04:00-04:31"), exclusive: true, requests: true, ..plain() };
    let mut station = station.with("early", daypart);
    station.play(50, 10);
    request(&mut station, &[15]);
    station.play(200, 10);
    assert_eq!(station.order(), [10, 15, 0]);
}

#[test]
fn request_that_waits_off_air_is_not_used_up_before_a_show() {
    let mut station = station(true);
    request(&mut station, &[8]);
    let off_air = |it: &mut Situation| (it.is_on_air, it.is_interrupted) = (false, true);
    station.plan_with(off_air);
    station.agenda.parts = vec![shows::with_file(shows::part(170..300), 60)];
    for _ in 0..17 {
        station.plan_with(off_air);
        station.position += station.programme.format.frames(Duration::from_secs(10));
    }
    station.play(200, 10);
    assert!(station.order().windows(2).any(|two| two == [shows::FILE, 8]), "{:?}", station.order());
}

#[test]
fn requests_need_a_playlist_that_allows_them() {
    for (allows, id) in [(false, 7), (true, 30)] {
        let mut station = station(allows);
        station.add("private", 30..31, 1, 100_000);
        request(&mut station, &[id]);
        station.play(250, 10);
        assert_eq!(station.order(), [0, 1, 2]);
    }
}

#[test]
fn request_waits_for_the_end_of_an_exclusive_daypart() {
    let mut station = station(true);
    station.add("early", 10..19, 9, 100_000);
    let daypart = Playlist { slots: slots("Mon 04:30-04:33"), exclusive: true, requests: true, ..plain() };
    let mut station = station.with("early", daypart);
    request(&mut station, &[6, 15]);
    station.play(290, 10);
    assert_eq!(station.order(), [15, 10, 6]);
}

#[test]
fn exclusive_daypart_that_cannot_play_pauses_no_request() {
    let mut station = station(true);
    station.add("early", 10..19, 9, 100_000);
    let mut station = station.with("early", Playlist { slots: slots("Mon 04:30-05:00"), exclusive: true, ..plain() });
    station.broken.extend(10..19);
    request(&mut station, &[6]);
    station.play(50, 10);
    assert_eq!(station.order(), [6]);
}

#[test]
fn requests_displace_no_insert_and_no_step_of_a_clock() {
    let mut station = Station::new("/a.mp3");
    station.add("songs", 0..9, 9, 100_000);
    station.define("songs", plain());
    for (id, name) in (20..).zip(["id", "jingle", "spot"]) {
        station.add(name, id..id + 1, 1, 5_000);
    }
    station.define("id", insert(InsertRule::InClocks));
    let station = station.with("hour", Playlist { requests: true, ..clock("songs,songs,id") });
    let mut station =
        station.with("jingle", insert(InsertRule::EverySongs(3))).with("spot", insert(InsertRule::AtMinute(31)));
    request(&mut station, &[5, 6, 7, 8]);
    station.play(450, 5);
    assert_eq!(station.order(), [5, 22, 6, 20, 7, 21, 8, 20, 0]);
}

#[test]
fn moved_songs_play_once_and_keep_the_jingles_in_place() {
    let mut station = station(false);
    station.add("ids", 20..21, 1, 5_000);
    let mut station = station.with("ids", insert(InsertRule::EverySongs(2)));
    station.play(20, 10);
    let queue = station.with_inputs(|inputs| forecast(&station.programme, inputs, station.situation()));
    let moved = [2, 1].map(|id| queue.entries.iter().find(|entry| entry.track.0 == id).unwrap());
    station.edit(&[2, 1], &moved.map(|entry| entry.id));
    station.edits().requests.iter_mut().for_each(|request| request.playlist = "songs".parse().ok());
    station.play(410, 10);
    assert_eq!(station.order(), [0, 2, 20, 1, 3, 20, 4]);
}

#[test]
fn moving_songs_of_a_shuffled_clock_changes_nothing_else() {
    let mut station = Station::new("/a.mp3");
    station.add("songs", 0..20, 20, 100_000);
    station.define("songs", Playlist { repeat_track_ms: 300_000, ..shuffled(1) });
    station.add("id", 20..21, 1, 5_000);
    station.define("id", insert(InsertRule::InClocks));
    let mut station = station.with("hour", clock("songs,songs,id"));
    station.play(20, 10);
    let mut untouched = station.clone();
    untouched.play(1_500, 10);
    let moved = [4, 1, 3].map(|at| &untouched.played[at]);
    station.edit(&moved.map(|entry| entry.track.0), &moved.map(|entry| entry.id));
    station.edits().requests.iter_mut().for_each(|request| request.playlist = "songs".parse().ok());
    station.play(1_500, 10);
    let mut expected = untouched.order();
    (expected[1], expected[3], expected[4]) = (expected[4], expected[1], expected[3]);
    assert_eq!(station.order(), expected);
}
