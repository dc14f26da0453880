//! Polling with a timeout.

use std::time::{Duration, Instant};

/// How long a test waits for something that must happen. It only ends a test that hangs, so it is generous even for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The shortest and the longest pause between two polls.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(250));

/// Polls until `probe` returns a value. Returns that value and the time it took.
///
/// # Panics
/// After `limit`, with `what` in the message.
pub fn wait_until<T>(what: &str, limit: Duration, mut probe: impl FnMut() -> Option<T>) -> (T, Duration) {
    let start = Instant::now();
    loop {
        let poll_start = Instant::now();
        if let Some(found) = probe() {
            return (found, start.elapsed());
        }
        assert!(start.elapsed() < limit, "timed out after {limit:?} waiting for: {what}");
        // Most probes start a program. Back off on a slow machine, so that they do not starve the node of CPU.
        std::thread::sleep((3 * poll_start.elapsed()).clamp(PAUSE.0, PAUSE.1));
    }
}

/// Like [`wait_until`], for an asynchronous `probe`. Returns only the value.
///
/// # Panics
/// After `limit`, with `what` in the message.
pub async fn eventually_within<T>(what: &str, limit: Duration, mut probe: impl AsyncFnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = probe().await {
            return found;
        }
        assert!(start.elapsed() < limit, "timed out after {limit:?} waiting for: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
