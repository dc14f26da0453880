//! Runs three announcers against the same cluster view.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::Topic::{NodeDown, NodeUp, SourceDown, SourceUp, Title};
use autoradio_placement::{
    ClusterView,
    example::{Example, name},
};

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

/// Puts a source on air at node 1, with an epoch that the node has chosen.
fn claim(example: &mut Example, path: &str, epoch: u64) {
    example.on_air(path, 1, epoch, 1, &[1]);
    Arc::make_mut(&mut example.view.catalog.origins.get_mut(&name(path)).unwrap().origin).epoch = Some(epoch);
}

fn ids(announcer: &mut Announcer, view: &ClusterView) -> Vec<String> {
    announcer.poll(view, 0).iter().map(|it| format!("{:?} {}", it.event, it.id)).collect()
}

#[test]
fn mounts_with_the_same_epoch_have_different_ids() {
    for has_majority in [true, false] {
        let (mut example, mut announcer) = (Example::nodes(1), Announcer::default());
        example.view.quorum = has_majority;
        let mut all = ids(&mut announcer, &example.view());
        for path in (0..100).map(|n| format!("/{n}.mp3")) {
            claim(&mut example, &path, 7);
            example.log(&path, 1, 7, 1).title = "One".into();
        }
        all.extend(ids(&mut announcer, &example.view()));
        example.view.catalog.origins.clear();
        all.extend(ids(&mut announcer, &example.view()));
        assert_eq!((all.len(), BTreeSet::from_iter(&all).len()), (300, 300));
    }
}

#[test]
fn both_sides_of_a_partition_give_an_event_the_same_id() {
    let mut example = Example::nodes(2);
    let mut announcers = [Announcer::default(), Announcer::default()];
    let mut on_each_side = |example: &Example| {
        [1_u8, 2].map(|me| {
            let mut view = ClusterView { me: me.into(), quorum: false, ..example.view() };
            view.loads.retain(|node, _| *node == u64::from(me));
            ids(&mut announcers[usize::from(me) - 1], &view)
        })
    };
    on_each_side(&example);
    claim(&mut example, "/chosen", 7);
    example.on_air("/stored", 1, 5, 1, &[1]);
    let [one, other] = on_each_side(&example);
    assert_eq!(one, other);
    assert_eq!(one[1], "SourceUp 5", "a node that cannot choose epochs sends the revision");
}

#[test]
fn claim_that_returns_gets_a_new_id_and_a_renewed_claim_keeps_its_id() {
    let (mut example, mut announcer) = (Example::nodes(1), Announcer::default());
    let (mut starts, mut poll) = (BTreeSet::new(), |example: &Example| ids(&mut announcer, &example.view()).concat());
    poll(&example);
    for _ in 0..3 {
        claim(&mut example, "/a", 7);
        let start = poll(&example);
        claim(&mut example, "/a", 9);
        assert_eq!(poll(&example), "", "the same source under a new claim");
        example.view.catalog.origins.clear();
        assert_eq!(poll(&example), start.replace("SourceUp", "SourceDown"));
        assert!(starts.insert(start), "{starts:?}");
    }
}

#[test]
fn reason_tells_a_handover_from_an_outage_and_silence_counts_as_off_air() {
    let (mut example, mut announcer, mut now_ms) = (Example::nodes(2), Announcer::default(), 0);
    let mut poll = |example: &Example| -> Vec<_> {
        now_ms += 1_500;
        announcer.poll(&example.view(), now_ms).iter().map(|it| (it.event, it.details.reason.unwrap())).collect()
    };
    poll(&example);
    claim(&mut example, "/a", 7);
    assert_eq!(poll(&example), [(SourceUp, Reason::Connected)]);
    example.on_air("/a", 2, 8, 1, &[2]);
    assert_eq!(poll(&example), [(SourceDown, Reason::Handover), (SourceUp, Reason::Handover)]);
    example.load(2).dead_air.insert(name("/a"));
    assert_eq!([poll(&example), poll(&example)], [vec![(SourceDown, Reason::Silent)], vec![]]);
    example.load(2).dead_air.clear();
    assert_eq!([poll(&example), poll(&example)], [vec![], vec![(SourceUp, Reason::Audible)]]);
    example.view.catalog.origins.clear();
    assert_eq!(poll(&example), [(SourceDown, Reason::Disconnected)]);
    example.on_air("/a", 2, 9, 1, &[2]);
    poll(&example);
    example.report(2).age_ms = 10_000;
    example.view.catalog.origins.clear();
    assert_eq!(poll(&example), [(SourceDown, Reason::Unreachable)]);
}

#[test]
fn source_that_leaves_long_before_the_slot_of_a_waiting_dj_hands_nothing_over() {
    const NOW_MS: u64 = 1_800_000_000_000;
    for (waits_until_ms, reason) in
        [(0, Reason::Handover), (NOW_MS + 1_000, Reason::Handover), (NOW_MS + 20_000, Reason::Disconnected)]
    {
        let (mut example, mut announcer) = (Example::nodes(2), Announcer::default());
        example.load(1).clock_ms = NOW_MS;
        claim(&mut example, "/a", 7);
        let log = example.log("/a", 2, 7, 1);
        log.has_waiting_source = true;
        log.waits_until_ms = waits_until_ms;
        announcer.poll(&example.view(), 0);
        example.view.catalog.origins.clear();
        let reasons = Vec::from_iter(announcer.poll(&example.view(), 500).iter().map(|it| it.details.reason));
        assert_eq!(reasons, [Some(reason)], "{waits_until_ms}");
    }
}
