//! Programming a day: playlists with times, the preview, pins, downloads and the report of spots.

use axum::{Router, routing::get};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use super::{Client, mp3, text};
use crate::support::Cluster;

fn entries<'a>(programme: &'a Value, kind: &str) -> Vec<&'a Value> {
    let all = programme["entries"].as_array().expect("a programme has entries");
    all.iter().filter(|entry| entry["kind"] == kind).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn programme_shows_a_spot_and_a_pin_at_their_times() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    api.upload("path=Songs/a.mp3", 2_400).await;
    api.upload("path=Songs/b.mp3", 2_401).await;
    api.upload("path=Spots/shop.mp3", 200).await;
    api.send("POST playlists", json!({ "name": "songs", "content": { "folders": ["Songs"] } })).await.expect(201);
    let settings = json!({ "insert_at_times": ["8:15"], "on_time": true });
    let spots = json!({ "name": "spots", "content": { "folders": ["Spots"] }, "settings": settings });
    let spots = api.send("POST playlists", spots).await.expect(201);
    assert_eq!(spots["playlist"]["settings"]["insert_at_times"], json!(["08:15"]));
    api.send("POST mounts", json!({ "name": "/a", "settings": { "playlist": ["songs", "spots"] } })).await.expect(201);

    let day = api.call("GET mounts/a/programme?date=tomorrow").await.expect(200);
    let due_ms = entries(&day, "insert")[0]["due_ms"].as_u64().expect("a timed insert is due");
    assert_eq!((entries(&day, "insert").len(), due_ms % 86_400_000), (1, (8 * 60 + 15) * 60_000));
    assert_eq!(api.call("GET mounts/a/programme?date=2099-01-01").await.expect(400)["field"], "date");

    let pin = |time_ms: u64| json!({ "track": "Songs/a.mp3", "time_ms": time_ms });
    assert_eq!(api.send("POST mounts/a/queue/pins", pin(1)).await.expect(400)["field"], "time_ms");
    let time_ms = due_ms + 3_600_000;
    let queue = api.send("POST mounts/a/queue/pins", pin(time_ms)).await.expect(200);
    assert_eq!((&queue["pins"][0]["time_ms"], &queue["pins"][0]["on_time"]), (&json!(time_ms), &json!(true)));
    let day = api.call(&format!("GET mounts/a/programme?date={}", text(&day["date"]))).await.expect(200);
    let pinned = entries(&day, "pin")[0];
    assert_eq!((&pinned["id"], &pinned["due_ms"]), (&queue["pins"][0]["id"], &json!(time_ms)));
    let queue = api.call(&format!("DELETE mounts/a/queue/{}", text(&pinned["id"]))).await.expect(200);
    assert_eq!(queue["pins"], json!([]));
    api.send("POST mounts/a/queue/0/move", json!({})).await.expect(404);

    let report = api.call("GET mounts/a/spots/csv?playlist=spots").await;
    assert_eq!((report.status, report.header("content-type")), (200, "text/csv; charset=utf-8"));
    assert!(report.body.starts_with(b"time,due,state,reason,"), "{:?}", report.body);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn download_hides_its_password_and_rejects_a_stale_edit() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://desk:hunter2@{}/news.mp3", listener.local_addr().unwrap());
    let provider = Router::new().route("/news.mp3", get(async || mp3(100)));
    let _provider = AbortOnDropHandle::new(tokio::spawn(axum::serve(listener, provider).into_future()));
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;

    let settings = json!({ "path": "News/latest.mp3", "url": url, "allow_private": true, "max_age_s": "2h" });
    let created = api.send("POST downloads", json!({ "settings": settings })).await.expect(201);
    assert_eq!(created["download"]["state"], "fresh", "{created}");
    assert!(!created.to_string().contains("hunter2"), "{created}");
    let by_path = api.call("GET downloads/News%2Flatest.mp3").await;
    assert_eq!(by_path.expect(200)["settings"]["max_age_s"], 7_200);
    let path = format!("downloads/{}", text(&created["download"]["id"]));

    // A check changes no setting, so it leaves the ETag as it is.
    assert_eq!(api.call(&format!("POST {path}/run")).await.expect(200)["download"]["error"], "");
    let edit = json!({ "settings": { "at": ["5:50"] }, "clear": ["max_age_s"] });
    let edited = api.send_if(&format!("PATCH {path}"), by_path.header("etag"), edit.clone()).await.expect(200);
    assert_eq!(edited["download"]["settings"]["at"], json!(["05:50"]));
    api.send_if(&format!("PATCH {path}"), by_path.header("etag"), edit).await.expect(412);

    api.call(&format!("DELETE {path}")).await.expect(204);
    api.call(&format!("GET {path}")).await.expect(404);
    api.call("GET tracks/News%2Flatest.mp3").await.expect(200);
    cluster.shutdown().await;
}
