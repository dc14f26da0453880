//! What is tried in all orders. Each is one run.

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
    applied::Applied,
    barrier::Barrier,
    critical_tasks::CriticalTasks,
    disk::{Disk, Tree},
    journal_over_sled::SledDisk,
    planted_deadlock,
    proposals::{Place, Proposals},
    simulated_disk,
    threads::{mpsc, thread, turn},
    time::NEVER,
    types::Outcome,
    unsynced_appends::UnsyncedAppends,
};

/// A limit that may be over at any moment.
const SOON: Duration = Duration::ZERO;

/// How far somebody has come: told to all runs of one scenario, and no point at which others have their turn.
#[derive(Clone, Default)]
struct Reached(Arc<AtomicU64>);

impl Reached {
    fn set(&self, to: u64) {
        self.0.fetch_max(to, Ordering::SeqCst);
    }

    fn now(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }
}

/// A leader appends, its disk syncs, and what is committed waits for the disk.
///
/// # Panics
/// Somebody is told too early, or never.
pub fn a_leader_waits_for_its_disk() {
    let (unsynced, durable) = (UnsyncedAppends::default(), Reached::default());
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
            to_disk.send(first).expect("the disk runs");
            let (unsynced, durable) = (unsynced.clone(), durable.clone());
            spawn(async move {
                unsynced.settled(first).await.expect("the disk is well");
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

/// The same with a disk that fails.
///
/// # Panics
/// Somebody waits for ever, or is told that all is well.
pub fn a_leader_whose_disk_fails_hears_of_it() {
    let unsynced = UnsyncedAppends::default();
    unsynced.begin(1);
    unsynced.begin(2);
    let waiting: Vec<_> = (1..=2)
        .map(|upto| {
            let unsynced = unsynced.clone();
            spawn(async move { unsynced.settled(upto).await })
        })
        .collect();
    let disk = thread::spawn(move || unsynced.end(1, Err(io::Error::other("no space"))));
    for waits in waiting {
        assert!(block_on(waits).expect("no panic").is_err());
    }
    disk.join().expect("no panic");
}

/// [`a_leader_waits_for_its_disk`] with the code that froze.
///
/// # Panics
/// In some orders: that is what is to be shown.
pub fn a_leader_waits_for_its_disk_as_before() {
    let unsynced = planted_deadlock::UnsyncedAppends::default();
    unsynced.begin(1);
    let disk = {
        let unsynced = unsynced.clone();
        thread::spawn(move || unsynced.end(1))
    };
    assert!(block_on(unsynced.settled(1)));
    disk.join().expect("no panic");
}

/// The log's disk: one writes and removes, another reads, the flusher syncs, the carrier carries, and power may fail at any
/// moment.
///
/// # Panics
/// Something that was acknowledged is not found, or would not be after a power failure; somebody waits for ever.
pub fn the_log_is_written_carried_and_read() {
    const LAST: u8 = 7;
    const VOTE: &[u8] = b"vote";
    /// Enough for the carrier to come to its end, where it is its turn.
    const TURNS: u32 = 12;
    let vote = |number: u8| (VOTE.to_vec(), Some(vec![number]));
    let platter = simulated_disk::put_in();
    let (disk, flusher) = SledDisk::open(Path::new("log"), true).expect("it is new");
    let (disk, synced) = (Arc::new(disk), Reached::default());
    let reader = {
        let (disk, synced) = (disk.clone(), synced.clone());
        thread::spawn(move || {
            for _ in 0..3 {
                let sure = synced.now();
                let last = disk.last_key(Tree::Log).expect("it is read").map_or(0, |key| u64::from(key[0]));
                assert!(last >= sure, "entry {sure} is the last, not {last}");
                let mut found = Vec::new();
                let mut visit = |key: &[u8], _: &[u8]| {
                    found.push(key[0]);
                    Ok(ControlFlow::Continue(()))
                };
                disk.scan(Tree::Log, &[2], &[LAST + 1], &mut visit).expect("it is read");
                assert!(found.iter().copied().eq(2..2 + found.len() as u8), "a gap, or a doubled entry: {found:?}");
                assert!(found.last().copied().map_or(1, u64::from) >= sure.max(1), "{sure} is missing: {found:?}");
            }
        })
    };
    for entry in 1..=LAST {
        // The first file has more than the others: while it is carried the next one grows.
        let bytes = if entry <= 2 { 64 } else { 1 };
        disk.write(Tree::Log, vec![(vec![entry], Some(vec![entry; bytes]))]).expect("it is written");
        if entry == 3 {
            disk.write(Tree::Log, vec![(vec![1], None)]).expect("it is removed");
        }
        disk.write(Tree::Marks, vec![vote(entry)]).expect("it is written");
        let (sender, told) = mpsc::channel();
        disk.sync(Box::new(move |result| sender.send(result).expect("it is waited for")));
        told.recv().expect("it is told").expect("the disk is well");
        synced.set(entry.into());
        // One that nobody was told of yet stands in the place of the one that was given.
        disk.write(Tree::Marks, vec![vote(entry + 1)]).expect("it is written");
        (0..TURNS).for_each(|_| turn());
        for left in platter.lock().expect("no panic").left() {
            let entries = left.keys().filter(|(tree, _)| *tree == Tree::Log).map(|(_, key)| key[0]);
            let first = if entry < 3 { 1 } else { 2 };
            assert!(entries.eq(first..=entry), "after a power failure at {entry}: {left:?}");
            let kept = left.get(&(Tree::Marks, VOTE.to_vec())).map_or(0, |vote| vote[0]);
            assert!(kept >= entry, "after a power failure vote {entry} is forgotten: {left:?}");
        }
    }
    reader.join().expect("no panic");
    drop(disk);
    flusher.join().expect("no panic");
}

/// Some propose, one gives up at any moment, and one wants no entry to be on its way.
///
/// # Panics
/// A proposal is carried out twice, or not at all though its proposer was told so; somebody waits for ever.
pub fn proposals_share_entries() {
    let (vitals, entries) = (CriticalTasks::default(), Arc::new(std::sync::Mutex::new(Vec::<Bytes>::new())));
    let (written, under_way) = (entries.clone(), Reached::default());
    let writing = under_way.clone();
    let proposals = Proposals::start(vitals.hold("proposals"), move |commands: Vec<Bytes>| {
        let (written, writing) = (written.clone(), writing.clone());
        async move {
            writing.0.store(1, Ordering::SeqCst);
            crate::task::yield_now().await;
            let outcome = Outcome { revision: 1, result: Ok(autoradio_machine::Response::Done) };
            let outcomes = commands.iter().map(|_| outcome.clone()).collect();
            let mut written = written.lock().expect("no panic");
            written.extend(commands);
            writing.0.store(0, Ordering::SeqCst);
            Ok((Place { index: written.len() as u64, term: 1 }, outcomes))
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
            let _held = proposals.hold().await;
            crate::task::yield_now().await;
            assert_eq!(under_way.now(), 0, "an entry is on its way");
        })
    };
    block_on(holder).expect("no panic");
    for proposer in proposers {
        let (command, told) = block_on(proposer).expect("no panic");
        let times = entries.lock().expect("no panic").iter().filter(|entry| **entry == command).count();
        assert!(times == 1 || (times == 0 && !told), "{command} is there {times} times, and told: {told}");
        assert!(told || command == "b");
    }
}

/// Readers share rounds while somebody writes.
///
/// # Panics
/// Somebody may read from before he asked; somebody waits for ever.
pub fn reads_share_rounds() {
    let (vitals, committed) = (CriticalTasks::default(), Reached::default());
    let leader = committed.clone();
    let barrier = Barrier::start(vitals.hold("reads"), move || {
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
                let index = barrier.pass(NEVER).await.expect("there is a majority");
                assert!(index >= before, "{index} was read after {before} was acknowledged");
            })
        })
        .collect();
    for index in 1..=3 {
        committed.set(index);
        turn();
    }
    for reader in readers {
        block_on(reader).expect("no panic");
    }
}

/// Some wait until entries are applied, and the consensus ends in between.
///
/// # Panics
/// Somebody is told too early, or never.
pub fn who_waits_for_an_entry_is_told() {
    let applied = Applied::default();
    let waiting: Vec<_> = (1..=4)
        .map(|index| {
            let applied = applied.clone();
            spawn(async move { (index, applied.wait(index).await, applied.index()) })
        })
        .collect();
    let machine = thread::spawn(move || {
        applied.reached(1);
        applied.reached(3);
        applied.close();
    });
    for waits in waiting {
        let (index, told, reached) = block_on(waits).expect("no panic");
        assert!(!told || reached >= index, "{index} is not applied yet");
        assert!(told || index > 1, "the first was applied long before the end");
    }
    machine.join().expect("no panic");
}
