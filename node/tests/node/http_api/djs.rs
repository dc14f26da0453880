//! A DJ's invitation, password and view of the library.

use serde_json::{Value, json};

use super::{Client, mp3, text};
use crate::support::{Cluster, eventually};

const ANNA: &str = "mounts/live/djs/anna";
const CHOSEN: &str = "records, tea: and toast";

/// Creates the mounts `/live` and `/other`, and the DJ anna. Returns her generated password.
async fn station(owner: &Client) -> Value {
    for name in ["/live", "/other"] {
        owner.send("POST mounts", json!({ "name": name })).await.expect(201);
    }
    owner.send("POST mounts/live/djs", json!({ "name": "anna" })).await.expect(201)["password"].clone()
}

async fn invite(owner: &Client) -> String {
    let line = format!("POST {ANNA}/invitation");
    let reply = owner.call(&line).await.expect(201);
    text(&reply["url"]).split(['=', '&']).nth(1).expect("the link has a secret").to_owned()
}

async fn log_in(owner: &Client, login: Value, status: u16) -> Client {
    owner.with_bearer(owner.with_bearer(None).send("POST session", login).await.expect(status)["ticket"].as_str())
}

#[tokio::test(flavor = "multi_thread")]
async fn dj_chooses_a_password_at_the_newest_link_once_and_changes_it_later() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    let generated = json!({ "username": "anna", "password": station(&owner).await });
    let (old, link) = (invite(&owner).await, invite(&owner).await);
    owner.call("POST mounts/live/djs/eve/invitation").await.expect(404);
    let before = log_in(&owner, generated.clone(), 200).await;
    log_in(&owner, json!({ "invitation": old, "password": CHOSEN }), 401).await;
    log_in(&owner, json!({ "invitation": link, "password": "short" }), 400).await;

    let (anonymous, accept) = (owner.with_bearer(None), json!({ "invitation": link, "password": CHOSEN }));
    let (a, b) = tokio::join!(anonymous.send("POST session", accept.clone()), anonymous.send("POST session", accept));
    assert_eq!((a.status.min(b.status), a.status.max(b.status)), (200, 401));
    before.call("GET dj").await.expect(401);
    log_in(&owner, generated, 401).await;

    let anna = log_in(&owner, json!({ "username": "anna", "password": CHOSEN }), 200).await;
    let change = |current| json!({ "current_password": current, "password": "a different breakfast" });
    anna.send("PUT session/password", change("a wrong guess")).await.expect(403);
    let renewed = anna.send("PUT session/password", change(CHOSEN)).await.expect(200);
    assert_eq!((text(&renewed["kind"]), text(&renewed["mount"])), ("dj", "/live"));
    anna.call("GET dj").await.expect(401);
    log_in(&owner, json!({ "username": "anna", "password": "a different breakfast" }), 200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dj_plays_only_the_own_mounts_and_shared_tracks_and_only_while_allowed() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    let anna = log_in(&owner, json!({ "username": "anna", "password": station(&owner).await }), 200).await;
    invite(&owner).await;
    let mut audio = Vec::new();
    for (name, mount, frames) in [("own", "/live", 100), ("shared", "", 101), ("foreign", "/other", 102)] {
        let line = format!("POST tracks?mount={mount}&path={name}.mp3&key={name}&bytes={}", mp3(frames).len());
        let upload = async || owner.raw(&line, &[], mp3(frames)).await.expect(200).pointer("/track/id").cloned();
        audio.push(format!("GET dj/tracks/{}/audio", text(&eventually("the track is added", upload).await)));
    }
    let assert_closed = async || {
        assert_eq!(anna.call("GET dj").await.expect(200)["may_use_library"], false);
        anna.call("GET dj/tracks").await.expect(403);
        anna.call(&audio[0]).await.expect(403);
    };
    assert_closed().await;

    owner.send(&format!("PATCH {ANNA}"), json!({ "library": true })).await.expect(200);
    let listed = anna.call("GET dj/tracks").await.expect(200);
    let paths = listed["items"].as_array().expect("the page has items").iter().map(|track| text(&track["paths"][0]));
    assert_eq!(Vec::from_iter(paths), ["own.mp3", "shared.mp3"]);
    assert_eq!(anna.call("GET dj/tracks?q=foreign").await.expect(200)["total"], 0);
    assert_eq!(anna.call(&audio[0]).await.body, mp3(100));
    assert_eq!(anna.raw(&audio[1], &[("range", "bytes=417-")], Vec::new()).await.body, mp3(100));
    anna.call(&audio[2]).await.expect(404);

    owner.send(&format!("PATCH {ANNA}"), json!({ "until_ms": 1_000 })).await.expect(200);
    assert_closed().await;
}
