use autoradio_machine::{
    AuthCommand, Command, DeleteRequest, InitRequest, Member, Op, PutRequest, RangeRequest, TxnRequest,
};
use proptest::prelude::*;

use super::*;
use crate::backup::{Backup, Position};

fn file(machine: &Machine) -> Vec<u8> {
    Backup::new(machine, Position { index: 9, term: 2 }).flat_map(|chunk| chunk.unwrap().data).collect()
}

/// A state with members, leases, users, roles, deletions and a compaction.
fn machine() -> Machine {
    let mut machine = Machine::default();
    let member =
        Member { id: 0xbeef, name: "host1".into(), peer_urls: vec!["http://host1:2380".into()], ..Member::default() };
    let put = |key: String, value: usize, lease| {
        Command::Put(PutRequest { key: key.into(), value: vec![7; value].into(), lease, ..PutRequest::default() })
    };
    let delete = |key: &'static str| DeleteRequest { key: key.into(), ..DeleteRequest::default() };
    let both = |key: &'static str| PutRequest { key: key.into(), ..PutRequest::default() };
    let permission = Permission { kind: PermissionKind::Read, key: "a".into(), range_end: "b".into() };
    let mut commands = vec![
        Command::Init(InitRequest { cluster_id: 7, members: vec![member] }),
        Command::LeaseGrant { id: 5, ttl_s: 60 },
        Command::Auth(AuthCommand::UserAdd { name: "olga".into(), password_hash: Some("$argon2id$…".into()) }),
        Command::Auth(AuthCommand::UserAdd { name: "root".into(), password_hash: None }),
        Command::Auth(AuthCommand::RoleAdd { role: "reader".into() }),
        Command::Auth(AuthCommand::RoleGrant { role: "reader".into(), permission }),
        Command::Auth(AuthCommand::UserGrant { user: "olga".into(), role: "reader".into() }),
        put("leased".into(), 3, 5),
        put("large".into(), 1_400_000, 0),
    ];
    commands.extend((0..500).map(|n| put(format!("key{:03}", n % 200), n, 0)));
    commands.push(Command::Compact { revision: 100 });
    commands.push(Command::Delete(delete("key007")));
    let success = vec![Op::Put(both("one")), Op::Delete(delete("key008")), Op::Put(both("two"))];
    commands.push(Command::Txn(TxnRequest { success, ..TxnRequest::default() }));
    for (index, command) in (1..).zip(&commands) {
        assert!(machine.apply(index, command).result.is_ok(), "{command:?}");
    }
    machine
}

#[test]
fn backup_of_a_higher_feature_level_is_rejected() {
    let read_at = |level: Level| {
        let mut machine = machine();
        machine.apply(1_000, &Command::MemberLevel { id: 0xbeef, level }).result.unwrap();
        machine.apply(1_001, &Command::Raise { to: level }).result.unwrap();
        read(&file(&machine)).map(|machine| machine.level())
    };
    assert_eq!(read_at(Level::LATEST).unwrap(), Level::LATEST);
    assert!(matches!(read_at(Level::LATEST.next()), Err(FileError::LevelTooHigh(_))));
}

#[test]
fn backup_round_trips_in_bounded_chunks() {
    let machine = machine();
    let chunks: Vec<_> = Backup::new(&machine, Position::default()).map(Result::unwrap).collect();
    assert!(chunks.iter().all(|chunk| chunk.data.len() <= 32 << 10));
    let [.., last, digest] = &chunks[..] else { panic!("a file has at least two chunks") };
    assert_eq!((last.remaining_bytes, digest.remaining_bytes, digest.data.len()), (0, 0, DIGEST_BYTES));
    let after_first: usize = chunks[1..chunks.len() - 1].iter().map(|chunk| chunk.data.len()).sum();
    assert_eq!(chunks[0].remaining_bytes, after_first as u64);
    let file = chunks.into_iter().flat_map(|chunk| chunk.data).collect::<Vec<_>>();
    assert_eq!(file.len() % 512, DIGEST_BYTES, "etcdctl detects the checksum by this remainder");
    assert!(read(&file).unwrap() == machine);
    assert_eq!(read(&self::file(&Machine::default())).unwrap().revision(), 1);
}

/// If the autoradio bucket is missing or stale, etcd's buckets still hold all the state that etcd can represent.
#[test]
fn etcd_buckets_hold_the_etcd_state() {
    let machine = machine();
    let file = file(&machine);
    let reader = Reader::new(&file).unwrap();
    let read = read_etcd_buckets(&reader, read_bucket(&reader, "key", record).unwrap()).unwrap();
    assert_eq!(read.records(), machine.records());
    assert_eq!((read.revision(), read.compacted_revision()), (machine.revision(), 100));
    assert_eq!((read.leases(), read.lease_keys(5)), (machine.leases(), machine.lease_keys(5)));
    assert_eq!(read.auth_revision(), machine.auth_revision());
    assert!(read.auth_users().eq(machine.auth_users()));
    assert_eq!(read.auth_role("reader"), machine.auth_role("reader"));
    assert_eq!(read.hash(0), machine.hash(0));
}

/// A snapshot from etcd 3.4.23, after puts, deletes, a compaction up to revision 4, a lease and `auth enable`.
const ETCD_SNAPSHOT: &[u8] = include_bytes!("etcd-3.4.snapshot");

#[test]
fn etcd_snapshot_is_read_with_history_leases_and_users() {
    let machine = read(ETCD_SNAPSHOT).unwrap();
    assert_eq!((machine.revision(), machine.compacted_revision()), (10, 4));
    let get = |key: &'static str, revision| {
        let range = RangeRequest { key: key.into(), revision, ..RangeRequest::default() };
        machine.range(&range).unwrap().kvs.into_iter().next()
    };
    let kept = get("kept", 0).unwrap();
    assert_eq!((&kept.value[..], kept.create_revision, kept.mod_revision, kept.version), (&b"newer"[..], 3, 7, 3));
    assert_eq!(get("kept", 6).unwrap().value, "new");
    assert_eq!((get("gone", 0), get("leased", 8)), (None, None));
    let lease = get("leased", 0).unwrap().lease;
    assert_eq!(machine.lease(lease).unwrap().ttl_s, 600);
    assert_eq!(machine.lease_keys(lease).unwrap(), ["leased"]);
    assert!(machine.auth_enabled() && machine.auth_user("root").unwrap().is_root());
    let (olga, cert) = (machine.auth_user("olga").unwrap(), machine.auth_user("cert").unwrap());
    assert!(olga.password_hash.as_ref().unwrap().starts_with("$2a$10$") && olga.roles.contains("reader"));
    assert!(cert.password_hash.is_none());
    let permission = Permission { kind: PermissionKind::Read, key: "a".into(), range_end: "b".into() };
    assert_eq!(machine.auth_role("reader").unwrap(), [permission]);
}

#[test]
fn errors_name_the_problem() {
    let whole = file(&machine());
    let error_text = |bytes: &[u8]| read(bytes).unwrap_err().to_string();
    assert!(error_text(&whole[..whole.len() - 1]).contains("cut off"));
    assert!(error_text(&whole[..whole.len() - 40]).contains("cut off"));
    assert!(error_text(&whole[..whole.len() - DIGEST_BYTES]).contains("etcdctl snapshot save"), "a copy of a database");
    for bad in [&b""[..], &[0; 9_000], b"autoradio snapshot 1, not an etcd database"] {
        assert!(error_text(bad).contains("not a snapshot"));
    }
    let mut bad = whole;
    bad[20_000] ^= 1;
    assert!(error_text(&bad).contains("SHA-256 is wrong"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    /// The reader must not panic on corrupt content, because a corrupt file may still have a valid checksum.
    #[test]
    fn no_bytes_make_it_panic(changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..30)) {
        let mut small = Machine::default();
        let put = PutRequest { key: "a".into(), value: vec![7; 100].into(), ..PutRequest::default() };
        prop_assert!(small.apply(1, &Command::Put(put)).result.is_ok());
        let mut file = file(&small);
        let body = file.len() - DIGEST_BYTES;
        for (place, byte) in changes {
            file[8_192..][place.index(body - 8_192)] = byte;
        }
        let digest = Sha256::digest(&file[..body]);
        file[body..].copy_from_slice(&digest);
        let _any = read(&file);
    }
}
