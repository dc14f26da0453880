//! Access ends when its permission ends, and does not pass to a new mount or DJ of the same name.

use autoradio_proto::admin::{GetRecordingRequest, recordings_client::RecordingsClient};
use serde_json::json;

use super::{
    super::text,
    DOWNLOAD,
    station::{COPY, Kind, OWN, PRIVATE, Station},
};
use crate::{connection::until_closed, support::eventually};

const REASSIGN: &str = "POST mounts/members%2Flive/recordings/reassign";
const LIST: &str = "GET mounts/members%2Flive/recordings";

#[tokio::test(flavor = "multi_thread")]
async fn reused_names_get_old_recordings_only_from_an_owner() {
    let station = Station::start(false).await;
    let (owner, anyone) = (&station.owner, station.anonymous());
    let operator = station.user(Kind::Operator, "operator", "/").await.api;
    let (download, show) = (station.fill(DOWNLOAD, PRIVATE), station.fill("GET dj/recordings/audio?{show}", PRIVATE));
    owner.call("DELETE mounts/members%2Flive").await.expect(204);
    operator.call(&download).await.expect(404);
    station.create(PRIVATE, json!({ "rewind_s": 3600 })).await;
    let dj = station.with_password(Kind::Dj, "anna", &station.add_dj("anna").await).await.api;
    let access = async || {
        let can_rewind = station.rewind(&anyone, PRIVATE).await.is_some();
        (can_rewind, operator.call(&download).await.status, dj.call(&show).await.status)
    };
    assert_eq!(access().await, (false, 404, 403));
    assert_eq!(operator.call(LIST).await.expect(200)["spans"], json!([]));
    owner.call(&download).await.expect(200);

    let listed = owner.call(LIST).await.expect(200);
    let (mount_id, dj_id) = (text(&listed["spans"][0]["earlier_mount_id"]), text(&listed["shows"][0]["earlier_dj_id"]));
    operator.send(REASSIGN, json!({ "id": mount_id })).await.expect(403);
    owner.send(REASSIGN, json!({ "id": dj_id })).await.expect(404);
    owner.send(REASSIGN, json!({ "id": mount_id })).await.expect(204);
    eventually("the mount has the recordings", async || (access().await == (true, 200, 403)).then_some(())).await;
    owner.send(REASSIGN, json!({ "id": dj_id, "dj": "anna" })).await.expect(204);
    assert_eq!(access().await, (true, 200, 200));
    owner.send(REASSIGN, json!({ "id": mount_id, "undo": true })).await.expect(204);
    eventually("the mount has lost them", async || (access().await == (false, 404, 403)).then_some(())).await;
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_is_closed_with_its_source_and_reopens_without_the_old_audio() {
    let station = Station::start(false).await;
    let (owner, anyone) = (&station.owner, station.anonymous());
    let member = station.link_holder(owner, PRIVATE).await;
    let (listener, status) = station.open(&member, COPY, "").await;
    assert_eq!(status, 200);
    owner.call("DELETE mounts/members%2Flive").await.expect(204);
    until_closed(listener).await;
    let paths = ["{mount}", "{mount}.m3u8", "{mount}.hls/rewind.m3u8", "{mount}.hls/{segment}"];
    for path in paths.map(|path| station.fill(path, COPY)) {
        assert_eq!([station.get(&anyone, &path).await.0, station.get(&member, &path).await.0], [403, 403], "{path}");
    }
    let is_listed = async || station.get(&anyone, "/status.json").await.1.contains(COPY);
    eventually("the copy is hidden", async || (!is_listed().await).then_some(())).await;
    let shown = owner.call("GET mounts/dj%2Fcopy").await.expect(200);
    assert!(shown["warnings"].to_string().contains("/dj/copy is closed"), "{shown}");
    station.create(PRIVATE, json!({})).await;
    eventually("the copy is listed", async || is_listed().await.then_some(())).await;
    assert_eq!(station.rewind(&anyone, COPY).await, None);
    assert!(station.context().http.logs.get(&COPY.parse().unwrap()).is_none_or(|log| log.newest().is_none()));
    owner.call(&station.fill(DOWNLOAD, COPY)).await.expect(200);
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_rule_ends_probes_fallbacks_and_links_that_predate_it() {
    let mut station = Station::start(false).await;
    let password = station.create("/open", json!({})).await;
    station.feed("/open", "source", &password).await;
    let backup = station.create("/dj/backup", json!({ "fallback_after_ms": 500 })).await;
    let copy = station.create("/dj/low", json!({ "transcode": { "source": "/open", "codec": "mp3" } })).await;
    station.feed("/dj/low", "source", &copy).await;
    let (anyone, panel) = (station.anonymous(), station.with_password(Kind::Panel, "source", &backup).await);
    assert_eq!(station.get(&panel, "/admin/fallbacks?mount=/dj/backup&fallback=/open").await.0, 200);
    let is_playing = || station.context().raft.catalog().origins.keys().any(|it| it.as_str() == "/dj/backup");
    eventually("the fallback plays", async || is_playing().then_some(())).await;
    let operator = station.user(Kind::OtherOperator, "operator", "/dj/").await;
    let linked = station.link_holder(&operator.api, "/dj/low").await;
    let (probe, status) = station.open(&anyone, "/open", "Range: bytes=0-1\r\n").await;
    assert_eq!(status, 200);

    station.owner.confirming("yes", "PATCH mounts/open", &json!({ "settings": { "private": true } })).await.expect(200);
    until_closed(probe).await;
    let metrics = station.get(&anyone, "/metrics").await.1;
    assert!(metrics.contains(r#"autoradio_access_disconnected_total{reason="revoked"} 1"#), "a rule closed the probe");
    eventually("the fallback stops", async || (!is_playing()).then_some(())).await;
    let shown = station.owner.call("GET mounts/dj%2Fbackup").await.expect(200);
    assert!(shown["warnings"].to_string().contains("does not play its fallback /open"), "{shown}");
    assert_eq!(station.open(&linked, "/dj/low", "").await.1, 403);
    station.owner.send("PATCH mounts/open", json!({ "clear": ["private"] })).await.expect(200);
    station.owner.send("PATCH mounts/dj%2Flow", json!({ "settings": { "private": true } })).await.expect(200);
    assert_eq!(station.open(&linked, "/dj/low", "").await.1, 200, "the link still opens the operator's own mount");
    assert_eq!(station.open(&anyone, OWN, "").await.1, 200);
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn download_breaks_off_when_its_user_is_deleted() {
    let station = Station::start(true).await;
    let operator = station.user(Kind::Operator, "operator", "/").await;
    // The small window keeps the node from sending the whole recording in advance.
    let endpoint = autoradio_cluster::peer::endpoint(&station.context().config.client_urls[0]).unwrap();
    let channel = endpoint.http2_adaptive_window(false).initial_stream_window_size(1_024).connect_lazy();
    let request = GetRecordingRequest { mount: PRIVATE.into(), from_ms: 0, until_ms: 0 };
    let mut replies = RecordingsClient::new(channel).get(operator.rpc(request)).await.unwrap().into_inner();
    station.owner.call("DELETE users/Operator").await.expect(204);
    let status = loop {
        match replies.message().await {
            Ok(reply) => assert!(reply.is_some(), "the download was completed"),
            Err(status) => break status,
        }
    };
    assert_eq!(status.code(), tonic::Code::Unauthenticated, "{status}");
    station.stop().await;
}
