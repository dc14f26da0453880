//! Tests listeners' song requests. A source is on air, so the requests keep waiting, and the tracks need no audio.

use autoradio_machine::{
    Command, MountName,
    library::{Levels, LibraryWrite, Playlist, Track, TrackId, TrackTags},
};
use autoradio_proto::admin::{AddListenersRequest, NewListener};
use serde_json::Value;
use tokio_util::task::AbortOnDropHandle;

use super::*;

const LIST: &str = "GET /api/station/1/requests";
/// The MD5 of `password`.
const PASSWORD_HASH: &str = "5f4dcc3b5aa765d61d8327deb882cf99";

/// Returns the status and the JSON body. `line` is the method and the target.
async fn call(context: &Context, line: &str, headers: &str) -> (u16, Value) {
    let response = round_trip(context, &format!("{line} HTTP/1.0\r\nHost: radio.test\r\n{headers}\r\n")).await;
    let (head, body) = response.split_once("\r\n\r\n").expect("the response has a head");
    assert!(head.to_lowercase().contains("access-control-allow-origin: *"), "{head}");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("the head has a status");
    (status, serde_json::from_str(body).unwrap_or_default())
}

/// Returns the error's type, or "accepted".
async fn request(context: &Context, method: &str, track: u64, address: &str, headers: &str) -> String {
    let line = format!("{method} /api/station/1/request/{}", TrackId(track));
    let (status, body) = call(context, &line, &format!("X-Forwarded-For: {address}\r\n{headers}")).await;
    assert_eq!(status == 200, body["success"] == true, "{body}");
    if status == 200 { "accepted".into() } else { body["type"].as_str().unwrap_or_default().into() }
}

/// Stores the tracks 1 to 6, and the playlist `hits` with the first five.
async fn store_music(context: &Context) {
    let playlist = Playlist { tracks: (1..=5).map(TrackId).collect(), requests: true, ..Playlist::default() };
    let name = "hits".parse().expect("the name is valid");
    let mut write = LibraryWrite::new(None, context.raft.catalog().revision).playlist(&name, Some(&playlist));
    for id in 1..=6 {
        let track = Track {
            paths: vec![format!("Private folder/{id}.mp3")],
            tags: TrackTags { artist: "Ann".into(), title: format!("Song {id}"), ..TrackTags::default() },
            levels: Levels { length_us: 180_000_000, end_us: 180_000_000, ..Levels::default() },
            ..Track::default()
        };
        write = write.track(TrackId(id), &track);
    }
    context.raft.propose(Command::Library(write)).await.expect("the music is stored");
}

/// Starts `/live.mp3` with its source, and then gives it the playlist.
async fn start_station(cluster: &Cluster) -> AbortOnDropHandle<()> {
    let context = cluster.context(0);
    let settings = MountSettings { source_timeout_ms: Some(120_000), ..MountSettings::default() };
    let (_, source) = start_mount(context, "/live.mp3", settings, &mp3("").repeat(200)).await;
    let source = AbortOnDropHandle::new(tokio::spawn(keep_sending(source, mp3("").repeat(4), 100)));
    wait_for_claim(cluster, "/live.mp3").await;
    let is_off = async || (call(context, LIST, "").await.1["type"] == "RequestsOff").then_some(());
    eventually("requests are off by default", is_off).await;
    store_music(context).await;
    edit(context, "/live.mp3", MountSettings { playlist: vec!["hits".into()], ..MountSettings::default() }).await;
    for context in cluster.running() {
        let is_on =
            async || (call(context, "GET /api/station/1", "").await.1["requests_enabled"] == true).then_some(());
        eventually("requests are on", is_on).await;
    }
    source
}

fn requested_tracks(context: &Context) -> Vec<u64> {
    let catalog = context.raft.read(|machine| machine.catalog());
    let edits = catalog.library.queues.get(&MountName::parse("/live.mp3").expect("the name is valid"));
    edits.iter().flat_map(|edits| &edits.listener_requests).map(|request| request.track.0).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn limits_hold_across_nodes_and_simultaneous_requests_are_both_kept() {
    let trust_loopback = |_, config: &mut autoradio_node::config::Config| {
        config.trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
    };
    let mut cluster = Cluster::start_with(3, trust_loopback).await;
    let _source = start_station(&cluster).await;
    let (one, two) = (cluster.context(1), cluster.context(2));
    let (_, list) = call(one, LIST, "").await;
    assert!(list.as_array().unwrap().len() == 5 && !list.to_string().contains("Private"), "{list}");
    let (_, page) = call(two, &format!("{LIST}?per_page=2&searchPhrase=ann+4"), "").await;
    assert_eq!(page["rows"][0]["request_url"], "/api/station/1/request/0000000000000004");

    let audit_entries = || one.raft.read(|machine| machine.audit().count());
    let entries_before = audit_entries();
    let both = tokio::join!(request(one, "POST", 1, "2001:db8:0:1::1", ""), request(two, "GET", 2, "192.0.2.2", ""));
    assert_eq!([both.0, both.1], ["accepted"; 2]);
    cluster.settle(Settled::Writes).await;
    for (method, track, address, headers, expected) in [
        ("POST", 3, "2001:db8:0:1::2", "", "TooSoon"),
        ("POST", 1, "192.0.2.3", "", "AlreadyRequested"),
        ("POST", 6, "192.0.2.3", "", "UnknownSong"),
        ("GET", 3, "192.0.2.3", "User-Agent: Slackbot-LinkExpanding 1.0\r\n", "Robot"),
        ("GET", 3, "192.0.2.3", "Sec-Purpose: prefetch\r\n", "Robot"),
        ("HEAD", 3, "192.0.2.3", "", ""),
    ] {
        assert_eq!(request(two, method, track, address, headers).await, expected);
    }
    assert!(matches!(requested_tracks(two)[..], [1, 2] | [2, 1]));
    assert_eq!(audit_entries(), entries_before);

    cluster.stop_all_but(0).await;
    let alone = cluster.context(0);
    eventually("the node has no majority", async || (!alone.raft.has_majority()).then_some(())).await;
    assert_eq!(request(alone, "POST", 3, "192.0.2.3", "").await, "NoMajority");
    assert_eq!(call(alone, LIST, "").await.0, 200);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn searching_and_requesting_obey_the_access_rules() {
    let cluster = Cluster::start(1).await;
    let (context, _source) = (cluster.context(0), start_station(&cluster).await);
    let anna = NewListener { name: "anna".into(), password_hash: PASSWORD_HASH.into(), ..Default::default() };
    let accounts = AddListenersRequest { mount: "/live.mp3".into(), listeners: vec![anna], replace: false };
    admin(context).await.add_listeners(accounts).await.unwrap();
    edit(context, "/live.mp3", MountSettings { require_account: Some(true), ..MountSettings::default() }).await;
    let login = |password: &str| format!("Authorization: {}\r\n", basic_authorization("anna", password));
    let lines = ["GET /api/station/live.mp3/requests", "POST /api/station/live.mp3/request/0000000000000001"];
    let wait_for_status = async |headers: &str, status: u16| {
        for line in lines {
            let has_status = async || (call(context, line, headers).await.0 == status).then_some(());
            eventually(&format!("{line} gets {status}"), has_status).await;
        }
    };
    wait_for_status("", 401).await;
    wait_for_status(&login("wrong"), 401).await;
    assert!(requested_tracks(context).is_empty());
    wait_for_status(&login("password"), 200).await;
    assert_eq!(requested_tracks(context), [1]);

    edit(context, "/live.mp3", MountSettings { hidden: Some(true), ..MountSettings::default() }).await;
    wait_for_status(&login("password"), 404).await;
    cluster.shutdown().await;
}
