//! Shows that the checkers can fail: each deliberate bug must be detected.

use std::ops::RangeInclusive;

use autoradio_raft_simulator::{Planted, Scenario, SingleFault, simulate};

/// Runs seeds until one has a finding that contains `what`.
fn caught(planted: Planted, what: &str, seeds: u64) {
    caught_under(None, planted, what, 1..=seeds);
}

/// Like `caught`, optionally with single faults of one kind.
fn caught_under(single: Option<SingleFault>, planted: Planted, what: &str, seeds: RangeInclusive<u64>) {
    for seed in seeds.clone() {
        let report = simulate(&Scenario { planted, single, ..Scenario::of_seed(seed) });
        println!("seed {seed}: {report:?}");
        if report.findings.iter().any(|finding| finding.contains(what)) {
            return;
        }
    }
    panic!("{planted:?} was not caught by the seeds {seeds:?}");
}

#[test]
fn ack_before_sync_is_caught_on_disk() {
    caught(Planted { ack_before_sync: true, ..Planted::default() }, "was acknowledged with", 5);
}

#[test]
fn ack_before_sync_is_caught_in_client_histories() {
    let planted = Planted { ack_before_sync: true, histories_only: true, ..Planted::default() };
    // About one seed in ten shows the lost write to clients: a later write gets its revision, or an earlier one.
    caught(planted, "revision", 120);
}

#[test]
fn a_vote_that_is_not_persisted_is_caught() {
    caught(Planted { forget_vote: true, ..Planted::default() }, "forgot its vote", 20);
}

#[test]
fn a_stale_read_after_a_pause_is_caught() {
    caught(Planted { read_without_barrier: true, ..Planted::default() }, "not linearizable", 90);
}

/// Regression test: a leader that resumed from a pause renewed leases that its successor had revoked.
#[test]
fn stale_keep_alive_after_a_pause_is_caught() {
    let planted = Planted { stale_keep_alive: true, ..Planted::default() };
    caught_under(Some(SingleFault::Paused), planted, "two clients held the same lock", 1..=40);
}

/// Regression test: one value of 1.4 MB over a 100 Mbit/s link blocked all writes.
#[test]
fn appends_that_must_be_answered_within_a_heartbeat_are_caught() {
    let planted = Planted { short_append_timeout: true, ..Planted::default() };
    caught_under(Some(SingleFault::SlowLinks), planted, "no write for", 1..=10);
}
