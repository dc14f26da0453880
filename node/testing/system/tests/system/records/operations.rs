//! Runs routine operations and failures in a seeded order, with a short show before each. Every frame and session must
//! stay, unless an operation was allowed to lose it. In that case, results must name it as missing.

use std::{fs, process::Command};

use autoradio_launcher::voters_among;
use autoradio_system::{Cluster, Credentials, Host};

use super::{Show, create_recorded_mount, destroy, erase, restore_as_new_cluster, transfer, wait_for};

const HOSTS: usize = 4;

#[derive(Clone, Copy, Debug)]
enum Operation {
    /// A node joins, and another one leaves at once.
    Replace,
    Leave,
    Kill,
    /// A node loses its disk, and is removed.
    Remove,
    /// One of two nodes loses its disk.
    Recover,
    FullDisk,
    WrongClocks,
    Backup,
    Restore,
    /// All nodes lose their disks.
    Disaster,
}

use Operation::{Backup, Disaster, FullDisk, Kill, Leave, Recover, Remove, Replace, Restore, WrongClocks};

const OPERATIONS: [Operation; 11] =
    [Replace, Replace, Leave, Kill, Remove, Recover, FullDisk, WrongClocks, Backup, Restore, Disaster];

struct Record {
    show: Show,
    is_saved: bool,
    may_be_lost: bool,
}

struct Station {
    cluster: Cluster,
    rng: fastrand::Rng,
    members: Vec<usize>,
    mounts: Vec<Credentials>,
    records: Vec<Record>,
    backup: String,
}

#[test]
#[ignore = "needs root and network namespaces"]
fn every_frame_and_session_is_there_or_named_as_missing_after_seeded_operations() {
    let mut cluster = Cluster::idle(HOSTS, &["--icecast", "off"]);
    if let Err(reason) = (1..=HOSTS).try_for_each(|n| cluster.give_disk(n).and_then(|()| cluster.give_clock(n))) {
        return autoradio_skip::skip(&reason);
    }
    cluster.form(2);
    cluster.testbed.enter(Host::Client);
    let mount = |number| create_recorded_mount(&cluster, &format!("/show{number}.mp3"), "1h");
    let mounts = (0..OPERATIONS.len() + 2).map(mount).collect();
    let backup = cluster.testbed.folder("backup").display().to_string();
    let rng = fastrand::Rng::with_seed(crate::chaos::seed());
    let mut station = Station { cluster, rng, members: vec![1, 2], mounts, records: Vec::new(), backup };
    let mut operations = OPERATIONS;
    station.rng.shuffle(&mut operations);
    for operation in [Backup].into_iter().chain(operations) {
        let n = station.any_member();
        station.air(n);
        let show = &station.records.last().expect("a show").show;
        wait_for("the show is stored", || show.is_stored(&station.cluster, n));
        println!("{operation:?} after {} with the hosts {:?}", show.mount, station.members);
        station.apply(operation);
        station.check();
    }
    // The gaps must outlast the processes that saw them.
    station.cluster.kill_all();
    station.members.iter().for_each(|n| station.cluster.restart(*n));
    station.check();
}

impl Station {
    fn any_member(&mut self) -> usize {
        self.members[self.rng.usize(..self.members.len())]
    }

    fn take_member(&mut self) -> usize {
        self.members.swap_remove(self.rng.usize(..self.members.len()))
    }

    fn air(&mut self, n: usize) {
        let (show, _source) = Show::air(n, &self.mounts.pop().expect("an unused mount"));
        self.records.push(Record { show, is_saved: false, may_be_lost: false });
    }

    fn apply(&mut self, operation: Operation) {
        match operation {
            Replace => {
                self.resize(self.members.len().min(HOSTS - 1));
                let old = self.any_member();
                self.resize(self.members.len() + 1);
                self.leave(old);
            }
            Leave => self.resize(if self.members.len() > 1 { self.members.len() - 1 } else { 2 }),
            Kill => {
                let n = self.any_member();
                self.cluster.kill(n);
                self.cluster.restart(n);
            }
            Remove => self.remove(),
            Recover => self.recover(),
            FullDisk => self.fill_disk(),
            WrongClocks => self.mislead_clocks(),
            Backup => {
                let n = self.any_member();
                transfer(&self.cluster, n, &["backup", "--to", &self.backup]);
                self.records.iter_mut().for_each(|it| it.is_saved |= it.show.is_stored(&self.cluster, n));
            }
            Restore => {
                let n = self.any_member();
                transfer(&self.cluster, n, &["restore", "--from", &self.backup]);
                self.records.iter_mut().for_each(|it| it.may_be_lost &= !it.is_saved);
            }
            Disaster => {
                self.members.drain(..).for_each(|n| destroy(&mut self.cluster, n));
                let n = self.rng.usize(1..=HOSTS);
                erase(&self.cluster, n);
                restore_as_new_cluster(&mut self.cluster, n, &[&self.backup]);
                self.members.push(n);
                self.records.iter_mut().for_each(|it| it.may_be_lost = !it.is_saved);
            }
        }
    }

    /// Lets nodes join or leave. A host that has left before joins with its old data.
    fn resize(&mut self, size: usize) {
        while self.members.len() < size {
            let free = Vec::from_iter((1..=HOSTS).filter(|n| !self.members.contains(n)));
            let (n, at) = (free[self.rng.usize(..free.len())], self.any_member());
            let token = self.cluster.token_file(at, "token").display().to_string();
            self.cluster.start(n, &["join", &format!("host{at}"), "--token-file", &token]);
            self.cluster.wait_log(n, "joined in");
            self.members.push(n);
            self.wait_settled();
        }
        while self.members.len() > size {
            let n = self.any_member();
            self.leave(n);
        }
    }

    fn leave(&mut self, n: usize) {
        let _ = self.cluster.radioctl_ok(n, &["node", "leave", "--yes"]);
        self.members.retain(|member| *member != n);
        self.cluster.wait_log(n, "was removed from cluster");
        self.cluster.kill(n);
        self.wait_settled();
    }

    /// Destroys a node. If the status promised that the data can lose a node, only the newest records may go.
    fn destroy_member(&mut self) -> usize {
        let n = self.take_member();
        let data = self.cluster.status(n)["data"].as_array().cloned().unwrap_or_default();
        let has_copies = data.len() == 2 && data.iter().all(|kind| kind["copies"].as_u64() >= Some(2));
        let exposed = if has_copies { 1 } else { self.records.len() };
        self.records.iter_mut().rev().take(exposed).for_each(|it| it.may_be_lost = true);
        destroy(&mut self.cluster, n);
        let (name, at) = (format!("host{n}"), self.members[0]);
        wait_for("the node is unreachable", || self.cluster.member(at, &name)["state"] == "silent");
        n
    }

    fn remove(&mut self) {
        self.resize(self.members.len().max(3));
        let (name, at) = (format!("host{}", self.destroy_member()), self.members[0]);
        let (code, _, message) = self.cluster.radioctl(at, &["node", "remove", &name, "--yes"]);
        if code != 0 {
            assert!(message.contains("no reachable node has another copy of"), "{message}");
            let _ = self.cluster.radioctl_ok(at, &["node", "remove", &name, "--yes", "--discard-data"]);
        }
    }

    fn recover(&mut self) {
        self.resize(2);
        self.destroy_member();
        let (n, mut plan) = (self.members[0], serde_json::Value::Null);
        wait_for("the node offers a recovery", || {
            plan = self.cluster.json(n, &["raft", "recover"]);
            plan["cluster_id"].is_string()
        });
        let command = ["raft", "recover", "--confirm", plan["cluster_id"].as_str().expect("an id")];
        let (code, _, message) = self.cluster.radioctl(n, &command);
        if code != 0 {
            assert!(message.contains("--discard-data"), "{message}");
            let _ = self.cluster.radioctl_ok(n, &[&command[..], &["--discard-data"]].concat());
        }
    }

    /// Airs a show at a node with a full disk, which then dies with the session in its memory.
    fn fill_disk(&mut self) {
        self.resize(self.members.len().max(3));
        let n = self.any_member();
        let (other, ballast) = (self.members[usize::from(self.members[0] == n)], self.cluster.data_dir(n).join("x"));
        let script = r#"fallocate -l $(($(stat --file-system --format='%a*%S' "${1%/*}") - (8 << 20))) "$1""#;
        assert!(Command::new("bash").args(["-c", script, "bash"]).arg(&ballast).status().expect("bash runs").success());
        let gaps = || self.cluster.etcdctl(other, &["get", "--prefix", "autoradio/jobs/data/gaps/"]).1;
        wait_for("the cluster knows that the node stores no history", || gaps().contains(r#""until_ms":0"#));
        self.air(n);
        let record = self.records.last_mut().expect("a show");
        wait_for("another node records the show", || record.show.has_frames(&self.cluster, other));
        record.may_be_lost = true;
        self.cluster.kill(n);
        fs::remove_file(ballast).expect("the ballast is deleted");
        self.cluster.restart(n);
    }

    /// Sets all clocks beyond every retention time, and restarts a node meanwhile.
    fn mislead_clocks(&mut self) {
        let n = self.any_member();
        (1..=HOSTS).for_each(|n| self.cluster.set_clock(n, "+500d"));
        self.cluster.kill(n);
        self.cluster.restart(n);
        let is_noticed = |n: &usize| self.cluster.radioctl(*n, &["status"]).1.contains("the clock has jumped ahead");
        wait_for("the jump is reported", || self.members.iter().all(is_noticed));
        (1..=HOSTS).for_each(|n| self.cluster.set_clock(n, "+0"));
        let is_noticed = |n: &usize| self.cluster.radioctl(*n, &["status"]).1.contains("the clock has jumped ahead");
        wait_for("the clocks are right again", || !self.members.iter().any(is_noticed));
    }

    fn wait_settled(&self) {
        let is_settled = |n: &usize| {
            let status = self.cluster.status(*n);
            let nodes = status["nodes"].as_array().cloned().unwrap_or_default();
            (status["quorum"] == true && status["voters"] == voters_among(self.members.len()))
                && (nodes.len() == self.members.len() && nodes.iter().all(|node| node["state"] == "ok"))
        };
        wait_for(&format!("the hosts {:?} are ok", self.members), || self.members.iter().all(is_settled));
    }

    fn check(&mut self) {
        self.wait_settled();
        let (n, cluster) = (self.any_member(), &self.cluster);
        for Record { show, may_be_lost, .. } in &self.records {
            let is_named = |command: &[&str]| {
                let warnings = if *may_be_lost { show.warnings(cluster, n, command) } else { Vec::new() };
                warnings.iter().any(|warning| warning.to_string().contains("may be missing, because"))
            };
            let what = |data| format!("host{n} has {data} of {} (may be lost: {may_be_lost})", show.mount);
            wait_for(&what("the frames"), || show.has_frames(cluster, n) || is_named(&["recording", "list"]));
            wait_for(&what("the session"), || show.has_session(cluster, n) || is_named(&["stats", "--mount"]));
        }
    }
}
