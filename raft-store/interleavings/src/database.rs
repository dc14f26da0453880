//! An in-memory replacement for the store's `database` module.

use std::{
    io,
    ops::Bound,
    path::Path,
    sync::{Arc, Mutex},
};

use crate::{
    StoreError,
    disk::{Tree, Visitor},
    memtable::SharedCell,
    simulated_disk::{self, SimulatedDisk},
    threads::scheduling_point,
};

#[derive(Clone)]
pub(crate) struct Database(Arc<Mutex<SimulatedDisk>>);

pub(crate) struct DatabaseSyncer(Arc<Mutex<SimulatedDisk>>);

impl DatabaseSyncer {
    pub(crate) fn run(&mut self) -> io::Result<()> {
        scheduling_point();
        let mut disk = self.0.lock().expect("no panic");
        disk.synced = disk.now.clone();
        drop(disk);
        scheduling_point();
        Ok(())
    }
}

impl Database {
    pub(crate) fn open(_: &Path, _new: bool) -> Result<(Self, DatabaseSyncer), StoreError> {
        Ok((Self(simulated_disk::current()), DatabaseSyncer(simulated_disk::current())))
    }

    /// Memory keeps no removed values, so there is never anything to rebuild.
    pub(crate) fn is_rebuilt(&self) -> bool {
        self.0.lock().is_ok()
    }

    pub(crate) fn rebuild(&self, sync: &mut DatabaseSyncer) -> io::Result<io::Result<()>> {
        sync.0 = self.0.clone();
        Ok(sync.run())
    }

    pub(crate) fn journal(&self) -> io::Result<(u64, u64)> {
        Ok((1, self.0.lock().expect("no panic").now.checkpoint))
    }

    pub(crate) fn set_checkpoint(&self, upto: u64) -> io::Result<()> {
        scheduling_point();
        self.0.lock().expect("no panic").now.checkpoint = upto;
        Ok(())
    }

    pub(crate) fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        scheduling_point();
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
    pub(crate) fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visitor<'_>) -> io::Result<()> {
        let mut from = Bound::Included((tree, start.to_vec()));
        loop {
            scheduling_point();
            let found = {
                let disk = self.0.lock().expect("no panic");
                let mut rest = disk.now.cells.range((from, Bound::Unbounded));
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

    pub(crate) fn last_key(&self, tree: Tree, is_live: impl Fn(&[u8]) -> bool) -> io::Result<Option<Vec<u8>>> {
        scheduling_point();
        let disk = self.0.lock().expect("no panic");
        let mut keys = disk.now.cells.keys().rev().filter(|(of, key)| *of == tree && is_live(key));
        Ok(keys.next().map(|(_, key)| key.clone()))
    }

    pub(crate) fn write(&self, tree: Tree, cells: &[SharedCell]) -> io::Result<()> {
        scheduling_point();
        let mut disk = self.0.lock().expect("no panic");
        for (key, value) in cells {
            match value {
                Some(value) => disk.now.cells.insert((tree, key.clone()), value.to_vec()),
                None => disk.now.cells.remove(&(tree, key.clone())),
            };
        }
        Ok(())
    }
}
