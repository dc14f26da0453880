//! Listener accounts, bans and the link secret.

use autoradio_machine::*;
use serde_json::json;

use crate::{
    Run,
    auth::by,
    cluster, delete, member,
    mount_changes::{mount, station},
    put,
};

const SECRET: &str = "0123456789abcdef0123456789abcdef";

fn name(path: &str) -> MountName {
    path.parse().unwrap()
}

fn put_mount(path: &str, settings: serde_json::Value) -> Command {
    Command::Put(put(&format!("{MOUNTS_PREFIX}{path}"), &mount(settings)))
}

fn add_account(run: &Run, path: &str, account: &str) -> Command {
    let login = ListenerAccount { password_hash: format!("{MD5_PREFIX}{}", "5e".repeat(16)) };
    Command::List(ListWrite::accounts(&name(path), run.machine.revision(), [(account, Some(&login))]))
}

fn add_bans(run: &Run, targets: &[BanTarget]) -> Command {
    let ban = Ban::default();
    Command::List(ListWrite::bans(run.machine.revision(), targets.iter().map(|target| (target, Some(&ban)))))
}

fn is_written(run: &mut Run, command: Command) -> bool {
    matches!(run.ok(command), Response::Txn { succeeded: true, .. })
}

/// A cluster at the fifth level with the mounts `/a`, `/a.b`, `/a/b` and `/dj/a`.
fn with_mounts() -> Run {
    let mut run = station();
    run.raise(Level::FIFTH);
    for path in ["/a", "/a.b", "/a/b", "/dj/a"] {
        run.ok(put_mount(path, json!({})));
    }
    run
}

#[test]
fn new_keys_are_audited_as_unknown_keys_below_the_fifth_level() {
    let mut run = cluster();
    let mut actions_at = |level| {
        run.raise(level);
        [("autoradio/cluster/directory", "http://a/"), (LINK_KEY, SECRET)].map(|(key, value)| {
            run.ok(by(&run, "anna", Command::Put(put(key, value))));
            let entry = run.machine.audit().next().unwrap();
            assert!(!format!("{entry:?}").contains(SECRET));
            entry.action.clone()
        })
    };
    assert_eq!(actions_at(Level::FOURTH), ["key created", "key created"]);
    assert_eq!(actions_at(Level::FIFTH), ["setting changed", "link secret changed"]);
    assert!(!format!("{:?}", run.machine.catalog()).contains(SECRET));
}

#[test]
fn accounts_end_with_their_mount_and_never_reach_a_recreated_one() {
    let mut run = with_mounts();
    for path in ["/a", "/a.b", "/a/b"] {
        let command = add_account(&run, path, "what?@example.org");
        assert!(is_written(&mut run, command));
    }
    let late = add_account(&run, "/a", "ben");
    run.ok(Command::Delete(delete("autoradio/mounts/a", "")));
    assert!(!is_written(&mut run, late.clone()));
    run.ok(put_mount("/a", json!({})));
    assert!(!is_written(&mut run, late));

    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    run.ok(Command::Put(PutRequest { lease: 5, ..put("autoradio/mounts/a.b", &mount(json!({}))) }));
    run.ok(Command::LeaseRevoke { id: 5 });
    let catalog = run.machine.catalog();
    assert_eq!(catalog.accounts.keys().collect::<Vec<_>>(), [&name("/a/b")]);
    assert!(catalog.account(&name("/a/b"), "what?@example.org").is_some());
}

#[test]
fn a_write_does_not_overwrite_a_concurrent_one() {
    let mut run = with_mounts();
    let target = [BanTarget::network("203.0.113.9").unwrap()];
    let (first, other) = (add_bans(&run, &target), add_bans(&run, &[BanTarget::user_agent("x").unwrap()]));
    let stale_delete = Command::List(ListWrite::bans(run.machine.revision(), [(&target[0], None)]));
    assert_eq!([first, other, stale_delete].map(|command| is_written(&mut run, command)), [true, true, false]);
    assert_eq!(run.machine.catalog().bans.len(), 2);
}

#[test]
fn operators_write_only_the_accounts_of_their_mounts() {
    let run = with_mounts();
    let users = |command: Command| {
        let may = |user: &&str| run.machine.clone().apply(99, &by(&run, user, command.clone())).result.is_ok();
        ["root", "all", "dj"].into_iter().filter(may).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(users(add_account(&run, "/dj/a", "anna")), "root all dj");
    assert_eq!(users(add_account(&run, "/a", "anna")), "root all");
    assert_eq!(users(add_bans(&run, &[BanTarget::network("::1").unwrap()])), "root");
    assert_eq!(users(Command::Put(put(LINK_KEY, SECRET))), "root");
    for key in ["autoradio/cluster/listeners/a?anna", "autoradio/cluster/bans/network/::1/128", LINK_KEY] {
        assert!(run.machine.check_values(&Command::Put(put(key, "{}"))).is_err(), "{key}");
    }
}

#[test]
fn snapshots_and_restores_keep_accounts_bans_and_the_secret() {
    let mut run = with_mounts();
    run.ok(add_account(&run, "/a", "anna"));
    run.ok(add_bans(&run, &[BanTarget::network("2001:db8::/32").unwrap(), BanTarget::user_agent("A/B c").unwrap()]));
    run.ok(Command::Put(put(LINK_KEY, SECRET)));
    let lists = |catalog: Catalog| (catalog.accounts, catalog.bans, catalog.link_key);
    let before = lists(run.machine.catalog());
    assert_eq!((before.0.len(), before.1.len(), before.2.is_some()), (1, 2, true));
    assert_eq!(lists(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap().catalog()), before);

    // A restore drops a mount that is attached to a lease.
    run.ok(add_account(&run, "/a.b", "anna"));
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 10 });
    run.ok(Command::Put(PutRequest { lease: 5, ..put("autoradio/mounts/a.b", &mount(json!({}))) }));
    assert_eq!(lists(run.machine.into_new_cluster(8, &member(9, "host9")).catalog()), before);
}

#[test]
fn user_agent_bans_are_limited_and_a_batch_is_one_audit_entry() {
    let mut run = with_mounts();
    let targets: Vec<_> = (0..USER_AGENT_BANS_MAX).map(|n| BanTarget::user_agent(&n.to_string()).unwrap()).collect();
    for batch in targets.chunks(ListWrite::ENTRIES_MAX) {
        run.ok(by(&run, "root", add_bans(&run, batch)));
    }
    assert_eq!(run.machine.audit().map(|it| it.action.as_str()).collect::<Vec<_>>(), ["2000 bans written"; 5]);
    let check = |target: BanTarget| run.machine.check_values(&add_bans(&run, &[target]));
    assert!(matches!(check(BanTarget::user_agent("one more").unwrap()), Err(Refusal::Full { .. })));
    assert_eq!((check(targets[0].clone()), check(BanTarget::network("::1").unwrap())), (Ok(()), Ok(())));
}

#[test]
fn each_network_has_one_spelling() {
    for (given, canonical) in [
        ("203.0.113.9/32", "203.0.113.9"),
        ("203.0.113.9/24", "203.0.113.0/24"),
        ("::ffff:203.0.113.9", "203.0.113.9"),
        ("::ffff:203.0.113.9/120", "203.0.113.0/24"),
        ("2001:DB8:0::1/32", "2001:db8::/32"),
    ] {
        assert_eq!(BanTarget::network(given).unwrap().to_string(), canonical);
    }
    for invalid in ["", "example.org", "203.0.113", "203.0.113.0/33", "203.0.113.*"] {
        assert!(BanTarget::network(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn rules_of_every_source_apply_to_a_transcoding_mount() {
    let mut run = cluster();
    for (path, source) in [("/low", "/mid"), ("/mid", "/high"), ("/x", "/y"), ("/y", "/x")] {
        run.ok(put_mount(path, json!({"transcode": {"source": source, "codec": "mp3"}})));
    }
    run.ok(put_mount("/high", json!({"fallback": ["/x"]})));
    let catalog = run.machine.catalog();
    let ruling = |path| catalog.ruling_mounts(&name(path)).iter().map(|(name, _)| name.as_str()).collect::<String>();
    assert_eq!(["/low", "/high", "/x", "/none"].map(ruling), ["/low/mid/high", "/high", "/x/y", ""]);
}

#[test]
fn invalid_listener_rules_are_rejected() {
    for settings in [
        json!({"auth_url": "ftp://a/"}),
        json!({"auth_remove_url": "http://a/ b"}),
        json!({"auth_header": "a: 1\r\nb: 2"}),
        json!({"auth_timelimit_header": ":"}),
        json!({"auth_forward_headers": ["a b"]}),
        json!({"allow_countries": ["Germany"]}),
        json!({"deny_countries": ["UK"]}),
        json!({"intro": "a.mp3"}),
    ] {
        assert!(Mount::parse_for_write(mount(settings.clone()).as_bytes(), b"").is_err(), "{settings}");
    }
}
