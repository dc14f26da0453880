//! No disk reveals the address of a listener or a source (invariant 18).

use std::{io::Write as _, net::TcpStream, path::Path};

use autoradio_system::{
    Cluster, Credentials, Encoding, HlsListener, Host, Job, NumberedSource, OwnCa, Recording, Seizure, TIMEOUT,
    Testbed, program, wait_until,
};
use serde_json::{Value, json};

use crate::programmes::wait_playing;

const AGENT: &str = "Telltale/7.3";
const LIVE: &str = "/live.mp3";
const NONE: [&Path; 0] = [];

fn connect(address: &str, request: &[u8]) -> TcpStream {
    let (mut stream, _) = wait_until(&format!("{address} accepts"), TIMEOUT, || TcpStream::connect(address).ok());
    stream.write_all(request).expect("the request is sent");
    stream
}

fn ffmpeg(testbed: &Testbed, name: &str, output: &str) -> Job {
    let line = format!("exec ffmpeg -nostdin -v error -re -f lavfi -i sine {output}");
    testbed.spawn(Host::Client, &format!("{name}.log"), &["sh", "-c", &line])
}

fn icecast_encoder(testbed: &Testbed, login: &Credentials, address: &str) -> Job {
    let Credentials { mount, username, password } = login;
    let options = format!("-f mp3 -content_type audio/mpeg -user_agent {AGENT}");
    ffmpeg(testbed, &mount[1..], &format!("{options} icecast://{username}:{password}@{address}{mount}"))
}

fn browser_dj(cluster: &Cluster, dj: &Credentials) -> TcpStream {
    let login = json!({"username": dj.username, "password": dj.password}).to_string();
    let curl = ["curl", "-s", "-A", AGENT, "--json", &login, "http://10.77.0.1/api/v1/session"];
    let session: Value = serde_json::from_str(&cluster.testbed.client_output(&curl)).expect("the response is JSON");
    let ticket = session["ticket"].as_str().unwrap_or_else(|| panic!("{session}"));
    let request = format!(
        "GET /api/v1/dj/live HTTP/1.1\r\nHost: 10.77.0.1\r\nUser-Agent: {AGENT}\r\nConnection: Upgrade\r\n\
         Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\
         Sec-WebSocket-Protocol: autoradio, ticket.{ticket}\r\n\r\n"
    );
    let mut socket = connect("10.77.0.1:80", request.as_bytes());
    socket.peek(&mut [0]).expect("the node responds");
    let audio = std::fs::read(Encoding::Opus.make_file(&cluster.testbed.folder("audio"), 10)).expect("the file exists");
    for chunk in audio.chunks(1024) {
        // A binary message whose mask is zero.
        let length = u16::try_from(chunk.len()).expect("a chunk is short").to_be_bytes();
        socket.write_all(&[&[0x82, 0xfe], &length[..], &[0; 4], chunk].concat()).expect("the audio is sent");
    }
    socket
}

/// Puts a source on air through each protocol but the plain one. Returns the encoders.
fn broadcast_in_every_way(cluster: &Cluster) -> Vec<Job> {
    let testbed = &cluster.testbed;
    for (setting, value) in [("rtmp-port", "1935"), ("insecure-logins", "true")] {
        drop(cluster.radioctl_ok(1, &["cluster", "set", setting, value]));
    }
    let [rtmp, sent, old, local, _] =
        ["/rtmp.aac", "/sent.mp3", "/old.mp3", "/local.mp3", "/web.ogg"].map(|mount| cluster.create_mount(1, mount));
    drop(cluster.radioctl_ok(1, &["edit-mount", "/old.mp3", "--shoutcast", "--shoutcast-port", "8101"]));
    let on_air = |mount: &str| wait_until(&format!("{mount} has a source"), TIMEOUT, || cluster.origin(3, mount));

    let _browser = browser_dj(cluster, &cluster.create_dj(1, "/web.ogg", "bea"));
    on_air("/web.ogg");
    let mut shoutcast = connect("10.77.0.2:8101", format!("{}\r\n", old.password).as_bytes());
    shoutcast.peek(&mut [0]).expect("the node responds");
    shoutcast.write_all(b"icy-name:Old\r\ncontent-type:audio/mpeg\r\n\r\n").expect("the headers are sent");
    shoutcast
        .write_all(&std::fs::read(Encoding::Mp3.make_file(&testbed.folder("audio"), 5)).expect("the file exists"))
        .expect("the audio is sent");
    on_air("/old.mp3");

    let send =
        format!("AUTORADIO_PASSWORD={} {} send /sent.mp3 --to host2", sent.password, program("radioctl").display());
    ["10.77.0.3:8000", "10.77.0.2:1935"].into_iter().for_each(|address| drop(connect(address, b"")));
    let encoders = vec![
        ffmpeg(testbed, "rtmp", &format!("-c:a aac -f flv 'rtmp://10.77.0.2/live/rtmp.aac?pass={}'", rtmp.password)),
        ffmpeg(testbed, "send", &format!("-f mp3 - | {send}")),
        icecast_encoder(testbed, &local, "10.77.0.3:8000"),
    ];
    for mount in ["/rtmp.aac", "/sent.mp3", "/local.mp3"] {
        on_air(mount);
    }
    encoders
}

fn listen(cluster: &Cluster, name: &str, url: &str) -> Recording {
    let options = ["--insecure", "--user-agent", AGENT, "--retry", "9", "--retry-all-errors"];
    let listener = Recording::with_options(&cluster.testbed, name, url, &options);
    listener.wait_more(30_000, TIMEOUT);
    listener
}

fn wait_sessions(cluster: &Cluster, n: usize, least: u64) -> Value {
    let has_enough = |total: &Value| total["sessions"].as_u64() >= Some(least);
    wait_until("the sessions are recorded", TIMEOUT, || {
        Some(cluster.json(n, &["stats"])["total"].take()).filter(has_enough)
    })
    .0
}

#[test]
#[ignore = "needs root, network namespaces and icecast2"]
fn disks_logs_and_backups_reveal_no_address() {
    let folder = tempfile::tempdir().unwrap();
    let ca = OwnCa::make(folder.path());
    ca.certify("web", "IP:10.77.0.2");
    let https = ["--https-cert-file", &ca.path("web.pem"), "--https-key-file", &ca.path("web.key")];
    let mut cluster = Cluster::up_with(3, &[&["--icecast", "auto"], &https[..]].concat());
    cluster.testbed.enter(Host::Client);
    let _source = NumberedSource::start(Host::Node(2), &cluster.create_mount(1, LIVE), b'A');
    let dj = cluster.create_dj(1, LIVE, "anna");
    drop(cluster.radioctl_ok(1, &["dj", "edit", LIVE, "anna", "--priority", "10"]));
    let _dj = icecast_encoder(&cluster.testbed, &dj, "10.77.0.1:80");
    let encoders = broadcast_in_every_way(&cluster);
    let wrong = Credentials { mount: "/old.mp3".into(), username: "mallory".into(), password: "wrong".into() };
    icecast_encoder(&cluster.testbed, &wrong, "10.77.0.3:80").wait_exit(TIMEOUT);
    wait_until("staff see the source and the rejected login", TIMEOUT, || {
        let shown = cluster.json(2, &["show-mount", LIVE]).to_string() + &cluster.radioctl(2, &["status"]).1;
        ["10.77.0.100", AGENT, "mallory"].iter().all(|text| shown.contains(text)).then_some(())
    });
    drop(encoders);

    let hls = HlsListener::start(&cluster.testbed, LIVE);
    let urls = ["http://10.77.0.1", "https://10.77.0.2", "http://10.77.0.3:8000", "http://10.77.0.3"];
    let queries = ["", "", "", "?after="];
    let listeners =
        [0, 1, 2, 3].map(|at| listen(&cluster, &at.to_string(), &format!("{}{LIVE}{}", urls[at], queries[at])));
    let total = wait_sessions(&cluster, 2, 5);
    assert_eq!((&total["unique_listeners"], &total["unique_is_estimate"]), (&json!(2), &json!(false)), "{total}");
    cluster.kill(1);
    let _returned = listen(&cluster, "returned", &format!("http://10.77.0.2{LIVE}"));
    cluster.restart(1);
    cluster.wait_voters(1, 3);
    wait_playing(&cluster, LIVE, None);
    let _later = listen(&cluster, "later", &format!("http://10.77.0.1{LIVE}"));
    assert_eq!(wait_sessions(&cluster, 1, 6)["unique_listeners"], 2, "the restarted node has the others' key");
    drop((hls, listeners));

    let backup = cluster.testbed.folder("backup");
    drop(cluster.radioctl_ok(2, &["backup", "--to", backup.to_str().unwrap()]));
    let hashes = cluster.listener_hashes(2);
    cluster.kill_all();
    let seizure = Seizure::of(&cluster, 3, &[backup]);
    assert_eq!(seizure.files_with_client_address(), NONE);
    assert_eq!(seizure.files_with(AGENT.as_bytes()), NONE);
    assert_eq!((hashes.len(), seizure.files_with_key(AGENT, &hashes)), (2, NONE.into()));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn addresses_are_logged_if_the_owner_asks() {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("access.log");
    let cluster = Cluster::up_with(1, &["--access-log", log.to_str().unwrap(), "--log-addresses", "plain"]);
    let _encoder = icecast_encoder(&cluster.testbed, &cluster.create_mount(1, LIVE), "10.77.0.1:80");
    drop(listen(&cluster, "listener", &format!("http://10.77.0.1{LIVE}")));
    let is_found = || Seizure::of(&cluster, 1, std::slice::from_ref(&log)).files_with_client_address() == [&log];
    wait_until("only the access log has the address", TIMEOUT, || is_found().then_some(()));

    drop(cluster.radioctl_ok(1, &["cluster", "set", "log-source-addresses", "true"]));
    let _other = icecast_encoder(&cluster.testbed, &cluster.create_mount(1, "/other.mp3"), "10.77.0.1:80");
    cluster.wait_log(1, "10.77.0.100");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn sessions_are_erased_everywhere_and_plays_go_on_without_statistics() {
    let mut cluster = Cluster::up(3);
    cluster.testbed.enter(Host::Client);
    let login = cluster.create_mount(1, LIVE);
    let _source = NumberedSource::start(Host::Node(1), &login, b'A');
    wait_playing(&cluster, LIVE, None);
    drop(listen(&cluster, "erased", &format!("http://10.77.0.3{LIVE}")));
    let stored = || {
        Some(cluster.listener_hashes(3)).filter(|hashes| !hashes.is_empty() && *hashes == cluster.listener_hashes(1))
    };
    let hash = wait_until("the session is copied", TIMEOUT, stored).0.into_iter().next().unwrap().to_be_bytes();
    cluster.kill(3);
    assert!(!Seizure::of(&cluster, 3, &[]).files_with(&hash).is_empty());

    let (code, _, refusal) = cluster.radioctl(1, &["erase-sessions"]);
    assert!(code == 2 && refusal.contains("--yes") && !cluster.listener_hashes(1).is_empty(), "{code} {refusal}");
    drop(cluster.radioctl_ok(1, &["cluster", "set", "history", "false"]));
    assert_eq!(cluster.json(1, &["erase-sessions", "--yes"])["pending_nodes"], json!(["host3"]));
    assert_eq!(Seizure::of(&cluster, 2, &[]).files_with(&hash), NONE);
    cluster.restart(3);
    let is_erased = || Seizure::of(&cluster, 3, &[]).files_with(&hash).is_empty().then_some(());
    wait_until("the node that returns erases the session", TIMEOUT, is_erased);

    let _unrecorded = listen(&cluster, "unrecorded", &format!("http://10.77.0.2{LIVE}"));
    crate::history::set_title(&cluster, &login, 1, "song=Later");
    let has_play = || (cluster.json(2, &["history", LIVE])["plays"][0]["text"] == "Later").then_some(());
    wait_until("the play is recorded", TIMEOUT, has_play);
    assert_eq!(cluster.json(2, &["stats"])["total"]["sessions"], 0);
}
