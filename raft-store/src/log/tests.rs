use std::{pin::pin, time::Duration};

use openraft::storage::RaftLogStorageExt;

use super::*;
use crate::{
    disk::{Cell, SyncCallback, Visitor},
    journal_over_sled::SledDisk,
    types::Payload,
    watermark::WatermarkRecord,
};

fn entry(index: u64, bytes: usize) -> Entry {
    let log_id = crate::types::log_id(1, 1, index);
    Entry { log_id, payload: EntryPayload::Normal(Payload(vec![vec![0; bytes].into()])) }
}

fn open(folder: &tempfile::TempDir) -> LogStore {
    LogStore::new(Arc::new(SledDisk::open(&folder.path().join("log"), true).unwrap().0), None, 1)
}

#[tokio::test]
async fn replication_reads_are_size_limited() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&folder);
    log.write_entries((1..=20).map(|index| entry(index, 200 * 1024))).unwrap();
    log.write_entries([entry(21, 2 * 1024 * 1024)]).unwrap();
    let read = log.limited_get_log_entries(1, 22).await.unwrap();
    assert!((1..=4).contains(&read.len()), "{}", read.len());
    assert_eq!(log.limited_get_log_entries(21, 22).await.unwrap().len(), 1, "an oversized entry is still returned");
    assert_eq!(log.try_get_log_entries(1..22).await.unwrap().len(), 21);
}

#[tokio::test]
async fn a_crash_between_the_purge_mark_and_the_purge_leaves_a_log_that_ends_at_the_mark() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&folder);
    log.write_entries((1..=5).map(|index| entry(index, 1))).unwrap();
    // Set the purge mark beyond the last entry, as on a follower that installs a snapshot far ahead of its log.
    let upto = entry(9, 0).log_id;
    log.set_mark(PURGED, &upto).unwrap();
    let state = log.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(upto), Some(upto)));
}

#[tokio::test]
async fn leadership_is_not_resumed_after_restart() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&folder);
    log.save_vote(&Vote::new_committed(5, 1)).await.unwrap();
    let mut restarted = LogStore::new(log.disk.clone(), None, 1);
    assert_eq!(restarted.read_vote().await.unwrap(), Some(Vote::new(5, 1)));
}

/// Writing the vote again when it is committed would delay the leader's first entry, on the leader and on each
/// follower.
#[tokio::test]
async fn committing_a_vote_needs_no_second_sync() {
    let folder = tempfile::tempdir().unwrap();
    let disk = SledDisk::open(&folder.path().join("log"), true).unwrap().0;
    let slow = Arc::new(GatedDisk { disk, held: Mutex::default() });
    let mut log = LogStore::new(slow.clone(), None, 1);
    log.save_vote(&Vote::new(5, 1)).await.unwrap();
    slow.hold();
    log.save_vote(&Vote::new_committed(5, 1)).await.unwrap();
    assert!(log.is_leader());
    let other = Vote::new(5, 2);
    {
        let mut saving = pin!(log.save_vote(&other));
        assert!(
            tokio::time::timeout(Duration::from_millis(20), saving.as_mut()).await.is_err(),
            "a new ballot needs a sync"
        );
        slow.release();
        saving.await.unwrap();
    }
    assert_eq!(log.read_vote().await.unwrap(), Some(other));
}

#[test]
fn check_reports_missing_data() {
    let folder = tempfile::tempdir().unwrap();
    let log = open(&folder);
    log.write_entries((3..=6).map(|index| entry(index, 10))).unwrap();
    log.set_mark(PURGED, &entry(4, 0).log_id).unwrap();
    let seen = |vote, last| {
        let mut seen = WatermarkRecord::default();
        (seen.vote, seen.last) = (vote, last);
        seen
    };
    let complaint = |seen: &WatermarkRecord| log.check_against(seen).expect_err("the log is incomplete").to_string();
    log.check_against(&seen(None, Some(entry(6, 0).log_id))).unwrap();
    assert!(complaint(&seen(None, Some(entry(7, 0).log_id))).contains("durable up to entry 7"));
    assert!(complaint(&seen(Some(Vote::new(3, 1)), None)).contains("vote"));
    log.set_mark(VOTE, &Vote::new(3, 1)).unwrap();
    log.check_against(&seen(Some(Vote::new(3, 1)), None)).unwrap();
    let taken = log.disk.get(Tree::Log, &key(5, 0)).unwrap();
    log.remove(&key(5, 0), &key(6, 0), &log.waits.begin()).unwrap();
    assert!(complaint(&WatermarkRecord::default()).contains("entry 5 is missing"));
    log.disk.write(Tree::Log, vec![(key(5, 0).to_vec(), taken)]).unwrap();
    log.check().unwrap();
    let other = log.disk.get(Tree::Log, &key(6, 0)).unwrap();
    log.disk.write(Tree::Log, vec![(key(5, 0).to_vec(), other)]).unwrap();
    assert!(complaint(&WatermarkRecord::default()).contains("checksum"));
}

/// openraft does not start if a power failure has lost the first entry. The check must report that as corruption.
#[test]
fn unpurged_log_must_start_at_entry_zero() {
    let folder = tempfile::tempdir().unwrap();
    let log = open(&folder);
    log.check().unwrap();
    log.write_entries((1..=2).map(|index| entry(index, 10))).unwrap();
    assert!(log.check().unwrap_err().to_string().contains("entry 0 is missing"));
    log.write_entries([entry(0, 10)]).unwrap();
    log.check().unwrap();
}

/// A disk whose syncs can be held back.
struct GatedDisk {
    disk: SledDisk,
    held: Mutex<Option<Vec<SyncCallback>>>,
}

impl GatedDisk {
    fn hold(&self) {
        *self.held.lock().unwrap() = Some(Vec::new());
    }

    fn release(&self) {
        self.held.lock().unwrap().take().into_iter().flatten().for_each(|done| self.disk.sync(done));
    }
}

impl Disk for GatedDisk {
    fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.disk.get(tree, key)
    }

    fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visitor<'_>) -> io::Result<()> {
        self.disk.scan(tree, start, end, visit)
    }

    fn last_key(&self, tree: Tree) -> io::Result<Option<Vec<u8>>> {
        self.disk.last_key(tree)
    }

    fn write(&self, tree: Tree, cells: Vec<Cell>) -> io::Result<()> {
        self.disk.write(tree, cells)
    }

    fn sync(&self, done: SyncCallback) {
        match self.held.lock().unwrap().as_mut() {
            Some(held) => held.push(done),
            None => self.disk.sync(done),
        }
    }
}

#[tokio::test]
async fn append_completes_and_counts_as_durable_only_after_the_sync() {
    let folder = tempfile::tempdir().unwrap();
    let disk = SledDisk::open(&folder.path().join("log"), true).unwrap().0;
    let slow = Arc::new(GatedDisk { disk, held: Mutex::default() });
    let mut log = LogStore::new(slow.clone(), None, 1);
    let (unsynced, soon) = (log.unsynced(), Duration::from_millis(20));
    // First as a follower, and then as the leader.
    for (index, leader) in [(1, 2), (2, 1)] {
        log.save_vote(&Vote::new_committed(index, leader)).await.unwrap();
        slow.hold();
        let mut append = pin!(log.blocking_append([entry(index, 1)]));
        assert!(tokio::time::timeout(soon, append.as_mut()).await.is_err());
        unsynced.wait_durable(index - 1).await.unwrap();
        assert!(tokio::time::timeout(soon, unsynced.wait_durable(index)).await.is_err());
        slow.release();
        append.await.unwrap();
        unsynced.wait_durable(index).await.unwrap();
    }
}

/// If only appends were tracked, a leader whose disk stalled during a purge would keep sending heartbeats but apply
/// nothing.
#[tokio::test]
async fn votes_purges_and_truncations_count_as_disk_waits() {
    let folder = tempfile::tempdir().unwrap();
    let disk = SledDisk::open(&folder.path().join("log"), true).unwrap().0;
    let slow = Arc::new(GatedDisk { disk, held: Mutex::default() });
    let mut log = LogStore::new(slow.clone(), None, 1);
    log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
    log.blocking_append([entry(1, 1), entry(2, 1), entry(3, 1)]).await.unwrap();
    log.unsynced().wait_durable(3).await.unwrap();
    let (waits, soon) = (log.waits(), Duration::from_millis(20));
    assert!(!waits.any(), "no operation is pending");
    for what in ["a purge", "a truncation", "a vote"] {
        slow.hold();
        {
            let mut cut = pin!(async {
                match what {
                    "a purge" => log.purge(entry(1, 0).log_id).await,
                    "a truncation" => log.truncate_after(Some(entry(2, 0).log_id)).await,
                    _ => log.save_vote(&Vote::new(2, 2)).await,
                }
            });
            assert!(tokio::time::timeout(soon, cut.as_mut()).await.is_err(), "{what}");
            assert!(waits.any(), "{what}");
            slow.release();
            cut.await.unwrap();
        }
        assert!(!waits.any(), "{what}");
    }
}
