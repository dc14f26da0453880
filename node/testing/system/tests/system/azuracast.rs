//! A station moves in from a backup of AzuraCast. Its programme, its DJs and all its addresses work as before.

mod backup;
mod repeat;
mod standby;

use std::{fs, path::Path};

use autoradio_azuracast::generate::Generator;
use autoradio_system::{Cluster, Host, detect_tones};
use serde_json::{Value, json};

use self::backup::{DJ_PASSWORD, MAIN, MUSIC_HZ};
use crate::playlists::{wait_for, wait_on_air};

const HOST: &str = "10.77.0.1";

/// Writes the backup under a name whose extension selects the format, and imports it.
fn import(cluster: &Cluster, backup: &Generator, name: &str, options: &[&str]) -> Value {
    let file = cluster.testbed.folder("backups").join(name);
    backup.write(&file).expect("the backup is written");
    cluster.json(1, &[&["import", &file.display().to_string()], options].concat())
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// Lets the client resolve the names in playlist files and redirects.
fn point_names_at_the_node(cluster: &Cluster) {
    let namespace = cluster.testbed.client_output(&["ip", "netns", "identify"]);
    assert!(namespace.starts_with("autoradio-"), "{namespace}");
    let file = Path::new("/etc/netns").join(namespace.trim()).join("hosts");
    fs::write(file, format!("127.0.0.1 localhost\n{HOST} radio.test host1.radio.test\n")).expect("it is written");
}

/// The status and the body of a page, after redirects.
fn get(cluster: &Cluster, path: &str) -> (String, String) {
    let url = format!("http://{HOST}{path}");
    let line = ["curl", "--noproxy", "*", "-sL", "-m", "20", "-w", "\n%{http_code}", &url];
    let text = String::from_utf8_lossy(&cluster.testbed.exec(Host::Client, &line).stdout).into_owned();
    let (body, status) = text.rsplit_once('\n').unwrap_or_default();
    (status.into(), body.into())
}

/// Waits until mpv plays this tone at the address.
fn play(cluster: &Cluster, address: &str, hz: u32) {
    let file = cluster.testbed.folder("played").join("mpv.wav");
    let (output, url) = (format!("--ao-pcm-file={}", file.display()), format!("http://{HOST}{address}"));
    wait_for(&format!("{url} plays {hz} Hz"), || {
        let line =
            ["timeout", "40", "mpv", "--no-config", "--no-ytdl", "--no-video", "--ao=pcm", &output, "--length=2", &url];
        let has_played = cluster.testbed.exec(Host::Client, &line).status.success();
        (has_played && detect_tones(&file).iter().any(|(found, _)| *found == hz)).then_some(())
    });
}

fn station(folder: &Path) -> Generator {
    let mut station = backup::small(folder);
    backup::add_people(&mut station, folder);
    station.row(
        "station_mounts",
        json!({"station_id": 1, "name": "/mobile.aac", "autodj_format": "aac", "autodj_bitrate": 64}),
    );
    let columns = json!({"timezone": "Europe/Berlin", "frontend_config": {"port": 8010}, "enable_streamers": false});
    station.station(2, "dos", &columns).track(2, 50, "a.flac", &backup::audio(folder, 700, 200), &json!({}));
    station.playlist(2, 50, "default", &[50], &json!({}));
    station
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn every_kind_of_playlist_is_in_the_preview() {
    let cluster = Cluster::up(1);
    let folder = cluster.testbed.folder("audio");
    let mut station = backup::small(&folder);
    backup::add_programme(&mut station, &folder);
    station.update("station", 1, &json!({"timezone": "UTC"}));
    let names = |report: &Value| {
        let mut names =
            Vec::from_iter(list(&report["changes"]).iter().map(|it| format!("{} {}", it["mount"], it["item"])));
        names.sort();
        names
    };
    let preview = import(&cluster, &station, "b.tar.gz", &["--dry-run"]);
    assert_eq!(cluster.json(1, &["list-mounts"])["mounts"], json!([]));
    let report = import(&cluster, &station, "b.tar.gz", &[]);
    assert_eq!(
        (names(&preview), &preview["media"], &report["left_out"]),
        (names(&report), &report["media"], &json!([]))
    );

    let day = cluster.json(1, &["programme", MAIN, "--date", "tomorrow"]);
    // The times at which the entries start, as in 905 for 09:05.
    let starts = |field: &str, name: &str| {
        let entries = list(&day["entries"]).iter().filter(|entry| entry[field] == name);
        let minutes = entries.filter_map(|entry| Some(entry["start_ms"].as_u64()? / 60_000));
        Vec::from_iter(minutes.map(|minute| minute / 60 % 24 * 100 + minute % 60))
    };
    let is_night = |time: &u64| !(200..2200).contains(time);
    let [rotation, night, ids, spots, hour, talk, block, member] =
        ["default", "night", "ids", "spots", "hour", "talk", "block tracks", "member"]
            .map(|name| starts("playlist", name));
    assert!(
        rotation.len() > 200 && !rotation.iter().any(|it| is_night(it) || (1600..1700).contains(it)),
        "{rotation:?}"
    );
    assert!(night.len() > 50 && night.iter().all(is_night), "{night:?}");
    let songs = rotation.len() + night.len() + member.len();
    assert!(ids.len().abs_diff(songs / 4) <= 3, "{} jingles, {songs} songs", ids.len());
    assert!(spots.len() == 12 && spots.iter().all(|it| (600..1000).contains(it)), "{spots:?}");
    assert!(hour.len() >= 23 && hour.iter().all(|it| it % 100 == 30), "{hour:?}");
    assert!(matches!((&talk[..], &block[..]), ([905..=910], [1405..=1410, 1405..=1410])), "{talk:?} {block:?}");
    assert!(member.len() > 10 && member.iter().all(|it| (1600..1700).contains(it)), "{member:?}");
    assert_eq!(
        [starts("show", "partner"), starts("playlist", "off"), starts("playlist", "code")],
        [vec![1205], vec![], vec![]]
    );
    // Its URL does not exist, so the preview can only miss it.
    assert!(list(&day["problems"]).iter().any(|it| it["playlist"] == "news"), "{}", day["problems"]);
}

#[test]
#[ignore = "needs root, network namespaces, ffmpeg, GStreamer and mpv"]
fn old_addresses_and_passwords_work() {
    let cluster = Cluster::up_with(1, &["--transcoder", "ffmpeg"]);
    let report = import(&cluster, &station(&cluster.testbed.folder("audio")), "b.zip", &[]);
    assert_eq!(report["left_out"], json!([]), "{}", report["notes"]);
    point_names_at_the_node(&cluster);
    wait_on_air(&cluster, 1, MAIN);
    let streams =
        ["/listen/bay", ":8000", "/radio/8000"].map(|it| [format!("{it}/radio.mp3"), format!("{it}/mobile.aac")]);
    let others = [":8000/", "/hls/bay/live.m3u8", "/public/bay/playlist.m3u", "/public/1/playlist.pls"];
    for address in streams.iter().flatten().map(String::as_str).chain(others) {
        play(&cluster, address, MUSIC_HZ);
    }
    for address in ["/listen/dos/radio.mp3", ":8010/radio.mp3", "/radio/8010/radio.mp3"] {
        play(&cluster, address, 700);
    }
    for page in ["/public/bay", "/public/1/embed", "/public/bay/schedule", "/api/nowplaying/bay", "/api/nowplaying/2"] {
        assert_eq!(get(&cluster, page).0, "200", "{page}");
    }

    let (status, feed) = get(&cluster, "/public/bay/podcast/talk/feed");
    assert!(status == "200" && feed.contains(">first</guid>") && !feed.contains("future"), "{status} {feed}");
    play(&cluster, "/api/station/1/public/podcast/talk/episode/first/download.mp3", 900);

    // ffmpeg refuses the mount `/`. This encoder uses libshout, as Mixxx does.
    let dj = |name: &str, password: &str| {
        let input = "audiotestsrc freq=1200 is-live=true ! audio/x-raw,rate=44100,channels=2 ! lamemp3enc";
        let output = format!("shout2send ip={HOST} port=8005 mount=/ username={name} password=\"{password}\"");
        let line = format!("gst-launch-1.0 -q {input} ! {output}");
        cluster.testbed.spawn(Host::Client, &format!("dj-{name}.log"), &Vec::from_iter(line.split(' ')))
    };
    for (name, password) in [("ben", "wrong"), ("old", DJ_PASSWORD), ("anna", DJ_PASSWORD)] {
        let mut encoder = dj(name, password);
        wait_for(&format!("{name} is rejected"), || (!encoder.running()).then_some(()));
    }
    let _encoder = dj("ben", DJ_PASSWORD);
    play(&cluster, ":8000/radio.mp3", 1_200);
    assert_eq!(cluster.json(1, &["show-mount", MAIN])["mount"]["playing"]["name"], "ben");
}
