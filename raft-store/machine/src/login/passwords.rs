//! Invitations, and passwords that users choose themselves.

use super::{DjInvitation, Invitation, Proof, RecordKind, SecretHash, Subject};
use crate::{AuthCommand, AuthRefusal, LogIndex, Machine, values};

impl Machine {
    pub(super) fn invite(&mut self, hash: &SecretHash, invitation: &Invitation) -> Result<(), AuthRefusal> {
        // A user who logs in by certificate cannot gain a password.
        self.password_hash_of(&Subject::User(invitation.user.clone())).ok_or(AuthRefusal::UserNotFound)?;
        self.end_invitation(&invitation.user);
        self.store.put(&RecordKind::Invitation.key(hash), values::json(invitation), 0);
        Ok(())
    }

    pub(super) fn invite_dj(&mut self, hash: &SecretHash, invitation: &DjInvitation) -> Result<(), AuthRefusal> {
        let invited = invitation.subject();
        self.password_hash_of(&invited).ok_or(AuthRefusal::UserNotFound)?;
        self.end_dj_invitations(|subject| *subject == invited);
        self.store.put(&RecordKind::DjInvitation.key(hash), values::json(invitation), 0);
        Ok(())
    }

    pub(super) fn end_dj_invitations(&mut self, is_ended: impl Fn(&Subject) -> bool) {
        for (hash, _) in self.catalog.logins.dj_invitations.iter().filter(|(_, it)| is_ended(&it.subject())) {
            self.store.delete(&RecordKind::DjInvitation.key(hash));
        }
    }

    pub(super) fn choose_password(
        &mut self,
        index: LogIndex,
        user: &str,
        password_hash: &str,
        proof: &Proof,
    ) -> Result<(), AuthRefusal> {
        let current = self.password_hash_of(&Subject::User(user.to_owned())).ok_or(AuthRefusal::Failed)?;
        let is_valid = match proof {
            Proof::Password(checked) => SecretHash::of(&current) == *checked,
            Proof::Link(hash) => self.catalog.logins.invitations.get(hash).is_some_and(|it| it.user == user),
        };
        if !is_valid {
            return Err(AuthRefusal::Failed);
        }
        let change = AuthCommand::UserPassword { name: user.to_owned(), password_hash: password_hash.to_owned() };
        self.auth.change(index, &change)?;
        self.end_user_sessions(&change);
        Ok(())
    }

    pub(super) fn end_invitation(&mut self, user: &str) {
        for (hash, _) in self.catalog.logins.invitations.iter().filter(|(_, invitation)| invitation.user == user) {
            self.store.delete(&RecordKind::Invitation.key(hash));
        }
    }
}
