//! Daily totals, retention and the size limit.

use super::*;

/// `listeners` sessions of an hour, and one play, at noon of each day.
fn days_of_listening(days: i64, listeners: u64) -> Node {
    let noons = (0..days).map(|day| T0 + day * DAY + 12 * HOUR);
    Node::with(
        noons.flat_map(|noon| (0..listeners).map(move |id| listen(id, noon, HOUR)).chain([play("One", noon, MINUTE)])),
    )
}

#[test]
fn totals_outlive_the_sessions() {
    let mut node = days_of_listening(5, 3);
    let all = |node: &Node| {
        [By::Day, By::Month, By::Mount, By::Country, By::Player].map(|by| node.stats(T0, T0 + 5 * DAY, by))
    };
    let before = all(&node);
    node.maintain(&keep_days(2), &UTC, T0 + 5 * DAY + HOUR);
    assert_eq!(node.count("records WHERE kind = 0"), 2 * 3);
    assert_eq!(node.reader.first_ms().unwrap(), Some(T0 + 3 * DAY + 12 * HOUR));
    assert_eq!(all(&node), before);
    assert_eq!(node.stats(T0, T0 + 5 * DAY, By::Hour).coverage.expired_before_ms, Some(T0 + 3 * DAY));
    let has_audience: Vec<bool> = node.plays(T0, T0 + 5 * DAY).iter().map(|play| play.audience.is_some()).collect();
    assert_eq!(has_audience, [false, false, false, true, true]);
    node.maintain(&keep_days(2), &UTC, T0 + 406 * DAY);
    assert_eq!(node.count("records"), 0);
    assert_eq!(all(&node), before);
}

#[test]
fn part_of_a_sealed_day_is_reported_as_incomplete() {
    let mut node = days_of_listening(2, 1);
    node.maintain(&keep_days(1), &UTC, T0 + 9 * DAY);
    let stats = node.stats(T0 + 18 * HOUR, T0 + 42 * HOUR, By::Day);
    assert_eq!((listened(&stats), stats.coverage.expired_before_ms), (vec![("2026-12-02", HOUR)], Some(T0 + 2 * DAY)));
}

#[test]
fn expired_totals_are_deleted_and_not_fetched_again() {
    let (mut node, mut other) = (days_of_listening(3, 1), Node::new(2));
    node.maintain(&keep_days(1), &UTC, T0 + 9 * DAY);
    other.fetch(&node);
    node.maintain(&Retention { totals_ms: Some(7 * DAY.unsigned_abs()), ..keep_days(1) }, &UTC, T0 + 9 * DAY);
    node.fetch(&other);
    let stats = node.stats(T0, T0 + 3 * DAY, By::Month);
    assert_eq!((listened_ms(&stats.total), stats.coverage.expired_before_ms), (HOUR, Some(T0 + 2 * DAY)));
    assert_eq!(node.count("totals WHERE day NOT IN (SELECT start_ms FROM days)"), 0);
}

#[test]
fn open_session_survives_the_expiry_of_its_start() {
    let mut node = Node::new(1);
    let records = node.add([open(listen(1, T0, 0))], T0 + 5 * DAY);
    node.maintain(&keep_days(1), &UTC, T0 + 5 * DAY);
    node.store.write(&[Record { end_ms: Some(T0 + 6 * DAY), ..records[0].clone() }], T0 + 6 * DAY).unwrap();
    let total = node.stats(T0, T0 + 7 * DAY, By::Day).total;
    assert_eq!((listened_ms(&total), total.sessions), (6 * DAY, 1));
}

#[test]
fn late_records_and_heartbeats_replace_cached_totals() {
    let (mut node, mut away) = (days_of_listening(1, 1), Node::new(2));
    away.add([open(listen(9, T0 + HOUR, 0))], T0 + 2 * HOUR);
    for hours in [2, 4] {
        node.maintain(&KEEP_ALL, &UTC, T0 + 2 * DAY);
        assert_eq!(node.count("days"), 1);
        away.add([], T0 + hours * HOUR);
        node.fetch(&away);
        assert_eq!(listened_ms(&node.first_day()), hours * HOUR);
    }
}

#[test]
fn current_writes_keep_cached_totals() {
    let mut node = Node::new(1);
    let records = node.add([open(listen(1, T0, 0))], T0 + 60 * HOUR);
    node.maintain(&KEEP_ALL, &UTC, T0 + 60 * HOUR);
    node.add([listen(2, T0 + 60 * HOUR, MINUTE)], T0 + 61 * HOUR);
    node.store.write(&[Record { end_ms: Some(T0 + 62 * HOUR), ..records[0].clone() }], T0 + 62 * HOUR).unwrap();
    assert_eq!(node.count("days"), 2);
}

#[test]
fn size_limit_deletes_the_oldest_sessions_and_shrinks_the_file() {
    let mut node = days_of_listening(10, 300);
    let (before, max_bytes) = (node.stats(T0, T0 + 10 * DAY, By::Day), node.reader.size_bytes().unwrap() * 3 / 4);
    let steps = node.maintain(&Retention { max_bytes, ..KEEP_ALL }, &UTC, T0 + 10 * DAY);
    assert!(steps.iter().any(|step| step.pruned_for_size) && !steps.iter().any(|step| step.full));
    assert!(node.content().len() as u64 <= max_bytes);
    assert!((T0 + DAY..T0 + 9 * DAY).contains(&node.reader.first_ms().unwrap().unwrap()));
    assert_eq!(node.stats(T0, T0 + 10 * DAY, By::Day), before);
}

#[test]
fn full_database_rejects_writes_until_the_limit_is_raised() {
    let mut node = days_of_listening(1, 3);
    assert!(node.maintain(&Retention { max_bytes: 4096, ..KEEP_ALL }, &UTC, T0 + DAY).pop().unwrap().full);
    assert!(matches!(node.store.write(&[], T0 + DAY), Err(Error::Full)));
    node.maintain(&KEEP_ALL, &UTC, T0 + DAY);
    node.add([listen(9, T0, HOUR)], T0 + DAY);
    assert_eq!(listened_ms(&node.first_day()), 4 * HOUR);
}

#[test]
fn mount_is_known_by_its_sources_or_its_totals() {
    let mut node = Node::with([listen(1, T0, HOUR), on("/b", show("ann", T0, HOUR))]);
    node.maintain(&keep_days(1), &UTC, T0 + 5 * DAY);
    assert_eq!(["/a", "/b", "/c"].map(|mount| node.reader.has_mount(mount).unwrap()), [true, true, false]);
}

fn restore(node: &mut Node, backup: &Node) -> u64 {
    let writer = backup.reader.writers().unwrap().remove(0);
    let batch = backup.reader.batch(writer.writer, 0, 1_000).unwrap().unwrap();
    let (added, mut from_ms) = (node.store.restore(&batch, writer.heartbeat_ms).unwrap(), Some(0));
    while let Some(ms) = from_ms {
        from_ms = node.store.reopen_day(&UTC, ms).unwrap();
    }
    added
}

#[test]
fn restored_days_count_again_even_before_days_that_stay_sealed() {
    let (mut node, backup) = (days_of_listening(5, 3), days_of_listening(2, 3));
    let totals = node.stats(T0, T0 + 5 * DAY, By::Day);
    node.maintain(&keep_days(1), &UTC, T0 + 5 * DAY + HOUR);
    assert_eq!([restore(&mut node, &backup), restore(&mut node, &backup)], [6, 0]);
    node.maintain(&KEEP_ALL, &UTC, T0 + 5 * DAY + HOUR);
    let audiences = |node: &Node| -> Vec<_> {
        node.plays(T0, T0 + 5 * DAY).iter().map(|play| play.audience.as_ref().map(|it| it.listeners)).collect()
    };
    assert_eq!(audiences(&node), [Some(3), Some(3), None, None, Some(3)]);
    assert_eq!(node.stats(T0, T0 + 5 * DAY, By::Day), totals);
    node.maintain(&keep_days(1), &UTC, T0 + 5 * DAY + HOUR);
    assert_eq!(
        (audiences(&node), node.stats(T0, T0 + 5 * DAY, By::Day)),
        (vec![None, None, None, None, Some(3)], totals)
    );
}

#[test]
fn restored_open_session_ends_with_the_backup() {
    let (mut node, mut backup) = (Node::new(1), Node::new(1));
    let [records, _] = [&mut node, &mut backup].map(|it| it.add([open(listen(1, T0, 0))], T0 + HOUR));
    node.store.write(&[Record { end_ms: Some(T0 + 2 * HOUR), ..records[0].clone() }], T0 + 9 * DAY).unwrap();
    node.maintain(&keep_days(1), &UTC, T0 + 9 * DAY);
    restore(&mut node, &backup);
    assert_eq!(listened_ms(&node.stats(T0, T0 + 9 * DAY, By::Day).total), 2 * HOUR);
}
