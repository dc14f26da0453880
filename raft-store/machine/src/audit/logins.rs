//! Describes changes of logins for the audit log. These texts are replicated state and must not change.

use super::Change;
use crate::{
    Event, EventKind,
    login::{ApiToken, DjInvitation, Invitation, LoginCommand, RecordKind},
};

/// Whether the audit log records an event. It omits sessions, which would soon evict all other entries, and the
/// removal of links and invitations.
pub(super) fn is_audited(event: &Event) -> bool {
    match RecordKind::parse_key(&event.kv.key) {
        Some((RecordKind::Session | RecordKind::Grant, _)) => false,
        Some((RecordKind::Link | RecordKind::Invitation | RecordKind::DjInvitation, _)) => event.kind == EventKind::Put,
        Some((RecordKind::Token, _)) | None => true,
    }
}

/// Describes a command that changes a user, which causes no event.
pub(super) fn command_change(command: &LoginCommand) -> Option<Change> {
    let LoginCommand::ChoosePassword { user, .. } = command else { return None };
    Some(Change { action: "user's password changed".into(), target: user.clone(), ..Change::default() })
}

/// Describes an audited event of a link, an invitation or an API token. Returns `None` for any other key.
pub(super) fn change(event: &Event) -> Option<Change> {
    let (kind, hash) = RecordKind::parse_key(&event.kv.key)?;
    if kind == RecordKind::Invitation {
        let Invitation { user, .. } = serde_json::from_slice(&event.kv.value).ok()?;
        return Some(Change { action: "user invited".into(), target: user, ..Change::default() });
    }
    if kind == RecordKind::DjInvitation {
        let DjInvitation { mount, name, .. } = serde_json::from_slice(&event.kv.value).ok()?;
        return Some(Change { action: "DJ invited".into(), target: format!("{mount} {name}"), ..Change::default() });
    }
    if kind != RecordKind::Token {
        return Some(Change { action: "console link created".into(), ..Change::default() });
    }
    let record = if event.kind == EventKind::Put { &event.kv } else { event.prev_kv.as_ref()? };
    let token: ApiToken = serde_json::from_slice(&record.value).ok()?;
    let (target, role) = (token.label(&hash), format!("role {}", token.role));
    Some(match event.kind {
        EventKind::Put => Change { action: "API token created".into(), target, old: String::new(), new: role },
        EventKind::Delete => Change { action: "API token revoked".into(), target, old: role, new: String::new() },
    })
}
