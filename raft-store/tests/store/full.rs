//! Tests with full, failing and stalled disks.

use std::{
    collections::BTreeMap,
    process::Stdio,
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_store::{ConsensusError, Options, Role, StoreError};
use faulty_disk::{Disk, Faults, MountGuard};

use crate::{Cluster, TIMEOUT, cluster::STEADY_ELECTION, eventually, put, rot::copy};

const MOUNT_TIMEOUT: Duration = Duration::from_secs(150);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Set when a test has re-executed itself in a separate process.
const OWN_PROCESS: &str = "AUTORADIO_OWN_PROCESS";
const MIB: u64 = 1 << 20;
const RESERVE_BYTES: u64 = 16 * MIB;
const ROOMY_BYTES: u64 = 256 * MIB;

/// A cluster with one faulty disk per node. Its constructors return `None` if FUSE is unavailable.
struct Disks {
    cluster: Cluster,
    disks: BTreeMap<NodeId, Disk>,
    // Declared last, so that the nodes are dropped before their disks are unmounted.
    _mounts: Vec<(MountGuard, tempfile::TempDir)>,
}

/// Also keeps the leader steady, so that a follower whose disk a test fills is still a follower.
fn reserve_space(options: &mut Options) {
    (options.space_reserve_bytes, options.election) = (RESERVE_BYTES, STEADY_ELECTION);
}

impl Disks {
    async fn of(voters: NodeId) -> Option<Self> {
        Self::with(voters, reserve_space).await
    }

    async fn with(voters: NodeId, adjust: fn(&mut Options)) -> Option<Self> {
        if let Some(why) = faulty_disk::fuse_unavailable() {
            autoradio_skip::skip(why);
            return None;
        }
        let mut cluster = Cluster::empty(5_000);
        cluster.adjust = adjust;
        let (mut disks, mut mounts) = (BTreeMap::new(), Vec::new());
        for id in 1..=voters {
            let (dir, disk) = (tempfile::tempdir().expect("a temporary folder"), Disk::new(ROOMY_BYTES));
            let mounted = MountGuard::mount(dir.path(), disk.clone(), MOUNT_TIMEOUT).expect("the disk is mounted");
            cluster.custom_folders.insert(id, mounted.dir().join("node"));
            disks.insert(id, disk);
            mounts.push((mounted, dir));
        }
        cluster.bootstrap(voters).await;
        Some(Self { cluster, disks, _mounts: mounts })
    }

    /// Sets the free space on a node's disk, and waits until the node has noticed.
    async fn set_free_space(&self, id: NodeId, bytes: u64) {
        let disk = &self.disks[&id];
        disk.set_capacity(disk.used_bytes() + bytes);
        let full = bytes < RESERVE_BYTES;
        eventually("the node notices", || async { (self.cluster.node(id).space().full == full).then_some(()) }).await;
    }

    /// Waits until a node has stopped, and asserts that it reports a storage failure.
    async fn wait_for_storage_failure(&self, id: NodeId) {
        let status = eventually("the node stops", || async {
            let status = self.cluster.node(id).status();
            status.fatal.is_some().then_some(status)
        })
        .await;
        assert!(status.storage_failed, "{status:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_follower_blocks_no_writes_and_catches_up_later() {
    let Some(mut all) = Disks::of(3).await else { return };
    let full = all.cluster.follower().await;
    all.cluster.put("a", "0").await;
    all.cluster.wait_value(full, "a", "0").await;
    all.set_free_space(full, 4 * MIB).await;
    let used = all.disks[&full].used_bytes();
    for i in 1..=20 {
        all.cluster.put("a", &i.to_string()).await;
    }
    let status = all.cluster.node(full).status();
    assert_eq!(status.fatal, None);
    assert_eq!(all.cluster.get(full, "a").as_deref(), Some("0"), "a full follower accepts no entries");
    assert!(all.disks[&full].used_bytes() <= used + 2 * MIB);
    all.set_free_space(full, ROOMY_BYTES).await;
    all.cluster.wait_value(full, "a", "20").await;
    all.cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_leader_transfers_and_full_majority_refuses_changes() {
    let Some(mut all) = Disks::of(3).await else { return };
    let old = all.cluster.leader().await;
    all.cluster.put("a", "1").await;
    all.set_free_space(old, MIB).await;
    let new = eventually("another node leads", || async {
        let leader = all.cluster.leader().await;
        (leader != old).then_some(leader)
    })
    .await;
    all.cluster.put("a", "2").await;
    // Fill a second disk, so that a majority is full.
    let other = (1..=3).find(|id| *id != old && *id != new).unwrap();
    all.set_free_space(other, MIB).await;
    let refused = eventually("changes are refused", || async {
        let leader = all.cluster.leader().await;
        match all.cluster.node(leader).propose(&put("a", "3"), CALL_TIMEOUT).await {
            Err(ConsensusError::NoSpace(why)) => Some(why),
            _ => None,
        }
    })
    .await;
    println!("refused: {refused}");
    // Reads still work, and no node stops.
    eventually("a read", || async {
        let leader = all.cluster.leader().await;
        all.cluster.node(leader).read_index(CALL_TIMEOUT).await.ok()
    })
    .await;
    assert!((1..=3).all(|id| all.cluster.node(id).status().fatal.is_none()));
    all.set_free_space(old, ROOMY_BYTES).await;
    all.set_free_space(other, ROOMY_BYTES).await;
    let done = eventually("changes are accepted again", || async {
        let leader = all.cluster.leader().await;
        all.cluster.node(leader).propose(&put("a", "4"), CALL_TIMEOUT).await.ok()
    })
    .await;
    assert!(done.index > 0);
    all.cluster.wait_value_on_all("a", "4").await;
    all.cluster.stop_all().await;
}

/// When too many disks are full, a new leader could not commit its first entry, so it could not serve reads.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_leader_without_successor_keeps_serving_reads() {
    let Some(mut all) = Disks::of(3).await else { return };
    let leader = all.cluster.leader().await;
    let (follower, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    // A write can commit before the full follower responds. Only a refusal shows that the leader has its response.
    all.set_free_space(follower, MIB).await;
    all.set_free_space(other, MIB).await;
    let write = async || all.cluster.node(leader).propose(&put("a", "1"), CALL_TIMEOUT).await;
    eventually("a refusal", async || matches!(write().await, Err(ConsensusError::NoSpace(_))).then_some(())).await;
    all.set_free_space(other, ROOMY_BYTES).await;
    eventually("a write", async || write().await.ok()).await;
    all.set_free_space(leader, MIB).await;
    // Keep checking for longer than a leadership transfer would take.
    let begun = Instant::now();
    while begun.elapsed() < CALL_TIMEOUT {
        let refused = all.cluster.node(leader).propose(&put("a", "2"), TIMEOUT).await;
        assert!(matches!(refused, Err(ConsensusError::NoSpace(_))), "{refused:?}");
        all.cluster.read_index(leader).await;
    }
    all.set_free_space(follower, ROOMY_BYTES).await;
    eventually("the leadership transfer", || async { (all.cluster.leader().await != leader).then_some(()) }).await;
    all.cluster.put("a", "3").await;
    all.cluster.stop_all().await;
}

/// If a full follower blocked the purge, the leader would keep its log until its own disk filled up too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_follower_does_not_block_log_purge() {
    let adjust = |options: &mut Options| {
        (options.snapshot_every_entries, options.keep_entries) = (40, 20);
        reserve_space(options);
    };
    let Some(mut all) = Disks::with(3, adjust).await else { return };
    all.cluster.put("a", "0").await;
    let leader = all.cluster.leader().await;
    let full = leader % 3 + 1;
    all.set_free_space(full, RESERVE_BYTES / 2).await;
    let has = all.cluster.node(full).status().last_log_index;
    all.cluster.put_numbers("a", 200).await;
    eventually("the log is purged", || async {
        all.cluster.put("b", "1").await;
        (all.cluster.node(leader).status().purged_index > has + 50).then_some(())
    })
    .await;
    all.set_free_space(full, ROOMY_BYTES).await;
    all.cluster.wait_value(full, "a", "199").await;
    all.cluster.stop_all().await;
}

/// If the leader kept sending heartbeats, no change could be made for as long as its disk was stalled.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_hangs_is_replaced() {
    let Some(mut all) = Disks::of(3).await else { return };
    all.cluster.put("a", "1").await;
    let hung = all.cluster.leader().await;
    all.disks[&hung].set_faults(Faults { sync_delay: Duration::from_secs(15), ..Faults::default() });
    let (node, began) = (all.cluster.node(hung), Instant::now());
    let waits = tokio::spawn(async move { node.propose(&put("a", "2"), CALL_TIMEOUT).await });
    eventually("a new leader", || async {
        let others = (1..=3).filter(|id| *id != hung);
        others.into_iter().find(|id| all.cluster.node(*id).status().role == Role::Leader)
    })
    .await;
    println!("new leader after {:?}", began.elapsed());
    assert!(waits.await.unwrap().is_err(), "the stalled leader must not acknowledge the write");
    assert!(!all.cluster.node(hung).leads());
    all.disks[&hung].set_faults(Faults::default());
    all.cluster.put("a", "3").await;
    all.cluster.wait_value(hung, "a", "3").await;
    all.cluster.stop_all().await;
}

/// After an IO error, the node stops with a clear error. It starts again once the disk works.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disk_failure_stops_the_node_and_loses_no_acknowledged_write() {
    let Some(mut all) = Disks::of(1).await else { return };
    all.cluster.adjust = |options| options.space_reserve_bytes = 0;
    all.cluster.put("a", "1").await;
    let failing = Faults { sync_fails: true, ..Faults::default() };
    for (round, fault) in [failing, Faults { write_fails: true, ..Faults::default() }].into_iter().enumerate() {
        let (acknowledged, lost) = (format!("{}", round * 2 + 1), format!("{}", round * 2 + 2));
        all.disks[&1].set_faults(fault);
        let refused = all.cluster.node(1).propose(&put("a", &lost), CALL_TIMEOUT).await;
        assert!(refused.is_err(), "{refused:?}");
        all.wait_for_storage_failure(1).await;
        all.cluster.abandon(1).await;
        // Starting on a failing disk may fail, but must not be reported as corruption.
        if let Err(error) = all.cluster.start(1).await {
            assert!(matches!(error, StoreError::Io { .. }), "{error}");
        } else {
            all.cluster.abandon(1).await;
        }
        all.disks[&1].set_faults(Faults::default());
        all.cluster.start(1).await.unwrap();
        all.cluster.leader().await;
        all.cluster.put("after", "1").await;
        let found = all.cluster.get(1, "a").unwrap();
        assert!(found == acknowledged || found == lost, "{found}");
        all.cluster.node(1).propose(&put("a", &format!("{}", round * 2 + 3)), TIMEOUT).await.unwrap();
    }
    all.cluster.stop_all().await;
}

/// The journal is preallocated, so the first write to fail on a full disk is the background checkpoint.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn checkpoint_on_full_disk_stops_the_node_and_loses_nothing() {
    // sled hangs here while it holds its process-wide lock, which would block the other tests of a plain `cargo test`.
    if std::env::var_os(OWN_PROCESS).is_none() {
        let name = "full::checkpoint_on_full_disk_stops_the_node_and_loses_nothing";
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        let ran = child.args(["--exact", name]).env(OWN_PROCESS, "1").stderr(Stdio::inherit()).output().unwrap();
        let report = String::from_utf8_lossy(&ran.stdout);
        assert!(ran.status.success() && report.contains(" 1 passed"), "{report}");
        return;
    }
    let Some(mut all) = Disks::of(1).await else { return };
    all.cluster.adjust = |options| options.space_reserve_bytes = 0;
    all.cluster.stop(1).await;
    all.cluster.start(1).await.unwrap();
    all.cluster.put("a", "0").await;
    all.disks[&1].set_capacity(all.disks[&1].used_bytes());
    let large = |number: u32| format!("{number} {}", "x".repeat(100_000));
    let mut acknowledged = 0;
    for number in 1..500 {
        if all.cluster.node(1).propose(&put("a", &large(number)), TIMEOUT).await.is_err() {
            break;
        }
        acknowledged = number;
    }
    assert!((10..499).contains(&acknowledged), "{acknowledged} writes fitted into the journal");
    all.wait_for_storage_failure(1).await;
    all.cluster.abandon(1).await;
    // sled cannot recover from this in the same process, so a second process starts a node on a copy of the folder.
    let left = tempfile::tempdir().unwrap();
    copy(&all.cluster.folder(1), &left.path().join("1"));
    let verification = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "full::copied_folder_has_all_acknowledged_writes", "--ignored", "--nocapture"])
        .envs([
            ("AUTORADIO_LEFT", left.path().as_os_str()),
            ("AUTORADIO_ACKNOWLEDGED", acknowledged.to_string().as_ref()),
        ])
        .output()
        .unwrap();
    assert!(verification.status.success(), "{verification:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "the previous test runs this in a separate process"]
async fn copied_folder_has_all_acknowledged_writes() {
    let left = std::env::var("AUTORADIO_LEFT").expect("AUTORADIO_LEFT is a folder");
    let acknowledged = std::env::var("AUTORADIO_ACKNOWLEDGED").expect("AUTORADIO_ACKNOWLEDGED is a number");
    let acknowledged: u32 = acknowledged.parse().expect("a number");
    let mut cluster = Cluster::in_folder(left.as_ref(), 5_000);
    cluster.start(1).await.unwrap();
    cluster.leader().await;
    cluster.put("after", "1").await;
    let found = cluster.get(1, "a").unwrap();
    let found: u32 = found.split(' ').next().unwrap().parse().unwrap();
    assert!(found == acknowledged || found == acknowledged + 1, "{found}, and {acknowledged} were acknowledged");
    cluster.stop(1).await;
}
