//! Access ends when people expect it to.

use serde_json::{Value, json};

use super::{Client, stations::public, text};
use crate::support::{Cluster, eventually};

async fn log_in(owner: &Client, user: Value) -> Client {
    let password = owner.send("POST users", user.clone()).await.expect(201)["password"].take();
    let login = json!({"username": user["name"], "password": password});
    owner.with_bearer(Some(text(&owner.with_bearer(None).send("POST session", login).await.expect(200)["ticket"])))
}

#[tokio::test(flavor = "multi_thread")]
async fn links_and_tokens_end_with_their_maker_unless_they_are_kept() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("POST mounts", json!({"name": "/club", "settings": {"private": true}})).await.expect(201);
    let ways = [
        ("DELETE users/NAME", Value::Null, false),
        ("POST users/NAME/password", Value::Null, false),
        ("PATCH users/NAME", json!({"role": "operator", "prefixes": ["/other"]}), false),
        ("DELETE users/NAME?revoke_tokens=false", Value::Null, true),
        ("POST users/NAME/password?revoke_tokens=false", Value::Null, true),
    ];
    for (index, (line, body, is_kept)) in ways.into_iter().enumerate() {
        let name = format!("user{index}");
        let user = log_in(&owner, json!({"name": name, "role": "owner"})).await;
        let token = user.send("POST api-tokens", json!({"role": "owner"})).await.expect(201);
        let token = user.with_bearer(Some(text(&token["token"])));
        let link = token.send("POST mounts/club/links", json!({"valid_s": 600})).await.expect(200);
        let status = async |query: &str| public(&owner, &format!("/club.m3u?{query}")).await.0;
        let query = text(&link["query"]);
        assert_eq!([status(query).await, status(&query[..query.len() - 16]).await], [200, 403]);

        assert!(owner.send(&line.replace("NAME", &name), body).await.status < 300, "{line}");
        assert_eq!(token.call("GET users").await.status, if is_kept { 200 } else { 401 }, "{line}");
        assert_eq!(status(query).await, if is_kept { 200 } else { 403 }, "{line}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_of_a_mount_has_its_copies_but_no_namesake() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    let create = async |name: &str, settings| {
        owner.send("POST mounts", json!({"name": name, "settings": settings})).await.expect(201)
    };
    create("/radio", json!({})).await;
    let anna = log_in(&owner, json!({"name": "anna", "role": "operator", "prefix": "/radio"})).await;
    create("/radio2", json!({})).await;
    create("/low", json!({"transcode": {"source": "/radio", "codec": "mp3"}})).await;
    let edits = async || {
        let edit = async |name| {
            anna.send(&format!("PATCH mounts/{name}"), json!({"settings": {"genre": "Jazz"}})).await.status
        };
        [edit("radio").await, edit("radio2").await, edit("low").await]
    };
    assert_eq!(edits().await, [200, 403, 200]);
    owner.send("PATCH users/anna", json!({"role": "operator", "prefixes": ["/radio2", "/radio"]})).await.expect(200);
    assert_eq!(edits().await, [200, 200, 200]);

    let track = super::stations::upload(&owner, "POST tracks?mount=/radio2&path=a.mp3&key=k", &super::mp3(100)).await;
    let track = format!("GET tracks/{}", text(&track.expect(200)["track"]["id"]));
    owner.call("DELETE mounts/radio2").await.expect(204);
    create("/radio2", json!({})).await;
    assert_eq!(edits().await, [200, 403, 200]);
    log_in(&owner, json!({"name": "ben", "role": "operator", "prefix": "/radio2"}))
        .await
        .call(&track)
        .await
        .expect(404);
    owner.call(&track).await.expect(200);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dj_who_loses_their_last_time_has_none_until_any_time_is_chosen() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("POST mounts", json!({"name": "/a"})).await.expect(201);
    owner.send("POST mounts/a/djs", json!({"name": "ben"})).await.expect(201);
    let may_send = async || owner.call("GET mounts/a/djs").await.expect(200)["items"][0]["may_send"] == true;
    let edit = async |change| owner.send("PATCH mounts/a/djs/ben", change).await.expect(200);
    assert!(may_send().await);
    let show = json!({"name": "Jazz", "slots": ["2099-01-06 20:00-22:00"], "djs": ["ben"]});
    owner.send("POST mounts/a/shows", show).await.expect(201);
    assert!(owner.call("DELETE mounts/a/shows/Jazz").await.status < 300);
    assert!(!may_send().await);
    edit(json!({"any_time": true})).await;
    assert!(may_send().await);
    edit(json!({"slots": ["Tue 20:00-22:00"]})).await;
    assert_eq!(edit(json!({"slots": []})).await["settings"]["any_time"], false);
    assert!(!may_send().await);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mount_that_becomes_private_stops_playing_as_a_fallback() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("POST mounts", json!({"name": "/club"})).await.expect(201);
    let limited = json!({"fallback": ["/club"], "max_listen_time_ms": 3_600_000});
    owner.send("POST mounts", json!({"name": "/live", "settings": limited})).await.expect(201);
    let is_withheld =
        async || owner.call("GET status").await.expect(200).to_string().contains("does not play its fallback");
    owner.send("PATCH mounts/club", json!({"settings": {"max_listen_time_ms": 3_600_000}})).await.expect(200);
    assert!(!is_withheld().await, "a limit is no login");
    owner.send("PATCH mounts/club", json!({"settings": {"private": true}})).await.expect(200);
    eventually("the fallback is withheld", async || is_withheld().await.then_some(())).await;
    let longer_list = json!({"settings": {"fallback": ["/club", "silence"]}});
    owner.send("PATCH mounts/live", longer_list.clone()).await.expect(200);
    assert!(is_withheld().await);
    owner.send("PATCH mounts/live", longer_list).await.expect(200);
    eventually("the fallback is allowed", async || (!is_withheld().await).then_some(())).await;
    for private in [true, false] {
        owner.send("PATCH mounts/live", json!({"settings": {"private": private}})).await.expect(200);
    }
    eventually("a mount that becomes public loses it too", async || is_withheld().await.then_some(())).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_mount_accepts_no_link_to_its_namesake() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    let club = json!({"name": "/club", "settings": {"private": true}});
    owner.send("POST mounts", club.clone()).await.expect(201);
    log_in(&owner, json!({"name": "old", "role": "operator", "prefix": "/club"})).await;
    let link = owner.send("POST mounts/club/links", json!({"valid_s": 600})).await.expect(200);
    let status = async || public(&owner, &format!("/club.m3u?{}", text(&link["query"]))).await.0;
    assert_eq!(status().await, 200);
    owner.call("DELETE mounts/club").await.expect(204);
    let early = owner.send("POST users", json!({"name": "new", "role": "operator", "prefix": "/club"})).await;
    assert!(String::from_utf8_lossy(&early.body).contains("create or restore it"));
    owner.send("POST mounts", club).await.expect(201);
    assert_eq!(status().await, 403);
    cluster.shutdown().await;
}
