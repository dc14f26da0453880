//! Exchanges a user's password for an auth token.

use std::net::IpAddr;

use autoradio_machine::{AuthCommand, AuthRefusal, Command, Refusal, Revision};
use autoradio_store::ConsensusError;
use futures_util::future::BoxFuture;
use sha2::{Digest, Sha256};

use super::{RaftError, RaftHandle};
use crate::password;

/// Maximum number of attempts when users change while the password is being checked.
const ATTEMPTS_MAX: usize = 5;

/// Length of an auth token's secret. 30 characters give 171 bits.
const TOKEN_LENGTH: usize = 30;

fn refused(refusal: AuthRefusal) -> RaftError {
    ConsensusError::Refused(Refusal::Auth(refusal)).into()
}

impl RaftHandle {
    /// Verifies a user's password. Returns a token that is valid on every node, and the store's revision. The token is
    /// not stored: the log holds only its hash.
    ///
    /// # Errors
    /// [`RaftError`]; `Busy` if too many passwords are being checked.
    pub fn authenticate<'a>(
        &'a self,
        name: &'a str,
        password: &'a str,
        from: IpAddr,
    ) -> BoxFuture<'a, Result<(String, Revision), RaftError>> {
        Box::pin(async move {
            for _ in 0..ATTEMPTS_MAX {
                let checked_revision = self.check_password(name, password, from).await?;
                let secret = password::random(TOKEN_LENGTH).map_err(|_| RaftError::Busy)?;
                let token = Sha256::digest(&secret).into();
                let command = AuthCommand::Authenticate { user: name.to_owned(), token, checked_revision };
                match self.propose(Command::Auth(command)).await {
                    // As in etcd, the token ends with its log index. Another node waits until it has applied that entry
                    // before it checks the token.
                    Ok(done) => return Ok((format!("{secret}.{}", done.index), done.revision)),
                    Err(error) if error.refusal() == Some(&Refusal::Auth(AuthRefusal::OldRevision)) => {}
                    Err(error) => return Err(error),
                }
            }
            Err(refused(AuthRefusal::OldRevision))
        })
    }

    /// Verifies a user's password for a client at `from`. Returns the auth revision at which it was valid.
    ///
    /// # Errors
    /// `Failed`, `NotEnabled`, `NoPasswordUser`; `Busy`, `Throttled`.
    pub fn check_password<'a>(
        &'a self,
        name: &'a str,
        password: &'a str,
        from: IpAddr,
    ) -> BoxFuture<'a, Result<u64, RaftError>> {
        Box::pin(async move {
            self.barrier().await?;
            let (enabled, revision, hash) = self.read(|machine| {
                let hash = machine.auth_user(name).map(|user| user.password_hash.clone());
                (machine.accepts_logins(), machine.auth_revision(), hash)
            });
            if !enabled {
                return Err(refused(AuthRefusal::NotEnabled));
            }
            let hash = match hash {
                Some(None) => return Err(refused(AuthRefusal::NoPasswordUser)),
                hash => hash.flatten().unwrap_or_default(),
            };
            let hashes = [hash.as_str()];
            let check = password::match_login(&hashes, password, Some(from));
            let checked = self.guesses().run(name, from, true, check, |checked| matches!(checked, Ok(None))).await?;
            match checked.map_err(|_| RaftError::Busy)? {
                Some(_) => Ok(revision),
                None => Err(refused(AuthRefusal::Failed)),
            }
        })
    }
}
