use super::*;
use crate::{
    example::Example,
    status::health::{HealthStatus, health},
};

/// A cluster in which the first node of each pair has been unable to reach the second for 40 s. All reports are fresh.
fn partitioned(nodes: u8, me: NodeId, pairs: &[(NodeId, NodeId)]) -> Example {
    let mut cluster = Example::nodes(nodes);
    cluster.view.me = me;
    for from in 1..=NodeId::from(nodes) {
        let unreached =
            |&(_, to): &(NodeId, NodeId)| (to, ConnectFailure { for_ms: 40_500, ..ConnectFailure::default() });
        let unreached = pairs.iter().filter(|(node, _)| *node == from).map(unreached).collect();
        cluster
            .view
            .reachability
            .insert(from, ReachabilityReport { age_ms: 900, since_request_ms: 900, unreached: Arc::new(unreached) });
    }
    cluster
}

fn problem_text(cluster: &Example) -> String {
    health(&cluster.view).problems.join("\n")
}

/// One node is behind a firewall, as seen from each of the three nodes.
#[test]
fn a_closed_port_is_named_by_every_node_with_what_to_do() {
    for me in 1..=3 {
        let mut cluster = partitioned(3, me, &[(1, 2), (3, 2)]);
        if me == 2 {
            // No reports arrive at this node, but it must not advise starting the other nodes.
            for other in [1, 3] {
                cluster.report(other).age_ms = 40_500;
                cluster.view.reachability.get_mut(&other).unwrap().since_request_ms = 40_500;
            }
        }
        assert_eq!(
            problem_text(&cluster),
            "host2 can connect to other nodes, but no node can reach its port 2380: open it in the firewall (host1 and host3 tried \
             for 40 s).",
            "as seen from host{me}"
        );
        let found = health(&cluster.view);
        assert_eq!(
            (found.status, found.fault_tolerance.can_lose),
            (HealthStatus::Degraded, 0),
            "only two of three voters count"
        );
    }
}

#[test]
fn a_node_that_nobody_reaches_is_not_told_to_start_the_others() {
    let mut cluster = partitioned(3, 2, &[(1, 2), (3, 2)]);
    (cluster.view.quorum, cluster.view.leader) = (false, None);
    for other in [1, 3] {
        cluster.report(other).age_ms = 40_500;
    }
    insta::assert_snapshot!(problem_text(&cluster), @r##"
    No majority: 1 of 3 voters reachable, 2 needed. Streams, sources and fallbacks keep working; configuration changes need a majority.
    host2 can connect to other nodes, but no node can reach its port 2380: open it in the firewall (host1 and host3 tried for 40 s).
    "##);
}

/// The blocked node is running but cannot acknowledge writes, so removing another voter would cost the majority.
#[test]
fn blocked_voter_does_not_count_in_the_removal_check() {
    let cluster = partitioned(3, 1, &[(1, 2), (3, 2)]);
    assert!(crate::nodes::membership::check_removal(&cluster.view, 3).is_err());
    assert!(crate::nodes::membership::check_removal(&cluster.view, 2).is_ok());
}

#[test]
fn partly_and_fully_blocked_ports_are_described_differently() {
    assert_eq!(
        problem_text(&partitioned(3, 2, &[(1, 3)])),
        "host1 does not reach port 2380 of host3 (no response, for 40 s), though host2 does: open that port to all nodes, or \
         fix the network between them."
    );
    let many = problem_text(&partitioned(9, 1, &[(1, 9), (2, 9), (3, 9), (4, 9), (5, 9), (6, 9)]));
    assert!(many.starts_with("host1, host2, host3, host4 and 2 more do not reach port 2380 of host9"), "{many}");
    assert!(many.contains("though host7 and host8 do:"), "{many}");
    let mut refused = partitioned(2, 1, &[]);
    let why = [(FailureKind::Refused, ""), (FailureKind::Other, "its certificate is of another cluster")];
    let mut describe = |(why, said): (FailureKind, &str)| {
        let unreached = ConnectFailure { for_ms: 7_000, why, said: said.into() };
        refused.view.reachability.get_mut(&1).unwrap().unreached = Arc::new([(2, unreached)].into());
        self::problem_text(&refused)
    };
    insta::assert_snapshot!(why.map(&mut describe).join("\n"), @r##"
    host2 can connect to other nodes, but no node can reach its port 2380: open the port in the firewall, or make autoradio-node on host2 listen on that port (--listen-peer-urls) (host1 tried for 7 s).
    host2 can connect to other nodes, but no node can reach its port 2380: its certificate is of another cluster (host1 tried for 7 s).
    "##);
}

#[test]
fn dead_and_restarting_nodes_are_not_reported_as_blocked() {
    let mut cluster = partitioned(3, 1, &[(1, 2), (3, 2)]);
    cluster.report(2).age_ms = 40_500;
    cluster.view.reachability.get_mut(&2).unwrap().age_ms = 40_500;
    assert_eq!(
        problem_text(&cluster),
        "host2 has been unreachable for 40 s. Start autoradio-node there, or remove the node if it is gone for good."
    );
    // Another node reaches host2, so it is running and need not be started.
    cluster.view.reachability.get_mut(&3).unwrap().unreached = Arc::default();
    let only = problem_text(&cluster);
    assert!(only.starts_with("host1 does not reach port 2380 of host2") && !only.contains("Start"), "{only}");
    let mut restarted = partitioned(3, 1, &[(1, 2)]);
    let unreached = ConnectFailure { for_ms: blocked_ports::REPORT_AFTER_MS - 1, ..ConnectFailure::default() };
    restarted.view.reachability.get_mut(&1).unwrap().unreached = Arc::new([(2, unreached)].into());
    assert_eq!(problem_text(&restarted), "");
}

/// Regression test: two of three nodes were down. For a second after one restarted, it was reported as blocked, and it
/// seemed to reach the dead node.
#[test]
fn just_started_node_causes_no_blocked_port_report() {
    for me in 1..=2 {
        let mut cluster = partitioned(3, me, &[(1, 2), (1, 3)]);
        cluster.view.reachability.remove(&3);
        cluster.report(3).age_ms = 40_500;
        cluster.load(2).uptime_s = 1;
        let expected = "host3 has been unreachable for 40 s. Start autoradio-node there, or remove the node if it is gone for good.";
        assert_eq!(problem_text(&cluster), expected, "as seen from host{me}");
    }
}

fn better(cluster: &Example) -> Option<NodeId> {
    better_leader(&cluster.view, &[(2, 7), (3, 9), (4, 8), (5, 8)].into())
}

/// Regression test: a leader behind a blocked port stayed leader, so no node could write and the station went off the
/// air.
#[test]
fn blocked_leader_transfers_to_a_reachable_voter() {
    assert_eq!(better(&partitioned(3, 1, &[])), None);
    assert_eq!(
        successor(&partitioned(3, 1, &[]).view, &BTreeMap::new()),
        Some(3),
        "a healthy leader has a successor too"
    );
    assert_eq!(better(&partitioned(3, 1, &[(2, 1)])), None, "a majority still reaches it");
    assert_eq!(better(&partitioned(3, 1, &[(2, 1), (3, 1)])), Some(3), "node 3 has the longest log");
    let mut full = partitioned(3, 1, &[(2, 1), (3, 1)]);
    full.load(3).disk_full = true;
    assert_eq!(better(&full), Some(2));
    assert_eq!(better(&partitioned(5, 1, &[(2, 1), (3, 1)])), None);
    assert_eq!(better(&partitioned(5, 1, &[(2, 1), (3, 1), (4, 1)])), Some(3));
}

#[test]
fn leader_detects_missing_requests_by_itself() {
    let mut cluster = partitioned(3, 1, &[]);
    for (silent_ms, expected) in [(REPORTS_MISSED_MS - 1, None), (REPORTS_MISSED_MS, Some(3))] {
        cluster.view.reachability.get_mut(&2).unwrap().since_request_ms = silent_ms;
        cluster.view.reachability.get_mut(&3).unwrap().since_request_ms = silent_ms;
        assert_eq!(better(&cluster), expected, "{silent_ms}");
    }
    // Responses are late too. That means a busy machine or a partition, which an election handles.
    cluster.view.reachability.get_mut(&2).unwrap().age_ms = LIVENESS_TIMEOUT_MS;
    cluster.view.reachability.get_mut(&3).unwrap().age_ms = LIVENESS_TIMEOUT_MS;
    assert_eq!(better(&cluster), None);
}

#[test]
fn no_transfer_without_a_better_successor() {
    let all_links = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
    assert_eq!(better(&partitioned(3, 1, &all_links)), None);
    // With two voters, a leader that cannot connect to the other commits nothing.
    assert_eq!(better(&partitioned(2, 1, &[(2, 1)])), None);
    // No node reaches host3 either.
    assert_eq!(better(&partitioned(3, 1, &[(2, 1), (3, 1), (1, 3), (2, 3)])), None);
    // The new leader does not transfer leadership back.
    for me in [2, 3] {
        assert_eq!(better(&partitioned(3, me, &[(2, 1), (3, 1)])), None);
    }
}

#[test]
fn while_voters_change_a_majority_of_each_set_counts() {
    let mut cluster = partitioned(4, 1, &[(3, 1), (4, 1)]);
    cluster.view.voters = vec![1, 2, 3, 4];
    cluster.view.voter_sets = vec![vec![1, 2, 3]];
    assert!(can_lead(&cluster.view, 1));
    cluster.view.voter_sets.push(vec![1, 3, 4]);
    assert!(!can_lead(&cluster.view, 1) && can_lead(&cluster.view, 3));
}

#[test]
fn unknown_fields_and_kinds_are_tolerated() {
    let later = r#"{"for_ms":5,"why":"eaten_by_a_dog","and":{"more":1}}"#;
    let read: ConnectFailure = serde_json::from_str(later).unwrap();
    assert_eq!(read, ConnectFailure { for_ms: 5, why: FailureKind::Other, said: String::new() });
}
