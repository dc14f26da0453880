//! Checks the environment variables that libraries read by themselves, and that would crash the process.

use std::{env, ops::RangeInclusive};

use autoradio_text::{InvalidValue, invalid};

/// The standard library's stack size for new threads. A smaller stack overflows, and a larger one cannot be allocated.
const STACK_BYTES: RangeInclusive<usize> = 1 << 20..=256 << 20;
/// tokio's number of threads. It panics if the value is 0 or no number, or if the threads cannot be started.
const WORKER_THREADS: RangeInclusive<usize> = 1..=1_024;

/// Checks `RUST_MIN_STACK`. Call this before starting a thread.
pub fn check_stack_size() -> Result<(), InvalidValue> {
    const NAME: &str = "RUST_MIN_STACK";
    // The standard library ignores a value that is not a number.
    env::var(NAME).ok().and_then(|text| text.parse().ok()).map_or(Ok(()), |bytes| check(NAME, Some(bytes), STACK_BYTES))
}

/// Checks `TOKIO_WORKER_THREADS`. Call this before building a runtime with several threads.
pub fn check_worker_threads() -> Result<(), InvalidValue> {
    const NAME: &str = "TOKIO_WORKER_THREADS";
    env::var_os(NAME).map_or(Ok(()), |text| check(NAME, text.to_str().and_then(|it| it.parse().ok()), WORKER_THREADS))
}

fn check(name: &str, value: Option<usize>, valid: RangeInclusive<usize>) -> Result<(), InvalidValue> {
    if value.is_some_and(|value| valid.contains(&value)) {
        return Ok(());
    }
    let (least, most) = valid.into_inner();
    Err(invalid!("the environment variable {name} must be a number from {least} to {most}; correct it, or unset it"))
}
