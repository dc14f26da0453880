//! Tests of node folders: reopening, locking, corruption and newer formats.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_machine::{Command, PutRequest};
use autoradio_store::{Consensus, StoreError};

use crate::{Cluster, TIMEOUT, eventually, put};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_keeps_small_and_large_values() {
    let mut cluster = Cluster::of(1).await;
    let large = "x".repeat(1_000_000);
    cluster.put("large", &large).await;
    cluster.put("small", "1").await;
    for _ in 0..3 {
        cluster.stop(1).await;
        cluster.start(1).await.unwrap();
        cluster.leader().await;
        cluster.put("again", "1").await;
        assert_eq!(cluster.get(1, "large").as_ref(), Some(&large));
        assert_eq!(cluster.get(1, "small").as_deref(), Some("1"));
    }
}

/// Simulates `kill -9` by copying the folder of a running node.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_node_has_its_last_configuration_without_a_leader() {
    const KEY: &str = "autoradio/cluster/hold";
    let cluster = Cluster::of(2).await;
    cluster.put(KEY, "7s").await;
    for id in [1, 2] {
        cluster.wait_value(id, KEY, "7s").await;
        eventually("the peers file", || async { cluster.folder(id).join("peers").exists().then_some(()) }).await;
        let mut alone = Cluster::empty(5_000);
        let copied = std::process::Command::new("cp").arg("-a").arg(cluster.folder(id)).arg(alone.folder(id)).status();
        assert!(copied.unwrap().success());
        alone.start(id).await.unwrap();
        assert_eq!(alone.get(id, KEY).as_deref(), Some("7s"), "node {id}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_writers_share_commits() {
    let cluster = Cluster::of(1).await;
    let node = cluster.node(1);
    let mut writers = tokio::task::JoinSet::new();
    for i in 0..200 {
        let node = node.clone();
        writers.spawn(async move {
            let put = PutRequest { key: format!("k{i}").into(), ..PutRequest::default() };
            node.propose(&Command::Put(put), TIMEOUT).await.unwrap().revision
        });
    }
    let mut revisions: Vec<_> = writers.join_all().await;
    revisions.sort_unstable();
    revisions.dedup();
    assert_eq!(revisions.len(), 200);
    let entries = node.status().last_log_index;
    assert!(entries < 50, "each entry costs an fdatasync, and there are {entries} for 200 writers");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_in_use_or_of_another_node_is_refused() {
    let mut cluster = Cluster::of(1).await;
    assert!(matches!(cluster.start(1).await, Err(StoreError::InUse { .. })));
    cluster.stop(1).await;
    std::fs::rename(cluster.folder(1), cluster.folder(2)).unwrap();
    let error = cluster.start(2).await.expect_err("another node's folder");
    assert!(error.to_string().contains("belongs to node 1"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_identity_or_log_is_refused_with_recovery_steps() {
    let mut cluster = Cluster::of(1).await;
    cluster.put("a", "1").await;
    cluster.stop(1).await;
    let identity = cluster.folder(1).join("identity");
    let good = std::fs::read(&identity).unwrap();
    std::fs::write(&identity, "{").unwrap();
    assert!(matches!(Consensus::identity(&cluster.folder(1)), Err(StoreError::Damaged { .. })));
    std::fs::write(&identity, String::from_utf8(good.clone()).unwrap().replace("\"format\":1", "\"format\":9"))
        .unwrap();
    assert!(matches!(Consensus::identity(&cluster.folder(1)), Err(StoreError::Newer { found: 9, .. })));
    std::fs::write(&identity, good).unwrap();
    let db = cluster.folder(1).join("log/db");
    let bytes = std::fs::read(&db).unwrap();
    std::fs::write(&db, vec![0xa5; bytes.len()]).unwrap();
    for _ in 0..2 {
        let error = cluster.start(1).await.expect_err("a damaged log");
        let StoreError::MovedAside { ref moved_to, node_id: 1, .. } = error else { panic!("{error}") };
        assert!(moved_to.join("log/db").exists() && !db.exists());
        assert!(error.to_string().contains("join again"), "{error}");
        assert!(matches!(Consensus::identity(&cluster.folder(1)), Err(StoreError::MovedAside { .. })));
    }
}

/// Flips a bit in each snapshot of a node, and returns their paths.
fn corrupt_snapshots(cluster: &Cluster, id: u64) -> Vec<PathBuf> {
    let files = snapshot_files(&cluster.folder(id).join("snapshots"));
    for file in &files {
        let mut bytes = std::fs::read(file).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(file, bytes).unwrap();
    }
    files
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_snapshots_prevent_start_after_a_purge() {
    let mut cluster = Cluster::with(1, 20).await;
    cluster.put_numbers("a", 100).await;
    cluster.node(1).snapshot_now(TIMEOUT).await.unwrap();
    cluster.stop(1).await;
    let files = corrupt_snapshots(&cluster, 1);
    assert!((1..=2).contains(&files.len()), "at most two snapshots are kept: {files:?}");
    let error = cluster.start(1).await.expect_err("the log was purged up to the snapshot");
    assert!(matches!(error, StoreError::SnapshotLost { .. }) && error.to_string().contains("checksum"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_snapshot_is_fetched_from_another_node() {
    let mut cluster = Cluster::with(3, 20).await;
    let large = "x".repeat(1_500_000);
    cluster.put("large", &large).await;
    cluster.put_numbers("a", 60).await;
    let victim = cluster.follower().await;
    // Both snapshots that the node keeps are then newer than the one that it fetches.
    for value in ["first", "second"] {
        cluster.put("b", value).await;
        cluster.wait_value(victim, "b", value).await;
        cluster.node(victim).snapshot_now(TIMEOUT).await.unwrap();
    }
    cluster.stop(victim).await;
    assert!(!corrupt_snapshots(&cluster, victim).is_empty());
    // No peer is reachable.
    cluster.isolate(victim);
    let error = cluster.start(victim).await.expect_err("the snapshot is corrupt and no peer is reachable");
    assert!(matches!(error, StoreError::SnapshotLost { .. }), "{error}");
    assert!(error.to_string().contains("while other nodes are running"), "{error}");
    cluster.heal();
    cluster.start(victim).await.unwrap();
    cluster.put("a", "60").await;
    cluster.wait_value(victim, "a", "60").await;
    assert_eq!(cluster.get(victim, "large"), Some(large));
    cluster.wait_restored(victim, 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn former_leader_with_an_uncommitted_entry_starts_from_a_fetched_snapshot() {
    let mut cluster = Cluster::with(3, 20).await;
    cluster.put_numbers("a", 60).await;
    cluster.wait_value_on_all("a", "59").await;
    let former = cluster.leader().await;
    cluster.node(former).snapshot_now(TIMEOUT).await.unwrap();
    cluster.isolate(former);
    assert!(cluster.node(former).propose(&put("a", "lost"), Duration::from_millis(300)).await.is_err());
    let tail = cluster.node(former).status().last_log_index;
    cluster.stop(former).await;
    assert!(!corrupt_snapshots(&cluster, former).is_empty());
    // The next leader's first entry has the index of the uncommitted one, and ends the other nodes' snapshots.
    for other in (1..=3).filter(|id| *id != former) {
        let has_entry = || async { (cluster.node(other).status().applied_index >= tail).then_some(()) };
        eventually("the next leader's first entry", has_entry).await;
        cluster.node(other).snapshot_now(TIMEOUT).await.unwrap();
    }
    cluster.heal();
    cluster.start(former).await.unwrap();
    assert_eq!(cluster.get(former, "a").as_deref(), Some("59"));
    cluster.put("a", "60").await;
    cluster.wait_value(former, "a", "60").await;
}

/// A temporary failure, such as running out of file descriptors, must not be fatal. All nodes write their snapshots at
/// the same entry, so a fatal error could stop all of them together.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_snapshot_write_is_retried_and_not_fatal() {
    let mut cluster = Cluster::with(1, 20).await;
    let (folder, away) = (cluster.folder(1).join("snapshots"), cluster.folder(1).join("away"));
    std::fs::rename(&folder, &away).unwrap();
    cluster.put_numbers("a", 60).await;
    let status = cluster.node(1).status();
    assert_eq!((status.fatal, status.snapshot_index), (None, 0));
    std::fs::rename(&away, &folder).unwrap();
    cluster.node(1).snapshot_now(TIMEOUT).await.unwrap();
    // Shutdown must not wait for the retries either.
    std::fs::rename(&folder, &away).unwrap();
    cluster.put_numbers("b", 60).await;
    cluster.stop(1).await;
}

/// Checks that a follower catches up from a leader whose snapshot folder was damaged after a purge of the log.
async fn follower_catches_up_after(damage: fn(&Path)) {
    let cluster = Cluster::with(3, 20).await;
    let leader = cluster.leader().await;
    let behind = (1..=3).find(|id| *id != leader).unwrap();
    cluster.isolate(behind);
    cluster.put_numbers("a", 60).await;
    cluster.node(leader).snapshot_now(TIMEOUT).await.unwrap();
    cluster.put("b", "1").await;
    cluster.node(leader).snapshot_now(TIMEOUT).await.unwrap();
    eventually("the log to be purged", || async { (cluster.node(leader).status().purged_index > 40).then_some(()) })
        .await;
    let folder = cluster.folder(leader).join("snapshots");
    let newest = snapshot_files(&folder).pop();
    damage(&folder);
    if folder.exists() {
        // Wait before healing, because the leader's current attempt may still have the deleted file open.
        eventually("a new snapshot", || async { (snapshot_files(&folder).pop() >= newest).then_some(()) }).await;
    }
    cluster.heal();
    cluster.wait_value(behind, "b", "1").await;
    assert_eq!(cluster.node(leader).status().fatal, None);
}

/// The finished snapshots, oldest first.
pub(crate) fn snapshot_files(folder: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "snap"));
    files.sort();
    files
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_without_snapshot_folder_sends_snapshot_from_memory() {
    follower_catches_up_after(|folder| std::fs::rename(folder, folder.with_file_name("away")).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_replaces_deleted_snapshots() {
    follower_catches_up_after(|folder| snapshot_files(folder).iter().try_for_each(std::fs::remove_file).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_does_not_send_an_older_snapshot_for_a_deleted_one() {
    follower_catches_up_after(|folder| std::fs::remove_file(snapshot_files(folder).pop().unwrap()).unwrap()).await;
}
