//! Problems, paging, entity tags, uploads, and a cluster without a majority.

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::{Client, JSON, mp3, text};
use crate::support::{Cluster, eventually};

fn names(page: &Value) -> Vec<&str> {
    page["items"].as_array().expect("a page has items").iter().map(|item| text(&item["name"])).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_error_is_a_problem() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    for (line, status) in [
        ("GET ", 404),
        ("GET nothing", 404),
        ("GET mounts/a/b", 404),
        ("GET mounts/missing", 404),
        ("GET mounts/%FF", 400),
        ("GET mounts?limit=0", 400),
        ("GET mounts?cursor=x", 400),
        ("GET mounts?sort=size", 400),
        ("GET events?types=weather", 400),
        ("GET reports/plays", 400),
        ("DELETE hooks/x", 400),
        ("POST mounts", 415),
    ] {
        api.call(line).await.expect(status);
    }
    let wrong_method = api.call("PUT mounts").await;
    wrong_method.expect(405);
    assert!(wrong_method.header("allow").contains("POST"));
    for body in ["", "{", r#"["/a"]"#, r#"{"name": 1}"#, r#"{"name": "/a", "settings": {"titel": "A"}}"#] {
        api.raw("POST mounts", &[JSON], body.into()).await.expect(400);
    }
    api.send("POST mounts", json!({ "name": "a".repeat(256 << 10) })).await.expect(413);
    api.send_if("POST mounts", "\"1\"", json!({ "name": "/a" })).await.expect(412);
    assert_eq!(api.call("GET mounts").await.expect(200)["total"], 0);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn problem_names_its_field_and_its_advice() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    for (line, body, field) in [
        ("POST mounts", json!({ "name": "/a", "settings": { "hold_ms": 999_999_999 } }), "hold_ms"),
        ("POST playlists", json!({ "name": "a", "settings": { "crossfade_ms": 999_999 } }), "crossfade_ms"),
        ("POST playlists", json!({ "name": "a/b" }), "name"),
    ] {
        assert_eq!(api.send(line, body).await.expect(400)["field"], field, "{line}");
    }
    let problem = api.call("DELETE playlists/none").await.expect(404);
    assert_eq!(
        (&problem["reason"], &problem["advice"]["action"]),
        (&json!("no playlist none"), &json!("list_playlists"))
    );
    assert!(text(&problem["detail"]).ends_with("radioctl playlist list"), "{problem}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_are_paged_filtered_and_compressed() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    for (name, title) in [("/a", "Jazz"), ("/b", "Rock"), ("/dj/c", "Free JAZZ")] {
        api.send("POST mounts", json!({ "name": name, "settings": { "title": title } })).await.expect(201);
    }
    let first = api.call("GET mounts?limit=2").await.expect(200);
    assert_eq!((names(&first), &first["total"]), (vec!["/a", "/b"], &json!(3)));
    let last = api.call(&format!("GET mounts?limit=2&cursor={}", text(&first["next_cursor"]))).await.expect(200);
    assert_eq!((names(&last), &last["next_cursor"]), (vec!["/dj/c"], &Value::Null));
    for (query, expected) in [("q=jazz", &["/a", "/dj/c"][..]), ("prefix=/dj/", &["/dj/c"]), ("state=playing", &[])] {
        assert_eq!(names(&api.call(&format!("GET mounts?{query}")).await.expect(200)), expected, "{query}");
    }
    let plain = api.call("GET mount-settings").await;
    let compressed = api.raw("GET mount-settings", &[("accept-encoding", "gzip")], Vec::new()).await;
    assert_eq!((plain.header("content-encoding"), compressed.header("content-encoding")), ("", "gzip"));
    // A gzip file ends with the length of its content.
    assert!(compressed.body.ends_with(&u32::try_from(plain.body.len()).unwrap().to_le_bytes()));
    let audit = api.call("GET audit?q=/dj/c").await.expect(200);
    assert!(text(&audit["items"][0]["who"]).contains("test"), "{audit}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_is_stored_whole_or_not_at_all() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    let audio = mp3(1_500);
    assert_eq!(api.raw("PUT files/a.mp3", &[], audio.clone()).await.expect(200)["bytes"], audio.len());
    api.raw("PUT files/a.mp3", &[("if-none-match", "*")], mp3(2)).await.expect(412);
    api.raw("PUT files/a.mp3", &[], b"text".into()).await.expect(400);
    api.raw("PUT files/a.mp3", &[("content-length", "0")], Vec::new()).await.expect(400);
    let stored = cluster.context(0).raft.read(|machine| machine.file_chunks(machine.file(&"a.mp3".parse().unwrap())?));
    assert!(stored.unwrap().iter().flat_map(|chunk| chunk.load().unwrap()).eq(audio));
    cluster.shutdown().await;
}

/// Four editors at two nodes change a resource that they all read at the same version. Only one may succeed.
async fn check_one_editor_wins(nodes: &[Client; 2], method: &str, path: &str, change: fn(usize) -> Value) {
    let (read, write) = (format!("GET {path}"), format!("{method} {path}"));
    let before = nodes[0].call(&read).await.header("etag").to_owned();
    let replies = join_all((0..4).map(|editor| nodes[editor % 2].send_if(&write, &before, change(editor)))).await;
    let (won, lost): (Vec<_>, Vec<_>) = replies.iter().partition(|reply| reply.status == 200);
    assert_eq!(won.len(), 1, "{path}");
    lost.iter().for_each(|reply| assert_eq!(reply.expect(412)["code"], "stale"));
    assert_eq!(nodes[1].call(&read).await.header("etag"), won[0].header("etag"));
    if method == "PATCH" {
        nodes[1].send_if(&format!("DELETE {path}"), &before, Value::Null).await.expect(412);
        nodes[1].send_if(&format!("DELETE {path}"), won[0].header("etag"), Value::Null).await.expect(204);
        nodes[0].call(&read).await.expect(404);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn editors_cannot_overwrite_each_other() {
    let cluster = Cluster::start(2).await;
    let api = Client::owner(cluster.context(0)).await;
    let nodes = [api.clone(), api.at(cluster.context(1))];
    api.send("POST mounts", json!({ "name": "/a" })).await.expect(201);
    let mount = api.call("GET mounts/a").await;
    api.send("POST mounts/a/djs", json!({ "name": "ada" })).await.expect(201);
    assert_eq!(api.call("GET mounts/a").await.header("etag"), mount.header("etag"), "a DJ is a resource of its own");
    check_one_editor_wins(&nodes, "PATCH", "mounts/a/djs/ada", |editor| json!({ "priority": editor + 1 })).await;
    api.call("DELETE mounts/a/djs/ada").await.expect(404);
    check_one_editor_wins(&nodes, "PATCH", "mounts/a", |editor| json!({ "settings": { "sid": editor + 1 } })).await;
    api.send("POST playlists", json!({ "name": "night" })).await.expect(201);
    let folders = |editor: usize| json!({ "content": { "folders": [editor.to_string()] } });
    check_one_editor_wins(&nodes, "PATCH", "playlists/night", folders).await;
    let alert = api.send("POST alerts", json!({ "channel": "json", "url": format!("http://{}/", api.address) })).await;
    let alert = format!("alerts/{}", alert.expect(201)["id"].to_string().trim_matches('"'));
    check_one_editor_wins(&nodes, "PATCH", &alert, |editor| json!({ "settings": { "delay_s": 100 + editor } })).await;
    check_one_editor_wins(&nodes, "PUT", "settings/station-name", |editor| json!({ "value": editor.to_string() }))
        .await;
    assert_eq!(api.call("GET audit?q=station-name").await.expect(200)["total"], 1);
    let node = api.call("GET nodes/n1").await;
    let drained = api.send_if("PATCH nodes/n1", node.header("etag"), json!({ "drained": true })).await;
    assert_eq!(drained.expect(200)["drained"], true);
    api.send_if("PATCH nodes/n1", node.header("etag"), json!({ "drained": false })).await.expect(412);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_reads_work_and_changes_say_why_not() {
    let mut cluster = Cluster::start(2).await;
    let api = Client::owner(cluster.context(0)).await;
    api.send("POST mounts", json!({ "name": "/a" })).await.expect(201);
    api.send("POST mounts/a/djs", json!({ "name": "ada" })).await.expect(201);
    cluster.stop(1).await;
    let has_no_majority = async || (api.call("GET status").await.expect(200)["quorum"] == false).then_some(());
    eventually("the node notices that it is alone", has_no_majority).await;
    let reads = "session nodes nodes/n1 settings settings/hold mount-settings mounts mounts/a djs mounts/a/djs \
        mounts/a/djs/ada sources mounts/a/listeners mounts/a/accounts bans files hooks users auth api-tokens audit \
        stats mounts/a/plays reports/plays?month=2025-01 mounts/a/recordings";
    let read_all = async {
        for path in reads.split(' ') {
            let reply = api.call(&format!("GET {path}")).await;
            assert_eq!(reply.status, 200, "{path}: {:?}", reply.body);
        }
    };
    let ((), change) = tokio::join!(read_all, api.call("DELETE mounts/a"));
    let problem = change.expect(503);
    assert!(problem["code"] == "no_majority" && text(&problem["detail"]).contains("both nodes"), "{problem}");
    cluster.shutdown().await;
}
