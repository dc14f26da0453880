//! What a disk has, in memory, and what a power failure would leave of it.
//!
//! All of one run's threads are one thread of the system's, so that its own lock is enough here: nobody else has a turn while
//! it is held.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use crate::{disk::Tree, memtable::Memtable};

type Cells = BTreeMap<(Tree, Vec<u8>), Vec<u8>>;

/// The database at one moment: its cells, and the last frame of the journal that it says to have.
#[derive(Clone, Debug, Default)]
pub(crate) struct Picture {
    pub(crate) cells: Cells,
    pub(crate) carried: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Platter {
    /// As it is read.
    pub(crate) now: Picture,
    /// As it was synced last.
    pub(crate) synced: Picture,
    /// The journal's files: frames with their numbers.
    pub(crate) files: [Vec<(u64, Vec<u8>)>; 2],
}

thread_local! {
    static PLATTER: RefCell<Arc<Mutex<Platter>>> = RefCell::default();
}

/// Puts an empty one in, for the run that begins.
pub(crate) fn put_in() -> Arc<Mutex<Platter>> {
    PLATTER.with_borrow_mut(|platter| {
        *platter = Arc::default();
        platter.clone()
    })
}

/// The one that is in.
pub(crate) fn find() -> Arc<Mutex<Platter>> {
    PLATTER.with_borrow(Arc::clone)
}

impl Platter {
    /// What a start after a power failure finds: of what was written and not synced all is there, or nothing.
    pub(crate) fn left(&self) -> [Cells; 2] {
        [&self.synced, &self.now].map(|database| {
            let mut frames: Vec<_> = self.files.iter().flatten().filter(|(n, _)| *n > database.carried).collect();
            frames.sort_unstable_by_key(|(number, _)| *number);
            let mut cells = database.cells.clone();
            for (needed, (number, body)) in (database.carried + 1..).zip(frames) {
                assert_eq!(*number, needed, "a frame is gone that the database does not have");
                let mut recent = Memtable::after(0, None);
                recent.replay(*number, body).expect("it was written whole");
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
