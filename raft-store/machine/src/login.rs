//! Console sessions, one-time login links and API tokens. They need [`crate::Level::SEVENTH`]. Invitations need
//! [`crate::Level::EIGHTH`], and those of DJs [`crate::Level::NINTH`].
//!
//! Each record is a key below `autoradio/cluster/logins/`, named by the hash of its secret. Only [`LoginCommand`]
//! writes these keys. `apply` reads the records to authorize a caller, so their format is frozen.

mod command;
mod grants;
mod lasting;
mod passwords;
mod revocation;

use std::{fmt, sync::Arc};

use bytes::Bytes;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sha2::{Digest, Sha256};

pub use command::{
    API_TOKENS_MAX, LINKS_MAX, LoginCommand, Proof, REMOVALS_MAX, SESSIONS_MAX, SESSIONS_PER_SUBJECT_MAX,
};
pub use grants::{Grant, GrantRecord, Maker};

use crate::{Machine, MountName, SharedMap, TOKEN_HASH_BYTES};

const PREFIX: &str = "autoradio/cluster/logins/";

/// The number of hexadecimal digits in the id that users see.
const SHORT_ID_DIGITS: usize = 16;

/// The SHA-256 hash of a secret, in hexadecimal. Secrets are random and long, so the hash needs no salt.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretHash(String);

impl SecretHash {
    /// Hashes a secret.
    #[must_use]
    pub fn of(secret: &str) -> Self {
        Self(HEXLOWER.encode(&Sha256::digest(secret)))
    }

    /// Parses the output of [`SecretHash::as_str`].
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let is_hash = text.len() == 2 * TOKEN_HASH_BYTES && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_hash.then(|| Self(text.to_owned()))
    }

    /// The hash as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The start of the hash, which identifies an API token in lists and in the audit log.
    #[must_use]
    pub fn short_id(&self) -> &str {
        self.0.get(..SHORT_ID_DIGITS).unwrap_or(&self.0)
    }
}

/// The person to whom a session or a link belongs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    /// A user who logged in with their password. The user's current roles apply.
    User(String),
    /// The holder of a link that this user issued. The user's current roles apply.
    UserLink(String),
    /// The holder of a link that was issued at the admin socket, or while auth was disabled. They are an owner.
    OwnerLink(String),
    /// A DJ of a mount. DJs have no permissions in the store.
    Dj {
        /// The DJ's mount.
        mount: MountName,
        /// The DJ's name.
        name: String,
    },
}

impl Subject {
    /// The user whose roles apply, if there is one.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        match self {
            Self::User(name) | Self::UserLink(name) => Some(name),
            Self::OwnerLink(_) | Self::Dj { .. } => None,
        }
    }

    /// The name under which the audit log records this person's changes.
    #[must_use]
    pub fn audit_name(&self) -> String {
        match self {
            Self::User(name) => name.clone(),
            Self::UserLink(name) | Self::OwnerLink(name) => format!("{name} (console link)"),
            Self::Dj { mount, name } => format!("DJ {name} of {mount}"),
        }
    }
}

/// The key material that seals a session's tickets. It is useless without a ticket. Its `Debug` output hides it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TicketKey(pub String);

impl fmt::Debug for TicketKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TicketKey(hidden)")
    }
}

/// A console session. Times are in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// The person who logged in.
    pub subject: Subject,
    /// The time of the login.
    pub created_ms: u64,
    /// The time from which nodes reject the session.
    pub expires_ms: u64,
    /// Seals the tickets with which a browser moves to another node.
    pub ticket_key: TicketKey,
}

/// A login link that has not been used yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The subject of the session that the link starts.
    pub subject: Subject,
    /// The time from which nodes reject the link, in milliseconds since 1970.
    pub expires_ms: u64,
}

/// The right of a link's holder to choose a user's password, once. A user has at most one invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The user's name.
    pub user: String,
    /// The time from which nodes reject the invitation, in milliseconds since 1970.
    pub expires_ms: u64,
}

/// Like [`Invitation`], for a DJ. It ends in the log entry that changes the DJ's password or deletes the DJ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DjInvitation {
    /// The DJ's mount.
    pub mount: MountName,
    /// The DJ's name.
    pub name: String,
    /// The time from which nodes reject the invitation, in milliseconds since 1970.
    pub expires_ms: u64,
}

impl DjInvitation {
    /// The invited DJ.
    #[must_use]
    pub fn subject(&self) -> Subject {
        Subject::Dj { mount: self.mount.clone(), name: self.name.clone() }
    }
}

/// An API token. Times are in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiToken {
    /// A label; may be empty.
    pub name: String,
    /// The etcd role whose permissions apply.
    pub role: String,
    /// The creator, as the audit log names them.
    pub created_by: String,
    /// The time of creation.
    pub created_ms: u64,
    /// The time from which nodes reject the token; `None` for never.
    pub expires_ms: Option<u64>,
}

impl ApiToken {
    /// The token's id, followed by its name if it has one.
    pub(crate) fn label(&self, hash: &SecretHash) -> String {
        match self.name.as_str() {
            "" => hash.short_id().to_owned(),
            name => format!("{} ({name})", hash.short_id()),
        }
    }
}

/// All sessions, links and API tokens, by the hash of their secret. Expired ones stay until the leader removes them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logins {
    /// The console sessions.
    pub sessions: SharedMap<SecretHash, Arc<Session>>,
    /// The unused login links.
    pub links: SharedMap<SecretHash, Arc<Link>>,
    /// The API tokens.
    pub tokens: SharedMap<SecretHash, Arc<ApiToken>>,
    /// The unused invitations.
    pub invitations: SharedMap<SecretHash, Arc<Invitation>>,
    /// The unused invitations of DJs.
    pub dj_invitations: SharedMap<SecretHash, Arc<DjInvitation>>,
    /// Who made these and other grants. Read it through [`Logins::maker`].
    pub grants: SharedMap<SecretHash, Arc<GrantRecord>>,
}

impl Logins {
    /// The hashes of all records that have expired at `now_ms`.
    pub fn expired(&self, now_ms: u64) -> impl Iterator<Item = &SecretHash> {
        let sessions = self.sessions.iter().map(|(hash, session)| (hash, Some(session.expires_ms)));
        let links = self.links.iter().map(|(hash, link)| (hash, Some(link.expires_ms)));
        let tokens = self.tokens.iter().map(|(hash, token)| (hash, token.expires_ms));
        let invitations = self.invitations.iter().map(|(hash, invitation)| (hash, Some(invitation.expires_ms)));
        let of_djs = self.dj_invitations.iter().map(|(hash, invitation)| (hash, Some(invitation.expires_ms)));
        let all = sessions.chain(links).chain(tokens).chain(invitations).chain(of_djs);
        all.filter(move |(_, expires_ms)| expires_ms.is_some_and(|end_ms| end_ms <= now_ms)).map(|(hash, _)| hash)
    }

    /// The name under which the audit log records the changes of a session or an API token.
    pub(crate) fn audit_name(&self, hash: &SecretHash) -> Option<String> {
        let of_token = || self.tokens.get(hash).map(|token| format!("API token {}", token.label(hash)));
        self.sessions.get(hash).map(|session| session.subject.audit_name()).or_else(of_token)
    }

    /// Applies a change of a key. `value` is `None` if the key was deleted.
    pub(crate) fn apply(&mut self, key: &[u8], value: Option<&[u8]>) {
        fn update<T: DeserializeOwned>(map: &mut SharedMap<SecretHash, Arc<T>>, hash: SecretHash, json: Option<&[u8]>) {
            match json.and_then(|json| serde_json::from_slice(json).ok()) {
                Some(record) => map.insert(hash, Arc::new(record)),
                None => map.remove(&hash),
            };
        }
        match RecordKind::parse_key(key) {
            Some((RecordKind::Session, hash)) => update(&mut self.sessions, hash, value),
            Some((RecordKind::Link, hash)) => update(&mut self.links, hash, value),
            Some((RecordKind::Token, hash)) => update(&mut self.tokens, hash, value),
            Some((RecordKind::Invitation, hash)) => update(&mut self.invitations, hash, value),
            Some((RecordKind::DjInvitation, hash)) => update(&mut self.dj_invitations, hash, value),
            Some((RecordKind::Grant, hash)) => update(&mut self.grants, hash, value),
            None => {}
        }
    }
}

impl Machine {
    /// The sessions, links and API tokens.
    #[must_use]
    pub fn logins(&self) -> &Logins {
        &self.catalog.logins
    }
}

/// Whether a key belongs to a session, a link or an API token.
pub(crate) fn is_login_key(key: &[u8]) -> bool {
    key.starts_with(PREFIX.as_bytes())
}

/// Whether a key belongs to an API token, an invitation or the record of a grant, which a restored cluster keeps.
pub(crate) fn survives_restore(key: &[u8]) -> bool {
    matches!(
        RecordKind::parse_key(key),
        Some((RecordKind::Token | RecordKind::Invitation | RecordKind::DjInvitation | RecordKind::Grant, _))
    )
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordKind {
    Session,
    Link,
    Token,
    Invitation,
    DjInvitation,
    Grant,
}

impl RecordKind {
    const ALL: [Self; 6] = [Self::Session, Self::Link, Self::Token, Self::Invitation, Self::DjInvitation, Self::Grant];

    fn folder(self) -> &'static str {
        match self {
            Self::Session => "sessions",
            Self::Link => "links",
            Self::Token => "tokens",
            Self::Invitation => "invitations",
            Self::DjInvitation => "dj-invitations",
            Self::Grant => "grants",
        }
    }

    fn key(self, hash: &SecretHash) -> Bytes {
        format!("{PREFIX}{}/{}", self.folder(), hash.0).into()
    }

    pub(crate) fn parse_key(key: &[u8]) -> Option<(Self, SecretHash)> {
        let (folder, hash) = std::str::from_utf8(key).ok()?.strip_prefix(PREFIX)?.split_once('/')?;
        Some((Self::ALL.into_iter().find(|kind| kind.folder() == folder)?, SecretHash(hash.to_owned())))
    }
}
