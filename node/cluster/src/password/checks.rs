//! Two dedicated threads that run the slow password hashes, each with its own reusable buffer.
//!
//! The allocator keeps freed memory per thread. On a shared thread pool, forty wrong passwords permanently cost half a
//! gigabyte.

use std::{
    net::IpAddr,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Condvar, LazyLock, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use argon2::Block as Memory;
use autoradio_runtime::connection_limits::Block;
use tokio::{sync::oneshot, time::timeout};

use super::{cache::Known, phc_format::Form, queue::Line};

/// Each check takes 19 MiB and about 20 ms of CPU time. The thread count also limits how fast passwords can be guessed.
const THREADS: usize = 2;
/// How long a caller waits for a queued check before it gets [`Busy`].
const TURN_LIMIT: Duration = Duration::from_secs(10);
/// Length of the cache's HMAC key.
const KEY_BYTES: usize = 32;

/// The queue of password checks is full, or the check timed out in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many passwords are being checked now; try again in a moment")]
pub struct Busy;

type Job = Box<dyn FnOnce(&mut Vec<Memory>) + Send>;

static CHECKS: LazyLock<Checks> = LazyLock::new(Checks::new);

struct Checks {
    line: Mutex<Waiting>,
    job: Condvar,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Waiting {
    line: Line<Job>,
    threads: usize,
}

impl Checks {
    fn new() -> Self {
        let mut key = [0; KEY_BYTES];
        if let Err(error) = getrandom::fill(&mut key) {
            // The all-zero key still works, and the HMACs stay in this process's memory. They only become comparable
            // with those of another process.
            tracing::warn!(%error, "cannot generate a random key for the password cache");
        }
        Self { line: Mutex::default(), job: Condvar::new(), known: Mutex::new(Known::new(&key)) }
    }

    fn line(&self) -> MutexGuard<'_, Waiting> {
        self.line.lock().expect("the queue lock is not poisoned")
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("the cache lock is not poisoned")
    }

    /// Queues a job. Returns false if the queue is full.
    fn submit(&'static self, network: Option<Block>, known: bool, job: Job) -> bool {
        let mut waiting = self.line();
        if !waiting.line.push(network, known, job) {
            return false;
        }
        if waiting.threads < THREADS {
            match std::thread::Builder::new().name("passwords".into()).spawn(|| self.work()) {
                Ok(_works_on) => waiting.threads += 1,
                Err(error) => tracing::error!(%error, "cannot start a thread for password checks"),
            }
        }
        drop(waiting);
        self.job.notify_one();
        true
    }

    /// Runs jobs until the process exits.
    fn work(&self) {
        let mut memory = Vec::new();
        loop {
            let waiting = self.job.wait_while(self.line(), |waiting| waiting.line.is_empty());
            let job = waiting.expect("the queue lock is not poisoned").line.next();
            // Catch panics, because losing a thread would slow down every login.
            if let Some(job) = job
                && catch_unwind(AssertUnwindSafe(|| job(&mut memory))).is_err()
            {
                tracing::error!("a password check panicked");
            }
        }
    }
}

/// Runs `work` on a hashing thread with that thread's buffer. Jobs from a `known` network have priority.
pub(super) async fn in_turn<T: Send + 'static>(
    network: Option<Block>,
    known: bool,
    work: impl FnOnce(&mut Vec<Memory>) -> T + Send + 'static,
) -> Result<T, Busy> {
    let (answer, answered) = oneshot::channel();
    let job = move |memory: &mut Vec<Memory>| {
        // Skip the work if the caller has stopped waiting.
        if !answer.is_closed() {
            let _told = answer.send(work(memory));
        }
    };
    if !CHECKS.submit(network, known, Box::new(job)) {
        return Err(Busy);
    }
    match timeout(TURN_LIMIT, answered).await {
        Ok(Ok(done)) => Ok(done),
        _ => Err(Busy),
    }
}

/// Verifies a password against a slow hash, using the cache if possible.
pub(super) async fn check(hash: &str, form: Form, password: &str, from: Option<IpAddr>) -> Result<bool, Busy> {
    let network = from.map(Block::site);
    let (marks, now) = (CHECKS.known().marks(hash, password, network), Instant::now());
    if CHECKS.known().is_right(&marks, now) {
        return Ok(true);
    }
    let (known, password) = (CHECKS.known().is_known(&marks, now), password.to_owned());
    let right = in_turn(network, known, move |memory| form.is_of(password.as_bytes(), memory)).await?;
    CHECKS.known().found(&marks, right, Instant::now());
    Ok(right)
}

//~ TURN_LIMIT>QUEUE_TIMEOUT Checks>HashPool CHECKS>POOL Waiting>PoolState line#0>state line#3>lock_state line#1>queue known#0>cache known#2>lock_cache in_turn>run_queued answer>sender answered>receiver _told>_sent _works_on>_detached marks#0>keys right>is_valid
