//! What people leave behind: unfinished uploads, and the access that they have made.

use serde_json::{Value, json};

use super::{Client, mp3, text};
use crate::support::{Cluster, eventually};

async fn log_in(client: &Client, name: &str, password: &Value) -> Client {
    let login = json!({"username": name, "password": password});
    client.with_bearer(Some(text(&client.with_bearer(None).send("POST session", login).await.expect(200)["ticket"])))
}

async fn unfinished(owner: &Client) -> Vec<Value> {
    owner.call("GET unfinished-uploads").await.expect(200)["items"].as_array().cloned().expect("a list")
}

#[tokio::test(flavor = "multi_thread")]
async fn unfinished_uploads_are_limited_listed_and_deleted() {
    let cluster = Cluster::start(2).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("POST mounts", json!({"name": "/a.mp3"})).await.expect(201);
    let anna = owner.send("POST mounts/a.mp3/djs", json!({"name": "anna"})).await.expect(201);
    let show = json!({"name": "Jazz", "slots": ["2099-01-06 20:00-21:00"], "djs": ["anna"]});
    owner.send("POST mounts/a.mp3/shows", show).await.expect(201);
    let dj = log_in(&owner.at(cluster.context(1)), "anna", &anna["password"]).await;
    let start = async |take: usize| {
        let line = format!("POST dj/shows/Jazz/broadcasts/2099-01-06/upload?name={take}.mp3&key={take}&bytes=5000");
        dj.raw(&line, &[], vec![0; 100 + take]).await
    };
    for take in 0..32 {
        start(take).await.expect(200);
    }
    let refusal = start(32).await;
    assert!(text(&refusal.expect(429)["detail"]).contains("32 unfinished uploads"), "{:?}", refusal.body);

    // The limit is the DJ's own.
    let (other_node, song) = (owner.at(cluster.context(1)), mp3(100));
    let line = format!("POST tracks?path=song.mp3&key=song&bytes={}", song.len());
    while other_node.raw(&line, &[], song.clone()).await.expect(200)["track"].is_null() {}

    let items = unfinished(&owner).await;
    let (largest, count) = (&items[0], items.len());
    assert_eq!((count, &largest["bytes"], &largest["total_bytes"]), (32, &json!(131), &json!(5000)));
    assert!(text(&largest["person"]).contains("anna") && text(&largest["node"]) == "n1", "{largest}");
    owner.call(&format!("DELETE unfinished-uploads/{}", text(&largest["id"]))).await.expect(204);
    start(32).await.expect(200);

    owner.call("DELETE mounts/a.mp3/djs/anna").await.expect(204);
    eventually("the DJ's files are gone", async || unfinished(&owner).await.is_empty().then_some(())).await;

    let broadcast = "mounts/a.mp3/shows/Jazz/broadcasts/2099-01-06/upload";
    let line = format!("POST {broadcast}?name=show.mp3&key=show&bytes={}", song.len());
    while owner.raw(&line, &[], song.clone()).await.expect(200)["state"] != "added" {}
    assert_eq!(unfinished(&owner).await, [Value::Null; 0]);
    owner.call(&format!("DELETE {broadcast}")).await.expect(204);
    let replaced = unfinished(&owner).await.remove(0);
    assert_eq!(replaced["state"], "replaced");
    owner.call(&format!("DELETE unfinished-uploads/{}", text(&replaced["id"]))).await.expect(204);
    assert_eq!(unfinished(&owner).await, [Value::Null; 0]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_an_owner_ends_their_invitations_and_lists_their_lasting_grants() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    let olga = owner.send("POST users", json!({"name": "olga", "role": "owner"})).await.expect(201);
    let olga = log_in(&owner, "olga", &olga["password"]).await;
    olga.send("POST mounts", json!({"name": "/a.mp3"})).await.expect(201);
    olga.send("POST mounts/a.mp3/djs", json!({"name": "anna"})).await.expect(201);
    olga.send("POST invitations", json!({"name": "vera", "role": "viewer"})).await.expect(201);
    let mut tokens = vec![olga];
    // The second token is made with the first.
    for maker in 0..2 {
        let made = tokens[maker].send("POST api-tokens", json!({"role": "owner"})).await.expect(201);
        tokens.push(owner.with_bearer(Some(text(&made["token"]))));
    }
    assert_eq!(owner.call("GET invitations").await.expect(200)["items"][0]["created_by"], "olga");

    let grants = owner.call("GET users/olga/grants").await.expect(200);
    let kinds = Vec::from_iter(grants["items"].as_array().expect("a list").iter().map(|grant| text(&grant["kind"])));
    assert_eq!(kinds, ["api-token", "api-token", "user", "source-password", "dj"]);
    tokens[2].call("GET users").await.expect(200);

    owner.call("DELETE users/olga?revoke_tokens=false").await.expect(204);
    tokens[2].call("GET users").await.expect(200);
    assert_eq!(owner.call("GET users/olga/grants").await.expect(200), grants);
    owner.call("DELETE users/olga?revoke_tokens=false").await.expect(404);
    owner.call("DELETE users/olga").await.expect(204);
    owner.call("DELETE users/stranger?revoke_tokens=true").await.expect(404);
    for client in tokens {
        client.call("GET users").await.expect(401);
    }
    assert_eq!(owner.call("GET invitations").await.expect(200)["items"], json!([]));
    cluster.shutdown().await;
}
