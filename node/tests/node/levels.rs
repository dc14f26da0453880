//! Feature levels in a cluster of mixed versions.

use autoradio_machine::{Command, Level, Machine, MemberAdd, NodeId, PutRequest, Response};
use autoradio_node::{config::Config, context::Context, daemon::Node};

use crate::support::{Cluster, config, eventually, free_addr, get, http_get, invite, put};

/// The feature level must rise only once every member supports it. An unknown command would stop a node and its
/// streams, and a rule that only some nodes know would make their states diverge.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn level_rises_with_the_last_member_and_older_nodes_are_refused() {
    let next = Level::LATEST.next();
    let mut cluster = Cluster::start_with(3, |index, config| {
        if index > 0 {
            config.level = next;
        }
    })
    .await;
    put(cluster.context(0), "before", "1").await;
    assert!(cluster.running().all(|context| context.raft.read(Machine::level) < next));

    cluster.stop(0).await;
    cluster.configs[0].level = next;
    cluster.restart(0).await;
    let is_raised = |cluster: &Cluster| cluster.running().all(|context| context.raft.read(Machine::level) == next);
    eventually("all are at the next level", async || is_raised(&cluster).then_some(())).await;

    let dir = tempfile::tempdir().unwrap();
    let join = invite(cluster.context(0)).await;
    let refused = Node::start_as(config(dir.path(), "n3"), join).await.err().expect("it is refused").to_string();
    assert!(refused.contains("too old"), "{refused}");

    // Downgrade one member to the previous version.
    cluster.stop(2).await;
    cluster.configs[2].level = Level::LATEST;
    cluster.restart(2).await;
    eventually("it says so to the others", async || {
        let (view, id) = (cluster.context(0).view.now(), cluster.context(2).raft.node_id());
        view.loads.get(&id).filter(|heard| heard.load.complaint.contains("too old")).map(drop)
    })
    .await;
    put(cluster.context(0), "after", "2").await;
    assert_eq!((get(cluster.context(0), "after"), get(cluster.context(2), "after")), (Some("2".into()), None));
    assert!(http_get(&cluster, 2, "/metrics").await.contains("200 OK"), "it lives on");
    cluster.shutdown().await;
}

/// A cluster that stays below the minimum level, as if its members ran 1.0.0.
async fn old_cluster(nodes: usize) -> Cluster {
    Cluster::start_with(nodes, |_, config| config.level = Level::EIGHTH).await
}

async fn add_member(context: &Context, name: &str) -> NodeId {
    let add = MemberAdd { name: name.into(), peer_urls: vec![format!("http://{}", free_addr())], learner: false };
    match context.raft.propose(Command::MemberAdd(add)).await.expect("the member is added").response {
        Response::Member(member) => member.id,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_membership_changes_below_the_minimum_level() {
    let mut cluster = old_cluster(1).await;
    let raft = cluster.context(0).raft.clone();
    let write = Command::Put(PutRequest { key: "a".into(), ..PutRequest::default() });
    let refused = raft.propose(write).await.unwrap_err().to_string();
    assert!(refused.starts_with("n0 runs") && refused.contains("level 9 is needed"), "{refused}");
    let id = add_member(cluster.context(0), "gone").await;
    raft.propose(Command::MemberRemove { id }).await.unwrap();
    drop(raft);

    // A member that was announced and has not started does not hold the upgrade back.
    add_member(cluster.context(0), "announced").await;
    cluster.stop(0).await;
    cluster.configs[0].level = Level::LATEST;
    cluster.restart(0).await;
    put(cluster.context(0), "a", "1").await;
    eventually("the level rises", async || {
        (cluster.context(0).raft.read(Machine::level) == Level::LATEST).then_some(())
    })
    .await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_stop_upgrade_does_not_wait_for_a_member_that_stays_down() {
    let mut cluster = old_cluster(3).await;
    cluster.stop_all().await;
    for index in [0, 1] {
        cluster.configs[index].level = Level::LATEST;
        cluster.restart(index).await;
    }
    eventually("there is a leader", async || cluster.context(1).raft.has_majority().then_some(())).await;
    put(cluster.context(1), "a", "1").await;
    assert_eq!(cluster.context(1).raft.read(Machine::level), Level::MINIMUM);

    cluster.restart(2).await;
    eventually("the old member reports that it is too old", async || {
        let (view, id) = (cluster.context(0).view.now(), cluster.context(2).raft.node_id());
        view.loads.get(&id).filter(|heard| heard.load.complaint.contains("too old")).map(drop)
    })
    .await;
    cluster.stop(2).await;
    cluster.configs[2].level = Level::LATEST;
    cluster.restart(2).await;
    let is_raised = || cluster.running().all(|context| context.raft.read(Machine::level) == Level::LATEST);
    eventually("all are at the latest level", async || is_raised().then_some(())).await;
    assert_eq!(get(cluster.context(2), "a"), Some("1".into()));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn static_cluster_takes_writes_while_a_founder_has_never_started() {
    let dir = tempfile::tempdir().unwrap();
    let configs = ["n0", "n1", "n2"].map(|name| config(dir.path(), name));
    let list: Vec<_> = configs.iter().map(|config| (config.name.clone(), config.peer_urls[0].clone())).collect();
    let mut nodes = Vec::new();
    for config in configs.into_iter().take(2) {
        nodes.push(Node::start(Config { initial_cluster: list.clone(), ..config }).await.unwrap());
    }
    let context = nodes[1].context();
    eventually("there is a leader", async || context.raft.has_majority().then_some(())).await;
    put(context, "a", "1").await;
    eventually("the level rises", async || (context.raft.read(Machine::level) == Level::LATEST).then_some(())).await;
    for node in nodes {
        node.stop().await;
    }
}
