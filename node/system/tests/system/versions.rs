//! Earlier versions beside this one in one cluster: every kind of command leads to the same state on all.
//!
//! `AUTORADIO_EARLIER_BIN_DIRS` has their folders, as `scripts/earlier-versions` prints them. Without any, this version meets itself.

use std::{path::PathBuf, time::Duration};

use autoradio_system::{Cluster, Encoding, Host, Recording, Tone, wait_until};
use serde_json::Value;

const PATIENCE: Duration = Duration::from_secs(40);

fn etcdctl(cluster: &Cluster, n: usize, line: &str) -> String {
    let (code, out, err) = cluster.etcdctl(n, &line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "etcdctl {line} at host{n}: {out}{err}");
    out
}

fn word(text: &str, at: usize) -> &str {
    text.split_whitespace().nth(at).expect("so many words")
}

/// All that people ask for, of node `n`. Founding, joining, node leases and levels are the nodes' own commands.
fn every_command(cluster: &Cluster, n: usize, round: usize) {
    let run = |line: &str| etcdctl(cluster, n, line);
    let lease = run("lease grant 600");
    run(&format!("put leased v --lease {}", word(&lease, 1)));
    run(&format!("lease revoke {}", word(&lease, 1)));
    let member = run(&format!("member add spare --learner --peer-urls https://10.77.0.9:{}", 3_000 + round));
    run(&format!("member remove {}", word(&member, 1)));
    let put: Value = serde_json::from_str(&run("put a/1 v -w json")).expect("JSON");
    run(&format!("compact {}", put["header"]["revision"]));
    for line in
        ["put a/2 v", "del a/ --prefix", "lock l true", "role add r", "role grant-permission r read a", "role delete r"]
    {
        run(line);
    }
    let alarm = r#"{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"1"}"#;
    assert_eq!(cluster.exec(n, &["curl", "-sf", "-d", alarm, "http://127.0.0.1:2379/v3/maintenance/alarm"]).0, 0);
    run("alarm disarm");
    for line in [
        "create-mount /m# --title T --fallback silence",
        "edit-mount /live.mp3 --genre g#",
        "dj create /m# anna --priority 3",
        "reset-password /m# --yes",
        "create-transcoding-mount /t# --source /m# --codec mp3",
        "delete-mount /t# --yes",
        "drain host2",
        "undrain host2",
        "cluster set hold 4#s",
        "token create",
        "user add u# --role viewer",
    ] {
        let _said = cluster.radioctl_well(n, &line.replace('#', &round.to_string()).split(' ').collect::<Vec<_>>());
    }
}

/// Keys with their history, and what stands beside them.
fn wait_alike(cluster: &Cluster) {
    let state = |n| {
        let (_, hash, _) = cluster.etcdctl(n, &["endpoint", "hashkv"]);
        let beside = [&["audit"][..], &["user", "list"]].map(|what| cluster.json(n, what));
        Some((hash.split(", ").nth(1)?.to_owned(), beside)).filter(|(_, beside)| !beside.contains(&Value::Null))
    };
    wait_until("all members are alike", PATIENCE, || (state(1)? == state(2)? && state(2)? == state(3)?).then_some(()));
}

fn upgrade_from(earlier: Option<PathBuf>) {
    println!("beside {earlier:?}");
    let mut cluster = Cluster::idle(3, &["--icecast", "off"]);
    (1..=2).for_each(|n| cluster.install(n, earlier.clone()));
    cluster.found();
    (2..=3).for_each(|n| cluster.join(n));
    cluster.wait_voters(1, 3);
    let live = cluster.create_mount(3, "/live.mp3");
    let _source = Tone::start(&cluster.testbed, Encoding::Mp3, &live, Host::Node(3), 400);
    wait_until("on air", PATIENCE, || cluster.origin(2, "/live.mp3"));
    let listener = Recording::start(&cluster.testbed, "at2.mp3", Host::Node(2), "/live.mp3");
    // An earlier version leads, and then this one; each is asked.
    for upgraded in 1..=2 {
        (2..=3).for_each(|n| every_command(&cluster, n, upgraded * 2 + n));
        wait_alike(&cluster);
        listener.wait_more(16_000, PATIENCE);
        assert_eq!(cluster.terminate(upgraded), 0);
        cluster.install(upgraded, None);
        cluster.restart(upgraded);
        wait_alike(&cluster);
        wait_until("host3 leads", PATIENCE, || {
            let host3 = cluster.member(3, "host3");
            for n in 1..=2 {
                let _only_the_leader_does = cluster.etcdctl(n, &["move-leader", host3["id"].as_str()?]);
            }
            (host3["role"] == "leader").then_some(())
        });
    }
    every_command(&cluster, 1, 0);
    wait_alike(&cluster);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn members_stay_alike_through_an_upgrade_from_each_earlier_version() {
    let folders = std::env::var("AUTORADIO_EARLIER_BIN_DIRS").unwrap_or_default();
    folders.lines().for_each(|folder| upgrade_from(Some(folder.into())));
    if folders.is_empty() {
        upgrade_from(None);
    }
}
