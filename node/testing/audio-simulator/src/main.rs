//! `simulate-audio` runs a range of seeds on all CPUs, and prints each one that fails.

use std::{
    process::ExitCode,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    thread,
    time::Instant,
};

use anyhow::Context;
use autoradio_audio_simulator::{Options, Plan, pin_to_cpu, simulate};
use clap::Parser;

/// Run the real programs in virtual time, with faults from a seed.
#[derive(Parser)]
struct Arguments {
    /// The number of seeds. A single seed that fails prints the episode of its first finding
    #[arg(default_value_t = 100)]
    seeds: u64,
    /// The first seed
    #[arg(default_value_t = 1)]
    from: u64,
    /// Print the whole trace of each seed, with the nodes' logs at this level
    #[arg(long, value_name = "LEVEL", num_args = 0..=1, require_equals = true, default_missing_value = "info")]
    trace: Option<String>,
    /// End each seed after this many episodes
    #[arg(long, default_value_t = 10)]
    episodes: usize,
    /// Run each seed again with debug logging, and fail if the runs differ
    #[arg(long)]
    twice: bool,
    /// Play playlists, and compare every frame with an undisturbed run
    #[arg(long)]
    playout: bool,
    /// Play a compressed week of shows, and check what listeners hear and the episodes
    #[arg(long, conflicts_with = "playout")]
    shows: bool,
    /// Play a compressed week of dayparts, clocks and inserts. Odd seeds have faults, and even ones must equal the preview
    #[arg(long, conflicts_with_all = ["playout", "shows", "low_latency", "slow_link", "vary"])]
    programme: bool,
    /// Let the origin of a mount with low latency die on a LAN. Even seeds use radioctl send, and odd seeds playout
    #[arg(long, conflicts_with_all = ["playout", "shows"])]
    low_latency: bool,
    /// Limit the bandwidth of a node with audio, and check that another node's video continues
    #[arg(long, conflicts_with_all = ["playout", "shows", "low_latency"])]
    slow_link: bool,
    /// Make every episode a variation of the one at this virtual time, such as the time of a finding. At most one day
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(..=86_400_000))]
    #[arg(conflicts_with_all = ["playout", "shows", "low_latency", "slow_link"])]
    vary: Option<u64>,
}

#[derive(Default)]
struct Totals {
    started: AtomicU64,
    failed: AtomicU64,
    faults: AtomicU64,
    simulated_ms: AtomicU64,
}

fn run_seeds(arguments: &Arguments, options: &Options, totals: &Totals) -> anyhow::Result<()> {
    let next = || Some(totals.started.fetch_add(1, Relaxed)).filter(|index| *index < arguments.seeds);
    while let Some(seed) = next().map(|index| arguments.from + index) {
        let plan = Plan::of_seed(seed, options);
        let report = simulate(&plan, options)?;
        let differs = arguments.twice
            && simulate(&plan, &Options { log_level: "debug".into(), ..options.clone() })?.digest != report.digest;
        if arguments.trace.is_some() {
            report.trace.iter().for_each(|(_, line)| println!("{line}"));
        }
        if arguments.seeds == 1 && arguments.trace.is_none() {
            println!("{}", report.short_trace());
        } else {
            report
                .findings
                .iter()
                .for_each(|finding| println!("seed {seed} at {} ms: {}", finding.at_ms, finding.text));
        }
        // A week is no part of the plan.
        if !options.shows && !options.programme && (arguments.seeds == 1 || !report.findings.is_empty()) {
            println!("seed {seed} as a scenario:\n{plan}\n    .run();");
        }
        if differs {
            println!("seed {seed}: the second run differs");
        }
        totals.failed.fetch_add((differs || !report.findings.is_empty()).into(), Relaxed);
        totals.faults.fetch_add(report.faults() as u64, Relaxed);
        totals.simulated_ms.fetch_add(report.simulated_ms * if arguments.twice { 2 } else { 1 }, Relaxed);
    }
    Ok(())
}

fn main() -> anyhow::Result<ExitCode> {
    let (arguments, totals, began) = (Arguments::parse(), Totals::default(), Instant::now());
    let mut options = Options::new(std::env::current_exe()?.parent().context("the program has no folder")?);
    options.log_level = arguments.trace.clone().unwrap_or(options.log_level);
    (options.episodes, options.playout, options.shows) = (arguments.episodes, arguments.playout, arguments.shows);
    (options.low_latency, options.slow_link) = (arguments.low_latency, arguments.slow_link);
    options.programme = arguments.programme;
    options.vary_ms = arguments.vary;
    let cpus = thread::available_parallelism()?.get().min(usize::try_from(arguments.seeds)?);
    thread::scope(|scope| {
        let (arguments, options, totals) = (&arguments, &options, &totals);
        let run = |slot| {
            scope.spawn(move || {
                pin_to_cpu(slot + arguments.from as usize % 64).map(|()| run_seeds(arguments, options, totals))?
            })
        };
        let runs = Vec::from_iter((0..cpus).map(run));
        runs.into_iter().try_for_each(|run| run.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })?;
    let (failed, faults) = (totals.failed.into_inner(), totals.faults.into_inner());
    let speed = totals.simulated_ms.into_inner() as f64 / 1e3 / began.elapsed().as_secs_f64() / cpus as f64;
    println!("{failed} of {} seeds failed; {faults} faults, at {speed:.0} times real time per CPU", arguments.seeds);
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
