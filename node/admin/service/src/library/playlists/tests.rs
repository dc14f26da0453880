//! Changes of playlists, without a cluster.

use autoradio_machine::{Mount, library::TrackTags};
use jiff::tz::{TimeZone, offset};
use serde_json::{Value, from_value, json};

use super::*;

/// Wednesday, 6 January 2027, at 01:00. In UTC it is still Tuesday.
fn clock() -> Clock {
    Clock { zone: TimeZone::fixed(offset(2)), now_ms: 1_799_190_000_000 }
}

/// A library with two songs and an ID, and the mounts `/a` and `/b`.
fn station() -> Visible {
    let mut catalog = Catalog::default();
    for (id, path, genre) in [(1, "Music/1.mp3", "Jazz"), (2, "Music/2.mp3", "Pop"), (3, "IDs/id.mp3", "")] {
        let tags = TrackTags { genre: genre.into(), ..TrackTags::default() };
        let track = Track { paths: vec![path.into()], tags, ..Track::default() };
        catalog.library.tracks.insert(TrackId(id), Arc::new(track));
    }
    catalog.mounts.extend(["/a", "/b"].map(|name| (name.parse::<MountName>().unwrap(), Arc::<Mount>::default())));
    Visible::all(catalog)
}

/// Creates or edits a playlist. `change` has its settings, and may have `mount`, `tracks`, `folders` and `clear`.
fn save(visible: &mut Visible, name: &str, mut change: Value) -> Result<PutPlaylistReply, String> {
    let mut take =
        |key: &str| change.as_object_mut().unwrap().remove(key).map(|it| from_value::<Vec<String>>(it).unwrap());
    let (tracks, folders, clear, mount) = (take("tracks"), take("folders"), take("clear"), take("mount"));
    let content = (tracks.is_some() || folders.is_some()).then(|| PlaylistContent {
        tracks: tracks.unwrap_or_default(),
        folders: folders.unwrap_or_default(),
        skip_unknown: false,
    });
    let parsed: PlaylistName = name.parse().unwrap();
    let request = PutPlaylistRequest {
        name: name.into(),
        create: !visible.catalog.library.playlists.contains_key(&parsed),
        mount: mount.unwrap_or_default().concat(),
        content,
        settings: from_value(change).unwrap(),
        clear: clear.unwrap_or_default(),
        give_to: None,
    };
    let result = put(visible, &request, &IfMatch::default(), 0, &clock());
    let (_, reply) = result.map_err(|status| status.message().to_owned())?;
    let (playlist, _) = wanted(visible, &request, 0, &clock()).unwrap();
    visible.catalog.library.playlists.insert(parsed, Arc::new(playlist));
    Ok(reply)
}

fn saved(visible: &mut Visible, name: &str, change: Value) -> PlaylistInfo {
    save(visible, name, change).unwrap().playlist.unwrap()
}

/// Returns the mount whose operators may make the change.
fn give(visible: &mut Visible, name: &str, mount: &str) -> Result<Option<MountName>, String> {
    let request = PutPlaylistRequest { name: name.into(), give_to: Some(mount.into()), ..Default::default() };
    let result = put(visible, &request, &IfMatch::default(), 0, &clock());
    let (write, reply) = result.map_err(|status| status.message().to_owned())?;
    assert_eq!(reply.playlist.unwrap().mount, mount);
    let (playlist, _) = wanted(visible, &request, 0, &clock()).unwrap();
    visible.catalog.library.playlists.insert(name.parse().unwrap(), Arc::new(playlist));
    Ok(write.mount().cloned())
}

#[test]
fn playlist_changes_its_owner_unless_a_clock_or_its_tracks_would_be_lost() {
    let station = &mut station();
    saved(station, "songs", json!({"folders": ["Music"]}));
    saved(station, "day", json!({"clock": ["songs"]}));
    assert!(give(station, "songs", "/a").unwrap_err().contains("give the clock to /a first"));
    assert_eq!(give(station, "day", "/a"), Ok(None));
    assert_eq!(give(station, "songs", "/a"), Ok(None));
    assert_eq!(give(station, "songs", "/a"), Ok("/a".parse().ok()));
    assert!(give(station, "day", "").unwrap_err().contains("songs belongs to /a"));

    Arc::make_mut(station.catalog.library.tracks.get_mut(&TrackId(1)).unwrap()).mount = "/a".parse().ok();
    assert!(give(station, "songs", "").unwrap_err().contains("would lose 1 track"));
}

#[test]
fn deleted_tracks_keep_their_places_when_the_others_move() {
    let ids = |numbers: &[u64]| Vec::from_iter(numbers.iter().copied().map(TrackId));
    let kept = with_places(&ids(&[3, 1, 4]), &ids(&[10, 1, 2, 11, 12, 3]), |id| id.0 >= 10);
    assert_eq!(kept, ids(&[10, 3, 1, 11, 12, 4]));
}

#[test]
fn playlist_becomes_a_clock_and_back_without_a_silent_loss() {
    let station = &mut station();
    saved(station, "songs", json!({"folders": ["Music"]}));
    let new = saved(station, "new", json!({"clock": ["songs", "songs"]}));
    assert_eq!((new.folders.len(), new.track_count), (0, 2));
    saved(station, "all", json!({}));
    assert_eq!(save(station, "all", json!({"clock": ["songs"]})).unwrap().warnings, [""; 0]);

    saved(station, "best", json!({"tracks": ["1.mp3"]}));
    assert!(save(station, "best", json!({"clock": ["songs"]})).unwrap_err().contains("would lose"));
    let emptied = save(station, "best", json!({"clock": ["songs"], "tracks": []})).unwrap();
    assert!(emptied.warnings.concat().contains("no longer has its own tracks"));
    assert!(save(station, "best", json!({"folders": [""]})).unwrap_err().contains("a clock has no tracks"));
    assert!(save(station, "best", json!({"clear": ["clock"]})).unwrap_err().contains("has no tracks"));
    assert_eq!(saved(station, "best", json!({"clear": ["clock"], "folders": ["IDs"]})).track_count, 1);
}

#[test]
fn selection_without_folders_selects_from_the_whole_library() {
    let station = &mut station();
    for (name, change) in [("a", json!({"genres": ["jazz"]})), ("b", json!({"genres": ["jazz"], "tracks": []}))] {
        let playlist = saved(station, name, change);
        assert_eq!((playlist.folders, playlist.track_count), (vec![String::new()], 1));
    }
    assert!(save(station, "a", json!({"clear": ["genre"]})).unwrap().warnings.concat().contains("whole library"));
}

#[test]
fn steps_are_checked_when_either_side_changes() {
    let station = &mut station();
    saved(station, "songs", json!({"folders": ["Music"]}));
    saved(station, "own", json!({"mount": ["/b"]}));
    saved(station, "spots", json!({"folders": ["IDs"], "insert_in_clocks": true}));
    saved(station, "break", json!({"clock": ["spots"], "insert_in_clocks": true}));
    saved(station, "hour", json!({"clock": ["songs", "break"]}));
    for (name, change, reason) in [
        ("new", json!({"clock": ["sogns"]}), "no playlist sogns"),
        ("new", json!({"clock": ["new"]}), "step of itself"),
        ("new", json!({"clock": ["own"]}), "belongs to /b"),
        ("new", json!({"clock": ["hour"]}), "not the clock hour"),
        ("new", json!({"clock": ["break"], "jingle_every_songs": 3}), "a break cannot list"),
        ("break", json!({"insert_in_clocks": false}), "the clock hour lists break"),
        ("spots", json!({"clock": ["songs"], "tracks": []}), "the break break lists spots"),
    ] {
        let error = save(station, name, change).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
    station.hidden.push("/b".parse().unwrap());
    let hidden = save(station, "new", json!({"mount": ["/a"], "clock": ["own"]})).unwrap_err();
    assert!(hidden.contains("no playlist own"), "{hidden}");

    let mount = Mount { playlist: vec!["hour".parse().unwrap()], ..Mount::default() };
    station.catalog.mounts.insert("/a".parse().unwrap(), Arc::new(mount));
    assert!(
        list(station, &ListPlaylistsRequest::default(), 0).playlists.iter().all(|playlist| playlist.mounts == ["/a"])
    );
    let error = delete(station, "spots", &IfMatch::default()).unwrap_err();
    assert!(error.message().contains("the clock break lists spots"), "{error}");
}

#[test]
fn listed_counts_include_inserts_and_count_a_clocks_tracks_once() {
    let station = &mut station();
    saved(station, "ids", json!({"folders": ["IDs"], "jingle_every_songs": 2}));
    saved(station, "all", json!({}));
    saved(station, "ordered", json!({"tracks": ["1.mp3", "id.mp3"]}));
    saved(station, "shuffled", json!({"tracks": ["1.mp3", "id.mp3"], "shuffle": true}));
    saved(station, "hour", json!({"clock": ["all", "ids", "ordered"]}));
    let counts = Vec::from_iter(
        list(station, &ListPlaylistsRequest::default(), 0)
            .playlists
            .into_iter()
            .map(|it| (it.name, it.track_count as usize)),
    );
    let all = station.catalog.library.tracks.len();
    for (name, count) in [("all", all), ("hour", all), ("ids", 1), ("ordered", 2), ("shuffled", 2)] {
        assert!(counts.contains(&(name.into(), count)), "{name}: {counts:?}");
    }
}

#[test]
fn dates_are_read_in_the_cluster_time_zone() {
    let station = &mut station();
    let settings = saved(station, "a", json!({"first_date": "today", "last_date": "tomorrow"})).settings.unwrap();
    assert_eq!((settings.first_date(), settings.last_date()), ("2027-01-06", "2027-01-07"));
    assert!(save(station, "a", json!({"last_date": "32.3.2027"})).unwrap_err().contains("not a date"));
}

#[test]
fn playlist_that_would_not_play_as_meant_gets_a_warning() {
    for (change, expected) in [
        (json!({"genres": ["Jaz"]}), "no track matches"),
        (json!({"last_date": "yesterday"}), "has passed"),
        (json!({"slots": ["Sun 10:00-12:00"], "last_date": "tomorrow"}), "not due again"),
        (
            json!({"folders": ["IDs"], "slots": ["daily 06:00-10:00"], "insert_at_times": ["10:00"]}),
            "not due at any of its times",
        ),
        (json!({"jingle_every_songs": 3}), "whole library"),
        (json!({"slots": ["Tue 22:00-02:00"], "last_date": "yesterday"}), ""),
        (json!({"folders": ["IDs"], "first_date": "2027-06-01", "insert_at_minutes": ["0"]}), ""),
    ] {
        let warnings = save(&mut station(), "a", change.clone()).unwrap().warnings;
        assert!(warnings.concat().contains(expected), "{change}: {warnings:?}");
        assert_eq!(warnings.len(), usize::from(!expected.is_empty()), "{change}: {warnings:?}");
    }
}
