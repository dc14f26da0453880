//! Released versions, and fixtures that their real binaries wrote (`docs/testing.md`).
//!
//! `scripts/record-release` calls the `record` function of each submodule with a release's binaries. The tests in
//! `tests/system/releases.rs` run the current build on the results.

pub mod handover;
mod http;
pub mod interface;
mod parcel;
pub mod state;
pub mod workload;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::SystemTime,
};

use serde::{Serialize, de::DeserializeOwned};

use crate::{Cluster, Host, TIMEOUT, testbed::root, wait_until};

/// A line of `scripts/releases.txt`.
#[derive(Clone, Debug)]
pub struct Release {
    /// The commit, abbreviated.
    pub commit: String,
    /// The highest feature level that it supports.
    pub level: u32,
    /// The folder of its fixtures. That is an earlier release's folder if the two have the same formats.
    pub fixtures: String,
}

impl Release {
    /// All releases, oldest first.
    #[must_use]
    pub fn all() -> Vec<Self> {
        let parse = |line: String| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [commit, level, fixtures] => {
                let level = level.parse().expect("a feature level is a number");
                Self { commit: commit.into(), level, fixtures: fixtures.into() }
            }
            _ => panic!("scripts/releases.txt: expected COMMIT LEVEL FIXTURES, found {line:?}"),
        };
        lines(&root().join("scripts/releases.txt")).into_iter().map(parse).collect()
    }

    /// The releases that have fixtures of their own, oldest first.
    #[must_use]
    pub fn with_fixtures() -> Vec<Self> {
        Self::all().into_iter().filter(|release| release.fixtures == release.commit).collect()
    }

    #[must_use]
    pub fn latest() -> Self {
        Self::all().pop().expect("scripts/releases.txt lists a release")
    }

    #[must_use]
    pub fn fixture(&self, name: &str) -> PathBuf {
        input(&self.fixtures).join(name)
    }
}

/// A path in the folder that holds the fixtures and the inputs they are recorded from.
fn input(name: &str) -> PathBuf {
    root().join("node/testing/system/releases").join(name)
}

/// The lines of a file, without comments and empty lines.
fn lines(path: &Path) -> Vec<String> {
    let text = String::from_utf8(read(path)).expect("the file is UTF-8");
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect()
}

fn read(path: &Path) -> Vec<u8> {
    fs::read(path).unwrap_or_else(|error| panic!("cannot read {}: {error}", path.display()))
}

fn write(path: &Path, bytes: &[u8]) {
    let written = fs::create_dir_all(path.parent().expect("a file has a folder")).and_then(|()| fs::write(path, bytes));
    written.unwrap_or_else(|error| panic!("cannot write {}: {error}", path.display()));
}

fn read_json<T: DeserializeOwned>(path: &Path) -> T {
    serde_json::from_slice(&read(path)).unwrap_or_else(|error| panic!("cannot parse {}: {error}", path.display()))
}

fn write_json(path: &Path, value: &impl Serialize) {
    write(path, (serde_json::to_string_pretty(value).expect("plain data") + "\n").as_bytes());
}

/// Archives the content of a folder, without owners and times.
fn pack(folder: &Path, archive: &Path) {
    write(archive, b"");
    tar(
        &["--create", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0"],
        archive,
        folder,
        &["."],
    );
}

fn unpack(archive: &Path, folder: &Path) {
    tar(&["--extract", "--touch"], archive, folder, &[]);
}

fn tar(options: &[&str], archive: &Path, folder: &Path, members: &[&str]) {
    let mut tar = Command::new("tar");
    tar.args(options).args(["--xz", "--file"]).arg(archive).arg("--directory").arg(folder).args(members);
    assert!(tar.status().expect("tar runs").success(), "{tar:?}");
}

fn now_s() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970").as_secs()
}

/// Creates a testbed of one host that runs `binaries`, or the current build if `None`. The calling thread moves into
/// the host's network namespace.
fn single_host(binaries: Option<&Path>) -> Cluster {
    let mut cluster = Cluster::idle(1, &["--icecast", "off", "--http-listen", http::HTTP_PORT]);
    cluster.install(1, binaries.map(Path::to_owned));
    cluster.testbed.enter(Host::Node(1));
    cluster
}

/// Sets the host's clock. At the time of a fixture's recording, its tokens and certificates have not expired.
fn turn_clock_back(cluster: &mut Cluster, time_s: u64) {
    cluster.give_clock(1).expect("libfaketime is installed");
    cluster.set_clock(1, &format!("{:+}", time_s.cast_signed() - now_s().cast_signed()));
}

/// Waits until node `n` reports a healthy cluster. The hosts run without Liquidsoap, which some versions count as a problem
/// if a mount needs it.
pub fn wait_healthy(cluster: &Cluster, n: usize) {
    wait_until(&format!("host{n} is healthy"), TIMEOUT, || {
        let status = cluster.status(n);
        let lacks_only_liquidsoap = matches!(&status["problems"].as_array()?[..],
            [problem] if problem.as_str()?.contains("install liquidsoap"));
        (status["health"] == "healthy" || lacks_only_liquidsoap).then_some(())
    });
}

/// Runs a shell command on host `n`, where `radioctl` and `etcdctl` talk to the host's node, and `$NODE` is its address.
/// Returns the exit code, standard output and standard error. All hosts share one working directory, [`work_dir`].
#[must_use]
pub fn shell(cluster: &Cluster, n: usize, command: &str) -> (i32, String, String) {
    let radioctl = cluster.program(n, "radioctl");
    let binaries = radioctl.parent().expect("a program has a folder").display();
    let variables = [
        format!("--chdir={}", work_dir(cluster).display()),
        format!("PATH={binaries}:{}", std::env::var("PATH").expect("PATH is set")),
        format!("AUTORADIO_ADMIN_SOCKET={}", cluster.socket(n).display()),
        format!("NODE={}", Host::Node(n).ip()),
        "AUTORADIO_ENVIRONMENT_FILES=none".to_owned(),
        "ETCDCTL_API=3".to_owned(),
        "ETCDCTL_COMMAND_TIMEOUT=30s".to_owned(),
        "ETCDCTL_DIAL_TIMEOUT=30s".to_owned(),
    ];
    let (variables, timeout_s) = (variables.each_ref().map(String::as_str), (TIMEOUT * 3).as_secs().to_string());
    cluster.exec(
        n,
        &[&["env"], &variables[..], &["timeout", &timeout_s, "bash", "-o", "pipefail", "-c", command]].concat(),
    )
}

/// Like [`shell`], for a command that must succeed. Returns its standard output.
pub fn shell_ok(cluster: &Cluster, n: usize, command: &str) -> String {
    let (code, out, err) = shell(cluster, n, command);
    assert_eq!(code, 0, "{command} on host{n}: {out}{err}");
    out
}

/// The working directory of [`shell`].
#[must_use]
pub fn work_dir(cluster: &Cluster) -> PathBuf {
    cluster.testbed.folder("work")
}
