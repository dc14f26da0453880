//! Tests with disks whose syncs are slow.

use std::time::{Duration, Instant};

use autoradio_store::Options;
use faulty_disk::{Disk, Faults, Mounted};

use crate::Cluster;

const LIMIT: Duration = Duration::from_secs(100);
/// Long enough for several elections, if there were any.
const WATCHED: Duration = Duration::from_secs(8);

/// An empty cluster with the daemon's timeouts, whose folders are on the mounted disk.
fn on(mounted: &Mounted) -> Cluster {
    let mut cluster = Cluster::below(mounted.dir(), 5_000);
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
async fn there_is_a_leader_though_each_sync_takes_a_second_and_a_half() {
    if let Some(why) = faulty_disk::missing() {
        autoradio_skip::skip(why);
        return;
    }
    let (dir, disk) = (tempfile::tempdir().unwrap(), Disk::new(128 << 20));
    let mounted = Mounted::at(dir.path(), disk.clone(), LIMIT).unwrap();
    let mut cluster = on(&mounted);
    cluster.found(3).await;
    cluster.put("before", "1").await;
    let old = cluster.leader().await;
    disk.set_faults(Faults { sync_delay: Duration::from_millis(1_500), ..Faults::default() });
    cluster.cut(old);
    let began = Instant::now();
    cluster.put("after", "1").await;
    println!("writes resumed after {:?}", began.elapsed());
    disk.set_faults(Faults::default());
    for id in 1..=3 {
        cluster.stop(id).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn elections_do_not_flap_on_slow_disks() {
    if let Some(why) = faulty_disk::missing() {
        autoradio_skip::skip(why);
        return;
    }
    let (dir, disk) = (tempfile::tempdir().unwrap(), Disk::new(128 << 20));
    let mounted = Mounted::at(dir.path(), disk.clone(), LIMIT).unwrap();
    disk.set_faults(Faults { sync_delay: Duration::from_millis(100), ..Faults::default() });
    let mut cluster = on(&mounted);
    cluster.found(3).await;
    cluster.put("first", "1").await;
    let leader = cluster.leader().await;
    let before = cluster.node(leader).status().term;
    let (start, mut writes, mut longest) = (Instant::now(), 0, Duration::ZERO);
    while start.elapsed() < WATCHED {
        let began = Instant::now();
        cluster.put("n", &writes.to_string()).await;
        longest = longest.max(began.elapsed());
        writes += 1;
    }
    let after = cluster.node(cluster.leader().await).status().term;
    println!("{writes} writes in {WATCHED:?}, the longest {longest:?}; terms {before} to {after}");
    // Allow one election, because other tests load the machine. Flapping would cause one every second or two.
    assert!(after <= before + 1, "the term went from {before} to {after} in {WATCHED:?}");
    for id in 1..=3 {
        cluster.stop(id).await;
    }
}

//~ LIMIT>MOUNT_TIMEOUT WATCHED>OBSERVATION_TIME on>cluster_on there_is_a_leader_though_each_sync_takes_a_second_and_a_half>leader_is_elected_despite_slow_syncs
