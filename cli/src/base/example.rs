//! Example replies and a session for the tests.

use std::time::Duration;

use autoradio_proto::admin::{MountInfo, MountSettings, NodeInfo, Playing, StatusReply};

use super::{
    output::{Output, OutputStyle},
    session::{Session, connect::Target},
};

fn node(n: u64, role: &str) -> NodeInfo {
    NodeInfo {
        id: format!("{n:x}"),
        name: format!("host{n}"),
        role: role.into(),
        state: "ok".into(),
        listeners: 400 + u32::try_from(n).unwrap(),
        sent_bytes_per_s: 8_250_000,
        bwlimit_mbit_per_s: 1_000,
        max_clients: 5_000,
        icecast: "running".into(),
        version: "0.1.0".into(),
        uptime_s: 86_400 * 41 + 3_600 * n,
        heard_ms: Some(120),
        ..NodeInfo::default()
    }
}

fn playing(kind: &str, for_s: u64, reason: &str) -> Playing {
    let (since_ms, for_s) = (Some(1_800_000_000_000 - for_s * 1_000), Some(for_s));
    Playing { kind: kind.into(), since_ms, for_s, reason: reason.into(), ..Playing::default() }
}

/// A mount without a source.
pub(crate) fn mount(name: &str) -> MountInfo {
    let url = format!("http://radio.example.org{name}");
    MountInfo {
        name: name.into(),
        username: "source".into(),
        settings: Some(MountSettings { public: Some(false), ..MountSettings::default() }),
        listen_urls: vec![url.clone()],
        source_url: url,
        node_url: format!("http://192.0.2.1{name}"),
        playing: Some(Playing { kind: "nothing".into(), ..Playing::default() }),
        ..MountInfo::default()
    }
}

/// A mount that is on air and has non-default settings.
pub(crate) fn on_air() -> MountInfo {
    let settings = MountSettings {
        burst_ms: Some(2_000),
        hold_ms: Some(90_000),
        max_listeners: Some(1_500),
        public: Some(true),
        title: Some("Radio Example".into()),
        genre: Some("Jazz".into()),
        ..MountSettings::default()
    };
    MountInfo {
        origin: "host2".into(),
        epoch: 9,
        codec: "opus".into(),
        content_type: "application/ogg".into(),
        bitrate_bits_per_s: 96_200,
        listeners: 1_102,
        title: "Nina Simone – Sinnerman".into(),
        source: "198.51.100.7:40312".into(),
        user_agent: "butt 1.40".into(),
        settings: Some(settings),
        followers: vec!["host1".into(), "host3".into()],
        playing: Some(playing("source", 7_500, "the source is connected")),
        ..mount("/live.ogg")
    }
}

/// A healthy cluster with three nodes and two mounts.
pub(crate) fn healthy() -> StatusReply {
    let talk = MountInfo {
        origin: "host1".into(),
        codec: "mp3".into(),
        bitrate_bits_per_s: 128_000,
        listeners: 104,
        playing: Some(Playing { kind: "source".into(), ..Playing::default() }),
        ..mount("/talk.mp3")
    };
    StatusReply {
        cluster_id: "c1".into(),
        domain: "radio.example.org".into(),
        nodes: vec![node(1, "leader"), node(2, "voter"), node(3, "voter")],
        mounts: vec![on_air(), talk],
        health: "healthy".into(),
        quorum: true,
        can_lose: 1,
        voters_spare: 1,
        voters: 3,
        answered_by: "host1".into(),
        revision: 412,
        problems: Vec::new(),
        rejected_sources: Vec::new(),
        without_majority: "Streams, sources and fallbacks keep working; configuration changes need a majority.".into(),
        ..StatusReply::default()
    }
}

/// A healthy cluster with a fallback on air and a failing relay.
pub(crate) fn impaired() -> StatusReply {
    let (name, waiting_sources) = ("silence".to_owned(), vec!["host3".into()]);
    let stalled = Playing { name, waiting_sources, impaired: true, ..playing("fallback", 185, "the source stalled") };
    let detail = "http://up.example/a: the server answers 404".into();
    let failed = Playing { detail, impaired: true, ..playing("nothing", 40, "all relay URLs failed") };
    let fallback = MountInfo { fallback: "silence".into(), playing: Some(stalled), ..on_air() };
    StatusReply { mounts: vec![fallback, MountInfo { playing: Some(failed), ..mount("/relay.mp3") }], ..healthy() }
}

/// A cluster with an unreachable node and a crashed Icecast.
pub(crate) fn degraded() -> StatusReply {
    let mut reply = healthy();
    reply.health = "degraded".into();
    (reply.can_lose, reply.voters_spare) = (0, 0);
    reply.nodes[1].state = "silent".into();
    reply.nodes[1].heard_ms = Some(98_000);
    reply.nodes[2].icecast = "crashed, again in 8 s".into();
    reply.mounts[0].origin = "host3".into();
    reply.problems = vec![
        "host2 has been unreachable for 98 s. Start autoradio-node there, or remove the node if it is gone for good."
            .into(),
        "Icecast on host3 is not running: crashed, again in 8 s. The node's own port serves all the same.".into(),
    ];
    reply
}

/// A cluster in which only one of three nodes is reachable.
pub(crate) fn no_majority() -> StatusReply {
    let mut reply = healthy();
    reply.health = "unavailable".into();
    reply.quorum = false;
    (reply.can_lose, reply.voters_spare) = (0, 0);
    for node in &mut reply.nodes[1..] {
        node.role = "voter".into();
        node.state = "silent".into();
        node.heard_ms = None;
    }
    reply.nodes[0].role = "voter".into();
    reply.problems = vec![
        "No majority: 1 of 3 voters in reach, 2 needed. Streams, sources and fallbacks keep working; configuration changes \
         need a majority. Start the missing nodes or fix the network between them."
            .into(),
    ];
    reply
}

/// A single-node cluster without a domain.
pub(crate) fn single_node() -> StatusReply {
    StatusReply {
        domain: String::new(),
        nodes: vec![NodeInfo { bwlimit_mbit_per_s: 0, max_clients: 0, listeners: 0, ..node(1, "leader") }],
        mounts: Vec::new(),
        can_lose: 0,
        voters_spare: 0,
        voters: 1,
        ..healthy()
    }
}

/// A cluster whose titles are long, use wide characters or contain escape sequences.
pub(crate) fn wide() -> StatusReply {
    let mut reply = healthy();
    reply.mounts[0].title =
        "坂本龍一 – 戦場のメリークリスマス (Merry Christmas Mr. Lawrence) 🎹 1983 remastered".into();
    reply.mounts[1].title = "a\u{1b}[2J\u{1b}]0;owned\u{7}\u{9b}31m b\r\nc \u{202e}desrever".into();
    let long = format!("/{}/show.mp3", "a-very-long-station-name".repeat(3));
    reply.mounts.push(MountInfo { title: "short".into(), ..mount(&long) });
    reply
}

/// A session whose daemon is not running.
pub(crate) fn session(output: Output) -> Session {
    let target = Target::Socket("/nonexistent/admin.sock".into());
    Session {
        target,
        has_own_target: false,
        login: None,
        timeout: Duration::from_secs(5),
        has_own_timeout: false,
        output,
        style: OutputStyle::default(),
        one_line: false,
        has_changed: std::sync::Arc::default(),
        consent: autoradio_proto::consent::Consent::Unstated,
    }
}
