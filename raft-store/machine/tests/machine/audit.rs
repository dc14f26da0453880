//! The audit log.

use autoradio_machine::*;

use crate::{Run, bytes, cluster, delete, put};

fn by(name: &str, at_ms: u64, command: Command) -> Command {
    let who = CallerIdentity::Trusted { name: name.into() };
    Command::As(Box::new(AttributedCommand { caller: Caller { who, from: "10.0.0.9:1".into(), at_ms }, command }))
}

const MOUNT: &str = r#"{"username":"source","password_hash":"$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$aGFzaA"}"#;

fn newest(run: &Run) -> AuditEntry {
    run.machine.audit().next().expect("there is an entry").clone()
}

#[test]
fn changes_are_audited_with_caller_and_time_but_no_secrets() {
    let mut run = cluster();
    run.ok(by("anna", 5, Command::Put(put("autoradio/mounts/live", MOUNT))));
    let entry = newest(&run);
    assert_eq!((entry.who.as_str(), entry.from.as_str(), entry.at_ms, entry.seq), ("anna", "10.0.0.9:1", 5, 1));
    assert_eq!((entry.action.as_str(), entry.target.as_str()), ("mount created", "/live"));
    let titled = MOUNT.replace('}', r#","title":"One"}"#).replace("aGFzaA", "YW5vdGhlcg");
    run.ok(by("anna", 4, Command::Put(put("autoradio/mounts/live", &titled))));
    let entry = newest(&run);
    assert_eq!(entry.at_ms, 5, "time does not go back");
    assert_eq!(entry.action, "mount changed");
    assert!(entry.new.contains("One") && entry.new.contains("changed") && !entry.new.contains("source"), "{entry:?}");
    run.ok(by("anna", 6, Command::Delete(delete("autoradio/mounts/live", ""))));
    assert_eq!(newest(&run).action, "mount deleted");
    let text = format!("{:?}", run.machine.audit().collect::<Vec<_>>());
    assert!(!text.contains("argon2"), "{text}");
    // Changes of members are audited too.
    run.ok(by("anna", 7, Command::MemberRemove { id: 2 }));
    assert_eq!(newest(&run).action, "member deleted");
    // Rejected commands, clients' keys and nodes' own commands are not audited.
    let entries = run.machine.audit().count();
    assert!(run.apply(by("anna", 8, Command::Put(put("autoradio/elsewhere", "{}")))).result.is_err());
    run.ok(by("anna", 8, Command::Put(put("theirs", "x"))));
    run.ok(Command::MemberUpdate(MemberUpdate { id: 1, drained: Some(true), ..MemberUpdate::default() }));
    assert_eq!(run.machine.audit().count(), entries);
    let again = Machine::from_snapshot(&run.machine.to_snapshot()).unwrap();
    assert_eq!(again, run.machine);
}

#[test]
fn users_and_roles_are_audited_without_hashes() {
    let mut run = cluster();
    let permission = |kind| Permission { kind, key: bytes("a"), range_end: bytes("\0") };
    let all = [
        AuthCommand::UserAdd { name: "root".into(), password_hash: Some("$argon2id$secret".into()) },
        AuthCommand::UserGrant { user: "root".into(), role: "root".into() },
        AuthCommand::RoleAdd { role: "r".into() },
        AuthCommand::RoleGrant { role: "r".into(), permission: permission(PermissionKind::Read) },
        AuthCommand::RoleGrant { role: "r".into(), permission: permission(PermissionKind::ReadWrite) },
        AuthCommand::Enable,
        AuthCommand::Enable,
        AuthCommand::UserPassword { name: "root".into(), password_hash: "$argon2id$other".into() },
    ];
    for command in all {
        run.ok(by("anna", 1, Command::Auth(command)));
    }
    let lines: Vec<_> =
        run.machine.audit().map(|e| format!("{} | {} | {} | {}", e.action, e.target, e.old, e.new)).collect();
    let wanted = [
        "user's password changed | root |  | ",
        "auth enabled |  |  | ",
        "permission given to role | r | read [a, open) | readwrite [a, open)",
        "permission given to role | r |  | read [a, open)",
        "role added | r |  | ",
        "role given to user | root |  | root",
        "user added | root |  | ",
    ];
    assert_eq!(lines, wanted);
}

#[test]
fn entry_count_and_entry_size_are_limited() {
    let mut run = cluster();
    let mount = |title: &str| MOUNT.replace('}', &format!(r#","title":"{title}"}}"#));
    for n in 0..1_200 {
        run.ok(by("anna", n, Command::Put(put("autoradio/mounts/live", &mount(&n.to_string())))));
    }
    assert_eq!(run.machine.audit().count(), 1_000);
    assert_eq!((newest(&run).seq, run.machine.audit().last().unwrap().seq), (1_200, 201));
    let job = "x".repeat(1 << 20);
    run.ok(by(&"é".repeat(10_000), 0, Command::Put(put("autoradio/jobs/a", &format!(r#"{{"a":"{job}"}}"#)))));
    let entry = newest(&run);
    assert!(entry.new.len() < 1_100 && entry.who.len() < 1_100, "{}", entry.new.len());
    // One command cannot evict all other entries.
    for n in 0..200 {
        run.ok(Command::Put(put(&format!("autoradio/jobs/b{n}"), "x")));
    }
    run.ok(by("anna", 0, Command::Delete(delete("autoradio/jobs/", "autoradio/jobs0"))));
    assert_eq!(newest(&run).action, "and 151 more changes by the same command");
    assert_eq!(newest(&run).seq, 1_200 + 1 + 51);
}

#[test]
fn nobody_pushes_out_the_entries_of_people_who_have_fewer() {
    let mut run = cluster();
    run.raise(Level::NINTH);
    let mut change = |who: &str, times: u64| {
        for n in 0..times {
            run.ok(by(who, n, Command::Put(put(&format!("autoradio/jobs/{who}"), &n.to_string()))));
        }
        ["owner", "a", "b", "c", "d"].map(|who| run.machine.audit().filter(|entry| entry.who == who).count())
    };
    change("owner", 200);
    assert_eq!(change("a", 1_100), [200, 1_000, 0, 0, 0]);
    change("b", 1_000);
    change("c", 1_000);
    assert_eq!(change("d", 1_000), [200, 700, 700, 700, 700]);
}

#[test]
fn many_djs_push_out_only_each_other() {
    let mut run = cluster();
    run.raise(Level::NINTH);
    for n in 0..3_300 {
        let who = if n < 900 { "owner".to_owned() } else { format!("DJ {} of /live", n % 200) };
        run.ok(by(&who, n, Command::Put(put("autoradio/jobs/a", &n.to_string()))));
    }
    assert_eq!(run.machine.audit().filter(|entry| entry.who == "owner").count(), 900);
    assert_eq!(run.machine.audit().count(), 3_000);
    for n in 0..600 {
        run.ok(by("DJ busy of /live", n, Command::Put(put("autoradio/jobs/a", &n.to_string()))));
    }
    assert!(run.machine.audit().filter(|entry| entry.who == "DJ busy of /live").count() <= 500);
}

/// A command from a node whose clock shows 2099 must not set the time of later entries.
#[test]
fn wrong_clock_affects_only_one_entry() {
    let mut run = cluster();
    let mut at = |at_ms| {
        run.ok(by(
            "anna",
            at_ms,
            Command::Put(put("autoradio/mounts/live", &MOUNT.replace("source", &at_ms.to_string()))),
        ));
        newest(&run).at_ms
    };
    let (now, year_2099) = (1_790_000_000_000, 4_070_908_800_000);
    assert_eq!(at(now), now);
    assert_eq!(at(year_2099), year_2099);
    assert_eq!(at(now + 5_000), now + 5_000);
    assert_eq!(at(now + 2_000), now + 5_000, "small clock skew does not reorder entries");
}

/// The exact texts are replicated state: every version must write them at these levels.
#[test]
fn secrets_in_urls_leave_the_audit_log_at_the_third_level() {
    let write = |run: &mut Run, name: &str| {
        let relay = r#","relay":{"urls":["http://a.test/x?token=T#F","http://u:P@b.test/"],"allow_private":true}}"#;
        run.ok(by("anna", 5, Command::Put(put(&format!("autoradio/mounts/{name}"), &MOUNT.replace('}', relay)))));
        newest(run)
    };
    let stored = |private: &str, urls: &str| {
        let relay = format!(r#"{{"allow_private":{private},"urls":[{urls}]}}"#);
        format!(r#"{{"password_hash":"(hidden)","relay":{relay},"username":"source"}}"#)
    };
    let mut run = cluster();
    let before = write(&mut run, "old");
    assert_eq!(before.new, stored(r#""(hidden)""#, r#""http://a.test/x?token=T#F","(hidden)""#));
    assert_eq!(before.redacted().new, stored(r#""(hidden)""#, r#""http://a.test/x?…","(hidden)""#));

    for id in [1, 2] {
        run.ok(Command::MemberLevel { id, level: Level::THIRD });
    }
    run.ok(Command::Raise { to: Level::THIRD });
    assert_eq!(newest(&run), before.redacted());
    assert_eq!(write(&mut run, "new").new, stored("true", r#""http://a.test/x?…","http://…@b.test/""#));
    run.ok(by("anna", 6, Command::Put(put("autoradio/cluster/acme-directory", "https://ca.test/dir?key=K"))));
    assert_eq!(newest(&run).new, "https://ca.test/dir?…");
}

#[test]
fn a_setting_of_the_fourth_level_is_an_unknown_key_below_it() {
    let mut run = cluster();
    let mut action_at = |level| {
        run.raise(level);
        run.ok(by("anna", 5, Command::Put(put("autoradio/cluster/sources-need-majority", "true"))));
        newest(&run).action
    };
    assert_eq!([Level::THIRD, Level::FOURTH].map(&mut action_at), ["key created", "setting changed"]);
}
