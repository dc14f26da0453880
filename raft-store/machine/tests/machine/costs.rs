//! Limits on the cost of one command. Without them, each of these cases could crash or stall every node.

use autoradio_machine::{CompareResult as R, CompareTarget as T, *};
use bytes::Bytes;

use crate::{Run, bytes, compare, delete, get, put, txn};

fn nested(success: Vec<Op>) -> Op {
    Op::Txn(TxnRequest { success, ..TxnRequest::default() })
}

/// Applies a command that must be rejected without changing the state.
fn refused(run: &mut Run, command: Command) -> Refusal {
    let before = run.machine.to_snapshot();
    let applied = run.apply(command);
    assert_eq!((applied.events.len(), run.machine.to_snapshot() == before), (0, true), "the command changed the state");
    applied.result.expect_err("the command is rejected")
}

#[test]
fn operations_are_bounded_over_all_levels_together() {
    let mut run = Run::default();
    let range = || Op::Range(get("a", "\0"));
    // Without the limit, a 612 KB request of this shape takes 6 GB of memory on each node, and again at each restart.
    let wide = (0..120).map(|_| nested((0..120).map(|_| range()).collect())).collect();
    assert_eq!(refused(&mut run, txn(vec![], wide, vec![])), Refusal::TooManyOps);
    let deep = (0..7).fold(vec![range()], |ops, _| vec![nested(ops.clone()), nested(ops)]);
    assert_eq!(refused(&mut run, txn(vec![], deep, vec![])), Refusal::TooManyOps);
    // The largest flat transaction that etcd accepts is accepted here too.
    let compares = (0..128).map(|i| compare(&format!("k{i}"), R::Equal, T::Create(0))).collect();
    let puts = |value| (0..128).map(|i| Op::Put(put(&format!("k{i}"), value))).collect::<Vec<_>>();
    assert!(matches!(run.ok(txn(compares, puts("1"), puts("2"))), Response::Txn { succeeded: true, .. }));
}

#[test]
fn scanned_keys_and_response_size_are_limited() {
    let mut run = Run::default();
    for i in 0..1_000 {
        run.ok(Command::Put(put(&format!("k{i}"), &"x".repeat(100))));
    }
    let (all, counted) = (get("k", "l"), RangeRequest { count_only: true, ..get("k", "l") });
    let first = RangeRequest { limit: 1, ..all.clone() };
    let many = |count: usize, range: &RangeRequest| {
        let mut ops = vec![Op::Put(put("a", "1"))];
        ops.extend((0..count).map(|_| Op::Range(range.clone())));
        txn(vec![], ops, vec![])
    };
    assert_eq!(refused(&mut run, many(30, &all)), Refusal::AnswerTooLarge);
    run.ok(many(20, &all));
    for range in [&counted, &first] {
        assert_eq!(refused(&mut run, many(101, range)), Refusal::TooManyKeys);
        run.ok(many(100, range));
    }
    // Deletes share the budget with earlier reads.
    let Command::Txn(mut reads) = many(100, &counted) else { panic!() };
    reads.success.push(Op::Delete(delete("k", "l")));
    assert_eq!(refused(&mut run, Command::Txn(reads)), Refusal::TooManyKeys);
    let same = || Compare { range_end: bytes("l"), ..compare("k", R::Greater, T::Mod(0)) };
    let compares = |count: usize| txn((0..count).map(|_| same()).collect(), vec![], vec![]);
    assert_eq!(refused(&mut run, compares(101)), Refusal::TooManyKeys);
    run.ok(compares(100));
    // Read-only transactions need no log entry, but they still use memory.
    let Command::Txn(reads) = txn(vec![], (0..30).map(|_| Op::Range(all.clone())).collect(), vec![]) else { panic!() };
    assert_eq!(run.machine.read_txn(&reads, Budget::COMMAND), Err(Refusal::AnswerTooLarge));
}

#[test]
fn previous_pairs_count_towards_the_response_size() {
    let mut run = Run::default();
    let large = "x".repeat(1 << 20);
    for key in ["a", "b", "c", "d"] {
        run.ok(Command::Put(put(key, &large)));
    }
    assert_eq!(refused(&mut run, Command::Delete(delete("a", "z"))), Refusal::AnswerTooLarge);
    let puts = ["a", "b", "c", "d"].map(|key| Op::Put(PutRequest { prev_kv: true, ..put(key, "") }));
    assert_eq!(refused(&mut run, txn(vec![], puts.into(), vec![])), Refusal::AnswerTooLarge);
    run.ok(Command::Delete(delete("b", "z")));
    run.ok(Command::Delete(DeleteRequest { prev_kv: false, ..delete("a", "z") }));
}

#[test]
fn large_range_is_deleted_in_batches() {
    let mut run = Run::default();
    for key in ["a", "b", "c", "d", "e", "f"] {
        run.ok(Command::Put(put(key, "")));
    }
    let (mut rest, mut counts) = (delete("b", "\0"), Vec::new());
    while let Some(batch) = run.machine.first_delete_batch(&rest, 2) {
        rest.key = batch.range_end.clone();
        counts.push(run.ok(Command::Delete(DeleteRequest { prev_kv: false, ..batch })));
    }
    assert_eq!(counts, [2, 2].map(|deleted| Response::Delete { deleted, prev_kvs: vec![] }));
    assert_eq!((run.keys(&get("a", "\0")), &rest.key[..]), (vec!["a".to_owned(), "f".to_owned()], &b"f"[..]));
}

/// Decoding a megabyte of nested transactions would overflow the stack on every node, at every restart.
#[test]
fn deeply_nested_entry_is_rejected() {
    // Each level is a transaction with no comparisons and one operation.
    let mut txns = vec![1, 3];
    txns.extend([0, 1, 3].repeat(300_000));
    // Each level is an `As` with an anonymous caller, no address and time 0.
    let mut asked = vec![1];
    asked.extend([14, 0, 0, 0].repeat(300_000));
    let mut alls = vec![1, 13];
    alls.extend([16, 1].repeat(300_000));
    for bytes in [txns, asked, alls] {
        let error = Command::decode(&bytes).expect_err("the entry is nested too deeply");
        assert!(matches!(error, CodecError::Damaged(_)), "{error}");
    }
    let inner = (0..15).fold(vec![], |ops, _| vec![nested(ops)]);
    let command = txn(vec![], inner, vec![]);
    assert_eq!(Command::decode(&command.encode()).unwrap(), command);
}

/// Comparing 435 KB of puts and deletes pairwise would stall all nodes for ten seconds.
#[test]
fn long_keys_are_compared_few_times() {
    let key = |i: usize| Bytes::from([vec![b'k'; 10_000], format!("{i:03}").into_bytes()].concat());
    let puts = (0..64).map(|i| Op::Put(PutRequest { key: key(i), ..PutRequest::default() }));
    let deletes =
        (64..128).map(|i| Op::Delete(DeleteRequest { key: key(i), range_end: key(i + 1), ..DeleteRequest::default() }));
    let ops: Vec<Op> = puts.chain(deletes).collect();
    Command::Txn(TxnRequest { success: ops.clone(), ..TxnRequest::default() }).check().unwrap();
    let mut twice = ops;
    twice[0] = Op::Put(PutRequest { key: key(100), ..PutRequest::default() });
    let request = TxnRequest { success: twice, ..TxnRequest::default() };
    assert_eq!(Command::Txn(request).check(), Err(Refusal::DuplicateKey));
}

/// Keys that did not exist at the requested revision must be charged too, or a transaction could scan the whole store
/// 128 times.
#[test]
fn historical_read_is_charged_for_keys_that_did_not_exist_yet() {
    let mut run = Run::default();
    (0..100).for_each(|i| drop(run.ok(Command::Put(put(&format!("k{i}"), "")))));
    let then = RangeRequest { revision: 2, ..get("k", "l") };
    let within = |keys| run.machine.range_within(&then, Budget::new(keys, usize::MAX)).map(|found| found.count);
    assert_eq!((within(99), within(100)), (Err(Refusal::TooManyKeys), Ok(1)));
    // Tombstones are stored separately, so a read at the current revision does not scan them.
    run.ok(Command::Delete(DeleteRequest { prev_kv: false, ..delete("k1", "l") }));
    assert_eq!(run.machine.range_within(&get("k", "l"), Budget::new(1, 100)).unwrap().count, 1);
}

/// Compacting a day of a busy application's history in one command would stall all nodes for seconds.
#[test]
fn history_is_compacted_in_batches() {
    let mut run = Run::default();
    for _ in 0..200 {
        run.ok(txn(vec![], (0..120).map(|i| Op::Put(put(&format!("k{i}"), ""))).collect(), vec![]));
    }
    let wanted = run.machine.revision() - 5;
    let mut whole = run.machine.clone();
    whole.apply(run.index + 1, &Command::Compact { revision: wanted }).result.unwrap();
    let mut batches = 0;
    while run.machine.compacted_revision() < wanted {
        let revision = run.machine.compaction_step(wanted);
        run.ok(Command::Compact { revision });
        batches += 1;
    }
    assert!(batches == 3 && run.machine == whole);
    // An invalid revision is passed through, so that the command reports the error.
    assert_eq!([wanted, 0, 9_999].map(|revision| run.machine.compaction_step(revision)), [wanted, 0, 9_999]);
}

/// A range delete can put tens of thousands of changes in one revision, so a window cannot be a fixed number of
/// revisions.
#[test]
fn history_window_ends_early_after_many_changes() {
    let mut run = Run::default();
    let first = run.machine.revision() + 1;
    for _ in 0..200 {
        run.ok(txn(vec![], (0..120).map(|i| Op::Put(put(&format!("k{i}"), ""))).collect(), vec![]));
    }
    let (mut next, mut windows) = (first, Vec::new());
    while next <= run.machine.revision() {
        let (events, upto) = run.machine.history_window(b"k", b"l", next, run.machine.revision()).unwrap();
        assert_eq!(events.len(), usize::try_from(upto + 1 - next).unwrap() * 120, "revisions are whole");
        windows.push(events.len());
        next = upto + 1;
    }
    assert_eq!((windows.len(), windows.iter().sum::<usize>()), (3, 200 * 120), "{windows:?}");
}

/// Every command scans the alarms, and an alarm may name a member that never existed.
#[test]
fn alarms_are_bounded() {
    let mut run = Run::default();
    let mut raise = |member| {
        let alarm = Alarm { member, kind: AlarmKind::Corrupt };
        run.machine.apply(1, &Command::Alarm { alarm, active: true }).result.map(drop)
    };
    assert!((1..=1_000).all(|member| raise(member).is_ok()) && raise(1).is_ok());
    assert!(raise(1_001).unwrap_err().to_string().contains("1000 alarms"));
}

/// Permissions do not count towards the quota. Without a separate limit, a few thousand permissions with 1 MB keys
/// would exhaust every member's memory at each start.
#[test]
fn the_keys_of_permissions_are_bounded_together() {
    let mut run = Run::default();
    let mut auth = |command| run.machine.apply(1, &Command::Auth(command)).result.map(drop);
    let grant = |number: usize, bytes: usize| {
        let key = Bytes::from([vec![b'k'; bytes], number.to_string().into_bytes()].concat());
        let permission = Permission { kind: PermissionKind::Read, key, range_end: Bytes::new() };
        AuthCommand::RoleGrant { role: "dj".into(), permission }
    };
    auth(AuthCommand::RoleAdd { role: "dj".into() }).unwrap();
    assert!((0..15).all(|number| auth(grant(number, 1 << 20)).is_ok()));
    assert!(auth(grant(15, 1 << 20)).is_err() && auth(grant(16, 100)).is_ok());
}
