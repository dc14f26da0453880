//! Waiting without sleeping blindly.

use std::time::{Duration, Instant};

/// How long a test waits for something that must happen. It only ends a test that hangs, so it is generous even for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The shortest and the longest pause between two looks.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(250));

/// Polls until `probe` gives something, at most `limit`; returns it with how long that took.
///
/// # Panics
/// When the limit is reached; `what` says what was waited for.
pub fn wait_until<T>(what: &str, limit: Duration, mut probe: impl FnMut() -> Option<T>) -> (T, Duration) {
    let start = Instant::now();
    loop {
        let looked = Instant::now();
        if let Some(found) = probe() {
            return (found, start.elapsed());
        }
        assert!(start.elapsed() < limit, "waited {limit:?} in vain for: {what}");
        // Most probes start a program: on a slow machine they must not take the processor from what is waited for.
        std::thread::sleep((3 * looked.elapsed()).clamp(PAUSE.0, PAUSE.1));
    }
}
