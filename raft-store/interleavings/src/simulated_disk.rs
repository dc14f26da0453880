//! An in-memory disk that can compute what a power failure would leave.
//!
//! shuttle runs all threads of a scenario on one OS thread. A std mutex is therefore enough here, because no scheduling
//! point occurs while it is held.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use crate::{disk::Tree, memtable::Memtable};

type Cells = BTreeMap<(Tree, Vec<u8>), Vec<u8>>;

/// The database at one point in time: its cells, and the last journal frame that it has checkpointed.
#[derive(Clone, Debug, Default)]
pub(crate) struct DatabaseState {
    pub(crate) cells: Cells,
    pub(crate) checkpoint: u64,
}

#[derive(Debug, Default)]
pub(crate) struct SimulatedDisk {
    /// The state that reads see.
    pub(crate) now: DatabaseState,
    /// The state as of the last sync.
    pub(crate) synced: DatabaseState,
    /// The two journal files, as lists of numbered frames.
    pub(crate) files: [Vec<(u64, Vec<u8>)>; 2],
}

thread_local! {
    static DISK: RefCell<Arc<Mutex<SimulatedDisk>>> = RefCell::default();
}

/// Installs an empty disk for a new run.
pub(crate) fn install() -> Arc<Mutex<SimulatedDisk>> {
    DISK.with_borrow_mut(|disk| {
        *disk = Arc::default();
        disk.clone()
    })
}

/// The disk of the current run.
pub(crate) fn current() -> Arc<Mutex<SimulatedDisk>> {
    DISK.with_borrow(Arc::clone)
}

impl SimulatedDisk {
    /// The two states that recovery could produce after a power failure: with none and with all of the unsynced
    /// database writes.
    pub(crate) fn after_power_failure(&self) -> [Cells; 2] {
        [&self.synced, &self.now].map(|database| {
            let mut frames: Vec<_> = self.files.iter().flatten().filter(|(n, _)| *n > database.checkpoint).collect();
            frames.sort_unstable_by_key(|(number, _)| *number);
            let mut cells = database.cells.clone();
            for (needed, (number, body)) in (database.checkpoint + 1..).zip(frames) {
                assert_eq!(*number, needed, "a frame was overwritten before its checkpoint");
                let mut memtable = Memtable::new(0, None);
                memtable.replay(*number, body).expect("the frame is valid");
                let written = memtable.snapshot();
                for (tree, of_tree) in [(Tree::Log, written.log), (Tree::Marks, written.marks)] {
                    for (key, value) in of_tree {
                        match value {
                            Some(value) => cells.insert((tree, key), value.to_vec()),
                            None => cells.remove(&(tree, key)),
                        };
                    }
                }
            }
            cells
        })
    }
}
