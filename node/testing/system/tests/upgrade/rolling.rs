//! Node-by-node upgrades: old and new nodes in one cluster.

use std::path::PathBuf;

use autoradio_etcd::backup;
use autoradio_machine::Level;
use autoradio_system::{
    Cluster, Host, NumberedSource, Recording, Seizure, TIMEOUT,
    release::{
        shell_ok, state, wait_healthy, work_dir,
        workload::{every_command, move_leader, newest_snapshot, wait_alike, write_until_snapshot},
    },
    wait_until,
};

use crate::{broadcast::Broadcast, old_binaries, old_cluster};

/// A number of log entries that exceeds what a node retains before its snapshot for lagging followers.
const KEPT_ENTRIES: u64 = 2_100;

/// Restarts node `n` as systemd does, into the given binaries (`None`: the current build).
fn restart_into(cluster: &mut Cluster, hosts: usize, n: usize, binaries: Option<PathBuf>) {
    let parcel = cluster.hand_over(n);
    cluster.install(n, binaries);
    cluster.take_over(n, parcel);
    (1..=hosts).for_each(|n| wait_healthy(cluster, n));
}

/// Restarts a node that has connections, and checks that it keeps them.
fn replace(cluster: &mut Cluster, hosts: usize, n: usize, binaries: Option<PathBuf>) {
    restart_into(cluster, hosts, n, binaries);
    cluster.wait_log(n, "taken over");
    assert!(cluster.log(n).contains("lost=0"), "host{n} lost connections in the hand-over");
}

/// The cluster's feature level, from a backup of node `n`.
fn feature_level(cluster: &Cluster, n: usize) -> Level {
    shell_ok(cluster, n, "radioctl backup >backup");
    let file = std::fs::read(work_dir(cluster).join("backup")).expect("the backup is written");
    backup::read(&file).expect("the backup is valid").level()
}

fn upgrade_on_air(hosts: usize) {
    let mut cluster = old_cluster(hosts);
    let mut broadcast = Broadcast::start(&cluster, hosts);
    let (old_level, mut round) = (feature_level(&cluster, 1), 0);
    for upgraded in 1..=hosts {
        assert_eq!(feature_level(&cluster, 1), old_level, "the level stays while a node runs the old version");
        replace(&mut cluster, hosts, upgraded, None);
        broadcast.assert_playing();
        // The last host runs the old version until the last step.
        for leader in [hosts, 1] {
            move_leader(&cluster, hosts, leader);
            for n in 1..=hosts {
                round += 1;
                every_command(&cluster, n, round);
            }
            wait_alike(&cluster, hosts);
            broadcast.assert_playing();
            println!("{upgraded} of {hosts} nodes upgraded, host{leader} leads: same state, audio flows");
        }
    }
    let is_raised = || (1..=hosts).all(|n| feature_level(&cluster, n) == Level::LATEST).then_some(());
    wait_until("the cluster has the feature level of this build", TIMEOUT, is_raised);
    println!("feature level {old_level} became {}", Level::LATEST);
    broadcast.assert_lossless();
}

#[test]
#[ignore = "needs root, network namespaces and the latest release"]
fn three_nodes_are_upgraded_without_losing_a_frame() {
    upgrade_on_air(3);
}

#[test]
#[ignore = "needs root, network namespaces and the latest release"]
fn two_nodes_are_upgraded_without_losing_a_frame() {
    upgrade_on_air(2);
}

#[test]
#[ignore = "needs root, network namespaces and the latest release"]
fn cluster_without_tls_gets_it_without_losing_a_frame() {
    let members = Vec::from_iter((1..=3).map(|n| format!("host{n}=http://{}:2380", Host::Node(n).ip())));
    let mut cluster = Cluster::idle(3, &["--icecast", "off", "--initial-cluster", &members.join(",")]);
    for n in 1..=3 {
        cluster.install(n, Some(old_binaries()));
        cluster.supervise(n);
        cluster.restart(n);
    }
    (1..=3).for_each(|n| wait_healthy(&cluster, n));
    assert!((1..=3).all(|n| cluster.accepts_plaintext(n)));
    let mut broadcast = Broadcast::start(&cluster, 3);
    for n in 1..=3 {
        replace(&mut cluster, 3, n, None);
        broadcast.assert_playing();
    }
    wait_until("only TLS is accepted", TIMEOUT, || (1..=3).all(|n| !cluster.accepts_plaintext(n)).then_some(()));
    // The node's options still have the plain URLs.
    replace(&mut cluster, 3, 1, None);
    every_command(&cluster, 1, 1);
    wait_alike(&cluster, 3);
    broadcast.assert_lossless();
}

#[test]
#[ignore = "needs root, network namespaces and the latest release"]
fn a_node_can_go_back_while_another_still_runs_the_old_version() {
    let mut cluster = old_cluster(3);
    let broadcast = Broadcast::start(&cluster, 3);
    replace(&mut cluster, 3, 1, None);
    move_leader(&cluster, 3, 1);
    every_command(&cluster, 1, 1);
    write_until_snapshot(&cluster, 1, 0);
    replace(&mut cluster, 3, 1, Some(old_binaries()));
    every_command(&cluster, 1, 2);
    wait_alike(&cluster, 3);
    broadcast.assert_lossless();
}

/// Keeps `follower` down until `leader` has dropped the entries it needs, so that it can only catch up by a snapshot.
fn send_snapshot(cluster: &mut Cluster, leader: usize, follower: usize, round: usize) {
    move_leader(cluster, 3, leader);
    assert_eq!(cluster.terminate(follower), 0);
    let metrics = shell_ok(cluster, leader, "curl --silent --fail http://127.0.0.1/metrics");
    let index =
        metrics.lines().find_map(|line| line.strip_prefix("autoradio_raft_last_log_index ")?.parse::<u64>().ok());
    every_command(cluster, leader, round);
    let snapshot = write_until_snapshot(cluster, leader, index.expect("the metric is there") + KEPT_ENTRIES);
    move_leader(cluster, 3, leader);
    cluster.restart(follower);
    let has_it = || (newest_snapshot(cluster, follower) == snapshot).then_some(());
    wait_until(&format!("host{follower} has the snapshot of host{leader}"), TIMEOUT, has_it);
    wait_alike(cluster, 3);
    every_command(cluster, follower, round + 1);
    wait_alike(cluster, 3);
}

#[test]
#[ignore = "needs root, network namespaces and the latest release"]
fn snapshots_are_sent_in_both_directions() {
    let mut cluster = old_cluster(3);
    state::populate(&cluster, "accepted");
    let upgrade = |cluster: &mut Cluster, n: usize| {
        assert_eq!(cluster.terminate(n), 0);
        cluster.install(n, None);
        cluster.restart(n);
        wait_alike(cluster, 3);
    };
    upgrade(&mut cluster, 3);
    send_snapshot(&mut cluster, 1, 3, 1);
    send_snapshot(&mut cluster, 3, 2, 3);
    (1..=2).for_each(|n| upgrade(&mut cluster, n));
    every_command(&cluster, 2, 5);
    wait_alike(&cluster, 3);
}

#[test]
#[ignore = "needs root, network namespaces and the latest release"]
fn upgrade_destroys_the_key_of_listener_hashes_and_keeps_the_figures() {
    const AGENT: &str = "Telltale/7.3";
    let mut cluster = old_cluster(3);
    cluster.testbed.enter(Host::Client);
    let _source = NumberedSource::start(Host::Node(1), &cluster.create_mount(1, "/live.mp3"), b'A');
    for n in 1..=3 {
        let (url, options) = (format!("http://{}/live.mp3", Host::Node(n).ip()), ["-A", AGENT, "--retry", "9"]);
        wait_until("the mount plays", TIMEOUT, || cluster.origin(n, "/live.mp3"));
        Recording::with_options(&cluster.testbed, &n.to_string(), &url, &options).wait_more(100_000, TIMEOUT);
    }
    write_until_snapshot(&cluster, 1, 0);
    let figures = |cluster: &Cluster| {
        let total = cluster.json(2, &["stats"])["total"].take();
        ["listener_hours", "peak_listeners", "unique_listeners", "sessions"].map(|name| total[name].clone())
    };
    let (before, hashes) = (figures(&cluster), cluster.listener_hashes(2));
    assert_eq!((&before[2], hashes.len()), (&1.into(), 1));
    assert!(!Seizure::of(&cluster, 3, &[]).files_with_key(AGENT, &hashes).is_empty());

    (1..=3).for_each(|n| restart_into(&mut cluster, 3, n, None));
    // The old logs keep the source's address.
    let is_log = |file: &&std::path::Path| file.extension().is_some_and(|ending| ending == "log");
    wait_until("no data folder has the key or the source's address", 4 * TIMEOUT, || {
        let seizure = Seizure::of(&cluster, 3, &[]);
        (seizure.files_with_client_address().iter().all(is_log) && seizure.files_with_key(AGENT, &hashes).is_empty())
            .then_some(())
    });
    assert_eq!(figures(&cluster), before);
    (1..=3).for_each(|n| restart_into(&mut cluster, 3, n, None));
    wait_alike(&cluster, 3);
    assert_eq!(figures(&cluster), before);
}
