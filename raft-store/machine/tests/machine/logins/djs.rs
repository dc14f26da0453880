//! The invitations of DJs.

use autoradio_machine::{login::*, *};

use super::{LIVE, anna_logs_in, as_caller, as_login, as_root, hash, mount, refusal, station};
use crate::{Run, delete, member, put};

const NIGHT: &str = "autoradio/mounts/night/a";

fn invite(secret: &str, mount: &str, name: &str) -> Command {
    let invitation = DjInvitation { mount: mount.parse().unwrap(), name: name.into(), expires_ms: 5_000 };
    Command::Login(LoginCommand::InviteDj { hash: hash(secret), invitation })
}

fn is_open(run: &Run, secret: &str) -> bool {
    run.machine.logins().dj_invitations.contains_key(&hash(secret))
}

fn night(password_hash: &str) -> Command {
    let djs = format!(r#"{{"dora":{{"password_hash":"{password_hash}"}}}}"#);
    Command::Put(put(NIGHT, &format!(r#"{{"username":"source","password_hash":"$argon2id$x","djs":{djs}}}"#)))
}

/// The operator anna has invited dora, a DJ of her mount.
fn invited_by_operator() -> Run {
    let mut run = station();
    run.raise(Level::NINTH);
    run.ok(night("$argon2id$dora"));
    run.ok(anna_logs_in("anna", 1_000));
    run.ok(as_login(&run, "anna", invite("dora", "/night/a", "dora")));
    run
}

#[test]
fn invitation_ends_with_a_newer_one_a_new_password_or_the_dj() {
    let mut run = station();
    assert!(matches!(refusal(&mut run, invite("early", "/live.mp3", "ben")), Refusal::LevelTooLow { .. }));
    run.raise(Level::NINTH);
    assert_eq!(refusal(&mut run, invite("stranger", "/live.mp3", "eve")), AuthRefusal::UserNotFound.into());
    for (secret, name) in [("old", "ben"), ("ben", "ben"), ("cleo", "cleo")] {
        run.ok(as_root(invite(secret, "/live.mp3", name)));
    }
    run.machine = run.machine.into_new_cluster(8, &member(9, "host9"));
    assert_eq!(["old", "ben", "cleo"].map(|it| is_open(&run, it)), [false, true, true]);
    assert_eq!(run.machine.logins().expired(5_000).count(), 2);
    run.ok(mount(&[("ben", "$argon2id$new"), ("cleo", "$argon2id$cleo")]));
    assert_eq!(["ben", "cleo"].map(|it| is_open(&run, it)), [false, true]);
    run.ok(Command::Delete(delete(LIVE, "")));
    assert!(!is_open(&run, "cleo"));
}

#[test]
fn operator_invites_only_their_own_djs_and_only_while_they_operate_the_mount() {
    let mut run = invited_by_operator();
    let foreign = as_login(&run, "anna", invite("ben", "/live.mp3", "ben"));
    assert_eq!(refusal(&mut run, foreign), AuthRefusal::Denied.into());
    run.ok(anna_logs_in("again", 2_000));
    assert!(is_open(&run, "dora"));
    run.ok(Command::Auth(AuthCommand::UserRevoke { user: "anna".into(), role: "night".into() }));
    assert!(!is_open(&run, "dora"));
}

#[test]
fn password_from_an_invitation_counts_as_made_by_the_inviter() {
    let grant = Grant::Dj("/night/a".parse().unwrap(), "dora".into());
    for (setter, expected) in [("DJ dora of /night/a", Some("anna")), ("root", None)] {
        let mut run = invited_by_operator();
        run.ok(as_caller(CallerIdentity::Trusted { name: setter.into() }, night("$argon2id$chosen")));
        assert_eq!(run.machine.logins().maker(&grant).map(|maker| maker.name.as_str()), expected);
    }
}

/// If these bytes change, replicas diverge during an upgrade.
#[test]
fn every_version_stores_and_audits_an_invitation_the_same() {
    let mut run = station();
    run.raise(Level::NINTH);
    let events = run.apply(as_root(invite("ben", "/live.mp3", "ben"))).events;
    let key = format!("autoradio/cluster/logins/dj-invitations/{}", hash("ben").as_str());
    let stored = events.iter().find(|event| event.kv.key == key).unwrap();
    assert_eq!(stored.kv.value, r#"{"expires_ms":5000,"mount":"/live.mp3","name":"ben"}"#);
    let entry = run.machine.audit().next().unwrap();
    assert_eq!([&entry.action, &entry.target], ["DJ invited", "/live.mp3 ben"]);
    assert_eq!(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap().logins(), run.machine.logins());
}
