//! Tests of `Consensus::seed` and `Consensus::salvage`.

use autoradio_machine::{Machine, Member};
use autoradio_store::{Consensus, Identity, StoreError};

use crate::Cluster;

fn first(id: u64) -> Member {
    Member { id, name: format!("host{id}"), peer_urls: vec![format!("http://host{id}:2380")], ..Member::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn salvaged_state_seeds_a_new_cluster() {
    let mut cluster = Cluster::with(3, 40).await;
    for i in 0..60 {
        cluster.put(&format!("k{i}"), &i.to_string()).await;
    }
    cluster.wait_value_on_all("k59", "59").await;
    for id in [1, 2] {
        cluster.stop(id).await;
    }
    // A folder cannot be salvaged while its node is running.
    assert!(matches!(Consensus::salvage(&cluster.folder(3)).await, Err(StoreError::InUse { .. })));
    cluster.stop(3).await;
    let saved = Consensus::salvage(&cluster.folder(3)).await.unwrap();
    assert_eq!((saved.identity, saved.voters), (Identity { cluster_id: 7, node_id: 3 }, vec![1, 2, 3]));
    assert!(saved.last_index > 60);
    let machine = saved.machine.into_new_cluster(7, &first(8));
    let identity = Identity { cluster_id: 7, node_id: 8 };
    Consensus::seed(&cluster.folder(8), &identity, "http://host8:2380", &machine).unwrap();
    let twice = Consensus::seed(&cluster.folder(8), &identity, "http://host8:2380", &machine);
    assert!(matches!(twice, Err(StoreError::Io { .. })), "{twice:?}");
    // The seeded node leads alone, and keeps its state across a restart.
    for _ in 0..2 {
        cluster.start(8).await.unwrap();
        assert_eq!(cluster.leader().await, 8);
        assert_eq!(cluster.get(8, "k59").as_deref(), Some("59"));
        cluster.put("after", "1").await;
        assert_eq!(cluster.node(8).status().voters, [8]);
        cluster.stop(8).await;
    }
    // A new learner can replicate from the seeded node.
    cluster.start(8).await.unwrap();
    cluster.start(9).await.unwrap();
    cluster.leader().await;
    cluster.node(8).set_learner(9, "http://host9:2380".into(), crate::TIMEOUT).await.unwrap();
    cluster.wait_value(9, "after", "1").await;
    assert_eq!(cluster.get(9, "k0").as_deref(), Some("0"));
}

#[test]
fn interrupted_seed_is_redone() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().join("raft");
    std::fs::create_dir_all(folder.path().join("raft.new/log")).unwrap();
    let machine = Machine::default().into_new_cluster(7, &first(1));
    Consensus::seed(&dir, &Identity { cluster_id: 7, node_id: 1 }, "http://host1:2380", &machine).unwrap();
    assert!(dir.is_dir() && !folder.path().join("raft.new").exists());
}
