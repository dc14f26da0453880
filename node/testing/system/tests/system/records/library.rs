//! Synchronizing, editing and moving tracks with radioctl.

use std::{fs, path::Path};

use autoradio_system::{Cluster, Host};
use serde_json::Value;

use super::{
    music::{add_track, fail, json, run, texts, tracks},
    wait_for,
};
use crate::playlists::make_track;

fn write_tone(folder: &Path, name: &str, hz: u32) {
    fs::create_dir_all(folder).expect("a folder");
    let _is_new = fs::remove_file(folder.join(name));
    make_track(folder, name, &format!("sine={hz}:r=8000:d=2"));
}

/// The command line of a sync whose cache lies in the testbed.
fn sync_line(cluster: &Cluster, folder: &Path, options: &str) -> Vec<String> {
    let (cache, program, socket) = (cluster.testbed.folder("cache"), cluster.program(1, "radioctl"), cluster.socket(1));
    let radioctl =
        format!("env XDG_CACHE_HOME={} {} --socket {}", cache.display(), program.display(), socket.display());
    format!("{radioctl} -o json library sync {} {options}", folder.display())
        .split_whitespace()
        .map(String::from)
        .collect()
}

fn sync(cluster: &Cluster, folder: &Path, options: &str) -> (i32, Value) {
    let line = sync_line(cluster, folder, options);
    let (code, out, _) = cluster.exec(1, &Vec::from_iter(line.iter().map(String::as_str)));
    (code, serde_json::from_str(&out).unwrap_or(Value::Null))
}

fn listed(cluster: &Cluster, options: &str, pointer: &str) -> Vec<String> {
    texts(&json(cluster, 1, &format!("library list {options}"))["tracks"], pointer)
}

#[test]
#[ignore = "needs root and network namespaces"]
fn sync_follows_a_folder_and_keeps_identities() {
    let cluster = Cluster::up(1);
    let music = cluster.testbed.folder("local").join("Music");
    drop(add_track(&cluster, 1, "Other", 1));
    write_tone(&music.join("Jazz"), "a.wav", 400);
    write_tone(&music, "news.wav", 500);
    write_tone(&music, "old.wav", 600);
    fs::copy(cluster.testbed.folder("uploads").join("1.wav"), music.join("copy.wav")).expect("a copy");
    assert_eq!(sync(&cluster, &music, "").0, 0);
    run(&cluster, 1, "playlist create mix --track Music/news.wav --folder Music/Jazz");
    let ids = listed(&cluster, "--playlist mix", "/id");

    fs::rename(music.join("Jazz"), music.join("Swing")).expect("a rename");
    write_tone(&music, "news.wav", 700);
    for name in ["old.wav", "copy.wav"] {
        fs::remove_file(music.join(name)).expect("a deletion");
    }
    let before = tracks(&cluster, 1);
    assert_eq!(sync(&cluster, &music, "--dry-run").1["deleted"][0], "Music/old.wav");
    assert_eq!(sync(&cluster, &music, "").0, 2, "a deletion needs confirmation");
    assert_eq!(sync(&cluster, &music.join("absent"), "--folder Music --yes").0, 1);
    assert_eq!(tracks(&cluster, 1), before);

    let (code, done) = sync(&cluster, &music, "--yes");
    assert!(code == 0 && done["replaced"][0] == "Music/news.wav" && done["removed"][0] == "Music/copy.wav", "{done}");
    assert_eq!(tracks(&cluster, 1), ["Music/news.wav", "Music/Swing/a.wav", "Other/1.wav"]);
    assert_eq!(listed(&cluster, "--playlist mix", "/id"), ids);
    assert!(run(&cluster, 1, "bin list").contains("old"));
    assert_eq!(sync(&cluster, &music, "").1["unchanged"], 2);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn watched_folder_feeds_the_library() {
    let cluster = Cluster::up(1);
    let news = cluster.testbed.folder("local").join("News");
    let line = sync_line(&cluster, &news, "--watch --interval 1s --yes");
    let _watch = cluster.testbed.spawn(Host::Node(1), "sync.log", &Vec::from_iter(line.iter().map(String::as_str)));
    write_tone(&news, "a.wav", 400);
    fs::write(news.join("broken.mp3"), "not audio").expect("a file");
    wait_for("the file is uploaded", || tracks(&cluster, 1) == ["News/a.wav"]);
    write_tone(&news, "b.wav", 500);
    fs::remove_file(news.join("a.wav")).expect("a deletion");
    wait_for("the library follows", || tracks(&cluster, 1) == ["News/b.wav"]);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn tracks_are_edited_moved_and_replaced_together() {
    let cluster = Cluster::up(1);
    run(&cluster, 1, "create-mount /jazz.mp3");
    (1..=3).for_each(|number| drop(add_track(&cluster, 1, "Jazz", number)));
    run(&cluster, 1, "library edit --folder Jazz --genre Swing --year 1959");
    assert_eq!(listed(&cluster, "--folder Jazz", "/genre"), ["Swing"; 3]);
    let track = &json(&cluster, 1, "library edit 1.wav --start 0.5s --segue 1.5s --gain -2")["track"];
    assert!(track["start_ms"] == 500 && track["segue_ms"] == 1_500 && track["year"] == 1959, "{track}");
    assert_eq!(json(&cluster, 1, "library edit 1.wav --clear start,segue,gain")["track"]["start_ms"], 0);

    run(&cluster, 1, "library move 1.wav 2.wav Best");
    run(&cluster, 1, "library move Jazz Old/Swing");
    assert!(fail(&cluster, 1, "library move 1.wav Best/2.wav").contains("Best/2.wav"));
    assert_eq!(listed(&cluster, "--sort -path", "/paths/0"), ["Old/Swing/3.wav", "Best/2.wav", "Best/1.wav"]);
    assert_eq!(texts(&json(&cluster, 1, "library folders")["folders"], "/path"), ["Best", "Old"]);

    write_tone(&cluster.testbed.folder("uploads"), "1.wav", 900);
    assert!(add_track(&cluster, 1, "Best", 1).contains("Replaced the audio of 1 track"));
    run(&cluster, 1, "library edit --folder Best --give-to /jazz.mp3");
    assert_eq!(listed(&cluster, "--mount /jazz.mp3", "/genre"), ["Swing"; 2]);
}
