//! Erasing the listeners' records.

use super::*;

/// No other value in a database has these bytes.
const HASH: u64 = 0x5a17_c3e9_4b2d_7f00;

/// Three days with 200 listeners and one play each.
fn station() -> Node {
    let noons = (0..3).map(|day| T0 + day * DAY + 12 * HOUR);
    let day = |noon| (0..200).map(move |id| listen(HASH + id, noon, HOUR)).chain([play("One", noon, MINUTE)]);
    Node::with(noons.flat_map(day))
}

fn has_hash(node: &Node) -> bool {
    let files = std::fs::read_dir(node.path.parent().unwrap()).unwrap();
    let forms = [&HASH.to_be_bytes()[..7], &HASH.to_le_bytes()[1..]].map(<[u8]>::to_vec);
    let has = |bytes: Vec<u8>| bytes.windows(7).any(|window| forms.iter().any(|form| form == window));
    files.map(|file| std::fs::read(file.unwrap().path()).unwrap()).any(has)
}

#[test]
fn no_hash_stays_in_the_files_and_whole_days_keep_their_totals() {
    let mut node = station();
    node.maintain(&keep_days(2), &UTC, T0 + 3 * DAY);
    let totals = |node: &Node| [By::Day, By::Mount, By::Country, By::Player].map(|by| node.stats(T0, T0 + 2 * DAY, by));
    let before = totals(&node);
    assert!(has_hash(&node));
    node.erase(T0 + 2 * DAY + 20 * HOUR);
    assert!(!has_hash(&node));
    assert_eq!(totals(&node), before);
    assert_eq!(node.plays(T0, T0 + 3 * DAY).len(), 3);
    node.reader.check().unwrap();
}

#[test]
fn erased_records_do_not_return_from_another_node() {
    let (mut away, mut node) = (station(), Node::new(2));
    away.maintain(&keep_days(2), &UTC, T0 + 3 * DAY);
    away.add([listen(1, T0 + 3 * DAY + HOUR, HOUR)], T0 + 4 * DAY);
    node.erase(T0 + 3 * DAY);
    node.fetch(&away);
    assert!(!has_hash(&node));
    assert_eq!((node.first_day().unique, node.count("records WHERE kind = 0")), (200, 1));
}
