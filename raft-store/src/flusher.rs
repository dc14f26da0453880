//! Group commit. One thread makes all writes since its last sync durable with one write and one fdatasync, and only
//! then notifies the waiters.

use std::io;

use crate::{
    disk::SyncCallback,
    panics::catch_panic,
    threads::{
        mpsc::{Receiver, SyncSender, sync_channel},
        thread::{self, JoinHandle},
    },
};

/// The queue length for sync requests. The log has far fewer appends in flight.
const WAITERS_MAX: usize = 1_024;

/// A function that makes all earlier writes durable.
pub(crate) type SyncFn = Box<dyn FnMut() -> io::Result<()> + Send>;

/// Handle to the flusher thread. The thread exits when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Flusher {
    waiters: SyncSender<SyncCallback>,
}

impl Flusher {
    pub(crate) fn start(sync: SyncFn) -> io::Result<(Self, JoinHandle<()>)> {
        let (waiters, receiver) = sync_channel(WAITERS_MAX);
        let thread = thread::Builder::new().name("raft-flush".into()).spawn(move || run(&receiver, sync))?;
        Ok((Self { waiters }, thread))
    }

    /// Calls `done` when all earlier writes are durable.
    pub(crate) fn wait(&self, done: SyncCallback) {
        if let Err(lost) = self.waiters.send(done) {
            (lost.0)(Err(thread_exited()));
        }
    }
}

fn thread_exited() -> io::Error {
    io::Error::other("the thread that syncs the log has exited")
}

fn run(receiver: &Receiver<SyncCallback>, mut sync: SyncFn) {
    // After a failed fsync, the kernel marks the unwritten pages as clean and the next fsync succeeds. So every later
    // sync must fail too, until the log is reopened.
    let mut failed: Option<io::Error> = None;
    while let Ok(first) = receiver.recv() {
        // Every queued waiter has already done its write, so one sync covers them all.
        let waiters: Vec<_> = std::iter::once(first).chain(receiver.try_iter()).collect();
        if failed.is_none()
            && let Err(error) = catch_panic(&mut sync)
        {
            tracing::error!(%error, "failed to sync the log to disk");
            failed = Some(error);
        }
        for waiter in waiters {
            let result = failed.as_ref().map_or(Ok(()), |e| Err(io::Error::new(e.kind(), e.to_string())));
            if let Err(error) = catch_panic(|| {
                waiter(result);
                Ok(())
            }) {
                failed = Some(error);
            }
        }
    }
    // No task waits for the remaining writes, but syncing them speeds up the next start.
    if failed.is_none()
        && let Err(error) = catch_panic(&mut sync)
    {
        tracing::warn!(%error, "failed to sync the log at shutdown");
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    /// A flusher whose syncs return the scripted results in order, and then succeed. Also returns the sync counter.
    fn disk(mut script: Vec<io::Result<()>>) -> (Flusher, Arc<Mutex<u32>>) {
        let syncs = Arc::new(Mutex::new(0));
        let count = syncs.clone();
        script.reverse();
        let sync = move || {
            *count.lock().unwrap() += 1;
            script.pop().unwrap_or(Ok(()))
        };
        (Flusher::start(Box::new(sync)).unwrap().0, syncs)
    }

    fn wait(flusher: &Flusher) -> io::Result<()> {
        let (sender, receiver) = sync_channel(1);
        flusher.wait(Box::new(move |result| sender.send(result).expect("the receiver is alive")));
        receiver.recv().expect("the callback runs")
    }

    /// If the panic ended the thread, a leader would wait for its disk forever.
    #[test]
    fn panic_in_sync_is_an_error() {
        let (flusher, _thread) = Flusher::start(Box::new(|| panic!("sled gave up"))).unwrap();
        assert!(wait(&flusher).unwrap_err().to_string().contains("sled gave up"));
        assert!(wait(&flusher).is_err(), "the thread keeps responding");
    }

    #[test]
    fn sync_failure_is_permanent() {
        let (flusher, syncs) = disk(vec![Ok(()), Err(io::Error::other("no space"))]);
        assert!(wait(&flusher).is_ok());
        assert!(wait(&flusher).is_err());
        assert!(wait(&flusher).unwrap_err().to_string().contains("no space"));
        assert_eq!(*syncs.lock().unwrap(), 2);
    }
}
