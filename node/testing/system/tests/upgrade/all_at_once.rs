//! Upgrades that stop every node first. Also tests that a rolling upgrade is refused if the old release cannot share a
//! cluster with the current build.

use autoradio_system::{
    Cluster, Host, TIMEOUT,
    release::{
        has_command, shell_ok,
        state::{State, populate},
        wait_healthy,
        workload::{every_command, wait_alike},
    },
    wait_until,
};

use crate::{broadcast::Broadcast, old_cluster, releases};

/// The checksum of every file in node `n`'s data folder. The lock file is left out, because it only holds a process id.
fn checksums(cluster: &Cluster, n: usize) -> String {
    let folder = cluster.data_dir(n);
    shell_ok(cluster, n, &format!("find '{}' -type f ! -name lock -exec sha256sum {{}} + | sort", folder.display()))
}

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
#[ignore = "needs root, network namespaces and earlier releases"]
fn a_cluster_of_each_release_keeps_its_state() {
    for (release, binaries) in releases() {
        let mut cluster = old_cluster(3, &binaries);
        ["accepted", "tail"].into_iter().for_each(|stage| populate(&cluster, stage));
        let has_recordings = has_command(&cluster, 1, "recording");
        if has_recordings {
            wait_for_two_copies(&cluster);
        }
        // Each node is compared with itself, because two nodes' copies of a recording have slightly different times.
        let states = [1, 2, 3].map(|n| State::of(&release, &cluster, n));
        (1..=3).for_each(|n| assert_eq!(cluster.terminate(n), 0));
        for n in 1..=3 {
            cluster.install(n, None);
            cluster.restart(n);
        }
        (1..=3).for_each(|n| wait_healthy(&cluster, n));
        if has_recordings {
            wait_for_two_copies(&cluster);
        }
        (1..=3).for_each(|n| states[n - 1].assert_kept(&cluster, n));
        cluster.testbed.enter(Host::Client);
        states[0].assert_sources_play();
        shell_ok(&cluster, 1, "radioctl auth disable");
        (1..=3).for_each(|n| every_command(&cluster, n, n));
        wait_alike(&cluster, 3);
        Broadcast::start(&cluster, 3).assert_lossless();
    }
}

#[test]
#[ignore = "needs root, network namespaces and earlier releases"]
fn a_rolling_upgrade_that_cannot_work_is_refused_before_anything_is_written() {
    for (_, binaries) in releases().into_iter().filter(|(release, _)| !release.is_rolling) {
        for hosts in [3, 2] {
            let mut cluster = old_cluster(hosts, &binaries);
            populate(&cluster, "accepted");
            assert_eq!(cluster.terminate(hosts), 0);
            let before = checksums(&cluster, hosts);
            cluster.install(hosts, None);
            cluster.restart(hosts);
            assert_ne!(cluster.wait_exit(hosts), 0);
            let log = cluster.log(hosts).to_lowercase();
            assert!(log.contains("stop all"), "the refusal gives instructions: {log}");
            assert_eq!(checksums(&cluster, hosts), before);
            cluster.install(hosts, Some(binaries.clone()));
            cluster.restart(hosts);
            (1..=hosts).for_each(|n| wait_healthy(&cluster, n));
            shell_ok(&cluster, hosts, "radioctl create-mount /after.mp3");
            wait_alike(&cluster, hosts);
        }
    }
}
