//! Helpers for the tests that delete, lose and restore music.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use autoradio_system::Cluster;
use serde_json::Value;

use crate::playlists::make_track;

/// Runs a command whose words are separated by spaces, and which must succeed.
pub(super) fn run(cluster: &Cluster, n: usize, line: &str) -> String {
    cluster.radioctl_ok(n, &Vec::from_iter(line.split(' ')))
}

/// Runs a command that must fail, and returns all its output.
pub(super) fn fail(cluster: &Cluster, n: usize, line: &str) -> String {
    let (code, out, error) = cluster.radioctl(n, &Vec::from_iter(line.split(' ')));
    assert_ne!(code, 0, "{line}: {out}");
    out + &error
}

pub(super) fn json(cluster: &Cluster, n: usize, line: &str) -> Value {
    cluster.json(n, &Vec::from_iter(line.split(' ')))
}

/// One text of each element of a list.
pub(super) fn texts(list: &Value, pointer: &str) -> Vec<String> {
    let all = list.as_array().unwrap_or_else(|| panic!("{list} is not a list")).iter();
    all.map(|it| it.pointer(pointer).and_then(Value::as_str).expect("a text").to_owned()).collect()
}

/// Adds the track `FOLDER/NUMBER.wav`, and returns the command's output.
pub(super) fn add_track(cluster: &Cluster, n: usize, folder: &str, number: usize) -> String {
    let (source, name) = (cluster.testbed.folder("uploads"), format!("{number}.wav"));
    if !source.join(&name).exists() {
        make_track(&source, &name, &format!("sine={}:r=8000:d=2", 300 + 10 * number));
    }
    run(cluster, n, &format!("library add {} --folder {folder}", source.join(name).display()))
}

pub(super) fn tracks(cluster: &Cluster, n: usize) -> Vec<String> {
    texts(&json(cluster, n, "library list")["tracks"], "/paths/0")
}

/// The files of audio below a backup or a data folder.
pub(super) fn audio_files(folder: &Path) -> BTreeSet<PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    paths
        .flat_map(
            |path| if path.extension().is_some_and(|it| it == "track1") { [path].into() } else { audio_files(&path) },
        )
        .collect()
}

/// The items of a restore that have this state, each as `KIND NAME`.
pub(super) fn items(result: &Value, state: &str) -> Vec<String> {
    let all = result["items"].as_array().unwrap_or_else(|| panic!("{result} has no items")).iter();
    let name =
        |it: &Value| format!("{} {}", it["kind"].as_str().expect("a kind"), it["name"].as_str().expect("a name"));
    all.filter(|it| it["state"] == state).map(name).collect()
}

/// Confirms the recovery of a node that has lost its majority. Returns the plan.
pub(super) fn recover(cluster: &Cluster, n: usize, reachable: usize) -> Value {
    let mut plan = Value::Null;
    super::wait_for("the node offers a recovery", || {
        plan = json(cluster, n, "raft recover");
        plan["survivors"].as_array().is_some_and(|others| others.len() + 1 == reachable)
    });
    run(cluster, n, &format!("raft recover --discard-data --confirm {}", plan["cluster_id"].as_str().expect("an id")));
    super::wait_for("the new cluster runs", || cluster.status(n)["quorum"] == true);
    plan
}
