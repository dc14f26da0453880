//! Planned and forced membership changes, while clients write and listeners are connected.

use std::{
    collections::BTreeSet,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

use autoradio_system::{
    Cluster, Encoding, FfmpegLoop, Host, Link, Recording, TIMEOUT, Writer, decoder_complaints, mpv_complaints,
    raise_priority, record_time, wait_until,
};

const NODES: [Host; 3] = [Host::Node(1), Host::Node(2), Host::Node(3)];
/// The goal for the write outage when a node shuts down cleanly.
const HANDED_OVER_MAX: Duration = Duration::from_millis(300);
/// The goal for the write outage when a leader dies.
const ELECTED_MAX: Duration = Duration::from_secs(2);

/// Counts the entries of a data folder whose names start with `name`.
fn count_entries(data: &Path, name: &str) -> usize {
    let entries = std::fs::read_dir(data).expect("the data folder can be read");
    entries.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with(name)).count()
}

fn healthy(cluster: &Cluster, n: usize) {
    wait_until(&format!("healthy, says host{n}"), TIMEOUT, || {
        (cluster.radioctl(n, &["status"]).0 == 0 && cluster.status(n)["voters"] == 3).then_some(())
    });
}

/// Restarts a node as `systemctl restart` does, and waits until all nodes are healthy. Returns the longest write
/// outage.
fn restart_cleanly(cluster: &mut Cluster, n: usize, writer: &Writer) -> Duration {
    let (since, led) = (SystemTime::now(), cluster.leader(n) == Some(n));
    let begun = Instant::now();
    assert_eq!(cluster.terminate(n), 0, "a clean end: {}", cluster.log(n));
    let stopped = begun.elapsed();
    assert_eq!(cluster.log(n).contains("transferred leadership"), led, "{}", cluster.log(n));
    cluster.restart(n);
    (1..=3).for_each(|n| healthy(cluster, n));
    writer.wait_more(20);
    let gap = writer.longest_gap(since);
    println!(
        "host{n}, leader: {led}: ended in {stopped:?}, all well after {:?}, no write for {gap:?}",
        begun.elapsed()
    );
    gap
}

#[test]
#[ignore = "needs root and network namespaces"]
fn rolling_restart_does_not_affect_clients_of_other_nodes() {
    raise_priority();
    let mut cluster = Cluster::up(3);
    let credentials = cluster.create_mount(2, "/live.mp3");
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Mp3, &credentials, &[Host::Node(1), Host::Node(3)]);
    wait_until("on air at host1", TIMEOUT, || (cluster.origin(2, "/live.mp3")? == "host1").then_some(()));
    let mut listener = Recording::start(&cluster.testbed, "at2.mp3", Host::Node(2), "/live.mp3");
    listener.wait_more(40_000, TIMEOUT);
    let writer = Writer::start(&cluster.testbed, &NODES);
    assert_eq!(cluster.leader(2), Some(1), "the founder leads: what is restarted leads at least once");

    let mut gaps = [3, 1].map(|n| restart_cleanly(&mut cluster, n, &writer)).to_vec();
    listener.wait_more(40_000, TIMEOUT);
    assert!(listener.connected(), "who listens at host2 hears nothing of the others' restarts");
    let path = listener.finish(Encoding::Mp3);
    assert_eq!((decoder_complaints(&path), mpv_complaints(&path)), Default::default(), "{}", path.display());
    gaps.push(restart_cleanly(&mut cluster, 2, &writer));
    let longest = gaps.into_iter().max().unwrap_or_default();
    record_time("writes pause in a rolling restart", longest, HANDED_OVER_MAX);
    assert_has_keys(&cluster, 1, &writer.finish());
}

/// Asserts that node `n` has every acknowledged key.
fn assert_has_keys(cluster: &Cluster, n: usize, acknowledged: &BTreeSet<String>) {
    let (code, out, err) = cluster.etcdctl(n, &["get", "steady/", "--prefix", "--keys-only"]);
    assert_eq!(code, 0, "{err}");
    let found: BTreeSet<_> = out.lines().map(str::to_owned).collect();
    let lost: Vec<_> = acknowledged.difference(&found).collect();
    println!("{} writes were acknowledged, {} are there", acknowledged.len(), found.len());
    assert!(acknowledged.len() > 50 && lost.is_empty(), "acknowledged and lost at host{n}: {lost:?}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn dead_node_is_removed_and_rejoins_with_a_new_id() {
    let mut cluster = Cluster::up(3);
    let writer = Writer::start(&cluster.testbed, &NODES[..2]);
    let old = cluster.member(2, "host3")["id"].clone();
    let since = SystemTime::now();
    cluster.kill(3);
    wait_until("its silence is noticed", TIMEOUT, || (cluster.member(2, "host3")["state"] == "silent").then_some(()));
    // Removing a live node is refused while another is dead, and the error gives the voter counts.
    for n in [1, 2] {
        let (code, _, message) = cluster.radioctl(n, &["node", "remove", &format!("host{}", 3 - n), "--yes"]);
        assert!(
            code == 1 && message.contains("1 of the 2 remaining voters would be reachable, and 2 are needed"),
            "{code} {message}"
        );
        assert!(message.contains("host3"), "it says who is silent: {message}");
    }
    let (code, _, message) = cluster.radioctl(2, &["node", "remove", "host7", "--yes"]);
    assert_eq!(code, 3, "{message}");
    let message = cluster.radioctl_ok(2, &["node", "remove", "host3", "--yes"]);
    assert!(message.contains("Removed host3; 2 voters are left"), "{message}");

    // The removed node restarts and learns of its removal.
    cluster.restart(3);
    cluster.wait_log(3, "was removed from cluster");
    let message = cluster.log(3);
    assert!(message.contains("autoradio-node join HOST"), "it says how to go on: {message}");
    assert_eq!(["raft", "tls"].map(|name| count_entries(&cluster.data_dir(3), name)), [0, 0]);
    let served = cluster.testbed.exec(Host::Client, &["curl", "--silent", "http://10.77.0.3/healthz"]);
    assert_eq!(served.status.code(), Some(7), "nothing is served: {served:?}");
    let (code, _, message) = cluster.radioctl(3, &["status"]);
    assert!(code == 1 && message.contains("autoradio-node join"), "{code} {message}");

    let message = cluster.rejoin(3, 2);
    assert!(message.contains("joined in"), "{message}");
    cluster.wait_voters(2, 3);
    let new = cluster.member(2, "host3")["id"].clone();
    assert!(new.is_string() && new != old, "a new id: {new}, before {old}");
    healthy(&cluster, 3);
    record_time("writes pause while a dead node is replaced", writer.longest_gap(since), ELECTED_MAX);
    assert_has_keys(&cluster, 3, &writer.finish());
}

#[test]
#[ignore = "needs root and network namespaces"]
fn sources_listeners_and_writers_continue_when_the_leader_leaves() {
    raise_priority();
    let mut cluster = Cluster::up(3);
    let credentials = cluster.create_mount(3, "/live.mp3");
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Mp3, &credentials, &[Host::Node(1), Host::Node(2)]);
    wait_until("on air at host1", TIMEOUT, || (cluster.origin(3, "/live.mp3")? == "host1").then_some(()));
    let mut listener = Recording::start(&cluster.testbed, "at3.mp3", Host::Node(3), "/live.mp3");
    listener.wait_more(40_000, TIMEOUT);
    let writer = Writer::start(&cluster.testbed, &NODES);
    assert_eq!(cluster.leader(3), Some(1));

    let (since, begun) = (SystemTime::now(), Instant::now());
    let message = cluster.radioctl_ok(1, &["node", "leave", "--yes"]);
    assert!(message.contains("host1 is leaving the cluster; 2 voters are left"), "{message}");
    wait_until("another origin", TIMEOUT, || (cluster.origin(3, "/live.mp3")? == "host2").then_some(()));
    println!("the mount's lease changed hands {:?} after node leave", begun.elapsed());
    cluster.wait_log(1, "was removed from cluster");
    cluster.wait_voters(3, 2);
    writer.wait_more(40);
    record_time("writes pause when the leader leaves", writer.longest_gap(since), HANDED_OVER_MAX);
    listener.wait_more(60_000, TIMEOUT);
    assert!(listener.connected(), "who listens at host3 stays");
    let path = listener.finish(Encoding::Mp3);
    assert_eq!((decoder_complaints(&path), mpv_complaints(&path)), Default::default(), "{}", path.display());
    assert_eq!(cluster.member(3, "host1"), serde_json::Value::Null, "no member any more");
    assert_has_keys(&cluster, 2, &writer.finish());
    assert_eq!(cluster.terminate(1), 0, "the daemon waits, and ends when told: {}", cluster.log(1));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn removed_leader_of_two_nodes_stays_on_air_until_its_successor_returns() {
    let mut cluster = Cluster::up(2);
    let credentials = cluster.create_mount(1, "/live.mp3");
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Mp3, &credentials, &[Host::Node(1)]);
    wait_until("on air", TIMEOUT, || cluster.origin(1, "/live.mp3"));
    let mut listener = Recording::start(&cluster.testbed, "at1.mp3", Host::Node(1), "/live.mp3");
    listener.wait_more(40_000, TIMEOUT);
    assert_eq!(cluster.leader(1), Some(1));

    // The delay leaves time to kill host2 between the removal and the transfer of leadership.
    cluster.testbed.delay(Host::Node(2), Link { rtt_ms: 300, ..Link::default() });
    let id = cluster.member(1, "host1")["id"].as_str().expect("an id").to_owned();
    let (code, _, message) = cluster.etcdctl(1, &["member", "remove", &id]);
    assert_eq!(code, 0, "{message}");
    cluster.kill(2);
    listener.wait_more(100_000, TIMEOUT);
    assert!(listener.connected() && !cluster.log(1).contains("was removed from cluster"), "{}", cluster.log(1));

    cluster.restart(2);
    cluster.wait_log(1, "was removed from cluster");
    wait_until("host2 accepts a write", TIMEOUT, || (cluster.etcdctl(2, &["put", "a", "1"]).0 == 0).then_some(()));
    cluster.wait_voters(2, 1);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn recovery_from_a_lost_majority_keeps_acknowledged_writes() {
    let mut cluster = Cluster::up(3);
    let writer = Writer::start(&cluster.testbed, &NODES);
    writer.wait_more(60);
    assert_eq!(cluster.leader(1), Some(1), "who is left has all that was acknowledged");
    let mount = cluster.create_mount(2, "/live.mp3");
    let old = cluster.status(1)["cluster_id"].as_str().expect("an id").to_owned();
    // Recovery is refused while a majority is alive.
    let (code, _, message) = cluster.radioctl(1, &["raft", "recover", "--confirm", &old]);
    assert!(code == 1 && message.contains("nothing to recover"), "{code} {message}");
    // Without that copy, recovery prints a fifth warning, about the history.
    cluster.wait_log(1, "this node has a complete copy of the listener history");
    cluster.kill(2);
    cluster.kill(3);
    let acknowledged = writer.finish();
    let (code, _, message) = cluster.radioctl(1, &["--timeout", "3s", "create-mount", "/refused.mp3"]);
    assert!(code == 6 || code == 7, "{code} {message}");
    let (code, message, _) = cluster.radioctl(1, &["raft", "recover"]);
    assert!(code == 0 && message.matches("\n! ").count() == 4 && message.contains(&old), "it warns: {code} {message}");
    let (code, _, message) = cluster.radioctl(1, &["raft", "recover", "--confirm", "1234"]);
    assert_eq!(code, 2, "{message}");
    let message = cluster.radioctl_ok(1, &["raft", "recover", "--confirm", &old]);
    assert!(message.contains("raft.lost-"), "{message}");
    let new = cluster.status(1)["cluster_id"].clone();
    assert!(new.is_string() && new != *old, "another cluster: {new}");
    assert_eq!(count_entries(&cluster.data_dir(1), "raft.lost-"), 1);
    assert_has_keys(&cluster, 1, &acknowledged);
    assert_eq!(cluster.json(1, &["show-mount", "/live.mp3"]).pointer("/mount/name"), Some(&mount.mount.into()));

    // Node 2 rejoins as the manual describes. Node 3 restarts with its old data, and stays in the old cluster without a
    // majority.
    let data = cluster.data_dir(2);
    std::fs::rename(&data, data.with_extension("lost")).expect("the folder can be moved");
    cluster.join(2);
    cluster.wait_voters(1, 2);
    assert_has_keys(&cluster, 2, &acknowledged);
    cluster.restart(3);
    cluster.wait_log(3, "cluster");
    wait_until("host3 stands alone", TIMEOUT, || (cluster.status(3)["quorum"] == false).then_some(()));
    assert_eq!(cluster.status(3)["cluster_id"], *old);
    let _ = cluster.create_mount(2, "/afterwards.mp3");
    assert_eq!(cluster.status(1)["voters"], 2);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_dead_voter_is_replaced_by_a_learner_after_a_minute() {
    /// The shortest allowed time and the goal for the time until the leader has replaced a dead voter.
    const GRACE: (Duration, Duration) = (Duration::from_secs(55), Duration::from_secs(80));
    let mut cluster = Cluster::up(4);
    let role = |cluster: &Cluster, name: &str| cluster.member(1, name)["role"].clone();
    wait_until("three vote, the fourth learns", TIMEOUT, || {
        (cluster.status(1)["voters"] == 3 && role(&cluster, "host4") == "learner").then_some(())
    });
    let killed = Instant::now();
    cluster.kill(3);
    wait_until("the learner votes", GRACE.1 + TIMEOUT, || (role(&cluster, "host4") == "voter").then_some(()));
    let took = killed.elapsed();
    record_time("a learner replaces a dead voter", took, GRACE.1);
    assert!(took > GRACE.0, "a reboot is no death: {took:?}");
    cluster.wait_voters(1, 3);
    // The returning node becomes a learner, because there are already three voters.
    cluster.restart(3);
    wait_until("host3 learns", TIMEOUT, || {
        (cluster.member(1, "host3")["state"] == "ok" && role(&cluster, "host3") == "learner").then_some(())
    });
    // With node 2 dead, a majority needs the new voter.
    cluster.kill(2);
    wait_until("writes with the new voter", TIMEOUT, || (cluster.etcdctl(4, &["put", "k", "v"]).0 == 0).then_some(()));
}
