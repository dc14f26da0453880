//! Runs three announcers against the same cluster view.

use autoradio_machine::Topic::{NodeDown, NodeUp, SourceDown, SourceUp, Title};
use autoradio_placement::{ClusterView, example::Example};

use super::*;

struct Announcers([Announcer; 3]);

impl Announcers {
    fn of(example: &Example) -> Self {
        let mut announcers = Self(Default::default());
        assert_eq!(announcers.poll(example, &[1, 2, 3], 0), [], "the initial state produces no events");
        announcers
    }

    /// Polls the running nodes, and returns each announced topic with the node that announced it.
    fn poll(&mut self, example: &Example, running: &[u8], now_ms: u64) -> Vec<(u8, Topic)> {
        let poll = |&me: &u8| {
            let events = self.0[usize::from(me) - 1].poll(&ClusterView { me: me.into(), ..example.view() }, now_ms);
            events.into_iter().map(move |event| (me, event.event))
        };
        running.iter().flat_map(poll).collect()
    }
}

#[test]
fn each_event_is_announced_by_one_node() {
    let mut example = Example::nodes(3);
    example.on_air("/old", 2, 3, 1, &[2]);
    let mut announcers = Announcers::of(&example);
    example.on_air("/a", 2, 7, 1, &[2]);
    example.log("/a", 2, 7, 1).title = "One".into();
    assert_eq!(announcers.poll(&example, &[1, 2, 3], 1_000), [(1, SourceUp), (2, Title)]);
    example.on_air("/a", 3, 8, 1, &[3]);
    example.log("/a", 3, 8, 1).title = "One".into();
    assert_eq!(announcers.poll(&example, &[1, 2, 3], 2_000), [(1, SourceDown), (1, SourceUp)]);
    example.on_air("/a", 3, 9, 1, &[3]);
    assert_eq!(announcers.poll(&example, &[1, 2, 3], 3_000), [], "the same source under a new claim");
    example.report(1).age_ms = 3_000;
    assert_eq!(announcers.poll(&example, &[2, 3], 6_000), [], "node 1 announced everything before it died");
}

#[test]
fn next_node_announces_for_a_dead_node() {
    let mut example = Example::nodes(3);
    let mut announcers = Announcers::of(&example);
    example.report(1).age_ms = 1_000;
    example.on_air("/a", 3, 7, 1, &[3]);
    assert_eq!(announcers.poll(&example, &[2, 3], 1_000), []);
    example.report(1).age_ms = 3_000;
    assert_eq!(announcers.poll(&example, &[2, 3], 3_000), [(2, SourceUp)]);
    assert_eq!(announcers.poll(&example, &[2, 3], 5_000), [(2, NodeDown)]);
    assert_eq!(announcers.poll(&example, &[2, 3], 9_000), []);
    example.report(1).age_ms = 0;
    assert_eq!(announcers.poll(&example, &[2, 3], 10_000), [(2, NodeUp)]);
}

#[test]
fn pause_is_ignored_and_last_node_announces_the_others_down() {
    let mut example = Example::nodes(3);
    let mut announcers = Announcers::of(&example);
    example.view.quorum = false;
    for (now_ms, age_ms, count) in [(9_000, 9_000, 0), (10_000, 0, 0), (13_000, 3_000, 0), (15_000, 5_000, 2)] {
        (example.report(1).age_ms, example.report(2).age_ms) = (age_ms, age_ms);
        assert_eq!(announcers.poll(&example, &[3], now_ms), vec![(3, NodeDown); count]);
    }
}
