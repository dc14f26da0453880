//! Pins what `apply` ends or narrows from the eleventh level on.

use autoradio_machine::{login::*, *};
use data_encoding::HEXLOWER;

use super::{add_user, as_caller, as_root, station, token};
use crate::{delete, put};

fn mount(name: &str, more: &str) -> Command {
    let json = format!(r#"{{"username":"source","password_hash":"$argon2id$x"{more}}}"#);
    as_root(Command::Put(put(&format!("autoradio/mounts/{name}"), &json)))
}

fn auth(commands: Vec<AuthCommand>) -> Command {
    as_root(Command::Auth(AuthCommand::All(commands)))
}

#[test]
fn every_version_ends_and_narrows_access_the_same() {
    let (mut run, mut lines, role) = (station(), Vec::new(), || "operator:/radio".to_owned());
    run.raise(Level::TENTH);
    run.ok(mount("radio", ""));
    run.ok(mount("radio2", r#","fallback":["/radio"]"#));
    let grant = |kind, prefix| AuthCommand::RoleGrant { role: role(), permission: Permission::below(kind, prefix) };
    run.ok(auth(vec![
        AuthCommand::RoleAdd { role: role() },
        grant(PermissionKind::ReadWrite, "autoradio/mounts/radio"),
        grant(PermissionKind::Read, "autoradio/origins/"),
        AuthCommand::UserGrant { user: "anna".into(), role: role() },
        add_user("olga"),
        AuthCommand::UserGrant { user: "olga".into(), role: ROOT.into() },
    ]));
    assert!(run.machine.operator_scope("/radio").includes("/radio2"));
    run.raise(Level::ELEVENTH);
    assert!(!run.machine.operator_scope("/radio").includes("/radio2"));

    let by_olga = CallerIdentity::User { name: "olga".into(), auth_revision: run.machine.auth_revision() };
    let links = LoginCommand::StartLinks { mount: "/radio".parse().unwrap(), id: UniqueId(7) };
    let lock_out = || AuthCommand::UserPassword { name: "olga".into(), password_hash: "$argon2id$other".into() };
    for command in [
        as_caller(by_olga.clone(), token("token", ROOT)),
        as_caller(by_olga, Command::Login(links)),
        auth(vec![lock_out(), AuthCommand::KeepGrants { user: "olga".into() }]),
        auth(vec![lock_out()]),
        mount("low", r#","transcode":{"source":"/radio","codec":"mp3"}"#),
        mount("radio", r#","private":true"#),
        as_root(Command::Delete(delete("autoradio/mounts/radio", ""))),
        mount("radio", ""),
    ] {
        lines.push(HEXLOWER.encode(&command.encode()));
        let applied = run.apply(command);
        applied.result.unwrap();
        for Event { kind, kv, .. } in applied.events {
            lines.push(
                format!("  {kind:?} {} {}", kv.key.escape_ascii(), String::from_utf8_lossy(&kv.value))
                    .trim_end()
                    .into(),
            );
        }
        let keys = run.machine.auth_role(&role()).into_iter().flatten().map(|it| it.key.escape_ascii().to_string());
        lines.push(format!("  role: {:?}", Vec::from_iter(keys)));
    }
    insta::assert_snapshot!(lines.join("\n"));
    assert!(run.machine.logins().tokens.is_empty() && run.machine.auth_role(&role()).is_none());
}
