//! Firewalls that block one node's peer port.

use std::time::{Duration, SystemTime};

use autoradio_system::{Cluster, Host, TIMEOUT, Writer, raise_priority, record_time, wait_until};
use serde_json::Value;

/// Applies `rule` to incoming connections, as a firewall does. Outgoing connections still work.
fn close(cluster: &Cluster, n: usize, rule: &str) {
    nft(cluster, n, "add table inet shut");
    nft(cluster, n, "add chain inet shut in { type filter hook input priority 0 ; }");
    nft(cluster, n, &format!("add rule inet shut in {rule}"));
}

fn open(cluster: &Cluster, n: usize) {
    nft(cluster, n, "delete table inet shut");
}

fn nft(cluster: &Cluster, n: usize, rule: &str) {
    let done = cluster.testbed.exec(Host::Node(n), &["nft", rule]);
    assert!(done.status.success(), "nft {rule}: {}", String::from_utf8_lossy(&done.stderr));
}

fn problems(cluster: &Cluster, n: usize) -> String {
    let status = cluster.status(n);
    let problems = status["problems"].as_array().into_iter().flatten().filter_map(Value::as_str);
    problems.collect::<Vec<_>>().join("\n")
}

/// Regression test: a node behind a closed port stayed or became the leader, and the cluster rejected all changes until
/// the firewall was fixed.
#[test]
#[ignore = "needs root, network namespaces and nft"]
fn leader_behind_a_closed_port_hands_over_and_all_nodes_report_it() {
    raise_priority();
    let cluster = Cluster::up(3);
    let shut = cluster.wait_leader(1);
    let others: Vec<usize> = (1..=3).filter(|n| *n != shut).collect();
    let writer = Writer::start(&cluster.testbed, &others.iter().map(|n| Host::Node(*n)).collect::<Vec<_>>());
    writer.wait_more(50);

    let since = SystemTime::now();
    close(&cluster, shut, "tcp dport 2380 drop");
    let (next, _) = wait_until("another leads", TIMEOUT, || cluster.leader(others[0]).filter(|leader| *leader != shut));
    writer.wait_more(200);
    let gap = writer.longest_gap(since);
    record_time("writes pause when the leader's port is closed", gap, Duration::from_secs(4));

    let said =
        format!("host{shut} can connect to other nodes, but no node can reach its port 2380: open it in the firewall");
    for n in 1..=3 {
        let names_it = || Some(problems(&cluster, n)).filter(|problems| problems.contains(&said));
        let (problems, _) = wait_until(&format!("host{n} names the port"), TIMEOUT, names_it);
        assert!(!problems.contains("Start autoradio-node"), "host{n}: {problems}");
    }
    // The problem is already shown when only one of the two nodes has reported it.
    wait_until("both others say that they do not reach it", TIMEOUT, || {
        let member = cluster.member(others[0], &format!("host{shut}"));
        (member["unreached_by"].as_array().map(Vec::len) == Some(2)).then_some(())
    });
    assert_eq!(cluster.wait_leader(others[1]), next, "the closed node has not deposed its successor");

    open(&cluster, shut);
    (1..=3).for_each(|n| cluster.wait_healthy(n));
    let keys = writer.finish();
    assert!(keys.len() > 250);
}

/// One node cannot reach another, while the third reaches both. The cluster keeps working and reports the blocked link.
#[test]
#[ignore = "needs root, network namespaces and nft"]
fn port_closed_to_one_node_is_reported() {
    raise_priority();
    let cluster = Cluster::up(3);
    let logged_bytes = cluster.log(2).len();
    close(&cluster, 3, "ip saddr 10.77.0.1 tcp dport 2380 reject with tcp reset");
    for n in 1..=3 {
        wait_until(&format!("host{n} says it"), TIMEOUT, || {
            let problems = problems(&cluster, n);
            let said = problems.contains("host1 does not reach port 2380 of host3 (refused, for ")
                && problems.contains("though host2 does: open that port to all nodes");
            said.then_some(())
        });
    }
    wait_until("host2 has a majority", TIMEOUT, || (cluster.status(2)["quorum"] == true).then_some(()));
    let log = cluster.log(2).split_off(logged_bytes);
    assert!(!log.contains("no majority of the"), "host2 lost its majority: {log}");
}
