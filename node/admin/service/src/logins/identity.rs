//! [`Login`]: an authenticated caller of the console or the HTTP API.

use std::{net::IpAddr, sync::Arc};

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Machine, MountName,
    login::{SecretHash, Session, Subject},
};
use tonic::Status;

use super::{secret::Secret, ticket::Ticket};
use crate::roles;

/// How a caller logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginKind {
    /// With a user's password.
    User,
    /// With a link from `radioctl console`.
    Link,
    /// With a DJ's password.
    Dj,
    /// With an API token.
    Token,
}

impl LoginKind {
    /// The kind's name in the HTTP API.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Link => "link",
            Self::Dj => "dj",
            Self::Token => "token",
        }
    }
}

/// An authenticated caller. The role is for display: the services check permissions through `requester`.
#[derive(Clone, Debug)]
pub struct Login {
    /// The caller, for the extensions of a request to a service. A DJ's requester has no permissions.
    pub requester: Requester,
    /// How the caller logged in.
    pub kind: LoginKind,
    /// The name of the user, the DJ, the link's issuer or the API token. A token without a name shows its id.
    pub name: String,
    /// `owner`, `operator`, `viewer` or `dj`; `custom` or `none` for a user who was set up with etcdctl.
    pub role: String,
    /// The prefixes of an operator's mounts.
    pub prefixes: Vec<String>,
    /// A DJ's mount.
    pub mount: Option<MountName>,
    /// The time at which the login expires, in milliseconds since 1970.
    pub expires_ms: Option<u64>,
    hash: SecretHash,
    /// `None` for an API token.
    session: Option<(Secret, Arc<Session>)>,
    authenticated_ms: u64,
}

/// What the audit log notes as the origin of a change. A DJ is a source, whose address reaches no disk (invariant 18).
pub(super) fn audited_address(subject: &Subject, from: IpAddr) -> String {
    if matches!(subject, Subject::Dj { .. }) { "HTTP API".into() } else { from.to_string() }
}

impl Login {
    /// Looks up the session with this secret. Returns `None` if it is unknown or has expired.
    pub(super) fn of_session(machine: &Machine, secret: &Secret, from: IpAddr, now_ms: u64) -> Option<Self> {
        let hash = secret.hash();
        let session = machine.logins().sessions.get(&hash).filter(|session| now_ms < session.expires_ms)?;
        let role_of = |user: &str| machine.auth_user(user).map(|user| roles::summary(&user.roles));
        let (kind, name, (role, prefixes), mount) = match &session.subject {
            Subject::User(name) => (LoginKind::User, name, role_of(name)?, None),
            Subject::UserLink(name) => (LoginKind::Link, name, role_of(name)?, None),
            Subject::OwnerLink(name) => (LoginKind::Link, name, ("owner", Vec::new()), None),
            Subject::Dj { mount, name } => (LoginKind::Dj, name, ("dj", Vec::new()), Some(mount.clone())),
        };
        Some(Self {
            requester: Requester::by_login(hash.clone(), audited_address(&session.subject, from)),
            kind,
            name: name.clone(),
            role: role.to_owned(),
            prefixes,
            mount,
            expires_ms: Some(session.expires_ms),
            session: Some((secret.clone(), session.clone())),
            hash,
            authenticated_ms: now_ms,
        })
    }

    /// Looks up the API token with this hash. Returns `None` if it is unknown or has expired.
    pub(super) fn of_token(machine: &Machine, hash: &SecretHash, from: IpAddr, now_ms: u64) -> Option<Self> {
        let token =
            machine.logins().tokens.get(hash).filter(|token| token.expires_ms.is_none_or(|end| now_ms < end))?;
        let (role, prefixes) = roles::summary([&token.role]);
        Some(Self {
            requester: Requester::by_login(hash.clone(), from.to_string()),
            kind: LoginKind::Token,
            name: if token.name.is_empty() { hash.short_id().to_owned() } else { token.name.clone() },
            role: role.to_owned(),
            prefixes,
            mount: None,
            expires_ms: token.expires_ms,
            hash: hash.clone(),
            session: None,
            authenticated_ms: now_ms,
        })
    }

    /// The session's secret, which is the value of the cookie; `None` for an API token.
    #[must_use]
    pub fn secret(&self) -> Option<&str> {
        self.session.as_ref().map(|(secret, _)| secret.as_str())
    }

    /// The token that proves that a request with the cookie comes from the console; `None` for an API token. It is
    /// derived from the secret, so all nodes agree on it and the store does not hold it.
    #[must_use]
    pub fn csrf_token(&self) -> Option<String> {
        self.secret().map(|secret| SecretHash::of(&format!("csrf {secret}")).as_str().to_owned())
    }

    /// A new ticket, valid for [`super::TICKET_LIFETIME`] from the time of authentication; `None` for an API token.
    ///
    /// # Errors
    /// `Internal` if the system's random number generator fails.
    pub fn ticket(&self) -> Result<Option<String>, Status> {
        let Some((secret, session)) = &self.session else { return Ok(None) };
        Ticket::issue(secret, &session.ticket_key, self.authenticated_ms).map(Some)
    }

    /// Whether the login has neither ended nor expired, by this node's state. Long requests poll this.
    #[must_use]
    pub fn is_current(&self, raft: &RaftHandle) -> bool {
        self.expires_ms.is_none_or(|end_ms| raft.clock().now_ms() < end_ms)
            && raft.read(|machine| machine.identify(&self.requester.credentials).is_ok())
    }

    /// The hash of the session's secret; `None` for an API token.
    pub(super) fn session_hash(&self) -> Option<&SecretHash> {
        self.session.as_ref().map(|_| &self.hash)
    }
}
