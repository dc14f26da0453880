//! The record of how a listener was admitted. The crate `autoradio-access` creates and interprets it.
//!
//! Grants are handed over to the next process and sent to other nodes, so a new field needs `#[serde(default)]`.

use std::fmt;

use autoradio_machine::{MountName, UniqueId};
use serde::{Deserialize, Serialize};

/// The conditions under which a listener was admitted to a mount with access rules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The id that identifies the listener in requests to an authentication backend.
    pub id: u32,
    /// When the listener was admitted, in milliseconds since 1970.
    pub since_ms: u64,
    /// When the listener's time limit expires, in milliseconds since 1970.
    pub ends_ms: Option<u64>,
    /// The key of the session that several requests share. `None` if the grant is for one connection.
    pub session: Option<u128>,
    /// The credentials that were verified.
    pub proofs: Vec<Proof>,
    /// The requests to send when the listener leaves.
    pub departures: Vec<Departure>,
}

/// A verified credential. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// A signed link.
    Link {
        /// The mount for which the link was signed.
        mount: MountName,
        /// Identifies the secret that signed the link.
        key_id: u64,
        /// The ids of the only mounts that the link opens. Empty if it has no such limit.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        only: Vec<UniqueId>,
        /// Names the link's maker, if a user made it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        maker: Option<UniqueId>,
    },
    /// A listener account.
    Account {
        /// The account's name.
        name: String,
        /// Identifies the password hash that matched.
        hash_id: u64,
    },
    /// The authentication backend of this mount has admitted the listener.
    Backend(MountName),
}

/// A prepared `listener_remove` request. It contains the listener's password, so its `Debug` output shows only the mount.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    /// The mount whose authentication backend receives the request.
    pub mount: MountName,
    /// The backend's URL.
    pub url: String,
    /// The form-encoded request body, without the field `duration`.
    pub form: String,
    /// The value of the `Authorization` header.
    pub authorization: Option<String>,
}

impl fmt::Debug for Departure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Departure").field("mount", &self.mount).finish_non_exhaustive()
    }
}
