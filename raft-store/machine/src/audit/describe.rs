//! Describes a command's changes for the audit log. These texts are replicated state and must not change.

use autoradio_text::redact;

use super::{Audit, Change, bin, difference::difference, library, logins};
use crate::{
    Alarm, AttributedCommand, AuthCommand, Command, Event, EventKind, KeyValue, Level, Machine, Permission,
    PermissionKind, Reassignment, Setting, TrustCommand,
    alarm::is_internal_key,
    alias::Address,
    auth::Auth,
    bin::BinId,
    dns, identity,
    listening::ListeningKey,
    schema::{self, KeyKind},
};

/// A [`Command::List`] with more changes than this gets a single audit entry, so that an import does not evict the rest
/// of the audit log.
const LIST_CHANGES_MAX: usize = 10;
/// How many accounts or bans are named in an audit entry that summarizes many changes.
const LIST_NAMES_MAX: usize = 3;

/// The changes that produce no events, and so must be described before the command is applied.
#[derive(Debug)]
pub(crate) struct PendingAudit {
    /// Selects the rule by which secrets are hidden.
    level: Level,
    changes: Vec<Change>,
}

impl Machine {
    /// Captures what the audit log needs from the state before the command.
    pub(crate) fn audit_before(&self, command: &Command) -> PendingAudit {
        let changes = match command {
            Command::As(attributed) => match &attributed.command {
                Command::Auth(command) => auth_changes(&self.auth, command),
                Command::Trust(command) => trust_change(command).into_iter().collect(),
                Command::Login(command) => logins::command_change(command).into_iter().collect(),
                Command::Alarm { alarm, active } => vec![alarm_change(*alarm, *active)],
                Command::Reassign(request) => vec![reassignment_change(request)],
                _ => Vec::new(),
            },
            _ => Vec::new(),
        };
        PendingAudit { level: self.level, changes }
    }
}

impl Audit {
    /// Records the changes of a successful command.
    pub(crate) fn record_command(&mut self, attributed: &AttributedCommand, before: PendingAudit, events: &[Event]) {
        if matches!(attributed.command, Command::List(_)) && events.len() > LIST_CHANGES_MAX {
            return self.record(
                before.level,
                &attributed.caller,
                std::iter::once(list_summary(before.level, events)),
                1,
            );
        }
        if matches!(attributed.command, Command::Library(_)) {
            return self.record(before.level, &attributed.caller, library::change(events).into_iter(), 1);
        }
        if matches!(attributed.command, Command::Bin(_)) {
            let mounts = events.iter().filter(|event| matches!(schema::kind(&event.kv.key), Ok(KeyKind::Mount(_))));
            let restored = library::change(events).into_iter().chain(mounts.map(|it| key_change(before.level, it)));
            let changes = Vec::from_iter(restored.chain(bin::removal(events)));
            return self.record(before.level, &attributed.caller, changes.iter().cloned(), changes.len());
        }
        // Describe the changes lazily, because a command may change 100,000 keys.
        let is_audited = |event: &Event| {
            (before.level < Level::SEVENTH || logins::is_audited(event))
                && (before.level < Level::EIGHTH || identity::mount_in(&event.kv.key).is_none())
                && (before.level < Level::NINTH
                    || event.kind == EventKind::Delete
                    || BinId::of(&event.kv.key).is_none())
        };
        let internal = events.iter().filter(|event| is_internal_key(&event.kv.key) && is_audited(event));
        let count = before.changes.len() + internal.clone().count();
        self.record(
            before.level,
            &attributed.caller,
            before.changes.into_iter().chain(internal.map(|event| key_change(before.level, event))),
            count,
        );
    }
}

/// One entry for many changed accounts or bans. It names the first few.
fn list_summary(level: Level, events: &[Event]) -> Change {
    let changes: Vec<_> = events.iter().take(LIST_NAMES_MAX).map(|event| key_change(level, event)).collect();
    let mut names: Vec<_> = changes.iter().map(|change| change.target.as_str()).collect();
    names.extend((events.len() > LIST_NAMES_MAX).then_some("…"));
    let is_ban =
        events.first().is_some_and(|event| matches!(ListeningKey::of(&event.kv.key), Some(ListeningKey::Ban(_))));
    let is_deletion = events.iter().all(|event| event.kind == EventKind::Delete);
    let noun = if is_ban { "bans" } else { "listener accounts" };
    let action = format!("{} {noun} {}", events.len(), if is_deletion { "deleted" } else { "written" });
    Change { action, target: names.join(", "), ..Change::default() }
}

/// Describes a change of join tokens or TLS. A join is logged as the creation of a member instead.
fn trust_change(command: &TrustCommand) -> Option<Change> {
    let (action, target, new) = match command {
        TrustCommand::TokenCreate { id, learner, .. } => {
            ("join token made", format!("{id:016x}"), if *learner { "for a learner" } else { "for a voter" })
        }
        TrustCommand::TokenRevoke { id, .. } => ("join token revoked", format!("{id:016x}"), ""),
        TrustCommand::BeginTls { .. } => ("change to TLS begun", String::new(), ""),
        TrustCommand::Join(_) | TrustCommand::EndTls { .. } => return None,
    };
    Some(Change { action: action.into(), target, old: String::new(), new: new.into() })
}

fn reassignment_change(request: &Reassignment) -> Change {
    let (data, id) = (if request.dj.is_some() { "shows" } else { "recordings" }, request.id.to_string());
    let target = request.dj.iter().fold(request.mount.to_string(), |mount, dj| format!("{mount} {dj}"));
    let (old, new) = if request.undo { (id, String::new()) } else { (String::new(), id) };
    Change { action: format!("{data} reassigned"), target, old, new }
}

fn alarm_change(alarm: Alarm, active: bool) -> Change {
    let action = if active { "alarm raised" } else { "alarm disarmed" };
    let target = format!("{:?} of {:x}", alarm.kind, alarm.member);
    Change { action: action.into(), target, ..Change::default() }
}

/// Describes a change of an internal key. Clients' keys are not audited.
fn key_change(level: Level, event: &Event) -> Change {
    let key = &event.kv.key;
    let plain = || String::from_utf8_lossy(key).into_owned();
    if let Some(name) = dns::name_in(key).filter(|_| level >= Level::SIXTH) {
        let new = (event.kind == EventKind::Put).then_some(&event.kv.value[..]);
        let (old, new) = dns::audit_texts(event.prev_kv.as_ref().map(|kv| &kv.value[..]), new);
        return Change { action: format!("DNS records {}", verb(event)), target: name.to_owned(), old, new };
    }
    // An entry holds password hashes in places that `difference` does not know.
    if let Some(change) = bin::removal(std::slice::from_ref(event)).filter(|_| level >= Level::NINTH) {
        return change;
    }
    if let Some(change) = logins::change(event).filter(|_| level >= Level::SEVENTH) {
        return change;
    }
    let (noun, target) = match schema::kind(key) {
        Ok(KeyKind::Mount(name)) => ("mount", name.to_string()),
        Ok(KeyKind::Origin(name)) => ("source lease", name.to_string()),
        Ok(KeyKind::Member) => ("member", plain()),
        Ok(KeyKind::Job(_)) => ("job", plain()),
        // Below level 4, log this setting as a plain key. Older versions do not know the setting, and all versions must
        // write the same audit entry (invariant 6).
        Ok(KeyKind::Setting(Some(Setting::SourcesNeedMajority))) if level < Level::FOURTH => ("key", plain()),
        Ok(KeyKind::Setting(Some(setting))) if level < setting.level() => ("key", plain()),
        Ok(KeyKind::Setting(None)) if level >= Level::FIFTH => match ListeningKey::of(key) {
            Some(ListeningKey::Account(mount, name)) => ("listener account", format!("{mount} {name}")),
            Some(ListeningKey::Ban(target)) => ("ban", target.to_string()),
            // Do not pass the link secret to `difference`. If the secret happened to be a JSON object, the audit entry
            // would show it.
            Some(ListeningKey::LinkKey) => {
                return Change { action: format!("link secret {}", verb(event)), ..Change::default() };
            }
            None => match Address::from_key(key).filter(|_| level >= Level::NINTH) {
                Some(address) => ("alias", address.to_string()),
                None => ("key", plain()),
            },
        },
        Ok(KeyKind::Setting(Some(setting))) if setting.is_secret() => {
            return Change { action: "setting changed".into(), target: setting.to_string(), ..Change::default() };
        }
        Ok(KeyKind::Setting(Some(setting))) => {
            let text = |kv: &KeyValue| {
                let value = String::from_utf8_lossy(&kv.value);
                if level >= Level::THIRD { redact::urls_in(&value) } else { value.into_owned() }
            };
            let old = event.prev_kv.as_ref().map(text).unwrap_or_default();
            let new = if event.kind == EventKind::Put { text(&event.kv) } else { String::new() };
            return Change { action: "setting changed".into(), target: setting.to_string(), old, new };
        }
        _ => ("key", plain()),
    };
    let old = event.prev_kv.as_ref().map(|kv| &kv.value[..]);
    let new = (event.kind == EventKind::Put).then_some(&event.kv.value[..]);
    let (old, new) = difference(level, old, new);
    Change { action: format!("{noun} {}", verb(event)), target, old, new }
}

fn verb(event: &Event) -> &'static str {
    match (event.kind, &event.prev_kv) {
        (EventKind::Delete, _) => "deleted",
        (EventKind::Put, None) => "created",
        (EventKind::Put, Some(_)) => "changed",
    }
}

fn range(key: &[u8], end: &[u8]) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match end {
        [] => text(key),
        [0] => format!("[{}, open)", text(key)),
        end => format!("[{}, {})", text(key), text(end)),
    }
}

fn kind(kind: PermissionKind) -> &'static str {
    match kind {
        PermissionKind::Read => "read",
        PermissionKind::Write => "write",
        PermissionKind::ReadWrite => "readwrite",
    }
}

fn auth_changes(auth: &Auth, command: &AuthCommand) -> Vec<Change> {
    match command {
        AuthCommand::All(commands) => commands.iter().filter_map(|command| auth_change(auth, command)).collect(),
        command => auth_change(auth, command).into_iter().collect(),
    }
}

/// Describes the change that a command will make to users or roles. Returns `None` for no-ops and for token commands.
fn auth_change(auth: &Auth, command: &AuthCommand) -> Option<Change> {
    let state = auth.state();
    let roles = |user: &str| state.users.get(user).map(|user| Vec::from_iter(user.roles.clone()).join(", "));
    let change = |action: &str, target: &str, old: String, new: String| {
        Some(Change { action: action.into(), target: target.into(), old, new })
    };
    let none = String::new;
    match command {
        AuthCommand::Enable if state.enabled => None,
        AuthCommand::Disable if !state.enabled => None,
        AuthCommand::Enable => change("auth enabled", "", none(), none()),
        AuthCommand::Disable => change("auth disabled", "", none(), none()),
        AuthCommand::UserAdd { name, .. } => change("user added", name, none(), none()),
        AuthCommand::UserDelete { name } => change("user deleted", name, roles(name).unwrap_or_default(), none()),
        AuthCommand::UserPassword { name, .. } => change("user's password changed", name, none(), none()),
        AuthCommand::UserGrant { user, role } if state.users.get(user).is_some_and(|u| u.roles.contains(role)) => None,
        AuthCommand::UserGrant { user, role } => change("role given to user", user, none(), role.clone()),
        AuthCommand::UserRevoke { user, role } => change("role taken from user", user, role.clone(), none()),
        AuthCommand::RoleAdd { role } => change("role added", role, none(), none()),
        AuthCommand::RoleDelete { role } => change("role deleted", role, none(), none()),
        AuthCommand::RoleGrant { role, permission: Permission { kind: new, key, range_end } } => {
            let before = state.roles.get(role).and_then(|role| role.get(&(key.clone(), range_end.clone())));
            let shown = |as_kind| format!("{} {}", kind(as_kind), range(key, range_end));
            change("permission given to role", role, before.map_or_else(none, |old| shown(*old)), shown(*new))
        }
        AuthCommand::RoleRevoke { role, key, range_end } => {
            change("permission taken from role", role, range(key, range_end), none())
        }
        AuthCommand::KeepGrants { user } => change("user's tokens and links kept", user, none(), none()),
        AuthCommand::Authenticate { .. }
        | AuthCommand::TokensUsed { .. }
        | AuthCommand::TokensExpired { .. }
        | AuthCommand::All(_) => None,
    }
}
