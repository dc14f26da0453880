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
pub(crate) struct Picture {
    pub(crate) cells: Cells,
    pub(crate) carried: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Platter {
    /// The state that reads see.
    pub(crate) now: Picture,
    /// The state as of the last sync.
    pub(crate) synced: Picture,
    /// The two journal files, as lists of numbered frames.
    pub(crate) files: [Vec<(u64, Vec<u8>)>; 2],
}

thread_local! {
    static PLATTER: RefCell<Arc<Mutex<Platter>>> = RefCell::default();
}

/// Installs an empty disk for a new run.
pub(crate) fn put_in() -> Arc<Mutex<Platter>> {
    PLATTER.with_borrow_mut(|platter| {
        *platter = Arc::default();
        platter.clone()
    })
}

/// The disk of the current run.
pub(crate) fn find() -> Arc<Mutex<Platter>> {
    PLATTER.with_borrow(Arc::clone)
}

impl Platter {
    /// The two states that recovery could produce after a power failure: with none and with all of the unsynced
    /// database writes.
    pub(crate) fn left(&self) -> [Cells; 2] {
        [&self.synced, &self.now].map(|database| {
            let mut frames: Vec<_> = self.files.iter().flatten().filter(|(n, _)| *n > database.carried).collect();
            frames.sort_unstable_by_key(|(number, _)| *number);
            let mut cells = database.cells.clone();
            for (needed, (number, body)) in (database.carried + 1..).zip(frames) {
                assert_eq!(*number, needed, "a frame was overwritten before its checkpoint");
                let mut recent = Memtable::after(0, None);
                recent.replay(*number, body).expect("the frame is valid");
                let written = recent.picture();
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

//~ Picture>DatabaseState Platter>SimulatedDisk PLATTER>DISK platter>disk put_in>install find>current left>after_power_failure carried>checkpoint recent>memtable
