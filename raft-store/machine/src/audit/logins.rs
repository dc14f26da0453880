//! Describes changes of links and API tokens for the audit log. These texts are replicated state and must not change.

use super::Change;
use crate::{
    Event, EventKind,
    login::{ApiToken, RecordKind},
};

/// Whether the audit log records an event. It omits sessions, which would soon evict all other entries, and the
/// removal of links.
pub(super) fn is_audited(event: &Event) -> bool {
    match RecordKind::parse_key(&event.kv.key) {
        Some((RecordKind::Session, _)) => false,
        Some((RecordKind::Link, _)) => event.kind == EventKind::Put,
        Some((RecordKind::Token, _)) | None => true,
    }
}

/// Describes an audited event of a link or an API token. Returns `None` for any other key.
pub(super) fn change(event: &Event) -> Option<Change> {
    let (kind, hash) = RecordKind::parse_key(&event.kv.key)?;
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
