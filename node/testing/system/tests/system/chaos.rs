//! Injects faults into real nodes, first one at a time and then overlapping, while `chaos-load` checks the clients'
//! histories. The test runs for 90 seconds; `scripts/chaos` runs it for ten minutes.

use std::{
    fs::File,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use autoradio_system::{Cluster, Host, program, record_time, wait_until};

use faults::{Fault, Kind};
use nemesis::{HOSTS, Nemesis};

mod audio;
mod faults;
mod nemesis;
mod perf;

/// How long the clients run, unless `AUTORADIO_CHAOS_SECONDS` is set.
const SECONDS: u64 = 90;
/// The run starts with this many leader kills in a healthy cluster.
const LEADERS: usize = 3;
/// The goal for the write outage after a single fault. Exceeding it fails the test only under `scripts/chaos`, which
/// sets `AUTORADIO_CHAOS_OUTAGE_MS`.
const OUTAGE_GOAL: Duration = Duration::from_secs(4);
/// The clients keep running for this long after the last fault.
const QUIET: Duration = Duration::from_secs(4);
/// How long `chaos-load` may take to wait for convergence and run its checks.
const CHECK_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) fn number_from(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// Chooses the run's seed, and prints it.
pub(super) fn seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis() as u64;
    let seed = number_from("AUTORADIO_CHAOS_SEED").unwrap_or(now).max(1);
    println!("AUTORADIO_CHAOS_SEED={seed} makes the same faults, though not at the same instants");
    seed
}

/// The faults to inject: those in `AUTORADIO_CHAOS_FAULTS`, or by default all that this machine supports.
fn kinds(cluster: &mut Cluster) -> Vec<Kind> {
    let named = std::env::var("AUTORADIO_CHAOS_FAULTS").unwrap_or_default();
    let is_selected = |kind: &Kind| named.is_empty() || named.split([' ', ',']).any(|name| name == kind.name());
    let selected: Vec<_> = Kind::ALL.into_iter().filter(is_selected).collect();
    assert!(!selected.is_empty(), "{named}: no such fault; there are {}", Kind::ALL.map(Kind::name).join(", "));
    selected
        .into_iter()
        .filter(|kind| kind.prepare(cluster).inspect_err(|reason| skip_fault(*kind, reason)).is_ok())
        .collect()
}

fn skip_fault(kind: Kind, reason: &str) {
    autoradio_skip::skip(format_args!("the fault {}: {reason}", kind.name()));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn no_promise_is_broken_under_chaos() {
    let seconds = number_from("AUTORADIO_CHAOS_SECONDS").unwrap_or(SECONDS);
    let seed = seed();
    let mut cluster = Cluster::idle(HOSTS, &["--icecast", "off"]);
    let kinds = kinds(&mut cluster);
    cluster.form(HOSTS);

    let path = cluster.testbed.folder("chaos").join("faults");
    let faults = File::create(&path).expect("a file in the testbed's folder");
    let (binary, path) = (program("chaos-load").display().to_string(), path.display().to_string());
    let endpoints: Vec<_> = (1..=HOSTS).map(|n| format!("http://{}:2379", Host::Node(n).ip())).collect();
    let duration = seconds.to_string();
    let mut line = vec![binary.as_str(), &duration, &path];
    line.extend(endpoints.iter().map(String::as_str));
    let mut load = cluster.testbed.spawn(Host::Client, "chaos-load.log", &line);
    let (begun, lasts) = (Instant::now(), Duration::from_secs(seconds));

    let mut nemesis = Nemesis::new(&mut cluster, seed, faults);
    if kinds.contains(&Kind::Killed) {
        (0..LEADERS).for_each(|_| nemesis.alone(Fault::of_leader(Kind::Killed)));
    }
    for fault in nemesis.shuffled(Fault::alone(&kinds)) {
        if begun.elapsed() < lasts / 2 {
            nemesis.alone(fault);
        }
    }
    while begun.elapsed() + QUIET < lasts {
        nemesis.begin_any(&kinds);
        nemesis.wait_a_little();
    }
    nemesis.end_all();
    let left = lasts.saturating_sub(begun.elapsed());
    wait_until("the clients' end", left + CHECK_TIMEOUT, || (!load.running()).then_some(()));

    let report = cluster.testbed.log("chaos-load.log");
    println!("{report}");
    assert!(report.contains("members are equal") && !report.contains("FAILED"), "a promise was broken, seed {seed}");
    let longest_ms = longest_alone_ms(&report);
    record_time("writes pause after a single fault", Duration::from_millis(longest_ms), OUTAGE_GOAL);
    if let Some(most_ms) = number_from("AUTORADIO_CHAOS_OUTAGE_MS") {
        assert!(longest_ms <= most_ms, "{longest_ms} ms without a write after a single fault, seed {seed}");
    }
}

/// The longest write outage after a single fault.
fn longest_alone_ms(report: &str) -> u64 {
    let outage = |line: &str| line.strip_prefix("outage ")?.split(' ').next()?.parse::<u64>().ok();
    let alone = report.lines().filter(|line| line.contains(nemesis::ALONE));
    alone.filter_map(outage).max().expect("there was a single fault")
}
