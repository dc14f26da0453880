//! An entry of the first release must give the same result as it did in that release. Each case differs under today's
//! rules.

use autoradio_machine::*;

use crate::{
    Run,
    auth::{add_user, by, grant, grant_role, role},
    cluster, compare, delete, get, member, put, txn,
};

const MOUNT: &str = r#"{"username":"source","password_hash":"$argon2id$x"}"#;

fn replay(run: &mut Run, command: &Command) -> Result<Response, Refusal> {
    let marked = Command::mark_first_release(&command.encode().into());
    let (rules, command) = Command::decode_logged(&marked).unwrap();
    run.index += 1;
    run.machine.apply_with_rules(rules, run.index, &command).result
}

/// Whether the first release accepted the command, and whether a later one does.
fn outcomes(run: &Run, command: Command) -> (bool, bool) {
    let copy = || Run { machine: run.machine.clone(), index: run.index };
    (replay(&mut copy(), &command).is_ok(), copy().apply(command).result.is_ok())
}

fn puts(count: usize, prefix: &str) -> Vec<Op> {
    (0..count).map(|n| Op::Put(put(&format!("{prefix}{n}"), ""))).collect()
}

fn inner(success: Vec<Op>) -> Op {
    Op::Txn(TxnRequest { success, ..TxnRequest::default() })
}

#[test]
fn the_mark_has_a_fixed_encoding_and_cannot_be_proposed() {
    let command = Command::Compact { revision: 3 };
    let marked = Command::mark_first_release(&command.encode().into());
    assert_eq!(marked[..], [0x81, 4, 6]);
    assert_eq!(Command::mark_first_release(&marked), marked);
    assert_eq!(Command::decode_logged(&marked).unwrap(), (Rules::FirstRelease, command));
    assert!(Command::decode(&marked).is_err());
}

#[test]
fn rejected_writes_stay_rejected() {
    let run = cluster();
    let mount = |fields: &str| MOUNT.replace('}', &format!(",{fields}}}"));
    for value in [r#"{"title":"T"}"#.to_owned(), mount(r#""max_listeners":0"#), mount(r#""fallback":[]"#)] {
        let write = put("autoradio/mounts/a", &value);
        assert_eq!(outcomes(&run, Command::Put(write.clone())), (false, true), "{value}");
        assert_eq!(outcomes(&run, txn(vec![], vec![Op::Put(write)], vec![])), (false, true), "{value}");
    }
    let many = vec![compare("a", CompareResult::Equal, CompareTarget::Version(0)); 100];
    for command in [
        Command::Put(put("autoradio/cluster/hold", "5s")),
        // In the first release, this range included the members' keys.
        Command::Delete(delete("\0", "\0")),
        txn(vec![], vec![Op::Delete(delete("a", "autoradio/k")), Op::Put(put("autoradio/jobs/x", ""))], vec![]),
        txn(many, vec![inner(puts(100, "k"))], vec![]),
    ] {
        assert_eq!(outcomes(&run, command.clone()), (false, true), "{command:?}");
    }
}

#[test]
fn accepted_writes_stay_accepted() {
    let mut run = cluster();
    let wide = txn(vec![], vec![inner(puts(100, "a")), inner(puts(100, "b"))], vec![]);
    assert_eq!(outcomes(&run, wide), (true, false));
    let deep = (0..48).fold(puts(1, "k"), |ops, _| vec![inner(ops)]);
    assert!(replay(&mut run, &txn(vec![], deep, vec![])).is_ok());

    (0..5).for_each(|n| drop(run.ok(Command::Put(put(&format!("big{n}"), &"x".repeat(1 << 20))))));
    assert_eq!(outcomes(&run, Command::Delete(delete("big", "bih"))), (true, false), "its response was over 4 MiB");

    run.ok(Command::Auth(add_user("u")));
    for n in 0..=100 {
        run.ok(Command::Auth(role(&format!("r{n}"))));
    }
    (0..100).for_each(|n| drop(run.ok(Command::Auth(grant_role("u", &format!("r{n}"))))));
    assert_eq!(outcomes(&run, Command::Auth(grant_role("u", "r100"))), (true, false));
}

#[test]
fn ranges_and_permissions_included_the_clusters_own_keys() {
    let mut run = cluster();
    let no_key = Compare { range_end: "\0".into(), ..compare("\0", CompareResult::Equal, CompareTarget::Version(0)) };
    let command = txn(vec![no_key], vec![], vec![]);
    assert!(matches!(replay(&mut run, &command), Ok(Response::Txn { succeeded: false, .. })));
    assert!(matches!(run.ok(command), Response::Txn { succeeded: true, .. }));

    let everything = grant("all", PermissionKind::ReadWrite, "\0", "\0");
    let users =
        [add_user("root"), grant_role("root", "root"), add_user("u"), role("all"), grant_role("u", "all"), everything];
    users.into_iter().chain([AuthCommand::Enable]).for_each(|command| drop(run.ok(Command::Auth(command))));
    assert_eq!(outcomes(&run, by(&run, "u", Command::Put(put("autoradio/mounts/a", MOUNT)))), (true, false));
}

#[test]
fn members_are_stored_with_the_same_bytes() {
    let mut run = Run::default();
    replay(&mut run, &Command::Init(InitRequest { cluster_id: 7, members: vec![member(1, "host1")] })).unwrap();
    replay(&mut run, &Command::MemberUpdate(MemberUpdate { id: 1, drained: Some(true), ..Default::default() }))
        .unwrap();
    for revision in [2, 3] {
        let found = run.machine.range(&RangeRequest { revision, ..get("autoradio/members/host1", "") }).unwrap();
        assert!(found.kvs[0].value.starts_with(br#"{"id":"1","name":"host1","#), "{found:?}");
    }
}

#[test]
fn apply_rejects_the_old_reserved_paths_only_below_level_three() {
    let mut run = cluster();
    let write = |path: &str| Command::Put(put(&format!("autoradio/mounts{path}"), MOUNT));
    assert_eq!(outcomes(&run, write("/metrics")), (false, false));
    assert_eq!(outcomes(&run, write("/a.m3u")), (false, false));
    assert_eq!(outcomes(&run, write("/player.js")), (true, true));
    run.raise(Level::THIRD);
    assert!(run.machine.check_values(&write("/metrics")).is_err());
    run.ok(write("/metrics"));
}

#[test]
fn an_origin_with_a_field_that_got_a_type_later_is_kept_and_goes_with_its_node() {
    let mut run = cluster();
    run.ok(Command::Put(put("autoradio/mounts/a", MOUNT)));
    run.ok(Command::LeaseGrant { id: 1, ttl_s: 9 });
    let origin = put("autoradio/origins/a", r#"{"node":"1","content_type":"a","source":"s","priority":"high"}"#);
    replay(&mut run, &Command::Put(PutRequest { lease: 1, ..origin })).unwrap();
    replay(&mut run, &Command::MemberRemove { id: 1 }).unwrap();
    assert!(run.keys(&get("autoradio/origins/a", "")).is_empty());
}
