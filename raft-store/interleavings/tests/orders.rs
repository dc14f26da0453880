//! Runs each scenario under a random scheduler and a PCT scheduler. PCT finds bugs that need a few unlikely thread
//! switches. A failure prints its schedule, which `shuttle::replay` can run again.
#![allow(missing_docs)]

use autoradio_interleavings::scenarios;
use shuttle::{
    Config, Runner,
    scheduler::{PctScheduler, RandomScheduler},
};

/// Runs per scheduler. Every planted bug was found within 100 runs.
const ORDERS: usize = 400;

/// The PCT bug depth. Each known deadlock needs two priority changes.
const CHANGES: usize = 3;

fn try_orders(scenario: fn()) {
    let mut config = Config::new();
    // The default stack is too small for formatting messages and encoding frames.
    config.stack_size = 256 * 1024;
    Runner::new(RandomScheduler::new(ORDERS), config.clone()).run(scenario);
    Runner::new(PctScheduler::new(CHANGES, ORDERS), config).run(scenario);
}

#[test]
fn a_leader_waits_for_its_disk() {
    try_orders(scenarios::a_leader_waits_for_its_disk);
}

#[test]
fn a_leader_whose_disk_fails_hears_of_it() {
    try_orders(scenarios::a_leader_whose_disk_fails_hears_of_it);
}

/// Shows that the scheduler detects a deadlock that can freeze a leader under ordinary writes.
#[test]
#[should_panic(expected = "already holds")]
fn the_code_that_froze_is_seen_to_freeze() {
    try_orders(scenarios::a_leader_waits_for_its_disk_as_before);
}

#[test]
fn the_log_is_written_carried_and_read() {
    try_orders(scenarios::the_log_is_written_carried_and_read);
}

#[test]
fn proposals_share_entries() {
    try_orders(scenarios::proposals_share_entries);
}

#[test]
fn reads_share_rounds() {
    try_orders(scenarios::reads_share_rounds);
}

#[test]
fn who_waits_for_an_entry_is_told() {
    try_orders(scenarios::who_waits_for_an_entry_is_told);
}

//~ ORDERS>ITERATIONS CHANGES>PCT_DEPTH try_orders>explore a_leader_whose_disk_fails_hears_of_it#0>sync_failure_reaches_waiters the_code_that_froze_is_seen_to_freeze>planted_deadlock_is_detected the_log_is_written_carried_and_read#0>concurrent_write_checkpoint_and_read who_waits_for_an_entry_is_told#0>applied_index_wakes_waiters
