//! An in-memory replacement for the store's `journal` module. Each file holds only two frames, so rotation is frequent.

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex},
};

use crate::{
    simulated_disk::{self, Platter},
    threads::turn,
};

const FRAMES_MAX: usize = 2;

pub(crate) struct Frame {
    pub(crate) number: u64,
    pub(crate) body: Vec<u8>,
}

pub(crate) struct Found {
    pub(crate) frames: Vec<Frame>,
    pub(crate) last: u64,
    pub(crate) other: u64,
}

pub(crate) struct Journal {
    platter: Arc<Mutex<Platter>>,
    turn: usize,
    frames: usize,
}

impl Journal {
    /// Always opens an empty journal.
    pub(crate) fn open(_: &Path, _id: u64, _carried: u64) -> io::Result<(Self, Found)> {
        let journal = Self { platter: simulated_disk::find(), turn: 0, frames: 0 };
        Ok((journal, Found { frames: Vec::new(), last: 0, other: 0 }))
    }

    pub(crate) fn has_room(&self, _: &[u8]) -> bool {
        self.frames < FRAMES_MAX
    }

    pub(crate) fn turn(&mut self) {
        (self.turn, self.frames) = (1 - self.turn, 0);
    }

    pub(crate) fn erase_other(&mut self) -> io::Result<()> {
        turn();
        self.platter.lock().expect("no panic").files[1 - self.turn].clear();
        Ok(())
    }

    pub(crate) fn append(&mut self, number: u64, body: &[u8]) -> io::Result<()> {
        turn();
        let mut platter = self.platter.lock().expect("no panic");
        let file = &mut platter.files[self.turn];
        // Overwrite the file's previous contents.
        file.truncate(self.frames);
        file.push((number, body.to_vec()));
        self.frames += 1;
        drop(platter);
        turn();
        Ok(())
    }
}

//~ Found>Recovery turn#1>active turn#3>rotate platter>disk
