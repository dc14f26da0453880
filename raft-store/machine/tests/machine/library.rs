//! The index of the music library.

use autoradio_machine::{library::*, *};

use crate::{Run, auth::by, mount_changes::station, put};

const ID: TrackId = TrackId(0x00c0_ffee_0000_0001);

fn track(mount: Option<&str>) -> Track {
    let [artist, title, album, label, isrc] = ["Ann", "One", "First", "Acme", "USRC17607839"].map(String::from);
    Track {
        mount: mount.map(|path| path.parse().unwrap()),
        paths: vec!["Jazz/One.flac".into()],
        bytes: 7_000,
        has_cover: true,
        added_ms: 1_000,
        levels: Levels {
            segue_us: None,
            length_us: 9_000_000,
            start_us: 5_000,
            end_us: 8_000_000,
            loudness_cdb: Some(-912),
            peak_cdb: -3,
            changes_format: false,
        },
        tags: TrackTags { artist, title, album, label, isrc, ..TrackTags::default() },
        ..Track::default()
    }
}

fn begin(run: &Run, mount: Option<&str>) -> LibraryWrite {
    LibraryWrite::new(mount.map(|path| path.parse().unwrap()), run.machine.revision())
}

fn with_library() -> Run {
    let mut run = station();
    run.raise(Level::EIGHTH);
    run
}

#[test]
fn operators_change_only_the_music_of_their_mounts() {
    let run = with_library();
    let users = |mount| {
        let command = Command::Library(begin(&run, mount).track(ID, &track(mount)));
        let may = |user: &&str| run.machine.clone().apply(99, &by(&run, user, command.clone())).result.is_ok();
        ["root", "all", "dj"].into_iter().filter(may).collect::<Vec<_>>().join(" ")
    };
    assert_eq!([Some("/dj/a"), Some("/a"), None].map(users), ["root all dj", "root all", "root all"]);
    let key = format!("autoradio/cluster/library/tracks/{ID}");
    assert!(run.machine.check_values(&Command::Put(put(&key, &serde_json::to_string(&track(None)).unwrap()))).is_err());
}

#[test]
fn stale_edit_does_not_bring_back_a_deleted_track() {
    let mut run = with_library();
    run.ok(Command::Library(begin(&run, None).track(ID, &track(None))));
    let edit = Command::Library(begin(&run, None).track(ID, &track(None)));
    run.ok(Command::Library(begin(&run, None).move_track_to_bin(ID).discard(track(None).audio(ID), Some(5_000))));
    assert!(matches!(run.ok(edit), Response::Txn { succeeded: false, .. }));
    let library = run.machine.catalog().library;
    assert_eq!((library.tracks.len(), library.discarded.len()), (0, 1));
}

/// **If this snapshot changes, replicas will diverge during an upgrade**: see `replicas.rs`.
#[test]
fn every_version_writes_the_library_the_same() {
    let (mut run, mut lines) = (with_library(), Vec::new());
    let playlist = Playlist {
        tracks: vec![ID],
        folders: vec!["Jazz".into()],
        insert: Some(InsertRule::AtMinute(5)),
        ..Playlist::default()
    };
    let edits = QueueEdits {
        requests: vec![QueueRequest { number: 9, track: ID, playlist: None }],
        dropped: vec![4],
        ..QueueEdits::default()
    };
    let (other, audit_length) = (TrackId(2), run.machine.audit().count());
    let start = || LibraryWrite::new(None, 100);
    for write in [
        start().track(ID, &track(Some("/a"))).track(other, &track(None)),
        start().playlist(&"Late night".parse().unwrap(), Some(&playlist)),
        start().queue(&"/dj/a.mp3".parse().unwrap(), Some(&edits)),
        start().move_track_to_bin(other).discard(track(None).audio(other), Some(5_000)),
    ] {
        lines.push(Command::Library(write.clone()).encode().escape_ascii().to_string());
        run.ok(by(&run, "root", Command::Library(write)));
    }
    let added = run.machine.audit().count() - audit_length;
    lines.extend(run.machine.audit().take(added).map(|it| format!("{} | {}", it.action, it.target)));
    insta::assert_snapshot!(lines.join("\n"));
    let library = run.machine.catalog().library;
    assert_eq!([library.tracks.len(), library.playlists.len(), library.queues.len(), library.discarded.len()], [1; 4]);
    assert_eq!(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap().catalog().library, library);
}

#[test]
fn replaced_audio_goes_to_the_bin_unless_it_is_discarded() {
    let mut run = with_library();
    run.raise(Level::NINTH);
    let version = |added_ms| Track { added_ms, ..track(None) };
    run.ok(by(&run, "root", Command::Library(begin(&run, None).track(ID, &version(1)))));
    run.ok(by(&run, "root", Command::Library(begin(&run, None).track(ID, &Track { bytes: 1, ..version(1) }))));
    run.ok(by(
        &run,
        "root",
        Command::Library(begin(&run, None).discard(version(1).audio(ID), Some(9)).track(ID, &version(2))),
    ));
    run.ok(by(&run, "root", Command::Library(begin(&run, None).track(ID, &version(3)))));
    let bin = run.machine.catalog().bin;
    assert_eq!(Vec::from_iter(bin.versions(ID).map(|(_, track)| track)), [&version(2)]);
}

#[test]
fn stored_form_of_a_track_stays_readable() {
    let first = r#"{"paths":["Jazz/One.flac"],"bytes":7000,"has_cover":true,"added_ms":1000,"levels":{"length_us":9000000,
        "start_us":5000,"end_us":8000000,"loudness_cdb":-912,"peak_cdb":-3},"tags":{"artist":"Ann","title":"One",
        "album":"First","label":"Acme","isrc":"USRC17607839"}}"#;
    assert_eq!(serde_json::from_str::<Track>(first).unwrap(), track(None));
    let full = serde_json::json!({
        "mount": "/a", "paths": ["a.mp3"], "bytes": 1, "has_cover": false, "added_ms": 2,
        "levels": {"length_us": 9, "start_us": 1, "end_us": 8, "segue_us": 7, "loudness_cdb": null, "peak_cdb": 0},
        "tags": {"artist": "A", "title": "T", "genre": "G", "year": 1999, "track_number": 3, "composer": "C"},
        "edited": ["artist", "track_number"],
        "cues": {"start_us": 2, "end_us": null, "segue_us": 6, "gain_cdb": -150},
        "silences": [{"start_us": 3, "end_us": 4}],
        "sha256": "ab", "cover": {"added_ms": 5, "is_uploaded": true}, "is_replaced": true,
        "follows_path": true
    });
    assert_eq!(serde_json::to_value(serde_json::from_value::<Track>(full.clone()).unwrap()).unwrap(), full);
}
