//! Corrupt and full disks: the other nodes keep working, and the affected node recovers.

use std::{
    collections::BTreeSet,
    fs::{self, OpenOptions},
    os::unix::fs::FileExt as _,
    path::PathBuf,
    process::Command,
    time::{Duration, SystemTime},
};

use autoradio_system::{
    Cluster, Encoding, FfmpegLoop, Host, Recording, TIMEOUT, Writer, raise_priority, record_time, wait_until,
};

/// The goal for the write outage while a leader with a full disk transfers its leadership.
const HANDED_OVER_MAX: Duration = Duration::from_secs(2);
/// The size of a node's small disk: enough for its store and the reserve of free space.
const DISK_MIB: u64 = 160;
/// The space left on a "full" disk: less than the reserve of 64 MiB.
const LEFT_MIB: u64 = 24;

/// Corrupts one byte of an old acknowledged entry, in whichever log file holds it.
fn corrupt_entry(cluster: &Cluster, n: usize, key: &str) {
    let found = ["journal-a", "journal-b", "db"].iter().find_map(|name| {
        let path = cluster.data_dir(n).join("raft/log").join(name);
        let bytes = fs::read(&path).expect("a file of the log");
        let at = bytes.windows(key.len()).position(|window| window == key.as_bytes())?;
        Some((path, bytes, at))
    });
    let (path, bytes, at) = found.expect("the entry is in the log");
    let file = OpenOptions::new().write(true).open(&path).expect("the log's file can be written");
    file.write_all_at(&[bytes[at] ^ 0xff], at as u64).expect("a byte is turned");
}

/// Waits until all members have the same HashKV, and checks that node `n` has every acknowledged key.
fn assert_all_have(cluster: &Cluster, n: usize, written: &BTreeSet<String>) {
    let hash = |n| {
        let (code, out, err) = cluster.etcdctl(n, &["endpoint", "hashkv", "-w", "json"]);
        assert_eq!(code, 0, "{err}");
        let shown: serde_json::Value = serde_json::from_str(&out).expect("JSON");
        shown.pointer("/0/HashKV/hash").and_then(serde_json::Value::as_u64).expect("a hash")
    };
    wait_until("equal data", TIMEOUT, || matches!([1, 2, 3].map(hash), [a, b, c] if a == b && b == c).then_some(()));
    let (_, out, _) = cluster.etcdctl(n, &["get", "steady/", "--prefix", "--keys-only", "--consistency=s"]);
    assert!(written.iter().all(|key| out.contains(key.as_str())), "all that was acknowledged is at host{n}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn corrupt_log_is_moved_aside_and_the_node_rejoins_with_equal_data() {
    let mut cluster = Cluster::up(3);
    let writer = Writer::start(&cluster.testbed, &[Host::Node(1), Host::Node(2)]);
    writer.wait_more(50);
    let key = writer.acknowledged().pop_first().expect("a write");
    assert_eq!(cluster.terminate(3), 0);
    corrupt_entry(&cluster, 3, &key);
    cluster.restart(3);
    assert_eq!(cluster.wait_exit(3), 65, "it refuses: {}", cluster.log(3));
    let message = cluster.log(3);
    assert!(
        message.contains("raft.damaged-") && message.contains("node remove") && message.contains("join"),
        "{message}"
    );
    assert!(!message.contains("panicked"), "{message}");
    // A second start must fail too.
    cluster.restart(3);
    assert_eq!(cluster.wait_exit(3), 65, "it refuses again: {}", cluster.log(3));

    let old = cluster.member(1, "host3")["id"].clone();
    wait_until("its silence is noticed", TIMEOUT, || (cluster.member(1, "host3")["state"] == "silent").then_some(()));
    let _ = cluster.radioctl_ok(1, &["node", "remove", "host3", "--yes"]);
    cluster.join(3);
    cluster.wait_voters(1, 3);
    assert_ne!(cluster.member(1, "host3")["id"], old);
    let written = writer.finish();
    assert_all_have(&cluster, 3, &written);
    println!("{} writes are on the machine whose log had rotted", written.len());
}

/// Mounts a small tmpfs as the node's data folder. Only the node's process sees it.
fn small_disk(cluster: &mut Cluster, n: usize) {
    let data = cluster.data_dir(n).display().to_string();
    let script = format!("mount -t tmpfs -o size={DISK_MIB}m,mode=700 small-disk {data} && exec \"$@\"");
    cluster.set_command_prefix(n, ["bash", "-c", &script, "small-disk"].map(str::to_owned).to_vec());
}

/// The path of the file that fills the node's disk, through the node's mount namespace.
fn ballast(cluster: &Cluster, n: usize) -> PathBuf {
    let data = cluster.data_dir(n);
    let inside = data.strip_prefix("/").expect("a whole path");
    PathBuf::from(format!("/proc/{}/root", cluster.pid(n))).join(inside).join("ballast")
}

/// Fills a node's disk, and waits until the node reports it as full.
fn fill(cluster: &Cluster, n: usize) {
    let path = ballast(cluster, n).display().to_string();
    let folder = path.trim_end_matches("/ballast");
    let script = format!(
        "room=$(stat --file-system --format='%a*%S' {folder}) && fallocate -l $((room - ({LEFT_MIB} << 20))) {path}"
    );
    let output = Command::new("bash").args(["-c", &script]).output().expect("bash runs");
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    wait_full(cluster, n, true);
}

/// Frees the space, and waits until the node reports that.
fn make_room(cluster: &Cluster, n: usize) {
    fs::remove_file(ballast(cluster, n)).expect("the ballast is there");
    wait_full(cluster, n, false);
}

fn wait_full(cluster: &Cluster, n: usize, full: bool) {
    let url = format!("http://{}/metrics", Host::Node(n).ip());
    let want = format!("autoradio_store_disk_full {}", u8::from(full));
    wait_until(&format!("{want} at host{n}"), TIMEOUT, || {
        cluster.testbed.client_output(&["curl", "--silent", &url]).lines().any(|line| line == want).then_some(())
    });
}

#[test]
#[ignore = "needs root and network namespaces"]
fn full_disk_stops_no_stream_and_writes_resume_when_space_is_freed() {
    raise_priority();
    let mut cluster = Cluster::idle(3, &["--icecast", "off"]);
    (1..=2).for_each(|n| small_disk(&mut cluster, n));
    cluster.form(3);
    let credentials = cluster.create_mount(3, "/live.mp3");
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Mp3, &credentials, &[Host::Node(1)]);
    wait_until("on air at host1", TIMEOUT, || (cluster.origin(3, "/live.mp3")? == "host1").then_some(()));
    let mut listener = Recording::start(&cluster.testbed, "at1.mp3", Host::Node(1), "/live.mp3");
    listener.wait_more(40_000, TIMEOUT);
    let writer = Writer::start(&cluster.testbed, &[1, 2, 3].map(Host::Node));
    assert_eq!(cluster.leader(3), Some(1));

    // Fill the leader's disk. Another node takes over, and writes continue.
    let since = SystemTime::now();
    fill(&cluster, 1);
    wait_until("another leads", TIMEOUT, || cluster.leader(3).filter(|n| *n != 1));
    writer.wait_more(40);
    record_time("writes pause when the leader's disk is full", writer.longest_gap(since), HANDED_OVER_MAX);
    let healthz = cluster.testbed.exec(Host::Client, &["curl", "--silent", "--fail", "http://10.77.0.1/healthz"]);
    assert!(healthz.status.success() && healthz.stdout.starts_with(b"ok; the disk is full"), "{healthz:?}");
    let (code, message, _) = cluster.radioctl(3, &["status"]);
    assert!(code == 8 && message.contains("host1's disk is full"), "{code} {message}");

    // With a majority of disks full, writes fail with etcd's error. Streams, reads and DNS keep working on the full
    // nodes.
    fill(&cluster, 2);
    let refused = |message: &str| message.contains("mvcc: database space exceeded");
    wait_until("writes are refused", TIMEOUT, || refused(&cluster.etcdctl(3, &["put", "k", "v"]).2).then_some(()));
    let (code, out, message) = cluster.etcdctl(3, &["get", "steady/", "--prefix", "--limit=1", "--keys-only"]);
    assert!(code == 0 && out.contains("steady/"), "{code} {message}");
    listener.wait_more(60_000, TIMEOUT);
    let dig = cluster.testbed.exec(Host::Client, &["dig", "+short", "+time=5", "@10.77.0.1", "radio.test", "A"]);
    assert!(String::from_utf8_lossy(&dig.stdout).contains("10.77.0.1"), "a full node gets listeners: {dig:?}");

    (1..=2).for_each(|n| make_room(&cluster, n));
    writer.wait_more(40);
    wait_until("all is well", TIMEOUT, || (cluster.radioctl(1, &["status"]).0 == 0).then_some(()));
    assert!(listener.connected(), "the listener at the full node stayed");
    let written = writer.finish();
    assert_all_have(&cluster, 1, &written);
}
