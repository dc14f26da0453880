//! Simulates power failures at many points of a workload, on a disk that loses unsynced data.
//!
//! The workload runs once on a recording disk. Each kind of power failure is then simulated at many points of the
//! recording, and a node is started on the surviving data. `AUTORADIO_POWER_CUTS` sets the number of failures, and
//! `AUTORADIO_POWER_SEED` selects the points.

use std::{collections::BTreeMap, path::Path, time::Duration};

use autoradio_machine::{Level, put_file_chunk};
use faulty_disk::{Disk, History, MountGuard, PowerFailure};
use tokio::task::JoinSet;

use crate::{Cluster, TIMEOUT, file_content};

/// The capacity of the simulated disk. Only the used part takes memory.
const DISK_BYTES: u64 = 1 << 30;
const MOUNT_TIMEOUT: Duration = Duration::from_secs(120);
/// The default number of power failures. It covers all four kinds of data loss in each third of the workload.
const POWER_FAILURES: u64 = 36;
const WRITES: u64 = 150;
/// Entries between snapshots. The number is small, so that a short workload includes snapshots and purges.
pub(crate) const SNAPSHOT_EVERY: u64 = 20;

pub(crate) fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

/// The value of write `number`. Most are small, and some are large enough that sled stores them as blobs.
pub(crate) fn value(number: u64) -> String {
    let length = match number % 10 {
        3 => 40_000,
        7 => 700_000,
        _ => 20,
    };
    format!("{number} {}", "x".repeat(length))
}

/// Runs the workload on one node, and restarts the node after every 40 writes.
async fn run_workload(disk: &Disk, dir: &Path, writes: u64) {
    let mut cluster = Cluster::in_folder(dir, SNAPSHOT_EVERY);
    cluster.adjust = |options| options.erase_after = Duration::ZERO;
    cluster.bootstrap(1).await;
    file_content::init(&cluster, Level::THIRD).await;
    for number in 1..=writes {
        if number % 5 == 0 {
            // File content takes a different path into the log, and overwriting it starts an erasure.
            file_content::propose(&cluster, put_file_chunk(1, 0, vec![7; 50_000].into())).await;
        }
        if number == 100 {
            // Lets one erasure finish before the next restart.
            tokio::time::sleep(Duration::from_secs(3)).await;
        }
        cluster.put("n", &value(number)).await;
        disk.mark(number);
        if number % 40 == 0 {
            cluster.stop(1).await;
            cluster.start(1).await.unwrap();
        }
    }
    cluster.stop(1).await;
}

/// Runs [`check_recovery`] on the data that survived a power failure.
async fn check_power_failure(cut: PowerFailure, timeout: Duration) -> Result<&'static str, String> {
    let dir = tempfile::tempdir().unwrap();
    cut.surviving.write_out(dir.path()).unwrap();
    let PowerFailure { at, loss, mark, .. } = cut;
    check_recovery(dir.path(), mark, timeout).await.map_err(|wrong| format!("event {at}, {loss:?}: {wrong}"))
}

/// Starts node 1 under `dir`. The node must either have write number `acknowledged`, or refuse to start with recovery
/// advice. Returns a label for the outcome, or a description of the failure.
pub(crate) async fn check_recovery(
    dir: &Path,
    acknowledged: Option<u64>,
    timeout: Duration,
) -> Result<&'static str, String> {
    let mut cluster = Cluster::in_folder(dir, SNAPSHOT_EVERY);
    if acknowledged.is_some() && !cluster.folder(1).join("identity").exists() {
        return Err("the identity file was lost".into());
    }
    match cluster.start(1).await {
        Ok(()) => {}
        Err(error) => {
            let helps = ["join again", "while other nodes are running", "upgrade autoradio"];
            if !helps.iter().any(|words| error.to_string().contains(words)) {
                return Err(format!("the node does not start and gives no recovery advice: {error}"));
            }
            println!("{error}");
            return Ok("refused");
        }
    }
    let Some(acknowledged) = acknowledged else {
        // Nothing was acknowledged yet, so it does not matter whether the bootstrap survived.
        cluster.stop(1).await;
        return Ok("young");
    };
    if tokio::time::timeout(timeout, cluster.leader()).await.is_err() {
        return Err("no leader was elected".into());
    }
    cluster.put("after", "1").await;
    let found = cluster.get(1, "n");
    let number = found.as_deref().and_then(|text| text.split(' ').next()?.parse::<u64>().ok()).unwrap_or(0);
    cluster.stop(1).await;
    if number < acknowledged {
        return Err(format!("write {acknowledged} was acknowledged, but the last surviving write is {number}"));
    }
    if found != Some(value(number)) {
        return Err("the value is not what was written".into());
    }
    Ok("whole")
}

/// Checks `count` power failures, and returns a tally of the outcomes and the errors found. Several checks run at once,
/// because each check mostly waits for an election.
async fn check_power_failures(
    history: &History,
    count: u64,
    seed: u64,
    timeout: Duration,
) -> (BTreeMap<&'static str, u64>, Vec<String>) {
    let mut cuts = Vec::new();
    history.power_failures(usize::try_from(count).unwrap(), seed, |cut| cuts.push(cut));
    let (mut tally, mut wrong, mut checks) = (BTreeMap::new(), Vec::new(), JoinSet::new());
    let mut cuts = cuts.into_iter();
    loop {
        while checks.len() < 8
            && let Some(cut) = cuts.next()
        {
            // The compiler cannot prove that a future with an async closure is `Send`, so each check gets a thread.
            let runtime = tokio::runtime::Handle::current();
            checks.spawn_blocking(move || runtime.block_on(check_power_failure(cut, timeout)));
        }
        let Some(found) = checks.join_next().await else { break };
        match found.unwrap() {
            Ok(how) => *tally.entry(how).or_default() += 1,
            Err(what) => wrong.push(what),
        }
    }
    (tally, wrong)
}

/// Records the workload. Returns `None` if the test is skipped because FUSE is unavailable.
async fn record_workload(writes: u64) -> Option<History> {
    if let Some(why) = faulty_disk::fuse_unavailable() {
        autoradio_skip::skip(why);
        return None;
    }
    let (dir, disk) = (tempfile::tempdir().unwrap(), Disk::recording(DISK_BYTES));
    let mounted = MountGuard::mount(dir.path(), disk.clone(), MOUNT_TIMEOUT).unwrap();
    run_workload(&disk, mounted.dir(), writes).await;
    drop(mounted);
    Some(disk.history())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_acknowledged_outlives_a_power_failure_at_any_moment() {
    let Some(history) = record_workload(WRITES).await else { return };
    let (count, seed) = (setting("AUTORADIO_POWER_CUTS", POWER_FAILURES), setting("AUTORADIO_POWER_SEED", 1));
    let (tally, wrong) = check_power_failures(&history, count, seed, TIMEOUT).await;
    println!("{} events, {count} power failures, seed {seed}: {tally:?}", history.len());
    assert!(wrong.is_empty(), "{} of {count} lost something: {wrong:#?}", wrong.len());
    assert!(tally.get("whole").is_some_and(|whole| whole * 2 > count), "most failures must be survived: {tally:?}");
}

/// Shows that the test detects a disk or store that skips fsync.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_fsync_is_caught() {
    let Some(history) = record_workload(20).await else { return };
    let (_, wrong) = check_power_failures(&history.without_file_syncs(), 12, 1, Duration::from_secs(1)).await;
    assert!(!wrong.is_empty(), "nothing was lost");
}
