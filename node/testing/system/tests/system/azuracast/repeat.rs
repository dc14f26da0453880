//! Repeated, interrupted and refused imports.

use std::fs;

use autoradio_azuracast::generate::MEDIA_LOCATIONS;
use autoradio_system::{Cluster, Host, wait_until};
use serde_json::{Value, json};

use super::{
    backup::{self, MAIN},
    import, list,
};

fn run(cluster: &Cluster, line: &str) -> Value {
    cluster.json(1, &Vec::from_iter(line.split(' ')))
}

fn tracks(cluster: &Cluster) -> Vec<Value> {
    list(&run(cluster, "library list")["tracks"]).to_vec()
}

#[track_caller]
fn assert_unchanged(report: &Value) {
    let counts =
        ["tracks", "edited_tracks", "episodes", "edited_episodes", "covers"].map(|name| &report["media"][name]);
    assert!(list(&report["changes"]).is_empty() && counts.iter().all(|count| **count == 0), "{report}");
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn repeated_import_follows_the_backup_and_keeps_edits() {
    let cluster = Cluster::up(1);
    let folder = cluster.testbed.folder("audio");
    let mut station = backup::small(&folder);
    backup::add_people(&mut station, &folder);
    import(&cluster, &station, "b.zip", &[]);
    let first = tracks(&cluster).remove(0);
    let found = ["title", "artist", "start_ms", "end_ms", "segue_ms", "gain_db"].map(|name| first[name].clone());
    assert_eq!(json!(found), json!(["Retitled", "Bo", 1_500, 190_000, 188_000, -2.0]));
    assert!(list(&first["edited"]).contains(&json!("cover")), "{first}");
    let audit = run(&cluster, "audit");
    assert_unchanged(&import(&cluster, &station, "b.tzst", &[]));
    assert_eq!(run(&cluster, "audit"), audit);

    run(&cluster, "library edit bay/Rock/Café.flac --title Mine");
    run(&cluster, &format!("edit-mount {MAIN} --title Mine --burst 3s"));
    run(&cluster, &format!("dj delete {MAIN} old --yes"));
    run(&cluster, "ban delete 192.0.2.7");
    station.update("station", 1, &json!({"name": "Theirs", "genre": "Jazz"}));
    station.update("station_media", 1, &json!({"title": "Theirs", "artist": "Cy", "path": "Rock/Moved.flac"}));
    station.file(MEDIA_LOCATIONS + 1, "Rock/Moved.flac", &backup::audio(&folder, backup::MUSIC_HZ, 200));
    station.file(MEDIA_LOCATIONS + 1, "Rock/Two.flac", &backup::audio(&folder, 600, 50));
    station.update("podcast_episode", "first", &json!({"title": "Renamed"}));
    station.tables.entry("station_streamers".into()).or_default().retain(|dj| dj["id"] != 1);
    let report = import(&cluster, &station, "b.zip", &[]);
    let [moved, replaced] = <[Value; 2]>::try_from(tracks(&cluster)).expect("two tracks");
    assert_eq!(
        json!([moved["id"], moved["title"], moved["artist"], moved["paths"]]),
        json!([first["id"], "Mine", "Cy", ["bay/Rock/Moved.flac"]])
    );
    assert_eq!((&replaced["file_length_ms"], &report["media"]["edited_episodes"]), (&json!(50_000), &json!(1)));
    let settings = || run(&cluster, &format!("show-mount {MAIN}"))["mount"]["settings"].take();
    assert_eq!(
        json!(["title", "genre", "burst_ms"].map(|name| settings()[name].take())),
        json!(["Mine", "Jazz", 3_000])
    );
    assert_eq!(run(&cluster, "ban list")["bans"], json!([]));
    let notes = report["notes"].to_string();
    for expected in
        ["Moved.flac (title)", "radio.mp3 (title)", "dj old of", "dj ben of /listen/bay/radio.mp3: The DJ is no longer"]
    {
        assert!(notes.contains(expected), "{expected}: {notes}");
    }

    // A backup without media, as after a lost network share, takes nothing away.
    let mut bare = station.clone();
    bare.files.clear();
    assert_unchanged(&import(&cluster, &bare, "b.zip", &[]));
    import(&cluster, &station, "b.zip", &["--overwrite"]);
    assert_eq!(
        json!([settings()["title"], settings()["burst_ms"], tracks(&cluster)[0]["title"]]),
        json!(["Theirs", 3_000, "Theirs"])
    );
    assert_eq!(list(&run(&cluster, &format!("dj list {MAIN}"))["djs"]).len(), 3);
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn killed_import_resumes_from_a_separate_media_folder() {
    const TRACKS: u32 = 30;
    let cluster = Cluster::up(1);
    let (folder, backups) = (cluster.testbed.folder("audio"), cluster.testbed.folder("backups"));
    let mut station = backup::small(&folder);
    for id in 3..=TRACKS {
        station.track(1, id, &format!("More/{id}.flac"), &backup::audio(&folder, 500, id), &json!({"artist": "Bo"}));
    }
    station.write(&backups.join("unpacked")).expect("it is written");
    let line = [
        cluster.program(1, "radioctl"),
        "--socket".into(),
        cluster.socket(1),
        "import".into(),
        backups.join("unpacked"),
    ];
    let line = line.map(|word| word.display().to_string());
    let mut job = cluster.testbed.spawn(Host::Node(1), "import.log", &line.each_ref().map(String::as_str));
    wait_until("some tracks", std::time::Duration::from_secs(60), || (tracks(&cluster).len() > 3).then_some(()));
    job.kill();
    assert_eq!(run(&cluster, "playlist list")["playlists"], json!([]), "the import was killed too late");

    station.files.clear();
    let media = backups.join("unpacked/var/azuracast/stations/bay/media").display().to_string();
    let report = import(&cluster, &station, "b.zip", &["--media", &media]);
    let all = tracks(&cluster);
    assert_eq!((all.len(), all.iter().filter(|track| track["artist"] == "Bo").count()), (30, 29), "{report}");
    assert!(!report["notes"].to_string().contains("set here"), "{report}");
    assert_unchanged(&import(&cluster, &station, "b.zip", &["--media", &media]));
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn refused_import_changes_nothing() {
    let cluster = Cluster::up(1);
    let (folder, file) = (cluster.testbed.folder("audio"), cluster.testbed.folder("backups").join("b.tar.gz"));
    run(&cluster, &format!("create-mount {MAIN}"));
    let (audit, mut station) = (run(&cluster, "audit"), backup::small(&folder));
    let refuse = |options: &[&str], expected: &str| {
        let (code, _, error) = cluster.radioctl(1, &[&["import", &file.display().to_string()], options].concat());
        assert!(code == 2 && error.contains(expected), "{code} {error}");
    };
    station.write(&file).expect("it is written");
    refuse(&[], "no import from this AzuraCast created it");
    refuse(&["--station", "sea"], "choose among bay");
    let whole = fs::read(&file).expect("it was written");
    fs::write(&file, &whole[..whole.len() - 5]).expect("it is written");
    refuse(&["--overwrite"], "the backup is damaged");
    station.update("station_media", 2, &json!({"path": "../../other/a.mp3"})).write(&file).expect("it is written");
    refuse(&["--overwrite"], "leaves its folder");
    assert_eq!(run(&cluster, "audit"), audit);
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn podcast_keeps_its_episodes_when_the_mounts_change() {
    let cluster = Cluster::up(1);
    let folder = cluster.testbed.folder("audio");
    let mut station = backup::small(&folder);
    backup::add_people(&mut station, &folder);
    import(&cluster, &station, "b.zip", &[]);
    let count = |mount: &str| list(&run(&cluster, &format!("episode list {mount}"))["episodes"]).len();

    station.row("station_mounts", json!({"id": 2, "station_id": 1, "name": "/hq.mp3", "autodj_bitrate": 320}));
    let report = import(&cluster, &station, "b.zip", &[]);
    assert_eq!(list(&run(&cluster, "show list")["shows"]).len(), 2, "{report}");

    station.tables.entry("station_mounts".into()).or_default().retain(|mount| mount["id"] != 1);
    let report = import(&cluster, &station, "b.zip", &[]);
    assert_eq!((count(MAIN), &report["left_out"]), (2, &json!([])), "{report}");
    assert!(report["notes"].to_string().contains("stays, because it has the music"), "{report}");
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn unusable_setting_loses_no_item_and_admits_no_dj() {
    let cluster = Cluster::up(1);
    let folder = cluster.testbed.folder("audio");
    let mut station = backup::small(&folder);
    backup::add_people(&mut station, &folder);
    station.update("station", 1, &json!({"short_name": "baía", "enable_hls": false}));
    station.update("station_mounts", 1, &json!({"fallback_mount": "/low rate.mp3"}));
    station.row("station_mounts", json!({"id": 2, "station_id": 1, "name": "/low rate.mp3", "autodj_bitrate": 64}));
    station.update("podcast_episode", "first", &json!({"episode_number": 20_240_115}));
    station.update("station_streamers", 1, &json!({"enforce_schedule": true}));
    let over = json!({"streamer_id": 2, "start_time": 2000, "end_time": 2100, "end_date": "2020-01-01"});
    station.tables.insert("station_schedules".into(), vec![over]);

    let report = import(&cluster, &station, "b.zip", &[]);
    assert_eq!(list(&run(&cluster, "list-mounts")["mounts"]).len(), 2, "{report}");
    assert_eq!(list(&run(&cluster, "episode list")["episodes"]).len(), 2, "{report}");
    assert!(run(&cluster, "alias list").to_string().contains("/listen/baía/low rate.mp3"));
    let djs = cluster.radioctl_ok(1, &["dj", "list", "/listen/baía/radio.mp3"]);
    assert_eq!(djs.matches("until 2000").count(), 3, "{djs}");
    assert_unchanged(&import(&cluster, &station, "b.zip", &[]));
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn import_continues_after_a_restore_into_another_cluster() {
    let (place, mut station) = (tempfile::tempdir().expect("a folder"), None);
    let place = place.path().join("backup").display().to_string();
    for is_first in [true, false] {
        let cluster = Cluster::up(1);
        let folder = cluster.testbed.folder("audio");
        let station = station.get_or_insert_with(|| backup::small(&folder));
        if is_first {
            backup::add_people(station, &folder);
            import(&cluster, station, "b.zip", &[]);
            run(&cluster, &format!("backup --to {place}"));
        } else {
            run(&cluster, &format!("restore --from {place}"));
            assert_unchanged(&import(&cluster, station, "b.zip", &[]));
        }
    }
}
