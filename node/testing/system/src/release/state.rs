//! Stored state: a data folder with a snapshot, a log tail, the history and recordings, backups, and what the release
//! reported about them.

use std::{collections::BTreeMap, io::Write, path::Path};

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Release, http, input, lines, read_json, shell, shell_ok, work_dir, workload, write_json};
use crate::{Cluster, TIMEOUT, wait_until};

const DATA: &str = "data.tar.xz";
const BACKUP: &str = "backup.tar.xz";
const FULL_BACKUP: &str = "full-backup.tar.xz";
const STATE: &str = "state.json";

/// The backups are made some seconds after the state is recorded, and a restore must come later still.
const RESTORE_AFTER_S: u64 = 60;

/// The login that `populate.sh` creates before it enables authentication.
const AS_ROOT: &str = "export ETCDCTL_USER=root:root-password";

/// Fields that describe the responding node rather than stored state. An `etag` is a hash of the reply's other fields.
const VOLATILE: [&str; 4] = ["answered_by", "etag", "header", "ready"];

/// The stored fields of a mount in radioctl's output. The others describe what is on air.
const STORED_IN_MOUNT: [&str; 3] = ["name", "username", "settings"];

/// The keys whose earlier values an upgrade erases: those about sources, and the key of the listener hashes.
const ERASED_PREFIXES: [&str; 2] = ["autoradio/origins/", "autoradio/jobs/history/secret"];

const EARLIER_DEFAULT_EXPIRY_S: u64 = 14 * 86_400;

/// What a node reported about its stored state.
#[derive(Debug, Serialize, Deserialize)]
pub struct State {
    recorded_at_s: u64,
    /// The store's revision when the state was recorded. The commands get it as `$REVISION`.
    revision: u64,
    /// The `NAME=value` lines that `populate.sh` left for the commands: cookies, tokens and times.
    #[serde(default)]
    variables: Vec<String>,
    /// Mount, user and password of each source.
    logins: Vec<[String; 3]>,
    /// The output of commands that must give the same result in a cluster restored from a backup.
    everywhere: BTreeMap<String, Value>,
    /// The output of commands whose result depends on the cluster's identity, and so changes with a restore.
    same_cluster: BTreeMap<String, Value>,
    /// The output of commands that read data outside Raft, which only a full backup restores.
    #[serde(default)]
    full_backup: BTreeMap<String, Value>,
}

/// Runs one stage of `populate.sh` on host 1: `accepted`, then `tail`.
pub fn populate(cluster: &Cluster, stage: &str) {
    shell_ok(cluster, 1, &format!("bash '{}' {stage}", input("populate.sh").display()));
}

/// Writes the fixtures with the release's binaries.
pub fn record(release: &Release, binaries: &Path) {
    let mut cluster = super::single_host(Some(binaries));
    cluster.init();
    super::wait_healthy(&cluster, 1);
    populate(&cluster, "accepted");
    let snapshot = workload::write_until_snapshot(&cluster, 1, 0);
    populate(&cluster, "tail");
    assert_eq!(workload::newest_snapshot(&cluster, 1), snapshot, "the rejected writes are in the log tail");
    write_json(&release.fixture(STATE), &State::of(&cluster, 1));
    shell_ok(&cluster, 1, "mkdir backup && radioctl backup >backup/backup");
    shell_ok(&cluster, 1, "radioctl backup --to full-backup");
    super::pack(&work_dir(&cluster).join("full-backup"), &release.fixture(FULL_BACKUP));
    assert_eq!(cluster.terminate(1), 0);
    super::pack(&work_dir(&cluster).join("backup"), &release.fixture(BACKUP));
    super::pack(&cluster.data_dir(1), &release.fixture(DATA));
}

/// Starts the current build on the release's data folder. Then restarts it on the same folder, which the current build
/// has now written to.
pub fn check_data_folder(release: &Release) {
    let state: State = read_json(&release.fixture(STATE));
    let mut cluster = super::single_host(None);
    super::turn_clock_back(&mut cluster, state.recorded_at_s);
    super::unpack(&release.fixture(DATA), &cluster.data_dir(1));
    assert!(workload::newest_snapshot(&cluster, 1) > 0, "the fixture has a snapshot");
    for is_last in [false, true] {
        cluster.restart(1);
        super::wait_healthy(&cluster, 1);
        state.assert_kept(&cluster, 1);
        // Connect sources only in the last pass, because they change what the node reports about their mounts.
        if is_last {
            state.assert_sources_play();
        }
        assert_eq!(cluster.terminate(1), 0);
    }
}

/// Whether the release's fixtures include a full backup.
#[must_use]
pub fn has_full_backup(release: &Release) -> bool {
    !read_json::<State>(&release.fixture(STATE)).full_backup.is_empty()
}

/// The release's backup of its store.
#[must_use]
pub fn backup(release: &Release) -> Vec<u8> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    super::unpack(&release.fixture(BACKUP), folder.path());
    super::read(&folder.path().join("backup"))
}

/// Restores the release's backup of its store with the current build.
pub fn check_backup(release: &Release) {
    let (state, _cluster) = restore(release, BACKUP, "radioctl restore backup");
    state.assert_sources_play();
}

/// Restores the release's full backup with the current build.
pub fn check_full_backup(release: &Release) {
    let (state, cluster) = restore(release, FULL_BACKUP, "radioctl restore --from .");
    state.assert_reports(&cluster, 1, &state.full_backup);
    state.assert_sources_play();
    continue_backup(&cluster);
}

/// The release's run must stay the first generation when its tracks are gone from the cluster and from later runs.
fn continue_backup(cluster: &Cluster) {
    // The leader reads an earlier release's tracks again in the background, which adds their checksums.
    let when_read =
        || Some(shell_ok(cluster, 1, "radioctl -o json library list")).filter(|it| !it.contains(r#""sha256": null"#));
    let tracks = || wait_until("the tracks have been read again", TIMEOUT, when_read).0;
    let before = tracks();
    shell_ok(cluster, 1, "radioctl cluster set trial false");
    if before.contains("paths") {
        shell_ok(cluster, 1, "radioctl library delete --folder / --yes --purge");
    }
    shell_ok(
        cluster,
        1,
        "radioctl backup --to . && radioctl backup --to . && radioctl restore --from . --at 1 --only tracks",
    );
    assert_eq!(tracks(), before);
    shell_ok(cluster, 1, "radioctl library missing");
}

/// Unpacks a fixture, runs the command that makes a new cluster of it, and checks the store.
fn restore(release: &Release, fixture: &str, command: &str) -> (State, Cluster) {
    let state: State = read_json(&release.fixture(STATE));
    let mut cluster = super::single_host(None);
    super::turn_clock_back(&mut cluster, state.recorded_at_s + RESTORE_AFTER_S);
    super::unpack(&release.fixture(fixture), &work_dir(&cluster));
    cluster.restart(1);
    let is_waiting = || cluster.radioctl(1, &["status"]).2.contains("autoradio-node init").then_some(());
    wait_until("the node waits for a cluster", TIMEOUT, is_waiting);
    shell_ok(&cluster, 1, command);
    super::wait_healthy(&cluster, 1);
    state.assert_reports(&cluster, 1, &state.everywhere);
    (state, cluster)
}

impl State {
    /// Runs the commands of `reports.txt` on host `n`, after both stages of [`populate`].
    #[must_use]
    pub fn of(cluster: &Cluster, n: usize) -> Self {
        let header = shell_ok(cluster, n, &format!("{AS_ROOT}; etcdctl get app/last -w json"));
        let header: Value = serde_json::from_str(&header).expect("JSON");
        let login = |line: String| -> [String; 3] {
            line.split(' ').map(str::to_owned).collect::<Vec<_>>().try_into().expect("mount, user and password")
        };
        let mut state = Self {
            recorded_at_s: super::now_s(),
            revision: header["header"]["revision"].as_u64().expect("a revision"),
            variables: lines(&work_dir(cluster).join("variables")),
            logins: lines(&work_dir(cluster).join("logins")).into_iter().map(login).collect(),
            everywhere: BTreeMap::new(),
            same_cluster: BTreeMap::new(),
            full_backup: BTreeMap::new(),
        };
        for line in lines(&input("reports.txt")) {
            let (scope, command) = line.split_once(' ').expect("a scope and a command");
            let output = state.report(cluster, n, command).unwrap_or_else(|error| panic!("{command}: {error}"));
            match scope {
                "everywhere" => state.everywhere.insert(command.into(), output),
                "same-cluster" => state.same_cluster.insert(command.into(), output),
                "full-backup" => state.full_backup.insert(command.into(), output),
                _ => panic!("reports.txt: unknown scope {scope:?}"),
            };
        }
        state
    }

    /// Asserts that node `n` reports everything that was recorded. It may report additional fields.
    pub fn assert_kept(&self, cluster: &Cluster, n: usize) {
        self.assert_reports(cluster, n, &self.everywhere);
        self.assert_reports(cluster, n, &self.same_cluster);
    }

    /// Asserts that each recorded login can send to its mount on host 1, and that a listener gets the stream. The calling
    /// thread must be in the network of one of the hosts.
    pub fn assert_sources_play(&self) {
        // Five seconds of MP3 at 128 kbit/s.
        let audio = [&b"\xff\xfb\x90\x00"[..], &[0; 413]].concat().repeat(200);
        for [mount, user, password] in &self.logins {
            assert!(http::source(mount, user, "wrong", "audio/mpeg").is_none(), "{mount} accepts a wrong password");
            let connect = || http::source(mount, user, password, "audio/mpeg");
            let (mut source, _) = wait_until(&format!("{user} can send to {mount}"), TIMEOUT, connect);
            source.write_all(&audio).expect("the source is connected");
            let (listener, _) = wait_until(&format!("{mount} plays"), TIMEOUT, || http::listener(mount, &[]));
            assert_eq!(listener.peek(&mut [0]).ok(), Some(1), "a listener of {mount} receives audio");
        }
    }

    fn assert_reports(&self, cluster: &Cluster, n: usize, reports: &BTreeMap<String, Value>) {
        assert!(!reports.is_empty(), "something was recorded");
        let mut lost = Vec::new();
        for (command, mut recorded) in reports.clone() {
            remove_volatile(&mut recorded);
            match self.report(cluster, n, &command) {
                Ok(output) => differences(&recorded, &output, &format!("{command}: "), &mut lost),
                Err(error) => lost.push(format!("{command}: {error}")),
            }
        }
        assert!(lost.is_empty(), "host{n} differs from the recorded state:\n{}", lost.join("\n"));
    }

    fn report(&self, cluster: &Cluster, n: usize, command: &str) -> Result<Value, String> {
        let variables = format!("{AS_ROOT} REVISION={} {}", self.revision, self.variables.join(" "));
        let command = if command.contains("recordings/audio") {
            command.replace("| cksum", &format!("| python3 {} | cksum", super::input("as-xing.py").display()))
        } else {
            command.to_owned()
        };
        let (code, out, err) = shell(cluster, n, &format!("{variables}; {command}"));
        if code != 0 {
            return Err(format!("exit code {code}: {err}"));
        }
        let mut output: Value = serde_json::from_str(&out).unwrap_or_else(|_| out.lines().collect());
        remove_volatile(&mut output);
        Ok(output)
    }
}

fn remove_volatile(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            let is_mount = STORED_IN_MOUNT.iter().all(|name| fields.contains_key(*name));
            fields.retain(|name, _| {
                if is_mount { STORED_IN_MOUNT.contains(&name.as_str()) } else { !VOLATILE.contains(&name.as_str()) }
            });
            fields.values_mut().for_each(remove_volatile);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_volatile),
        _ => {}
    }
}

/// Lists where `current` lacks or contradicts `recorded`. Objects may gain fields. Lists must keep their length, except
/// for the audit log, which is sorted newest first and may grow. A later version may also find more problems in a feed.
fn differences(recorded: &Value, current: &Value, path: &str, found: &mut Vec<String>) {
    match (recorded, current) {
        (Value::Object(fields), Value::Object(_)) => {
            for (name, value) in fields.iter().filter(|(name, _)| !is_changed_by_upgrade(recorded, current, name)) {
                differences(value, &current[name], &format!("{path}.{name}"), found);
            }
        }
        (Value::Array(old), Value::Array(new))
            if path.ends_with(".feed_problems") && old.iter().all(|problem| new.contains(problem)) => {}
        (Value::Array(old), Value::Array(new))
            if old.len() == new.len() || path.ends_with(".entries") && old.len() < new.len() =>
        {
            for (index, (old, new)) in old.iter().zip(&new[new.len() - old.len()..]).enumerate() {
                differences(old, new, &format!("{path}[{index}]"), found);
            }
        }
        _ if recorded == current => {}
        _ => found.push(format!("{path} was {recorded} and is {current}")),
    }
}

/// Whether the changelog announces that an upgrade changes this field. It turns on conversion beside playlists. It removes
/// an erased value, the expiry of a show that never chose one, and that of audio that a person uploaded.
fn is_changed_by_upgrade(recorded: &Value, current: &Value, field: &str) -> bool {
    if field == "convert_sources" {
        return current[field] == true && recorded["playlist"].get(0).is_some();
    }
    current[field].is_null()
        && match field {
            "value" => {
                let key = BASE64.decode(recorded["key"].as_str().unwrap_or_default().as_bytes()).unwrap_or_default();
                ERASED_PREFIXES.iter().any(|prefix| key.starts_with(prefix.as_bytes()))
            }
            "expire_s" => recorded[field] == EARLIER_DEFAULT_EXPIRY_S,
            "kept_until_ms" | "expires_ms" => recorded["source"] == "replacement",
            _ => false,
        }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn count(recorded: &Value, current: &Value) -> usize {
        let mut found = Vec::new();
        differences(recorded, current, "", &mut found);
        found.len()
    }

    #[test]
    fn only_new_fields_and_newer_audit_entries_are_tolerated() {
        let recorded = json!({"kvs": [{"key": "a"}], "entries": [2, 1]});
        assert_eq!(count(&recorded, &json!({"kvs": [{"key": "a", "new": 1}], "entries": [3, 2, 1]})), 0);
        assert_eq!(count(&recorded, &json!({"kvs": [{"key": "b"}], "entries": [2, 1]})), 1);
        assert_eq!(count(&recorded, &json!({"kvs": [{"key": "b"}, {"key": "a"}], "entries": [2]})), 2);
        assert_eq!(count(&recorded, &json!({"entries": [2, 9, 1]})), 2);
    }
}
