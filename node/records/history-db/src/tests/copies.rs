//! Batches and sealed days from other nodes.

use super::*;

#[test]
fn repeated_and_outdated_batches_change_nothing() {
    let (mut origin, mut copy) = (Node::new(1), Node::new(2));
    let records = origin.add([open(listen(1, T0, 0))], T0 + MINUTE);
    let outdated = origin.reader.batch(1, 0, 10).unwrap().unwrap();
    origin.store.write(&[Record { end_ms: Some(T0 + HOUR), ..records[0].clone() }], T0 + 2 * HOUR).unwrap();
    let current = origin.reader.batch(1, 0, 10).unwrap().unwrap();
    for batch in [&outdated, &current, &current, &outdated] {
        copy.store.apply(batch).unwrap();
    }
    assert_eq!(listened_ms(&copy.first_day()), HOUR);
    assert_eq!(copy.reader.writers().unwrap(), origin.reader.writers().unwrap());
}

#[test]
fn batch_that_skips_records_or_is_out_of_order_is_rejected() {
    let (origin, mut copy) = (Node::with((0..3).map(|id| listen(id, T0, HOUR))), Node::new(2));
    let later = origin.reader.batch(1, 1, 10).unwrap().unwrap();
    assert!(matches!(copy.store.apply(&later), Err(Error::Gap { have: 0, after: 1 })));
    let mut reversed = origin.reader.batch(1, 0, 10).unwrap().unwrap();
    reversed.records.reverse();
    assert!(matches!(copy.store.apply(&reversed), Err(Error::Invalid(_))));
    assert_eq!((copy.count("records"), copy.count("writers")), (0, 0));
    assert_eq!((origin.reader.batch(1, 99, 10).unwrap(), origin.reader.batch(9, 0, 10).unwrap()), (None, None));
}

#[test]
fn partial_copy_does_not_extend_open_records() {
    let (mut origin, mut copy) = (Node::new(1), Node::new(2));
    origin.add([open(listen(1, T0, 0)), listen(2, T0, MINUTE)], T0 + HOUR);
    copy.store.apply(&origin.reader.batch(1, 0, 1).unwrap().unwrap()).unwrap();
    assert_eq!(listened_ms(&copy.first_day()), 0);
    copy.fetch(&origin);
    assert_eq!(listened_ms(&copy.first_day()), HOUR + MINUTE);
}

#[test]
fn batches_of_long_records_stay_near_one_mebibyte() {
    let long = "x".repeat(MAX_TEXT_BYTES);
    let node = Node::with((0..200).map(|_| record(T0, MINUTE, Detail::Play(track(&[long.as_str(); 5])))));
    let batch = node.reader.batch(1, 0, usize::MAX).unwrap().unwrap();
    assert!(batch.heartbeat_ms.is_none() && batch.encode().unwrap().len() < (1 << 20) + 8192);
}

#[test]
fn damaged_batch_does_not_count_as_a_damaged_database() {
    let bytes = Node::with([listen(1, T0, HOUR)]).reader.batch(1, 0, 10).unwrap().unwrap().encode().unwrap();
    for at in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1;
        assert!(matches!(Batch::decode(&flipped), Err(Error::Invalid(_))));
        assert!(matches!(Batch::decode(&bytes[..at]), Err(Error::Invalid(_))));
    }
}

#[test]
fn more_complete_copy_of_a_sealed_day_wins() {
    let (mut complete, mut partial) = (Node::with([listen(1, T0, HOUR)]), Node::new(2));
    partial.add([listen(2, T0, HOUR)], T0 + HOUR);
    complete.fetch(&partial);
    complete.maintain(&keep_days(1), &UTC, T0 + 3 * DAY);
    partial.maintain(&keep_days(1), &UTC, T0 + 3 * DAY);
    assert!(!complete.store.import_day(&partial.reader.export_day(T0).unwrap().unwrap()).unwrap());
    partial.fetch(&complete);
    assert_eq!((listened_ms(&partial.first_day()), partial.first_day()), (2 * HOUR, complete.first_day()));
}

#[test]
fn empty_node_is_refilled_with_sessions_and_totals() {
    let (mut old, mut new) =
        (Node::with((0..6).map(|day| listen(day as u64, T0 + day * DAY, 30 * HOUR))), Node::new(2));
    let expected = old.stats(T0, T0 + 7 * DAY, By::Day);
    old.maintain(&keep_days(4), &UTC, T0 + 7 * DAY);
    new.fetch(&old);
    assert_eq!(new.stats(T0, T0 + 7 * DAY, By::Day), expected);
    new.maintain(&keep_days(4), &UTC, T0 + 7 * DAY);
    assert_eq!(new.stats(T0, T0 + 7 * DAY, By::Day), expected);
}
