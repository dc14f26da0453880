//! A range over all keys covers clients' keys, but not the keys that the cluster owns.

use autoradio_machine::{
    Access, AuthCommand, CallerIdentity, Command, CompareResult, CompareTarget, EventKind, FileName, Level, Op,
    Permission, PermissionKind, PutRequest, RangeRequest, Refusal, Response, StoredFile, put_file_chunk,
};

use crate::{Run, bytes, cluster, compare, delete, get, put, txn};

const MOUNT: &str = r#"{"username":"source","password_hash":"$argon2id$v=19$x"}"#;

/// Two members, a mount, and client keys that sort before and after them.
fn filled() -> Run {
    let mut run = cluster();
    run.ok(Command::Put(put("autoradio/mounts/live", MOUNT)));
    for key in ["a", "autoradio", "autoradio0", "b"] {
        run.ok(Command::Put(put(key, "theirs")));
    }
    run
}

const INTERNAL: [&str; 3] = ["autoradio/members/host1", "autoradio/members/host2", "autoradio/mounts/live"];

#[test]
fn full_range_returns_client_keys_and_internal_range_returns_internal_keys() {
    let run = filled();
    let theirs = ["a", "autoradio", "autoradio0", "b"];
    for (key, end) in [("\0", "\0"), ("a", "c"), ("a", "\0")] {
        assert_eq!(run.keys(&get(key, end)), theirs);
        let counted = RangeRequest { count_only: true, ..get(key, end) };
        assert_eq!(run.machine.range(&counted).unwrap().count, 4);
    }
    assert_eq!(run.keys(&get("autoradio/", "autoradio0")), INTERNAL);
    assert_eq!(run.keys(&get("autoradio/mounts/live", "")), [INTERNAL[2]]);
    assert_eq!(run.keys(&get("autoradio/mounts/", "\0")), [INTERNAL[2], "autoradio0", "b"]);
    let seen = run.machine.history(b"\0", b"\0", 2, 0).unwrap();
    assert_eq!(seen.len(), 4, "a watch of everything sees the same");
    assert_eq!(run.machine.history(b"autoradio/", b"autoradio0", 2, 0).unwrap().len(), 3);
}

/// `etcdctl del "" --prefix` is a common teardown command, and must succeed.
#[test]
fn full_delete_removes_only_client_keys() {
    let mut run = filled();
    let applied = run.apply(Command::Delete(delete("\0", "\0")));
    let Ok(Response::Delete { deleted: 4, prev_kvs }) = applied.result else { panic!("{applied:?}") };
    assert!(prev_kvs.iter().all(|kv| &kv.value[..] == b"theirs"));
    assert!(applied.events.len() == 4 && applied.events.iter().all(|event| event.kind == EventKind::Delete));
    assert_eq!(run.keys(&get("autoradio/", "\0")), INTERNAL);
    assert_eq!(run.machine.catalog().mounts.len(), 1);
    // When internal keys are addressed explicitly, mounts can be deleted but members cannot.
    let refused = run.apply(Command::Delete(delete("autoradio/", "autoradio0"))).result;
    assert!(matches!(refused, Err(Refusal::Invalid { .. })));
    run.ok(Command::Delete(delete("autoradio/mounts/", "autoradio/mounts0")));
    assert!(run.machine.catalog().mounts.is_empty());
}

#[test]
fn transactions_and_comparisons_skip_internal_keys() {
    let mut run = filled();
    // All client keys have this value, and the mount does not.
    let all = autoradio_machine::Compare {
        range_end: bytes("\0"),
        ..compare("\0", CompareResult::Equal, CompareTarget::Value(bytes("theirs")))
    };
    let ops = vec![
        Op::Delete(delete("\0", "\0")),
        // This put does not conflict with the delete.
        Op::Put(put("autoradio/mounts/live", &MOUNT.replace("source", "dj"))),
        Op::Range(get("\0", "\0")),
    ];
    let Response::Txn { succeeded: true, responses } = run.ok(txn(vec![all], ops, vec![])) else {
        panic!("all clients' keys have that value")
    };
    let [Response::Delete { deleted: 4, .. }, _, Response::Range(left)] = &responses[..] else {
        panic!("{responses:?}")
    };
    assert_eq!((left.count, run.machine.catalog().mounts.len()), (0, 1));
}

fn permission(key: &str, end: &str) -> Permission {
    Permission { kind: PermissionKind::ReadWrite, key: bytes(key), range_end: bytes(end) }
}

/// Enables auth, and returns a user who has a permission on all keys.
fn application(run: &mut Run) -> CallerIdentity {
    let auth = AuthCommand::All(vec![
        AuthCommand::UserAdd { name: "root".into(), password_hash: None },
        AuthCommand::UserGrant { user: "root".into(), role: "root".into() },
        AuthCommand::RoleAdd { role: "app".into() },
        AuthCommand::RoleGrant { role: "app".into(), permission: permission("\0", "\0") },
        AuthCommand::UserAdd { name: "app".into(), password_hash: None },
        AuthCommand::UserGrant { user: "app".into(), role: "app".into() },
        AuthCommand::Enable,
    ]);
    run.ok(Command::Auth(auth));
    CallerIdentity::User { name: "app".into(), auth_revision: run.machine.auth_revision() }
}

/// Below level 8, the entries of earlier releases must keep their results.
#[test]
fn uploaded_files_are_protected_from_level_eight_on() {
    for (level, is_protected) in [(Level::SEVENTH, false), (Level::EIGHTH, true)] {
        let (mut run, name) = (filled(), "night.mp3".parse::<FileName>().unwrap());
        run.raise(level);
        let (who, file) = (application(&mut run), StoredFile { content: 1, bytes: 2 });
        run.ok(put_file_chunk(1, 0, bytes("ab")));
        run.ok(name.put(file));
        assert_eq!(run.keys(&get("\0", "\0")), ["a", "autoradio", "autoradio0", "b"]);
        assert_eq!((run.machine.keys_count(), run.machine.history(b"\0", b"\0", 2, 0).unwrap().len()), (4, 4));
        assert_eq!(run.keys(&get("autoradio-files/", "autoradio-files0")).len(), 2);
        for access in [Access::Read(&name.key(), b""), Access::Write(b"autoradio-files/", b"\0")] {
            assert_eq!(run.machine.permit(&who, access).is_err(), is_protected);
        }
        assert!(run.machine.permit(&who, Access::Write(b"\0", b"\0")).is_ok());
        let covered = if is_protected { 4 } else { 6 };
        let response = run.ok(txn(vec![], vec![Op::Range(get("\0", "\0")), Op::Delete(delete("\0", "\0"))], vec![]));
        let Response::Txn { responses, .. } = response else { panic!("{response:?}") };
        let [Response::Range(read), Response::Delete { deleted, .. }] = &responses[..] else { panic!("{responses:?}") };
        assert_eq!((read.count, *deleted), (covered, covered));
        assert_eq!(run.machine.file(&name).and_then(|file| run.machine.file_chunks(file)).is_some(), is_protected);
    }
}

#[test]
fn full_permission_covers_only_client_keys() {
    let mut run = filled();
    let who = application(&mut run);
    let may = |run: &Run, access| run.machine.permit(&who, access).is_ok();
    assert!(may(&run, Access::Write(b"\0", b"\0")) && may(&run, Access::Read(b"a", b"c")));
    assert!(!may(&run, Access::Read(b"autoradio/mounts/live", b"")), "a mount holds a password hash");
    assert!(!may(&run, Access::Write(b"autoradio/", b"\0")));
    let own = AuthCommand::RoleGrant { role: "app".into(), permission: permission("autoradio/", "autoradio0") };
    run.ok(Command::Auth(own));
    let who = CallerIdentity::User { name: "app".into(), auth_revision: run.machine.auth_revision() };
    assert!(run.machine.permit(&who, Access::Write(b"autoradio/", b"\0")).is_ok());
}

/// A lease restored from a snapshot has both its internal keys and its client keys.
#[test]
fn a_lease_from_a_snapshot_has_all_its_keys() {
    let mut run = filled();
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 60 });
    for key in ["autoradio/jobs/x", "theirs"] {
        run.ok(Command::Put(PutRequest { lease: 5, ..put(key, "") }));
    }
    run.machine = autoradio_machine::Machine::from_snapshot(&run.machine.to_snapshot()).unwrap();
    assert_eq!(run.machine.lease_keys(5).unwrap().len(), 2);
}
