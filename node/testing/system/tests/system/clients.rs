//! Third-party client libraries keep working while the leader is killed, and a paused leader serves no stale reads.

use std::time::{Duration, Instant};

use autoradio_system::{Cluster, Host, Job, TIMEOUT, wait_until};

/// The client's output line after which the leader is killed, in the middle of the workload.
const KILL_AFTER: &str = "acknowledged 100\n";

/// The timeout of a client's workload, which includes an election and more than one lease TTL.
const WORKLOAD_TIMEOUT: Duration = Duration::from_secs(90);

/// Runs a client on the client's host, and kills the leader in the middle of its work.
fn works_through_a_kill(log: &str, command: &[&str], endpoint: impl Fn(usize) -> String) {
    let mut cluster = Cluster::up(3);
    let endpoints: Vec<String> = (1..=3).map(endpoint).collect();
    let line: Vec<&str> = command.iter().copied().chain(endpoints.iter().map(String::as_str)).collect();
    let mut client = cluster.testbed.spawn(Host::Client, log, &line);
    let wrote = |cluster: &Cluster, client: &mut Job, text: &str| {
        let said = cluster.testbed.log(log);
        assert!(said.contains(text) || client.running(), "the client ended: {said}");
        cluster.testbed.log(log).contains(text).then_some(())
    };
    wait_until("the client is at work", WORKLOAD_TIMEOUT, || wrote(&cluster, &mut client, KILL_AFTER));
    let victim = cluster.wait_leader(1);
    cluster.kill(victim);
    let killed = Instant::now();
    wait_until("the client has done its work", WORKLOAD_TIMEOUT, || wrote(&cluster, &mut client, "all is well\n"));
    println!("{log}: done {:?} after host{victim}, the leader, was killed", killed.elapsed());
}

#[cfg(feature = "foreign")]
#[test]
#[ignore = "needs root and network namespaces"]
fn rusts_etcd_client_works_through_a_kill() {
    let program = autoradio_system::program("foreign-client");
    let program = program.to_str().expect("a plain path");
    works_through_a_kill("etcd-client", &[program], |n| format!("http://{}:2379", Host::Node(n).ip()));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn pythons_etcd3_works_through_a_kill() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/system/clients/etcd3_client.py");
    works_through_a_kill("python-etcd3", &["/usr/bin/python3", script], |n| Host::Node(n).ip());
}

/// Guards against etcd's bug 20418: a leader that resumed from a pause returned stale data to linearizable reads.
#[test]
#[ignore = "needs root and network namespaces"]
fn paused_leader_serves_no_stale_reads() {
    let cluster = Cluster::up(3);
    let etcdctl = |n: usize, words: &[&str]| {
        let endpoint = format!("{}:2379", Host::Node(n).ip());
        let line =
            [&["env", "ETCDCTL_API=3", "etcdctl", "--command-timeout=2s", "--endpoints", &endpoint], words].concat();
        let output = cluster.testbed.exec(Host::Client, &line);
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    for round in 1..=3 {
        let stopped = cluster.wait_leader(1);
        let other = if stopped == 1 { 2 } else { 1 };
        assert!(etcdctl(stopped, &["put", "k", &format!("{round} before")]).is_some());
        cluster.pause(stopped);
        let after = format!("{round} after");
        wait_until("another leader takes a write", TIMEOUT, || etcdctl(other, &["put", "k", &after]));
        cluster.resume(stopped);
        // Read immediately and repeatedly. A failed read is acceptable, but a stale one is not.
        let mut answers = 0;
        wait_until("it has answered", TIMEOUT, || {
            let found = etcdctl(stopped, &["get", "k", "--print-value-only"])?;
            assert_eq!(found, after, "a linearizable read at the one that was stopped");
            answers += 1;
            (answers == 5).then_some(())
        });
    }
}
