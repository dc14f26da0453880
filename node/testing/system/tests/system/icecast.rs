//! The local Icecast of each node.

use autoradio_system::{Cluster, Encoding, FfmpegLoop, Host, Recording, TIMEOUT, decoder_complaints, wait_until};

#[test]
#[ignore = "needs root, network namespaces and icecast2"]
fn local_icecast_plays_the_mount_and_restarts_after_a_crash() {
    let cluster = Cluster::up_with(3, &["--icecast", "auto"]);
    let credentials = cluster.create_mount(1, "/live.ogg");
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Vorbis, &credentials, &[Host::Node(1)]);
    for n in 1..=3 {
        heard_at_icecast(&cluster, n);
    }
    // Kill Icecast repeatedly until the status shows the crash. After a single kill, Icecast would be back before the
    // next status report.
    // `--ns` limits the kill to this host's network namespace.
    let script = "pkill -KILL --exact icecast2 --ns $$ --nslist net";
    let kill = || cluster.testbed.exec(Host::Node(3), &["bash", "-c", script]).status.success();
    assert!(kill(), "icecast of host3 was running");
    wait_until("status says so", TIMEOUT, || {
        kill();
        (cluster.member(3, "host3")["icecast"].as_str()? != "running").then_some(())
    });
    wait_until("icecast is back", TIMEOUT, || {
        (cluster.member(3, "host3")["icecast"].as_str()? == "running").then_some(())
    });
    heard_at_icecast(&cluster, 3);
}

/// A node replicates only its share of the mounts, plus those that have listeners on it. For the first listener,
/// Icecast fetches the mount from the node. For later listeners, the node feeds it to Icecast.
#[test]
#[ignore = "needs root, network namespaces and icecast2"]
fn icecast_listener_starts_replication_and_keeps_it_running() {
    let cluster = Cluster::up_with(4, &["--icecast", "auto"]);
    let credentials = cluster.create_mount(1, "/live.ogg");
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Vorbis, &credentials, &[Host::Node(1)]);
    let copies = || {
        let shown = cluster.json(1, &["show-mount", "/live.ogg"]);
        let followers = shown.pointer("/mount/followers").or_else(|| shown.get("followers"))?.as_array()?.clone();
        Some(
            followers
                .iter()
                .filter_map(|name| name.as_str()?.strip_prefix("host")?.parse().ok())
                .collect::<Vec<usize>>(),
        )
    };
    let only_two = || copies().filter(|copies| copies.len() == 2);
    let (two, _) = wait_until("two copies", TIMEOUT, only_two);
    let away = (2..=4).find(|n| !two.contains(n)).expect("one of three has none");

    let url = format!("http://10.77.0.{away}:8000/live.ogg");
    answers(&cluster, &url);
    let first = Recording::at(&cluster.testbed, "first.ogg", &url);
    first.wait_more(40_000, TIMEOUT);
    wait_until("it is copied there", TIMEOUT, || copies()?.contains(&away).then_some(()));
    // By now the node feeds the mount to Icecast.
    let second = Recording::at(&cluster.testbed, "second.ogg", &url);
    second.wait_more(40_000, TIMEOUT);
    assert_eq!(decoder_complaints(&first.finish(Encoding::Vorbis)), "", "who came first");
    // About 20 s, which is longer than a node keeps replicating an unused mount.
    second.wait_more(200_000, TIMEOUT * 2);
    assert!(copies().is_some_and(|copies| copies.contains(&away)));
    assert_eq!(decoder_complaints(&second.finish(Encoding::Vorbis)), "", "who came later");
    wait_until("the copy is let go", TIMEOUT, only_two);
}

fn heard_at_icecast(cluster: &Cluster, n: usize) {
    let url = format!("http://10.77.0.{n}:8000/live.ogg");
    answers(cluster, &url);
    let recording = Recording::at(&cluster.testbed, &format!("icecast{n}.ogg"), &url);
    recording.wait_more(60_000, TIMEOUT);
    assert_eq!(decoder_complaints(&recording.finish(Encoding::Vorbis)), "", "{url}");
}

fn answers(cluster: &Cluster, url: &str) {
    wait_until(&format!("{url} answers"), TIMEOUT, || {
        // A first listener waits for the stream to be fetched.
        let curl = ["curl", "-s", "-m", "3", "-o", "/dev/null", "-w", "%{http_code}", url];
        (cluster.testbed.client_output(&curl) == "200").then_some(())
    });
}
