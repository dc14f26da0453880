//! Merging of connections into sessions, and the figures of the statistics.

use super::*;

/// Listening time, sessions, peak and unique listeners.
fn summary(figures: &Figures) -> (i64, u64, u64, u64) {
    (listened_ms(figures), figures.sessions, figures.peak, figures.unique)
}

#[test]
fn figures_match_a_worked_example() {
    let node = Node::with([
        listen(1, T0, 6 * HOUR),
        listen(2, T0 + HOUR, 30 * MINUTE),
        listen(2, T0 + 2 * HOUR, 30 * SECOND),
        listen(3, T0 - HOUR, 2 * HOUR + 30 * MINUTE),
    ]);
    let day = node.first_day();
    assert_eq!(summary(&day), (8 * HOUR + 30 * SECOND, 3, 3, 3));
    assert_eq!(day.lengths, [1, 0, 0, 0, 1, 0, 0, 1]);
    assert!((day.average - 28_830.0 / 86_400.0).abs() < 1e-9 && !day.unique_estimated);
    assert_eq!(day.mean_session_s, 28_830.0 / 4.0);
}

#[test]
fn listener_who_fails_over_is_one_session() {
    for (gap_ms, counted_ms) in [(8 * SECOND, 8 * SECOND), (16 * SECOND, 0)] {
        let (mut dead, mut alive) = (Node::new(1), Node::new(2));
        dead.add([open(listen(7, T0, 0))], T0 + SECOND);
        dead.add([], T0 + 10 * MINUTE);
        alive.add([listen(7, T0 + 10 * MINUTE + gap_ms, 10 * MINUTE)], T0 + HOUR);
        alive.fetch(&dead);
        assert_eq!(summary(&alive.first_day()), (20 * MINUTE + counted_ms, 1, 1, 1));
        assert_eq!(alive.first_day().lengths, [0, 0, 0, 1, 0, 0, 0, 0]);
    }
}

#[test]
fn short_overlap_between_nodes_is_counted_once() {
    let (mut first, mut second) = (Node::new(1), Node::new(2));
    first.add([listen(7, T0, MINUTE)], T0 + HOUR);
    second.add([listen(7, T0 + 54 * SECOND, MINUTE)], T0 + HOUR);
    second.fetch(&first);
    assert_eq!(summary(&second.first_day()), (114 * SECOND, 1, 1, 1));
}

#[test]
fn pause_of_more_than_three_minutes_starts_a_new_session() {
    for (pause_ms, sessions) in [(0, 1), (3 * MINUTE, 1), (3 * MINUTE + 1, 2)] {
        let node = Node::with([listen(7, T0, HOUR), listen(7, T0 + HOUR + pause_ms, HOUR)]);
        assert_eq!(summary(&node.first_day()), (2 * HOUR, sessions, 1, 1), "after {pause_ms} ms");
    }
}

#[test]
fn parallel_players_behind_one_address_are_separate_sessions() {
    for length_ms in [SECOND, HOUR] {
        let node = Node::with((0..50).map(|player| listen(7, T0 + player, length_ms)));
        assert_eq!(summary(&node.first_day()), (50 * length_ms, 50, 50, 1));
    }
}

#[test]
fn session_across_midnight_is_split_but_starts_once() {
    let node = Node::with([listen(7, T0 + 23 * HOUR, HOUR - SECOND), listen(7, T0 + DAY + SECOND, 4 * HOUR)]);
    let stats = node.stats(T0, T0 + 2 * DAY, By::Day);
    let rows: Vec<_> = stats.rows.iter().map(|row| summary(&row.figures)).collect();
    assert_eq!(rows, [(HOUR - SECOND, 1, 1, 1), (4 * HOUR, 0, 1, 1)]);
    assert_eq!(summary(&stats.total), (5 * HOUR - SECOND, 1, 1, 1));
    assert_eq!((stats.total.lengths[7], stats.total.mean_session_s), (1, 17_999.0));
}

#[test]
fn connections_of_every_length_are_found_in_their_last_second() {
    let lengths = [22, 25, 28, 32, 35].into_iter().flat_map(|bits| [(1 << bits) - 1, 1 << bits]);
    let node = Node::with(lengths.zip(0..).map(|(length_ms, id)| listen(id, T0 + SECOND - length_ms, length_ms)));
    assert_eq!(summary(&node.first_day()), (10 * SECOND, 0, 10, 10));
}

#[test]
fn groups_are_sorted_by_listening_time_and_follow_the_mount_filter() {
    let mut node = Node::with([
        listen_in("US", 1, T0, HOUR),
        on("/b", listen_in("US", 1, T0 + HOUR, 2 * HOUR)),
        on("/b", listen_in("", 2, T0, 4 * HOUR)),
    ]);
    for _ in ["from connections", "from daily totals"] {
        let by_mount = node.stats(T0, T0 + DAY, By::Mount);
        assert_eq!(listened(&by_mount), [("/b", 6 * HOUR), ("/a", HOUR)]);
        assert_eq!(summary(&by_mount.total), (7 * HOUR, 3, 2, 2));
        assert_eq!(listened(&node.stats(T0, T0 + DAY, By::Country)), [("", 4 * HOUR), ("US", 3 * HOUR)]);
        let only = Selection { mount: Some("/b".into()), ..range(T0, T0 + DAY) };
        let by_player = node.reader.stats(&only, By::Player, &UTC).unwrap();
        assert_eq!(listened(&by_player), [("VLC", 4 * HOUR), ("Sonos", 2 * HOUR)]);
        node.maintain(&KEEP_ALL, &UTC, T0 + 2 * DAY);
        assert_eq!(node.count("days"), 1);
    }
}

#[test]
fn invalid_ranges_are_rejected() {
    let node = Node::new(1);
    for (selection, by, reason) in [
        (range(T0, T0 - 1), By::Day, "ends before it starts"),
        (range(i64::MIN, T0), By::Day, "between the years"),
        (range(T0, i64::MAX), By::Mount, "between the years"),
        (range(0, MAX_TIME_MS), By::Month, "longer than 100 years"),
        (range(T0, T0 + 10_001 * HOUR), By::Hour, "more than 10000 hours"),
    ] {
        let error = node.reader.stats(&selection, by, &UTC).unwrap_err();
        assert!(matches!(&error, Error::Invalid(text) if text.contains(reason)), "{error}");
    }
    assert_eq!(node.stats(T0, T0, By::Day), Stats::default());
}

#[test]
fn exported_days_add_up_to_whole_sessions() {
    let mut node = Node::new(1);
    let records = [listen(7, T0 + 23 * HOUR, 2 * HOUR), open(listen(7, T0 + 25 * HOUR + MINUTE, 0))];
    node.add(records, T0 + 25 * HOUR + 2 * MINUTE);
    let export = |from_ms| {
        let mut csv = Vec::new();
        assert_eq!(node.reader.export_sessions(from_ms, from_ms + DAY, &mut csv).unwrap(), 1);
        String::from_utf8(csv).unwrap()
    };
    assert_eq!(
        export(T0),
        "mount,start,end,listened_s,bytes,listener,player,country,transport,connections,continued\n\
         /a,2026-12-01T23:00:00.000Z,2026-12-02T00:00:00.000Z,3600.000,57600000,7,Sonos,DE,http,1,false\n"
    );
    assert_eq!(
        export(T0 + DAY).lines().nth(1),
        Some("/a,2026-12-02T00:00:00.000Z,2026-12-02T01:02:00.000Z,3660.000,58560000,7,Sonos,DE,http,2,true")
    );
}

#[test]
fn listener_with_two_keys_on_one_day_makes_the_count_an_estimate() {
    let node = Node::with([listen(daily_hash(7, 0), T0, HOUR), listen(daily_hash(7, 9), T0 + 2 * HOUR, HOUR)]);
    assert_eq!((node.first_day().unique, node.first_day().unique_estimated), (2, true));
}

#[test]
fn last_24_hours_have_the_listeners_of_both_days() {
    let node = Node::with([listen(1, T0 + 20 * HOUR, HOUR), listen(2, T0 + 30 * HOUR, HOUR)]);
    let total = node.stats(T0 + 12 * HOUR, T0 + 36 * HOUR, By::Hour).total;
    assert_eq!((total.unique, total.unique_estimated, total.unique_is_average), (2, true, false));
}
