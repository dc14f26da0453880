//! Seeds that every change must pass; `scripts/simulate` runs thousands.

use std::collections::BTreeSet;

use autoradio_raft_simulator::{Report, Scenario, SingleFault, simulate};

/// Seeds per test. The seeds are split over several tests so that they run in parallel.
const SEEDS: u64 = 8;

fn passes(from: u64) {
    let mut total = Report::default();
    for seed in from..from + SEEDS {
        let report = simulate(&Scenario::of_seed(seed));
        println!("{report:?}");
        assert!(report.findings.is_empty(), "scripts/simulate --print {seed}\n{}", report.findings.join("\n"));
        total.answered += report.answered;
        total.faults += report.faults;
        total.snapshots_taken += report.snapshots_taken;
        total.membership_changes += report.membership_changes;
        total.holds += report.holds;
        total.longest_outage_ms = total.longest_outage_ms.max(report.longest_outage_ms);
    }
    // Make sure that the runs exercised the cluster.
    assert!(total.answered > 1_000 && total.faults > 40, "{total:?}");
    assert!(total.snapshots_taken > 0 && total.membership_changes > 0, "{total:?}");
    assert!(total.holds > 10 && total.longest_outage_ms > 0, "{total:?}");
}

#[test]
fn seeds_pass_1() {
    passes(1);
}

#[test]
fn seeds_pass_2() {
    passes(1_001);
}

#[test]
fn seeds_pass_3() {
    passes(2_001);
}

/// The simulation reports a finding if writes do not resume within seconds after a single fault.
#[test]
fn no_single_fault_stops_writes_for_long() {
    for single in SingleFault::ALL {
        let report = simulate(&Scenario { single: Some(single), ..Scenario::of_seed(7) });
        println!("{single:?}: {report:?}");
        assert!(report.findings.is_empty(), "{single:?}: {}", report.findings.join("\n"));
        assert!(report.faults > 0 && report.longest_outage_ms > 0);
    }
}

/// Regression test: a voter that needed 100 ms to sync its vote started its own election right afterwards, and deposed
/// the leader it had just elected. A two-second partition caused a five-second write outage.
#[test]
fn node_that_just_voted_starts_no_election() {
    for seed in [31, 32, 39, 44] {
        let report = simulate(&Scenario { single: Some(SingleFault::CutShort), ..Scenario::of_seed(seed) });
        assert!(report.findings.is_empty(), "seed {seed}: {}", report.findings.join("\n"));
    }
}

/// With a seeded tokio RNG, as `scripts/simulate` builds it, a seed determines every event. Without it, openraft orders
/// simultaneous events randomly, and only the injected faults are the same.
#[test]
fn the_same_seed_gives_the_same_run() {
    let run = |seed| simulate(&Scenario { faults_ms: 12_000, ..Scenario::of_seed(seed) });
    let mut traces = BTreeSet::new();
    let seeds = if cfg!(tokio_unstable) { 6 } else { 4 };
    for seed in 1..=seeds {
        let (first, second) = (run(seed), run(seed));
        assert!(first.events > 1_000);
        if cfg!(tokio_unstable) {
            assert_eq!(first, second);
        } else {
            assert_eq!(
                (first.faults, first.membership_changes),
                (second.faults, second.membership_changes),
                "seed {seed}"
            );
        }
        traces.insert(first.trace);
    }
    assert_eq!(traces.len() as u64, seeds, "different seeds give different runs");
}
