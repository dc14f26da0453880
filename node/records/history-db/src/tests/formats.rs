//! The stored formats: committed fixtures, migrations and damage.

use std::{fs, io::Write};

use super::*;
use crate::{
    record::{Insert, Order},
    tables::schema::{self, MIGRATIONS},
};

fn fixture(name: &str) -> Vec<u8> {
    fs::read(format!("fixtures/{name}")).unwrap()
}

/// A database with each kind of record, an open record, a sealed day with a sketch, and a cached day.
fn sample() -> Node {
    let (mut node, mut dead) = (Node::new(1), Node::new(u64::MAX));
    node.add((0..2100).map(|id| listen(id, T0 + HOUR, MINUTE)), T0 + 2 * HOUR);
    let (start_ms, tags) = (T0 + 25 * HOUR, track(&["Björk", "One", "Album", "Label", "USRC17607839"]));
    let listener = open(listen_in("US", u64::MAX, start_ms, 0));
    dead.add([listener, record(start_ms, MINUTE, Detail::Play(tags)), show("ann", start_ms, HOUR)], start_ms + HOUR);
    node.add([listen(1, start_ms, 2 * HOUR), record(start_ms, 1, Detail::Order(Order::default()))], T0 + 3 * DAY);
    node.fetch(&dead);
    node.maintain(&keep_days(2), &UTC, T0 + 3 * DAY);
    node
}

fn assert_holds_the_sample(node: &Node) {
    node.reader.check().unwrap();
    let stats = node.stats(T0, T0 + 2 * DAY, By::Day);
    assert_eq!(listened(&stats), [("2026-12-01", 35 * HOUR), ("2026-12-02", 3 * HOUR)]);
    assert_eq!((stats.rows[0].figures.unique, stats.total.peak, stats.total.sessions), (2100, 2100, 2102));
    assert_eq!((stats.total.unique, stats.total.unique_is_average), (1051, true));
    assert_eq!(listened(&node.stats(T0, T0 + 2 * DAY, By::Country)), [("DE", 37 * HOUR), ("US", HOUR)]);
    let plays = node.plays(T0, T0 + 2 * DAY);
    assert_eq!(plays[0].track, track(&["Björk", "One", "Album", "Label", "USRC17607839"]));
    assert_eq!(plays[0].audience.as_ref().unwrap().countries, [("DE".into(), 1), ("US".into(), 1)]);
    assert_eq!(node.reader.sources(&range(T0, T0 + 2 * DAY)).unwrap()[0].source.dj, "ann");
}

/// With `AUTORADIO_WRITE_FIXTURES=1`, this test writes the fixtures of a new version. It never replaces a file.
#[test]
fn current_version_has_fixtures() {
    let (node, version) = (sample(), MIGRATIONS.len());
    assert_holds_the_sample(&node);
    let batch = node.reader.batch(u64::MAX, 0, 10).unwrap().unwrap().encode().unwrap();
    let day = node.reader.export_day(T0).unwrap().unwrap();
    if std::env::var_os("AUTORADIO_WRITE_FIXTURES").is_some() {
        for (suffix, bytes) in [("db", &node.content()), ("batch", &batch), ("day", &day)] {
            fs::File::create_new(format!("fixtures/v{version}.{suffix}")).unwrap().write_all(bytes).unwrap();
        }
    }
    assert!(batch == fixture(&format!("v{version}.batch")), "the format of batches has changed");
    assert!(day == fixture(&format!("v{version}.day")), "the format of daily totals has changed");
}

/// With `AUTORADIO_WRITE_FIXTURES=1`, this test writes its fixture if it is missing.
#[test]
fn shows_keep_their_dj_ids_and_stay_apart() {
    let with_id = |start_ms, id| {
        let Detail::Source(source) = show("ann", 0, 0).detail else { panic!("a show is a source") };
        record(start_ms, HOUR, Detail::Show(source, id))
    };
    let node = Node::with([show("ann", T0, HOUR), with_id(T0 + HOUR, u64::MAX), with_id(T0 + 2 * HOUR, 7)]);
    if std::env::var_os("AUTORADIO_WRITE_FIXTURES").is_some()
        && let Ok(mut file) = fs::File::create_new("fixtures/v1-dj-ids.batch")
    {
        file.write_all(&node.reader.batch(1, 0, 10).unwrap().unwrap().encode().unwrap()).unwrap();
    }
    let mut copy = Node::new(3);
    copy.store.apply(&Batch::decode(&fixture("v1-dj-ids.batch")).unwrap()).unwrap();
    for node in [node, copy] {
        node.reader.check().unwrap();
        let ids: Vec<_> = node.reader.sources(&range(T0, T0 + DAY)).unwrap().iter().map(|row| row.dj_id).collect();
        assert_eq!(ids, [None, Some(u64::MAX), Some(7)]);
    }
}

/// With `AUTORADIO_WRITE_FIXTURES=1`, this test writes its fixtures if they are missing.
#[test]
fn counted_listeners_and_links_open_whole() {
    let mut node = sample();
    node.erase(T0 + DAY);
    let later = listen(daily_hash(1, 1), T0 + DAY, HOUR);
    let linked = Node::with([listen(1, T0 + 23 * HOUR, HOUR), later.link(1).unwrap(), later]);
    let batch = linked.reader.batch(1, 0, 10).unwrap().unwrap().encode().unwrap();
    for (name, bytes) in [("v2-erased.day", node.reader.export_day(T0).unwrap().unwrap()), ("v2-links.batch", batch)] {
        if std::env::var_os("AUTORADIO_WRITE_FIXTURES").is_some()
            && let Ok(mut file) = fs::File::create_new(format!("fixtures/{name}"))
        {
            file.write_all(&bytes).unwrap();
        }
    }
    let mut copy = Node::new(3);
    assert!(copy.store.import_day(&fixture("v2-erased.day")).unwrap());
    assert_eq!((copy.first_day().unique, listened_ms(&copy.first_day())), (2100, 35 * HOUR));
    let mut copy = Node::new(3);
    copy.store.apply(&Batch::decode(&fixture("v2-links.batch")).unwrap()).unwrap();
    let total = copy.stats(T0, T0 + 2 * DAY, By::Day).total;
    assert_eq!((total.sessions, listened_ms(&total)), (1, 2 * HOUR));
}

#[test]
fn fixtures_of_every_version_open_whole_and_accept_writes() {
    for version in 1..=MIGRATIONS.len() {
        let mut node = Node::from_file(2, &fixture(&format!("v{version}.db")));
        assert_holds_the_sample(&node);
        node.add([listen(5, T0 + 30 * HOUR, HOUR)], T0 + 3 * DAY);
        assert_eq!(listened_ms(&node.stats(T0, T0 + 2 * DAY, By::Day).total), 39 * HOUR);

        let mut copy = Node::new(3);
        copy.store.apply(&Batch::decode(&fixture(&format!("v{version}.batch"))).unwrap()).unwrap();
        assert!(copy.store.import_day(&fixture(&format!("v{version}.day"))).unwrap());
        assert_eq!(listened_ms(&copy.stats(T0, T0 + 2 * DAY, By::Day).total), 36 * HOUR);
    }
}

/// Version 1.0.0 replaces a file of version 1 as damaged if it finds one of these records.
#[test]
fn version_rises_with_the_first_record_that_needs_it() {
    let version = |node: &Node| node.sql().query_row("PRAGMA user_version", [], |row| row.get::<_, i32>(0)).unwrap();
    let play = Detail::PlaylistPlay(Track::default(), 7, "hits".into());
    for detail in [play, Detail::Insert(Insert::default()), Detail::Order(Order::default())] {
        let (mut node, mut copy) = (Node::with([listen(1, T0, HOUR), show("ann", T0, HOUR)]), Node::new(2));
        copy.fetch(&node);
        assert_eq!([version(&node), version(&copy)], [1, 1]);
        node.add([Record { id: 99, ..record(T0, MINUTE, detail) }], T0 + DAY);
        copy.fetch(&node);
        assert_eq!([version(&node), version(&copy)], [2, 2]);
        Reader::open(&copy.path).unwrap().check().unwrap();
    }
}

#[test]
fn failed_migration_changes_nothing_and_a_newer_file_is_refused() {
    let node = Node::from_file(2, &fixture("v1.db"));
    let added = "ALTER TABLE writers ADD COLUMN note TEXT";
    assert!(schema::open_writable(&node.path, &[MIGRATIONS, &[added, "not SQL"]].concat()).is_err());
    Store::open(&node.path, "n", 3).unwrap();
    for _ in ["migrates", "opens the migrated file"] {
        schema::open_writable(&node.path, &[MIGRATIONS, &[added]].concat()).unwrap();
    }
    assert_eq!(node.count("writers WHERE note IS NULL"), 2);
    assert!(matches!(Store::open(&node.path, "n", 4), Err(Error::TooNew(_))));
    assert!(matches!(Reader::open(&node.path), Err(Error::TooNew(_))));
}

#[test]
fn damaged_file_is_detected_and_can_be_set_aside() {
    let good = fixture("v1.db");
    let replace = |old: &[u8], new: u8| {
        let mut bytes = good.clone();
        bytes[good.windows(old.len()).position(|window| window == old).unwrap()] = new;
        bytes
    };
    let mut cases = vec![b"not a database".repeat(100), good[..good.len() / 2].to_vec()];
    cases.extend([replace(b"USRC17607839", b'X'), replace(b"heartbeat_ms", b'x'), replace(b"CREATE INDEX", b'x')]);
    for page in (0..good.len()).step_by(4096) {
        cases.push(good.clone());
        cases.last_mut().unwrap()[page..page + 4096].fill(0xAA);
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history.db");
    for (case, bytes) in cases.iter().enumerate() {
        fs::write(&path, bytes).unwrap();
        let result = Store::open(&path, "n", 2).and_then(|_store| Reader::open(&path)?.check());
        assert!(matches!(result, Err(Error::Damaged(_))), "case {case}: {result:?}");
        let aside = set_aside(&path, case as i64).unwrap();
        assert!(fs::read(aside).unwrap() == *bytes && !path.exists());
    }
    Store::open(&path, "n", 3).unwrap();
    assert_eq!(Reader::open(&path).unwrap().writers().unwrap(), []);
}

#[test]
fn damaged_record_is_not_copied_to_other_nodes() {
    let node = Node::with([listen(1, T0, HOUR)]);
    node.sql().execute("UPDATE records SET end_ms = end_ms + 1", []).unwrap();
    assert!(matches!(node.reader.batch(1, 0, 10), Err(Error::Damaged(_))));
}

#[test]
fn backup_with_an_added_index_opens() {
    let node = Node::from_file(2, &fixture("v1.db"));
    let backup = node.path.with_file_name("backup.db");
    node.sql().execute_batch("CREATE INDEX mine ON records (country)").unwrap();
    node.sql().execute("VACUUM INTO ?", [backup.to_str().unwrap()]).unwrap();
    assert_holds_the_sample(&Node::from_file(3, &fs::read(backup).unwrap()));
}
