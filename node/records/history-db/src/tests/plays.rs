//! Plays, their audiences and source sessions.

use super::*;

/// Each play's title, and its start and end in seconds after `T0`.
fn timeline(plays: &[PlayRow]) -> Vec<(&str, i64, i64)> {
    plays
        .iter()
        .map(|row| (row.track.title.as_str(), (row.start_ms - T0) / SECOND, (row.end_ms - T0) / SECOND))
        .collect()
}

/// Each play's title and DJ.
fn credits(node: &Node) -> Vec<String> {
    let mut credits = Vec::new();
    let collect = |play: PlayRow, dj: &str| {
        credits.push(format!("{}/{dj}", play.track.title));
        Ok(())
    };
    node.reader.plays_with_djs(&range(T0, T0 + HOUR), collect).unwrap();
    credits
}

#[test]
fn audience_counts_each_session_that_heard_any_part() {
    let node = Node::with([
        play("One", T0, 5 * MINUTE),
        play("Two", T0 + 5 * MINUTE, 5 * MINUTE),
        listen_in("US", 1, T0 - MINUTE, MINUTE + 1),
        listen_in("US", 2, T0, 5 * MINUTE),
        listen(3, T0, MINUTE),
        listen(3, T0 + 2 * MINUTE, 4 * MINUTE),
        listen(3, T0 + 3 * MINUTE, MINUTE),
        listen(4, T0 - MINUTE, MINUTE),
        on("/b", listen(5, T0, HOUR)),
    ]);
    let audiences: Vec<_> = node.plays(T0, T0 + HOUR).into_iter().map(|play| play.audience.unwrap()).collect();
    let (both, germany) = (vec![("DE".into(), 2), ("US".into(), 2)], vec![("DE".into(), 1)]);
    assert_eq!(
        audiences,
        [
            Audience { listeners: 4, unique: 3, listened_ms: 600_001, countries: both },
            Audience { listeners: 1, unique: 1, listened_ms: 60_000, countries: germany },
        ]
    );
}

#[test]
fn play_continues_across_a_change_of_origin_and_gains_late_tags() {
    let (mut dead, mut alive) = (Node::new(1), Node::new(2));
    dead.add([open(play("One", T0, 0))], T0 + MINUTE);
    let tagged = track(&["Ann", "One", "Album", "Label", "USRC17607839"]);
    alive.add(
        [record(T0 + 300, 3 * MINUTE, Detail::Play(tagged.clone())), open(play("Two", T0 + 180_300, 0))],
        T0 + HOUR,
    );
    alive.fetch(&dead);
    let plays = alive.plays(T0, T0 + HOUR);
    assert_eq!(timeline(&plays), [("One", 0, 180), ("Two", 180, 3600)]);
    assert_eq!((&plays[0].track, plays[0].open, plays[1].open), (&tagged, false, true));
}

#[test]
fn each_side_of_a_partition_is_credited_with_its_own_plays() {
    let (mut near, mut far) = (Node::new(1), Node::new(2));
    near.add(
        [show("ann", T0, HOUR), play("Live", T0, 12 * MINUTE), play("Later", T0 + 12 * MINUTE, MINUTE)],
        T0 + HOUR,
    );
    for (dj, title, start_ms) in [("", "Automation", T0 + MINUTE), ("bob", "Standby", T0 + 5 * MINUTE)] {
        far.add([show(dj, start_ms, 4 * MINUTE), play(title, start_ms, 4 * MINUTE)], T0 + HOUR);
    }
    near.fetch(&far);
    assert_eq!(credits(&near), ["Live/ann", "Automation/", "Standby/bob", "Later/ann"]);
}

#[test]
fn new_origin_that_completes_a_play_does_not_credit_its_own_plays_to_that_dj() {
    let (mut near, mut far) = (Node::new(1), Node::new(2));
    near.add([show("ann", T0, HOUR), play("Live", T0 + 1, 5 * MINUTE)], T0 + HOUR);
    far.add([show("ann", T0, MINUTE), play("Live", T0, MINUTE)], T0 + HOUR);
    far.add([show("", T0 + MINUTE, MINUTE), play("Automation", T0 + MINUTE, MINUTE)], T0 + HOUR);
    near.fetch(&far);
    assert_eq!(credits(&near), ["Live/ann", "Automation/"]);
}

#[test]
fn empty_session_of_the_previous_origin_takes_no_credit() {
    let shows = [show("ann", T0, MINUTE), show("", T0 + 1, 0), show("", T0 + MINUTE, MINUTE)];
    let node = Node::with(shows.into_iter().chain([play("Live", T0 + SECOND, 20 * SECOND)]));
    assert_eq!(credits(&node), ["Live/ann"]);
}

#[test]
fn play_keeps_its_dj_across_a_fallback_without_a_title() {
    let node = Node::with([
        show("ann", T0, SECOND),
        play("Live", T0, SECOND),
        show("", T0 + SECOND, 20 * SECOND),
        show("ann", T0 + 21 * SECOND, SECOND),
        play("Live", T0 + 21 * SECOND, SECOND),
    ]);
    assert_eq!(credits(&node), ["Live/ann"]);
}

#[test]
fn later_of_two_sources_in_a_partition_gets_the_time() {
    let node = Node::with([play("Live", T0, MINUTE), play("Automation", T0 + 53 * SECOND, 7 * SECOND)]);
    assert_eq!(timeline(&node.plays(T0, T0 + HOUR)), [("Live", 0, 53), ("Automation", 53, 60)]);
}

#[test]
fn plays_of_a_partition_do_not_depend_on_the_node_that_recorded_them() {
    let (mut near, mut far) = (Node::new(1), Node::new(2));
    near.add([show("ann", T0, 62 * SECOND), play("Live", T0 + MINUTE, 2 * SECOND)], T0 + HOUR);
    let (split_ms, next_ms) = (T0 + 58 * SECOND, T0 + MINUTE + 20);
    far.add([show("", split_ms, HOUR), play("One", split_ms, 2_020), play("Two", next_ms, MINUTE)], T0 + 2 * HOUR);
    near.fetch(&far);
    let expected = [("One", 58, 60), ("Two", 60, 120)];
    assert_eq!(timeline(&near.plays(T0, T0 + HOUR)), expected);

    let mut next_origin = Node::new(3);
    next_origin.add([play("Live", T0 + MINUTE + 50, 1_950)], T0 + HOUR);
    near.fetch(&next_origin);
    assert_eq!(timeline(&near.plays(T0, T0 + HOUR)), expected);
}

#[test]
fn short_play_in_a_partition_does_not_split_the_play_on_the_other_side() {
    let (mut near, mut far) = (Node::new(1), Node::new(2));
    near.add([show("ann", T0, 62 * SECOND), play("Live", T0 + MINUTE, 2 * SECOND)], T0 + HOUR);
    let (split_ms, next_ms) = (T0 + 58 * SECOND, T0 + MINUTE + 20);
    far.add([show("", split_ms, HOUR), play("One", split_ms, 2_020), play("One", next_ms, MINUTE)], T0 + 2 * HOUR);
    far.add([play("One", T0 + 125 * SECOND, 5 * SECOND)], T0 + 2 * HOUR);
    near.fetch(&far);
    assert_eq!(timeline(&near.plays(T0, T0 + HOUR)), [("One", 58, 130), ("Live", 60, 62)]);
}

#[test]
fn repeated_title_is_a_new_play_after_another_title_or_a_long_gap() {
    let starts = [("One", 0), ("Two", 10), ("One", 20), ("One", 90), ("One", 161)];
    let node = Node::with(starts.map(|(title, second)| play(title, T0 + second * SECOND, 10 * SECOND)));
    let expected = [("One", 0, 10), ("Two", 10, 20), ("One", 20, 100), ("One", 161, 171)];
    assert_eq!(timeline(&node.plays(T0, T0 + HOUR)), expected);
}

#[test]
fn plays_overlap_neither_through_clock_skew_nor_in_a_partition() {
    let node = Node::with([
        play("One", T0, 62 * SECOND),
        play("Two", T0 + MINUTE, MINUTE),
        play("Three", T0 + 90 * SECOND, MINUTE),
    ]);
    assert_eq!(timeline(&node.plays(T0, T0 + HOUR)), [("One", 0, 60), ("Two", 60, 90), ("Three", 90, 150)]);
}

#[test]
fn listing_includes_the_play_that_is_on_air_at_its_start() {
    let node = Node::with([
        play("One", T0 - 5 * HOUR, HOUR),
        play("One", T0 - 4 * HOUR, 4 * HOUR + MINUTE),
        listen(1, T0 - 5 * HOUR, MINUTE),
    ]);
    let plays = node.plays(T0, T0 + HOUR);
    assert_eq!(timeline(&plays), [("One", -18_000, 60)]);
    assert_eq!(plays[0].audience.as_ref().unwrap().listeners, 1);
}

#[test]
fn plays_at_the_edges_of_days_are_listed_once() {
    let node = Node::with([
        play("One", T0 + DAY - MINUTE, MINUTE),
        play("One", T0 + DAY, MINUTE),
        play("Two", T0 + 9 * DAY, 3 * DAY),
    ]);
    assert_eq!(timeline(&node.plays(T0, T0 + 30 * DAY)), [("One", 86_340, 86_460), ("Two", 777_600, 1_036_800)]);
}

#[test]
fn source_sessions_are_merged_across_reconnects() {
    let node = Node::with([
        show("ann", T0, HOUR),
        show("ann", T0 + HOUR + SECOND, HOUR),
        show("bob", T0 + 3 * HOUR, HOUR),
        show("eve", T0 + 5 * HOUR, HOUR),
    ]);
    let rows = node.reader.sources(&range(T0 + 90 * MINUTE, T0 + 5 * HOUR)).unwrap();
    let found: Vec<_> = rows.iter().map(|row| (row.source.dj.as_str(), row.start_ms - T0, row.end_ms - T0)).collect();
    assert_eq!(found, [("ann", 0, 2 * HOUR + SECOND), ("bob", 3 * HOUR, 4 * HOUR)]);
}

#[test]
fn overlong_text_and_impossible_times_are_bounded() {
    let title = format!("x{}", "é".repeat(MAX_TEXT_BYTES));
    let backwards = Record { end_ms: Some(i64::MIN), ..listen(1, T0, 0) };
    let node = Node::with([play(&title, T0, MINUTE), backwards, Record { start_ms: i64::MAX, ..listen(2, T0, 0) }]);
    assert_eq!(node.plays(T0, T0 + HOUR)[0].track.title, title[..MAX_TEXT_BYTES - 1]);
    assert_eq!(node.first_day(), Figures::default());
    node.reader.check().unwrap();
}

/// A part of a play by playout, with its start and end in seconds after `T0`.
fn identified(id: u64, start_s: i64, end_s: i64) -> Record {
    record(T0 + start_s * SECOND, (end_s - start_s) * SECOND, Detail::IdentifiedPlay(track(&["Ann", "One"]), id))
}

#[test]
fn equal_titles_from_playout_are_separate_plays_on_every_node() {
    let origin = Node::with([identified(u64::MAX, 0, 100), identified(2, 100, 200), identified(3, 200, 300)]);
    let mut copy = Node::new(2);
    copy.fetch(&origin);
    for node in [origin, copy] {
        assert_eq!(timeline(&node.plays(T0, T0 + HOUR)), [("One", 0, 100), ("One", 100, 200), ("One", 200, 300)]);
    }
}

#[test]
fn failover_does_not_split_a_play_from_playout() {
    // The new origin records the last play again. It takes over within a song, or within the jingle after it.
    for resumed in [identified(2, 153, 200), play("One", T0 + 153 * SECOND, 47 * SECOND)] {
        let (dead, mut alive) = (Node::with([identified(1, 0, 100), identified(2, 100, 145)]), Node::new(2));
        alive.add([identified(2, 100, 150), resumed, identified(3, 200, 300)], T0);
        alive.fetch(&dead);
        assert_eq!(timeline(&alive.plays(T0, T0 + HOUR)), [("One", 0, 100), ("One", 100, 200), ("One", 200, 300)]);
    }
}

#[test]
fn play_that_began_before_an_upgrade_gains_its_id() {
    let node = Node::with([play("One", T0, 50 * SECOND), identified(1, 52, 100), identified(2, 100, 200)]);
    assert_eq!(timeline(&node.plays(T0, T0 + HOUR)), [("One", 0, 100), ("One", 100, 200)]);
}
