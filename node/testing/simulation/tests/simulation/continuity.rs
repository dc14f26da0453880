//! The continuity design holds over 1,000 seeds, and each check detects a planted fault.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_simulation::continuity::{Check, Planted, Scenario, simulate};

const SEEDS: u64 = 1_000;
/// The minimum count of each event in `EVENTS`, summed over the seeds of one cluster size. With fewer events, the runs
/// would prove little.
const EVENTS_MIN: u64 = 10;
const EVENTS: [&str; 17] = [
    "partitions",
    "power failures",
    "stalls",
    "covered stalls",
    "disconnects",
    "stored claims",
    "provisional claims",
    "claims stored later",
    "tail fetches",
    "contests",
    "merge epochs",
    "shortfalls filled",
    "fallbacks on air",
    "waiting sources on air",
    "gaps filled",
    "checks of a majority",
    "checks of a minority",
];

/// Runs every third seed from `first_seed`. These seeds all produce clusters of the same size.
fn passes(first_seed: u64, nodes: usize) {
    let mut counts = BTreeMap::<_, u64>::new();
    for seed in (first_seed..=SEEDS).step_by(3) {
        let report = simulate(&Scenario::of_seed(seed));
        assert_eq!(report.nodes, nodes);
        assert!(report.findings.is_empty(), "scripts/simulate --continuity 1 {seed}\n{:#?}", report.findings);
        report.counts.into_iter().for_each(|(event, count)| *counts.entry(event).or_default() += count);
    }
    for event in EVENTS {
        assert!(counts.get(event) >= Some(&EVENTS_MIN), "too few {event}: {counts:#?}");
    }
}

#[test]
fn two_nodes_stay_on_air() {
    passes(3, 2);
}

#[test]
fn three_nodes_stay_on_air() {
    passes(1, 3);
}

#[test]
fn five_nodes_stay_on_air() {
    passes(2, 5);
}

#[test]
fn seed_determines_the_run() {
    let run = |seed| simulate(&Scenario::of_seed(seed));
    assert!((1..=6).all(|seed| run(seed) == run(seed)));
    assert_eq!((1..=6).map(|seed| run(seed).trace).collect::<BTreeSet<_>>().len(), 6);
}

/// Runs seeds until each of these checks has failed.
fn is_detected(planted: Planted, checks: &[Check]) {
    let mut missing = checks.to_vec();
    for seed in 1..=SEEDS {
        let report = simulate(&Scenario { planted: Some(planted), ..Scenario::of_seed(seed) });
        missing.retain(|check| !report.findings.contains_key(check));
        if missing.is_empty() {
            return println!("{planted:?} was detected within {seed} seeds");
        }
    }
    panic!("{planted:?} was not detected by {missing:?}");
}

#[test]
fn claims_that_need_a_majority_leave_a_side_without_audio() {
    is_detected(Planted::NoProvisionalClaims, &[Check::SideHasAudio, Check::NoDropout]);
}

#[test]
fn epochs_without_a_node_tag_collide() {
    is_detected(Planted::NoNodeTag, &[Check::OneOriginPerEpoch, Check::SameBytes]);
}

#[test]
fn missing_fence_lets_an_older_epoch_in() {
    is_detected(Planted::NoFencing, &[Check::EpochOrder]);
}

#[test]
fn commit_by_a_minority_is_detected() {
    is_detected(Planted::MinorityCommits, &[Check::MinorityCommitsNothing]);
}

#[test]
fn mount_without_a_clock_drifts_and_runs_dry() {
    is_detected(Planted::NoClock, &[Check::NoLastingDelay, Check::NoDropout]);
}

#[test]
fn other_sides_backlog_adds_lasting_delay() {
    is_detected(Planted::NoForkCheck, &[Check::NoLastingDelay]);
}

#[test]
fn unfilled_forks_drain_the_buffer() {
    is_detected(Planted::NoForkOffset, &[Check::NoLastingDelay]);
}

#[test]
fn source_that_does_not_contest_is_interrupted() {
    is_detected(Planted::NoContest, &[Check::WorkingSourceIsHeard]);
}

#[test]
fn source_that_does_not_return_leaves_the_fallback_on_air() {
    is_detected(Planted::NoReturn, &[Check::BestProgramme]);
}

#[test]
fn early_fallback_loses_a_covered_stall() {
    is_detected(Planted::EarlyFallback, &[Check::CoveredStallLosesNothing]);
}

#[test]
fn sender_that_does_not_resume_loses_frames() {
    is_detected(Planted::NoResume, &[Check::SenderIsLossless]);
}
