//! An upgrade that stops every node first.

use autoradio_system::{
    Cluster, Host, TIMEOUT,
    release::{
        shell_ok,
        state::{State, populate},
        wait_healthy,
        workload::{every_command, wait_alike},
    },
    wait_until,
};

use crate::{broadcast::Broadcast, old_cluster};

/// Waits until each recording of `populate.sh` has exactly two finished copies. While the nodes stop in turn, a third
/// node can record a show from its mount log. It finishes that file after the restart, and deletes it seconds later.
/// Meanwhile the listing differs, because a span's size is the mean of its copies.
fn wait_for_two_copies(cluster: &Cluster) {
    let has_open_file = |n: usize| {
        let files = std::fs::read_dir(cluster.data_dir(n).join("recordings/open"));
        files.is_ok_and(|mut files| files.next().is_some())
    };
    let list = "for mount in /members.mp3 /gone.mp3 /again.mp3; do radioctl -o json recording list $mount; done";
    let copies = format!("{list} | jq -cs 'map([.spans[].copies] | unique)'");
    let is_settled = || !(1..=3).any(has_open_file) && shell_ok(cluster, 1, &copies).trim() == "[[2],[2],[2]]";
    wait_until("each recording has two copies", TIMEOUT, || is_settled().then_some(()));
}

#[test]
#[ignore = "needs root, network namespaces and the latest release"]
fn a_cluster_keeps_its_state() {
    let mut cluster = old_cluster(3);
    ["accepted", "tail"].into_iter().for_each(|stage| populate(&cluster, stage));
    wait_for_two_copies(&cluster);
    // Each node is compared with itself, because two nodes' copies of a recording have slightly different times.
    let states = [1, 2, 3].map(|n| State::of(&cluster, n));
    (1..=3).for_each(|n| assert_eq!(cluster.terminate(n), 0));
    for n in 1..=3 {
        cluster.install(n, None);
        cluster.restart(n);
    }
    (1..=3).for_each(|n| wait_healthy(&cluster, n));
    wait_for_two_copies(&cluster);
    (1..=3).for_each(|n| states[n - 1].assert_kept(&cluster, n));
    cluster.testbed.enter(Host::Client);
    states[0].assert_sources_play();
    shell_ok(&cluster, 1, "radioctl auth disable");
    (1..=3).for_each(|n| every_command(&cluster, n, n));
    wait_alike(&cluster, 3);
    Broadcast::start(&cluster, 3).assert_lossless();
}
