//! Programmes a day with radioctl: the manual's example, its preview and its export, and edits of the queue.

use std::fs;

use autoradio_system::Cluster;
use serde_json::Value;

use crate::playlists::{make_track, wait_for, wait_on_air};

const MOUNT: &str = "/live.mp3";
const MANUAL: &str = include_str!("../../../../../docs/streaming/programming.md");

/// Adds a folder of the library whose tracks each last `seconds`. Their tones differ, so that none is a duplicate.
fn add_folder(cluster: &Cluster, folder: &str, tones_hz: &[u32], seconds: u32) {
    let local = cluster.testbed.folder(&folder.replace('/', "-"));
    let files = tones_hz.iter().map(|hz| {
        make_track(&local, &format!("{hz}.flac"), &format!("sine={hz}:r=8000:d={seconds}"));
        local.join(format!("{hz}.flac")).display().to_string()
    });
    let files: Vec<_> = files.collect();
    let files = files.iter().map(String::as_str);
    let _ = cluster.radioctl_ok(1, &Vec::from_iter(["library", "add", "--folder", folder].into_iter().chain(files)));
}

/// Runs a line whose words may be in double quotes.
fn run(cluster: &Cluster, line: &str) -> String {
    let parts = line.split('"').zip([false, true].into_iter().cycle());
    let words = parts.flat_map(|(part, is_quoted)| part.split(move |c| c == ' ' && !is_quoted));
    cluster.radioctl_ok(1, &Vec::from_iter(words.filter(|word| !word.is_empty())))
}

fn texts(list: &Value, field: &str) -> Vec<String> {
    list.as_array().expect("a list").iter().map(|item| item[field].as_str().unwrap_or_default().to_owned()).collect()
}

#[test]
#[ignore = "needs root and network namespaces"]
fn ordinary_day_of_the_manual_is_previewed_and_exported() {
    let cluster = Cluster::up(1);
    for (folder, tones_hz, seconds) in [
        ("Music/New", &[300, 310][..], 200),
        ("Music/Old", &[400, 410], 200),
        ("IDs", &[500], 3),
        ("News", &[600], 60),
        ("Spots/Bakery", &[700], 10),
        ("Spots/Garage", &[800], 10),
    ] {
        add_folder(&cluster, folder, tones_hz, seconds);
    }
    run(&cluster, "library edit --folder Music/New --genre Pop --year 2024");
    run(&cluster, "library edit --folder Music/Old --year 1975");
    run(&cluster, "create-mount /live.mp3");
    let example = MANUAL.split("\n## ").find(|section| section.starts_with("An ordinary day")).expect("the section");
    // The news is uploaded, because the manual's URL does not exist.
    let lines = example.lines().filter_map(|line| line.strip_prefix("    radioctl "));
    for line in lines.filter(|line| !line.starts_with("download ")) {
        run(&cluster, &line.replace("2027-03-31", "2090-03-31"));
    }
    let day = cluster.json(1, &["programme", MOUNT, "--date", "tomorrow"]);
    let playlists = texts(&day["entries"], "playlist");
    let count = |name: &str| playlists.iter().filter(|playlist| *playlist == name).count();
    assert_eq!(["news", "bakery", "garage"].map(count), [17, 28, 28], "{}", day["problems"]);
    assert!(["ids", "hits", "oldies"].iter().all(|name| count(name) > 10), "{playlists:?}");

    let file = cluster.testbed.folder("export").join("station.toml");
    fs::write(&file, run(&cluster, "export")).expect("the file is written");
    let applied = cluster.json(1, &["apply", "-f", &file.display().to_string()]);
    assert_eq!(applied["changes"], Value::Array(Vec::new()), "{applied}");
    let (code, _, error) = cluster.radioctl(1, &["playlist", "delete", "bakery", "--yes"]);
    assert!(code != 0 && error.contains("radioctl playlist edit break"), "{error}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn moved_song_is_queued_once_and_a_pin_is_listed_until_it_is_removed() {
    let cluster = Cluster::up(1);
    add_folder(&cluster, "Music", &[300, 400, 500, 600, 700, 800], 300);
    run(&cluster, "playlist create songs");
    run(&cluster, "create-mount /live.mp3 --playlist songs");
    wait_on_air(&cluster, 1, MOUNT);
    let queue = || cluster.json(1, &["queue", MOUNT]);
    wait_for("the first song plays", || (queue()["current"]["title"] == "300").then_some(()));
    run(&cluster, "queue /live.mp3 move 3 1");
    assert_eq!(texts(&queue()["upcoming"], "title")[..6], ["600", "400", "500", "700", "800", "300"]);
    run(&cluster, "queue /live.mp3 move 1 4");
    assert_eq!(texts(&queue()["upcoming"], "title")[..6], ["400", "500", "700", "600", "800", "300"]);

    run(&cluster, "queue /live.mp3 pin 500.flac --at 3h");
    run(&cluster, "queue /live.mp3 pin 400.flac --at 2h --wait");
    let pins = queue()["pins"].clone();
    assert_eq!(texts(&pins, "title"), ["400", "500"]);
    for id in texts(&pins, "id") {
        run(&cluster, &format!("queue /live.mp3 remove {id}"));
    }
    assert_eq!(queue()["pins"], Value::Array(Vec::new()));
}
