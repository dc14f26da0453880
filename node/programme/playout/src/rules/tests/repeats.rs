//! Checks the order of shuffled playlists.

use super::*;

const SONG_MS: u64 = 202_000;

/// The first `own` tracks have the artist Ann, and every other one has its own.
fn with_ann(own: u64, count: u64, playlist: Playlist) -> Station {
    let mut station = Station::songs(count, count, SONG_MS, playlist);
    (0..own).for_each(|id| station.track(id).tags.artist = "Ann".into());
    station
}

/// Plays `count` songs, and returns the positions of those whose ids are below `own`.
fn positions(station: &mut Station, count: u64, own: u64) -> Vec<usize> {
    station.play(count * 200, 50);
    station.order().iter().enumerate().filter(|(_, id)| **id < own).map(|(at, _)| at).collect()
}

fn warnings(station: &Station) -> String {
    let rules =
        station.played.iter().flat_map(|it| it.broken_rules.iter().map(|rule| rule.warning(it.playlist.as_ref())));
    Vec::from_iter(BTreeSet::from_iter(rules)).join("\n")
}

#[test]
fn frequent_artist_is_spread_over_a_short_playlist() {
    for (own, count, distance_min) in [(3, 7, 2), (10, 40, 2), (5, 30, 3)] {
        for seed in 0..10 {
            let found = positions(&mut with_ann(own, count, shuffled(seed)), 3 * count, own);
            assert!(found.windows(2).all(|two| two[1] - two[0] >= distance_min), "{count} {seed}: {found:?}");
            let in_first_half = found.iter().filter(|at| (**at as u64) < count / 2).count() as u64;
            assert!(in_first_half.abs_diff(own / 2) <= 2, "{count} {seed}: {found:?}");
        }
    }
}

#[test]
fn artist_is_spread_even_without_a_rule() {
    let playlist = Playlist { repeat_artist_ms: 0, repeat_track_ms: 0, ..shuffled(5) };
    let found = positions(&mut with_ann(10, 200, playlist), 199, 10);
    assert!(found.len() >= 9 && found.windows(2).all(|two| (4..45).contains(&(two[1] - two[0]))), "{found:?}");
}

#[test]
fn only_song_of_another_artist_does_not_play_every_second_time() {
    assert!(positions(&mut with_ann(19, 20, shuffled(1)), 100, 19).len() >= 90);
}

#[test]
fn artist_counts_wherever_credited() {
    let mut station = Station::songs(80, 80, SONG_MS, shuffled(2));
    for (id, artist) in (0..).zip(["Ann", "ANN", "Bob; Ann", "Cy feat. Ann", "Ann & Di"]) {
        station.track(id).tags.artist = artist.into();
    }
    station.track(5).tags.title = "Duet (feat. Ann)".into();
    let found = positions(&mut station, 400, 6);
    assert!(found.len() >= 24 && found.windows(2).all(|two| two[1] - two[0] >= 9), "{found:?}");
    assert_eq!(warnings(&station), "");
}

#[test]
fn songs_of_a_compilation_are_kept_apart() {
    let mut station = Station::songs(120, 120, SONG_MS, Playlist { repeat_album_ms: 3_600_000, ..shuffled(3) });
    (0..6).for_each(|id| station.track(id).tags.album = "Summer Hits".into());
    let found = positions(&mut station, 360, 6);
    assert!(found.len() >= 12 && found.windows(2).all(|two| two[1] - two[0] >= 18), "{found:?}");
}

#[test]
fn us_limits_hold_for_artists_and_albums() {
    let playlist = Playlist { us_limits: true, repeat_artist_ms: 0, ..shuffled(4) };
    let mut compilation = with_ann(0, 120, playlist.clone());
    (0..40).for_each(|id| compilation.track(id).tags.album = "Box".into());
    for (mut station, most) in [(with_ann(40, 120, playlist), 4), (compilation, 3)] {
        let found = positions(&mut station, 300, 40);
        // Three hours have 54 songs.
        assert!(found.len() > 3 * most && found.windows(most + 1).all(|it| it[most] - it[0] >= 54), "{found:?}");
        assert_eq!(warnings(&station), "");
    }
}

#[test]
fn relaxed_rules_are_reported() {
    let mut small = with_ann(2, 6, shuffled(1));
    small.play(4_000, 50);
    assert!(warnings(&small).contains("songs repeats a track") && warnings(&small).contains("repeats an artist"));
    let mut album = with_ann(9, 9, Playlist { us_limits: true, ..Playlist::default() });
    album.play(1_000, 50);
    assert_eq!(Vec::from_iter(album.played[..4].iter().map(|it| it.broken_rules.len())), [0, 0, 0, 1]);
    assert!(warnings(&album).contains("exceeds the US limits") && album.programme.warnings(album.position).len() == 1);
    let mut requested = with_ann(5, 90, Playlist { us_limits: true, ..shuffled(1) });
    requested.edit(&[0, 1, 2, 3], &[]);
    requested.play(1_000, 50);
    assert!(warnings(&requested).starts_with("a track that was added"));
}
