//! Converts panics to errors on threads that other threads wait for.

use std::{io, panic::AssertUnwindSafe};

/// Runs `job` and turns a panic into an IO error, so that the thread survives. sled panics on some disk failures.
pub(crate) fn catch_panic(job: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    std::panic::catch_unwind(AssertUnwindSafe(job)).unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        Err(io::Error::other(format!("panicked: {}", message.unwrap_or("no message"))))
    })
}
