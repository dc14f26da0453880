//! A cluster that is too large for the origin to feed every node.

use std::collections::BTreeMap;

use autoradio_system::{Cluster, Host, NumberedListener, NumberedSource, TIMEOUT, wait_until};

use crate::{
    programmes::wait_run,
    programmes::{mount, wait_playing},
};

/// The cluster size: the origin, the five nodes that it feeds, and two more nodes that those five feed.
const NODES: usize = 8;
const LIVE: u8 = b'A';

fn sent_to_nodes(cluster: &Cluster, n: usize) -> u64 {
    let (_, metrics, _) = cluster.exec(n, &["curl", "--silent", "--fail", "http://127.0.0.1/metrics"]);
    let value = metrics.lines().find_map(|line| line.strip_prefix("autoradio_fabric_sent_bytes_total "));
    value.and_then(|value| value.parse().ok()).expect("the metric is there")
}

/// The number of stream copies that each node sends, measured over three seconds of audio. In total there is one copy
/// for each node except the origin.
fn copies(cluster: &Cluster, listener: &NumberedListener) -> BTreeMap<usize, u64> {
    let before: Vec<_> = (1..=NODES).map(|n| sent_to_nodes(cluster, n)).collect();
    wait_run(listener, LIVE, wait_run(listener, LIVE, 0).length.as_secs() + 3);
    let sent: BTreeMap<_, _> = (1..=NODES).map(|n| (n, sent_to_nodes(cluster, n) - before[n - 1])).collect();
    let copy = (sent.values().sum::<u64>() / (NODES as u64 - 1)).max(1);
    sent.into_iter().map(|(n, bytes)| (n, (bytes + copy / 2) / copy)).collect()
}

#[test]
#[ignore = "needs root and network namespaces"]
fn inner_node_loses_power_and_no_listener_loses_a_frame() {
    let cluster = Cluster::up(NODES);
    cluster.testbed.enter(Host::Client);
    let _source = NumberedSource::start(Host::Node(1), &mount(&cluster, "/live", &[]), LIVE);
    wait_playing(&cluster, "/live", None);
    let mut listeners: BTreeMap<_, _> =
        (1..=NODES).map(|n| (n, NumberedListener::start(Host::Node(n), "/live"))).collect();

    let inner_node = || {
        let copies =
            Some(copies(&cluster, &listeners[&1])).filter(|copies| copies.values().all(|copies| *copies <= 5))?;
        (2..=NODES).find(|n| copies[n] > 0)
    };
    let (inner, _) = wait_until("a tree in which no node sends more than five copies", TIMEOUT * 2, inner_node);
    cluster.testbed.script(&["unplug", &inner.to_string()]);
    listeners.remove(&inner);

    let at_death = wait_run(&listeners[&1], LIVE, 0);
    let later = wait_run(&listeners[&1], LIVE, at_death.length.as_secs() + 3).last;
    for (n, listener) in listeners {
        wait_until(&format!("host{n} plays on"), TIMEOUT, || listener.runs().pop().filter(|run| run.last >= later));
        assert_eq!(listener.runs().len(), 1, "at host{n}: {:?}", listener.runs());
    }
}
