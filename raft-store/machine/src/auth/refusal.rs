//! Auth errors. The texts are etcd's (`rpctypes/error.go`), because etcd clients match on them.

use serde::{Deserialize, Serialize};

/// An auth error. Each variant's comment gives its gRPC status code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AuthRefusal {
    /// The user `root` does not exist (FAILED_PRECONDITION).
    #[error("etcdserver: root user does not exist")]
    NoRootUser,
    /// FAILED_PRECONDITION
    #[error("etcdserver: root user does not have root role")]
    NoRootRole,
    /// FAILED_PRECONDITION
    #[error("etcdserver: user name already exists")]
    UserExists,
    /// The user name is empty, or the request has no credentials. The gRPC code is INVALID_ARGUMENT.
    #[error("etcdserver: user name is empty")]
    UserEmpty,
    /// Maps to gRPC `FAILED_PRECONDITION`.
    #[error("etcdserver: user name not found")]
    UserNotFound,
    /// The role already exists. The gRPC code is FAILED_PRECONDITION.
    #[error("etcdserver: role name already exists")]
    RoleExists,
    /// The role does not exist. The gRPC code is FAILED_PRECONDITION.
    #[error("etcdserver: role name not found")]
    RoleNotFound,
    /// The role name is empty. The gRPC code is INVALID_ARGUMENT.
    #[error("etcdserver: role name is empty")]
    RoleEmpty,
    /// Authentication failed. The gRPC code is INVALID_ARGUMENT.
    #[error("etcdserver: authentication failed, invalid user ID or password")]
    Failed,
    /// Maps to gRPC `INVALID_ARGUMENT`.
    #[error("etcdserver: permission not given")]
    PermissionNotGiven,
    /// PERMISSION_DENIED
    #[error("etcdserver: permission denied")]
    Denied,
    /// The user does not have this role. The gRPC code is FAILED_PRECONDITION.
    #[error("etcdserver: role is not granted to the user")]
    RoleNotGranted,
    /// FAILED_PRECONDITION
    #[error("etcdserver: permission is not granted to the role")]
    PermissionNotGranted,
    /// FAILED_PRECONDITION
    #[error("etcdserver: authentication is not enabled")]
    NotEnabled,
    /// The auth token is not valid (gRPC status `UNAUTHENTICATED`).
    #[error("etcdserver: invalid auth token")]
    InvalidToken,
    /// INVALID_ARGUMENT
    #[error("etcdserver: invalid auth management")]
    InvalidManagement,
    /// The request must be authorized again at the current auth revision (gRPC status `INVALID_ARGUMENT`).
    #[error("etcdserver: revision of auth store is old")]
    OldRevision,
    /// RESOURCE_EXHAUSTED; not in etcd.
    #[error("the limit of {max} {what} has been reached; delete some first")]
    Full {
        /// The plural name of the resource whose limit was reached.
        what: String,
        /// The limit that was reached.
        max: u64,
    },
    /// INVALID_ARGUMENT. etcd has no such error, because it accepts names of any length.
    #[error("a user or role name must be at most {max} bytes long")]
    NameTooLong {
        /// The maximum length in bytes.
        max: u64,
    },
    /// Maps to gRPC `UNKNOWN`, as in etcd.
    #[error("auth: authentication failed, password was given for no password user")]
    NoPasswordUser,
}
