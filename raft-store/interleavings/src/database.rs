//! An in-memory replacement for the store's `database` module.

use std::{
    io,
    ops::Bound,
    path::Path,
    sync::{Arc, Mutex},
};

use crate::{
    StoreError,
    disk::{Tree, Visit},
    memtable::Carried,
    simulated_disk::{self, Platter},
    threads::turn,
};

#[derive(Clone)]
pub(crate) struct Database(Arc<Mutex<Platter>>);

pub(crate) struct Sync(Arc<Mutex<Platter>>);

impl Sync {
    pub(crate) fn run(&mut self) -> io::Result<()> {
        turn();
        let mut platter = self.0.lock().expect("no panic");
        platter.synced = platter.now.clone();
        drop(platter);
        turn();
        Ok(())
    }
}

impl Database {
    pub(crate) fn open(_: &Path, _new: bool) -> Result<(Self, Sync), StoreError> {
        Ok((Self(simulated_disk::find()), Sync(simulated_disk::find())))
    }

    pub(crate) fn journal(&self) -> io::Result<(u64, u64)> {
        Ok((1, self.0.lock().expect("no panic").now.carried))
    }

    pub(crate) fn set_carried(&self, upto: u64) -> io::Result<()> {
        turn();
        self.0.lock().expect("no panic").now.carried = upto;
        Ok(())
    }

    pub(crate) fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        turn();
        Ok(self.0.lock().expect("no panic").now.cells.get(&(tree, key.to_vec())).cloned())
    }

    pub(crate) fn scan_keys(
        &self,
        tree: Tree,
        start: &[u8],
        end: &[u8],
        visit: &mut dyn FnMut(&[u8]),
    ) -> io::Result<()> {
        self.scan(tree, start, end, &mut |key, _| {
            visit(key);
            Ok(std::ops::ControlFlow::Continue(()))
        })
    }

    /// Yields before each cell, so that other threads can write during the scan.
    pub(crate) fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> io::Result<()> {
        let mut from = Bound::Included((tree, start.to_vec()));
        loop {
            turn();
            let found = {
                let platter = self.0.lock().expect("no panic");
                let mut rest = platter.now.cells.range((from, Bound::Unbounded));
                rest.next().map(|(key, value)| (key.clone(), value.clone()))
            };
            let Some((key, value)) = found.filter(|(key, _)| key.0 == tree && key.1.as_slice() < end) else {
                return Ok(());
            };
            if visit(&key.1, &value)?.is_break() {
                return Ok(());
            }
            from = Bound::Excluded(key);
        }
    }

    pub(crate) fn last_key(&self, tree: Tree, stands: impl Fn(&[u8]) -> bool) -> io::Result<Option<Vec<u8>>> {
        turn();
        let platter = self.0.lock().expect("no panic");
        let mut keys = platter.now.cells.keys().rev().filter(|(of, key)| *of == tree && stands(key));
        Ok(keys.next().map(|(_, key)| key.clone()))
    }

    pub(crate) fn write(&self, tree: Tree, cells: &[Carried]) -> io::Result<()> {
        turn();
        let mut platter = self.0.lock().expect("no panic");
        for (key, value) in cells {
            match value {
                Some(value) => platter.now.cells.insert((tree, key.clone()), value.to_vec()),
                None => platter.now.cells.remove(&(tree, key.clone())),
            };
        }
        Ok(())
    }
}

//~ Sync>DatabaseSyncer set_carried>set_checkpoint stands>is_live platter>disk
