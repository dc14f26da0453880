//! Audio does not need a majority (invariant 5): two nodes that die in turn, a node that reboots alone, and partitions.

use std::{collections::BTreeMap, time::Duration};

use autoradio_system::{
    Cluster, Encoding, HlsListener, Host, NumberedListener, NumberedSource, Recording, TIMEOUT, Tone,
    decoder_complaints, detect_tones, wait_until,
};

use crate::{
    playout::{wait_recovered, wait_run},
    programmes::{mount, wait_playing},
    sender::{LOG, PROGRESS_BYTES, STEP_TIMEOUT, count, hashes, listen, origin, send_noise},
};

fn wait_origin(cluster: &Cluster, seen_by: usize, mount: &str, origin: usize) {
    let is_there = || cluster.origin(seen_by, mount).filter(|name| *name == format!("host{origin}"));
    wait_until(&format!("host{seen_by} sees {mount} at host{origin}"), STEP_TIMEOUT, is_there);
}

fn make_leader(cluster: &Cluster, n: usize) {
    let member = || cluster.member(n, &format!("host{n}"));
    wait_until(&format!("host{n} leads"), STEP_TIMEOUT, || {
        let member = member();
        if member["role"] != "leader" {
            cluster.etcdctl(3 - n, &["move-leader", member["id"].as_str()?]).0.eq(&0).then_some(())?;
        }
        (member["role"] == "leader").then_some(())
    });
}

/// Cuts the power of the node that has the sources, both while it is the leader and while it is the follower.
/// `AUTORADIO_DEATHS` sets the number of power cuts.
#[test]
#[ignore = "needs root and network namespaces"]
fn two_nodes_lose_no_frame_when_each_loses_its_power_in_turn() {
    let deaths: usize =
        std::env::var("AUTORADIO_DEATHS").map_or(2, |n| n.parse().expect("AUTORADIO_DEATHS is a number"));
    let (mut cluster, encoding) = (Cluster::up(2), Encoding::Mp3);
    let (_sender, made) = send_noise(&cluster);
    let plain = cluster.create_mount(1, "/plain");
    let mut dead = origin(&cluster, LOG);
    let mut ffmpeg = Tone::start(&cluster.testbed, encoding, &plain, Host::Node(dead), 400);
    let by_hls = HlsListener::start(&cluster.testbed, "/live");
    wait_until("HLS is heard", STEP_TIMEOUT, || by_hls.received().pop());
    let (mut recordings, mut took) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for death in 0..deaths {
        let (survivor, leads) = (3 - dead, matches!(death % 4, 0 | 3));
        make_leader(&cluster, if leads { dead } else { survivor });
        let mut listener = listen(&cluster, &format!("{death}at{survivor}.mp3"), survivor, "/live");
        let continued = |cluster: &Cluster| cluster.log(survivor).matches("the stream goes on mount=/live").count();
        let before = continued(&cluster);
        let suspension = by_hls.suspend();
        cluster.testbed.script(&["unplug", &dead.to_string()]);
        drop(suspension);
        let (_, after) = wait_until("the sender moves", STEP_TIMEOUT, || (continued(&cluster) > before).then_some(()));
        took.entry(if leads { "the leader" } else { "the follower" }).or_default().push(after.as_millis());
        cluster.kill(dead);
        // Restart the encoder as its reconnect loop would. Its first attempt at the other node must succeed.
        ffmpeg.end();
        ffmpeg = Tone::start(&cluster.testbed, encoding, &plain, Host::Node(survivor), 400);
        wait_origin(&cluster, survivor, "/plain", survivor);
        listener.wait_more(3 * PROGRESS_BYTES, STEP_TIMEOUT);
        cluster.testbed.script(&["heal", &dead.to_string()]);
        cluster.restart(dead);
        cluster.wait_healthy(dead);
        listener.wait_more(PROGRESS_BYTES, STEP_TIMEOUT);
        assert!(listener.connected() && ffmpeg.sends(), "death {death}");
        assert_eq!(origin(&cluster, LOG), survivor, "the sender stays at a node that works");
        recordings.push(listener.finish(encoding));
        dead = survivor;
    }
    for (role, took) in took {
        println!("power cut of {role}: on air at the other node after {took:?} ms");
    }
    by_hls.wait_for(hashes(&made).iter().nth_back(1).expect("it was made"), STEP_TIMEOUT);
    let recordings: Vec<_> = recordings.iter().map(|path| hashes(path)).chain([by_hls.received()]).collect();
    let (all, lost, doubled) = count(&made, &recordings);
    println!("{deaths} power cuts, {all} frames at {} listeners: {lost} lost, {doubled} repeated", recordings.len());
    assert_eq!((lost, doubled), (0, 0));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn node_that_reboots_alone_admits_sources_unless_they_need_a_majority() {
    let mut cluster = Cluster::up(2);
    cluster.testbed.enter(Host::Client);
    let (other, live) = (mount(&cluster, "/loop", &[]), mount(&cluster, "/live", &["--fallback", "/loop"]));
    let reboot_alone = |cluster: &mut Cluster| {
        cluster.kill_all();
        cluster.restart(1);
        let healthz = || cluster.testbed.exec(Host::Client, &["curl", "-sf", "http://host1/healthz"]).status.success();
        wait_until("host1 is ready", TIMEOUT, || healthz().then_some(()));
    };
    reboot_alone(&mut cluster);
    let _fallback = NumberedSource::start(Host::Node(1), &other, b'L');
    let listener = NumberedListener::start(Host::Node(1), "/live");
    wait_run(&listener, b'L', 1);
    let source = NumberedSource::start(Host::Node(1), &live, b'A');
    wait_run(&listener, b'A', 1);
    assert_eq!(cluster.radioctl(1, &["create-mount", "/new"]).0, 6, "a change needs a majority");

    cluster.restart(2);
    cluster.wait_healthy(2);
    let is_stored = || cluster.etcdctl(2, &["get", "autoradio/origins/live"]).1.contains("epoch").then_some(());
    wait_until("the provisional claim is stored", TIMEOUT, is_stored);
    assert_eq!(listener.runs().iter().filter(|run| run.tag == b'A').count(), 1, "{:?}", listener.runs());

    drop((source, _fallback));
    let _set = cluster.radioctl_ok(1, &["cluster", "set", "sources-need-majority", "true"]);
    wait_until("no claim is left", TIMEOUT, || {
        cluster.etcdctl(1, &["get", "--prefix", "autoradio/origins/"]).1.is_empty().then_some(())
    });
    reboot_alone(&mut cluster);
    let login = format!("source:{}", live.password);
    let refused =
        cluster.testbed.exec(Host::Client, &["curl", "-si", "-u", &login, "-T", "/dev/null", "http://host1/live"]);
    let refused = String::from_utf8_lossy(&refused.stdout);
    assert!(refused.contains(" 503 ") && refused.contains("sources-need-majority"), "{refused}");
}

/// Cuts node 1 off from the other nodes. The sources of `/a` and `/ogg` are on node 1, and the source of `/b` is on
/// node 2.
#[test]
#[ignore = "needs root and network namespaces"]
fn after_a_partition_the_live_source_wins_and_nobody_hears_a_backlog() {
    let cluster = Cluster::up(3);
    cluster.testbed.enter(Host::Client);
    let [a, b, ogg] = ["/a", "/b", "/ogg"].map(|path| mount(&cluster, path, &["--fallback", "silence"]));
    let sources = [NumberedSource::start(Host::Node(1), &a, b'A'), NumberedSource::start(Host::Node(2), &b, b'A')];
    let unfilled = NumberedSource::start(Host::Node(1), &mount(&cluster, "/no-fallback", &["--hold", "2m"]), b'A');
    let _tone = Tone::start(&cluster.testbed, Encoding::Opus, &ogg, Host::Node(1), 400);
    ["/a", "/b", "/ogg"].iter().for_each(|path| wait_playing(&cluster, path, None));
    let near = [NumberedListener::start(Host::Node(1), "/a"), NumberedListener::start(Host::Node(2), "/b")];
    let far = [NumberedListener::start(Host::Node(3), "/a"), NumberedListener::start(Host::Node(1), "/b")];
    let dry = NumberedListener::start(Host::Node(3), "/no-fallback");
    let mut far_ogg = Recording::start(&cluster.testbed, "far.opus", Host::Node(3), "/ogg");
    let buffers_s = far.each_ref().map(|listener| {
        let length = wait_run(listener, b'A', 0).length;
        wait_run(listener, b'A', length.as_secs() + 3);
        listener.buffer_s()
    });

    cluster.testbed.script(&["cut", "1"]);
    for listener in &far {
        wait_run(listener, 0, 12);
    }
    cluster.testbed.script(&["heal", "1"]);

    for ((listener, source), buffer_s) in far.iter().zip(&sources).zip(buffers_s) {
        wait_recovered(listener, source, b'A', buffer_s);
    }
    let is_live = || dry.runs().pop().filter(|run| unfilled.age_of(run.last) < Duration::from_secs(2));
    wait_until("the listener without a fallback hears the source", STEP_TIMEOUT, is_live);
    assert!(dry.runs().len() > 1, "a player that ran dry skips the backlog: {:?}", dry.runs());
    for seen_by in 1..=3 {
        [("/a", 1), ("/b", 2), ("/ogg", 1)]
            .iter()
            .for_each(|(path, origin)| wait_origin(&cluster, seen_by, path, *origin));
    }
    for listener in near {
        assert_eq!(listener.runs().len(), 1, "listeners on the source's side miss nothing: {:?}", listener.runs());
    }
    far_ogg.wait_more(3 * PROGRESS_BYTES, STEP_TIMEOUT);
    assert!(far_ogg.connected());
    let path = far_ogg.finish(Encoding::Opus);
    let heard = detect_tones(&path);
    let is_tone = |(hz, length): &(u32, Duration)| *hz == 400 && *length >= Duration::from_secs(1);
    assert!(heard.last().is_some_and(is_tone) && heard.iter().any(|(hz, _)| *hz == 0), "{heard:?}");
    assert_eq!(decoder_complaints(&path), "");
}
