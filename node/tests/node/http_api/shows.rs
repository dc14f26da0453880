//! Shows through the HTTP API: the things that they refer to, and the rights that they need.

use serde_json::json;

use super::{Client, text};
use crate::support::Cluster;

const SHOWS: &str = "mounts/a.mp3/shows";

#[tokio::test(flavor = "multi_thread")]
async fn shows_keep_their_references_and_secrets() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("POST mounts", json!({"name": "/a.mp3"})).await.expect(201);
    owner.send("POST mounts/a.mp3/djs", json!({"name": "anna"})).await.expect(201);
    let token = owner.send("POST api-tokens", json!({"role": "operator", "prefix": "/"})).await.expect(201);
    let (api, create) = (owner.with_bearer(Some(text(&token["token"]))), format!("POST {SHOWS}"));

    let private = json!({"relay_urls": ["http://u:secret@127.0.0.1:9/"], "relay_allow_private": true});
    let show = |name: &str, mut settings: serde_json::Value| {
        (settings["name"], settings["slots"]) = (name.into(), json!(["2099-01-06 20:00-22:00"]));
        settings
    };
    for (settings, status) in [
        (json!({"djs": ["bob"]}), 400),
        (json!({"playlist": "missing"}), 400),
        (json!({"cover": "file:missing.png"}), 400),
        (json!({"relay_urls": ["ftp://a.test/"]}), 400),
        (json!({"relay_urls": ["http://127.0.0.1:9/"]}), 400),
        (private.clone(), 403),
    ] {
        api.send(&create, show("Wrong", settings)).await.expect(status);
    }
    assert_eq!(api.call("GET shows").await.expect(200)["total"], 0);

    api.send(&create, show("Jazz / Soul", json!({"djs": ["anna"]}))).await.expect(201);
    api.send(&create, show("JAZZ / soul", json!({}))).await.expect(409);
    let repeat = api.send(&create, show("Again", json!({"repeat_of": "jazz / soul"}))).await.expect(201);
    assert!(text(&repeat["warnings"][0]).contains("overlap"), "{repeat}");
    let jazz = format!("{SHOWS}/Jazz%20%2F%20Soul");
    api.call(&format!("DELETE {jazz}")).await.expect(409);
    assert_eq!(api.call("GET djs").await.expect(200)["items"][0]["may_send"], false);
    api.call("DELETE mounts/a.mp3/djs/anna").await.expect(204);
    assert_eq!(api.call(&format!("GET {jazz}")).await.expect(200)["settings"]["djs"], json!([]));

    let relay = owner.send(&create, show("Partner", private)).await.expect(201)["show"].clone();
    let (edit, mut settings) = (format!("PATCH {SHOWS}/{}", text(&relay["id"])), relay["settings"].clone());
    settings["name"] = "Sunday partner".into();
    api.send_if(&edit, text(&relay["etag"]), json!({"settings": settings})).await.expect(200);
    api.send_if(&edit, text(&relay["etag"]), json!({"settings": settings})).await.expect(412);
    api.send(&edit, json!({"settings": {"relay_urls": ["http://127.0.0.1:10/"]}})).await.expect(403);
    for line in ["GET shows", "GET audit"] {
        assert!(!owner.call(line).await.expect(200).to_string().contains("secret"), "{line}");
    }
    let week = api.call("GET mounts/a.mp3/broadcasts?from=2099-01-05").await.expect(200);
    assert_eq!(week["broadcasts"].as_array().map(Vec::len), Some(3));
    cluster.shutdown().await;
}
