//! `simulate [SEEDS] [FROM]` runs a range of seeds, and prints how to reproduce each failure. `--only KIND` injects
//! single faults of one kind and reports the write outages.

use std::process::ExitCode;

use autoradio_raft_simulator::{Events, Report, Scenario, SingleFault, simulate};

const USAGE: &str = "simulate [SEEDS (default 1000)] [FROM (default 1)]; simulate --twice SEEDS [FROM]; simulate --print SEED…; \
                     simulate --only FAULT SEEDS [FROM]";

fn main() -> ExitCode {
    let mut arguments: Vec<String> = std::env::args().skip(1).collect();
    let option = arguments.first().filter(|first| first.starts_with("--")).cloned();
    if option.is_some() {
        arguments.remove(0);
    }
    let mut single = None;
    if option.as_deref() == Some("--only") && !arguments.is_empty() {
        let name = arguments.remove(0);
        single = SingleFault::ALL.into_iter().find(|single| format!("{single:?}").eq_ignore_ascii_case(&name));
        if single.is_none() {
            eprintln!("unknown fault {name}; the faults are {:?}", SingleFault::ALL);
            return ExitCode::from(2);
        }
    }
    let Ok(numbers) = arguments.iter().map(|text| text.parse()).collect::<Result<Vec<u64>, _>>() else {
        return usage();
    };
    match (option.as_deref(), numbers.as_slice()) {
        (Some("--print"), [_, ..]) => print(&numbers),
        (Some("--only"), [seeds]) => only(single, *seeds, 1),
        (Some("--only"), [seeds, from]) => only(single, *seeds, *from),
        (Some("--twice"), [seeds]) => run(*seeds, 1, twice),
        (Some("--twice"), [seeds, from]) => run(*seeds, *from, twice),
        (None, []) => run(1_000, 1, once),
        (None, [seeds]) => run(*seeds, 1, once),
        (None, [seeds, from]) => run(*seeds, *from, once),
        _ => usage(),
    }
}

fn usage() -> ExitCode {
    eprintln!("{USAGE}");
    ExitCode::from(2)
}

/// Runs seeds and prints their traces.
fn print(seeds: &[u64]) -> ExitCode {
    let mut code = ExitCode::SUCCESS;
    for seed in seeds {
        let report = simulate(&Scenario { events: Events::Printed, ..Scenario::of_seed(*seed) });
        println!("{report:#?}");
        if !report.findings.is_empty() {
            code = ExitCode::FAILURE;
        }
    }
    code
}

fn once(seed: u64) -> Report {
    simulate(&Scenario::of_seed(seed))
}

/// Runs a seed twice, and reports any difference as a finding.
fn twice(seed: u64) -> Report {
    let [mut one, other] = [(); 2].map(|()| simulate(&Scenario { events: Events::Kept, ..Scenario::of_seed(seed) }));
    if one != other {
        let same = one.lines.iter().zip(&other.lines).take_while(|(one, other)| one == other).count();
        let line = |report: &Report| report.lines.get(same).map_or("the end", String::as_str).to_owned();
        one.findings.push(format!(
            "two runs diverge after {same} events (of {} and {}):\n  {}\n  {}",
            one.events,
            other.events,
            line(&one),
            line(&other)
        ));
    }
    one
}

/// Runs seeds with single faults of one kind. A single seed is run with its trace.
fn only(single: Option<SingleFault>, seeds: u64, from: u64) -> ExitCode {
    let outages = std::cell::RefCell::new(Vec::new());
    let code = run(seeds, from, |seed| {
        let events = if seeds == 1 { Events::Printed } else { Events::Dropped };
        let report = simulate(&Scenario { single, events, ..Scenario::of_seed(seed) });
        outages.borrow_mut().push(report.longest_outage_ms);
        report
    });
    let mut outages = outages.into_inner();
    outages.sort_unstable();
    let at = |per_cent: usize| outages.get((outages.len() * per_cent / 100).min(outages.len().saturating_sub(1)));
    println!("longest time without a write, in ms: median {:?}, 90 % {:?}, most {:?}", at(50), at(90), outages.last());
    code
}

fn run(seeds: u64, from: u64, report_of: impl Fn(u64) -> Report) -> ExitCode {
    let (mut failed, mut answered, mut faults) = (Vec::new(), 0, 0);
    for seed in from..from.saturating_add(seeds) {
        let report = report_of(seed);
        answered += report.answered;
        faults += report.faults;
        if !report.findings.is_empty() {
            println!("seed {seed} failed; for its trace, run: scripts/simulate --print {seed}");
            report.findings.iter().for_each(|finding| println!("  {finding}"));
            failed.push(seed);
        }
        if seed % 100 == 0 {
            println!("seed {seed}: {answered} operations answered under {faults} faults so far");
        }
    }
    println!("{seeds} seeds, {answered} operations answered, {faults} faults, failed: {failed:?}");
    if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
