//! Nodes that start from an older image of their disk.

use std::fs;

use autoradio_machine::NodeId;
use autoradio_store::{Role, RpcKind};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::{Cluster, TIMEOUT, cluster::STEADY_ELECTION, eventually, rot::copy};

async fn take_image(cluster: &mut Cluster, id: NodeId) -> TempDir {
    let image = tempfile::tempdir().unwrap();
    cluster.stop(id).await;
    copy(&cluster.folder(id), image.path());
    cluster.restart(id).await;
    image
}

async fn start_from(cluster: &mut Cluster, id: NodeId, image: &TempDir) {
    fs::remove_dir_all(cluster.folder(id)).unwrap();
    copy(image.path(), &cluster.folder(id));
    cluster.restart(id).await;
}

/// Writes a key that every node has acknowledged, as the others know.
async fn write_to_all(cluster: &Cluster) {
    cluster.put_numbers("a", 20).await;
    cluster.wait_value_on_all("a", "19").await;
    cluster.put("b", "1").await;
    cluster.wait_value_on_all("b", "1").await;
}

async fn wait_caught_up(cluster: &Cluster, id: NodeId) {
    cluster.wait_value(id, "a", "19").await;
    eventually("the node to count again", async || (!cluster.node(id).is_behind()).then_some(())).await;
}

async fn quick_cluster(voters: NodeId) -> Cluster {
    let mut cluster = Cluster::empty(5_000);
    cluster.bootstrap(voters).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_abstains_across_a_restart_until_it_has_caught_up() {
    let mut cluster = Cluster::of(3).await;
    let (leader, old) = (cluster.leader().await, cluster.follower().await);
    let image = take_image(&mut cluster, old).await;
    write_to_all(&cluster).await;
    cluster.stop(old).await;
    // It receives heartbeats, but no entries.
    cluster.drop_rpcs(RpcKind::Append);
    start_from(&mut cluster, old, &image).await;
    eventually("the rollback to be saved", async || cluster.folder(old).join("rolled-back").exists().then_some(()))
        .await;

    cluster.stop(leader).await;
    cluster.stop(old).await;
    cluster.restart(old).await;
    assert!(cluster.node(old).is_rolled_back());
    cluster.heal();
    sleep(STEADY_ELECTION.1 * 2).await;
    assert_ne!(cluster.node(6 - leader - old).status().role, Role::Leader, "the rolled-back node has voted");

    cluster.restart(leader).await;
    wait_caught_up(&cluster, old).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_of_two_nodes_gets_its_entries_back() {
    let mut cluster = quick_cluster(2).await;
    let mut images = vec![take_image(&mut cluster, 1).await, take_image(&mut cluster, 2).await];
    write_to_all(&cluster).await;
    let old = cluster.leader().await;
    cluster.stop(old).await;
    start_from(&mut cluster, old, &images.remove(usize::from(old == 2))).await;
    wait_caught_up(&cluster, old).await;
    cluster.put("c", "1").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn founder_from_before_the_others_joined_fetches_their_state() {
    let mut cluster = quick_cluster(1).await;
    let image = take_image(&mut cluster, 1).await;
    cluster.put("first", "1").await;
    for id in [2, 3] {
        cluster.start(id).await.unwrap();
        cluster.node(1).set_learner(id, format!("http://host{id}:2380"), TIMEOUT).await.unwrap();
    }
    cluster.node(1).set_voters(vec![1, 2, 3], TIMEOUT).await.unwrap();
    write_to_all(&cluster).await;
    cluster.stop(1).await;
    start_from(&mut cluster, 1, &image).await;

    let reason = eventually("the founder to stop", async || cluster.node(1).status().fatal).await;
    assert!(reason.contains("before the other nodes joined"), "{reason}");
    cluster.abandon(1).await;
    eventually("the store to open", async || cluster.start(1).await.ok()).await;
    wait_caught_up(&cluster, 1).await;
    assert!(cluster.folder(1).join("diverged-0/log").exists());
}
