//! Runs three announcers against the same cluster view.

use autoradio_machine::Topic::{NodeDown, NodeUp, SourceDown, SourceUp, Title};
use autoradio_placement::{ClusterView, example::Example};

use super::*;

struct Three([Announcer; 3]);

impl Three {
    fn of(it: &Example) -> Self {
        let mut three = Self(Default::default());
        assert_eq!(three.look(it, &[1, 2, 3], 0), [], "the initial state produces no events");
        three
    }

    /// Polls the running nodes, and returns each announced topic with the node that announced it.
    fn look(&mut self, it: &Example, running: &[u8], now_ms: u64) -> Vec<(u8, Topic)> {
        let look = |&me: &u8| {
            let events = self.0[usize::from(me) - 1].look(&ClusterView { me: me.into(), ..it.view() }, now_ms);
            events.into_iter().map(move |event| (me, event.event))
        };
        running.iter().flat_map(look).collect()
    }
}

#[test]
fn each_event_is_announced_by_one_node() {
    let mut it = Example::nodes(3);
    it.on_air("/old", 2, 3, 1, &[2]);
    let mut three = Three::of(&it);
    it.on_air("/a", 2, 7, 1, &[2]);
    it.log("/a", 2, 7, 1).title = "One".into();
    assert_eq!(three.look(&it, &[1, 2, 3], 1_000), [(1, SourceUp), (2, Title)]);
    it.on_air("/a", 3, 8, 1, &[3]);
    it.log("/a", 3, 8, 1).title = "One".into();
    assert_eq!(three.look(&it, &[1, 2, 3], 2_000), [(1, SourceDown), (1, SourceUp)]);
    it.on_air("/a", 3, 9, 1, &[3]);
    assert_eq!(three.look(&it, &[1, 2, 3], 3_000), [], "the same source under a new claim");
    it.heard(1).age_ms = 3_000;
    assert_eq!(three.look(&it, &[2, 3], 6_000), [], "node 1 announced everything before it died");
}

#[test]
fn the_next_node_steps_in_for_one_that_had_just_died() {
    let mut it = Example::nodes(3);
    let mut three = Three::of(&it);
    it.heard(1).age_ms = 1_000;
    it.on_air("/a", 3, 7, 1, &[3]);
    assert_eq!(three.look(&it, &[2, 3], 1_000), []);
    it.heard(1).age_ms = 3_000;
    assert_eq!(three.look(&it, &[2, 3], 3_000), [(2, SourceUp)]);
    assert_eq!(three.look(&it, &[2, 3], 5_000), [(2, NodeDown)]);
    assert_eq!(three.look(&it, &[2, 3], 9_000), []);
    it.heard(1).age_ms = 0;
    assert_eq!(three.look(&it, &[2, 3], 10_000), [(2, NodeUp)]);
}

#[test]
fn a_pause_is_no_death_and_the_last_node_tells_of_the_others() {
    let mut it = Example::nodes(3);
    let mut three = Three::of(&it);
    it.view.quorum = false;
    for (now_ms, age_ms, count) in [(9_000, 9_000, 0), (10_000, 0, 0), (13_000, 3_000, 0), (15_000, 5_000, 2)] {
        (it.heard(1).age_ms, it.heard(2).age_ms) = (age_ms, age_ms);
        assert_eq!(three.look(&it, &[3], now_ms), vec![(3, NodeDown); count]);
    }
}

//~ Three>Announcers three>announcers look>poll it>example the_next_node_steps_in_for_one_that_had_just_died>next_node_announces_for_a_dead_node a_pause_is_no_death_and_the_last_node_tells_of_the_others>pause_is_ignored_and_last_node_announces_the_others_down
