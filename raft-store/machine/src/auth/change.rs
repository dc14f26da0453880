//! Applies changes of users, roles and tokens (etcd's `auth/store.go`). A rejected change has no effect.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;

use super::{Auth, AuthCommand, AuthRefusal, AuthToken, Permission, ROOT, Role, RoleRanges, TokenHash, User};
use crate::LogIndex;

/// Maximum number of users, and of roles. etcd has no limit.
const ENTRIES_MAX: usize = 10_000;
/// Maximum roles per user. Every permission check iterates over all of the user's roles.
const USER_ROLES_MAX: usize = 100;
/// Maximum permissions per role. Every change of a role rebuilds its ranges.
const PERMISSIONS_MAX: usize = 10_000;
/// Maximum total size of all permissions, which do not count towards the store's quota.
const PERMISSION_BYTES_MAX: usize = 16 << 20;
/// The overhead counted per permission, besides its keys.
const PERMISSION_BYTES: usize = 128;
/// Maximum length of a user or role name: enough for a mount's path with a prefix.
const NAME_BYTES_MAX: usize = 512;
/// Maximum number of auth tokens. Beyond this limit, the least recently used token is evicted. etcdctl requests a token
/// per command, and tokens last five minutes, so the limit allows 33 commands per second.
const TOKENS_MAX: usize = 10_000;
/// Maximum number of changes in one [`AuthCommand::All`].
const ALL_MAX: usize = 64;

type AuthResult = Result<(), AuthRefusal>;

fn check_name(name: &str, empty: AuthRefusal) -> AuthResult {
    match name.len() {
        0 => Err(empty),
        1..=NAME_BYTES_MAX => Ok(()),
        _ => Err(AuthRefusal::NameTooLong { max: NAME_BYTES_MAX as u64 }),
    }
}

fn check_capacity(what: &str, count: usize, max: usize) -> AuthResult {
    if count < max { Ok(()) } else { Err(AuthRefusal::Full { what: what.into(), max: max as u64 }) }
}

impl Auth {
    /// Applies a change atomically.
    pub(crate) fn change(&mut self, index: LogIndex, command: &AuthCommand) -> AuthResult {
        let AuthCommand::All(commands) = command else { return self.change_one(index, command) };
        if commands.len() > ALL_MAX || commands.iter().any(|command| matches!(command, AuthCommand::All(_))) {
            return Err(AuthRefusal::InvalidManagement);
        }
        let before = self.clone();
        for command in commands {
            if let Err(refusal) = self.change_one(index, command) {
                *self = before;
                return Err(refusal);
            }
        }
        Ok(())
    }

    fn change_one(&mut self, index: LogIndex, command: &AuthCommand) -> AuthResult {
        match command {
            AuthCommand::Enable => self.enable(),
            AuthCommand::Disable => {
                if self.state.enabled {
                    self.state.enabled = false;
                    self.state.tokens.clear();
                    self.state.revision += 1;
                }
                Ok(())
            }
            AuthCommand::UserAdd { name, password_hash } => self.add_user(name, password_hash.as_ref()),
            AuthCommand::UserDelete { name } => self.delete_user(name),
            AuthCommand::UserPassword { name, password_hash } => self.change_password(name, password_hash),
            AuthCommand::UserGrant { user, role } => self.grant_role(user, role),
            AuthCommand::UserRevoke { user, role } => self.revoke_role(user, role),
            AuthCommand::RoleAdd { role } => self.add_role(role),
            AuthCommand::RoleDelete { role } => self.delete_role(role),
            AuthCommand::RoleGrant { role, permission } => self.grant(role, permission),
            AuthCommand::RoleRevoke { role, key, range_end } => self.change_role(role, |permissions| {
                let gone = permissions.remove(&(key.clone(), range_end.clone()));
                gone.map(drop).ok_or(AuthRefusal::PermissionNotGranted)
            }),
            AuthCommand::Authenticate { user, token, checked_revision } => {
                self.authenticate(index, user, token, *checked_revision)
            }
            AuthCommand::TokensUsed { tokens } => {
                for hash in tokens {
                    if let Some(token) = self.state.tokens.get_mut(hash) {
                        token.touched = index;
                    }
                }
                Ok(())
            }
            AuthCommand::TokensExpired { tokens } => {
                for (hash, touched) in tokens {
                    // Keep a token that was used after its expiry was proposed.
                    if self.state.tokens.get(hash).is_some_and(|token| token.touched == *touched) {
                        self.state.tokens.remove(hash);
                    }
                }
                Ok(())
            }
            AuthCommand::KeepGrants { .. } => Ok(()),
            AuthCommand::All(_) => Err(AuthRefusal::InvalidManagement),
        }
    }

    /// Increments the auth revision.
    #[allow(clippy::unnecessary_wraps, reason = "it is the tail call of fallible changes")]
    fn bump_revision(&mut self) -> AuthResult {
        self.state.revision += 1;
        Ok(())
    }

    pub(super) fn change_role(&mut self, name: &str, change: impl FnOnce(&mut Role) -> AuthResult) -> AuthResult {
        let role = Arc::make_mut(&mut self.state.roles).get_mut(name).ok_or(AuthRefusal::RoleNotFound)?;
        change(role)?;
        Arc::make_mut(&mut self.by_role).insert(name.to_owned(), RoleRanges::from_role(role));
        self.bump_revision()
    }

    /// Enables auth. As in etcd, this does not increment the auth revision.
    fn enable(&mut self) -> AuthResult {
        if self.state.enabled {
            return Ok(());
        }
        let root = self.state.users.get(ROOT).ok_or(AuthRefusal::NoRootUser)?;
        if !root.is_root() {
            return Err(AuthRefusal::NoRootRole);
        }
        self.state.enabled = true;
        Ok(())
    }

    fn user_mut(&mut self, name: &str) -> Result<&mut User, AuthRefusal> {
        Arc::make_mut(&mut self.state.users).get_mut(name).ok_or(AuthRefusal::UserNotFound)
    }

    fn add_user(&mut self, name: &str, password_hash: Option<&String>) -> AuthResult {
        check_name(name, AuthRefusal::UserEmpty)?;
        if self.state.users.contains_key(name) {
            return Err(AuthRefusal::UserExists);
        }
        check_capacity("users", self.state.users.len(), ENTRIES_MAX)?;
        let user = User { password_hash: password_hash.cloned(), ..User::default() };
        Arc::make_mut(&mut self.state.users).insert(name.to_owned(), user);
        self.bump_revision()
    }

    fn delete_user(&mut self, name: &str) -> AuthResult {
        if self.state.enabled && name == ROOT {
            return Err(AuthRefusal::InvalidManagement);
        }
        Arc::make_mut(&mut self.state.users).remove(name).ok_or(AuthRefusal::UserNotFound)?;
        self.revoke_tokens_of(name);
        self.bump_revision()
    }

    fn change_password(&mut self, name: &str, password_hash: &str) -> AuthResult {
        if let Some(hash) = &mut self.user_mut(name)?.password_hash {
            password_hash.clone_into(hash);
        }
        self.revoke_tokens_of(name);
        self.bump_revision()
    }

    fn revoke_tokens_of(&mut self, name: &str) {
        let of_name = |(hash, token): (&TokenHash, &AuthToken)| (token.user == name).then_some(*hash);
        for hash in self.state.tokens.iter().filter_map(of_name).collect::<Vec<_>>() {
            self.state.tokens.remove(&hash);
        }
    }

    fn grant_role(&mut self, user: &str, role: &str) -> AuthResult {
        let roles_max = if self.rules.has_limits() { USER_ROLES_MAX } else { usize::MAX };
        // The root role can be granted without having been added.
        let role_exists = role == ROOT || self.state.roles.contains_key(role);
        let user = self.user_mut(user)?;
        if !role_exists {
            return Err(AuthRefusal::RoleNotFound);
        }
        if user.roles.contains(role) {
            return Ok(());
        }
        check_capacity("roles of the user", user.roles.len(), roles_max)?;
        user.roles.insert(role.to_owned());
        self.bump_revision()
    }

    fn revoke_role(&mut self, user: &str, role: &str) -> AuthResult {
        if self.state.enabled && user == ROOT && role == ROOT {
            return Err(AuthRefusal::InvalidManagement);
        }
        if !self.user_mut(user)?.roles.remove(role) {
            return Err(AuthRefusal::RoleNotGranted);
        }
        self.bump_revision()
    }

    fn add_role(&mut self, role: &str) -> AuthResult {
        check_name(role, AuthRefusal::RoleEmpty)?;
        if self.state.roles.contains_key(role) {
            return Err(AuthRefusal::RoleExists);
        }
        check_capacity("roles", self.state.roles.len(), ENTRIES_MAX)?;
        Arc::make_mut(&mut self.state.roles).insert(role.to_owned(), BTreeMap::new());
        Arc::make_mut(&mut self.by_role).insert(role.to_owned(), RoleRanges::default());
        self.bump_revision()
    }

    pub(super) fn delete_role(&mut self, role: &str) -> AuthResult {
        if self.state.enabled && role == ROOT {
            return Err(AuthRefusal::InvalidManagement);
        }
        Arc::make_mut(&mut self.state.roles).remove(role).ok_or(AuthRefusal::RoleNotFound)?;
        Arc::make_mut(&mut self.by_role).remove(role);
        for user in Arc::make_mut(&mut self.state.users).values_mut() {
            user.roles.remove(role);
        }
        self.bump_revision()
    }

    fn grant(&mut self, role: &str, permission: &Permission) -> AuthResult {
        let Permission { kind, key, range_end } = permission;
        let is_range = range_end.is_empty() || range_end[..] == [0] || key < range_end;
        if key.is_empty() || !is_range {
            return Err(AuthRefusal::InvalidManagement);
        }
        let of = |key: &Bytes, range_end: &Bytes| PERMISSION_BYTES + key.len() + range_end.len();
        let all = self.state.roles.values().flat_map(BTreeMap::keys).map(|(key, range_end)| of(key, range_end));
        if self.rules.has_limits() && all.sum::<usize>() + of(key, range_end) > PERMISSION_BYTES_MAX {
            return Err(AuthRefusal::Full { what: "bytes of permissions".into(), max: PERMISSION_BYTES_MAX as u64 });
        }
        let range_key = (key.clone(), range_end.clone());
        self.change_role(role, |permissions| {
            if !permissions.contains_key(&range_key) {
                check_capacity("permissions of the role", permissions.len(), PERMISSIONS_MAX)?;
            }
            permissions.insert(range_key, *kind);
            Ok(())
        })
    }

    fn authenticate(&mut self, index: LogIndex, user: &str, token: &TokenHash, checked_revision: u64) -> AuthResult {
        // Reject the login if users or roles have changed since the password was checked, because that password may no
        // longer be valid.
        if checked_revision != self.state.revision {
            return Err(AuthRefusal::OldRevision);
        }
        if self.state.users.get(user).is_none_or(|user| user.password_hash.is_none()) {
            return Err(AuthRefusal::Failed);
        }
        if self.state.tokens.len() >= TOKENS_MAX {
            let oldest = self.state.tokens.iter().min_by_key(|(hash, token)| (token.touched, **hash));
            if let Some(oldest) = oldest.map(|(hash, _)| *hash) {
                self.state.tokens.remove(&oldest);
            }
        }
        self.state.tokens.insert(*token, AuthToken { user: user.to_owned(), touched: index });
        Ok(())
    }
}
