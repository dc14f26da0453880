//! A seed replays exactly. `scripts/test simulate` runs the seeds that look for faults.

use std::path::Path;

use autoradio_simulator::{Options, Report, simulate};

fn run(seed: u64) -> Report {
    let build = Path::new(env!("CARGO_BIN_EXE_simulate-audio")).parent().expect("the program is in a folder");
    simulate(seed, &Options { episodes: 1, ..Options::new(build) }).expect("the simulation can be set up")
}

/// Seed 9 has two nodes, `radioctl send`, and video.
#[test]
fn same_seed_gives_the_same_run() {
    let (first, second) = (run(9), run(9));
    assert!(first.findings.is_empty(), "{}", first.short_trace());
    assert!(first.trace.iter().any(|(_, line)| line.contains("gets A from")), "listeners got no audio");
    assert_eq!((first.digest, first.trace), (second.digest, second.trace));
}
