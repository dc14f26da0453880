//! Pools of dedicated threads that run the slow password hashes. Each thread has its own reusable buffer.
//!
//! The threads are dedicated because the allocator keeps freed memory per thread. On a shared thread pool, checking
//! forty wrong passwords would permanently take half a gigabyte of memory.

use std::{
    net::IpAddr,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Condvar, LazyLock, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use argon2::Block as Memory;
use autoradio_runtime::connection_limits::NetworkPrefix;
use tokio::{sync::oneshot, time::timeout};

use super::{cache::PasswordCache, phc_format::ParsedHash, queue::CheckQueue};

/// Number of threads in a pool, which also limits how fast passwords can be guessed. Each check takes 19 MiB and about 20
/// ms of CPU time.
const THREADS: usize = 2;
/// How long a caller waits for a queued check before it gets [`Busy`].
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);
/// Length of the cache's HMAC key.
const KEY_BYTES: usize = 32;

/// The queue of password checks is full, or the check timed out in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many passwords are being checked now; try again in a moment")]
pub struct Busy;

type Job = Box<dyn FnOnce(&mut Vec<Memory>) + Send>;

/// The pool for sources and users, and for hashing new passwords.
pub(super) static POOL: LazyLock<HashPool> = LazyLock::new(HashPool::new);
/// The pool for listener accounts. When a node dies, its listeners and sources all log in again at once. A separate
/// pool keeps the sources from waiting behind the listeners.
pub(super) static LISTENER_POOL: LazyLock<HashPool> = LazyLock::new(HashPool::new);

/// Hashing threads with their queue and their cache.
pub(super) struct HashPool {
    state: Mutex<PoolState>,
    job: Condvar,
    cache: Mutex<PasswordCache>,
}

#[derive(Default)]
struct PoolState {
    queue: CheckQueue<Job>,
    threads: usize,
}

impl HashPool {
    fn new() -> Self {
        let mut key = [0; KEY_BYTES];
        if let Err(error) = getrandom::fill(&mut key) {
            // Fall back to an all-zero key. The HMACs never leave this process's memory, so the only loss is that
            // another process could compute the same values.
            tracing::warn!(%error, "cannot generate a random key for the password cache");
        }
        Self { state: Mutex::default(), job: Condvar::new(), cache: Mutex::new(PasswordCache::new(&key)) }
    }

    fn lock_state(&self) -> MutexGuard<'_, PoolState> {
        self.state.lock().expect("the queue lock is not poisoned")
    }

    fn lock_cache(&self) -> MutexGuard<'_, PasswordCache> {
        self.cache.lock().expect("the cache lock is not poisoned")
    }

    /// Queues a job. Returns false if the queue is full.
    fn submit(&'static self, network: Option<NetworkPrefix>, known: bool, job: Job) -> bool {
        let mut waiting = self.lock_state();
        if !waiting.queue.push(network, known, job) {
            return false;
        }
        if waiting.threads < THREADS {
            match std::thread::Builder::new().name("passwords".into()).spawn(|| self.work()) {
                Ok(_detached) => waiting.threads += 1,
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
            let waiting = self.job.wait_while(self.lock_state(), |waiting| waiting.queue.is_empty());
            let job = waiting.expect("the queue lock is not poisoned").queue.next();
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
pub(super) async fn run_queued<T: Send + 'static>(
    pool: &'static HashPool,
    network: Option<NetworkPrefix>,
    known: bool,
    work: impl FnOnce(&mut Vec<Memory>) -> T + Send + 'static,
) -> Result<T, Busy> {
    let (sender, receiver) = oneshot::channel();
    let job = move |memory: &mut Vec<Memory>| {
        // Skip the work if the caller has stopped waiting.
        if !sender.is_closed() {
            let _sent = sender.send(work(memory));
        }
    };
    if !pool.submit(network, known, Box::new(job)) {
        return Err(Busy);
    }
    match timeout(QUEUE_TIMEOUT, receiver).await {
        Ok(Ok(done)) => Ok(done),
        _ => Err(Busy),
    }
}

/// Verifies a password against a slow hash, using the cache if possible.
pub(super) async fn check(
    pool: &'static HashPool,
    hash: &str,
    form: ParsedHash,
    password: &str,
    from: Option<IpAddr>,
) -> Result<bool, Busy> {
    let network = from.map(NetworkPrefix::site);
    let (keys, now) = (pool.lock_cache().keys(hash, password, network), Instant::now());
    if pool.lock_cache().is_verified(&keys, now) {
        return Ok(true);
    }
    let (known, password) = (pool.lock_cache().is_known_network(&keys, now), password.to_owned());
    let is_valid = run_queued(pool, network, known, move |memory| form.verify(password.as_bytes(), memory)).await?;
    pool.lock_cache().record(&keys, is_valid, Instant::now());
    Ok(is_valid)
}

/// Whether [`remember_mismatch`] was called for this hash and password.
pub(super) fn is_known_mismatch(hash: &str, password: &str) -> bool {
    let keys = POOL.lock_cache().keys(hash, password, None);
    POOL.lock_cache().is_mismatch(&keys)
}

/// Caches that a password does not match a hash.
pub(super) fn remember_mismatch(hash: &str, password: &str) {
    let keys = POOL.lock_cache().keys(hash, password, None);
    POOL.lock_cache().record_mismatch(&keys, Instant::now());
}
