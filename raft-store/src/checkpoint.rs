//! The thread that carries what the journal has into the database, so that the journal's files can be written again.

use std::{io, sync::Arc};

use crate::{
    database::{Database, Sync},
    disk::{Moved, Tree},
    journal_over_sled::UNPOISONED,
    memtable::{Carried, Memtable, Picture},
    panics::caught,
    threads::{
        Mutex,
        mpsc::{Receiver, Sender, TryRecvError, channel},
        thread::{self, JoinHandle},
    },
};

/// What is written at once. sled uses a place again when what was there is elsewhere too by its own account, which is
/// before our fdatasync: the less is between two of them, the less there can be of that.
const SYNC_EVERY_BYTES: usize = 256 * 1024;
/// What a cell counts at least, removed ones too: sled writes a page anew for each, and keeps the old ones in memory until all of a part
/// are written (24 MiB for 5,000 at once, which the allocator does not give back).
const CELL_BYTES_MIN: usize = 1024;

/// What is heard of it.
enum Word {
    /// So many bytes more are in the database.
    Part(usize),
    /// It is done, or failed.
    Done(io::Result<()>),
}

/// The way to the thread; it is waited for when this is dropped.
pub(crate) struct Checkpointer {
    /// `None` only while it is dropped.
    asked: Option<Sender<(u64, Picture)>>,
    words: Receiver<Word>,
    busy: bool,
    /// What was carried since it was begun, and nothing was written for yet.
    credit_bytes: usize,
    thread: Option<JoinHandle<()>>,
}

impl Checkpointer {
    /// `moved` is told of each part that is carried.
    pub(crate) fn start(
        recent: Arc<Mutex<Memtable>>,
        database: Database,
        mut sync: Sync,
        moved: Moved,
    ) -> io::Result<Self> {
        // One is asked for at a time, and has as many words as parts.
        let ((asked, receiver), (sender, words)) = (channel::<(u64, Picture)>(), channel());
        let run = move || {
            while let Ok((upto, picture)) = receiver.recv() {
                let part = |bytes| {
                    moved();
                    // Who asked is gone with the disk.
                    drop(sender.send(Word::Part(bytes)));
                };
                let done = caught(|| carry(&recent, &database, &mut sync, (upto, &picture), &part));
                if sender.send(Word::Done(done)).is_err() {
                    return;
                }
            }
        };
        let thread = thread::Builder::new().name("raft-carry".into()).spawn(run)?;
        Ok(Self { asked: Some(asked), words, busy: false, credit_bytes: 0, thread: Some(thread) })
    }

    /// Whether all is carried that was begun.
    pub(crate) fn is_idle(&self) -> bool {
        !self.busy
    }

    /// Begins to carry the frames up to `upto`: what was there when they had been written, or somewhat later. All of it must be
    /// durable in the journal: what is written over it meanwhile is not yet, and what it stands in the place of would be nowhere.
    /// One is carried at a time.
    ///
    /// # Errors
    /// Those of the one before, which is waited for.
    pub(crate) fn begin(&mut self, upto: u64, picture: Picture) -> io::Result<()> {
        self.keep_pace(usize::MAX)?;
        self.asked.as_ref().and_then(|asked| asked.send((upto, picture)).ok()).ok_or_else(gone)?;
        (self.busy, self.credit_bytes) = (true, 0);
        Ok(())
    }

    /// Waits until as many bytes more are carried, or all are.
    ///
    /// # Errors
    /// The system's and the database's; nothing may be written over the journal then.
    pub(crate) fn keep_pace(&mut self, bytes: usize) -> io::Result<()> {
        self.check()?;
        while self.busy && self.credit_bytes < bytes {
            let word = self.words.recv().map_err(|_| gone())?;
            self.hear(word)?;
        }
        self.credit_bytes = self.credit_bytes.saturating_sub(bytes);
        Ok(())
    }

    /// Fails where what was begun has failed meanwhile; does not wait.
    pub(crate) fn check(&mut self) -> io::Result<()> {
        loop {
            match self.words.try_recv() {
                Ok(word) => self.hear(word)?,
                Err(TryRecvError::Empty) => return Ok(()),
                Err(TryRecvError::Disconnected) => return Err(gone()),
            }
        }
    }

    fn hear(&mut self, word: Word) -> io::Result<()> {
        match word {
            Word::Part(bytes) => {
                self.credit_bytes = self.credit_bytes.saturating_add(bytes);
                Ok(())
            }
            Word::Done(result) => {
                self.busy = false;
                result
            }
        }
    }
}

impl Drop for Checkpointer {
    fn drop(&mut self) {
        self.asked = None;
        if let Some(Err(_)) = self.thread.take().map(JoinHandle::join) {
            tracing::error!("the thread that carries the journal into the database has panicked");
        }
    }
}

fn gone() -> io::Error {
    io::Error::other("the thread that carries the journal into the database has ended")
}

fn carry(
    recent: &Mutex<Memtable>,
    database: &Database,
    sync: &mut Sync,
    (upto, picture): (u64, &Picture),
    part_done: &dyn Fn(usize),
) -> io::Result<()> {
    recent.lock().expect(UNPOISONED).carry(&picture.log);
    for (tree, cells) in [(Tree::Log, &picture.log), (Tree::Marks, &picture.marks)] {
        for part in parts(cells) {
            database.write(tree, part)?;
            sync.run()?;
            part_done(part.iter().map(size).sum());
        }
    }
    // Last, and durable on its own: who finds it finds the cells.
    database.set_carried(upto)?;
    sync.run()?;
    part_done(0);
    recent.lock().expect(UNPOISONED).forget(upto);
    Ok(())
}

/// What a cell counts.
fn size((key, value): &Carried) -> usize {
    (key.len() + value.as_ref().map_or(0, bytes::Bytes::len)).max(CELL_BYTES_MIN)
}

/// Cells in parts of about [`SYNC_EVERY_BYTES`].
fn parts(cells: &[Carried]) -> impl Iterator<Item = &[Carried]> {
    let mut rest = cells;
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fit = rest.iter().take_while(|cell| {
            let before = bytes;
            bytes += size(cell);
            before < SYNC_EVERY_BYTES
        });
        let (part, after) = rest.split_at(fit.count());
        rest = after;
        (!part.is_empty()).then_some(part)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_all_and_none_is_much_too_large() {
        let cell = |bytes: usize| (vec![1; 10], Some(vec![0; bytes].into()));
        let cells: Vec<Carried> = [10, SYNC_EVERY_BYTES * 2, 10, SYNC_EVERY_BYTES - 20, 10, 10].map(cell).into();
        let lengths: Vec<_> = parts(&cells).map(<[_]>::len).collect();
        assert_eq!(lengths, [2, 2, 2]);
        let removed: Vec<Carried> = (0..600_u64).map(|key| (key.to_be_bytes().into(), None)).collect();
        assert_eq!(parts(&removed).map(<[_]>::len).collect::<Vec<_>>(), [256, 256, 88]);
        assert!(parts(&[]).next().is_none());
    }
}
