//! Feature levels in a cluster of mixed versions.

use autoradio_machine::{Level, Machine};
use autoradio_node::daemon::{Node, Start};

use crate::support::{Cluster, config, eventually, get, http_get, put};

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
    let join = Start::Join(cluster.configs[0].peer_urls[0].clone());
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
