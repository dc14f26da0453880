//! A broadcast with a node's death gives one episode, which a backup keeps.

use std::time::{Duration, SystemTime};

use autoradio_launcher::Settled;
use autoradio_system::{Cluster, Credentials, Host, NumberedSource, TIMEOUT, wait_until};
use serde_json::Value;

const MOUNT: &str = "/live.mp3";

fn now_s() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().expect("the clock is set").as_secs()
}

/// Sends to node `n`, and sets a title once the DJ is on air.
fn go_on_air(cluster: &Cluster, n: usize, dj: &Credentials, song: &str) -> NumberedSource {
    let source = NumberedSource::start(Host::Node(n), dj, b'D');
    wait_until("the DJ is on air", TIMEOUT, || cluster.origin(n, MOUNT).filter(|node| *node == format!("host{n}")));
    let url = format!("http://{}/admin/metadata?mode=updinfo&mount={MOUNT}&song={song}", Host::Node(n).ip());
    let login = format!("{}:{}", dj.username, dj.password);
    let output = cluster.testbed.exec(Host::Client, &["curl", "--silent", "--fail", "--user", &login, &url]);
    assert!(output.status.success(), "{output:?}");
    source
}

fn episodes(cluster: &Cluster, n: usize) -> Vec<Value> {
    cluster.json(n, &["episode", "list"])["episodes"].as_array().cloned().expect("a list")
}

/// It takes up to two minutes, because slots end at whole minutes.
#[test]
#[ignore = "needs root and network namespaces"]
fn broadcast_with_the_death_of_its_origin_gives_one_episode() {
    let mut cluster = Cluster::up(3);
    cluster.testbed.enter(Host::Client);
    let _ = cluster.create_mount(1, MOUNT);
    let dj = cluster.create_dj(1, MOUNT, "anna");
    let (start_s, clock) = (now_s(), |s: u64| format!("{:02}:{:02}", s / 3_600 % 24, s / 60 % 60));
    let end_s = (start_s + 35).div_ceil(60) * 60;
    let slot = format!("today {}-{}", clock(start_s), clock(end_s));
    let _ =
        cluster.radioctl_ok(1, &["show", "create", MOUNT, "Jazz", "--slot", &slot, "--dj", "anna", "--listen-again"]);

    let first = go_on_air(&cluster, 1, &dj, "One");
    wait_until("ten seconds of the show", TIMEOUT, || (first.age_of(0) > Duration::from_secs(10)).then_some(()));
    cluster.kill(1);
    drop(first);
    let _second = go_on_air(&cluster, 2, &dj, "Two");
    let built = || Some(episodes(&cluster, 3)).filter(|all| !all.is_empty());
    let all = wait_until("the episode is built", Duration::from_secs(180), built).0;
    println!("the episode was ready {} s after its broadcast", now_s() - end_s);
    let [episode] = &all[..] else { panic!("{all:?}") };
    let length_s = episode["length_ms"].as_u64().expect("a length") / 1_000;
    assert!((end_s - start_s - 15..=end_s - start_s + 2).contains(&length_s), "{episode}");
    let chapters = episode["chapters"].as_array().expect("a list").iter().map(|it| it["title"].as_str());
    assert_eq!(
        (episode["state"].as_str(), chapters.collect::<Vec<_>>()),
        (Some("public"), vec![Some("One"), Some("Two")])
    );

    cluster.restart(1);
    cluster.settle_blocking(Settled::All);
    let _ = cluster.radioctl_ok(1, &["episode", "info", MOUNT, "Jazz", "latest"]);
    let backup = cluster.testbed.folder("backup").display().to_string();
    let _ = cluster.radioctl_ok(1, &["backup", "--to", &backup]);
    let _ = cluster.radioctl_ok(1, &["delete-mount", MOUNT, "--yes"]);
    assert!(episodes(&cluster, 1).is_empty());
    let _ = cluster.radioctl_ok(1, &["restore", "--from", &backup, "--only", MOUNT]);
    assert_eq!(episodes(&cluster, 1), all);
}
