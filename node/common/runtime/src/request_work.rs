//! Runs the long computations of requests so that they cannot delay the air, and ends them when their caller has gone.

use std::{
    cell::RefCell,
    io,
    num::NonZero,
    sync::LazyLock,
    thread::{self, Builder},
    time::Duration,
};

use rustix::process::{getpriority_process, setpriority_process};
use tokio::{
    runtime::Handle,
    sync::{Semaphore, SemaphorePermit, oneshot},
    task::spawn_blocking,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

/// How long a computation waits for its turn.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(20);
/// Added to the nice value of a computation's thread. On a busy core, the node's other threads get nine times its share.
const NICE_ADDED: i32 = 10;

static PERMITS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(threads_max()));
/// Bulk work leaves one permit to short work, such as a skip.
static BULK_PERMITS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(threads_max() - 1));

thread_local! {
    static CALLER_GONE: RefCell<Option<CancellationToken>> = const { RefCell::new(None) };
}

fn threads_max() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get).max(2)
}

async fn acquire(permits: &'static Semaphore) -> io::Result<SemaphorePermit<'static>> {
    let busy = |_| io::Error::new(io::ErrorKind::TimedOut, "the server is busy with other requests; try again");
    timeout(QUEUE_TIMEOUT, permits.acquire()).await.map_err(busy)?.map_err(io::Error::other)
}

/// Like [`compute`], for work that may take a second or more.
///
/// # Errors
/// As for [`compute`].
pub async fn compute_bulk<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let permit = acquire(&BULK_PERMITS).await?;
    compute(move || {
        let _permit = permit;
        work()
    })
    .await
}

/// Runs `work` on one thread of low priority. If the future is dropped, work that has not begun never does, and
/// [`is_abandoned`] becomes true for work that has. So `work` must change nothing.
///
/// # Errors
/// [`io::ErrorKind::TimedOut`] if other computations took all cores for too long. Any other kind if `work` panicked, or
/// if no thread could be started.
pub async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let permit = acquire(&PERMITS).await?;
    let caller_gone = CancellationToken::new();
    let _guard = caller_gone.clone().drop_guard();
    let (sender, result) = oneshot::channel();
    // The box keeps `run` from being compiled for each caller.
    let job = Box::new(move || {
        let _permit = permit;
        // The caller may have gone.
        drop(sender.send(work()));
    });
    spawn_blocking(move || run(job, caller_gone)).await??;
    result.await.map_err(io::Error::other)
}

/// Whether the caller of this thread's computation has gone. Long loops check it, and stop early.
#[must_use]
pub fn is_abandoned() -> bool {
    CALLER_GONE.with_borrow(|token| token.as_ref().is_some_and(CancellationToken::is_cancelled))
}

/// Uses a new thread, because a thread of tokio's pool could not get its priority back.
fn run(job: Box<dyn FnOnce() + Send>, caller_gone: CancellationToken) -> io::Result<()> {
    let runtime = Handle::current();
    let thread = Builder::new().name("request".into()).spawn(move || {
        let _runtime = runtime.enter();
        CALLER_GONE.set(Some(caller_gone));
        // On Linux, these calls concern only the calling thread.
        if let Err(error) = getpriority_process(None).and_then(|nice| setpriority_process(None, nice + NICE_ADDED)) {
            tracing::debug!(%error, "cannot lower the priority of a request's thread");
        }
        job();
    })?;
    thread.join().map_err(|_| io::Error::other("the computation panicked; this is a bug"))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn work_has_a_lower_priority_than_its_caller() {
        let own = getpriority_process(None).unwrap();
        assert_eq!(compute(|| getpriority_process(None).unwrap()).await.unwrap(), (own + NICE_ADDED).min(19));
        assert_eq!(getpriority_process(None).unwrap(), own);
        assert!(!compute(is_abandoned).await.unwrap());
    }

    #[tokio::test]
    async fn running_work_ends_with_its_caller_and_waiting_work_never_begins() {
        let (begun, mut beginnings) = tokio::sync::mpsc::unbounded_channel();
        let endless = |begun: tokio::sync::mpsc::UnboundedSender<()>| {
            compute(move || {
                begun.send(()).unwrap();
                while !is_abandoned() {
                    thread::sleep(Duration::from_millis(1));
                }
            })
        };
        let callers = Vec::from_iter((0..PERMITS.available_permits()).map(|_| tokio::spawn(endless(begun.clone()))));
        for _ in &callers {
            beginnings.recv().await.unwrap();
        }
        let (sender, late) = mpsc::channel();
        assert!(compute(move || sender.send(())).now_or_never().is_none());
        assert_eq!(late.recv(), Err(mpsc::RecvError));
        callers.iter().for_each(tokio::task::JoinHandle::abort);
        assert_eq!(compute(|| 1).await.unwrap(), 1);
    }

    #[tokio::test]
    async fn short_work_does_not_wait_for_bulk_work() {
        let endless = || {
            while !is_abandoned() {
                thread::sleep(Duration::from_millis(1));
            }
        };
        let mut callers = Vec::from_iter((0..2 * threads_max()).map(|_| compute_bulk(endless).boxed()));
        assert!(callers.iter_mut().all(|caller| caller.now_or_never().is_none()));
        assert_eq!(compute(|| 1).await.unwrap(), 1);
    }

    #[tokio::test]
    async fn panic_is_an_error() {
        assert!(compute::<()>(|| panic!("planted")).await.is_err());
    }
}
