//! Joining, mounts on every node, partitions, and a restart of everything.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use autoradio_launcher::Settled;
use autoradio_system::{
    Cluster, Encoding, FfmpegLoop, Host, Recording, TIMEOUT, decoder_complaints, mpv_complaints, record_time,
    wait_until,
};
use serde_json::Value;

fn mounts(status: &Value) -> Vec<&str> {
    status["mounts"].as_array().into_iter().flatten().filter_map(|m| m["name"].as_str()).collect()
}

#[test]
#[ignore = "needs root and network namespaces"]
fn three_nodes_join_and_agree_and_a_mount_is_everywhere() {
    let mut cluster = Cluster::idle(3, &["--icecast", "off"]);
    let started = Instant::now();
    cluster.init();
    record_time("the first node starts", started.elapsed(), Duration::from_secs(5));
    (2..=3).for_each(|n| cluster.join(n));
    cluster.wait_voters(1, 3);
    // All nodes agree on the leader, the members and the cluster id.
    let elected = cluster.leader(1);
    assert!(elected.is_some());
    for n in 1..=3 {
        wait_until("the same leader", TIMEOUT, || (cluster.leader(n) == elected).then_some(()));
        let status = cluster.status(n);
        let nodes = status["nodes"].as_array().expect("nodes");
        assert_eq!(nodes.len(), 3, "{status}");
        assert_eq!(nodes.iter().filter(|n| n["role"] == "leader").count(), 1, "{status}");
        assert_eq!(status["cluster_id"], cluster.status(1)["cluster_id"]);
    }
    assert!(cluster.log(2).contains("joined in"), "{}", cluster.log(2));

    let created = Instant::now();
    let credentials = cluster.create_mount(3, "/live.ogg");
    assert!(credentials.password.len() >= 16);
    for n in 1..=3 {
        wait_until("the mount on every node", TIMEOUT, || {
            mounts(&cluster.status(n)).contains(&"/live.ogg").then_some(())
        });
    }
    record_time("a new mount is on every node", created.elapsed(), Duration::from_secs(1));
    // Neither the password nor its hash is shown.
    for n in 1..=3 {
        let shown = cluster.json(n, &["show-mount", "/live.ogg"]).to_string();
        assert!(!shown.contains(&credentials.password) && !shown.contains("argon2"), "{shown}");
    }
    // A second join reports that the node is already a member.
    let program = autoradio_system::program("autoradio-node");
    let socket = cluster.socket(2).display().to_string();
    let again = cluster
        .testbed
        .exec(Host::Node(2), &[program.to_str().expect("a plain path"), "join", "host1", "--admin-socket", &socket]);
    let message = String::from_utf8_lossy(&again.stdout).into_owned() + &String::from_utf8_lossy(&again.stderr);
    assert!(again.status.success() && message.contains("already"), "{message}");
    // Each kind of error has its own exit code.
    let (code, _, message) = cluster.radioctl(1, &["create-mount", "/live.ogg"]);
    assert_eq!(code, 4, "{message}");
    let (code, _, message) = cluster.radioctl(1, &["show-mount", "/nothing"]);
    assert_eq!(code, 3, "{message}");
    let (code, _, message) = cluster.radioctl(1, &["create-mount", "no-slash"]);
    assert_eq!(code, 2, "{message}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn majority_continues_without_the_leader_and_histories_converge() {
    let cluster = Cluster::up(3);
    let credentials = cluster.create_mount(1, "/live.mp3");
    let leader = cluster.wait_leader(1);
    let others: Vec<_> = (1..=3).filter(|n| *n != leader).collect();
    // A source and a listener on the side that will be the minority.
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Mp3, &credentials, &[Host::Node(leader)]);
    wait_until("the source is on air", TIMEOUT, || cluster.origin(others[0], "/live.mp3"));
    let mut there = Recording::start(&cluster.testbed, "there.mp3", Host::Node(leader), "/live.mp3");
    there.wait_more(20_000, TIMEOUT);

    cluster.testbed.script(&["cut", &leader.to_string()]);
    let (_, outage) = wait_until("the majority takes writes", TIMEOUT, || {
        let (code, ..) = cluster.radioctl(others[0], &["--timeout", "400ms", "create-mount", "/after-the-cut.mp3"]);
        (code == 0 || code == 4).then_some(())
    });
    record_time("the majority accepts a write after the leader is cut off", outage, Duration::from_secs(3));
    // The minority keeps serving existing and new listeners.
    there.wait_more(60_000, TIMEOUT);
    let newcomer = Recording::start(&cluster.testbed, "newcomer.mp3", Host::Node(leader), "/live.mp3");
    newcomer.wait_more(20_000, TIMEOUT);
    // The minority rejects changes and gives the reason.
    let (code, out, err) = cluster.radioctl(leader, &["create-mount", "/in-the-minority.mp3"]);
    assert!(code == 6 || code == 7, "{code} {out}{err}");
    assert!(err.contains("majority"), "{err}");
    // Meanwhile the source's lease expires in the majority. The minority's listeners are still served.
    there.wait_more(240_000, TIMEOUT);
    let status = cluster.status(leader);
    assert!(mounts(&status).contains(&"/live.mp3"), "{status}");
    assert_eq!(status["quorum"], false, "{status}");
    let server = format!("@10.77.0.{leader}");
    let dns = cluster.testbed.exec(Host::Client, &["dig", "+short", "+time=5", "+tries=3", &server, "radio.test", "A"]);
    assert!(dns.stdout.starts_with(b"10.77.0."), "the minority answers DNS: {dns:?}");

    cluster.testbed.script(&["heal"]);
    cluster.settle_blocking(Settled::All);
    for n in 1..=3 {
        let status = cluster.status(n);
        let names = mounts(&status);
        assert!(names.contains(&"/after-the-cut.mp3") && !names.contains(&"/in-the-minority.mp3"), "{names:?}");
    }
    wait_until("one revision", TIMEOUT, || {
        let revisions: Vec<_> = (1..=3).map(|n| cluster.status(n)["revision"].clone()).collect();
        revisions.iter().all(|r| *r == revisions[0]).then_some(())
    });
    there.wait_more(60_000, TIMEOUT);
    assert!(there.connected(), "the listener at the minority stays connected through it all");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn nothing_acknowledged_is_lost_when_all_are_killed() {
    let mut cluster = Cluster::up(3);
    // Write on every node until it is killed, and record the acknowledged writes.
    let written = AtomicUsize::new(0);
    let acknowledged: Vec<String> = std::thread::scope(|scope| {
        let (cluster, written) = (&cluster, &written);
        let writers: Vec<_> = (1..=3)
            .map(|n| {
                scope.spawn(move || {
                    let mut names = Vec::new();
                    for i in 0.. {
                        let name = format!("/node{n}-{i}.mp3");
                        if cluster.radioctl(n, &["--timeout", "10s", "create-mount", &name]).0 != 0 {
                            return names;
                        }
                        names.push(name);
                        written.fetch_add(1, Ordering::Relaxed);
                    }
                    names
                })
            })
            .collect();
        wait_until("writes", TIMEOUT, || (written.load(Ordering::Relaxed) >= 20).then_some(()));
        let kills: Vec<_> =
            (1..=3).map(|n| scope.spawn(move || cluster.testbed.script(&["kill", &n.to_string()]))).collect();
        kills.into_iter().for_each(|kill| drop(kill.join().expect("killed")));
        writers.into_iter().flat_map(|writer| writer.join().expect("a writer ends")).collect()
    });
    cluster.kill_all();
    println!("{} mounts were acknowledged", acknowledged.len());
    (1..=3).for_each(|n| cluster.restart(n));
    for n in 1..=3 {
        wait_until("every mount is back", TIMEOUT, || {
            let status = cluster.status(n);
            let there = mounts(&status);
            (status["quorum"] == true && acknowledged.iter().all(|name| there.contains(&name.as_str()))).then_some(())
        });
    }
    let _ = cluster.create_mount(2, "/afterwards.mp3");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn two_encoders_on_two_nodes_are_heard_on_the_third() {
    let cluster = Cluster::up(3);
    let vorbis = cluster.create_mount(3, "/live.ogg");
    let mp3 = cluster.create_mount(3, "/live.mp3");
    let testbed = &cluster.testbed;
    let _one = FfmpegLoop::start(testbed, Encoding::Vorbis, &vorbis, &[Host::Node(1)]);
    let _two = FfmpegLoop::start(testbed, Encoding::Mp3, &mp3, &[Host::Node(2)]);
    wait_until("both are on air", TIMEOUT, || {
        (cluster.origin(3, "/live.ogg")? == "host1" && cluster.origin(3, "/live.mp3")? == "host2").then_some(())
    });
    for (mount, encoding) in [("/live.ogg", Encoding::Vorbis), ("/live.mp3", Encoding::Mp3)] {
        let name = mount.trim_start_matches('/');
        let recording = Recording::start(testbed, name, Host::Node(3), mount);
        recording.wait_more(120_000, TIMEOUT);
        let path = recording.finish(encoding);
        assert_eq!(decoder_complaints(&path), "", "{mount}: ffmpeg");
        assert_eq!(mpv_complaints(&path), "", "{mount}: mpv");
    }
    // Playlists name the nodes, best first.
    let playlist = testbed.exec(Host::Client, &["curl", "-s", "http://10.77.0.3/live.mp3.m3u"]);
    let playlist = String::from_utf8_lossy(&playlist.stdout).into_owned();
    assert_eq!(playlist.lines().filter(|l| l.starts_with("http://")).count(), 3, "{playlist}");
}
