//! Runs etcd clients while another process injects faults, then checks the recorded history.
//!
//! `chaos-load SECONDS FAULTS ENDPOINT…` reads, writes and swaps keys, takes locks on short leases, and runs a watcher
//! at each endpoint. Once every watcher has caught up, the program checks linearizability, revisions, watches, locks,
//! and that all members have the same state. It exits with 0 if all checks pass, and with 1 otherwise.
//!
//! Each line of the file FAULTS is `MILLISECONDS HOST WHAT`: the Unix time, the number of the affected endpoint (or 0),
//! and a description. For each fault, the program prints the longest write outage at the unaffected endpoints. The
//! measurement ends at the next line that reports recovery.

mod clients;
mod finals;
mod locks;
mod record;
mod watching;

use std::{path::Path, process::ExitCode, time::Duration};

use autoradio_check::{
    Op, TimeUs, Verdict, check_final_states, check_revisions, check_watches, linearizable, longest_outage_us,
};
use tokio::task::JoinSet;
use tonic::transport::{Channel, Endpoint};

use record::Recorder;

/// The prefix of all keys.
pub(crate) const KEYS: &str = "chaos/";
/// Clients per endpoint. A client moves to another endpoint if its own does not respond.
const CLIENTS_EACH: usize = 2;
/// How long a healed cluster may take until every watcher has caught up and all members are equal.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);
/// The most steps per key that the linearizability search may take.
const STEPS_MAX: usize = 20_000_000;
/// Outages within this time after a fault are attributed to the fault. A `RECOVERED` line in the fault log ends the
/// period early.
const OUTAGE_WITHIN_US: TimeUs = 30_000_000;
const RECOVERED: &str = "well: ";

#[tokio::main]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [seconds, faults, endpoints @ ..] = arguments.as_slice() else { return usage() };
    let (Ok(seconds), false) = (seconds.parse(), endpoints.is_empty()) else { return usage() };
    match run(Duration::from_secs(seconds), Path::new(faults), endpoints).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("FAILED: {error}");
            ExitCode::FAILURE
        }
    }
}

fn usage() -> ExitCode {
    eprintln!("chaos-load SECONDS FAULTS ENDPOINT…");
    ExitCode::from(2)
}

/// Connects with keep-alives, so that a dead server is noticed.
fn connect(url: &str) -> Channel {
    let endpoint = Endpoint::from_shared(url.to_owned()).expect("endpoints are URLs");
    endpoint
        .tcp_nodelay(true)
        .connect_timeout(Duration::from_secs(1))
        .http2_keep_alive_interval(Duration::from_secs(1))
        .keep_alive_timeout(Duration::from_secs(2))
        .keep_alive_while_idle(true)
        .connect_lazy()
}

async fn run(duration: Duration, faults: &Path, endpoints: &[String]) -> Result<(), Box<dyn std::error::Error>> {
    let channels: Vec<_> = endpoints.iter().map(|url| connect(url)).collect();
    let recorder = Recorder::new();
    let first = clients::first_revision(&channels).await?;
    let mut tasks = JoinSet::new();
    for number in 0..CLIENTS_EACH * channels.len() {
        tasks.spawn(clients::client(number, channels.clone(), recorder.clone(), duration));
    }
    tasks.spawn(clients::probe(channels.clone(), recorder.clone(), duration));
    for number in locks::numbers() {
        tasks.spawn(locks::client(number, channels.clone(), recorder.clone(), duration));
    }
    let mut watchers = JoinSet::new();
    for (number, channel) in channels.iter().enumerate() {
        let name = format!("at {}", endpoints[number]);
        watchers.spawn(watching::watch_to_the_end(name, channel.clone(), first));
    }
    tasks.join_all().await;
    report(&recorder, endpoints.len(), faults);
    let converged = async {
        let last = clients::put_end_marker(&channels, &recorder).await;
        let mut watched = watchers.join_all().await;
        watched.push(watching::watch_to_the_end("replay".into(), channels[0].clone(), first).await);
        (finals::read_all(endpoints, &channels, last).await, watched)
    };
    let converged = tokio::time::timeout(CONVERGENCE_TIMEOUT, converged).await;
    let (finals, watched) =
        converged.map_err(|_| format!("the cluster had not converged {CONVERGENCE_TIMEOUT:?} after the last fault"))?;
    let history = recorder.history();
    check(&history).map_err(|violation| violation.to_string())?;
    let holds = recorder.holds();
    autoradio_check::check_locks(&holds)?;
    println!("locks changed hands {} times, and never had two holders", holds.len());
    check_watches(&watched, &history)?;
    check_final_states(&finals, watched.last().map(|replay| replay.changes.as_slice()))?;
    let events = watched.first().map_or(0, |watched| watched.changes.len());
    println!("{} watchers saw the same {events} events; {} members are equal", watched.len(), finals.len());
    Ok(())
}

fn check(history: &[Op]) -> Result<(), Box<dyn std::error::Error>> {
    check_revisions(history)?;
    match linearizable(history, STEPS_MAX) {
        Verdict::Holds { operations } => println!("linearizable: an order was found for {operations} operations"),
        Verdict::Violated(violation) => return Err(violation),
        Verdict::Undecided(keys) => return Err(format!("undecided within {STEPS_MAX} steps: {keys:?}").into()),
    }
    Ok(())
}

/// Prints the number of operations and the outage after each fault.
fn report(recorder: &Recorder, endpoints: usize, faults: &Path) {
    let history = recorder.history();
    // The probes, grouped by endpoint.
    let probes: Vec<Vec<Op>> = (0..endpoints)
        .map(|endpoint| history.iter().filter(|op| clients::probed(op, endpoints) == Some(endpoint)).cloned().collect())
        .collect();
    let answered = history.iter().filter(|op| op.is_completed()).count();
    println!("{} operations, {answered} answered", history.len());
    let text = std::fs::read_to_string(faults).unwrap_or_default();
    let read = |line: &'_ str| {
        let (at, rest) = line.split_once(' ')?;
        let (host, what) = rest.split_once(' ')?;
        Some((recorder.since_start_us(at.parse().ok()?)?, host.parse::<usize>().ok()?, what.to_owned()))
    };
    let lines: Vec<_> = text.lines().filter_map(read).collect();
    for (n, (at, host, what)) in lines.iter().enumerate().filter(|(_, (.., what))| !what.starts_with(RECOVERED)) {
        let recovered = lines[n..].iter().find(|(.., what)| what.starts_with(RECOVERED)).map(|(at, ..)| *at);
        let until = recovered.unwrap_or(TimeUs::MAX).min(at + OUTAGE_WITHIN_US);
        let others = probes.iter().enumerate().filter(|(endpoint, _)| endpoint + 1 != *host);
        let longest = others.map(|(_, probes)| longest_outage_us(probes, *at, until)).max().unwrap_or(0);
        println!("outage {} ms after: {what}", longest / 1_000);
    }
}
