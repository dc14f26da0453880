//! Each message arrives, and arrives once.

use super::*;

#[test]
fn one_message_follows_the_delay_and_one_the_recovery() {
    let mut cluster = Simulation::new(3);
    cluster.disconnect();
    assert_eq!(cluster.run(10), NONE);
    assert_eq!(cluster.run(1), [DEAD_AIR]);
    let text =
        "Since Tue 5 Jan, 20:00:05 UTC: no source is connected.\nListeners of /a hear nothing.\nCheck the encoder";
    assert!(cluster.last().text.starts_with(text), "{}", cluster.last().text);
    assert_eq!(cluster.run(600), NONE);
    cluster.connect("/a");
    assert_eq!(cluster.run(6), [DEAD_AIR_ENDED]);
    assert_eq!(cluster.received[0].since, cluster.received[1].since);
    assert_eq!(cluster.run(600), NONE);
}

#[test]
fn message_arrives_once_whenever_its_sender_dies() {
    for (delivery_ms, steps) in [0, 4_000].into_iter().flat_map(|ms| (0..40).map(move |steps| (ms, steps))) {
        let mut cluster = Simulation::new(3);
        (cluster.alert().conditions, cluster.delivery_ms) = (vec![Condition::DeadAir], delivery_ms);
        cluster.disconnect();
        (0..steps).for_each(|_| cluster.step());
        cluster.halted.insert(1);
        cluster.run(11);
        cluster.restart(1);
        cluster.run(30);
        assert_eq!(
            cluster.received.iter().map(|it| &it.title).collect::<Vec<_>>(),
            [DEAD_AIR],
            "death at step {steps}"
        );
    }
}

#[test]
fn survivor_of_two_nodes_reports_without_a_majority() {
    for dead in [1, 2] {
        let mut cluster = Simulation::new(2);
        cluster.halted.insert(dead);
        let down =
            BTreeSet::from([format!("Server host{dead} is down"), "Too few servers are up to accept changes".into()]);
        assert_eq!(BTreeSet::from_iter(cluster.run(15)), down);
        cluster.restart(dead);
        let back = [format!("Resolved: server host{dead} is back"), "Resolved: changes are accepted again".into()];
        assert_eq!(cluster.run(60), back);
        assert_eq!(cluster.received.len(), 4);
    }
}

#[test]
fn rolling_restarts_and_handovers_send_nothing() {
    for nodes in 1..=3 {
        let mut cluster = Simulation::new(nodes);
        for id in (1..=u64::from(nodes)).cycle().take(6) {
            cluster.halted.insert(id);
            cluster.disconnect();
            cluster.run(3);
            cluster.connect("/a");
            cluster.run(5);
            cluster.restart(id);
            cluster.run(6);
        }
        cluster.run(60);
        assert_eq!(cluster.received, []);
    }
}

#[test]
fn restart_neither_repeats_nor_forgets_an_incident() {
    let mut cluster = Simulation::new(1);
    cluster.disconnect();
    cluster.restart(1);
    assert_eq!(cluster.run(15), [DEAD_AIR], "the encoder did not return after the restart");
    cluster.restart(1);
    assert_eq!(cluster.run(60), NONE);
    cluster.restart(1);
    cluster.connect("/a");
    assert_eq!(cluster.run(60), [DEAD_AIR_ENDED]);
}

#[test]
fn both_sides_of_a_partition_report_and_each_recovery_arrives_once() {
    for alone in [1, 3] {
        let mut cluster = Simulation::new(3);
        cluster.alert().conditions = vec![Condition::DeadAir, Condition::NoMajority];
        cluster.cut_off.insert(alone);
        cluster.disconnect();
        let mut titles = cluster.run(30);
        titles.sort();
        assert_eq!(titles, [DEAD_AIR, DEAD_AIR, "Too few servers are up to accept changes"]);
        cluster.cut_off.clear();
        cluster.connect("/a");
        let mut titles = cluster.run(60);
        titles.sort();
        assert_eq!(titles, ["Resolved: changes are accepted again", DEAD_AIR_ENDED]);
    }
}

#[test]
fn node_that_is_cut_off_again_does_not_report_its_own_recovery() {
    let mut cluster = Simulation::new(3);
    cluster.alert().conditions = vec![Condition::NodeDown];
    cluster.halted.insert(1);
    assert_eq!(cluster.run(20), ["Server host1 is down"]);
    cluster.restart(1);
    cluster.run(2);
    cluster.cut_off.insert(1);
    assert_eq!(cluster.run(60), ["Server host2 is down", "Server host3 is down"]);
    cluster.cut_off.clear();
    assert!(cluster.run(60).contains(&"Resolved: server host1 is back".into()));
}

#[test]
fn paused_sender_repeats_nothing_and_accuses_nobody() {
    let mut cluster = Simulation::new(3);
    cluster.disconnect();
    cluster.run(9);
    cluster.halted.insert(1);
    assert_eq!(cluster.run(60), [DEAD_AIR, "Server host1 is down"]);
    cluster.halted.clear();
    assert_eq!(cluster.run(60), ["Resolved: server host1 is back"]);
}

#[test]
fn another_node_tries_after_a_failure_and_an_undelivered_incident_is_reported_later() {
    let mut cluster = Simulation::new(3);
    cluster.offline.insert(1);
    cluster.disconnect();
    assert_eq!(cluster.run(15), [DEAD_AIR]);
    assert_eq!(cluster.last().node, "host2");
    cluster.connect("/a");
    assert_eq!(cluster.run(6), [DEAD_AIR_ENDED]);

    cluster.offline.extend([2, 3]);
    cluster.disconnect();
    cluster.run(60);
    cluster.connect("/a");
    assert_eq!(cluster.run(60), NONE);
    cluster.offline.clear();
    assert_eq!(cluster.run(600), [DEAD_AIR_ENDED]);
    assert!(cluster.last().text.ends_with("The first message could not be delivered."));
}

#[test]
fn flapping_is_noticed_and_does_not_flood() {
    for (on_s, off_s, messages) in [(2, 4, 1), (10, 15, 5)] {
        let mut cluster = Simulation::new(2);
        for _ in 0..30 {
            cluster.disconnect();
            cluster.run(off_s);
            cluster.connect("/a");
            cluster.run(on_s);
        }
        assert_eq!(cluster.received.len(), messages);
        assert_eq!(cluster.run(310), [DEAD_AIR_ENDED]);
    }
}

#[test]
fn many_incidents_at_once_share_a_message() {
    let mut cluster = Simulation::new(1);
    (0..99).for_each(|number| cluster.connect(&format!("/m{number:02}")));
    cluster.run(1);
    cluster.disconnect();
    assert_eq!(cluster.run(20), ["Dead air on /a, /m00, /m01, /m02, /m03 and 95 more"]);
    assert_eq!(cluster.last().subjects.len(), 100);
}

#[test]
fn heartbeat_comes_from_one_node_at_a_time_until_the_last_is_gone() {
    let mut cluster = Simulation::new(3);
    *cluster.alert() = Alert { id: 1, channel: Channel::Heartbeat, ..Alert::default() };
    assert_eq!(cluster.run(300).len(), 5);
    cluster.halted.extend([1, 2]);
    assert_eq!(cluster.run(300).len(), 5);
    assert_eq!(cluster.last().node, "host3");
}

#[test]
fn ledger_forgets_deleted_alerts_and_old_incidents() {
    let mut cluster = Simulation::new(1);
    cluster.disconnect();
    cluster.run(15);
    cluster.connect("/a");
    cluster.run(15);
    let (mut ledger, mut catalog) = (cluster.nodes[&1].ledger.clone(), cluster.example.view.catalog);
    assert_eq!(ledger.incident_count(), 1);
    ledger.prune(&catalog, cluster.now_ms + autoradio_placement::reports::ledger::ENDED_KEPT_MS);
    assert_eq!((ledger.incident_count(), ledger.alerts.len()), (0, 1));
    catalog.alerts = Arc::default();
    ledger.prune(&autoradio_machine::Catalog::default(), cluster.now_ms);
    assert_eq!(ledger.alerts.len(), 1, "the store has not caught up");
    ledger.prune(&catalog, cluster.now_ms);
    assert_eq!(ledger, Ledger::default());
}
