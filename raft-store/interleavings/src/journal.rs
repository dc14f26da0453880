//! An in-memory replacement for the store's `journal` module. Each file holds only two frames, so rotation is frequent.

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex},
};

use crate::{
    simulated_disk::{self, SimulatedDisk},
    threads::scheduling_point,
};

const FRAMES_MAX: usize = 2;

pub(crate) struct Frame {
    pub(crate) number: u64,
    pub(crate) body: Vec<u8>,
}

pub(crate) struct Recovery {
    pub(crate) frames: Vec<Frame>,
    pub(crate) last: u64,
    pub(crate) other: u64,
}

pub(crate) struct Journal {
    disk: Arc<Mutex<SimulatedDisk>>,
    active: usize,
    frames: usize,
}

impl Journal {
    /// Always opens an empty journal.
    pub(crate) fn open(_: &Path, _id: u64, _carried: u64) -> io::Result<(Self, Recovery)> {
        let journal = Self { disk: simulated_disk::current(), active: 0, frames: 0 };
        Ok((journal, Recovery { frames: Vec::new(), last: 0, other: 0 }))
    }

    pub(crate) fn has_room(&self, _: &[u8]) -> bool {
        self.frames < FRAMES_MAX
    }

    pub(crate) fn rotate(&mut self) {
        (self.active, self.frames) = (1 - self.active, 0);
    }

    pub(crate) fn erase_other(&mut self) -> io::Result<()> {
        scheduling_point();
        self.disk.lock().expect("no panic").files[1 - self.active].clear();
        Ok(())
    }

    pub(crate) fn append(&mut self, number: u64, body: &[u8]) -> io::Result<()> {
        scheduling_point();
        let mut disk = self.disk.lock().expect("no panic");
        let file = &mut disk.files[self.active];
        // Overwrite the file's previous contents.
        file.truncate(self.frames);
        file.push((number, body.to_vec()));
        self.frames += 1;
        drop(disk);
        scheduling_point();
        Ok(())
    }
}
