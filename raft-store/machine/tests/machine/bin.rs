//! What `apply` moves to the bin, and the command that takes it out.

use std::collections::BTreeMap;

use autoradio_machine::{bin::*, library::*, *};
use serde_json::json;

use crate::{
    Run,
    auth::by,
    delete,
    mount_changes::{mount, station},
    put,
};

const KEY: &str = "autoradio/mounts/dj/a";

fn name() -> MountName {
    "/dj/a".parse().unwrap()
}

fn with_parts() -> String {
    let show = json!({"id": "00000000000000a1", "name": "Jazz", "times": {"slots": ["Mon 20:00-21:00"], "from": "2027-01-04"}, "djs": ["anna"]});
    mount(json!({"djs": {"anna": {"password_hash": "$argon2id$anna"}}, "shows": [show], "later": 1}))
}

fn as_user(run: &mut Run, user: &str, command: Command) -> Response {
    let command = by(run, user, command);
    run.ok(command)
}

fn at_level(level: Level) -> Run {
    let mut run = station();
    run.raise(level);
    as_user(&mut run, "root", Command::Put(put(KEY, &with_parts())));
    run
}

fn entries(run: &Run) -> Vec<(BinId, Item)> {
    run.machine.catalog().bin.entries.iter().map(|(id, entry)| (*id, entry.item.clone())).collect()
}

fn bin_command(run: &Run, mount: Option<RestoredMount>, entries: &[BinId]) -> Command {
    Command::Bin(Box::new(BinWrite::new(LibraryWrite::new(Some(name()), run.machine.revision()), mount, entries)))
}

fn has_succeeded(response: &Response) -> bool {
    matches!(response, Response::Txn { succeeded: true, .. })
}

#[test]
fn entries_equal_the_items_that_a_backup_would_supply() {
    let mut run = at_level(Level::NINTH);
    let account = ListenerAccount { password_hash: "$argon2id$ben".into() };
    run.ok(Command::List(ListWrite::accounts(&name(), run.machine.revision(), [("ben", Some(&account))])));
    let items = run.machine.catalog().items_of_mount(&name());
    let mut whole = Run { machine: run.machine.clone(), index: run.index };
    as_user(&mut whole, "dj", Command::Delete(delete("autoradio/mounts/dj/", "autoradio/mounts/dj0")));
    assert_eq!(Vec::from_iter(entries(&whole).into_iter().map(|(_, item)| item)), items[..1]);
    as_user(&mut run, "dj", Command::Put(put(KEY, &mount(json!({})))));
    let parts = entries(&run);
    assert!(parts.len() == 2 && parts.iter().all(|(_, item)| items[1..].contains(item)), "{parts:?}");
    assert!(run.machine.audit().chain(whole.machine.audit()).all(|it| !format!("{it:?}").contains("argon2id")));
}

#[test]
fn earlier_levels_and_the_nodes_own_commands_fill_no_bin() {
    let (mut earlier, mut own) = (at_level(Level::EIGHTH), at_level(Level::NINTH));
    as_user(&mut earlier, "root", Command::Delete(delete(KEY, "")));
    own.ok(Command::Delete(delete(KEY, "")));
    assert_eq!((entries(&earlier), entries(&own)), (vec![], vec![]));
}

#[test]
fn mount_returns_once_with_its_ids_and_never_replaces_another() {
    let mut run = at_level(Level::NINTH);
    let ids = |run: &Run| (run.machine.catalog().mount_id(&name()), run.machine.catalog().dj_id(&name(), "anna"));
    let before = ids(&run);
    as_user(&mut run, "dj", Command::Delete(delete(KEY, "")));
    let [(id, Item::Mount(item))] = &entries(&run)[..] else { panic!("{:?}", entries(&run)) };
    let restored = RestoredMount::new(&name(), &item.mount, item.identity.as_ref());
    let restore = bin_command(&run, Some(restored), &[*id]);

    let mut taken = Run { machine: run.machine.clone(), index: run.index };
    as_user(&mut taken, "dj", Command::Put(put(KEY, &with_parts())));
    assert!(!has_succeeded(&as_user(&mut taken, "dj", restore.clone())));
    assert!(ids(&taken) != before && entries(&taken).len() == 1);

    let purge = bin_command(&run, None, &[*id]);
    assert!(has_succeeded(&as_user(&mut run, "dj", restore)));
    assert_eq!((ids(&run), entries(&run)), (before, vec![]));
    assert!(!has_succeeded(&as_user(&mut run, "dj", purge)), "the entry is gone, so its audio must stay");
}

#[test]
fn restore_needs_the_rights_that_the_settings_need() {
    let run = at_level(Level::NINTH);
    let may = |user, path: &str, settings| {
        let (name, value) = (path.parse().unwrap(), Mount::from_json(mount(settings).as_bytes()).unwrap());
        let command = by(&run, user, bin_command(&run, Some(RestoredMount::new(&name, &value, None)), &[]));
        run.machine.clone().apply(99, &command).result.is_ok()
    };
    let private = json!({"relay": {"urls": ["http://10.0.0.1/a"], "allow_private": true}});
    assert!(may("dj", "/dj/b", json!({})) && may("root", "/dj/b", private.clone()));
    assert!(!may("dj", "/b", json!({})) && !may("dj", "/dj/b", private));
}

/// **If this snapshot changes, replicas will diverge during an upgrade**: see `replicas.rs`. It is also the fixture of
/// the entries' format.
#[test]
fn every_version_fills_the_bin_the_same() {
    let (mut run, id, list) = (at_level(Level::NINTH), TrackId(7), "night".parse().unwrap());
    let track = Track { paths: vec!["Jazz/One.mp3".into()], bytes: 9, added_ms: 1_000, ..Track::default() };
    let start = || LibraryWrite::new(None, 1_000);
    let audit_length = run.machine.audit().count();
    for command in [
        Command::Library(start().track(id, &track).playlist(&list, Some(&Playlist::default()))),
        Command::Library(start().move_track_to_bin(id).playlist(&list, None)),
        Command::Put(put(KEY, &mount(json!({})))),
        Command::Delete(delete(KEY, "")),
    ] {
        as_user(&mut run, "root", command);
    }
    let stored = run.machine.range(&crate::get("autoradio/cluster/bin/", "autoradio/cluster/bin0")).unwrap().kvs;
    let mut lines =
        Vec::from_iter(stored.iter().map(|kv| String::from_utf8([&kv.key[..], b" ", &kv.value].concat()).unwrap()));
    let ids = Vec::from_iter(entries(&run).into_iter().map(|(id, _)| id));
    assert_eq!(ids.len(), 5, "every entry can be read");
    let first = crate::member(77, "host7");
    assert_eq!(run.machine.clone().into_new_cluster(9, &first).catalog().bin, run.machine.catalog().bin);
    let changed = RestoredMount::changed(&name(), &Mount::default(), None, BTreeMap::new());
    lines.push(bin_command(&run, Some(changed), &ids).encode().escape_ascii().take(120).map(char::from).collect());
    let empty = bin_command(&run, None, &ids);
    as_user(&mut run, "root", empty);
    let added = run.machine.audit().count() - audit_length;
    lines.extend(run.machine.audit().take(added).map(|it| format!("{} | {}", it.action, it.target)));
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn uploaded_episode_enters_the_bin_unless_its_audio_is_discarded() {
    let mut run = at_level(Level::NINTH);
    let (show, published) = (UniqueId(0xa1), "2027-01-05T20:00".parse().unwrap());
    let key = run.machine.catalog().key_for_upload(&name(), show, published).unwrap();
    let track = Track { paths: vec!["a.mp3".into()], bytes: 9, added_ms: 1_000, ..Track::default() };
    let episode =
        Episode { upload_id: Some(UniqueId(1)), untrimmed: Clip { id: TrackId(7), track }, ..Episode::default() };
    let start = || LibraryWrite::new(None, 1_000);
    for write in [
        start().episode(key, None, Some(&episode), 0),
        start().episode(key, Some(&episode), None, 5),
        start().episode(key, None, Some(&episode), 0),
        start().move_episode_to_bin(key),
    ] {
        as_user(&mut run, "root", Command::Library(write));
    }
    let expected = EpisodeItem { mount: name(), name: "Jazz/20270105-200001".into(), key, episode: episode.into() };
    assert_eq!(Vec::from_iter(entries(&run).into_iter().map(|(_, item)| item)), [Item::Episode(expected.into())]);
    assert_ne!(run.machine.catalog().key_for_upload(&name(), show, published), Some(key));
    // Stored entries must stay readable.
    let stored = run.machine.range(&crate::get("autoradio/cluster/bin/", "autoradio/cluster/bin0")).unwrap().kvs;
    let entry: serde_json::Value = serde_json::from_slice(&stored[0].value).unwrap();
    let key = format!("{}/00000000000000a1/20270105-200001", key.mount);
    let item = json!({"mount": "/dj/a", "name": "Jazz/20270105-200001", "key": key, "episode": entry["item"]["episode"]["episode"]});
    assert_eq!(entry["item"], json!({"episode": item}));
}
