//! etcd's users, roles, permissions and auth tokens
//! (<https://etcd.io/docs/v3.5/op-guide/authentication/rbac/>).
//!
//! `revision` is etcd's auth revision, which is independent of the store's revision. It increases with every change of
//! users or roles, but not with changes of tokens. A command that carries an older auth revision was authorized against
//! stale data. Such a command is rejected, and the proposer authorizes it again.

mod change;
mod check;
mod command;
mod operators;
mod refusal;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

pub use check::Access;
pub use command::{
    AttributedCommand, AuthCommand, Caller, CallerIdentity, Credentials, Permission, PermissionKind, TOKEN_HASH_BYTES,
    TokenHash,
};
pub use operators::{OPERATOR_ROLE, OperatorScope};
pub use refusal::AuthRefusal;

use crate::{Level, LogIndex, Machine, Rules, own_keys::Protection, ranges::Ranges, span::Span};

/// The name of the user that must exist before auth is enabled, and of the role that permits everything.
pub const ROOT: &str = "root";

/// The auth revision of a new store, as in etcd.
const FIRST_REVISION: u64 = 1;

/// A user. As in etcd, roles are referenced by name, and deleting a role removes it from its users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The password hash as a PHC string. An empty string matches no password. `None` means that the user logs in by
    /// certificate only.
    pub password_hash: Option<String>,
    /// Roles, by name.
    pub roles: BTreeSet<String>,
}

impl User {
    /// Whether the user may do everything.
    #[must_use]
    pub fn is_root(&self) -> bool {
        self.roles.contains(ROOT)
    }
}

/// Permissions by key and range end.
type Role = BTreeMap<(Bytes, Bytes), PermissionKind>;

/// An issued auth token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthToken {
    /// The user that the token authenticates.
    pub user: String,
    /// The log index at which the token was issued or last reported in use. The token's expiry timer restarts whenever
    /// this index changes.
    pub touched: LogIndex,
}

/// The auth state stored in snapshots. Users and roles rarely change, so they are copied on write. Tokens use a
/// persistent map, because every etcdctl command creates a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuthState {
    pub(crate) enabled: bool,
    pub(crate) revision: u64,
    pub(crate) users: Arc<BTreeMap<String, User>>,
    pub(crate) roles: Arc<BTreeMap<String, Role>>,
    pub(crate) tokens: OrdMap<TokenHash, AuthToken>,
}

impl Default for AuthState {
    fn default() -> Self {
        Self {
            enabled: false,
            revision: FIRST_REVISION,
            users: Arc::default(),
            roles: Arc::default(),
            tokens: OrdMap::new(),
        }
    }
}

/// The key ranges that a role may read and write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct RoleRanges {
    read: Ranges,
    write: Ranges,
}

impl RoleRanges {
    fn from_role(role: &Role) -> Self {
        let mut allowed = Self::default();
        for ((key, end), kind) in role {
            if kind.reads() {
                allowed.read.add(key, end);
            }
            if kind.writes() {
                allowed.write.add(key, end);
            }
        }
        allowed
    }
}

/// The auth state, with indexes derived from it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Auth {
    state: AuthState,
    /// The allowed ranges per role. A user's roles are combined on each check, so that the cost of changing a role does
    /// not grow with the number of users.
    by_role: Arc<BTreeMap<String, RoleRanges>>,
    /// A copy of the [`Machine`]'s current rules.
    pub(crate) rules: Rules,
}

impl Auth {
    pub(crate) fn new(state: AuthState) -> Self {
        let by_role = state.roles.iter().map(|(name, role)| (name.clone(), RoleRanges::from_role(role))).collect();
        Self { state, by_role: Arc::new(by_role), rules: Rules::default() }
    }

    pub(crate) fn state(&self) -> &AuthState {
        &self.state
    }

    /// The key ranges that the user's roles grant access to: write access if `write` is true, read access otherwise.
    fn allowed(&self, user: &User, write: bool, protection: Protection) -> Vec<Cow<'_, Ranges>> {
        if !protection.is_complete() {
            let permissions = user.roles.iter().filter_map(|role| self.state.roles.get(role)).flatten();
            let mut ranges = Ranges::default();
            for ((start, end), _) in permissions.filter(|(_, kind)| if write { kind.writes() } else { kind.reads() }) {
                protection.spans(Span { start, end }).for_each(|span| ranges.add(span.start, span.end));
            }
            return vec![Cow::Owned(ranges)];
        }
        let allowed = user.roles.iter().filter_map(|role| self.by_role.get(role));
        allowed.map(|allowed| Cow::Borrowed(if write { &allowed.write } else { &allowed.read })).collect()
    }
}

impl Machine {
    /// Whether auth is enabled.
    #[must_use]
    pub fn auth_enabled(&self) -> bool {
        self.auth.state.enabled
    }

    /// Whether a user's password gives their roles outside the console.
    #[must_use]
    pub fn accepts_logins(&self) -> bool {
        self.auth.state.enabled || self.level >= Level::ELEVENTH
    }

    /// etcd's auth revision.
    #[must_use]
    pub fn auth_revision(&self) -> u64 {
        self.auth.state.revision
    }

    /// Looks up a user by name.
    #[must_use]
    pub fn auth_user(&self, name: &str) -> Option<&User> {
        self.auth.state.users.get(name)
    }

    /// All users, by name.
    pub fn auth_users(&self) -> impl Iterator<Item = (&String, &User)> {
        self.auth.state.users.iter()
    }

    /// All roles' names, in order.
    pub fn auth_roles(&self) -> impl Iterator<Item = &String> {
        self.auth.state.roles.keys()
    }

    /// A role's permissions, ordered by key. The role `root` has one permission that covers all keys.
    #[must_use]
    pub fn auth_role(&self, name: &str) -> Option<Vec<Permission>> {
        let role = self.auth.state.roles.get(name)?;
        if name == ROOT {
            let (key, range_end) = (Bytes::new(), Bytes::from_static(b"\0"));
            return Some(vec![Permission { kind: PermissionKind::ReadWrite, key, range_end }]);
        }
        let one = |((key, range_end), kind): (&(Bytes, Bytes), &PermissionKind)| Permission {
            kind: *kind,
            key: key.clone(),
            range_end: range_end.clone(),
        };
        Some(role.iter().map(one).collect())
    }

    /// All tokens, by hash.
    pub fn auth_tokens(&self) -> impl Iterator<Item = (&TokenHash, &AuthToken)> {
        self.auth.state.tokens.iter()
    }
}
