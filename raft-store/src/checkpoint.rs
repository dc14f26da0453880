//! The checkpoint thread. It copies journaled cells into the database, so that the journal's files can be reused.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use crate::{
    database::{Database, DatabaseSyncer},
    disk::{ProgressCallback, Tree},
    journal_over_sled::UNPOISONED,
    memtable::{Memtable, MemtableSnapshot, SharedCell},
    panics::catch_panic,
    threads::{
        Mutex,
        mpsc::{Receiver, Sender, TryRecvError, channel},
        thread::{self, JoinHandle},
    },
};

/// Bytes that a checkpoint writes between two syncs. sled reuses the disk space of old data as soon as it has flushed
/// the new data, but the new data is durable only after our fdatasync. Frequent syncs shorten the time in which a power
/// failure could lose both copies.
const SYNC_EVERY_BYTES: usize = 256 * 1024;
/// The minimum size charged for each cell in a batch, including removals. sled rewrites a page for each cell, and keeps
/// the old pages in memory until the whole batch is written. A batch of 5,000 cells takes 24 MiB, which the allocator
/// does not return to the system.
const CELL_BYTES_MIN: usize = 1024;

/// A report from the checkpoint thread.
enum Report {
    /// This many more bytes were written to the database.
    Part(usize),
    /// The checkpoint finished or failed.
    Done(io::Result<()>),
}

/// Handle to the checkpoint thread. Dropping it joins the thread.
pub(crate) struct Checkpointer {
    /// `None` only during `drop`.
    requests: Option<Sender<(u64, MemtableSnapshot)>>,
    reports: Receiver<Report>,
    busy: bool,
    /// Bytes written by the current checkpoint that `keep_pace` has not consumed yet.
    credit_bytes: usize,
    thread: Option<JoinHandle<()>>,
}

impl Checkpointer {
    /// Spawns the thread. It calls `on_progress` after each batch that it has written. If `wants_rebuild` is set when a
    /// checkpoint begins, it rebuilds the database afterwards.
    pub(crate) fn start(
        memtable: Arc<Mutex<Memtable>>,
        database: Database,
        mut sync: DatabaseSyncer,
        on_progress: ProgressCallback,
        wants_rebuild: Arc<AtomicBool>,
    ) -> io::Result<Self> {
        // Unbounded channels are safe: there is one checkpoint at a time, with one report per batch.
        let ((requests, receiver), (sender, reports)) = (channel::<(u64, MemtableSnapshot)>(), channel());
        let run = move || {
            while let Ok((upto, contents)) = receiver.recv() {
                let part = |bytes| {
                    on_progress();
                    // Sending fails only if the disk was dropped.
                    drop(sender.send(Report::Part(bytes)));
                };
                let rebuilds = wants_rebuild.swap(false, Ordering::AcqRel) && !database.is_rebuilt();
                let done = catch_panic(|| {
                    write_checkpoint(&memtable, &database, &mut sync, (upto, &contents), &part)?;
                    if rebuilds && let Err(error) = database.rebuild(&mut sync)? {
                        tracing::warn!(%error, "cannot rebuild the log's database; retrying");
                    }
                    Ok(())
                });
                if sender.send(Report::Done(done)).is_err() {
                    return;
                }
            }
        };
        let thread = thread::Builder::new().name("raft-carry".into()).spawn(run)?;
        Ok(Self { requests: Some(requests), reports, busy: false, credit_bytes: 0, thread: Some(thread) })
    }

    /// Whether no checkpoint is running.
    pub(crate) fn is_idle(&self) -> bool {
        !self.busy
    }

    /// Waits for the previous checkpoint, then starts a checkpoint of the journal frames up to `upto`.
    ///
    /// `contents` is the memtable as of frame `upto` or later. All of its cells must be durable in the journal.
    /// Otherwise an unsynced value could hide a synced value, which would then be lost when the journal file is reused.
    ///
    /// # Errors
    /// The error of the previous checkpoint.
    pub(crate) fn begin(&mut self, upto: u64, contents: MemtableSnapshot) -> io::Result<()> {
        self.keep_pace(usize::MAX)?;
        self.requests.as_ref().and_then(|requests| requests.send((upto, contents)).ok()).ok_or_else(thread_exited)?;
        (self.busy, self.credit_bytes) = (true, 0);
        Ok(())
    }

    /// Applies backpressure: waits until the checkpoint has written `bytes` more bytes or has finished.
    ///
    /// # Errors
    /// The checkpoint failed. The journal must not be overwritten after that.
    pub(crate) fn keep_pace(&mut self, bytes: usize) -> io::Result<()> {
        self.check()?;
        while self.busy && self.credit_bytes < bytes {
            let report = self.reports.recv().map_err(|_| thread_exited())?;
            self.handle_report(report)?;
        }
        self.credit_bytes = self.credit_bytes.saturating_sub(bytes);
        Ok(())
    }

    /// Returns an error if the checkpoint has failed. Does not block.
    pub(crate) fn check(&mut self) -> io::Result<()> {
        loop {
            match self.reports.try_recv() {
                Ok(report) => self.handle_report(report)?,
                Err(TryRecvError::Empty) => return Ok(()),
                Err(TryRecvError::Disconnected) => return Err(thread_exited()),
            }
        }
    }

    fn handle_report(&mut self, report: Report) -> io::Result<()> {
        match report {
            Report::Part(bytes) => {
                self.credit_bytes = self.credit_bytes.saturating_add(bytes);
                Ok(())
            }
            Report::Done(result) => {
                self.busy = false;
                result
            }
        }
    }
}

impl Drop for Checkpointer {
    fn drop(&mut self) {
        self.requests = None;
        if let Some(Err(_)) = self.thread.take().map(JoinHandle::join) {
            tracing::error!("the journal checkpoint thread panicked");
        }
    }
}

fn thread_exited() -> io::Error {
    io::Error::other("the journal checkpoint thread has exited")
}

fn write_checkpoint(
    memtable: &Mutex<Memtable>,
    database: &Database,
    sync: &mut DatabaseSyncer,
    (upto, contents): (u64, &MemtableSnapshot),
    part_done: &dyn Fn(usize),
) -> io::Result<()> {
    memtable.lock().expect(UNPOISONED).begin_checkpoint(&contents.log);
    for (tree, cells) in [(Tree::Log, &contents.log), (Tree::Marks, &contents.marks)] {
        for part in batches(cells) {
            database.write(tree, part)?;
            sync.run()?;
            part_done(part.iter().map(size).sum());
        }
    }
    // The checkpoint marker is written last and synced separately, so that it is never durable before its cells.
    database.set_checkpoint(upto)?;
    sync.run()?;
    part_done(0);
    memtable.lock().expect(UNPOISONED).evict_through(upto);
    Ok(())
}

/// The size that a cell counts as in a batch.
fn size((key, value): &SharedCell) -> usize {
    (key.len() + value.as_ref().map_or(0, bytes::Bytes::len)).max(CELL_BYTES_MIN)
}

/// Splits cells into batches of about [`SYNC_EVERY_BYTES`].
fn batches(cells: &[SharedCell]) -> impl Iterator<Item = &[SharedCell]> {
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
    fn batches_cover_all_cells_and_are_bounded() {
        let cell = |bytes: usize| (vec![1; 10], Some(vec![0; bytes].into()));
        let cells: Vec<SharedCell> = [10, SYNC_EVERY_BYTES * 2, 10, SYNC_EVERY_BYTES - 20, 10, 10].map(cell).into();
        let lengths: Vec<_> = batches(&cells).map(<[_]>::len).collect();
        assert_eq!(lengths, [2, 2, 2]);
        let removed: Vec<SharedCell> = (0..600_u64).map(|key| (key.to_be_bytes().into(), None)).collect();
        assert_eq!(batches(&removed).map(<[_]>::len).collect::<Vec<_>>(), [256, 256, 88]);
        assert!(batches(&[]).next().is_none());
    }
}
