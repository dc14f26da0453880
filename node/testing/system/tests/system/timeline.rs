//! A mount's timeline outlives the node that had its source.

use autoradio_system::{Cluster, Host, NumberedSource};
use serde_json::Value;

use crate::playlists::wait_for;

const MOUNT: &str = "/live.mp3";

/// Waits until the last entry is of this kind and has lasted three seconds. Returns the timeline.
fn wait_entry(cluster: &Cluster, n: usize, kind: &str) -> Value {
    wait_for(&format!("an entry of the kind {kind}"), || {
        let timeline = cluster.json(n, &["timeline", MOUNT]);
        let last = timeline["entries"].as_array()?.last()?;
        (last["kind"] == kind && last["length_s"].as_f64()? >= 3.0).then(|| timeline.clone())
    })
}

#[test]
#[ignore = "needs root and network namespaces"]
fn outage_after_the_death_of_the_origin_names_it_and_is_kept() {
    let mut cluster = Cluster::up(3);
    let credentials = cluster.create_mount(1, MOUNT);
    cluster.testbed.enter(Host::Client);
    let first = NumberedSource::start(Host::Node(1), &credentials, b'A');
    wait_entry(&cluster, 2, "encoder");
    cluster.kill(1);
    drop(first);
    wait_entry(&cluster, 3, "off_air");
    let _second = NumberedSource::start(Host::Node(2), &credentials, b'B');
    let without_node = wait_entry(&cluster, 3, "encoder");
    assert_eq!(without_node["complete"], false, "{without_node}");

    cluster.start(1, &["run"]);
    let with_node = wait_for("a complete timeline", || {
        Some(cluster.json(2, &["timeline", MOUNT])).filter(|timeline| timeline["complete"] == true)
    });
    for timeline in [without_node, with_node] {
        let entries = timeline["entries"].as_array().expect("a list");
        let entries = Vec::from_iter(entries.iter().skip_while(|entry| entry["kind"] != "encoder"));
        let kinds = Vec::from_iter(entries.iter().map(|entry| &entry["kind"]));
        assert_eq!(kinds, ["encoder", "off_air", "encoder"], "{timeline}");
        assert!(entries[1]["causes"].to_string().contains("host1"), "{timeline}");
        assert!(timeline["changes"].to_string().contains("mount created"), "{timeline}");
    }
    let months = cluster.json(3, &["timeline", MOUNT, "--months"]);
    let shares = months["months"].as_array().expect("a list").iter().filter_map(|it| it["on_air_share"].as_f64());
    assert!(shares.into_iter().any(|share| 0.0 < share && share < 1.0), "{months}");
}
