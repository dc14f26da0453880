//! Repeats `etcdctl check perf` on an overloaded machine. No node may freeze.

use std::time::{Duration, Instant};

use autoradio_system::{Cluster, Host, TIMEOUT, record_time, wait_until};

use super::{
    nemesis::{HOSTS, busy},
    number_from,
};

/// The number of competing busy processes.
const BUSY: usize = 4;
/// The default duration of the test. It covers the longest time that the freeze needed to appear.
const SECONDS: u64 = 210;
const CHECK_TIMEOUT: Duration = Duration::from_secs(150);
/// How long a node may be unresponsive. The watchdog ends a frozen node after ten seconds.
const UNRESPONSIVE_MAX: Duration = Duration::from_secs(10);

/// Whether the node's HTTP server responds within a second.
fn answers(cluster: &Cluster, n: usize) -> bool {
    let url = format!("http://{}/healthz", Host::Node(n).ip());
    let output = cluster.testbed.exec(Host::Client, &["curl", "--silent", "--max-time", "1", &url]);
    !output.stdout.is_empty()
}

/// Regression test: a leader froze permanently after one to three and a half minutes of this load.
#[test]
#[ignore = "needs root and network namespaces"]
fn nobody_freezes_under_ordinary_writes() {
    let lasts = Duration::from_secs(number_from("AUTORADIO_CHAOS_SECONDS").unwrap_or(SECONDS));
    let mut cluster = Cluster::up(HOSTS);
    let _busy = busy(&cluster, BUSY);
    let endpoints: Vec<_> = (1..=HOSTS).map(|n| format!("{}:2379", Host::Node(n).ip())).collect();
    let endpoints = endpoints.join(",");
    let check = ["env", "ETCDCTL_API=3", "etcdctl", "--endpoints", &endpoints, "check", "perf", "--load=s"];
    let (begun, mut last_seen, mut longest) = (Instant::now(), vec![Instant::now(); HOSTS], Duration::ZERO);
    for turn in 1.. {
        let mut job = cluster.testbed.spawn(Host::Client, "perf.log", &check);
        wait_until("the end of a check", CHECK_TIMEOUT, || {
            for n in 1..=HOSTS {
                let silent = last_seen[n - 1].elapsed();
                if answers(&cluster, n) {
                    last_seen[n - 1] = Instant::now();
                    longest = longest.max(silent);
                }
                assert!(silent < TIMEOUT, "host{n} is frozen: nothing was heard of it for {silent:?}");
            }
            (!job.running()).then_some(())
        });
        let report = cluster.testbed.log("perf.log");
        let last: Vec<_> = report.lines().filter(|line| line.contains("PASS") || line.contains("FAIL")).collect();
        println!("check {turn}: {}", last.join("; "));
        assert!(!last.is_empty(), "the check did not come to its end: {report}");
        if begun.elapsed() >= lasts {
            break;
        }
    }
    for n in 1..=HOSTS {
        assert!(cluster.is_running(n), "host{n} ended: {}", cluster.log(n));
    }
    record_time("a node is unresponsive under load", longest, UNRESPONSIVE_MAX);
}
