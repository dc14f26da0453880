//! The threads that check chosen passwords: two of this process', each with its own memory.
//!
//! The allocator keeps what a thread gave back, for each thread: forty wrong passwords, checked in whatever thread had time,
//! cost half a gigabyte for good.

use std::{
    net::IpAddr,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Condvar, LazyLock, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use argon2::Block as Memory;
use autoradio_process::connection_limits::Block;
use tokio::{sync::oneshot, time::timeout};

use super::{cache::Known, phc_format::Form, queue::Line};

/// Checks at a time: each takes 19 MiB and a core for some 20 ms. This also bounds how fast passwords can be tried.
const THREADS: usize = 2;
/// How long somebody waits for his turn; beyond he is told to come again.
const TURN_LIMIT: Duration = Duration::from_secs(10);
/// Bytes of the key that marks are made with.
const KEY_BYTES: usize = 32;

/// Too many are being checked.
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
            // Marks are in this process' memory only; they could then be compared with another's.
            tracing::warn!(%error, "the system has no randomness");
        }
        Self { line: Mutex::default(), job: Condvar::new(), known: Mutex::new(Known::new(&key)) }
    }

    fn line(&self) -> MutexGuard<'_, Waiting> {
        self.line.lock().expect("nothing panics while it holds the line")
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("nothing panics while it holds what is known")
    }

    /// Puts a job in line, and says whether there was room.
    fn submit(&'static self, network: Option<Block>, known: bool, job: Job) -> bool {
        let mut waiting = self.line();
        if !waiting.line.push(network, known, job) {
            return false;
        }
        if waiting.threads < THREADS {
            match std::thread::Builder::new().name("passwords".into()).spawn(|| self.work()) {
                Ok(_works_on) => waiting.threads += 1,
                Err(error) => tracing::error!(%error, "there is no thread to check passwords with"),
            }
        }
        drop(waiting);
        self.job.notify_one();
        true
    }

    /// Works until the process ends.
    fn work(&self) {
        let mut memory = Vec::new();
        loop {
            let waiting = self.job.wait_while(self.line(), |waiting| waiting.line.is_empty());
            let job = waiting.expect("nothing panics while it holds the line").line.next();
            // A thread less would be missed by all who log in.
            if let Some(job) = job
                && catch_unwind(AssertUnwindSafe(|| job(&mut memory))).is_err()
            {
                tracing::error!("the check of a password broke off");
            }
        }
    }
}

/// Does something in its turn, in memory that is used again. `known` are before all others.
pub(super) async fn in_turn<T: Send + 'static>(
    network: Option<Block>,
    known: bool,
    work: impl FnOnce(&mut Vec<Memory>) -> T + Send + 'static,
) -> Result<T, Busy> {
    let (answer, answered) = oneshot::channel();
    let job = move |memory: &mut Vec<Memory>| {
        // Who has gone meanwhile costs nothing.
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

/// Whether this is the password of a hash that takes a while.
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
