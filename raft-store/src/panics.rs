//! Converts panics to errors on threads that other threads wait for.

use std::{io, panic::AssertUnwindSafe};

/// Runs `job` and turns a panic into an IO error, so that the thread survives. sled panics on some disk failures.
pub(crate) fn caught(job: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    std::panic::catch_unwind(AssertUnwindSafe(job)).unwrap_or_else(|panic| {
        let words = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        Err(io::Error::other(format!("panicked: {}", words.unwrap_or("no message"))))
    })
}

//~ caught>catch_panic words>message
