//! Starting a new cluster from an existing state.

use autoradio_machine::{
    Command, EtcdState, EventKind, KeyValue, Machine, PutRequest, RangeRequest, Record, Refusal, Response, User,
};

use crate::{Run, bytes, cluster, get, member, put};

const MOUNT: &str = r#"{"username":"source","password_hash":"$argon2id$v=19$x"}"#;

#[test]
fn mounts_and_client_keys_are_kept_but_members_and_claims_are_not() {
    let mut run = cluster();
    run.ok(Command::Put(put("autoradio/mounts/live.mp3", MOUNT)));
    let lease = |run: &mut Run, command| {
        let Response::Lease { id, .. } = run.ok(command) else { panic!("unexpected response") };
        id
    };
    let node = lease(&mut run, Command::NodeLease { ttl_s: 10 });
    let clients = lease(&mut run, Command::LeaseGrant { id: 0, ttl_s: 60 });
    run.ok(Command::Put(PutRequest { lease: node, ..put("autoradio/jobs/transcode/live.mp3", "host1") }));
    run.ok(Command::Put(PutRequest { lease: clients, ..put("lock", "held") }));
    let (before, digest) = (run.machine.revision(), run.machine.to_snapshot());

    let first = member(9, "host1");
    let machine = Machine::from_snapshot(&digest).unwrap().into_new_cluster(0xbeef, &first);
    assert_eq!(machine.cluster_id(), Some(0xbeef));
    let catalog = machine.catalog();
    assert_eq!(catalog.members.keys().copied().collect::<Vec<_>>(), [9]);
    assert_eq!((catalog.mounts.len(), catalog.origins.len()), (1, 0));
    assert!(machine.was_removed(1) && machine.was_removed(2) && !machine.was_removed(9));
    assert!(machine.lease(node).is_none() && machine.lease(clients).is_some());
    let mut run = Run { machine, index: 1 };
    assert_eq!(run.keys(&get("lock", "")), ["lock"]);
    assert_eq!(run.keys(&get("autoradio/jobs/", "autoradio/jobs0")), [] as [String; 0]);
    assert!(run.machine.revision() > before + 1_000_000, "no revision is reused");
    let old = RangeRequest { revision: before, ..get("lock", "") };
    assert!(matches!(run.machine.range(&old), Err(Refusal::Compacted { .. })));
    // The new cluster accepts writes, and its state survives a snapshot.
    run.ok(Command::Put(put("lock", "again")));
    assert_eq!(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap(), run.machine);
}

#[test]
fn an_empty_state_can_begin_a_cluster_too() {
    let machine = Machine::default().into_new_cluster(7, &member(1, "host1"));
    assert_eq!(machine.catalog().members.len(), 1);
}

#[test]
fn etcd_data_can_start_a_cluster() {
    let record = |kind, (mod_revision, sub), key: &str, value: &str, lease| {
        let kv = KeyValue { key: bytes(key), value: bytes(value), create_revision: 2, mod_revision, version: 1, lease };
        Record { kind, sub, kv }
    };
    let (put, gone) = (EventKind::Put, EventKind::Delete);
    let records = vec![
        record(put, (2, 0), "a", "old", 0),
        record(put, (3, 0), "a", "new", 0),
        record(put, (3, 1), "lock", "held", 7),
        record(put, (4, 0), "gone", "x", 0),
        record(gone, (5, 0), "gone", "", 0),
        // One transaction put and deleted this key.
        record(put, (6, 0), "brief", "x", 0),
        record(gone, (6, 1), "brief", "", 0),
        // Two keys that autoradio rejects but etcd accepts, and one valid mount.
        record(put, (7, 0), "autoradio/elsewhere", "x", 0),
        record(put, (7, 1), "autoradio/mounts/bad", "x", 0),
        record(put, (7, 2), "autoradio/mounts/live", MOUNT, 0),
    ];
    let users = [("root".to_owned(), User::default())].into();
    let foreign = EtcdState { records, compacted: -1, leases: vec![(7, 1)], users, ..EtcdState::default() };
    let machine = Machine::from_etcd(foreign).into_new_cluster(0xbeef, &member(9, "host1"));
    let mut run = Run { machine, index: 1 };
    assert_eq!(run.keys(&get("\0", "\0")), ["a", "lock"]);
    assert_eq!(&run.machine.range(&get("a", "")).unwrap().kvs[0].value[..], b"new");
    assert_eq!(run.keys(&get("autoradio/", "autoradio0")), ["autoradio/members/host1", "autoradio/mounts/live"]);
    assert_eq!(run.machine.lease(7).unwrap().ttl_s, 2);
    assert!(run.machine.auth_user("root").is_some());
    run.ok(Command::LeaseRevoke { id: 7 });
    assert_eq!(run.keys(&get("\0", "\0")), ["a"]);
    assert_eq!(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap(), run.machine);
}
