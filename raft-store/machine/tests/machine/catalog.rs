//! Mounts, members and origins: which writes are valid, and how they appear in the catalog.

use std::collections::BTreeMap;

use autoradio_machine::*;

use crate::{Run, bytes, cluster, delete, get, member, put, txn};

const MOUNT: &str = r#"{"username":"source","password_hash":"$argon2id$v=19$x"}"#;

fn name() -> MountName {
    MountName::parse("/live.ogg").expect("a valid name")
}

fn origin(node: u64) -> Origin {
    Origin {
        node,
        content_type: "application/ogg".into(),
        source: "10.0.0.9:5".into(),
        user_agent: "ices".into(),
        ice: BTreeMap::new(),
        ..Origin::default()
    }
}

#[test]
fn claims_are_taken_over_and_released_by_revision() {
    let mut run = cluster();
    run.ok(Command::Put(put("autoradio/mounts/live.ogg", MOUNT)));
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    run.ok(Command::LeaseGrant { id: 6, ttl_s: 10 });
    let first = run.apply(Command::Txn(claim_origin(&name(), 0, &origin(1), 5)));
    let claim = run.machine.catalog().origins[&name()].clone();
    assert_eq!((claim.epoch, claim.origin.node), (u64::try_from(first.revision).unwrap(), 1));
    // A claimant that has not seen the current claim fails.
    let late = run.ok(Command::Txn(claim_origin(&name(), 0, &origin(2), 6)));
    assert!(matches!(late, Response::Txn { succeeded: false, .. }));
    run.ok(Command::Txn(claim_origin(&name(), first.revision, &origin(2), 6)));
    let next = run.machine.catalog().origins[&name()].clone();
    assert!(next.epoch > claim.epoch && next.origin.node == 2);
    // The first holder cannot release the second holder's claim.
    run.ok(Command::Txn(release_origin(&name(), claim.epoch)));
    assert_eq!(run.machine.catalog().origins[&name()], next);
    run.ok(Command::LeaseRevoke { id: 6 });
    assert!(run.machine.catalog().origins.is_empty());
}

/// Revoking the lease of a leased mount must not leave its claim behind.
#[test]
fn claim_is_deleted_when_its_mounts_lease_is_revoked() {
    let mut run = cluster();
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    run.ok(Command::LeaseGrant { id: 6, ttl_s: 10 });
    run.ok(Command::Put(PutRequest { lease: 6, ..put("autoradio/mounts/live.ogg", MOUNT) }));
    run.ok(Command::Txn(claim_origin(&name(), 0, &origin(1), 5)));
    let gone = run.apply(Command::LeaseRevoke { id: 6 });
    let catalog = run.machine.catalog();
    assert!(catalog.mounts.is_empty() && catalog.origins.is_empty() && gone.events.len() == 2);
    assert_eq!(run.machine.lease_keys(5), Some(vec![]));
}

#[test]
fn invalid_internal_writes_are_rejected() {
    let mut run = cluster();
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    let leased = |key: &str, value: &str| PutRequest { lease: 5, ..put(key, value) };
    let claim = String::from_utf8(origin(1).to_json().to_vec()).unwrap();
    for bad in [
        put("autoradio/mounts/live.ogg", "{}"),
        put("autoradio/mountsx", MOUNT),
        put("autoradio/mounts/a/../b", MOUNT),
        put("autoradio/mounts/metrics", MOUNT),
        put("autoradio/members/host9", "{}"),
        put("autoradio/elsewhere", ""),
        put("autoradio/cluster/hold", "soon"),
        put("autoradio/cluster/domian", "radio.example"),
        leased("autoradio/cluster/hold", "30s"),
        leased("autoradio/origins/live.ogg", &claim),
    ] {
        let command = Command::Put(bad.clone());
        let refused =
            run.machine.check_values(&command).and_then(|()| run.apply(command).result.map(drop)).unwrap_err();
        assert!(matches!(refused, Refusal::Invalid { .. }), "{bad:?}: {refused}");
    }
    run.ok(Command::Put(put("autoradio/mounts/live.ogg", MOUNT)));
    let stranger = String::from_utf8(origin(9).to_json().to_vec()).unwrap();
    for bad in [leased("autoradio/origins/live.ogg", &stranger), put("autoradio/origins/live.ogg", &claim)] {
        assert!(run.apply(Command::Put(bad)).result.is_err());
    }
    // Also inside a transaction, and for whole ranges.
    let hidden = txn(vec![], vec![Op::Put(put("x", "")), Op::Put(put("autoradio/members/x", ""))], vec![]);
    assert!(run.apply(hidden).result.is_err());
    assert!(run.apply(Command::Delete(delete("autoradio/", "z"))).result.is_err());
    assert_eq!(run.machine.catalog().members.len(), 2);
    run.ok(Command::Put(put("autoradio/jobs/transcode/live.mp3", "anything")));
}

#[test]
fn deleting_a_mount_deletes_its_claim() {
    let mut run = cluster();
    run.ok(Command::Put(put("autoradio/mounts/live.ogg", MOUNT)));
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    run.ok(Command::Txn(claim_origin(&name(), 0, &origin(1), 5)));
    let applied = run.apply(Command::Delete(delete("autoradio/mounts/live.ogg", "")));
    assert_eq!(applied.events.len(), 2);
    assert!(applied.events.iter().all(|e| e.kv.mod_revision == applied.revision));
    assert_eq!(run.machine.catalog().mounts.len() + run.machine.catalog().origins.len(), 0);
    assert_eq!(run.machine.lease_keys(5), Some(vec![]));
}

#[test]
fn members_are_added_updated_and_removed_without_reusing_ids() {
    let mut run = cluster();
    let add = |n: u8| {
        Command::MemberAdd(MemberAdd {
            name: format!("host{n}"),
            peer_urls: vec![format!("http://host{n}:2380")],
            learner: false,
        })
    };
    assert_eq!(run.apply(add(2)).result, Err(Refusal::PeerUrlsExist));
    let Response::Member(third) = run.ok(add(3)) else { panic!() };
    assert!(third.id != 0 && !third.started());
    let update = MemberUpdate {
        id: third.id,
        name: Some("renamed".into()),
        client_urls: Some(vec!["http://host3:2379".into()]),
        drained: Some(true),
        ..MemberUpdate::default()
    };
    run.ok(Command::MemberUpdate(update.clone()));
    let seen = run.machine.catalog().members[&third.id].clone();
    assert!(seen.started() && seen.drained && seen.name == "renamed");
    assert_eq!(run.keys(&get("autoradio/members/", "autoradio/members0")).len(), 3);
    let before = run.machine.revision();
    run.ok(Command::MemberUpdate(update));
    assert_eq!(run.machine.revision(), before, "an update without changes creates no revision");
    let taken = MemberUpdate { id: third.id, name: Some("host1".into()), ..MemberUpdate::default() };
    assert!(matches!(run.apply(Command::MemberUpdate(taken)).result, Err(Refusal::MemberNameExists { .. })));
    let client_urls = Some(vec!["http://host1:2379".to_owned()]);
    run.ok(Command::MemberUpdate(MemberUpdate { id: 1, client_urls, ..MemberUpdate::default() }));
    run.ok(Command::MemberRemove { id: third.id });
    assert!(run.machine.was_removed(third.id));
    assert_eq!(run.apply(Command::MemberRemove { id: third.id }).result, Err(Refusal::MemberNotFound));
    let Response::Member(again) = run.ok(add(3)) else { panic!() };
    assert_ne!(again.id, third.id);
    for bad in ["host3:2380", "http://host3", "http://:2380", "ftp://host3:2380", "http://host3:2380/x"] {
        let bad = MemberAdd { name: "x".into(), peer_urls: vec![bad.into()], learner: false };
        assert_eq!(run.apply(Command::MemberAdd(bad)).result, Err(Refusal::BadPeerUrls));
    }
}

#[test]
fn cluster_is_initialised_once() {
    let mut run = cluster();
    let again = |cluster_id| Command::Init(InitRequest { cluster_id, members: vec![member(1, "host1")] });
    assert_eq!(run.ok(again(7)), Response::Done);
    assert_eq!(run.apply(again(8)).result, Err(Refusal::AlreadyInitialised));
}

#[test]
fn recreated_mount_has_a_new_create_revision() {
    let mut run = cluster();
    let mut created = |command| {
        run.ok(command);
        run.machine.catalog().created(&name())
    };
    let create = || Command::Put(put("autoradio/mounts/live.ogg", MOUNT));
    let first = created(create());
    assert_eq!(created(create()), first, "an update does not recreate the mount");
    assert_eq!(created(Command::Delete(delete("autoradio/mounts/live.ogg", ""))), 0);
    assert!(created(create()) > first);
}

#[test]
fn catalog_survives_a_snapshot() {
    let mut run = cluster();
    run.ok(Command::Put(put("autoradio/mounts/live.ogg", MOUNT)));
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    run.ok(Command::Txn(claim_origin(&name(), 0, &origin(1), 5)));
    run.ok(Command::Put(PutRequest { key: bytes("x"), ..PutRequest::default() }));
    let again = Machine::from_snapshot(&run.machine.to_snapshot()).unwrap();
    assert_eq!(again, run.machine);
}

#[test]
fn settings_are_normalized_in_the_catalog() {
    let mut run = cluster();
    run.ok(Command::Put(put("autoradio/cluster/domain", "Radio.Example.")));
    run.ok(Command::Put(put("autoradio/cluster/hold", "")));
    let settings = |run: &crate::Run| run.machine.catalog().settings.as_ref().clone();
    let decided = Settings::from([(Setting::Domain, "radio.example".into()), (Setting::Hold, String::new())]);
    assert_eq!(settings(&run), decided);
    run.ok(Command::Delete(delete("autoradio/cluster/", "autoradio/cluster0")));
    assert_eq!(settings(&run), Settings::new());
}

/// Several mounts are claimed atomically, and each can be released separately.
#[test]
fn transcoding_claims_are_atomic_and_end_with_their_lease() {
    let mut run = cluster();
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    let (a, b) = (MountName::parse("/a.mp3").unwrap(), MountName::parse("/b.mp3").unwrap());
    let transcoder = Transcoder { node: 1, name: "host1".into() };
    let claim = |run: &mut Run, expected: [(&MountName, i64); 2]| {
        let applied = run.apply(Command::Txn(claim_transcoding(expected, &transcoder, 5)));
        matches!(applied.result, Ok(Response::Txn { succeeded: true, .. })).then_some(applied.revision)
    };
    let revision = claim(&mut run, [(&a, 0), (&b, 0)]).unwrap();
    assert_eq!(run.machine.catalog().transcoders[&a], Transcoding { node: 1, revision });
    assert_eq!(claim(&mut run, [(&a, revision), (&b, 0)]), None, "the second mount is already claimed");
    run.ok(Command::Txn(release_transcoding([&a], revision)));
    assert!(run.machine.catalog().transcoders.keys().eq([&b]));
    run.ok(Command::LeaseRevoke { id: 5 });
    assert!(run.machine.catalog().transcoders.is_empty());
}

#[test]
fn stored_zone_rules_are_read_and_written_the_same() {
    let (mut run, stored) = (cluster(), include_str!("../fixtures/zone-rules-1.json").trim_end());
    let rules = put("autoradio/jobs/timezone/rules", stored);
    run.ok(Command::Put(rules.clone()));
    let read = run.machine.catalog().zone_rules.clone().unwrap();
    assert_eq!(read.zone.to_offset(jiff::Timestamp::UNIX_EPOCH).seconds(), 9 * 3_600);
    assert_eq!(autoradio_machine::ZoneRules::clone(&read).replace(None).success, [autoradio_machine::Op::Put(rules)]);
}
