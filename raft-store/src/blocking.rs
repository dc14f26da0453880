//! Disk IO in synchronous code that may be called from an async task.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs `job`, which may block on a disk. If the caller is a tokio worker thread, its other tasks are first moved to
/// another thread.
pub(crate) fn blocking<T>(job: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(job),
        // Only tests and the simulation run on a single thread.
        _ => job(),
    }
}
