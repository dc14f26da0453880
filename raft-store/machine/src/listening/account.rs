//! Listener accounts, each stored under `autoradio/cluster/listeners/PATH?NAME`.

use std::sync::Arc;

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use crate::{MountName, SharedMap};

const PREFIX: &str = "autoradio/cluster/listeners";
/// Separates the mount from the account's name in a key. A mount's path cannot contain it.
const SEPARATOR: char = '?';

/// Maximum number of listener accounts in the cluster. Every node keeps them in memory, and deleting a mount deletes
/// its accounts in one command.
pub const ACCOUNTS_MAX: usize = 100_000;
/// Maximum length of an account's name. Stations often use email addresses, for which RFC 5321 sets this limit.
const NAME_BYTES_MAX: usize = 254;
/// Maximum length of a password hash. The longest supported format needs about 100 bytes.
const HASH_BYTES_MAX: usize = 256;

/// Marks an unsalted MD5 hash from an htpasswd file of Icecast. 32 lower-case hexadecimal digits follow.
pub const MD5_PREFIX: &str = "$md5$";
/// The prefixes of salted hashes: PBKDF2 for generated passwords, Argon2 for chosen ones, and bcrypt from Icecast 2.5.
const SALTED_PREFIXES: [&str; 5] = ["$pbkdf2-sha256$", "$argon2id$", "$2a$", "$2b$", "$2y$"];

/// One mount's listener accounts, by name.
pub type Accounts = SharedMap<String, Arc<ListenerAccount>>;

/// The login of one listener on one mount.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListenerAccount {
    /// The password's hash: a PHC string (PBKDF2 or Argon2id), a bcrypt hash, or [`MD5_PREFIX`] and a digest.
    pub password_hash: String,
}

impl ListenerAccount {
    /// Checks that a player can send this name with Basic authentication, and that a URL can contain it.
    pub fn check_name(name: &str) -> Result<(), InvalidValue> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.chars().any(|c| c == ':' || c.is_control()) {
            return Err(invalid!(
                "a listener's name must be 1 to {NAME_BYTES_MAX} bytes without colons or control characters"
            ));
        }
        crate::check_addressable(name)
    }

    /// Checks the format of the hash. The hash's cost parameters are checked separately, by the node that proposes the
    /// account.
    pub fn check(&self) -> Result<(), InvalidValue> {
        let hash = &self.password_hash;
        let is_digest = |hex: &str| hex.len() == 32 && hex.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        let is_salted = SALTED_PREFIXES.iter().any(|prefix| hash.starts_with(prefix)) && hash.len() <= HASH_BYTES_MAX;
        if is_salted || hash.strip_prefix(MD5_PREFIX).is_some_and(is_digest) {
            return Ok(());
        }
        Err("the password hash must be MD5 or bcrypt, as Icecast writes them, or Argon2id or PBKDF2".into())
    }

    pub(crate) fn from_json(json: &[u8]) -> Result<Self, InvalidValue> {
        serde_json::from_slice(json).map_err(|error| invalid!("is not a listener account's JSON: {error}"))
    }
}

/// The start of the keys of a mount's accounts.
pub(super) fn prefix(mount: &MountName) -> String {
    format!("{PREFIX}{mount}{SEPARATOR}")
}

/// The exclusive end of the keys of a mount's accounts. `@` is the byte after the separator.
pub(super) fn prefix_end(mount: &MountName) -> String {
    format!("{PREFIX}{mount}@")
}

/// Splits an account's key into the mount and the account's name.
pub(super) fn parse_key(key: &str) -> Option<(MountName, &str)> {
    let (mount, name) = key.strip_prefix(PREFIX)?.split_once(SEPARATOR)?;
    Some((MountName::parse(mount).ok()?, name))
}
