//! Recordings and the history across joins, leaves, failures, backups and restores.

mod backup;
mod bin;
mod generations;
mod library;
mod missing;
mod month;
mod music;
mod operations;

use std::{
    fs,
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

use autoradio_system::{Cluster, Credentials, Host, NumberedListener, NumberedSource, frame_numbers, wait_until};
use serde_json::Value;

const STEP_TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
const FRAMES_MIN: u32 = 60;

/// Polls at a pace that leaves the CPU to the nodes.
fn wait_for(what: &str, mut holds: impl FnMut() -> bool) {
    wait_until(what, STEP_TIMEOUT, || holds().then_some(()).or_else(|| (sleep(POLL_INTERVAL), None).1));
}

fn create_recorded_mount(cluster: &Cluster, mount: &str, keep: &str) -> Credentials {
    let credentials = cluster.create_mount(1, mount);
    let _ = cluster.radioctl_ok(1, &["edit-mount", mount, "--record", keep]);
    credentials
}

/// The only broadcast of a mount, which had one listener.
struct Show {
    mount: String,
    /// The number of the last frame that the listener received.
    last_frame: u32,
    began: Instant,
    ended: Instant,
}

impl Show {
    /// Broadcasts for about two seconds at host `n`. The source stays on air until it is dropped.
    fn air(n: usize, credentials: &Credentials) -> (Self, NumberedSource) {
        let (began, mount) = (Instant::now(), credentials.mount.clone());
        let source = NumberedSource::start(Host::Node(n), credentials, b'a');
        let listen = || NumberedListener::try_start(Host::Node(n), &mount).ok();
        let (listener, _) = wait_until("the show has a listener", STEP_TIMEOUT, listen);
        let last_frame = || listener.runs().last().map(|run| run.last).filter(|last| *last >= FRAMES_MIN);
        let (last_frame, _) = wait_until("the listener receives the show", STEP_TIMEOUT, last_frame);
        (Self { mount, last_frame, began, ended: Instant::now() }, source)
    }

    fn has_frames(&self, cluster: &Cluster, n: usize) -> bool {
        recorded_frames(cluster, n, &self.mount, &["--from", "1h"]).starts_with(&Vec::from_iter(0..=self.last_frame))
    }

    fn has_session(&self, cluster: &Cluster, n: usize) -> bool {
        let sessions =
            cluster.json(n, &["stats", "--mount", &self.mount, "--from", "1h"])["total"]["sessions"].as_u64();
        assert!(sessions <= Some(1), "the listener of {} is counted {sessions:?} times", self.mount);
        sessions == Some(1)
    }

    fn is_stored(&self, cluster: &Cluster, n: usize) -> bool {
        self.has_frames(cluster, n) && self.has_session(cluster, n)
    }

    /// The warnings of a command for the time of this show.
    fn warnings(&self, cluster: &Cluster, n: usize, command: &[&str]) -> Vec<Value> {
        let from = format!("{}s", self.began.elapsed().as_secs() + 2);
        let until = format!("{}s", self.ended.elapsed().as_secs().saturating_sub(1).max(1));
        let result = cluster.json(n, &[command, &[&self.mount, "--from", &from, "--until", &until]].concat());
        result["warnings"].as_array().cloned().unwrap_or_default()
    }
}

fn recorded_frames(cluster: &Cluster, n: usize, mount: &str, range: &[&str]) -> Vec<u32> {
    let mut radioctl = Command::new(cluster.program(n, "radioctl"));
    radioctl.arg("--socket").arg(cluster.socket(n)).args(["recording", "get", mount, "--raw"]).args(range);
    frame_numbers(&radioctl.output().expect("radioctl runs").stdout)
}

/// Kills a node and deletes all its data.
fn destroy(cluster: &mut Cluster, n: usize) {
    cluster.kill(n);
    erase(cluster, n);
}

fn erase(cluster: &Cluster, n: usize) {
    for entry in fs::read_dir(cluster.data_dir(n)).expect("the data folder exists") {
        let path = entry.expect("the data folder is readable").path();
        if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }.expect("the data is deleted");
    }
}

/// Starts a daemon that belongs to no cluster, and restores a backup there.
fn restore_as_new_cluster(cluster: &mut Cluster, n: usize, place: &[&str]) {
    cluster.restart(n);
    wait_for("the daemon has a socket", || std::os::unix::net::UnixStream::connect(cluster.socket(n)).is_ok());
    let restored = transfer(cluster, n, &[&["restore", "--from"], place].concat());
    assert!(restored["new_cluster"].is_object(), "{restored}");
}

/// Runs a backup or a restore that must be complete.
fn transfer(cluster: &Cluster, n: usize, command: &[&str]) -> Value {
    let output = cluster.radioctl_ok(n, &[&["-o", "json"], command].concat());
    let result: Value = serde_json::from_str(&output).expect("JSON");
    assert_eq!(result["complete"], true, "{result}");
    result
}
