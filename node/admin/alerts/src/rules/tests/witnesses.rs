//! The observations for the mounts' timelines.

use autoradio_events::history::NoteKind;
use autoradio_placement::example::name;

use super::*;

fn state(simulation: &Simulation, node: NodeId) -> Option<(NoteKind, &str)> {
    let state = simulation.nodes[&node].monitor.observation.mounts.get(&name("/a"))?;
    Some((state.kind, &state.cause))
}

#[test]
fn outage_and_its_cause_are_observed_without_any_alert() {
    let mut simulation = Simulation::new(3);
    simulation.example.view.catalog.alerts = [].into();
    assert_eq!(state(&simulation, 2), Some((NoteKind::OnAir, "")));
    simulation.disconnect();
    assert_eq!(simulation.run(2), NONE);
    assert_eq!(state(&simulation, 2), Some((NoteKind::Outage, "no source is connected")));
}

#[test]
fn outage_follows_a_source_that_no_poll_saw() {
    let mut simulation = Simulation::new(1);
    let kind = |simulation: &Simulation| simulation.nodes[&1].monitor.observation.mounts[&name("/b")].kind;
    simulation.example.mount("/b");
    simulation.run(2);
    assert_eq!(kind(&simulation), NoteKind::Idle);
    simulation.example.log("/b", 1, 1, 1).live = false;
    simulation.run(2);
    assert_eq!(kind(&simulation), NoteKind::Outage);
}

#[test]
fn next_node_replaces_a_dead_witness() {
    let mut simulation = Simulation::new(5);
    assert_eq!((state(&simulation, 3).is_some(), state(&simulation, 4)), (true, None));
    simulation.halted.insert(2);
    simulation.run(8);
    assert_eq!((state(&simulation, 4).is_some(), state(&simulation, 5)), (true, None));
}

#[test]
fn incident_is_observed_with_its_start_until_it_ends() {
    let mut simulation = Simulation::new(3);
    let start_ms = simulation.now_ms + STEP_MS;
    simulation.disconnect();
    assert_eq!(simulation.run(20), [DEAD_AIR]);
    let (mount, title) = (Some(name("/a")), DEAD_AIR.into());
    let expected = OpenAlert { mount, since_ms: start_ms, title, kind: NoteKind::Alert };
    assert_eq!(simulation.nodes[&3].monitor.observation.alerts, [expected]);
    simulation.connect("/a");
    assert_eq!(simulation.run(20), [DEAD_AIR_ENDED]);
    assert!(simulation.nodes[&3].monitor.observation.alerts.is_empty());
}
