//! Measures the overhead per node of a cluster with 50 nodes and 1,000 live mounts. Run it with `scripts/bench views`;
//! the results are in docs/benchmarks.md.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a benchmark measures time")]
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::{
    collections::{BTreeMap, BTreeSet},
    hint::black_box,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_http::{panel::rules::icecast_json::IcecastStatus, status_json::status_json};
use autoradio_machine::{Claim, Member, Mount, MountName, NodeId, Origin, PublicFace};
use autoradio_placement::{
    ClusterView, Load, LoadReport, MountLoad,
    replication::followers::{FollowedMounts, FollowerPool},
    reports::load_change::LoadChange,
};

const NODES: NodeId = 50;
const MOUNTS: u64 = 1_000;
/// How often each measurement is repeated. The fastest round is reported, because other load on the machine slows the
/// rest.
const ROUNDS: u32 = 200;

fn name(n: u64) -> MountName {
    MountName::parse(&format!("/station-{n}.mp3")).expect("the mount name is valid")
}

fn log(n: u64, seq: u64) -> MountLoad {
    MountLoad {
        file: String::new(),
        has_waiting_source: false,
        waiting_djs: std::collections::BTreeSet::new(),
        waits_until_ms: 0,
        is_leftover: false,
        has_hls_players: false,
        song: autoradio_placement::reports::song::Song::default(),
        epoch: 1_000 + n,
        seq,
        live: true,
        listeners: 12,
        listener_peak: 600,
        bitrate_bits_per_s: 128_000,
        codec: "mp3 44100 Hz stereo".into(),
        content_type: "audio/mpeg".into(),
        title: format!("An artist with a name - a title of some length ({n})").as_str().into(),
    }
}

/// A cluster of healthy nodes. Each mount has an origin and is copied by its followers.
fn view() -> ClusterView {
    let mut view =
        ClusterView { me: 1, leader: Some(1), voters: vec![1, 2, 3, 4, 5], quorum: true, ..ClusterView::default() };
    let load = Load { ready: true, version: "0.1.0".into(), icecast: "running".into(), ..Load::default() };
    for id in 1..=NODES {
        let public = PublicFace { http_port: 80, ..PublicFace::default() };
        let member = Member { id, name: format!("host{id}"), public, ..Member::default() };
        view.catalog.members.insert(id, Arc::new(member));
        view.loads.insert(id, LoadReport { age_ms: 100, load: Arc::new(load.clone()) });
    }
    let settings: Mount =
        serde_json::from_str(r#"{"username":"source","password_hash":"x"}"#).expect("the mount is valid");
    let (settings, spread) = (Arc::new(settings), FollowerPool::of(&view));
    for n in 0..MOUNTS {
        let (mount, node) = (name(n), 1 + n % NODES);
        let origin = Arc::new(Origin {
            node,
            content_type: "audio/mpeg".into(),
            source: "198.51.100.7:40312".into(),
            user_agent: "butt 1.40".into(),
            ice: BTreeMap::new(),
            ..Origin::default()
        });
        view.catalog.mounts.insert(mount.clone(), settings.clone());
        view.catalog.origins.insert(mount.clone(), Claim { epoch: 1_000 + n, origin });
        for holder in spread.followers(&mount, node).into_iter().chain([node]) {
            let report = view.loads.get_mut(&holder).expect("every node has a report");
            Arc::make_mut(&mut report.load).mounts.insert(mount.clone(), log(n, 1_000_000));
        }
    }
    view
}

fn fastest<T>(mut work: impl FnMut() -> T) -> Duration {
    let once = |_| {
        let started = Instant::now();
        black_box(work());
        started.elapsed()
    };
    (0..ROUNDS).map(once).min().unwrap_or_default()
}

fn row(what: &str, figure: String) {
    println!("| {what} | {figure} |");
}

fn ms(time: Duration) -> String {
    format!("{:.3} ms", time.as_secs_f64() * 1_000.0)
}

fn main() {
    let (view, no_listeners) = (view(), BTreeSet::new());
    row(
        "compute the followed mounts",
        ms(fastest(|| {
            let mut followed = FollowedMounts::default();
            followed.update(&view);
            followed
        })),
    );
    let mut followed = FollowedMounts::default();
    row("update the followed mounts from an unchanged view", ms(fastest(|| followed.update(&view))));
    row(
        "mounts that a node copies, with or without Icecast",
        followed.desired_logs(&view, &no_listeners).len().to_string(),
    );
    let before = &*view.loads[&1].load;
    let mut after = before.clone();
    after.mounts.values_mut().for_each(|log| log.seq += 40);
    let bytes = |text: serde_json::Result<Vec<u8>>| format!("{} bytes", text.map_or(0, |text| text.len()));
    row("first load report", bytes(serde_json::to_vec(&after)));
    row("each later load report (one per second)", bytes(serde_json::to_vec(&LoadChange::between(before, &after))));
    row("`/status.json`, built once per second", ms(fastest(|| status_json(&view))));
    row("`/status-json.xsl`, built once per second", ms(fastest(|| IcecastStatus::of(&view))));
    let page = IcecastStatus::of(&view);
    row("`/status-json.xsl`, per request", ms(fastest(|| page.page("http", "radio.example.org", None))));
}
