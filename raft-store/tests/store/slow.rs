//! Tests with disks whose syncs are slow.

use std::time::{Duration, Instant};

use autoradio_store::Options;
use faulty_disk::{Disk, Faults, MountGuard};

use crate::{Cluster, TIMEOUT};

const MOUNT_TIMEOUT: Duration = Duration::from_secs(100);
/// How long a test watches for unwanted elections. Several elections would fit into this time.
const OBSERVATION_TIME: Duration = Duration::from_secs(8);

/// An empty cluster with the daemon's timeouts, whose folders are on the mounted disk.
fn cluster_on(mounted: &MountGuard) -> Cluster {
    let mut cluster = Cluster::in_folder(mounted.dir(), 5_000);
    cluster.adjust = |options| {
        options.heartbeat = Options::HEARTBEAT;
        options.election = Options::ELECTION;
        options.space_reserve_bytes = 0;
    };
    cluster
}

/// If a candidate restarted its election before the slow votes arrived, there would be no leader for as long as the
/// disks were slow.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_is_elected_despite_slow_syncs() {
    if let Some(why) = faulty_disk::fuse_unavailable() {
        autoradio_skip::skip(why);
        return;
    }
    let (dir, disk) = (tempfile::tempdir().unwrap(), Disk::new(128 << 20));
    let mounted = MountGuard::mount(dir.path(), disk.clone(), MOUNT_TIMEOUT).unwrap();
    let mut cluster = cluster_on(&mounted);
    cluster.bootstrap(3).await;
    cluster.put("before", "1").await;
    let old = cluster.leader().await;
    disk.set_faults(Faults { sync_delay: Duration::from_millis(1_500), ..Faults::default() });
    cluster.isolate(old);
    let began = Instant::now();
    // One write takes nearly as long as an attempt of `Cluster::put` may.
    cluster.put_within("after", "1", TIMEOUT).await;
    println!("writes resumed after {:?}", began.elapsed());
    disk.set_faults(Faults::default());
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn elections_do_not_flap_on_slow_disks() {
    if let Some(why) = faulty_disk::fuse_unavailable() {
        autoradio_skip::skip(why);
        return;
    }
    let (dir, disk) = (tempfile::tempdir().unwrap(), Disk::new(128 << 20));
    let mounted = MountGuard::mount(dir.path(), disk.clone(), MOUNT_TIMEOUT).unwrap();
    disk.set_faults(Faults { sync_delay: Duration::from_millis(100), ..Faults::default() });
    let mut cluster = cluster_on(&mounted);
    cluster.bootstrap(3).await;
    cluster.put("first", "1").await;
    let leader = cluster.leader().await;
    let before = cluster.node(leader).status().term;
    let (start, mut writes, mut longest) = (Instant::now(), 0, Duration::ZERO);
    while start.elapsed() < OBSERVATION_TIME {
        let began = Instant::now();
        cluster.put("n", &writes.to_string()).await;
        longest = longest.max(began.elapsed());
        writes += 1;
    }
    let after = cluster.node(cluster.leader().await).status().term;
    println!("{writes} writes in {OBSERVATION_TIME:?}, the longest {longest:?}; terms {before} to {after}");
    // Allow one election, because other tests load the machine. Flapping would cause one every second or two.
    assert!(after <= before + 1, "the term went from {before} to {after} in {OBSERVATION_TIME:?}");
    cluster.stop_all().await;
}
