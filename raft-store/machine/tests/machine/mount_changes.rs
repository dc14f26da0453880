//! The rights needed to change a mount, and the fields that a change preserves.

use autoradio_machine::*;
use serde_json::{Value, json};

use crate::{
    Run,
    auth::{add_user, by, grant, grant_role, role},
    cluster, put, txn,
};

const OWN: &str = "autoradio/mounts/dj/a";

pub(crate) fn mount(mut settings: Value) -> String {
    settings["username"] = "source".into();
    settings["password_hash"] = "$argon2id$x".into();
    settings.to_string()
}

/// `dj` operates the mounts below `/dj/`, and `all` operates every mount.
pub(crate) fn station() -> Run {
    let mut run = cluster();
    let mut commands = vec![add_user("root"), grant_role("root", "root")];
    for (name, key, end) in
        [("dj", "autoradio/mounts/dj/", "autoradio/mounts/dj0"), ("all", "autoradio/mounts/", "autoradio/mounts0")]
    {
        commands.extend([
            add_user(name),
            role(name),
            grant_role(name, name),
            grant(name, PermissionKind::ReadWrite, key, end),
        ]);
    }
    commands.into_iter().chain([AuthCommand::Enable]).for_each(|command| drop(run.ok(Command::Auth(command))));
    run.raise(Level::THIRD);
    run
}

fn may_write(run: &Run, user: &str, settings: &Value) -> bool {
    let write = put(OWN, &mount(settings.clone()));
    let nested = Op::Txn(TxnRequest { success: vec![Op::Put(write.clone())], ..TxnRequest::default() });
    let [plain, in_txn] = [Command::Put(write), txn(vec![], vec![nested], vec![])].map(|command| {
        match run.machine.clone().apply(99, &by(run, user, command)).result {
            Ok(_) => true,
            Err(Refusal::MountRight { .. }) => false,
            Err(other) => panic!("{settings}: {other}"),
        }
    });
    assert_eq!(plain, in_txn);
    plain
}

#[test]
fn settings_that_reach_beyond_a_mount_need_the_matching_right() {
    let run = station();
    for (settings, users) in [
        (json!({"relay": {"urls": ["http://10.0.0.1/"], "allow_private": true}}), "root"),
        (json!({"relay": [["http://10.0.0.1/"], false, true]}), "root"),
        (json!({"sid": 1}), "root all"),
        (json!({"fallback": ["silence", "/main"]}), "root all"),
        (json!({"variants": ["/main"]}), "root all"),
        (json!({"transcode": {"source": "/main", "codec": "mp3"}}), "root all"),
        (json!({"relay": {"urls": ["http://example.org/"]}, "fallback": ["/dj/b", "file:a"]}), "root all dj"),
        (json!({"hls_aac": true}), "root all dj"),
    ] {
        let permitted: Vec<_> = ["root", "all", "dj"].into_iter().filter(|it| may_write(&run, it, &settings)).collect();
        assert_eq!(permitted.join(" "), users, "{settings}");
    }
}

#[test]
fn an_operator_keeps_what_an_owner_set_but_cannot_extend_or_restore_it() {
    let mut run = station();
    let granted =
        json!({"relay": {"urls": ["http://10.0.0.1/"], "allow_private": true}, "sid": 2, "variants": ["/main"]});
    run.ok(by(&run, "root", Command::Put(put(OWN, &mount(granted.clone())))));
    let with = |pointer: &str, value: Value| {
        let mut settings = granted.clone();
        *settings.pointer_mut(pointer).unwrap() = value;
        settings
    };
    assert!(may_write(&run, "dj", &with("/sid", Value::Null)));
    assert!(!may_write(&run, "dj", &with("/sid", json!(1))));
    assert!(!may_write(&run, "dj", &with("/relay/urls/0", json!("http://10.0.0.2/"))));
    run.ok(by(&run, "root", Command::Put(put(OWN, &mount(json!({}))))));
    assert!(!may_write(&run, "dj", &granted));
}

#[test]
fn auth_urls_and_source_ports_need_an_owner_from_the_fifth_level() {
    let mut run = station();
    let url = "http://10.0.0.1/";
    let guarded = [json!({"auth_url": url}), json!({"auth_remove_url": url}), json!({"shoutcast": true})];
    assert!(guarded.iter().all(|it| may_write(&run, "dj", it)), "earlier versions apply these entries");
    run.raise(Level::FIFTH);
    assert!(guarded.iter().all(|it| may_write(&run, "root", it) && !may_write(&run, "all", it)));
    run.ok(by(&run, "root", Command::Put(put(OWN, &mount(json!({"auth_url": url, "shoutcast": true}))))));
    assert!(may_write(&run, "dj", &json!({"auth_url": url, "shoutcast": true, "private": true})));
    assert!(!may_write(&run, "dj", &json!({"auth_url": "http://10.0.0.2/"})));
    assert!(!may_write(&run, "dj", &json!({"shoutcast": true, "shoutcast_port": 9001})));
}

#[test]
fn an_operator_cannot_reach_a_protected_mount_through_fallbacks() {
    let mut run = station();
    run.raise(Level::FIFTH);
    let granted = json!({"fallback": ["/members"], "private": true});
    for (path, settings) in [
        ("/members", json!({"require_account": true})),
        ("/open", json!({})),
        ("/dj/low", json!({"transcode": {"source": "/members", "codec": "mp3"}})),
        ("/dj/free", json!({"transcode": {"source": "/open", "codec": "mp3"}})),
        ("/dj/closed", granted.clone()),
    ] {
        run.ok(by(&run, "root", Command::Put(put(&format!("{MOUNTS_PREFIX}{path}"), &mount(settings)))));
    }
    for fallback in ["/members", "/dj/low", "/dj/closed"] {
        let settings = json!({"fallback": [fallback]});
        assert!(!may_write(&run, "dj", &settings) && may_write(&run, "all", &settings), "{fallback}");
    }
    assert!(may_write(&run, "dj", &json!({"fallback": ["/dj/free"]})));

    run.ok(by(&run, "root", Command::Put(put(OWN, &mount(granted)))));
    assert!(may_write(&run, "dj", &json!({"fallback": ["/members", "silence"], "private": true, "title": "T"})));
    assert!(!may_write(&run, "dj", &json!({"fallback": ["/members"]})), "this would open the fallback");
    assert!(may_write(&run, "dj", &json!({})));
}

#[test]
fn the_eleventh_level_turns_conversion_on_beside_playlists_once() {
    let mut run = cluster();
    run.raise(Level::TENTH);
    let with_music = Command::Put(put(OWN, &mount(json!({"playlist": ["night"], "unknown": 1}))));
    run.ok(with_music.clone());
    run.ok(Command::Put(put("autoradio/mounts/plain", &mount(json!({})))));
    let converting = |run: &Run| Vec::from_iter(run.machine.catalog().mounts.values().map(|it| it.convert_sources));
    run.raise(Level::ELEVENTH);
    assert_eq!(converting(&run), [true, false]);
    let stored = run.machine.range(&crate::get(OWN, "")).unwrap().kvs.remove(0).value;
    assert_eq!(serde_json::from_slice::<Value>(&stored).unwrap()["unknown"], 1);
    run.ok(with_music);
    run.raise(Level::ELEVENTH);
    assert_eq!(converting(&run), [false, false]);
}

#[test]
fn an_edit_keeps_unknown_fields_at_every_depth() {
    let mut run = cluster();
    let dj = |colour: &str| json!({"password_hash": "$argon2id$x", "priority": 1, "colour": colour});
    let stored = json!({
        "record": {"days": 7},
        "title": "old",
        "relay": {"urls": ["http://a/"], "retries": 3},
        "djs": {"anna": dj("red"), "ben": dj("blue")},
    });
    run.ok(Command::Put(put(OWN, &mount(stored))));
    let mut edited = Mount::clone(run.machine.catalog().mounts.values().next().unwrap());
    edited.title = None;
    edited.relay.as_mut().unwrap().on_demand = true;
    edited.djs.remove("ben");
    let mut write = PutRequest { value: edited.to_json(), ..put(OWN, "") };
    run.machine.keep_unknown_fields(&mut write).unwrap();

    let written: Value = serde_json::from_slice(&write.value).unwrap();
    assert_eq!(Mount::from_json(&write.value).unwrap(), edited);
    let kept =
        ["/record/days", "/relay/retries", "/djs/anna/colour", "/djs/ben"].map(|it| written.pointer(it).cloned());
    assert_eq!(kept, [Some(json!(7)), Some(json!(3)), Some(json!("red")), None]);
    assert_eq!(run.machine.check_values(&Command::Put(write)), Ok(()));
    for typed in [json!({"recrod": {"days": 7}}), json!({"record": 8})] {
        assert!(run.machine.check_values(&Command::Put(put(OWN, &mount(typed)))).is_err());
    }
    let restored = run.machine.into_new_cluster(8, &crate::member(9, "host9"));
    assert_eq!(restored.catalog().mounts.len(), 1, "a restore keeps such a mount");
}

#[test]
fn an_edit_of_the_webhooks_keeps_unknown_fields_of_the_others() {
    let mut run = cluster();
    let hook = |id: u64| json!({"id": id, "event": "title", "url": "http://a/", "secret": id});
    run.ok(Command::Put(put(HOOKS_KEY, &json!([hook(1), hook(2)]).to_string())));
    let mut write = PutRequest { value: Hook::list_to_json(&run.machine.catalog().hooks[1..]), ..put(HOOKS_KEY, "") };
    run.machine.keep_unknown_fields(&mut write).unwrap();
    assert_eq!(serde_json::from_slice::<Value>(&write.value).unwrap(), json!([hook(2)]));
    run.ok(Command::Put(put(HOOKS_KEY, r#"[{"id":1,"event":"of-a-later-version","url":"http://a/"}]"#)));
    assert!(run.machine.keep_unknown_fields(&mut write).is_err());
}

#[test]
fn a_reserved_path_is_rejected_only_for_a_new_mount() {
    let mut run = cluster();
    run.raise(Level::THIRD);
    let page = Command::Put(put("autoradio/mounts/metrics", &mount(json!({}))));
    let user = Command::Put(put(OWN, &mount(json!({"fallback": ["/metrics"]}))));
    assert!(run.machine.check_values(&page).is_err() && run.machine.check_values(&user).is_err());
    run.ok(page.clone());
    assert_eq!((run.machine.check_values(&page), run.machine.check_values(&user)), (Ok(()), Ok(())));
}

#[test]
fn a_path_that_shoutcast_links_use_needs_the_right_to_all_mounts() {
    let mut run = station();
    run.ok(Command::Auth(grant("dj", PermissionKind::ReadWrite, "autoradio/mounts/st", "autoradio/mounts/su")));
    let write = |path: &str| Command::Put(put(&format!("autoradio/mounts{path}"), &mount(json!({}))));
    run.ok(by(&run, "dj", write("/stream/jazz")));
    for path in ["/stream/1", "/stats"] {
        assert!(matches!(run.apply(by(&run, "dj", write(path))).result, Err(Refusal::MountRight { .. })), "{path}");
        run.ok(by(&run, "all", write(path)));
        run.ok(by(&run, "dj", write(path)));
    }
}
