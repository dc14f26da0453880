//! Audio does not need a majority (invariant 5): a node that reboots alone, and a real decoder across a partition.

use std::time::Duration;

use autoradio_system::{
    Cluster, Encoding, Host, NumberedListener, NumberedSource, Recording, TIMEOUT, Tone, decoder_complaints,
    detect_tones, wait_until,
};

use crate::{
    programmes::{mount, wait_playing, wait_run},
    sender::{PROGRESS_BYTES, STEP_TIMEOUT},
};

fn wait_origin(cluster: &Cluster, seen_by: usize, mount: &str, origin: usize) {
    let is_there = || cluster.origin(seen_by, mount).filter(|name| *name == format!("host{origin}"));
    wait_until(&format!("host{seen_by} sees {mount} at host{origin}"), STEP_TIMEOUT, is_there);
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

#[test]
#[ignore = "needs root and network namespaces"]
fn ogg_decodes_across_a_partition_and_its_end() {
    let cluster = Cluster::up(3);
    cluster.testbed.enter(Host::Client);
    // The listener of the second mount measures how long the fallbacks have played.
    let [ogg, mp3] = ["/ogg", "/mp3"].map(|path| mount(&cluster, path, &["--fallback", "silence"]));
    let _source = NumberedSource::start(Host::Node(1), &mp3, b'A');
    wait_playing(&cluster, "/mp3", None);
    let far_mp3 = NumberedListener::start(Host::Node(3), "/mp3");
    let _tone = Tone::start(&cluster.testbed, Encoding::Opus, &ogg, Host::Node(1), 400);
    wait_playing(&cluster, "/ogg", None);
    let mut far_ogg = Recording::start(&cluster.testbed, "far.opus", Host::Node(3), "/ogg");
    far_ogg.wait_more(PROGRESS_BYTES, STEP_TIMEOUT);

    cluster.testbed.script(&["cut", "1"]);
    wait_run(&far_mp3, 0, 12);
    cluster.testbed.script(&["heal", "1"]);
    (1..=3).for_each(|seen_by| wait_origin(&cluster, seen_by, "/ogg", 1));
    far_ogg.wait_more(3 * PROGRESS_BYTES, STEP_TIMEOUT);
    assert!(far_ogg.connected());
    let path = far_ogg.finish(Encoding::Opus);
    let heard = detect_tones(&path);
    let is_tone = |(hz, length): &(u32, Duration)| *hz == 400 && *length >= Duration::from_secs(1);
    assert!(heard.last().is_some_and(is_tone) && heard.iter().any(|(hz, _)| *hz == 0), "{heard:?}");
    assert_eq!(decoder_complaints(&path), "");
}
