//! Auth errors. The texts are etcd's (`rpctypes/error.go`), because etcd clients match on them.

use serde::{Deserialize, Serialize};

/// An auth error. Each variant's comment gives its gRPC status code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AuthRefusal {
    /// FAILED_PRECONDITION
    #[error("etcdserver: root user does not exist")]
    NoRootUser,
    /// FAILED_PRECONDITION
    #[error("etcdserver: root user does not have root role")]
    NoRootRole,
    /// FAILED_PRECONDITION
    #[error("etcdserver: user name already exists")]
    UserExists,
    /// INVALID_ARGUMENT; also returned for a request without credentials.
    #[error("etcdserver: user name is empty")]
    UserEmpty,
    /// FAILED_PRECONDITION
    #[error("etcdserver: user name not found")]
    UserNotFound,
    /// FAILED_PRECONDITION
    #[error("etcdserver: role name already exists")]
    RoleExists,
    /// FAILED_PRECONDITION
    #[error("etcdserver: role name not found")]
    RoleNotFound,
    /// INVALID_ARGUMENT
    #[error("etcdserver: role name is empty")]
    RoleEmpty,
    /// INVALID_ARGUMENT
    #[error("etcdserver: authentication failed, invalid user ID or password")]
    Failed,
    /// INVALID_ARGUMENT
    #[error("etcdserver: permission not given")]
    PermissionNotGiven,
    /// PERMISSION_DENIED
    #[error("etcdserver: permission denied")]
    Denied,
    /// FAILED_PRECONDITION
    #[error("etcdserver: role is not granted to the user")]
    RoleNotGranted,
    /// FAILED_PRECONDITION
    #[error("etcdserver: permission is not granted to the role")]
    PermissionNotGranted,
    /// FAILED_PRECONDITION
    #[error("etcdserver: authentication is not enabled")]
    NotEnabled,
    /// UNAUTHENTICATED
    #[error("etcdserver: invalid auth token")]
    InvalidToken,
    /// INVALID_ARGUMENT
    #[error("etcdserver: invalid auth management")]
    InvalidManagement,
    /// INVALID_ARGUMENT; the request must be authorized again at the current auth revision.
    #[error("etcdserver: revision of auth store is old")]
    OldRevision,
    /// RESOURCE_EXHAUSTED; not in etcd.
    #[error("the limit of {max} {what} has been reached; delete some first")]
    Full {
        /// The limited resource, in the plural.
        what: String,
        /// The limit that was reached.
        max: u64,
    },
    /// INVALID_ARGUMENT; not in etcd, which accepts names of any length.
    #[error("a user or role name must be at most {max} bytes long")]
    NameTooLong {
        /// The maximum length in bytes.
        max: u64,
    },
    /// UNKNOWN, as etcd sends it.
    #[error("auth: authentication failed, password was given for no password user")]
    NoPasswordUser,
}
