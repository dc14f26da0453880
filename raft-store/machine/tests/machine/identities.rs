//! The identities of mounts and DJs, and the access to audio that depends on them.

use autoradio_machine::*;
use serde_json::{Value, json};

use crate::{
    Run,
    auth::{as_caller, by},
    cluster, delete,
    mount_changes::{mount, station},
    put, txn,
};

fn name(path: &str) -> MountName {
    path.parse().unwrap()
}

fn write(path: &str, settings: Value) -> Command {
    Command::Put(put(&format!("{MOUNTS_PREFIX}{path}"), &mount(settings)))
}

fn remove(path: &str) -> Command {
    Command::Delete(delete(&format!("{MOUNTS_PREFIX}{path}"), ""))
}

fn copy_of(source: &str) -> Value {
    json!({"transcode": {"source": source, "codec": "mp3"}})
}

fn with_djs(names: &[&str]) -> Value {
    json!({"djs": names.iter().map(|dj| (dj.to_string(), json!({"password_hash": "$argon2id$x"}))).collect::<serde_json::Map<_, _>>()})
}

fn with_mounts(mut run: Run, mounts: &[(&str, Value)]) -> Run {
    run.raise(Level::EIGHTH);
    mounts.iter().for_each(|(path, settings)| drop(run.ok(write(path, settings.clone()))));
    run
}

fn id(run: &Run, path: &str) -> UniqueId {
    run.machine.catalog().mount_id(&name(path))
}

fn is_public(run: &Run, path: &str) -> bool {
    run.machine.catalog().permit_audio(AudioCaller::Anyone, Audio::Live(&name(path))).is_ok()
}

fn may_play(run: &Run, player: &str, fallback: &str) -> bool {
    run.machine.catalog().permit_audio(AudioCaller::Fallback(&name(player)), Audio::Live(&name(fallback))).is_ok()
}

fn panel(path: &str) -> CallerIdentity {
    CallerIdentity::Panel { mount: name(path), name: "panel".into() }
}

#[test]
fn ids_survive_edits_and_restores_but_are_never_reused() {
    let mut run = with_mounts(cluster(), &[("/a", with_djs(&["anna"]))]);
    let ids = |run: &Run| (id(run, "/a"), run.machine.catalog().dj_id(&name("/a"), "anna").unwrap());
    let first = ids(&run);
    run.ok(write("/a", with_djs(&["anna", "bob"])));
    run.ok(Command::Delete(delete("autoradio/cluster/", "autoradio/cluster0")));
    run.machine =
        Machine::from_snapshot(&run.machine.to_snapshot()).unwrap().into_new_cluster(8, &crate::member(3, "c"));
    assert_eq!(ids(&run), first);
    run.ok(write("/a", with_djs(&["bob"])));
    run.ok(write("/a", with_djs(&["anna"])));
    let second = ids(&run);
    assert!(second.0 == first.0 && second.1 != first.1);
    run.ok(remove("/a"));
    assert!(run.machine.catalog().identities.is_empty());
    run.ok(write("/a", with_djs(&["anna"])));
    assert!(ids(&run).0 != first.0 && ![first.1, second.1].contains(&ids(&run).1));
    let forged = Command::Put(put("autoradio/cluster/identities/a", "{}"));
    assert!(run.machine.check_values(&forged).is_err());
}

#[test]
fn copies_fail_closed_however_their_source_is_deleted() {
    let all_mounts = Command::Delete(delete("autoradio/mounts/a", "autoradio/mounts/b"));
    let in_txn = txn(vec![], vec![Op::Delete(delete("autoradio/mounts/a", ""))], vec![]);
    for deletion in [remove("/a"), all_mounts, in_txn, Command::LeaseRevoke { id: 5 }] {
        for (guard, is_closed) in [("private", true), ("hidden", true), ("public", false)] {
            let mut run = with_mounts(cluster(), &[("/low", copy_of("/a")), ("/lower", copy_of("/low"))]);
            run.ok(Command::LeaseGrant { id: 5, ttl_s: 60 });
            run.ok(Command::Put(PutRequest { lease: 5, ..put("autoradio/mounts/a", &mount(json!({guard: true}))) }));
            let state =
                |run: &Run| ["/low", "/lower"].map(|it| (id(run, it), run.machine.catalog().created(&name(it))));
            let before = state(&run);
            run.ok(deletion.clone());
            for (index, copy) in ["/low", "/lower"].into_iter().enumerate() {
                assert_eq!(
                    (run.machine.catalog().is_closed(&name(copy)), is_public(&run, copy)),
                    (is_closed, !is_closed)
                );
                let after = state(&run)[index];
                assert_eq!([after.0 != before[index].0, after.1 > before[index].1], [is_closed; 2], "{guard} {copy}");
            }
            assert_eq!(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap(), run.machine);
            run.ok(write("/a", json!({})));
            assert!(is_public(&run, "/lower"));
        }
    }
}

#[test]
fn copy_that_leaves_a_private_source_leaves_its_audio_behind() {
    let mounts = [("/a", json!({"private": true})), ("/b", json!({})), ("/c", json!({})), ("/low", copy_of("/a"))];
    for settings in [copy_of("/b"), json!({})] {
        let mut run = with_mounts(cluster(), &mounts);
        let old = Recording { mount_id: id(&run, "/low"), start_ms: 0, is_fallback: false };
        run.ok(write("/low", settings));
        assert!(is_public(&run, "/low") && !run.machine.catalog().owns(&name("/low"), old));
        let public_id = id(&run, "/low");
        run.ok(write("/low", copy_of("/c")));
        assert_eq!(id(&run, "/low"), public_id);
    }
}

#[test]
fn fallback_plays_protected_audio_only_if_its_author_had_the_right() {
    let mounts = [("/main", json!({})), ("/dj/b", json!({}))];
    for (user, keeps_playing) in [("root", true), ("all", true), ("dj", false)] {
        let mut run = with_mounts(station(), &mounts);
        run.ok(by(&run, user, write("/dj/a", json!({"fallback": ["/dj/b"]}))));
        run.ok(write("/dj/b", json!({"private": true})));
        assert!(may_play(&run, "/dj/a", "/dj/b"), "{user}");
        run.ok(write("/main", json!({"private": true})));
        run.ok(write("/dj/b", copy_of("/main")));
        assert_eq!(may_play(&run, "/dj/a", "/dj/b"), keeps_playing, "{user}");
        // An owner's edit of another setting grants nothing. Adding the fallback again does.
        run.ok(write("/dj/a", json!({"fallback": ["/dj/b"], "genre": "jazz"})));
        assert_eq!(may_play(&run, "/dj/a", "/dj/b"), keeps_playing, "{user}");
        run.ok(write("/dj/a", json!({})));
        let again = run.apply(by(&run, user, write("/dj/a", json!({"fallback": ["/dj/b"]}))));
        assert_eq!([again.result.is_ok(), may_play(&run, "/dj/a", "/dj/b")], [keeps_playing; 2], "{user}");
        run.ok(remove("/main"));
        run.ok(write("/main", json!({"private": true})));
        assert!(!may_play(&run, "/dj/a", "/dj/b"), "a new mount of the same name is another mount");
    }
}

#[test]
fn file_of_another_mount_cannot_be_added() {
    let main = json!({"fallback": ["file:main.mp3", "file:both.mp3"], "cover": "file:main.png"});
    let mut run = with_mounts(station(), &[("/dj/b", json!({"intro": "file:both.mp3"}))]);
    // A panel has the rights of every mount with its password, so this mount needs another one.
    run.ok(Command::Put(put(&format!("{MOUNTS_PREFIX}/main"), &mount(main).replace("$argon2id$x", "$argon2id$y"))));
    let user = |name: &str| CallerIdentity::User { name: name.into(), auth_revision: run.machine.auth_revision() };
    let callers = [user("all"), user("dj"), CallerIdentity::Panel { mount: name("/dj/b"), name: "panel".into() }];
    for (settings, expected) in [
        (json!({"fallback": ["file:main.mp3"]}), [true, false, false]),
        (json!({"intro": "file:main.mp3"}), [true, false, false]),
        (json!({"cover": "file:main.png"}), [true, false, false]),
        (json!({"station_logo": "file:main.png"}), [true, false, false]),
        (json!({"fallback": ["file:both.mp3", "file:unused.mp3"]}), [true; 3]),
    ] {
        let change = write("/dj/b", settings.clone());
        let allowed = callers.each_ref().map(|who| run.machine.permit_audio_changes(who, &change).is_ok());
        assert_eq!(allowed, expected, "{settings}");
    }
    let second = write("/dj/a", json!({"intro": "file:both.mp3"}));
    assert!(run.machine.permit_audio_changes(&user("dj"), &second).is_ok(), "one of the operator's mounts uses it");
}

#[test]
fn audio_is_followed_through_present_and_past_fallbacks() {
    let private = |fallback: &[&str]| json!({"private": true, "fallback": fallback});
    let mut run = with_mounts(station(), &[("/main", private(&[])), ("/dj/b", private(&[])), ("/dj/c", private(&[]))]);
    let who = CallerIdentity::User { name: "dj".into(), auth_revision: run.machine.auth_revision() };
    let may_change = |run: &Run, command: Command| run.machine.permit_audio_changes(&who, &command).is_ok();
    let downloads = |run: &Run| {
        [false, true].map(|is_fallback| {
            let audio = [Recording { mount_id: id(run, "/dj/b"), start_ms: 0, is_fallback }];
            run.machine
                .catalog()
                .permit_audio(AudioCaller::Account(&run.machine, &who), Audio::Recorded(&name("/dj/b"), &audio))
                .is_ok()
        })
    };
    let account = ListenerAccount::default();
    let changes = |run: &Run| {
        let add = Command::List(ListWrite::accounts(&name("/dj/b"), 0, [("anna", Some(&account))]));
        [write("/dj/b", json!({"private": true, "record_s": 60})), write("/dj/low", copy_of("/dj/b")), add]
            .map(|it| may_change(run, it))
    };
    run.ok(by(&run, "dj", write("/dj/a", json!({"fallback": ["/dj/b"]}))));
    run.ok(by(&run, "dj", write("/dj/b", private(&["/dj/c"]))));
    run.ok(by(&run, "dj", write("/dj/b", private(&[]))));
    assert!(may_change(&run, write("/dj/b", json!({}))), "the operator manages both mounts");
    assert_eq!((may_play(&run, "/dj/a", "/dj/b"), downloads(&run), changes(&run)), (true, [true; 2], [true; 3]));
    run.ok(write("/dj/b", private(&["/main"])));
    assert_eq!((may_play(&run, "/dj/a", "/dj/b"), downloads(&run), changes(&run)), (false, [true, false], [false; 3]));
    run.ok(by(&run, "dj", write("/dj/b", private(&[]))));
    assert_eq!((may_play(&run, "/dj/a", "/dj/b"), downloads(&run), changes(&run)), (true, [true, false], [true; 3]));
    assert!(!may_change(&run, write("/dj/b", json!({}))), "the rewind would publish the fallback's audio");
    run.ok(write("/dj/b", json!({})));
    assert_eq!(downloads(&run), [true; 2]);
}

#[test]
fn fallback_survives_changes_of_other_mounts() {
    let private = json!({"private": true});
    let copy = |source| json!({"transcode": {"source": source, "codec": "mp3"}, "fallback": ["/backup"]});
    let mut run = with_mounts(cluster(), &[("/a", private.clone()), ("/b", private), ("/open", json!({}))]);
    run.ok(write("/backup", json!({"private": true, "transcode": {"source": "/open", "codec": "mp3"}})));
    run.ok(write("/low", copy("/a")));
    for change in [write("/low", copy("/b")), remove("/open"), write("/open", json!({}))] {
        run.ok(change);
        assert!(may_play(&run, "/low", "/backup"));
    }
    run.ok(remove("/b"));
    run.ok(write("/b", json!({})));
    assert!(!may_play(&run, "/low", "/backup"), "the mount has become public");
}

#[test]
fn panel_gets_only_the_protected_audio_of_its_own_password() {
    let other = |settings: Value| mount(settings).replace("$argon2id$x", "$argon2id$y");
    for run in [cluster(), station()] {
        let mut run = with_mounts(run, &[("/same", json!({"private": true})), ("/a", json!({"variants": ["/other"]}))]);
        run.ok(Command::Put(put("autoradio/mounts/other", &other(json!({"private": true})))));
        run.ok(Command::Put(put("autoradio/mounts/open", &other(json!({})))));
        let is_auth_on = run.machine.auth_enabled();
        for (fallback, is_allowed) in [("/same", true), ("/other", false), ("/open", !is_auth_on)] {
            let command = write("/a", json!({"variants": ["/other"], "fallback": [fallback]}));
            assert_eq!(run.apply(as_caller(panel("/a"), command)).result.is_ok(), is_allowed, "{fallback}");
        }
    }
}

#[test]
fn existing_mounts_and_djs_keep_their_data_at_the_upgrade() {
    let mut run = cluster();
    run.raise(Level::SEVENTH);
    let owner = |command, at_ms| {
        let caller = Caller { who: CallerIdentity::Nobody, from: String::new(), at_ms };
        Command::As(Box::new(AttributedCommand { caller, command }))
    };
    for (command, at_ms) in [
        (write("/a", with_djs(&["anna"])), 1_000),
        (write("/reused", json!({"private": true})), 1_000),
        (write("/low", copy_of("/reused")), 1_000),
        (write("/orphan", copy_of("/gone")), 1_000),
        (remove("/reused"), 5_000),
        (write("/reused", json!({"private": true})), 6_000),
        (write("/b", json!({"fallback": ["/reused", "/a"]})), 6_000),
    ] {
        run.ok(owner(command, at_ms));
    }
    assert!(!is_public(&run, "/orphan"), "missing rules fail closed at every level");
    let created = run.machine.catalog().created;
    run.raise(Level::EIGHTH);
    let owns = |run: &Run, path, start_ms| {
        run.machine.catalog().owns(&name(path), Recording { mount_id: UniqueId::NONE, start_ms, is_fallback: false })
    };
    let paths = ["/a", "/reused", "/low", "/orphan"];
    assert_eq!(
        paths.map(|path| [owns(&run, path, 4_000), owns(&run, path, 5_000)]),
        [[true, true], [false, true], [false, true], [false, false]]
    );
    let catalog = run.machine.catalog();
    assert!(catalog.is_show_of(&name("/a"), "anna", UniqueId::of_dj_name("anna")) && may_play(&run, "/b", "/reused"));
    assert_eq!(catalog.created, created, "no stream restarts");
    run.ok(Command::Reassign(Reassignment { mount: name("/reused"), dj: None, id: UniqueId::NONE, undo: false }));
    assert!(owns(&run, "/reused", 4_000));
    run.ok(write("/a", json!({"private": true})));
    assert!(!may_play(&run, "/b", "/a"), "a panel may have set this fallback while it was public");
    run.ok(remove("/a"));
    run.ok(write("/a", with_djs(&["anna"])));
    assert!(
        !owns(&run, "/a", 9_000)
            && !run.machine.catalog().is_show_of(&name("/a"), "anna", UniqueId::of_dj_name("anna"))
    );
}

#[test]
fn reassignment_is_limited_and_needs_an_owner() {
    let mut run = with_mounts(station(), &[("/dj/a", json!({}))]);
    let reassign =
        |id, undo| Command::Reassign(Reassignment { mount: name("/dj/a"), dj: None, id: UniqueId(id), undo });
    assert!(run.apply(by(&run, "all", reassign(1, false))).result.is_err());
    assert!(run.apply(reassign(1, true)).result.is_err());
    (1..=64).for_each(|id| drop(run.ok(reassign(id, false))));
    assert!(matches!(run.apply(reassign(65, false)).result, Err(Refusal::Full { .. })));
}

#[test]
fn dots_are_rejected_as_new_names() {
    let mut run = with_mounts(cluster(), &[("/old", with_djs(&[".."]))]);
    run.ok(write("/a", json!({})));
    let with_dj = |path, dj: &str| write(path, json!({"djs": {dj: {"password_hash": "$argon2id$x"}}}));
    for (text, is_valid) in [(".", false), ("..", false), ("...", true)] {
        let user = Command::Auth(AuthCommand::All(vec![crate::auth::add_user(text)]));
        let file = text.parse::<FileName>().unwrap().put(StoredFile { content: 1, bytes: 0 });
        for command in [user, file, with_dj("/a", text)] {
            assert_eq!(run.machine.check_values(&command).is_ok(), is_valid, "{command:?}");
        }
        assert_eq!(ListenerAccount::check_name(text).is_ok(), is_valid);
    }
    assert_eq!(run.machine.check_values(&with_dj("/old", "..")), Ok(()), "a stored name does not block edits");
}

/// **If this snapshot changes, replicas will diverge during an upgrade**: see `replicas.rs`.
#[test]
fn every_version_writes_identities_the_same() {
    let (mut run, mut lines) = (cluster(), Vec::new());
    run.ok(write("/a", json!({"private": true, "djs": {"anna": {"password_hash": "x"}}})));
    run.ok(write("/low", json!({"transcode": {"source": "/a", "codec": "mp3"}, "fallback": ["/a", "silence"]})));
    run.raise(Level::EIGHTH);
    let reassign = Reassignment { mount: name("/a"), dj: Some("anna".into()), id: UniqueId(7), undo: false };
    for command in [
        as_caller(panel("/a"), write("/b", json!({"fallback": ["/a"]}))),
        as_caller(CallerIdentity::Nobody, Command::Reassign(reassign)),
        as_caller(CallerIdentity::Nobody, remove("/a")),
    ] {
        lines.push(command.encode().escape_ascii().to_string());
        run.ok(command);
    }
    let events = run.machine.history(b"autoradio/cluster/", b"autoradio/cluster0", 1, 0).unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    lines.extend(
        events.iter().map(|it| format!("{} {} = {}", it.kv.mod_revision, text(&it.kv.key), text(&it.kv.value))),
    );
    lines.extend(run.machine.audit().map(|it| format!("{} | {} | {}", it.who, it.action, it.target)));
    insta::assert_snapshot!(lines.join("\n"));
}
