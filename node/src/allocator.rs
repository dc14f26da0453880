//! Makes glibc return freed memory to the system.
//!
//! After one large allocation is freed, glibc by default lets each of its arenas keep twice that size for good. It has
//! up to eight arenas per core, and threads for blocking work visit them all. Without fixed thresholds, a station's
//! node would grow by 100 MB within an hour, and one with video of 20 Mbit/s by 200 MB.
//!
//! glibc also keeps the free pages between allocations, so each arena stays as large as its busiest moment. Without
//! trimming, that would add about 20 MB within two hours.

use std::time::Duration;

use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

/// Trimming locks each arena for a moment, so it is rare.
const TRIM_INTERVAL: Duration = Duration::from_secs(300);

/// Sets glibc's thresholds for large allocations, which also stops it from raising them.
#[allow(unsafe_code, reason = "there is no safe interface to mallopt")]
pub(crate) fn return_large_allocations() {
    #[cfg(target_env = "gnu")]
    {
        /// Larger than nearly all frames and messages, which should reuse memory.
        const LARGE_BYTES: libc::c_int = 1 << 20;
        for (option, bytes) in [(libc::M_MMAP_THRESHOLD, LARGE_BYTES), (libc::M_TRIM_THRESHOLD, 2 * LARGE_BYTES)] {
            // SAFETY: the call takes no pointers, and glibc itself changes both thresholds while threads run.
            if unsafe { libc::mallopt(option, bytes) } == 0 {
                tracing::debug!(option, "cannot set an option of the memory allocator");
            }
        }
    }
}

/// Returns the free pages of all arenas at regular intervals, until `stop` is cancelled.
pub(crate) async fn trim_regularly(stop: CancellationToken) {
    while stop.run_until_cancelled(sleep(TRIM_INTERVAL)).await.is_some() {
        if let Some(Err(error)) = stop.run_until_cancelled(spawn_blocking(trim)).await {
            tracing::warn!(%error, "cannot return free memory to the system");
        }
    }
}

#[allow(unsafe_code, reason = "there is no safe interface to malloc_trim")]
fn trim() {
    #[cfg(target_env = "gnu")]
    {
        // SAFETY: the call takes no pointers, and is thread-safe.
        let was_released = unsafe { libc::malloc_trim(0) } != 0;
        tracing::trace!(was_released, "trimmed the memory allocator's arenas");
    }
}

#[cfg(test)]
mod tests {
    use std::{hint::black_box, sync::Barrier, thread};

    use super::*;

    const THREADS: usize = 8;
    const BUFFER_KB: usize = 16 << 10;

    fn resident_kb() -> usize {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let line = status.lines().find(|line| line.starts_with("RssAnon:")).unwrap();
        line.split_whitespace().nth(1).unwrap().parse().unwrap()
    }

    #[test]
    fn threads_do_not_keep_the_large_buffers_that_they_have_freed() {
        return_large_allocations();
        let (before_kb, all_started) = (resident_kb(), Barrier::new(THREADS));
        let work = || {
            for _ in 0..2 {
                drop(black_box(vec![1_u8; BUFFER_KB << 10]));
                // Threads that run at the same time have an arena each.
                all_started.wait();
            }
        };
        thread::scope(|scope| (0..THREADS).for_each(|_| drop(scope.spawn(work))));
        assert!(resident_kb() < before_kb + 2 * BUFFER_KB, "{before_kb} kB became {} kB", resident_kb());
    }

    #[tokio::test(start_paused = true)]
    async fn free_pages_between_allocations_are_returned() {
        const BLOCK_KB: usize = 64;
        let mut blocks = Vec::from_iter((0..2 * BUFFER_KB / BLOCK_KB).map(|_| black_box(vec![1_u8; BLOCK_KB << 10])));
        blocks.iter_mut().step_by(2).for_each(|block| *block = Vec::new());
        let (before_kb, stop) = (resident_kb(), CancellationToken::new());
        let trimming = tokio::spawn(trim_regularly(stop.clone()));
        sleep(TRIM_INTERVAL * 3 / 2).await;
        assert!(resident_kb() + BUFFER_KB / 2 < before_kb, "{before_kb} kB became {} kB", resident_kb());
        stop.cancel();
        trimming.await.unwrap();
    }
}
