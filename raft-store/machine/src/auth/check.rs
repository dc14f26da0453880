//! Permission checks (etcd's `auth/store.go` and `apply_auth.go`). They run in `apply`, so a write cannot use a
//! permission that was revoked earlier in the log.

use std::borrow::Cow;

use super::{AuthRefusal, CallerIdentity, Credentials, User};
use crate::{
    Command, DeleteRequest, LeaseId, Machine, Op, PutRequest, Refusal, Rules, TxnRequest,
    login::{LoginCommand, SecretHash, Subject},
    ranges::{cover, cover_keys},
    span::Span,
};

/// An operation that needs authorization but is not a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access<'a> {
    /// An operation that any authenticated user may perform.
    Authenticated,
    /// An operation that requires the role `root`.
    Root,
    /// Read `[key, range_end)`; see [`crate::DeleteRequest::range_end`].
    Read(&'a [u8], &'a [u8]),
    /// Write `[key, range_end)`.
    Write(&'a [u8], &'a [u8]),
    /// List the keys attached to a lease.
    LeaseKeys(LeaseId),
    /// Renew or revoke a lease, or attach a key to it.
    LeaseChange(LeaseId),
    /// List all leases.
    AllLeases,
    /// Read a user's roles, or choose their password. Allowed for that user and for root.
    User(&'a str),
    /// Read a role's permissions. Allowed for users with that role and for root.
    Role(&'a str),
    /// Run a transaction. Both branches and all nested transactions are checked.
    Txn(&'a TxnRequest),
}

fn denied(refusal: AuthRefusal) -> Refusal {
    Refusal::Auth(refusal)
}

impl Machine {
    /// Whether the caller's permissions are checked at all.
    fn is_checked(&self, who: &CallerIdentity) -> bool {
        match who {
            CallerIdentity::Login { .. } => true,
            CallerIdentity::User { .. } => self.accepts_logins(),
            _ => self.auth.state.enabled,
        }
    }

    /// Returns the user whose permissions apply, or `None` if the caller may do everything.
    fn restricted_user(&self, who: &CallerIdentity) -> Result<Option<Cow<'_, User>>, Refusal> {
        let name = match who {
            CallerIdentity::Login { hash, .. } => return self.restricted_login(hash),
            _ if !self.is_checked(who) => return Ok(None),
            CallerIdentity::Trusted { .. } | CallerIdentity::Panel { .. } => return Ok(None),
            CallerIdentity::Nobody => return Err(denied(AuthRefusal::UserEmpty)),
            CallerIdentity::User { auth_revision, .. } if *auth_revision < self.auth.state.revision => {
                return Err(denied(AuthRefusal::OldRevision));
            }
            CallerIdentity::User { name, .. } => name,
        };
        let user = self.auth_user(name).ok_or(denied(AuthRefusal::Denied))?;
        Ok(Some(Cow::Borrowed(user)).filter(|user| !user.is_root()))
    }

    /// The caller's roles, or `None` if the caller may do everything.
    ///
    /// # Errors
    /// [`AuthRefusal`], if the caller is not logged in.
    pub fn roles_of(&self, who: &CallerIdentity) -> Result<Option<Vec<String>>, Refusal> {
        Ok(self.restricted_user(who)?.map(|user| user.roles.iter().cloned().collect()))
    }

    /// Like [`Machine::restricted_user`], for a session or an API token. A token acts as a user with one role.
    fn restricted_login(&self, hash: &SecretHash) -> Result<Option<Cow<'_, User>>, Refusal> {
        let logins = &self.catalog.logins;
        let user = match logins.sessions.get(hash).map(|session| &session.subject) {
            Some(Subject::OwnerLink(_)) => return Ok(None),
            Some(Subject::Dj { .. }) => return Err(denied(AuthRefusal::Denied)),
            Some(Subject::User(name) | Subject::UserLink(name)) => {
                Cow::Borrowed(self.auth_user(name).ok_or(denied(AuthRefusal::InvalidToken))?)
            }
            None => {
                let token = logins.tokens.get(hash).ok_or(denied(AuthRefusal::InvalidToken))?;
                Cow::Owned(User { password_hash: None, roles: [token.role.clone()].into() })
            }
        };
        Ok(Some(user).filter(|user| !user.is_root()))
    }

    fn check_range(&self, who: &CallerIdentity, key: &[u8], end: &[u8], write: bool) -> Result<(), Refusal> {
        let Some(user) = self.restricted_user(who)? else { return Ok(()) };
        if self.roles_cover(&user, key, end, write) { Ok(()) } else { Err(denied(AuthRefusal::Denied)) }
    }

    fn roles_cover(&self, user: &User, key: &[u8], end: &[u8], write: bool) -> bool {
        let allowed = self.auth.allowed(user, write, self.protection());
        self.protection().spans(Span { start: key, end }).all(|span| cover(&allowed, span.start, span.end))
    }

    /// Whether a user's roles let them write a key, whether or not auth is enabled.
    pub(crate) fn may_write(&self, user: &User, key: &[u8]) -> bool {
        user.is_root() || self.roles_cover(user, key, b"", true)
    }

    /// The users who may write a mount that does not exist yet, because they operate some prefix of its path.
    #[must_use]
    pub fn operators_by_prefix(&self, mount: &crate::MountName) -> Vec<String> {
        // No mount has a control character in its path, so only a prefix covers these keys.
        let (key, any_mount) = ([&mount.key()[..], b"\x01"].concat(), format!("{}/\x01", crate::MOUNTS_PREFIX));
        let users = self
            .auth_users()
            .filter(|(_, user)| self.may_write(user, &key) && !self.may_write(user, any_mount.as_bytes()));
        users.map(|(name, _)| name.clone()).collect()
    }

    fn check_root(&self, who: &CallerIdentity) -> Result<(), Refusal> {
        let is_root = match who {
            CallerIdentity::Login { hash, .. } => self.restricted_login(hash)?.is_none(),
            _ if !self.is_checked(who) => true,
            CallerIdentity::Trusted { .. } | CallerIdentity::Panel { .. } => true,
            CallerIdentity::Nobody => return Err(denied(AuthRefusal::UserEmpty)),
            CallerIdentity::User { name, .. } => {
                self.auth_user(name).ok_or(denied(AuthRefusal::UserNotFound))?.is_root()
            }
        };
        if is_root { Ok(()) } else { Err(denied(AuthRefusal::Denied)) }
    }

    fn check_authenticated(&self, who: &CallerIdentity) -> Result<(), Refusal> {
        match who {
            CallerIdentity::Login { hash, .. } => self.restricted_login(hash).map(drop),
            _ if !self.is_checked(who) => Ok(()),
            CallerIdentity::Trusted { .. } | CallerIdentity::Panel { .. } => Ok(()),
            CallerIdentity::Nobody => Err(denied(AuthRefusal::UserEmpty)),
            // Deny a name that belongs to no user. Such a name can come from a client certificate.
            CallerIdentity::User { name, .. } if self.auth_user(name).is_none() => Err(denied(AuthRefusal::Denied)),
            CallerIdentity::User { .. } => Ok(()),
        }
    }

    /// Resolves credentials to an identity at the current auth revision.
    ///
    /// # Errors
    /// `InvalidToken`, if an auth token is unknown, or if a session or an API token has ended.
    pub fn identify(&self, credentials: &Credentials) -> Result<CallerIdentity, Refusal> {
        let state = &self.auth.state;
        let user = |name: &String| CallerIdentity::User { name: name.clone(), auth_revision: state.revision };
        match credentials {
            Credentials::None => Ok(CallerIdentity::Nobody),
            Credentials::Trusted(name) => Ok(CallerIdentity::Trusted { name: name.clone() }),
            Credentials::Panel(mount) => {
                Ok(CallerIdentity::Panel { mount: mount.clone(), name: format!("panel of {mount}") })
            }
            // As in etcd, any trusted certificate has all rights while auth is disabled.
            Credentials::CommonName(name) if !state.enabled => Ok(CallerIdentity::Trusted { name: name.clone() }),
            Credentials::Password(_) | Credentials::RequiredToken(_) if !self.accepts_logins() => {
                Err(denied(AuthRefusal::InvalidToken))
            }
            Credentials::CommonName(name) | Credentials::Password(name) => Ok(user(name)),
            Credentials::Login(hash) => {
                let name = self.catalog.logins.audit_name(hash).ok_or(denied(AuthRefusal::InvalidToken))?;
                Ok(CallerIdentity::Login { hash: hash.clone(), name })
            }
            Credentials::Token(_) if !state.enabled => Ok(CallerIdentity::Nobody),
            Credentials::Token(hash) | Credentials::RequiredToken(hash) => {
                let token = state.tokens.get(hash).ok_or(denied(AuthRefusal::InvalidToken))?;
                Ok(user(&token.user))
            }
        }
    }

    /// Checks that the caller may perform an operation.
    ///
    /// # Errors
    /// [`AuthRefusal`].
    pub fn permit(&self, who: &CallerIdentity, access: Access<'_>) -> Result<(), Refusal> {
        match access {
            Access::Authenticated => self.check_authenticated(who),
            Access::Root => self.check_root(who),
            Access::Read(key, end) => self.check_range(who, key, end, false),
            Access::Write(key, end) => self.check_range(who, key, end, true),
            Access::LeaseKeys(id) => {
                self.check_authenticated(who)?;
                self.permit_keys(who, id, false)
            }
            Access::LeaseChange(id) => {
                self.check_authenticated(who)?;
                self.permit_keys(who, id, true)
            }
            Access::AllLeases => {
                self.check_authenticated(who)?;
                self.leases.keys().try_for_each(|id| self.permit_keys(who, *id, false))
            }
            Access::User(user) => match (self.check_root(who), who) {
                (Err(_), CallerIdentity::User { name, .. }) if name == user => Ok(()),
                (root, _) => root,
            },
            Access::Role(role) => match (self.check_root(who), who) {
                (Err(_), CallerIdentity::User { name, .. })
                    if self.auth_user(name).is_some_and(|user| user.roles.contains(role)) =>
                {
                    Ok(())
                }
                (root, _) => root,
            },
            Access::Txn(txn) => self.permit_txn(who, txn),
        }
    }

    /// Checks that the caller may run a command.
    ///
    /// # Errors
    /// [`AuthRefusal`].
    pub fn permit_command(&self, who: &CallerIdentity, command: &Command) -> Result<(), Refusal> {
        if !self.is_checked(who) {
            return Ok(());
        }
        match command {
            Command::Put(put) => self.permit_put(who, put),
            Command::Delete(delete) => self.permit_delete(who, delete),
            Command::Txn(txn) => self.permit_txn(who, txn),
            Command::LeaseGrant { .. } => self.check_authenticated(who),
            Command::LeaseRevoke { id } => self.permit(who, Access::LeaseChange(*id)),
            // Changing a mount's listener accounts needs write access to the mount.
            Command::List(write) => match write.mount() {
                Some(mount) => self.check_range(who, &mount.key(), b"", true),
                None => self.check_root(who),
            },
            Command::Library(write) => {
                self.permit_library(who, write.mount())?;
                self.permit_downloads(who, write)
            }
            Command::Bin(write) => {
                self.permit_library(who, write.library.mount())?;
                self.permit_downloads(who, &write.library)?;
                write.mount.iter().try_for_each(|mount| self.permit_put(who, &mount.put))
            }
            Command::Login(LoginCommand::ChoosePassword { user, .. }) => self.permit(who, Access::User(user)),
            Command::Login(LoginCommand::InviteDj { invitation, .. }) => {
                self.check_range(who, &invitation.mount.key(), b"", true)
            }
            Command::Login(LoginCommand::StartLinks { mount, .. }) => self.check_range(who, &mount.key(), b"", true),
            // All other commands, including future ones, require root.
            _ => self.check_root(who),
        }
    }

    /// Checks that the caller may perform a put. The caller may attach the key only to a lease that they could revoke,
    /// so that the key does not depend on another user's lease.
    fn permit_put(&self, who: &CallerIdentity, put: &PutRequest) -> Result<(), Refusal> {
        self.check_range(who, &put.key, b"", true)?;
        self.permit_keys(who, put.lease, true)?;
        if put.prev_kv { self.check_range(who, &put.key, b"", false) } else { Ok(()) }
    }

    fn permit_delete(&self, who: &CallerIdentity, delete: &DeleteRequest) -> Result<(), Refusal> {
        self.check_range(who, &delete.key, &delete.range_end, true)?;
        if delete.prev_kv { self.check_range(who, &delete.key, &delete.range_end, false) } else { Ok(()) }
    }

    /// Checks the caller's permissions for both branches of a transaction, including nested transactions.
    fn permit_txn(&self, who: &CallerIdentity, txn: &TxnRequest) -> Result<(), Refusal> {
        if !self.is_checked(who) {
            return Ok(());
        }
        for compare in &txn.compare {
            self.check_range(who, &compare.key, &compare.range_end, false)?;
        }
        txn.success.iter().chain(&txn.failure).try_for_each(|op| match op {
            Op::Range(range) => self.check_range(who, &range.key, &range.range_end, false),
            Op::Put(put) => self.permit_put(who, put),
            Op::Delete(delete) => self.permit_delete(who, delete),
            Op::Txn(inner) => self.permit_txn(who, inner),
        })
    }

    /// Checks access to all keys of a lease. A lease that does not exist has no keys.
    fn permit_keys(&self, who: &CallerIdentity, id: LeaseId, write: bool) -> Result<(), Refusal> {
        // When replaying the first release's entries, let root pass without checking the auth revision, as that release
        // did.
        if self.rules == Rules::FirstRelease && self.check_root(who).is_ok() {
            return Ok(());
        }
        let Some(lease) = self.leases.get(&id).filter(|lease| !lease.keys.is_empty()) else { return Ok(()) };
        match self.restricted_user(who)? {
            Some(user) if !cover_keys(&self.auth.allowed(&user, write, self.protection()), &lease.keys) => {
                Err(denied(AuthRefusal::Denied))
            }
            _ => Ok(()),
        }
    }
}
