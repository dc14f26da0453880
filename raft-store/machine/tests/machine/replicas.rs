//! Pins what all versions must agree on: each command's encoding and result.
//!
//! **If this snapshot changes, replicas will diverge during an upgrade.** Gate any change on a new [`Level`] (see
//! `feature_level.rs`), and append new samples for it. Never change the existing samples.

use autoradio_machine::*;
use data_encoding::HEXLOWER;

use crate::{Run, bytes, compare, delete, get, member, put, txn};

const MOUNT: &str = r#"{"username":"source","password_hash":"$argon2id$v=19$x","later":{"b":1,"a":2}}"#;

/// The name of a command's kind. The match is exhaustive, as a reminder to add a sample to `samples` for each new
/// command.
fn kind(command: &Command) -> &'static str {
    match command {
        Command::Init(_) => "Init",
        Command::Put(_) => "Put",
        Command::Delete(_) => "Delete",
        Command::Txn(_) => "Txn",
        Command::Compact { .. } => "Compact",
        Command::LeaseGrant { .. } => "LeaseGrant",
        Command::LeaseRevoke { .. } => "LeaseRevoke",
        Command::MemberAdd(_) => "MemberAdd",
        Command::MemberUpdate(_) => "MemberUpdate",
        Command::MemberRemove { .. } => "MemberRemove",
        Command::Alarm { .. } => "Alarm",
        Command::NodeLease { .. } => "NodeLease",
        Command::Trust(_) => "Trust",
        Command::Auth(_) => "Auth",
        Command::As(_) => "As",
        Command::MemberLevel { .. } => "MemberLevel",
        Command::Raise { .. } => "Raise",
        Command::List(_) => "List",
        Command::Login(_) => "Login",
        Command::Reassign(_) => "Reassign",
        Command::Library(_) => "Library",
        Command::Bin(_) => "Bin",
    }
}

fn user(command: Command, at_ms: u64) -> Command {
    let caller = Caller { who: CallerIdentity::Trusted { name: "admin".into() }, from: "192.0.2.1".into(), at_ms };
    Command::As(Box::new(AttributedCommand { caller, command }))
}

/// At least one sample of each command. Rejected commands are included, because nodes must agree on errors too.
fn samples() -> Vec<Command> {
    let started = MemberUpdate {
        id: 2,
        client_urls: Some(vec!["http://host2:2379".into()]),
        public: Some(PublicFace { http_port: 80, version: "0.1.0".into(), ..PublicFace::default() }),
        ..MemberUpdate::default()
    };
    let token = TrustCommand::TokenCreate { id: 9, verify_key: [3; 32], learner: true, now_ms: 1_000, ends_ms: 9_000 };
    let add =
        |name: &str| MemberAdd { name: name.into(), peer_urls: vec![format!("http://{name}:2380")], learner: false };
    let join = TokenJoin { token: 9, key_hash: [4; 32], now_ms: 2_000, add: add("host3") };
    let origin = Origin {
        node: 1,
        content_type: "audio/mpeg".into(),
        source: "192.0.2.7:4711".into(),
        user_agent: "butt".into(),
        ice: [("name".to_owned(), "Radio X".to_owned())].into(),
        ..Origin::default()
    };
    let live = MountName::parse("/live.ogg").unwrap();
    let role = Permission { kind: PermissionKind::Read, key: bytes("a"), range_end: bytes("b") };
    let auth = |command| user(Command::Auth(command), 5_000);
    vec![
        Command::Init(InitRequest { cluster_id: 7, members: vec![member(1, "host1"), member(2, "host2")] }),
        Command::MemberUpdate(started),
        user(Command::Put(put("autoradio/mounts/live.ogg", MOUNT)), 1_000),
        Command::LeaseGrant { id: 5, ttl_s: 10 },
        Command::NodeLease { ttl_s: 10 },
        Command::Txn(claim_origin(&live, 0, &origin, 5)),
        Command::Put(PutRequest { lease: 5, prev_kv: true, ..put("b", "leased") }),
        txn(
            vec![compare("a", CompareResult::Equal, CompareTarget::Create(0))],
            vec![Op::Put(put("a", "1")), Op::Range(get("a", "z")), Op::Txn(TxnRequest::default())],
            vec![Op::Delete(delete("a", ""))],
        ),
        Command::Put(put("autoradio/elsewhere", "refused")),
        Command::Trust(token),
        Command::Trust(TrustCommand::Join(join)),
        Command::MemberAdd(add("host4")),
        Command::Alarm { alarm: Alarm { member: 1, kind: AlarmKind::NoSpace }, active: true },
        Command::Put(put("full", "refused")),
        Command::Alarm { alarm: Alarm { member: 1, kind: AlarmKind::NoSpace }, active: false },
        auth(AuthCommand::UserAdd { name: "root".into(), password_hash: Some("$argon2id$x".into()) }),
        auth(AuthCommand::UserGrant { user: "root".into(), role: "root".into() }),
        auth(AuthCommand::RoleAdd { role: "dj".into() }),
        auth(AuthCommand::RoleGrant { role: "dj".into(), permission: role }),
        auth(AuthCommand::Enable),
        Command::Auth(AuthCommand::Authenticate { user: "root".into(), token: [6; 32], checked_revision: 5 }),
        Command::MemberLevel { id: 1, level: Level::FIRST },
        Command::Raise { to: Level::FIRST },
        Command::Delete(delete("a", "")),
        Command::MemberRemove { id: 2 },
        // This is the id of host4.
        Command::MemberRemove { id: 6_649_909_336_255_959_288 },
        Command::Trust(TrustCommand::TokenRevoke { id: 9, now_ms: 3_000 }),
        Command::Trust(TrustCommand::BeginTls { ca: bytes("ca"), holder: 1 }),
        Command::Trust(TrustCommand::EndTls { ca: bytes("ca") }),
        auth(AuthCommand::UserAdd { name: "anna".into(), password_hash: None }),
        auth(AuthCommand::UserPassword { name: "root".into(), password_hash: "$argon2id$y".into() }),
        auth(AuthCommand::All(vec![
            AuthCommand::UserGrant { user: "anna".into(), role: "dj".into() },
            AuthCommand::UserRevoke { user: "anna".into(), role: "dj".into() },
        ])),
        auth(AuthCommand::RoleRevoke { role: "dj".into(), key: bytes("a"), range_end: bytes("b") }),
        auth(AuthCommand::RoleDelete { role: "dj".into() }),
        auth(AuthCommand::UserDelete { name: "anna".into() }),
        Command::Auth(AuthCommand::TokensUsed { tokens: vec![[6; 32]] }),
        Command::Auth(AuthCommand::TokensExpired { tokens: vec![([6; 32], 21)] }),
        auth(AuthCommand::Disable),
        Command::Compact { revision: 6 },
        Command::LeaseRevoke { id: 5 },
    ]
}

#[test]
fn every_version_encodes_and_applies_the_same() {
    let (mut run, mut lines, samples) = (Run::default(), Vec::new(), samples());
    for command in &samples {
        lines.push(format!("{} {}", kind(command), HEXLOWER.encode(&command.encode())));
        let applied = run.apply(command.clone());
        let result = match applied.result {
            Ok(response) => format!("{response:?}"),
            Err(refusal) => format!("refused: {refusal}"),
        };
        lines.push(format!("  {} {result}", applied.revision));
    }
    let read = |start, end| run.machine.range(&get(start, end)).unwrap().kvs;
    let all = read("autoradio/", "autoradio0").into_iter().chain(read("\0", "\0"));
    lines.extend(all.map(|kv| format!("{} = {}", kv.key.escape_ascii(), kv.value.escape_ascii())));
    lines.push(format!("hash {:08x}", run.machine.hash(0).unwrap()));
    lines.push(format!("snapshot {}", HEXLOWER.encode(&run.machine.to_snapshot())));
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn every_version_writes_accounts_and_bans_the_same() {
    let (mut run, mut lines) = (crate::cluster(), Vec::new());
    run.raise(Level::FIFTH);
    let (live, account) = ("/live.ogg".parse().unwrap(), ListenerAccount { password_hash: "$argon2id$x".into() });
    let ban = Ban { added_ms: 1_000, until_ms: Some(9_000), reason: "flooding".into() };
    let targets = [BanTarget::network("203.0.113.9").unwrap(), BanTarget::user_agent("Ripper").unwrap()];
    let many: Vec<_> = (0..11).map(|n| BanTarget::network(&format!("10.{n}.0.0/16")).unwrap()).collect();
    for command in [
        Command::Put(put("autoradio/mounts/live.ogg", MOUNT)),
        Command::List(ListWrite::accounts(&live, 9, [("anna", Some(&account))])),
        Command::List(ListWrite::bans(9, targets.iter().chain(&many).map(|target| (target, Some(&ban))))),
        Command::List(ListWrite::bans(9, targets.iter().map(|target| (target, None)))),
        Command::Put(put(LINK_KEY, "0123456789abcdef0123456789abcdef")),
        Command::Delete(delete("autoradio/mounts/live.ogg", "")),
    ] {
        lines.push(format!("{} {}", kind(&command), HEXLOWER.encode(&command.encode())));
        let applied = run.apply(user(command, 1_000));
        lines.extend(applied.events.iter().map(|event| format!("  {:?} {}", event.kind, event.kv.key.escape_ascii())));
    }
    lines.extend(run.machine.audit().map(|it| format!("{} | {} | {} | {}", it.action, it.target, it.old, it.new)));
    lines.push(format!("hash {:08x}", run.machine.hash(0).unwrap()));
    insta::assert_snapshot!(lines.join("\n"));
}
