//! File content in the key history.

use autoradio_machine::{
    Command, DeleteRequest, EventKind, Level, Machine, Op, PutRequest, RangeRequest, Refusal, Response,
};

use crate::{Run, cluster, delete, get, put, txn};

const PIECE: &str = "autoradio-files/pieces/0000000000000001/0000000000";
const MARK: &str = "old sound ";

fn content() -> String {
    MARK.repeat(1_000)
}

fn raise(run: &mut Run, level: Level) {
    for id in [1, 2] {
        run.ok(Command::MemberLevel { id, level });
    }
    run.ok(Command::Raise { to: level });
}

/// A cluster with one piece, which is attached to lease 5.
fn with_piece(level: Level) -> Run {
    let mut run = cluster();
    raise(&mut run, level);
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 60 });
    run.ok(Command::Put(PutRequest { lease: 5, ..put(PIECE, &content()) }));
    run
}

fn holds_content(machine: &Machine) -> bool {
    machine.to_snapshot().windows(MARK.len()).any(|window| window == MARK.as_bytes())
}

fn removals() -> Vec<Command> {
    vec![
        Command::Delete(delete(PIECE, "")),
        Command::Delete(DeleteRequest { prev_kv: false, ..delete("\0", "\0") }),
        Command::Put(put(PIECE, "new")),
        txn(vec![], vec![Op::Delete(delete(PIECE, ""))], vec![]),
        txn(vec![], vec![Op::Put(put(PIECE, "new"))], vec![]),
        Command::LeaseRevoke { id: 5 },
    ]
}

#[test]
fn every_kind_of_removal_erases_content_and_frees_its_quota() {
    for removal in removals() {
        let mut run = with_piece(Level::THIRD);
        let before = run.machine.size().bytes;
        run.ok(removal.clone());
        assert!(!holds_content(&run.machine), "{removal:?}");
        assert!(run.machine.size().bytes < before - 9_000, "{removal:?}");
        assert!(run.machine.lease_keys(5).unwrap_or_default().is_empty(), "{removal:?}");
        let restarted = Machine::from_snapshot(&run.machine.to_snapshot()).unwrap();
        assert_eq!((&restarted, restarted.hash(0)), (&run.machine, run.machine.hash(0)), "{removal:?}");
    }
}

#[test]
fn history_keeps_content_until_the_third_level_is_reached() {
    for removal in removals() {
        let (mut late, mut early) = (with_piece(Level::SECOND), with_piece(Level::THIRD));
        late.ok(removal.clone());
        early.ok(removal.clone());
        assert!(holds_content(&late.machine), "older members keep it, so the hashes would differ");
        raise(&mut late, Level::THIRD);
        assert_eq!(late.machine, early.machine, "{removal:?}");
    }
}

#[test]
fn erased_piece_has_an_empty_value_in_old_ranges_and_events() {
    let mut run = with_piece(Level::THIRD);
    let revision = run.machine.revision();
    let Response::Delete { prev_kvs, .. } = run.ok(Command::Delete(delete(PIECE, ""))) else { panic!("a delete") };
    assert_eq!(prev_kvs[0].value, content(), "the command that deletes it can still return it");
    let old = run.machine.range(&RangeRequest { revision, ..get(PIECE, "") }).unwrap().kvs;
    assert_eq!((old[0].mod_revision, old[0].value.len()), (revision, 0));
    let events = run.machine.history(PIECE.as_bytes(), b"", revision, 0).unwrap();
    let seen: Vec<_> = events.iter().map(|event| (event.kind, event.kv.value.len())).collect();
    assert_eq!(seen, [(EventKind::Put, 0), (EventKind::Delete, 0)]);
}

#[test]
fn refused_transaction_erases_nothing() {
    let mut run = with_piece(Level::THIRD);
    let failing = Op::Put(PutRequest { lease: 99, ..put("other", "") });
    let refused = run.apply(txn(vec![], vec![Op::Delete(delete(PIECE, "")), failing], vec![]));
    assert_eq!(refused.result, Err(Refusal::LeaseNotFound));
    assert_eq!(run.machine.range(&get(PIECE, "")).unwrap().kvs[0].value, content());
}

#[test]
fn other_keys_keep_their_history() {
    for key in ["autoradio-files/names/a", "autoradio-files/pieces", "autoradio-files/pieces0"] {
        let mut run = cluster();
        for level in [Level::SECOND, Level::THIRD] {
            run.ok(Command::Put(put(key, MARK)));
            run.ok(Command::Delete(delete(key, "")));
            raise(&mut run, level);
        }
        run.ok(Command::Put(put(key, MARK)));
        run.ok(Command::Delete(delete(key, "")));
        let events = run.machine.history(key.as_bytes(), b"", 1, 0).unwrap();
        assert_eq!(events.iter().filter(|event| event.kv.value == MARK).count(), 3, "{key}");
    }
}
