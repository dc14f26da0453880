use super::*;
use crate::{
    example::Example,
    health::{HealthWord, health},
};

/// A cluster in which the first node of each pair has been unable to reach the second for 40 s. All reports are fresh.
fn cut(nodes: u8, me: NodeId, pairs: &[(NodeId, NodeId)]) -> Example {
    let mut it = Example::nodes(nodes);
    it.view.me = me;
    for from in 1..=NodeId::from(nodes) {
        let unreached = |&(_, to): &(NodeId, NodeId)| (to, Unreached { for_ms: 40_500, ..Unreached::default() });
        let unreached = pairs.iter().filter(|(node, _)| *node == from).map(unreached).collect();
        it.view.told.insert(from, Told { age_ms: 900, silent_ms: 900, unreached: Arc::new(unreached) });
    }
    it
}

fn said(it: &Example) -> String {
    health(&it.view).problems.join("\n")
}

/// One node is behind a firewall, as seen from each of the three nodes.
#[test]
fn a_closed_port_is_named_by_every_node_with_what_to_do() {
    for me in 1..=3 {
        let mut it = cut(3, me, &[(1, 2), (3, 2)]);
        if me == 2 {
            // No reports arrive at this node, but it must not advise starting the other nodes.
            for other in [1, 3] {
                it.heard(other).age_ms = 40_500;
                it.view.told.get_mut(&other).unwrap().silent_ms = 40_500;
            }
        }
        assert_eq!(
            said(&it),
            "host2 can connect to other nodes, but no node can reach its port 2380: open it in the firewall (host1 and host3 tried \
             for 40 s).",
            "as seen from host{me}"
        );
        let found = health(&it.view);
        assert_eq!((found.word, found.survival.can_lose), (HealthWord::Degraded, 0), "only two of three voters count");
    }
}

#[test]
fn a_node_that_nobody_reaches_is_not_told_to_start_the_others() {
    let mut it = cut(3, 2, &[(1, 2), (3, 2)]);
    (it.view.quorum, it.view.leader) = (false, None);
    for other in [1, 3] {
        it.heard(other).age_ms = 40_500;
    }
    insta::assert_snapshot!(said(&it), @r##"
    No majority: 1 of 3 voters reachable, 2 needed. Streams, sources and fallbacks go on; configuration changes need a majority.
    host2 can connect to other nodes, but no node can reach its port 2380: open it in the firewall (host1 and host3 tried for 40 s).
    "##);
}

/// The blocked node is running but cannot acknowledge writes, so removing another voter would cost the majority.
#[test]
fn who_is_not_reached_does_not_count_when_another_is_to_be_removed() {
    let it = cut(3, 1, &[(1, 2), (3, 2)]);
    assert!(crate::membership::check_removal(&it.view, 3).is_err());
    assert!(crate::membership::check_removal(&it.view, 2).is_ok());
}

#[test]
fn what_is_closed_to_some_is_told_from_what_is_closed_to_all() {
    assert_eq!(
        said(&cut(3, 2, &[(1, 3)])),
        "host1 does not reach port 2380 of host3 (no answer, for 40 s), though host2 does: open it there to all nodes, or \
         fix the network between them."
    );
    let many = said(&cut(9, 1, &[(1, 9), (2, 9), (3, 9), (4, 9), (5, 9), (6, 9)]));
    assert!(many.starts_with("host1, host2, host3, host4 and 2 more do not reach port 2380 of host9"), "{many}");
    assert!(many.contains("though host7 and host8 do:"), "{many}");
    let mut refused = cut(2, 1, &[]);
    let why = [(Why::Refused, ""), (Why::Other, "its certificate is of another cluster")];
    let mut say = |(why, said): (Why, &str)| {
        let unreached = Unreached { for_ms: 7_000, why, said: said.into() };
        refused.view.told.get_mut(&1).unwrap().unreached = Arc::new([(2, unreached)].into());
        self::said(&refused)
    };
    insta::assert_snapshot!(why.map(&mut say).join("\n"), @r##"
    host2 can connect to other nodes, but no node can reach its port 2380: open it in the firewall, or make autoradio-node listen on it (--listen-peer-urls) on host2 (host1 tried for 7 s).
    host2 can connect to other nodes, but no node can reach its port 2380: its certificate is of another cluster (host1 tried for 7 s).
    "##);
}

#[test]
fn the_dead_have_no_port_and_who_starts_anew_is_left_alone() {
    let mut it = cut(3, 1, &[(1, 2), (3, 2)]);
    it.heard(2).age_ms = 40_500;
    it.view.told.get_mut(&2).unwrap().age_ms = 40_500;
    assert_eq!(
        said(&it),
        "host2 has been unreachable for 40 s. Start autoradio-node there, or remove the node if it is gone for good."
    );
    // Another node reaches host2, so it is running and need not be started.
    it.view.told.get_mut(&3).unwrap().unreached = Arc::default();
    let only = said(&it);
    assert!(only.starts_with("host1 does not reach port 2380 of host2") && !only.contains("Start"), "{only}");
    let mut anew = cut(3, 1, &[(1, 2)]);
    let unreached = Unreached { for_ms: SAID_BEFORE_MS, ..Unreached::default() };
    anew.view.told.get_mut(&1).unwrap().unreached = Arc::new([(2, unreached)].into());
    assert_eq!(said(&anew), "");
}

/// Just below the time after which a blocked port is reported.
const SAID_BEFORE_MS: u64 = 4_999;

/// Regression test: two of three nodes were down. For a second after one restarted, it was reported as blocked, and it
/// seemed to reach the dead node.
#[test]
fn who_has_just_started_is_behind_no_firewall_and_knows_of_none() {
    for me in 1..=2 {
        let mut it = cut(3, me, &[(1, 2), (1, 3)]);
        it.view.told.remove(&3);
        it.heard(3).age_ms = 40_500;
        it.load(2).uptime_s = 1;
        let silent = "host3 has been unreachable for 40 s. Start autoradio-node there, or remove the node if it is gone for good.";
        assert_eq!(said(&it), silent, "as seen from host{me}");
    }
}

fn better(it: &Example) -> Option<NodeId> {
    better_leader(&it.view, &[(2, 7), (3, 9), (4, 8), (5, 8)].into())
}

/// Regression test: a leader behind a blocked port stayed leader, so no node could write and the station went off the
/// air.
#[test]
fn a_leader_that_is_not_reached_hands_on_to_whom_a_majority_reaches() {
    assert_eq!(better(&cut(3, 1, &[])), None);
    assert_eq!(successor(&cut(3, 1, &[]).view, &BTreeMap::new()), Some(3), "a healthy leader has a successor too");
    assert_eq!(better(&cut(3, 1, &[(2, 1)])), None, "a majority still reaches it");
    assert_eq!(better(&cut(3, 1, &[(2, 1), (3, 1)])), Some(3), "node 3 has the longest log");
    let mut full = cut(3, 1, &[(2, 1), (3, 1)]);
    full.load(3).disk_full = true;
    assert_eq!(better(&full), Some(2));
    assert_eq!(better(&cut(5, 1, &[(2, 1), (3, 1)])), None);
    assert_eq!(better(&cut(5, 1, &[(2, 1), (3, 1), (4, 1)])), Some(3));
}

#[test]
fn a_leader_needs_not_be_told_that_nobody_calls_it() {
    let mut it = cut(3, 1, &[]);
    for (silent_ms, expected) in [(REPORTS_MISSED_MS - 1, None), (REPORTS_MISSED_MS, Some(3))] {
        it.view.told.get_mut(&2).unwrap().silent_ms = silent_ms;
        it.view.told.get_mut(&3).unwrap().silent_ms = silent_ms;
        assert_eq!(better(&it), expected, "{silent_ms}");
    }
    // Responses are late too. That means a busy machine or a partition, which an election handles.
    it.view.told.get_mut(&2).unwrap().age_ms = HEARD_LIMIT_MS;
    it.view.told.get_mut(&3).unwrap().age_ms = HEARD_LIMIT_MS;
    assert_eq!(better(&it), None);
}

#[test]
fn a_successor_that_is_no_better_is_none() {
    let everybody = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
    assert_eq!(better(&cut(3, 1, &everybody)), None);
    // With two voters, a leader that cannot connect to the other commits nothing.
    assert_eq!(better(&cut(2, 1, &[(2, 1)])), None);
    // No node reaches host3 either.
    assert_eq!(better(&cut(3, 1, &[(2, 1), (3, 1), (1, 3), (2, 3)])), None);
    // The new leader does not transfer leadership back.
    for me in [2, 3] {
        assert_eq!(better(&cut(3, me, &[(2, 1), (3, 1)])), None);
    }
}

#[test]
fn while_voters_change_a_majority_of_each_set_counts() {
    let mut it = cut(4, 1, &[(3, 1), (4, 1)]);
    it.view.voters = vec![1, 2, 3, 4];
    it.view.voter_sets = vec![vec![1, 2, 3]];
    assert!(can_lead(&it.view, 1));
    it.view.voter_sets.push(vec![1, 3, 4]);
    assert!(!can_lead(&it.view, 1) && can_lead(&it.view, 3));
}

#[test]
fn versions_understand_each_other() {
    let later = r#"{"for_ms":5,"why":"eaten_by_a_dog","and":{"more":1}}"#;
    let read: Unreached = serde_json::from_str(later).unwrap();
    assert_eq!(read, Unreached { for_ms: 5, why: Why::Other, said: String::new() });
}

//~ said#0>problem_text cut>partitioned anew>restarted say>describe silent>expected everybody>all_links SAID_BEFORE_MS>BELOW_THRESHOLD_MS it>cluster who_is_not_reached_does_not_count_when_another_is_to_be_removed>blocked_voter_does_not_count_in_the_removal_check what_is_closed_to_some_is_told_from_what_is_closed_to_all>partly_and_fully_blocked_ports_are_described_differently the_dead_have_no_port_and_who_starts_anew_is_left_alone>dead_and_restarting_nodes_are_not_reported_as_blocked who_has_just_started_is_behind_no_firewall_and_knows_of_none>just_started_node_causes_no_blocked_port_report a_leader_that_is_not_reached_hands_on_to_whom_a_majority_reaches>blocked_leader_transfers_to_a_reachable_voter a_leader_needs_not_be_told_that_nobody_calls_it>leader_detects_missing_requests_by_itself a_successor_that_is_no_better_is_none>no_transfer_without_a_better_successor versions_understand_each_other>unknown_fields_and_kinds_are_tolerated
