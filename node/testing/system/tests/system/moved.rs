//! A data folder that moves to another machine, and one that is copied there.

use std::{
    path::Path,
    process::Command,
    time::{Duration, SystemTime},
};

use autoradio_system::{Cluster, Host, TIMEOUT, Writer, record_time, wait_until};

/// The goal for the time from a moved node's start until the other nodes reach it.
const FOUND_MAX: Duration = Duration::from_secs(3);
/// The goal for the write outage while a follower moves.
const UNTOUCHED_MAX: Duration = Duration::from_secs(1);
/// The goal for the write outage while two nodes have the same id. Only one of the two gets heartbeats, so the other
/// may start an election.
const DISTURBED_MAX: Duration = Duration::from_secs(4);

/// Copies the data folder of a stopped node, as an administrator would.
fn copy(from: &Path, to: &Path) {
    let status = Command::new("cp").arg("--archive").arg(from.join(".")).arg(to).status().expect("cp runs");
    assert!(status.success(), "{} is copied to {}", from.display(), to.display());
}

/// The peer URL and the state of the node with this id.
fn reached_at(cluster: &Cluster, id: &str) -> Option<(String, String)> {
    let status = cluster.status(1);
    let node = status["nodes"].as_array()?.iter().find(|node| node["id"] == id)?;
    Some((node.pointer("/peer_urls/0")?.as_str()?.to_owned(), node["state"].as_str()?.to_owned()))
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_node_that_moved_is_found_at_its_new_address_and_a_copy_of_it_stops_both() {
    let mut cluster = Cluster::idle(4, &["--icecast", "off"]);
    cluster.form(3);
    let id = cluster.member(1, "host3")["id"].as_str().expect("an id").to_owned();
    let writer = Writer::start(&cluster.testbed, &[Host::Node(1), Host::Node(2)]);
    let since = SystemTime::now();

    // Move the disk to another machine.
    assert_eq!(cluster.terminate(3), 0);
    copy(&cluster.data_dir(3), &cluster.data_dir(4));
    cluster.restart(4);
    let moved = ("https://10.77.0.4:2380".to_owned(), "ok".to_owned());
    let (_, took) = wait_until("reached at host4", TIMEOUT, || (reached_at(&cluster, &id)? == moved).then_some(()));
    // The other nodes must find the moved node before its election timeout expires.
    record_time("a moved node is reached at its new address", took, FOUND_MAX);
    cluster.wait_voters(4, 3);
    wait_until("it takes writes", TIMEOUT, || (cluster.etcdctl(4, &["put", "k", "v"]).0 == 0).then_some(()));
    writer.wait_more(20);
    record_time("writes pause while a follower moves", writer.longest_gap(since), UNTOUCHED_MAX);

    // Start the old machine too, so that two nodes have the same id.
    cluster.restart(3);
    for n in [3, 4] {
        assert_ne!(cluster.wait_exit(n), 0, "host{n} stops: {}", cluster.log(n));
        assert!(cluster.log(n).contains("two nodes ran with this node's id"), "{}", cluster.log(n));
        cluster.restart(n);
        assert_eq!(cluster.wait_exit(n), 65, "host{n} does not start again: {}", cluster.log(n));
        assert!(cluster.log(n).contains("radioctl node remove"), "the way out: {}", cluster.log(n));
    }
    writer.wait_more(20);
    record_time("writes pause while two nodes have one id", writer.longest_gap(since), DISTURBED_MAX);

    // Recover as the log message instructs.
    wait_until("its silence is noticed", TIMEOUT, || (reached_at(&cluster, &id)?.1 == "silent").then_some(()));
    let _ = cluster.radioctl_ok(1, &["node", "remove", &id, "--yes"]);
    for n in [3, 4] {
        let data = cluster.data_dir(n);
        std::fs::rename(&data, data.with_extension("copied")).expect("the folder can be moved");
        cluster.join(n);
    }
    wait_until("four are well", TIMEOUT, || (cluster.radioctl(1, &["status"]).0 == 0).then_some(()));
    assert_eq!(cluster.status(1)["nodes"].as_array().map(Vec::len), Some(4));
    assert!(!writer.finish().is_empty());
}
