//! etcd's bootstrap procedure: start one node, add members with the v2 API, and start them with the printed member
//! list.

use std::path::Path;

use autoradio_node::{
    config::{ClusterState, Config},
    daemon::{Node, StartError},
};

use crate::{
    etcd::http,
    support::{config, eventually, get, put},
};

/// Sends one request to a node's client port. Returns the status and the body.
async fn http_request(config: &Config, method: &str, path: &str, body: &str) -> (u16, String) {
    let kind = if body.is_empty() { "" } else { "Content-Type: application/json\r\n" };
    let response = http::request(config.client_listen[0], method, path, kind, body).await;
    (response.code, response.body)
}

/// Starts the first node, with only itself in the initial cluster.
async fn first(dir: &Path) -> (Config, Node) {
    let mut config = config(dir, "node1");
    config.initial_cluster = vec![("node1".into(), config.peer_urls[0].clone())];
    let node = Node::start(config.clone()).await.expect("the node starts");
    eventually("it can be written to", async || node.context().raft.barrier().await.ok()).await;
    eventually("it has started", async || {
        let (_, members) = http_request(&config, "GET", "/v2/members", "").await;
        members.contains(r#""name":"node1""#).then_some(())
    })
    .await;
    (config, node)
}

/// Does what `etcdctl member add` does. Returns the new id, and the member list as etcdctl 2 prints it.
async fn add(at: &Config, new: &Config) -> (String, Vec<(String, String)>) {
    let body = format!(r#"{{"peerURLs":["{}"]}}"#, new.peer_urls[0]);
    let (code, member) = http_request(at, "POST", "/v2/members", &body).await;
    assert_eq!(code, 201, "{member}");
    let id = field(&serde_json::from_str(&member).expect("a member is JSON"), "id");
    let (_, members) = http_request(at, "GET", "/v2/members", "").await;
    let members: serde_json::Value = serde_json::from_str(&members).expect("a list is JSON");
    let entry = |member: &serde_json::Value| {
        let name = if field(member, "id") == id { new.name.clone() } else { field(member, "name") };
        (name, member["peerURLs"][0].as_str().expect("a member has a peer URL").to_owned())
    };
    let list = members["members"].as_array().expect("members are a list").iter().map(entry).collect();
    (id, list)
}

fn field(value: &serde_json::Value, name: &str) -> String {
    value[name].as_str().expect("the field is there").to_owned()
}

async fn is_voter(node: &Node, voters: usize) {
    let context = node.context();
    eventually("it votes", async || {
        let status = context.raft.status();
        (status.voters.len() == voters && status.voters.contains(&context.raft.node_id())).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_are_added_at_once_and_join_with_their_lists_and_ids() {
    let dir = tempfile::tempdir().unwrap();
    let (one, node1) = first(dir.path()).await;
    let (mut two, mut three) = (config(dir.path(), "host2"), config(dir.path(), "host3"));
    let (id2, list2) = add(&one, &two).await;
    let (id3, list3) = add(&one, &three).await;
    assert!(list3.iter().any(|(name, _)| name.is_empty()), "host2 has not started: {list3:?}");
    put(node1.context(), "before", "1").await;
    assert_eq!(node1.context().raft.status().voters.len(), 1, "who has not started is not counted");

    // One node keeps the initial cluster state `new`, which must work too.
    (two.initial_cluster, two.initial_cluster_state) = (list2, ClusterState::New);
    (three.initial_cluster, three.initial_cluster_state) = (list3, ClusterState::Existing);
    let (node2, node3) = tokio::join!(Node::start(two.clone()), Node::start(three));
    let (node2, node3) = (node2.unwrap(), node3.unwrap());
    for (node, id) in [(&node2, &id2), (&node3, &id3)] {
        is_voter(node, 3).await;
        assert_eq!(&format!("{:x}", node.context().raft.node_id()), id, "the id that it was given");
        assert_eq!(get(node.context(), "before").as_deref(), Some("1"));
    }
    eventually("all are listed by name", async || {
        let (_, members) = http_request(&two, "GET", "/v2/members", "").await;
        ["node1", "host2", "host3"].iter().all(|name| members.contains(&format!(r#""name":"{name}""#))).then_some(())
    })
    .await;
    let (code, leader) = http_request(&two, "GET", "/v2/members/leader", "").await;
    assert!(code == 200 && leader.contains("node1"), "{leader}");
    let (code, _) = http_request(&two, "DELETE", &format!("/v2/members/{id3}"), "").await;
    assert_eq!(code, 204);
    for node in [node3, node2, node1] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn v2_errors_match_etcd() {
    let dir = tempfile::tempdir().unwrap();
    let (one, node) = first(dir.path()).await;
    let two = config(dir.path(), "host2");
    let id = add(&one, &two).await.0;
    let body = format!(r#"{{"peerURLs":["{}"]}}"#, two.peer_urls[0]);
    let conflict = (409, r#"{"message":"membership: peerURL exists"}"#.to_owned());
    assert_eq!(http_request(&one, "POST", "/v2/members", &body).await, conflict);
    let taken = format!(r#"{{"peerURLs":["{}"]}}"#, one.peer_urls[0]);
    assert_eq!(http_request(&one, "PUT", &format!("/v2/members/{id}"), &taken).await, conflict);
    let moved = r#"{"peerURLs":["http://127.0.0.1:1"]}"#;
    assert_eq!(http_request(&one, "PUT", &format!("/v2/members/{id}"), moved).await, (204, String::new()));
    let unknown = (404, r#"{"message":"No such member: 1234"}"#.to_owned());
    assert_eq!(http_request(&one, "PUT", "/v2/members/1234", &body).await, unknown);
    assert_eq!(http_request(&one, "DELETE", "/v2/members/1234", "").await, unknown);
    assert_eq!(http_request(&one, "DELETE", &format!("/v2/members/{id}"), "").await, (204, String::new()));
    let gone = (410, format!(r#"{{"message":"Member permanently removed: {id}"}}"#));
    assert_eq!(http_request(&one, "DELETE", &format!("/v2/members/{id}"), "").await, gone);
    let kind = (415, r#"{"message":"Bad Content-Type , accept application/json"}"#.to_owned());
    assert_eq!(http_request(&one, "POST", "/v2/members", "").await, kind);
    assert_eq!(
        http_request(&one, "POST", "/v2/members", "{}").await,
        (400, r#"{"message":"no valid URLs given"}"#.to_owned())
    );
    assert_eq!(http_request(&one, "DELETE", "/v2/members", "").await.0, 405);
    for (path, part) in
        [("self", r#""state":"StateLeader""#), ("store", r#""watchers":0"#), ("leader", r#""followers":{}"#)]
    {
        let (code, stats) = http_request(&one, "GET", &format!("/v2/stats/{path}"), "").await;
        assert!(code == 200 && stats.contains(part), "{stats}");
        assert_eq!(http_request(&one, "POST", &format!("/v2/stats/{path}"), "").await.0, 405);
    }
    assert_eq!(http_request(&one, "GET", "/v2/keys/", "").await.0, 404);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_or_already_bootstrapped_member_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let (one, node1) = first(dir.path()).await;
    let mut two = config(dir.path(), "host2");
    two.initial_cluster = vec![("node1".into(), one.peer_urls[0].clone()), ("host2".into(), two.peer_urls[0].clone())];
    for state in [ClusterState::Existing, ClusterState::New] {
        two.initial_cluster_state = state;
        let stranger = Node::start(two.clone()).await.err().unwrap().to_string();
        assert!(
            stranger.contains("member count is unequal: host2") && stranger.contains("has not been added"),
            "{stranger}"
        );
    }
    let (id, _) = add(&one, &two).await;
    let node2 = Node::start(two.clone()).await.unwrap();
    is_voter(&node2, 2).await;
    assert_eq!(format!("{:x}", node2.context().raft.node_id()), id);
    let mut emptied = config(dir.path(), "host2");
    emptied.peer_urls = node2.context().config.peer_urls.clone();
    emptied.data_dir = dir.path().join("emptied");
    emptied.initial_cluster = node2.context().config.initial_cluster.clone();
    let again = Node::start(emptied).await.err().unwrap().to_string();
    assert!(again.contains(&format!("member {id} has already been bootstrapped")), "{again}");
    node2.stop().await;
    node1.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_state_without_other_members_fails() {
    let dir = tempfile::tempdir().unwrap();
    let mut one = config(dir.path(), "node1");
    one.initial_cluster = vec![("node1".into(), one.peer_urls[0].clone())];
    one.initial_cluster_state = ClusterState::Existing;
    let nobody = Node::start(one).await.err().unwrap();
    assert!(matches!(nobody, StartError::JoinTimedOut { .. }), "{nobody}");
    assert!(nobody.to_string().starts_with("cannot fetch cluster info from peer urls"), "{nobody}");
}

#[test]
fn environment_overrides_the_environment_files() {
    let dir = tempfile::tempdir().unwrap();
    let (ours, etcds) = (dir.path().join("autoradio"), dir.path().join("etcd"));
    std::fs::write(&ours, "# ours\nAUTORADIO_HOLD=\"soon\"\n").unwrap();
    std::fs::write(&etcds, "ETCD_LISTEN_PEER_URLS=\"nowhere\"\n").unwrap();
    let files = format!("{}:{}", ours.display(), etcds.display());
    let run = |hold: Option<&str>| {
        let mut program = std::process::Command::new(crate::support::NODE);
        program.arg("run").env_clear().env("AUTORADIO_ENVIRONMENT_FILES", &files);
        program.envs(hold.map(|hold| ("AUTORADIO_HOLD", hold)));
        let ended = program.output().unwrap();
        assert!(!ended.status.success());
        String::from_utf8_lossy(&ended.stderr).into_owned()
    };
    let both = run(None);
    assert!(both.contains("--listen-peer-urls \"nowhere\""), "{both}");
    std::fs::write(&etcds, "").unwrap();
    assert!(run(None).contains("--hold \"soon\""));
    assert!(run(Some("later")).contains("--hold \"later\""));
}
