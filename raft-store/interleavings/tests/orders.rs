//! Runs each scenario under a random scheduler and a PCT (probabilistic concurrency testing) scheduler. PCT finds bugs
//! that need a few unlikely thread switches. A failure prints its schedule, which `shuttle::replay` can run again.

use autoradio_interleavings::scenarios;
use shuttle::{
    Config, Runner,
    scheduler::{PctScheduler, RandomScheduler},
};

/// Runs of each scenario per scheduler. Every deliberately planted bug was found within 100 runs.
const ITERATIONS: usize = 400;

/// The bug depth for shuttle's probabilistic (PCT) scheduler. Each known deadlock needs two changes of thread priority.
const PCT_DEPTH: usize = 3;

fn explore(scenario: fn()) {
    let mut config = Config::new();
    // The default stack is too small for formatting messages and encoding frames.
    config.stack_size = 256 * 1024;
    Runner::new(RandomScheduler::new(ITERATIONS), config.clone()).run(scenario);
    Runner::new(PctScheduler::new(PCT_DEPTH, ITERATIONS), config).run(scenario);
}

#[test]
fn a_leader_waits_for_its_disk() {
    explore(scenarios::a_leader_waits_for_its_disk);
}

#[test]
fn sync_failure_reaches_waiters() {
    explore(scenarios::sync_failure_reaches_waiters);
}

/// Shows that the scheduler detects a deadlock that can freeze a leader under ordinary writes.
#[test]
#[should_panic(expected = "already holds")]
fn planted_deadlock_is_detected() {
    explore(scenarios::leader_waits_with_planted_deadlock);
}

#[test]
fn concurrent_write_checkpoint_and_read() {
    explore(scenarios::concurrent_write_checkpoint_and_read);
}

#[test]
fn proposals_share_entries() {
    explore(scenarios::proposals_share_entries);
}

#[test]
fn reads_share_rounds() {
    explore(scenarios::reads_share_rounds);
}

#[test]
fn applied_index_wakes_waiters() {
    explore(scenarios::applied_index_wakes_waiters);
}
