//! The makers of grants, and what ends with them.

use autoradio_machine::{login::*, *};

use super::{add_user, as_login, as_root, choose, hash, invite, link, mount, owner, remove, start, station, token};
use crate::Run;

const OWNERS: [&str; 2] = ["olga", "omar"];

fn make_owner(user: &str) -> AuthCommand {
    AuthCommand::UserGrant { user: user.into(), role: ROOT.into() }
}

fn join_token(id: u64) -> Command {
    Command::Trust(TrustCommand::TokenCreate { id, verify_key: [7; 32], learner: false, now_ms: 1_000, ends_ms: 9_000 })
}

/// Two owners are logged in. Their sessions' secrets are their names.
fn station_with_owners(level: Level) -> Run {
    let mut run = station();
    run.raise(level);
    for name in OWNERS {
        run.ok(Command::Auth(AuthCommand::All(vec![add_user(name), make_owner(name)])));
        run.ok(start(name, Subject::User(name.into()), Proof::Password(hash("$argon2id$user")), 1_000));
    }
    run
}

fn by(run: &mut Run, secret: &str, command: Command) {
    run.ok(as_login(run, secret, command));
}

fn make_one_time_grants(run: &mut Run, secret: &str) {
    for command in [invite("invitation", "anna"), link("link", owner(), 5_000), join_token(1)] {
        by(run, secret, command);
    }
}

/// Whether the invitation, the link and the join token still work.
fn usable(run: &Run) -> [bool; 3] {
    let works = |command: Command| Run { machine: run.machine.clone(), index: run.index }.apply(command).result.is_ok();
    [
        works(choose("anna", Proof::Link(hash("invitation")))),
        works(start("guest", owner(), Proof::Link(hash("link")), 1_000)),
        run.machine.trust().tokens[&1].check(2_000).is_ok(),
    ]
}

fn delete_user(name: &str) -> AuthCommand {
    AuthCommand::UserDelete { name: name.into() }
}

fn set_password(name: &str) -> AuthCommand {
    AuthCommand::UserPassword { name: name.into(), password_hash: "$argon2id$other".into() }
}

#[test]
fn one_time_grants_end_when_their_maker_loses_the_right_to_make_them() {
    let demote = AuthCommand::UserRevoke { user: "olga".into(), role: ROOT.into() };
    let replace = AuthCommand::All(vec![delete_user("olga"), add_user("olga"), make_owner("olga")]);
    for loss in [delete_user("olga"), demote, set_password("olga"), replace] {
        let mut run = station_with_owners(Level::NINTH);
        make_one_time_grants(&mut run, "olga");
        assert_eq!(usable(&run), [true; 3]);
        by(&mut run, "omar", Command::Auth(loss.clone()));
        assert_eq!(usable(&run), [false; 3], "{loss:?}");
    }
}

#[test]
fn one_time_grants_survive_other_changes() {
    for change in [delete_user("omar"), set_password("omar")] {
        let mut run = station_with_owners(Level::NINTH);
        make_one_time_grants(&mut run, "olga");
        by(&mut run, "olga", Command::Auth(change.clone()));
        assert_eq!(usable(&run), [true; 3], "{change:?}");
    }
}

/// An owner changes their password because somebody else has had it.
#[test]
fn one_time_grants_end_when_their_maker_chooses_a_new_password() {
    for proof in [Proof::Password(hash("$argon2id$user")), Proof::Link(hash("new link"))] {
        let mut run = station_with_owners(Level::NINTH);
        make_one_time_grants(&mut run, "olga");
        by(&mut run, "omar", invite("new link", "olga"));
        run.ok(choose("olga", proof.clone()));
        assert_eq!(usable(&run), [false; 3], "{proof:?}");
        let inviter = run.machine.logins().maker(&Grant::User("olga".into())).map(|maker| maker.name.as_str());
        assert_eq!(inviter, matches!(proof, Proof::Link(_)).then_some("omar"));
    }
}

#[test]
fn one_time_grants_of_an_api_token_end_with_it_and_with_its_maker() {
    for loss in [remove("script"), Command::Auth(delete_user("olga"))] {
        let mut run = station_with_owners(Level::NINTH);
        by(&mut run, "olga", token("script", ROOT));
        make_one_time_grants(&mut run, "script");
        assert_eq!(usable(&run), [true; 3]);
        by(&mut run, "omar", loss.clone());
        assert_eq!(usable(&run), [false; 3], "{loss:?}");
    }
}

#[test]
fn invitations_and_join_tokens_from_before_the_upgrade_end_with_any_user() {
    let mut run = station_with_owners(Level::EIGHTH);
    make_one_time_grants(&mut run, "olga");
    assert!(run.machine.logins().grants.is_empty());
    run.raise(Level::NINTH);
    assert_eq!(usable(&run), [true; 3]);
    run.ok(as_root(Command::Auth(delete_user("olga"))));
    // The link is for the admin socket's user, who still exists.
    assert_eq!(usable(&run), [false, true, false]);
}

#[test]
fn password_belongs_to_whoever_set_it_last() {
    let mut run = station_with_owners(Level::NINTH);
    let dj = |name: &str| Grant::Dj("/live.mp3".parse().unwrap(), name.into());
    let makers = |run: &Run| ["ben", "cleo"].map(|it| run.machine.logins().maker(&dj(it)).map(|it| it.name.clone()));
    by(&mut run, "olga", mount(&[("ben", "$argon2id$1"), ("cleo", "$argon2id$2")]));
    by(&mut run, "omar", mount(&[("ben", "$argon2id$1"), ("cleo", "$argon2id$3")]));
    assert_eq!(makers(&run), OWNERS.map(|name| Some(name.to_owned())));
    run.ok(as_root(mount(&[("ben", "$argon2id$4")])));
    assert!(run.machine.logins().grants.is_empty());
}

/// If this snapshot changes, replicas diverge during an upgrade, and stored records may no longer be read.
#[test]
fn every_version_stores_grants_the_same() {
    let (mut run, mut lines) = (station_with_owners(Level::NINTH), Vec::new());
    for (secret, command) in [
        ("olga", token("script", ROOT)),
        ("script", invite("invitation", "anna")),
        ("olga", link("link", owner(), 5_000)),
        ("olga", join_token(1)),
        ("olga", Command::Auth(add_user("vera"))),
        ("olga", mount(&[("ben", "$argon2id$1")])),
        ("omar", Command::Auth(delete_user("olga"))),
    ] {
        for Event { kind, kv, .. } in run.apply(as_login(&run, secret, command)).events {
            lines.push(format!("{kind:?} {} {}", kv.key.escape_ascii(), String::from_utf8_lossy(&kv.value)));
        }
    }
    insta::assert_snapshot!(Vec::from_iter(lines.iter().map(|line| line.trim_end())).join("\n"));
    assert_eq!(Machine::from_snapshot(&run.machine.to_snapshot()).unwrap().logins(), run.machine.logins());
}
