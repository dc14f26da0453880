//! The command that creates and removes sessions, links and API tokens. Its limits are part of `apply`, so changing one
//! needs a new feature level.

use serde::{Deserialize, Serialize};

use super::{ApiToken, DjInvitation, Invitation, Link, RecordKind, SecretHash, Session, Subject, revocation};
use crate::{
    AuthRefusal, Level, LogIndex, Machine, MountName, Refusal, Response, UniqueId, quota::VERSION_BYTES, values,
};

/// Maximum number of sessions, which take a few megabytes. A further login ends the oldest session.
pub const SESSIONS_MAX: usize = 5_000;
/// Maximum number of sessions of one user or DJ, so that one person cannot evict the sessions of all others. A further
/// login ends that person's oldest session.
pub const SESSIONS_PER_SUBJECT_MAX: usize = 50;
/// Maximum number of unused links. A further link replaces the one that expires first.
pub const LINKS_MAX: usize = 100;
/// Maximum number of API tokens. All of them fit into one response.
pub const API_TOKENS_MAX: usize = 1_000;
/// Maximum number of records in one [`LoginCommand::Remove`], which keeps the log entry small.
pub const REMOVALS_MAX: usize = 1_000;

/// An upper bound for the size of a record with its key, for the quota.
const RECORD_BYTES: u64 = 2_048;

/// The credential that a node verified before it proposed a session or a new password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// A password matched the stored password hash that has this hash. The login fails if the password has changed
    /// since.
    Password(SecretHash),
    /// The secret of this link was presented. The login deletes the link, so only one login can use it.
    Link(SecretHash),
}

/// A change of sessions, links or API tokens. New variants are added at the end only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginCommand {
    /// Start a session. Fails with [`AuthRefusal::Failed`] if the proof is no longer valid.
    StartSession {
        /// The hash of the session's secret.
        hash: SecretHash,
        /// The new session.
        session: Session,
        /// The verified credential.
        proof: Proof,
    },
    /// Store a login link.
    CreateLink {
        /// The hash of the link's secret.
        hash: SecretHash,
        /// The new link.
        link: Link,
    },
    /// Store an API token.
    CreateToken {
        /// The hash of the token's secret.
        hash: SecretHash,
        /// The new token.
        token: ApiToken,
    },
    /// Remove records of any kind. Unknown hashes are ignored.
    Remove(Vec<SecretHash>),
    /// Store an invitation in place of the user's earlier one.
    Invite {
        /// The hash of the invitation's secret.
        hash: SecretHash,
        /// The new invitation.
        invitation: Invitation,
    },
    /// Store the password that a user has chosen, and end their sessions, links and invitation. Fails with
    /// [`AuthRefusal::Failed`] if the proof is no longer valid.
    ChoosePassword {
        /// The user's name.
        user: String,
        /// The hash of the new password.
        password_hash: String,
        /// The user's current password, or the link of their invitation.
        proof: Proof,
    },
    /// Store an invitation in place of the DJ's earlier one. Needs write access to the mount.
    InviteDj {
        /// The hash of the invitation's secret.
        hash: SecretHash,
        /// The new invitation.
        invitation: DjInvitation,
    },
    /// Give the caller's user an id for their signed links to a mount, unless they have one. Needs write access to the
    /// mount.
    StartLinks { mount: MountName, id: UniqueId },
}

impl LoginCommand {
    /// The lowest level at which the command may be proposed.
    pub(crate) fn level(&self) -> Level {
        match self {
            Self::StartSession { .. } | Self::CreateLink { .. } | Self::CreateToken { .. } | Self::Remove(_) => {
                Level::SEVENTH
            }
            Self::Invite { .. } | Self::ChoosePassword { .. } => Level::EIGHTH,
            Self::InviteDj { .. } => Level::NINTH,
            Self::StartLinks { .. } => Level::ELEVENTH,
        }
    }

    /// The maximum number of bytes that the command can add to the store.
    pub(crate) fn cost(&self) -> u64 {
        if matches!(self, Self::Remove(_)) { 0 } else { VERSION_BYTES + RECORD_BYTES }
    }
}

impl Machine {
    pub(crate) fn execute_login(&mut self, index: LogIndex, command: &LoginCommand) -> Result<Response, Refusal> {
        match command {
            LoginCommand::StartSession { hash, session, proof } => {
                self.redeem(proof, session)?;
                if let Some(evicted) = self.session_to_evict(&session.subject) {
                    self.store.delete(&RecordKind::Session.key(&evicted));
                }
                self.store.put(&RecordKind::Session.key(hash), values::json(session), 0);
            }
            LoginCommand::CreateLink { hash, link } => {
                let links = &self.catalog.logins.links;
                if links.len() >= LINKS_MAX
                    && let Some((evicted, _)) = links.iter().min_by_key(|(_, link)| link.expires_ms)
                {
                    self.store.delete(&RecordKind::Link.key(evicted));
                }
                self.store.put(&RecordKind::Link.key(hash), values::json(link), 0);
            }
            LoginCommand::CreateToken { .. } if self.catalog.logins.tokens.len() >= API_TOKENS_MAX => {
                return Err(Refusal::Full { what: "API tokens".into(), max: API_TOKENS_MAX as u64 });
            }
            LoginCommand::CreateToken { hash, token } => {
                self.store.put(&RecordKind::Token.key(hash), values::json(token), 0);
            }
            LoginCommand::Remove(hashes) if hashes.len() > REMOVALS_MAX => return Err(Refusal::TooManyOps),
            LoginCommand::Remove(hashes) => {
                for key in hashes.iter().flat_map(|hash| RecordKind::ALL.map(|kind| kind.key(hash))) {
                    self.store.delete(&key);
                }
            }
            LoginCommand::Invite { hash, invitation } => self.invite(hash, invitation)?,
            LoginCommand::InviteDj { hash, invitation } => self.invite_dj(hash, invitation)?,
            // The id is stored as the record of a grant.
            LoginCommand::StartLinks { .. } => {}
            LoginCommand::ChoosePassword { user, password_hash, proof } => {
                self.choose_password(index, user, password_hash, proof)?;
            }
        }
        Ok(Response::Done)
    }

    /// Checks that the proof is still valid for the session, and deletes a link.
    fn redeem(&mut self, proof: &Proof, session: &Session) -> Result<(), AuthRefusal> {
        let is_valid = match proof {
            Proof::Password(checked) => {
                self.password_hash_of(&session.subject).is_some_and(|current| SecretHash::of(&current) == *checked)
            }
            Proof::Link(hash) => {
                self.store.delete(&RecordKind::Link.key(hash));
                let link = self.catalog.logins.links.get(hash);
                link.is_some_and(|link| link.subject == session.subject && session.created_ms < link.expires_ms)
            }
        };
        if is_valid { Ok(()) } else { Err(AuthRefusal::Failed) }
    }

    /// The stored hash of a user's or a DJ's password.
    #[must_use]
    pub fn password_hash_of(&self, subject: &Subject) -> Option<String> {
        match subject {
            Subject::User(name) => self.auth_user(name)?.password_hash.clone(),
            Subject::Dj { mount, name } => {
                revocation::dj_password_hashes(self.store.get(&mount.key())?.value).remove(name)
            }
            Subject::UserLink(_) | Subject::OwnerLink(_) => None,
        }
    }

    /// The session that must end before `subject` gets another one.
    fn session_to_evict(&self, subject: &Subject) -> Option<SecretHash> {
        let sessions = &self.catalog.logins.sessions;
        let own = || sessions.iter().filter(|(_, session)| session.subject == *subject);
        let oldest = if own().count() >= SESSIONS_PER_SUBJECT_MAX {
            own().min_by_key(|(_, session)| session.created_ms)
        } else if sessions.len() >= SESSIONS_MAX {
            sessions.iter().min_by_key(|(_, session)| session.created_ms)
        } else {
            None
        };
        oldest.map(|(hash, _)| hash.clone())
    }
}
