//! The concurrency scenarios. Each call of a scenario function is one run, in the interleaving that the scheduler
//! picks.

use std::{
    io,
    ops::ControlFlow,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use shuttle::future::{block_on, spawn};

use crate::{
    ConsensusError,
    applied::AppliedIndex,
    barrier::ReadBarrier,
    critical_tasks::CriticalTasks,
    disk::{Disk, Tree},
    journal_over_sled::SledDisk,
    planted_deadlock,
    proposals::{LogPosition, ProposalBatcher},
    simulated_disk,
    threads::{mpsc, scheduling_point, thread},
    time::NEVER,
    types::Outcome,
    unsynced_appends::UnsyncedAppends,
};

/// A timeout that may expire at any scheduling point.
const SOON: Duration = Duration::ZERO;

/// A progress counter that the threads of a scenario share. Accessing it is not a scheduling point.
#[derive(Clone, Default)]
struct Progress(Arc<AtomicU64>);

impl Progress {
    fn set(&self, to: u64) {
        self.0.fetch_max(to, Ordering::SeqCst);
    }

    fn now(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }
}

/// A leader appends entries while its disk syncs them. Applying an entry must wait for its sync.
///
/// # Panics
/// If a waiter wakes too early or never.
pub fn a_leader_waits_for_its_disk() {
    let (unsynced, durable) = (UnsyncedAppends::default(), Progress::default());
    let (to_disk, appends) = mpsc::channel();
    let (of_disk, synced) = (unsynced.clone(), durable.clone());
    let disk = thread::spawn(move || {
        for first in appends.iter() {
            synced.set(first);
            of_disk.end(first, Ok(()));
        }
    });
    let waiting: Vec<_> = (1..=3)
        .map(|first| {
            unsynced.begin(first);
            to_disk.send(first).expect("the disk thread is running");
            let (unsynced, durable) = (unsynced.clone(), durable.clone());
            spawn(async move {
                unsynced.wait_durable(first).await.expect("the sync succeeds");
                assert!(durable.now() >= first, "{first} is applied before it is durable");
            })
        })
        .collect();
    drop(to_disk);
    for waits in waiting {
        block_on(waits).expect("no panic");
    }
    disk.join().expect("no panic");
}

/// A leader's sync fails while tasks wait for it.
///
/// # Panics
/// If a waiter blocks forever or does not receive the error.
pub fn sync_failure_reaches_waiters() {
    let unsynced = UnsyncedAppends::default();
    unsynced.begin(1);
    unsynced.begin(2);
    let waiting: Vec<_> = (1..=2)
        .map(|upto| {
            let unsynced = unsynced.clone();
            spawn(async move { unsynced.wait_durable(upto).await })
        })
        .collect();
    let disk = thread::spawn(move || unsynced.end(1, Err(&io::Error::other("no space"))));
    for waits in waiting {
        assert!(block_on(waits).expect("no panic").is_err());
    }
    disk.join().expect("no panic");
}

/// Like [`a_leader_waits_for_its_disk`], but with the deliberately faulty implementation.
///
/// # Panics
/// In the interleavings that deadlock. The test expects this.
pub fn leader_waits_with_planted_deadlock() {
    let unsynced = planted_deadlock::UnsyncedAppends::default();
    unsynced.begin(1);
    let disk = {
        let unsynced = unsynced.clone();
        thread::spawn(move || unsynced.end(1))
    };
    assert!(block_on(unsynced.wait_durable(1)));
    disk.join().expect("no panic");
}

/// A writer, a reader, the flusher and the checkpointer use the log's disk concurrently. After each sync, the scenario
/// checks what a power failure would leave.
///
/// # Panics
/// On a deadlock, or if a synced write is unreadable or would not survive a power failure.
pub fn concurrent_write_checkpoint_and_read() {
    const LAST: u8 = 7;
    const VOTE: &[u8] = b"vote";
    /// How often the writer yields after each entry. This lets a checkpoint finish if the scheduler favours the
    /// checkpoint thread.
    const TURNS: u32 = 12;
    let vote = |number: u8| (VOTE.to_vec(), Some(vec![number]));
    let simulated = simulated_disk::install();
    let (disk, flusher) = SledDisk::open(Path::new("log"), true).expect("a new disk opens");
    let (disk, synced) = (Arc::new(disk), Progress::default());
    let reader = {
        let (disk, synced) = (disk.clone(), synced.clone());
        thread::spawn(move || {
            for _ in 0..3 {
                let last_synced = synced.now();
                let last = disk.last_key(Tree::Log).expect("the read succeeds").map_or(0, |key| u64::from(key[0]));
                assert!(last >= last_synced, "entry {last_synced} is synced, but the log ends at {last}");
                let mut found = Vec::new();
                let mut visit = |key: &[u8], _: &[u8]| {
                    found.push(key[0]);
                    Ok(ControlFlow::Continue(()))
                };
                disk.scan(Tree::Log, &[2], &[LAST + 1], &mut visit).expect("the scan succeeds");
                assert!(found.iter().copied().eq(2..2 + found.len() as u8), "missing or duplicate entry: {found:?}");
                assert!(
                    found.last().copied().map_or(1, u64::from) >= last_synced.max(1),
                    "{last_synced} is missing: {found:?}"
                );
            }
        })
    };
    for entry in 1..=LAST {
        // Make the first journal file larger, so that the second file grows during its checkpoint.
        let bytes = if entry <= 2 { 64 } else { 1 };
        disk.write(Tree::Log, vec![(vec![entry], Some(vec![entry; bytes]))]).expect("the write succeeds");
        if entry == 3 {
            disk.write(Tree::Log, vec![(vec![1], None)]).expect("the removal succeeds");
        }
        disk.write(Tree::Marks, vec![vote(entry)]).expect("the write succeeds");
        let (sender, sync_result) = mpsc::channel();
        disk.sync(Box::new(move |result| sender.send(result).expect("the receiver is alive")));
        sync_result.recv().expect("the callback runs").expect("the sync succeeds");
        synced.set(entry.into());
        // Overwrite the synced vote with an unsynced one.
        disk.write(Tree::Marks, vec![vote(entry + 1)]).expect("the write succeeds");
        (0..TURNS).for_each(|_| scheduling_point());
        for left in simulated.lock().expect("no panic").after_power_failure() {
            let entries = left.keys().filter(|(tree, _)| *tree == Tree::Log).map(|(_, key)| key[0]);
            let first = if entry < 3 { 1 } else { 2 };
            assert!(entries.eq(first..=entry), "after a power failure at {entry}: {left:?}");
            let kept = left.get(&(Tree::Marks, VOTE.to_vec())).map_or(0, |vote| vote[0]);
            assert!(kept >= entry, "a power failure loses vote {entry}: {left:?}");
        }
    }
    reader.join().expect("no panic");
    drop(disk);
    flusher.join().expect("no panic");
}

/// Three tasks propose commands, and one of them may time out at any point. A fourth task pauses the batcher.
///
/// # Panics
/// On a deadlock, or if a command is written twice or is acknowledged without being written.
pub fn proposals_share_entries() {
    let (critical_tasks, entries) = (CriticalTasks::default(), Arc::new(std::sync::Mutex::new(Vec::<Bytes>::new())));
    let (written, in_flight) = (entries.clone(), Progress::default());
    let writing = in_flight.clone();
    let proposals = ProposalBatcher::start(critical_tasks.register("proposals"), move |commands: Vec<Bytes>| {
        let (written, writing) = (written.clone(), writing.clone());
        async move {
            writing.0.store(1, Ordering::SeqCst);
            crate::task::yield_now().await;
            let outcome = Outcome { revision: 1, result: Ok(autoradio_machine::Response::Done) };
            let outcomes = commands.iter().map(|_| outcome.clone()).collect();
            let mut written = written.lock().expect("no panic");
            written.extend(commands);
            writing.0.store(0, Ordering::SeqCst);
            Ok((LogPosition { index: written.len() as u64, term: 1 }, outcomes))
        }
    });
    let proposers: Vec<_> = [("a", NEVER), ("b", SOON), ("c", NEVER)]
        .map(|(command, limit)| {
            let proposals = proposals.clone();
            spawn(async move { (command, proposals.propose(command.into(), limit).await.is_ok()) })
        })
        .into();
    let holder = {
        let proposals = proposals.clone();
        spawn(async move {
            let _held = proposals.pause().await;
            crate::task::yield_now().await;
            assert_eq!(in_flight.now(), 0, "an entry is in flight during the pause");
        })
    };
    block_on(holder).expect("no panic");
    for proposer in proposers {
        let (command, acknowledged) = block_on(proposer).expect("no panic");
        let times = entries.lock().expect("no panic").iter().filter(|entry| **entry == command).count();
        assert!(
            times == 1 || (times == 0 && !acknowledged),
            "{command} was written {times} times; acknowledged: {acknowledged}"
        );
        assert!(acknowledged || command == "b");
    }
}

/// Readers share read-index rounds while the commit index advances.
///
/// # Panics
/// On a deadlock, or if a reader gets an index that is older than its request.
pub fn reads_share_rounds() {
    let (critical_tasks, committed) = (CriticalTasks::default(), Progress::default());
    let leader = committed.clone();
    let barrier = ReadBarrier::start(critical_tasks.register("reads"), move || {
        let leader = leader.clone();
        async move {
            let index = leader.now();
            crate::task::yield_now().await;
            Ok::<_, ConsensusError>(index)
        }
    });
    let readers: Vec<_> = (0..3)
        .map(|_| {
            let (barrier, committed) = (barrier.clone(), committed.clone());
            spawn(async move {
                crate::task::yield_now().await;
                let before = committed.now();
                let index = barrier.read_index(NEVER).await.expect("there is a majority");
                assert!(index >= before, "{index} was read after {before} was acknowledged");
            })
        })
        .collect();
    for index in 1..=3 {
        committed.set(index);
        scheduling_point();
    }
    for reader in readers {
        block_on(reader).expect("no panic");
    }
}

/// Tasks wait for entries to be applied, and the consensus stops before it reaches all of them.
///
/// # Panics
/// If a waiter wakes too early or never.
pub fn applied_index_wakes_waiters() {
    let applied = AppliedIndex::default();
    let waiting: Vec<_> = (1..=4)
        .map(|index| {
            let applied = applied.clone();
            spawn(async move { (index, applied.wait(index).await, applied.index()) })
        })
        .collect();
    let machine = thread::spawn(move || {
        applied.advance_to(1);
        applied.advance_to(3);
        applied.close();
    });
    for waits in waiting {
        let (index, is_applied, reached) = block_on(waits).expect("no panic");
        assert!(!is_applied || reached >= index, "{index} is not applied yet");
        assert!(is_applied || index > 1, "entry 1 was applied before the shutdown");
    }
    machine.join().expect("no panic");
}
