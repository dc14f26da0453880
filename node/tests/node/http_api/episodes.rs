//! Episodes and uploads through the HTTP API, as a DJ and as an owner.

use jiff::{Timestamp, ToSpan, tz::TimeZone};
use serde_json::{Value, json};

use super::{Client, Reply, mp3, text};
use crate::support::Cluster;

/// A WAV file with two seconds of a square wave.
fn wav() -> Vec<u8> {
    let format = [16, 0x0001_0001, 8_000, 8_000, 0x0008_0001].map(u32::to_le_bytes).concat();
    let samples = [[96; 10], [160; 10]].concat().repeat(800);
    [b"RIFF", &16_036_u32.to_le_bytes()[..], b"WAVEfmt ", &format, b"data", &16_000_u32.to_le_bytes(), &samples]
        .concat()
}

pub(super) async fn upload(client: &Client, path: &str, file: &[u8]) -> Reply {
    let line = format!("POST {path}?name=show.bin&key=key&bytes={}", file.len());
    loop {
        let reply = client.raw(&line, &[], file.into()).await;
        if reply.status != 200 || reply.expect(200)["state"] == "added" {
            return reply;
        }
    }
}

#[track_caller]
fn assert_lasts(episode: &Value, expected_ms: u64) {
    assert!(episode["length_ms"].as_u64().is_some_and(|ms| ms.abs_diff(expected_ms) < 150), "{episode}");
}

#[tokio::test(flavor = "multi_thread")]
async fn dj_manages_the_episodes_and_uploads_of_their_own_show() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    let (past, future) = ((today - 2.days()).to_string(), (today + 2.days()).to_string());
    owner.send("POST mounts", json!({"name": "/a.mp3"})).await.expect(201);
    let anna = owner.send("POST mounts/a.mp3/djs", json!({"name": "anna"})).await.expect(201);
    let show = json!({"name": "Jazz", "slots": ["daily 20:00-21:00"], "from": past, "djs": ["anna"], "podcast": true});
    owner.send("POST mounts/a.mp3/shows", show.clone()).await.expect(201);
    owner.send("POST mounts/a.mp3/shows", json!({"name": "Pop", "slots": ["daily 10:00-11:00"]})).await.expect(201);
    let login = json!({"username": "anna", "password": anna["password"]});
    let dj =
        owner.with_bearer(Some(text(&owner.with_bearer(None).send("POST session", login).await.expect(200)["ticket"])));

    let (episode, coming) =
        (format!("dj/shows/Jazz/episodes/{past}"), format!("dj/shows/Jazz/broadcasts/{future}/upload"));
    let (audio, edit) = (format!("{episode}/audio"), format!("PATCH {episode}"));
    upload(&dj, &coming, b"this is no audio").await.expect(400);
    upload(&dj, &coming.replace("Jazz", "Pop"), &mp3(100)).await.expect(403);
    upload(&dj, &coming.replace(&future, &past), &mp3(100)).await.expect(409);
    upload(&dj, &audio.replace(&past, &future), &mp3(100)).await.expect(409);
    assert_eq!(owner.call("GET uploads").await.expect(200)["total"], 0);
    assert!(text(&upload(&dj, &coming, &mp3(100)).await.expect(200)["warning"]).contains("end early"));
    assert_eq!(dj.call(&format!("GET {coming}")).await.body, mp3(100));

    let converted = upload(&dj, &audio, &wav()).await.expect(200)["episode"].take();
    assert_eq!((text(&converted["content_type"]), text(&converted["state"])), ("audio/mpeg", "public"));
    assert_lasts(&converted, 2_000);
    let whole = upload(&dj, &audio, &mp3(383)).await.expect(200)["episode"].take();
    assert_lasts(&whole, 10_000);
    assert!(dj.call(&format!("GET {audio}")).await.body.ends_with(&mp3(383)), "the frames are copied");

    dj.send(&edit, json!({"title": "Lost", "trim_end_ms": 60_000})).await.expect(400);
    dj.send(&edit, json!({"title": "a\nb"})).await.expect(400);
    assert_eq!(dj.call(&format!("GET {episode}")).await.expect(200), whole);
    let trimmed =
        dj.send(&edit, json!({"title": "<Winter>", "trim_start_ms": 2_000, "trim_end_ms": 7_000})).await.expect(200);
    assert_lasts(&trimmed, 5_000);
    let tail = dj.raw(&format!("GET {audio}"), &[("range", "bytes=-417")], Vec::new()).await;
    assert_eq!((tail.status, &tail.body[..]), (206, &mp3(1)[..]));
    let undone = dj.send(&edit, json!({"withdrawn": true, "trim_start_ms": 0, "trim_end_ms": 0})).await.expect(200);
    assert_eq!(
        ["version", "title", "state"].map(|it| text(&undone[it])),
        [text(&whole["version"]), "<Winter>", "withdrawn"]
    );
    dj.send(&edit, json!({"withdrawn": false})).await.expect(200);
    owner.send(&edit.replace("dj/", "mounts/a.mp3/"), json!({"withdrawn": true})).await.expect(200);
    dj.send(&edit, json!({"withdrawn": false})).await.expect(400);
    assert!(owner.call("GET audit").await.expect(200).to_string().contains("DJ anna of"));
    assert_eq!(owner.call("GET tracks").await.expect(200)["total"], 0, "the library does not list the audio");

    owner.call("DELETE mounts/a.mp3/shows/Jazz").await.expect(409);
    dj.call(&format!("DELETE {coming}")).await.expect(204);
    dj.call(&format!("GET {coming}")).await.expect(404);
    assert_eq!(dj.call("GET dj/episodes").await.expect(200)["total"], 1);
    owner.call("DELETE mounts/a.mp3/shows/Jazz?delete_episodes=true").await.expect(200);
    owner.send("POST mounts/a.mp3/shows", show).await.expect(201);
    assert_eq!(owner.call("GET episodes").await.expect(200)["total"], 0);
    dj.call(&format!("GET {audio}")).await.expect(404);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn episode_of_a_broadcast_moves_to_the_bin_and_back() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    let day = |days_ago: i64| TimeZone::UTC.to_datetime(Timestamp::now() - (24 * days_ago).hours()).date();
    api.send("POST mounts", json!({ "name": "/a.mp3" })).await.expect(201);
    let show = json!({"name": "Talk", "slots": ["daily 10:00-11:00"], "from": day(40).to_string(), "podcast": true});
    api.send("POST mounts/a.mp3/shows", show).await.expect(201);
    let episode = |days_ago| format!("mounts/a.mp3/shows/Talk/episodes/{}", day(days_ago));
    for (days_ago, status) in [(1, 400), (30, 204)] {
        let added = upload(&api, &format!("{}/audio", episode(days_ago)), &mp3(100)).await.expect(200);
        assert_eq!((&added["episode"]["state"], &added["episode"]["expires_ms"]), (&json!("public"), &json!(0)));
        api.call(&format!("DELETE {}", episode(days_ago))).await.expect(status);
    }
    api.call(&format!("GET {}", episode(30))).await.expect(404);
    api.send("POST bin/restore", json!({ "items": ["episodes"] })).await.expect(200);
    assert_eq!(api.call(&format!("GET {}/audio", episode(30))).await.status, 200);
    cluster.shutdown().await;
}
