use super::*;
use crate::example::{Example, name};

/// Node 1 copies `/live`, whose origin is node 2. The parent of node 1 is node 3.
const IN_TREE: [NodeId; 3] = [3, 4, 2];

fn cluster() -> Example {
    let mut it = Example::nodes(5);
    it.on_air("/live", 2, 7, 100, &[1, 2, 3, 4, 5]);
    it
}

fn at<R>(it: &Example, now_ms: u64, f: impl FnOnce(&CopyState<'_>) -> R) -> R {
    f(&CopyState { view: &it.view, mount: &name("/live"), newest: (7, 100), now_ms })
}

/// How long node 3 must send nothing before it counts as stalled.
fn stall_ms(it: &Example) -> Option<u64> {
    let mut choice = UpstreamChoice::default();
    (0..60_000).step_by(250).find(|ms| at(it, *ms, |copy| choice.has_stalled(copy, 3, *ms, false)))
}

#[test]
fn silence_is_a_stall_only_if_another_node_has_more() {
    let mut it = cluster();
    assert_eq!(stall_ms(&it), None);
    it.log("/live", 2, 7, 150);
    assert_eq!(stall_ms(&it), Some(3_000), "the parent is alive and lacks the frames too");
    it.report(3).age_ms = 2_500;
    assert_eq!(stall_ms(&it), Some(1_500));
    it.load(1).links.insert(3, link::Link { rtt_ms: 250, ..link::Link::default() });
    assert_eq!(stall_ms(&it), Some(2_500));
}

#[test]
fn substitute_gets_no_time_for_a_repair_if_the_former_upstream_has_the_frames() {
    let (mut it, mut choice) = (cluster(), UpstreamChoice::default());
    choice.fail(2, Failure::Stalled, true, 0);
    it.log("/live", 2, 7, 150);
    let stalls = [0, 1_500, 60_000].map(|ms| at(&it, ms, |copy| choice.has_stalled(copy, 3, 1_500, false)));
    assert_eq!(stalls, [false, true, false], "an old failure does not count");
}

#[test]
fn substitute_without_the_frames_is_left_early_once() {
    let (mut it, mut choice) = (cluster(), UpstreamChoice::default());
    assert_eq!([0, 3_000].map(|ms| at(&it, ms, |copy| choice.has_stalled(copy, 2, ms, true))), [false, true]);
    choice.fail(2, Failure::Stalled, true, 3_000);
    assert!(!at(&it, 3_500, |copy| choice.has_stalled(copy, 3, 500, true)));
    it.log("/live", 2, 7, 150);
    assert_eq!([3_500, 4_000].map(|ms| at(&it, ms, |copy| choice.has_stalled(copy, 3, 500, true))), [true, false]);
}

#[test]
fn report_that_overtakes_a_slow_page_is_no_stall() {
    let mut it = cluster();
    it.log("/live", 3, 7, 101);
    assert!(!at(&it, 9_000, |copy| UpstreamChoice::default().has_stalled(copy, 3, 9_000, false)));
}

#[test]
fn silence_is_a_stall_without_a_report_if_the_copy_is_known_to_be_behind() {
    let (it, mut choice) = (cluster(), UpstreamChoice::default());
    let stalls = [8_000, 9_000].map(|ms| at(&it, ms, |copy| choice.has_stalled(copy, 3, ms, true)));
    assert_eq!(stalls, [false, true]);
}

#[test]
fn after_a_stall_the_next_upstream_has_the_missing_frames() {
    let (mut it, mut choice) = (cluster(), UpstreamChoice::default());
    assert_eq!(at(&it, 0, |copy| choice.choose(copy, &IN_TREE)), Some(3));
    it.log("/live", 2, 7, 150);
    choice.fail(3, Failure::Stalled, true, 0);
    assert_eq!(at(&it, 0, |copy| choice.choose(copy, &IN_TREE)), Some(2));
    assert_eq!([7_999, 8_000].map(|ms| at(&it, ms, |copy| choice.may_return_to(copy, 3))), [false, true]);
}

#[test]
fn hole_is_avoided_while_the_origin_is_reachable_and_listeners_can_wait() {
    let mut it = cluster();
    let avoids = |it: &Example, upstream, left_ms| {
        let deadline = Deadline { left: Duration::from_millis(left_ms), round_trip: Duration::ZERO };
        can_avoid_hole(&it.view, &name("/live"), upstream, deadline)
    };
    assert_eq!([(3, 2_000), (3, 1_700), (2, 2_000)].map(|(node, ms)| avoids(&it, node, ms)), [true, false, false]);
    it.report(2).age_ms = 2_500;
    assert!(!avoids(&it, 3, 2_000));
}

#[test]
fn after_a_hole_the_next_upstream_has_newer_frames() {
    let (mut it, mut choice) = (cluster(), UpstreamChoice::default());
    it.log("/live", 2, 7, 150);
    choice.fail(3, Failure::LacksFrames, false, 0);
    assert_eq!(at(&it, 0, |copy| choice.choose(copy, &IN_TREE)), Some(2));
    assert_eq!([499, 500].map(|ms| at(&it, ms, |copy| choice.may_return_to(copy, 3))), [false, true]);
}

#[test]
fn failing_nodes_are_retried_less_and_less_often() {
    let (mut it, mut choice) = (Example::nodes(2), UpstreamChoice::default());
    it.on_air("/live", 2, 7, 100, &[1, 2]);
    let attempt = |ms: &u64| {
        let chosen = at(&it, *ms, |copy| choice.choose(copy, &[2]));
        chosen.inspect(|node| choice.fail(*node, Failure::Ended, false, *ms)).is_some()
    };
    assert_eq!((0..8_000).filter(attempt).collect::<Vec<_>>(), [0, 50, 150, 350, 750, 1_550, 3_150, 5_150, 7_150]);
}

#[test]
fn without_a_tree_the_longest_log_is_copied() {
    let mut it = cluster();
    it.report(2).age_ms = 60_000;
    it.log("/live", 5, 7, 120);
    assert_eq!(at(&it, 0, |copy| UpstreamChoice::default().choose(copy, &[])), Some(5));
}

#[test]
fn follower_leaves_an_origin_that_stalls_for_any_node_that_has_more() {
    let (mut it, mut choice) = (cluster(), UpstreamChoice::default());
    it.log("/live", 2, 7, 150);
    it.log("/live", 5, 7, 140);
    choice.fail(2, Failure::Stalled, true, 0);
    assert_eq!(at(&it, 0, |copy| choice.choose(copy, &[2])), Some(5));
}

#[test]
fn parent_that_receives_nothing_is_passed_over() {
    let (mut it, mut choice) = (cluster(), UpstreamChoice::default());
    it.log("/live", 3, 7, 20).live = false;
    assert!(!at(&it, 0, |copy| choice.may_return_to(copy, 3)));
    assert_eq!(at(&it, 0, |copy| choice.choose(copy, &IN_TREE)), Some(4));
}

#[test]
fn new_origin_gets_time_to_fetch_the_tail_after_a_long_silence() {
    let stall_ms = |it: &Example| {
        let mut choice = UpstreamChoice::default();
        (0..9_000).step_by(250).find(|ms| at(it, *ms, |copy| choice.has_stalled(copy, 3, 4_000 + ms, false)))
    };
    let mut it = cluster();
    it.on_air("/live", 3, 9, 0, &[]);
    it.log("/live", 3, 7, 100);
    it.log("/live", 4, 8, 50);
    assert_eq!(stall_ms(&it), Some(3_000));
    it.report(3).age_ms = 2_500;
    assert_eq!(stall_ms(&it), Some(500), "it may be dead");
    it.report(3).age_ms = 0;
    it.log("/live", 4, 9, 1);
    assert_eq!(stall_ms(&it), Some(500), "it is playing");
}

#[test]
fn node_that_failed_is_preferred_to_one_with_a_late_report_if_it_has_the_frames() {
    let (mut it, mut choice) = (cluster(), UpstreamChoice::default());
    choice.fail(2, Failure::TimedOut, true, 0);
    (3..=5).for_each(|node| it.report(node).age_ms = 2_500);
    assert_eq!(at(&it, 1_000, |copy| choice.choose(copy, &IN_TREE)), Some(3));
    it.log("/live", 2, 7, 150);
    assert_eq!(at(&it, 1_000, |copy| choice.choose(copy, &IN_TREE)), Some(2));
}
