//! Records who made each grant, and ends the one-time grants of a maker who has lost the right to make them.
//!
//! This is part of `apply` from [`Level::NINTH`] on.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{LoginCommand, Proof, RecordKind, SecretHash, revocation::dj_password_hashes};
use crate::{
    AuthCommand, CallerIdentity, Command, Level, Machine, MountName, TokenId, TokenState, TrustCommand, UniqueId, User,
    listening::ListeningKey,
    schema::{self, KeyKind},
    values,
};

/// Something that gives access.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grant {
    /// An invitation.
    Invitation(SecretHash),
    /// A login link.
    Link(SecretHash),
    /// A join token.
    JoinToken(TokenId),
    /// An API token.
    ApiToken(SecretHash),
    /// A user whom the maker has added or invited, or whose password they have set.
    User(String),
    /// A mount's current source password.
    SourcePassword(MountName),
    /// The current password of a mount's DJ.
    Dj(MountName, String),
    /// The listener accounts that the named maker has added to a mount. An import would otherwise need a record for
    /// each account.
    Listeners(MountName, String),
    /// A user's signed links to a mount. They carry this id, and work only while this record exists.
    Links(MountName, UniqueId),
}

impl Grant {
    fn is_one_time(&self) -> bool {
        matches!(self, Self::Invitation(_) | Self::Link(_) | Self::JoinToken(_))
    }

    fn id(&self) -> SecretHash {
        SecretHash::of(&String::from_utf8_lossy(&values::json(self)))
    }
}

/// The person who made a grant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Maker {
    /// The name in the audit log.
    pub name: String,
    /// The user who acted, or who made the API token that did. `None` for the admin socket, and for a caller who
    /// needed no login.
    pub user: Option<String>,
    /// The API token that acted.
    pub token: Option<SecretHash>,
}

/// A grant with its maker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantRecord {
    /// The grant.
    pub grant: Grant,
    /// Who made it.
    pub maker: Maker,
}

impl super::Logins {
    /// Who made a grant. That is unknown for the grants from before [`Level::NINTH`]. A lasting grant has a record only
    /// if a user or an API token made it.
    #[must_use]
    pub fn maker(&self, grant: &Grant) -> Option<&Maker> {
        self.grants.get(&grant.id()).map(|record| &record.maker)
    }
}

/// The part of a mount that `apply` reads here. It is separate from [`crate::Mount`], which later versions may extend.
#[derive(Default, Deserialize)]
struct SourcePassword {
    #[serde(default)]
    password_hash: String,
}

/// The password hashes in a mount's stored value.
fn passwords(name: &MountName, mount: Option<&[u8]>) -> BTreeMap<Grant, String> {
    let Some(mount) = mount else { return BTreeMap::new() };
    let SourcePassword { password_hash } = serde_json::from_slice(mount).unwrap_or_default();
    let djs = dj_password_hashes(mount).into_iter().map(|(dj, hash)| (Grant::Dj(name.clone(), dj), hash));
    djs.chain([(Grant::SourcePassword(name.clone()), password_hash)]).collect()
}

impl Machine {
    /// Identifies the maker of what a command grants. Call it before the command runs, which may end the caller's
    /// session.
    pub(crate) fn maker_of(&self, command: &Command) -> Option<Maker> {
        let Command::As(attributed) = command else { return None };
        Some(self.as_maker(&attributed.caller.who))
    }

    #[must_use]
    pub fn as_maker(&self, who: &CallerIdentity) -> Maker {
        let logins = &self.catalog.logins;
        let (user, token) = match who {
            CallerIdentity::User { name, .. } if self.accepts_logins() => (Some(name.clone()), None),
            CallerIdentity::Login { hash, .. } => match logins.sessions.get(hash) {
                Some(session) => (session.subject.user().map(str::to_owned), None),
                None => {
                    (logins.maker(&Grant::ApiToken(hash.clone())).and_then(|it| it.user.clone()), Some(hash.clone()))
                }
            },
            _ => (None, None),
        };
        Maker { name: who.name().to_owned(), user, token }
    }

    /// Updates the records after a command has succeeded, before its changes are committed.
    pub(crate) fn update_grants(&mut self, command: &Command, maker: Option<&Maker>) {
        if self.level < Level::NINTH {
            return;
        }
        // The users who were deleted, or have a new password. Somebody else may have used the old one.
        let mut locked_out = Vec::new();
        let is_own = |user: &String| maker.is_some_and(|it| it.token.is_none() && it.user.as_ref() == Some(user));
        let mut may_have_lost_owner = false;
        match command.inner() {
            Command::Login(LoginCommand::Invite { hash, .. } | LoginCommand::InviteDj { hash, .. }) => {
                self.record(Grant::Invitation(hash.clone()), maker);
            }
            Command::Login(LoginCommand::CreateLink { hash, .. }) => self.record(Grant::Link(hash.clone()), maker),
            Command::Login(LoginCommand::CreateToken { hash, .. }) => self.record(Grant::ApiToken(hash.clone()), maker),
            Command::Trust(TrustCommand::TokenCreate { id, .. }) => self.record(Grant::JoinToken(*id), maker),
            Command::Login(LoginCommand::ChoosePassword { user, proof, .. }) => {
                // Whoever made the invitation may have used it themselves.
                if let Proof::Link(invitation) = proof {
                    let inviter = self.catalog.logins.maker(&Grant::Invitation(invitation.clone())).cloned();
                    self.record(Grant::User(user.clone()), inviter.as_ref());
                }
                locked_out.push(user);
            }
            Command::Login(LoginCommand::StartLinks { mount, id }) => {
                let user = maker.and_then(|maker| maker.user.as_deref());
                if user.is_some_and(|user| self.catalog.logins.link_id(mount, user).is_none()) {
                    self.record(Grant::Links(mount.clone(), *id), maker);
                }
            }
            Command::Login(_) => {}
            Command::Auth(change) => {
                for part in change.parts() {
                    match part {
                        AuthCommand::UserAdd { name, .. } => self.record(Grant::User(name.clone()), maker),
                        AuthCommand::UserPassword { name, .. } => {
                            if !is_own(name) {
                                self.record(Grant::User(name.clone()), maker);
                            }
                            locked_out.push(name);
                        }
                        AuthCommand::UserDelete { name } => {
                            locked_out.push(name);
                            may_have_lost_owner = true;
                        }
                        AuthCommand::UserRevoke { .. } | AuthCommand::RoleDelete { .. } => may_have_lost_owner = true,
                        _ => {}
                    }
                }
            }
            _ => return self.record_mount_passwords(maker),
        }
        let at_ms = if let Command::As(attributed) = command { attributed.caller.at_ms } else { 0 };
        self.end_lasting_grants(command.inner(), maker);
        self.end_one_time_grants(&locked_out, may_have_lost_owner, at_ms);
        self.forget_ended_grants();
    }

    fn record(&mut self, grant: Grant, maker: Option<&Maker>) {
        let key = RecordKind::Grant.key(&grant.id());
        match maker.filter(|it| grant.is_one_time() || it.user.is_some() || it.token.is_some()).cloned() {
            Some(maker) => self.store.put(&key, values::json(&GrantRecord { grant, maker }), 0),
            None => self.store.delete(&key),
        }
    }

    /// Records the new passwords and listener accounts among the pending changes.
    fn record_mount_passwords(&mut self, maker: Option<&Maker>) {
        let (mut is_new_by_grant, mut has_deleted_mount) = (BTreeMap::new(), false);
        for key in self.store.pending().iter().filter(|key| key.starts_with(schema::ROOT.as_bytes())) {
            let now = self.store.get(key).map(|pair| &pair.value[..]);
            if let Ok(KeyKind::Mount(name)) = schema::kind(key) {
                let old = passwords(&name, self.store.committed(key).map(|pair| &pair.value[..]));
                let new = passwords(&name, now);
                is_new_by_grant.extend(old.keys().filter(|it| !new.contains_key(it)).map(|it| (it.clone(), false)));
                let changed = new.into_iter().filter(|(grant, hash)| old.get(grant) != Some(hash));
                is_new_by_grant.extend(changed.map(|(grant, _)| (grant, true)));
                has_deleted_mount |= now.is_none();
            } else if let (Some(ListeningKey::Account(mount, _)), Some(maker), Some(_)) =
                (ListeningKey::of(key), maker, now)
            {
                is_new_by_grant.insert(Grant::Listeners(mount, maker.name.clone()), true);
            }
        }
        for (grant, is_new) in is_new_by_grant {
            // Whoever made a DJ's invitation may have used it themselves.
            let inviter = maker.and_then(|maker| self.inviter_of(&grant, maker));
            self.record(grant, inviter.as_ref().or(maker).filter(|_| is_new));
        }
        if has_deleted_mount {
            self.forget_ended_grants();
        }
    }

    /// The maker of a DJ's open invitation, if that DJ is the one who sets the password.
    fn inviter_of(&self, grant: &Grant, maker: &Maker) -> Option<Maker> {
        let (Grant::Dj(mount, name), logins) = (grant, &self.catalog.logins) else { return None };
        let (hash, invitation) = logins.dj_invitations.iter().find(|(_, it)| it.mount == *mount && it.name == *name)?;
        let is_own_choice = maker.name == invitation.subject().audit_name();
        logins.maker(&Grant::Invitation(hash.clone())).filter(|_| is_own_choice).cloned()
    }

    /// A grant without a record may be that of any owner, so it ends whenever one may have gone.
    fn end_one_time_grants(&mut self, locked_out: &[&String], may_have_lost_owner: bool, at_ms: u64) {
        let logins = &self.catalog.logins;
        let has_lost = |grant: &Grant, has_right: &dyn Fn(&User) -> bool| match logins.maker(grant) {
            None => may_have_lost_owner,
            Some(Maker { user: Some(user), .. }) if locked_out.contains(&user) => true,
            Some(Maker { token: Some(token), .. }) => !self.has_record(RecordKind::Token, token),
            Some(Maker { user: Some(user), .. }) => !self.auth_user(user).is_some_and(has_right),
            Some(_) => false,
        };
        let has_ended = |grant: &Grant| has_lost(grant, &User::is_root);
        let of_djs = logins.dj_invitations.iter().filter(|(hash, invitation)| {
            has_lost(&Grant::Invitation((*hash).clone()), &|user| self.may_write(user, &invitation.mount.key()))
        });
        let invitations = logins.invitations.keys().filter(|hash| has_ended(&Grant::Invitation((*hash).clone())));
        // A link without a record names its user itself.
        let links = logins.links.keys().filter(|hash| {
            let grant = Grant::Link((*hash).clone());
            logins.maker(&grant).is_some() && has_ended(&grant)
        });
        let keys = invitations.map(|it| RecordKind::Invitation.key(it)).chain(links.map(|it| RecordKind::Link.key(it)));
        let keys = Vec::from_iter(keys.chain(of_djs.map(|(hash, _)| RecordKind::DjInvitation.key(hash))));
        let open =
            self.trust.tokens.iter().filter(|(_, token)| token.state == TokenState::Open && at_ms < token.ends_ms);
        let join_tokens = Vec::from_iter(open.map(|(id, _)| *id).filter(|id| has_ended(&Grant::JoinToken(*id))));
        for key in keys {
            self.store.delete(&key);
        }
        for id in join_tokens {
            if let Some(token) = std::sync::Arc::make_mut(&mut self.trust).tokens.get_mut(&id) {
                token.state = TokenState::Revoked { at_ms: at_ms.max(token.made_ms) };
            }
        }
    }

    fn has_record(&self, kind: RecordKind, hash: &SecretHash) -> bool {
        self.store.get(&kind.key(hash)).is_some()
    }

    fn forget_ended_grants(&mut self) {
        let exists = |grant: &Grant| match grant {
            Grant::Invitation(hash) => {
                self.has_record(RecordKind::Invitation, hash) || self.has_record(RecordKind::DjInvitation, hash)
            }
            Grant::Link(hash) => self.has_record(RecordKind::Link, hash),
            Grant::ApiToken(hash) => self.has_record(RecordKind::Token, hash),
            Grant::JoinToken(id) => self.trust.tokens.contains_key(id),
            Grant::User(name) => self.auth_user(name).is_some(),
            Grant::Listeners(mount, _) => self.store.get(&mount.key()).is_some(),
            // The change of the mount deletes these.
            Grant::SourcePassword(_) | Grant::Dj(..) => true,
            // These return with a mount that is restored.
            Grant::Links(..) => true,
        };
        let ended = self.catalog.logins.grants.iter().filter(|(_, record)| !exists(&record.grant));
        for key in Vec::from_iter(ended.map(|(id, _)| RecordKind::Grant.key(id))) {
            self.store.delete(&key);
        }
    }
}
