//! Times that tests measure and that only the benchmark `scripts/bench-timing` judges.

use std::time::Duration;

/// Prints a measured time with the most that it may be on a quiet machine. It never fails the test: `scripts/bench-timing` runs
/// the tests that call it one at a time, and compares the two.
pub fn record_time(what: &str, measured: Duration, goal: Duration) {
    println!("\nTIMING: {} ms, goal {} ms: {what}", measured.as_millis(), goal.as_millis());
}
