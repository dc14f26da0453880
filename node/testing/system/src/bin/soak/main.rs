//! Soak test: `soak [SECONDS]` runs a mixed workload against a release build and plots the node's resident memory.
//! Exit codes: 0 if memory is stable, 1 if it grows or the node exited, 2 for a usage error.

mod curve;
mod life;
mod node;

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use autoradio_system::{open_files, resident_kib};

use curve::Verdict;
use node::Node;

/// The shortest run. A mount log alone takes 48 seconds to fill up.
const SECONDS_MIN: u64 = 120;
/// Samples per run.
const SAMPLES: u32 = 120;
/// Samples per printed line.
const SAMPLES_A_LINE: usize = 4;
/// The idle time after the workload. A node frees an unused mount one minute after its hold time.
const QUIET: Duration = Duration::from_secs(80);
/// The scale of the plot: a width in characters, and the MiB that it represents.
const BAR: (f64, f64) = (60.0, 300.0);

#[tokio::main]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let seconds = match arguments.as_slice() {
        [] => Some(600),
        [seconds] => seconds.parse().ok().filter(|seconds| *seconds >= SECONDS_MIN),
        _ => None,
    };
    let Some(seconds) = seconds else {
        eprintln!("usage: soak [SECONDS], {SECONDS_MIN} at least");
        return ExitCode::from(2);
    };
    let mut node = Node::start();
    println!("{:>7} {:>10} {:>6}", "time", "resident", "files");
    let life = life::begin(&node.ports);
    let Some(samples) = watch(&mut node, Duration::from_secs(seconds)).await else {
        let log = node.loopback.log();
        let tail: Vec<_> = log.lines().rev().take(20).collect();
        tail.iter().rev().for_each(|line| eprintln!("{line}"));
        eprintln!("soak: the node exited");
        return ExitCode::FAILURE;
    };
    drop(life);
    tokio::time::sleep(QUIET).await;
    let left = resident(&node);
    println!("idle for {QUIET:?}: {left:.1} MiB, {} files", open_files(node.pid()));
    let Some(verdict) = Verdict::of(&samples, left) else { return ExitCode::FAILURE };
    let Verdict { before, after, .. } = verdict;
    let word = verdict.complaint().unwrap_or("flat");
    println!("{word}: {before:.1} MiB in the second third of the time, {after:.1} MiB in the last (medians)");
    if verdict.complaint().is_none() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[allow(clippy::cast_precision_loss, reason = "approximate figures for display")]
fn resident(node: &Node) -> f64 {
    resident_kib(node.pid()) as f64 / 1_024.0
}

/// Samples resident memory in MiB at regular intervals. Returns `None` if the node exited.
async fn watch(node: &mut Node, length: Duration) -> Option<Vec<f64>> {
    let (began, mut samples) = (Instant::now(), Vec::new());
    for number in 1..=SAMPLES {
        tokio::time::sleep((length * number / SAMPLES).saturating_sub(began.elapsed())).await;
        if node.process.status().is_some() {
            return None;
        }
        samples.push(resident(node));
        if samples.len().is_multiple_of(SAMPLES_A_LINE) {
            let (mib, seconds) = (samples.last()?, began.elapsed().as_secs());
            // The clamp keeps the cast in range.
            let bar = "#".repeat((mib / BAR.1 * BAR.0).clamp(0.0, BAR.0 * 3.0) as usize);
            println!("{:>4}:{:02} {mib:>6.1} MiB {:>6} {bar}", seconds / 60, seconds % 60, open_files(node.pid()));
        }
    }
    Some(samples)
}
