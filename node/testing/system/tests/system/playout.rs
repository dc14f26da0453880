//! Stalls, reconnects and takeovers neither add delay nor drain listeners' buffers (invariant 13).
//!
//! The tests wait until a listener's buffer is back at its earlier level, so a busy machine only makes them slower.

use std::{thread::sleep, time::Duration};

use autoradio_system::{Cluster, Credentials, Host, NumberedListener, NumberedSource, Run, TIMEOUT, wait_until};

use crate::programmes::{credentials, mount, wait_playing};

const LIVE: u8 = b'A';
const LOOP: u8 = b'L';
const DJ: u8 = b'D';
/// The documented tolerance of a listener's buffer.
const BUFFER_TOLERANCE_S: f64 = 1.5;

/// Waits until the listener has received `seconds` of consecutive frames with this tag, and returns that run of frames.
pub(super) fn wait_run(listener: &NumberedListener, tag: u8, seconds: u64) -> Run {
    let playing = || listener.runs().pop().filter(|run| run.tag == tag && run.length >= Duration::from_secs(seconds));
    wait_until(&format!("{seconds} s of {:?}", char::from(tag)), TIMEOUT, playing).0
}

/// Waits until the listener receives this source's live audio and its buffer is back at `buffer_s`.
pub(super) fn wait_recovered(listener: &NumberedListener, source: &NumberedSource, tag: u8, buffer_s: f64) {
    let is_live = |run: &Run| run.tag == tag && source.age_of(run.last) < Duration::from_secs(2);
    let has_recovered =
        || listener.runs().last().is_some_and(is_live) && (listener.buffer_s() - buffer_s).abs() < BUFFER_TOLERANCE_S;
    wait_until(&format!("live audio and a buffer of {buffer_s:.1} s"), TIMEOUT, || has_recovered().then_some(()));
}

/// Starts a source on node 1 and a listener on node 2. Returns both, and the listener's buffer in seconds.
fn on_air(cluster: &Cluster, live: &Credentials) -> (NumberedSource, NumberedListener, f64) {
    let source = NumberedSource::start(Host::Node(1), live, LIVE);
    wait_playing(cluster, &live.mount, None);
    let listener = NumberedListener::start(Host::Node(2), &live.mount);
    wait_run(&listener, LIVE, 4);
    // Take the highest of several samples, because a read may end in the middle of a chunk.
    let samples = (0..15).map(|_| {
        sleep(Duration::from_millis(100));
        listener.buffer_s()
    });
    let buffer_s = samples.fold(0.0, f64::max);
    (source, listener, buffer_s)
}

fn stall_within_the_buffer_loses_nothing(cluster: &Cluster) {
    let live = mount(cluster, "/short", &["--fallback", "/loop", "--burst", "20s"]);
    let (source, listener, buffer_s) = on_air(cluster, &live);
    let runs = listener.runs().len();
    for _ in 0..2 {
        source.set_stalled(true);
        sleep(Duration::from_secs(5));
        source.set_stalled(false);
        wait_recovered(&listener, &source, LIVE, buffer_s);
    }
    assert_eq!(listener.runs().len(), runs, "{:?}", listener.runs());
}

fn covered_backlog_is_dropped(cluster: &Cluster) {
    let (source, listener, buffer_s) = on_air(cluster, &mount(cluster, "/long", &["--fallback", "/loop"]));
    for _ in 0..2 {
        source.set_stalled(true);
        wait_run(&listener, LOOP, 4);
        source.set_stalled(false);
        wait_recovered(&listener, &source, LIVE, buffer_s);
    }
}

fn short_gaps_are_filled(cluster: &Cluster) {
    let live = mount(cluster, "/flapping", &["--fallback", "/loop", "--fallback-after", "30s"]);
    let (mut source, listener, buffer_s) = on_air(cluster, &live);
    for tag in b'1'..=b'4' {
        drop(source);
        sleep(Duration::from_millis(1_500));
        source = NumberedSource::start(Host::Node(1 + usize::from(tag % 2)), &live, tag);
        wait_recovered(&listener, &source, tag, buffer_s);
    }
    assert!(listener.runs().iter().any(|run| run.tag == LOOP), "{:?}", listener.runs());
}

fn waiting_source_covers_a_stalled_dj(cluster: &Cluster) {
    let live = mount(cluster, "/dj", &[]);
    let made = cluster.json(1, &["dj", "create", "/dj", "anna", "--priority", "10"]);
    let (automation, listener, buffer_s) = on_air(cluster, &live);
    for node in [1, 2] {
        let dj = NumberedSource::start(Host::Node(node), &credentials("/dj", "anna", &made["dj"]["password"]), DJ);
        wait_recovered(&listener, &dj, DJ, buffer_s);
        dj.set_stalled(true);
        wait_recovered(&listener, &automation, LIVE, buffer_s);
        dj.set_stalled(false);
        wait_recovered(&listener, &dj, DJ, buffer_s);
        drop(dj);
        wait_recovered(&listener, &automation, LIVE, buffer_s);
    }
}

#[test]
#[ignore = "needs root and network namespaces"]
fn bad_lines_add_no_delay_and_lose_nothing_that_the_buffer_covers() {
    let cluster = Cluster::up(3);
    cluster.testbed.enter(Host::Client);
    let _fallback = NumberedSource::start(Host::Node(3), &mount(&cluster, "/loop", &[]), LOOP);
    let scenarios = [
        stall_within_the_buffer_loses_nothing,
        covered_backlog_is_dropped,
        short_gaps_are_filled,
        waiting_source_covers_a_stalled_dj,
    ];
    std::thread::scope(|scope| {
        for scenario in scenarios {
            let cluster = &cluster;
            scope.spawn(move || scenario(cluster));
        }
    });
}

#[test]
#[ignore = "needs root and network namespaces"]
fn fallback_loses_and_repeats_no_frame_when_its_node_stops_or_dies() {
    let mut cluster = Cluster::up(3);
    cluster.testbed.enter(Host::Client);
    let _fallback = NumberedSource::start(Host::Node(3), &mount(&cluster, "/loop", &[]), LOOP);
    // Drain node 3, so that only nodes 1 and 2 play the fallback. The test then never kills the listener's node.
    let _drained = cluster.radioctl_ok(1, &["drain", "host3"]);
    let live = mount(&cluster, "/live", &["--fallback", "/loop"]);
    wait_playing(&cluster, &live.mount, Some("/loop"));
    let _slower = cluster.radioctl_ok(1, &["edit-mount", "/live", "--fallback-after", "60s"]);
    let listener = NumberedListener::start(Host::Node(3), "/_stream/live");
    let before = wait_run(&listener, LOOP, 2).length.as_secs();
    for round in 1..=2 {
        let origin = cluster.origin(3, "/live").expect("the fallback plays");
        let node = [1, 2].into_iter().find(|n| origin == format!("host{n}")).expect("a drained node has the last turn");
        if round == 1 {
            cluster.terminate(node);
        } else {
            cluster.kill(node);
        }
        wait_until("another node plays it", TIMEOUT, || cluster.origin(3, "/live").filter(|other| *other != origin));
        cluster.restart(node);
        wait_run(&listener, LOOP, before + 6 * round);
        wait_until("a healthy cluster", TIMEOUT, || (cluster.status(3)["health"] == "healthy").then_some(()));
    }
    assert_eq!(listener.runs().len(), 1, "{:?}", listener.runs());
}
