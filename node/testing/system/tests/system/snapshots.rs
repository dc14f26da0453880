//! Migrates to a real etcd and back with etcd's snapshot tools. Every key keeps its revision.

use std::time::Duration;

use autoradio_system::{Cluster, Host, Job, wait_until};
use serde_json::Value;

/// The address of the real etcd, on the client host.
const ETCD: &str = "http://10.77.0.100:2379";

struct Migration {
    cluster: Cluster,
}

impl Migration {
    /// Runs a program on the client host. It must succeed.
    fn run(&self, command: &[&str]) -> String {
        let output = self.cluster.testbed.exec(Host::Client, &[&["env", "ETCDCTL_API=3"], command].concat());
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{command:?}: {out}{err}");
        out.into_owned()
    }

    fn etcdctl(&self, endpoint: &str, words: &[&str]) -> String {
        self.run(&[&["etcdctl", "--endpoints", endpoint], words].concat())
    }

    /// The key-value pairs of a range, with their revisions and versions.
    fn pairs(&self, endpoint: &str, range: &[&str]) -> Value {
        let found = self.etcdctl(endpoint, &[&["get", "-w", "json"], range].concat());
        serde_json::from_str::<Value>(&found).expect("it answers JSON")["kvs"].clone()
    }

    /// Starts a real etcd from a snapshot.
    fn restored(&self, file: &str) -> Job {
        let folder = self.cluster.testbed.folder("etcd");
        let folder = folder.join("data").display().to_string();
        let (peer, name) = ("http://10.77.0.100:2380", "real");
        let of_cluster = format!("{name}={peer}");
        let own = [
            "--name",
            name,
            "--data-dir",
            &folder,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            &of_cluster,
        ];
        self.run(&[&["etcdctl", "snapshot", "restore", file], &own[..]].concat());
        let urls = ["--listen-client-urls", ETCD, "--advertise-client-urls", ETCD, "--listen-peer-urls", peer];
        let etcd = self.cluster.testbed.spawn(Host::Client, "etcd.log", &[&["etcd"], &own[..], &urls].concat());
        wait_until("the real etcd answers", Duration::from_secs(60), || {
            let health = ["env", "ETCDCTL_API=3", "etcdctl", "--endpoints", ETCD, "endpoint", "health"];
            self.cluster.testbed.exec(Host::Client, &health).status.success().then_some(())
        });
        etcd
    }
}

#[test]
#[ignore = "needs root and network namespaces"]
fn snapshots_are_compatible_with_etcd_in_both_directions() {
    let mut migration = Migration { cluster: Cluster::idle(2, &["--icecast", "off"]) };
    migration.cluster.init();
    let ours = format!("http://{}:2379", Host::Node(1).ip());
    let file = migration.cluster.testbed.folder("snapshots").join("ours.db").display().to_string();
    let (code, _, said) = migration.cluster.radioctl(1, &["create-mount", "/live.mp3"]);
    assert_eq!(code, 0, "{said}");
    for n in 0..300 {
        migration.etcdctl(&ours, &["put", &format!("key{}", n % 100), &"x".repeat(n * 40)]);
    }
    migration.etcdctl(&ours, &["del", "key7"]);
    migration.etcdctl(&ours, &["compaction", "50"]);
    let status = migration.etcdctl(&ours, &["snapshot", "save", &file]);
    assert!(status.contains("saved"), "{status}");
    let status: Value = serde_json::from_str(&migration.run(&["etcdctl", "snapshot", "status", &file, "-w", "json"]))
        .expect("it is JSON");
    println!("snapshot status: {status}");
    let all = [&["", "--prefix"][..], &["autoradio/", "--prefix"]].map(|range| migration.pairs(&ours, range));
    let pairs: Vec<&Value> = all.iter().flat_map(|kvs| kvs.as_array().expect("there are some")).collect();
    let settings = migration.pairs(&ours, &["autoradio/cluster/", "--prefix"]).as_array().map_or(0, Vec::len);
    assert!(settings > 0, "what all nodes share is a part of it");
    assert_eq!(pairs.len(), 99 + 2 + settings, "all but the deleted one; the member and the mount; the settings");

    let mut etcd = migration.restored(&file);
    let theirs = migration.pairs(ETCD, &["", "--prefix"]);
    let theirs = theirs.as_array().expect("there are some");
    assert_eq!(theirs.len(), pairs.len());
    for pair in &pairs {
        assert!(theirs.contains(pair), "the real etcd has {pair} otherwise");
    }
    let before = pairs.iter().filter_map(|pair| pair["mod_revision"].as_i64()).max().expect("there are some");
    assert!(status["revision"].as_i64() >= Some(before), "{status}");
    // The history is restored too.
    let old = ["key1", "--rev", "150"];
    assert_eq!(migration.pairs(ETCD, &old), migration.pairs(&ours, &old));

    // Write to the real etcd, then restore its snapshot into autoradio.
    migration.etcdctl(ETCD, &["put", "there", "written"]);
    migration.etcdctl(ETCD, &["del", "key1"]);
    let back = migration.cluster.testbed.folder("snapshots").join("theirs.db").display().to_string();
    migration.etcdctl(ETCD, &["snapshot", "save", &back]);
    etcd.terminate();
    migration.cluster.start(2, &["run"]);
    wait_until("host2 waits to be told", Duration::from_secs(30), || {
        (migration.cluster.radioctl(2, &["restore", &back]).0 == 0).then_some(())
    });
    let again = format!("http://{}:2379", Host::Node(2).ip());
    assert_eq!(migration.etcdctl(&again, &["get", "there", "--print-value-only"]), "written\n");
    let count = migration.pairs(&again, &["", "--prefix"]).as_array().map_or(0, Vec::len);
    assert_eq!(count, 99, "one came, one went");
    let (_, mounts, _) = migration.cluster.radioctl(2, &["list-mounts"]);
    assert!(mounts.contains("/live.mp3"), "{mounts}");
}
