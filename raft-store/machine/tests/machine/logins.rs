//! Console sessions, login links and API tokens.

mod djs;
mod eleventh_level;
mod grants;

use autoradio_machine::{login::*, *};
use data_encoding::HEXLOWER;

use crate::{Run, bytes, cluster, delete, member, put, txn};

const LIVE: &str = "autoradio/mounts/live.mp3";

fn hash(secret: &str) -> SecretHash {
    SecretHash::of(secret)
}

fn mount(djs: &[(&str, &str)]) -> Command {
    let djs: Vec<_> = djs.iter().map(|(name, hash)| format!(r#""{name}":{{"password_hash":"{hash}"}}"#)).collect();
    let json = format!(r#"{{"username":"source","password_hash":"$argon2id$x","djs":{{{}}}}}"#, djs.join(","));
    Command::Put(put(LIVE, &json))
}

fn add_user(name: &str) -> AuthCommand {
    AuthCommand::UserAdd { name: name.into(), password_hash: Some("$argon2id$user".into()) }
}

/// Auth is disabled. The user anna has the role `night`, which may change the mounts below /night/.
fn station() -> Run {
    let mut run = cluster();
    run.raise(Level::SEVENTH);
    let (key, range_end) = (bytes("autoradio/mounts/night/"), bytes("autoradio/mounts/night0"));
    let permission = Permission { kind: PermissionKind::ReadWrite, key, range_end };
    run.ok(Command::Auth(AuthCommand::All(vec![
        add_user("anna"),
        AuthCommand::RoleAdd { role: "night".into() },
        AuthCommand::RoleGrant { role: "night".into(), permission },
        AuthCommand::UserGrant { user: "anna".into(), role: "night".into() },
    ])));
    run.ok(mount(&[("ben", "$argon2id$ben"), ("cleo", "$argon2id$cleo")]));
    run
}

fn start(secret: &str, subject: Subject, proof: Proof, created_ms: u64) -> Command {
    let session = Session { subject, created_ms, expires_ms: 90_000, ticket_key: TicketKey("key".into()) };
    Command::Login(LoginCommand::StartSession { hash: hash(secret), session, proof })
}

fn anna_logs_in(secret: &str, created_ms: u64) -> Command {
    start(secret, Subject::User("anna".into()), Proof::Password(hash("$argon2id$user")), created_ms)
}

/// The session's secret is the DJ's name.
fn dj_logs_in(name: &str) -> Command {
    let subject = Subject::Dj { mount: "/live.mp3".parse().unwrap(), name: name.into() };
    start(name, subject, Proof::Password(hash(&format!("$argon2id${name}"))), 1_000)
}

fn link(secret: &str, subject: Subject, expires_ms: u64) -> Command {
    Command::Login(LoginCommand::CreateLink { hash: hash(secret), link: Link { subject, expires_ms } })
}

fn owner() -> Subject {
    Subject::OwnerLink("root".into())
}

fn token(secret: &str, role: &str) -> Command {
    let token =
        ApiToken { name: "cron".into(), role: role.into(), created_by: "root".into(), created_ms: 1, expires_ms: None };
    Command::Login(LoginCommand::CreateToken { hash: hash(secret), token })
}

fn remove(secret: &str) -> Command {
    Command::Login(LoginCommand::Remove(vec![hash(secret)]))
}

fn as_caller(who: CallerIdentity, command: Command) -> Command {
    let caller = Caller { who, from: "192.0.2.1".into(), at_ms: 1_000 };
    Command::As(Box::new(AttributedCommand { caller, command }))
}

fn as_root(command: Command) -> Command {
    as_caller(CallerIdentity::Trusted { name: "root".into() }, command)
}

fn as_login(run: &Run, secret: &str, command: Command) -> Command {
    as_caller(run.machine.identify(&Credentials::Login(hash(secret))).unwrap(), command)
}

fn is_valid(run: &Run, secret: &str) -> bool {
    run.machine.identify(&Credentials::Login(hash(secret))).is_ok()
}

fn refusal(run: &mut Run, command: Command) -> Refusal {
    run.apply(command).result.unwrap_err()
}

#[test]
fn roles_of_logins_apply_while_auth_is_disabled() {
    let mut run = station();
    for command in [anna_logs_in("session", 1_000), token("token", "night"), token("owner", ROOT), dj_logs_in("ben")] {
        run.ok(command);
    }
    let (own, relay) = ("autoradio/mounts/night/a", r#"{"relay":{"urls":["http://a"],"allow_private":true}}"#);
    let forbidden = [
        Command::Put(put(LIVE, "{}")),
        txn(vec![], vec![], vec![Op::Delete(delete(LIVE, ""))]),
        Command::Auth(add_user("eve")),
        token("more", ROOT),
    ];
    for secret in ["session", "token"] {
        run.ok(as_login(&run, secret, Command::Put(put(own, "{}"))));
        for command in forbidden.clone() {
            let command = as_login(&run, secret, command);
            assert_eq!(refusal(&mut run, command), AuthRefusal::Denied.into());
        }
        let private_relay = as_login(&run, secret, Command::Put(put(own, relay)));
        assert!(matches!(refusal(&mut run, private_relay), Refusal::MountRight { .. }));
    }
    let dj = run.machine.identify(&Credentials::Login(hash("ben"))).unwrap();
    for access in [Access::Authenticated, Access::Root, Access::Read(LIVE.as_bytes(), b"")] {
        assert_eq!(run.machine.permit(&dj, access), Err(AuthRefusal::Denied.into()));
    }
    run.ok(as_login(&run, "owner", Command::Put(put(own, relay))));
    run.ok(as_caller(CallerIdentity::Nobody, Command::Put(put(LIVE, "{}"))));
}

#[test]
fn write_that_follows_a_revocation_in_the_log_is_rejected() {
    let mut run = station();
    run.ok(token("owner", ROOT));
    let write = as_login(&run, "owner", Command::Put(put("a", "")));
    run.ok(remove("owner"));
    assert_eq!(refusal(&mut run, write), AuthRefusal::InvalidToken.into());
}

#[test]
fn users_sessions_and_links_stay_ended_when_the_password_returns() {
    let reset = AuthCommand::UserPassword { name: "anna".into(), password_hash: "$argon2id$user".into() };
    let recreate = AuthCommand::All(vec![AuthCommand::UserDelete { name: "anna".into() }, add_user("anna")]);
    for change in [reset, recreate] {
        let mut run = station();
        for command in [anna_logs_in("a", 1_000), link("l", Subject::UserLink("anna".into()), 9_000), dj_logs_in("ben")]
        {
            run.ok(command);
        }
        run.ok(Command::Auth(change));
        assert!(!is_valid(&run, "a") && run.machine.logins().links.is_empty() && is_valid(&run, "ben"));
    }
}

#[test]
fn djs_session_ends_with_their_password_or_mount() {
    let changes = [
        (mount(&[("cleo", "$argon2id$cleo")]), true),
        (mount(&[("ben", "$argon2id$new"), ("cleo", "$argon2id$cleo")]), true),
        (Command::Delete(delete(LIVE, "")), false),
    ];
    for (change, cleo_stays) in changes {
        let mut run = station();
        for command in [dj_logs_in("ben"), dj_logs_in("cleo"), change] {
            run.ok(command);
        }
        assert_eq!(refusal(&mut run, dj_logs_in("ben")), AuthRefusal::Failed.into(), "the password check is stale");
        run.ok(mount(&[("ben", "$argon2id$ben"), ("cleo", "$argon2id$cleo")]));
        assert_eq!((is_valid(&run, "ben"), is_valid(&run, "cleo")), (false, cleo_stays));
    }
}

#[test]
fn link_works_once_and_only_before_it_expires() {
    let mut run = station();
    run.ok(link("link", owner(), 5_000));
    let redeem = |secret, at_ms| start(secret, owner(), Proof::Link(hash("link")), at_ms);
    assert!(!is_valid(&run, "link"), "a link is not a session");
    assert_eq!(refusal(&mut run, redeem("late", 5_000)), AuthRefusal::Failed.into());
    run.ok(redeem("first", 4_999));
    assert_eq!(refusal(&mut run, redeem("second", 4_999)), AuthRefusal::Failed.into());
    assert!(is_valid(&run, "first") && !is_valid(&run, "second"));
}

#[test]
fn oldest_sessions_and_links_are_evicted_but_tokens_are_not() {
    let mut run = station();
    run.ok(dj_logs_in("ben"));
    for n in 0..=SESSIONS_PER_SUBJECT_MAX as u64 {
        run.ok(anna_logs_in(&format!("anna {n}"), 2_000 + n));
    }
    assert!(!is_valid(&run, "anna 0") && is_valid(&run, "anna 1") && is_valid(&run, "ben"));
    for n in 0..=LINKS_MAX as u64 {
        run.ok(link(&format!("link {n}"), owner(), 5_000 + n));
    }
    let links = &run.machine.logins().links;
    assert!(links.len() == LINKS_MAX && !links.contains_key(&hash("link 0")));
    for n in 0..API_TOKENS_MAX {
        run.ok(token(&format!("token {n}"), ROOT));
    }
    assert!(matches!(refusal(&mut run, token("one more", ROOT)), Refusal::Full { .. }));
}

#[test]
fn expired_records_are_listed_for_removal() {
    let mut run = station();
    for command in [dj_logs_in("ben"), link("link", owner(), 5_000), token("token", ROOT)] {
        run.ok(command);
    }
    let expired = |now_ms| run.machine.logins().expired(now_ms).cloned().collect::<Vec<_>>();
    assert_eq!([expired(4_999), expired(5_000)], [vec![], vec![hash("link")]]);
    assert_eq!(expired(u64::MAX), [hash("ben"), hash("link")]);
}

#[test]
fn logins_need_the_seventh_level_and_their_own_command() {
    let mut run = cluster();
    run.raise(Level::SIXTH);
    assert!(matches!(refusal(&mut run, token("token", ROOT)), Refusal::LevelTooLow { .. }));
    let key = format!("autoradio/cluster/logins/tokens/{}", hash("token").as_str());
    assert!(station().machine.check_values(&Command::Put(put(&key, "{}"))).is_err());
}

#[test]
fn restored_cluster_keeps_api_tokens_but_no_sessions_or_links() {
    let mut run = station();
    for command in [anna_logs_in("session", 1_000), link("link", owner(), 5_000), token("token", ROOT)] {
        run.ok(command);
    }
    run.machine = run.machine.into_new_cluster(8, &member(9, "host9"));
    assert!(is_valid(&run, "token") && !is_valid(&run, "session") && run.machine.logins().links.is_empty());
}

fn invite(secret: &str, user: &str) -> Command {
    let invitation = Invitation { user: user.into(), expires_ms: 5_000 };
    Command::Login(LoginCommand::Invite { hash: hash(secret), invitation })
}

fn choose(user: &str, proof: Proof) -> Command {
    Command::Login(LoginCommand::ChoosePassword { user: user.into(), password_hash: "$argon2id$new".into(), proof })
}

#[test]
fn only_the_newest_invitation_sets_a_password_and_only_once() {
    let (mut run, failed) = (station(), Refusal::from(AuthRefusal::Failed));
    assert!(matches!(refusal(&mut run, invite("early", "anna")), Refusal::LevelTooLow { .. }));
    run.raise(Level::EIGHTH);
    assert_eq!(refusal(&mut run, invite("stranger", "eve")), AuthRefusal::UserNotFound.into());
    for command in [Command::Auth(add_user("bert")), invite("old", "anna"), as_root(invite("new", "anna"))] {
        run.ok(command);
    }
    run.machine = run.machine.into_new_cluster(8, &member(9, "host9"));
    run.ok(anna_logs_in("session", 1_000));
    assert_eq!(run.machine.logins().expired(5_000).collect::<Vec<_>>(), [&hash("new")]);
    assert_eq!(refusal(&mut run, choose("anna", Proof::Link(hash("old")))), failed);
    assert_eq!(refusal(&mut run, choose("bert", Proof::Link(hash("new")))), failed);
    run.ok(as_root(choose("anna", Proof::Link(hash("new")))));
    assert!(!is_valid(&run, "session"));
    assert_eq!(refusal(&mut run, choose("anna", Proof::Link(hash("new")))), failed);
    let actions: Vec<_> =
        run.machine.audit().take(2).map(|entry| format!("{} {}", entry.action, entry.target)).collect();
    assert_eq!(actions, ["user's password changed anna", "user invited anna"]);
}

#[test]
fn outdated_password_and_invitation_of_a_deleted_user_prove_nothing() {
    let (mut run, failed) = (station(), Refusal::from(AuthRefusal::Failed));
    run.raise(Level::EIGHTH);
    run.ok(choose("anna", Proof::Password(hash("$argon2id$user"))));
    assert_eq!(refusal(&mut run, choose("anna", Proof::Password(hash("$argon2id$user")))), failed);
    run.ok(invite("link", "anna"));
    run.ok(Command::Auth(AuthCommand::All(vec![AuthCommand::UserDelete { name: "anna".into() }, add_user("anna")])));
    assert_eq!(refusal(&mut run, choose("anna", Proof::Link(hash("link")))), failed);
}

/// Like the samples in `replicas.rs`: if this snapshot changes, replicas diverge during an upgrade.
#[test]
fn every_version_stores_and_audits_logins_the_same() {
    let (mut run, mut lines) = (station(), Vec::new());
    let by_token = CallerIdentity::Login { hash: hash("token"), name: "API token".into() };
    for command in [
        as_root(token("token", "night")),
        as_root(link("link", owner(), 5_000)),
        start("owner", owner(), Proof::Link(hash("link")), 1_000),
        as_root(link("anna's link", Subject::UserLink("anna".into()), 5_000)),
        anna_logs_in("anna", 1_000),
        dj_logs_in("ben"),
        as_caller(by_token, Command::Put(put("autoradio/mounts/night/a", "{}"))),
        as_root(Command::Auth(AuthCommand::UserDelete { name: "anna".into() })),
        as_root(remove("token")),
    ] {
        lines.push(HEXLOWER.encode(&command.encode()));
        for Event { kind, kv, .. } in run.apply(command).events {
            lines.push(format!("  {kind:?} {} {}", kv.key.escape_ascii(), String::from_utf8_lossy(&kv.value)));
        }
    }
    lines.extend(
        run.machine
            .audit()
            .map(|it| [&it.who, &it.action, &it.target, &it.old, &it.new].map(String::as_str).join(" | ")),
    );
    let lines: Vec<_> = lines.iter().map(|line| line.trim_end()).collect();
    insta::assert_snapshot!(lines.join("\n"));
    assert_eq!(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap().logins(), run.machine.logins());
}
