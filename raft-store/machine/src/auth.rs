//! etcd's users, roles and permissions, and the tokens that stand for users
//! (<https://etcd.io/docs/v3.5/op-guide/authentication/rbac/>).
//!
//! `revision` is etcd's auth revision: it moves with every change of users and roles, not with tokens, and the store's
//! revision does not move with it. A command that comes with an older one was judged by what is no longer true, and is
//! refused; who proposed it looks again.

mod change;
mod check;
mod command;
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
    Asked, AuthCommand, Caller, Credentials, Permission, PermissionKind, TOKEN_HASH_BYTES, TokenHash, Who,
};
pub use refusal::AuthRefusal;

use crate::{LogIndex, Machine, Rules, ranges::Ranges, span::Span};

/// The user that there must be before auth is enabled, and the role that may do everything, whoever has it.
pub const ROOT: &str = "root";

/// etcd's auth revision of a store that nothing was done to.
const FIRST_REVISION: u64 = 1;

/// A user. Roles are names, as etcd has them: a role that is deleted is taken from its users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The password's hash as a PHC string; empty for one that nothing matches; `None` for a user that logs in
    /// by certificate only.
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

/// A token that was given out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthToken {
    /// Whose it is.
    pub user: String,
    /// The log index at which it was given out or last told to be in use: those who count its time begin anew when it
    /// moves.
    pub touched: LogIndex,
}

/// What is kept in snapshots. People change users and roles, seldom, so that these are copied whole; tokens come with each
/// command of etcdctl's.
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

/// What a role lets its users read and write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Allowed {
    read: Ranges,
    write: Ranges,
}

impl Allowed {
    fn by(role: &Role) -> Self {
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

/// The state with what follows from it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Auth {
    state: AuthState,
    /// By role. What the roles of a user allow together is worked out when it is asked: a change of one role must not
    /// cost as much as there are users.
    by_role: Arc<BTreeMap<String, Allowed>>,
    /// The same as [`Machine`]'s.
    pub(crate) rules: Rules,
}

impl Auth {
    pub(crate) fn new(state: AuthState) -> Self {
        let by_role = state.roles.iter().map(|(name, role)| (name.clone(), Allowed::by(role))).collect();
        Self { state, by_role: Arc::new(by_role), rules: Rules::default() }
    }

    pub(crate) fn state(&self) -> &AuthState {
        &self.state
    }

    /// What a user's roles allow to write, or to read.
    fn allowed(&self, user: &User, write: bool) -> Vec<Cow<'_, Ranges>> {
        if self.rules == Rules::FirstRelease {
            let permissions = user.roles.iter().filter_map(|role| self.state.roles.get(role)).flatten();
            let mut ranges = Ranges::default();
            for ((start, end), _) in permissions.filter(|(_, kind)| if write { kind.writes() } else { kind.reads() }) {
                self.rules.spans(Span { start, end }).for_each(|span| ranges.add(span.start, span.end));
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

    /// etcd's auth revision.
    #[must_use]
    pub fn auth_revision(&self) -> u64 {
        self.auth.state.revision
    }

    /// A user.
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

    /// A role's permissions by key; that of `root` is for everything.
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
