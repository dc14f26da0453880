//! A seed replays exactly. `scripts/test simulate` runs the seeds that look for faults.

use autoradio_audio_simulator::{Options, Plan, Report, scenario::test_options, simulate};

fn run(seed: u64, log_level: &str) -> Report {
    let options = Options { episodes: 1, log_level: log_level.into(), ..test_options().expect("the build is found") };
    simulate(&Plan::of_seed(seed, &options), &options).expect("the simulation can be set up")
}

/// Seed 9 has two nodes, `radioctl send`, and video.
#[test]
fn same_seed_gives_the_same_run_at_any_log_level() {
    let (first, mut second) = (run(9, "info"), run(9, "info,autoradio=debug"));
    assert!(first.findings.is_empty(), "{}", first.short_trace());
    assert!(first.trace.iter().any(|(_, line)| line.contains("gets A from")), "listeners got no audio");
    assert!(second.trace.len() > first.trace.len(), "the nodes logged no details");
    second.trace.retain(|(_, line)| !line.contains(" DEBUG "));
    assert_eq!((first.digest, first.trace), (second.digest, second.trace));
}
