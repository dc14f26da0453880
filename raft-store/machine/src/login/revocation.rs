//! Ends the sessions of a user or a DJ in the log entry that deletes them or changes their password. The sessions
//! therefore stay ended if the same name or password is added again.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::Deserialize;

use super::{RecordKind, Subject};
use crate::{
    AuthCommand, Machine,
    schema::{self, KeyKind},
};

/// The part of a mount that `apply` reads here. It is separate from [`crate::Mount`], which later versions may extend.
#[derive(Default, Deserialize)]
struct MountDjs {
    #[serde(default)]
    djs: BTreeMap<String, DjPassword>,
}

#[derive(Deserialize)]
struct DjPassword {
    password_hash: String,
}

/// The password hash of each DJ in a mount's stored value. An unreadable value has no DJs.
pub(super) fn dj_password_hashes(mount: &[u8]) -> BTreeMap<String, String> {
    let MountDjs { djs } = serde_json::from_slice(mount).unwrap_or_default();
    djs.into_iter().map(|(name, dj)| (name, dj.password_hash)).collect()
}

impl Machine {
    /// Ends the sessions, links and invitation of each user whom an applied command deleted or gave a new password.
    pub(crate) fn end_user_sessions(&mut self, command: &AuthCommand) {
        match command {
            AuthCommand::All(commands) => commands.iter().for_each(|command| self.end_user_sessions(command)),
            AuthCommand::UserDelete { name } | AuthCommand::UserPassword { name, .. } => {
                self.end_sessions(|subject| subject.user() == Some(name.as_str()));
                self.end_invitation(name);
            }
            _ => {}
        }
    }

    /// If `key` is a mount's key, ends the sessions and invitations of the DJs who lose their password when the key
    /// gets `value`. Call this before the key is written. `None` stands for the deletion of the key.
    pub(crate) fn end_dj_sessions(&mut self, key: &[u8], value: Option<&Bytes>) {
        if self.catalog.logins.sessions.is_empty() && self.catalog.logins.dj_invitations.is_empty() {
            return;
        }
        let (Ok(KeyKind::Mount(changed)), Some(stored)) = (schema::kind(key), self.store.get(key)) else { return };
        let kept = value.map(|value| dj_password_hashes(value)).unwrap_or_default();
        let mut lost = dj_password_hashes(stored.value);
        lost.retain(|name, hash| kept.get(name) != Some(&*hash));
        if !lost.is_empty() {
            let is_ended = |subject: &Subject| match subject {
                Subject::Dj { mount, name } => *mount == changed && lost.contains_key(name),
                _ => false,
            };
            self.end_sessions(is_ended);
            self.end_dj_invitations(is_ended);
        }
    }

    fn end_sessions(&mut self, is_ended: impl Fn(&Subject) -> bool) {
        let logins = &self.catalog.logins;
        for (hash, _) in logins.sessions.iter().filter(|(_, session)| is_ended(&session.subject)) {
            self.store.delete(&RecordKind::Session.key(hash));
        }
        for (hash, _) in logins.links.iter().filter(|(_, link)| is_ended(&link.subject)) {
            self.store.delete(&RecordKind::Link.key(hash));
        }
    }
}
