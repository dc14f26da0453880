//! Reports times that tests measure. Only `scripts/test timing` compares them with their goals.

use std::time::Duration;

/// Prints a measured time and its goal on an idle machine. This never fails the test. `scripts/test timing`
/// runs the tests of `[profile.timing]` in `.config/nextest.toml`, and compares each time with its goal.
pub fn record_time(what: &str, measured: Duration, goal: Duration) {
    println!("\nTIMING: {} ms, goal {} ms: {what}", measured.as_millis(), goal.as_millis());
}
