//! Caller identities, and the commands that change users and roles.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Command, Level, MountName, login::SecretHash};

/// Length of [`TokenHash`].
pub const TOKEN_HASH_BYTES: usize = 32;

/// A token's SHA-256 hash. Tokens themselves are never stored.
pub type TokenHash = [u8; TOKEN_HASH_BYTES];

/// The credentials of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Credentials {
    /// No credentials.
    #[default]
    None,
    /// The hash of an auth token. As in etcd, it is ignored while auth is disabled.
    Token(TokenHash),
    /// The hash of the auth token of a caller who has no rights without it.
    RequiredToken(TokenHash),
    /// A user whose password the node has verified. Their roles apply even while auth is disabled.
    Password(String),
    /// The common name of a verified client certificate, which is used as the user name.
    CommonName(String),
    /// A caller that the operating system or the node itself has authenticated. It may do everything.
    Trusted(String),
    /// The hash of the secret of a console session or an API token.
    Login(SecretHash),
    /// A control panel that has presented this mount's password.
    Panel(MountName),
}

/// The caller's identity at the time the entry was proposed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallerIdentity {
    /// A caller without credentials.
    #[default]
    Nobody,
    /// An authenticated user.
    User {
        /// The user name.
        name: String,
        /// The auth revision at which the user was identified.
        auth_revision: u64,
    },
    /// A caller that the operating system or the node itself has authenticated.
    Trusted {
        /// The name shown in the audit log.
        name: String,
    },
    /// A console session or an API token. Its role applies even while auth is disabled. Needs
    /// [`crate::Level::SEVENTH`].
    Login {
        /// The hash of the secret. Each check looks up the record, so a login that has ended has no rights.
        hash: SecretHash,
        /// The name shown in the audit log.
        name: String,
    },
    /// A control panel that has presented a mount's password. The node limits it to the mounts with that password, and
    /// [`crate::Right`] limits what it may do to other mounts. Needs [`crate::Level::EIGHTH`].
    Panel {
        /// The mount whose password was presented.
        mount: MountName,
        /// The name shown in the audit log.
        name: String,
    },
}

impl CallerIdentity {
    /// The name shown in the audit log.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Nobody => "nobody",
            Self::User { name, .. } | Self::Trusted { name } | Self::Login { name, .. } | Self::Panel { name, .. } => {
                name
            }
        }
    }
}

/// The origin of a request, for permission checks and the audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// The caller's identity.
    pub who: CallerIdentity,
    /// The client's address or socket.
    pub from: String,
    /// Unix time in milliseconds, by the clock of the node that received the request. It decides nothing.
    pub at_ms: u64,
}

/// A command together with its caller. It is applied only if the caller has permission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributedCommand {
    /// The client that sent the request.
    pub caller: Caller,
    /// The command to apply. It must not be another [`Command::As`].
    #[serde(deserialize_with = "crate::codec::nested")]
    pub command: Command,
}

/// What a permission allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PermissionKind {
    /// Reading.
    Read,
    /// Writing.
    Write,
    /// Reading and writing.
    ReadWrite,
}

impl PermissionKind {
    pub(super) fn reads(self) -> bool {
        matches!(self, Self::Read | Self::ReadWrite)
    }

    pub(super) fn writes(self) -> bool {
        matches!(self, Self::Write | Self::ReadWrite)
    }
}

/// etcd's `authpb.Permission`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permission {
    /// The access that is granted.
    pub kind: PermissionKind,
    /// The first key.
    pub key: Bytes,
    /// As in [`crate::DeleteRequest::range_end`].
    pub range_end: Bytes,
}

/// A change of users, roles and tokens. New variants are added at the end only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthCommand {
    /// Require credentials from now on.
    Enable,
    /// Stop requiring credentials, and revoke all tokens.
    Disable,
    /// Add a user; see [`crate::User::password_hash`].
    UserAdd {
        /// The user name.
        name: String,
        /// The password hash.
        password_hash: Option<String>,
    },
    /// Delete a user and revoke their tokens.
    UserDelete {
        /// The user name.
        name: String,
    },
    /// Change a user's password and revoke their tokens. A certificate-only user does not gain a password.
    UserPassword {
        /// The user name.
        name: String,
        /// The hash of the new password.
        password_hash: String,
    },
    /// Grant a role to a user.
    UserGrant {
        /// The user name.
        user: String,
        /// The role to grant.
        role: String,
    },
    /// Revoke a role from a user.
    UserRevoke {
        /// The user name.
        user: String,
        /// The role to revoke.
        role: String,
    },
    /// Add a role.
    RoleAdd {
        /// The role name.
        role: String,
    },
    /// Delete a role, and revoke it from all users.
    RoleDelete {
        /// The role name.
        role: String,
    },
    /// Grant a permission to a role, replacing any permission for the same range.
    RoleGrant {
        /// The role name.
        role: String,
        /// The permission to grant.
        permission: Permission,
    },
    /// Revoke a permission from a role.
    RoleRevoke {
        /// The role name.
        role: String,
        /// The permission's first key.
        key: Bytes,
        /// The permission's range end.
        range_end: Bytes,
    },
    /// Issue a token to a user whose password has been verified.
    Authenticate {
        /// The user name.
        user: String,
        /// The token's hash.
        token: TokenHash,
        /// The auth revision at which the password was verified.
        checked_revision: u64,
    },
    /// Mark tokens as recently used.
    TokensUsed {
        /// The tokens' hashes.
        tokens: Vec<TokenHash>,
    },
    /// Remove idle tokens, unless they have been used in the meantime.
    TokensExpired {
        /// Each token's hash, and the value of its [`crate::AuthToken::touched`] field at the time when the token was
        /// found idle.
        tokens: Vec<(TokenHash, u64)>,
    },
    /// Apply several changes atomically. Cannot be nested.
    All(#[serde(deserialize_with = "crate::codec::nested")] Vec<AuthCommand>),
    /// Among the changes of an [`AuthCommand::All`] that delete or lock out a user, keep that user's API tokens and
    /// signed links. Needs [`Level::ELEVENTH`].
    KeepGrants { user: String },
}

impl AuthCommand {
    /// The single changes that the command consists of.
    pub(crate) fn parts(&self) -> Vec<&Self> {
        match self {
            Self::All(commands) => commands.iter().flat_map(Self::parts).collect(),
            other => vec![other],
        }
    }

    pub(crate) fn level(&self) -> Level {
        let keeps_grants = self.parts().iter().any(|part| matches!(part, Self::KeepGrants { .. }));
        if keeps_grants { Level::ELEVENTH } else { Level::FIRST }
    }
}
