//! Reads and proposals on behalf of a caller, with permission checks.

use std::time::{Duration, Instant};

use autoradio_machine::{
    AttributedCommand, AuthRefusal, CallerIdentity, Command, Credentials, Machine, MountName, Refusal, Right, TokenHash,
};
use autoradio_runtime::backoff::Backoff;
use autoradio_store::{ConsensusError, ProposalResult};
use futures_util::future::BoxFuture;

use super::{PROPOSE_TIMEOUT, RaftError, RaftHandle, value_check};
use crate::caller::Requester;

/// Minimum and maximum backoff before retrying a command that raced with a change of users or roles.
const RETRY: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(50));

/// Keeps a token from expiring while a streaming RPC is open, until dropped.
pub struct TokenGuard {
    raft: RaftHandle,
    token: TokenHash,
}

impl Drop for TokenGuard {
    fn drop(&mut self) {
        self.raft.tokens().closed(&self.token);
    }
}

/// How long to wait for the log entry of a token that another node has just issued.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(2);

fn refused(refusal: Refusal) -> RaftError {
    ConsensusError::Refused(refusal).into()
}

impl RaftHandle {
    /// Resolves the caller's credentials against this node's local state.
    ///
    /// # Errors
    /// `InvalidToken`.
    pub async fn identify(&self, requester: &Requester) -> Result<CallerIdentity, Refusal> {
        self.await_token(requester).await;
        let who = self.read(|machine| machine.identify(&requester.credentials))?;
        self.record_use(requester, &who);
        Ok(who)
    }

    /// Proposes a command on behalf of a caller. An invalid or forbidden command is rejected before it reaches the log.
    /// Permissions are checked again when the entry is applied. If users or roles changed in between, the command is
    /// proposed again.
    pub fn propose_as<'a>(
        &'a self,
        requester: &'a Requester,
        command: Command,
    ) -> BoxFuture<'a, Result<ProposalResult, RaftError>> {
        Box::pin(async move {
            command.check().map_err(refused)?;
            let who = self.permit(requester, &command).await?;
            let mut request = Command::As(Box::new(AttributedCommand { caller: requester.caller(who), command }));
            let (deadline, mut backoff) =
                (Instant::now() + self.peers().consensus_timeout(PROPOSE_TIMEOUT), Backoff::new(RETRY.0, RETRY.1));
            loop {
                match self.propose_ref(&request).await {
                    Err(error)
                        if error.refusal() == Some(&Refusal::Auth(AuthRefusal::OldRevision))
                            && Instant::now() < deadline =>
                    {
                        // Back off to avoid racing with the next change, then catch up with the change that caused the
                        // rejection.
                        tokio::time::sleep(backoff.next_delay()).await;
                        self.barrier().await?;
                        if let Command::As(request) = &mut request {
                            request.caller.who = self.permit(requester, &request.command).await?;
                        }
                    }
                    ended => return ended,
                }
            }
        })
    }

    /// Checks that the caller has `right` on `mount`, for operations that change nothing in the store.
    ///
    /// # Errors
    /// [`Refusal::MountRight`]; `InvalidToken`.
    pub async fn permit_right(&self, requester: &Requester, mount: &MountName, right: &Right) -> Result<(), Refusal> {
        self.read_as(requester, |machine, who| machine.permit_right(who, mount, right)).await
    }

    /// Identifies the caller, and checks their permissions and the values that they write. Commands from every
    /// interface pass through here (invariant 12). This node's state may be stale, so the node catches up before it
    /// denies a permission.
    async fn permit(&self, requester: &Requester, command: &Command) -> Result<CallerIdentity, RaftError> {
        self.await_token(requester).await;
        let authorise = || {
            self.read(|machine| {
                let who = machine.identify(&requester.credentials)?;
                machine.permit_command(&who, command)?;
                value_check::check(machine, command)?;
                machine.permit_mount_changes(&who, command)?;
                machine.permit_audio_changes(&who, command)?;
                Ok(who)
            })
        };
        let who = match authorise() {
            Ok(who) => who,
            // Reject an invalid value at once. That needs no read barrier, so it works even without a majority.
            Err(refusal @ Refusal::Invalid { .. }) => return Err(refused(refusal)),
            Err(_) => {
                self.barrier().await?;
                authorise().map_err(refused)?
            }
        };
        self.record_use(requester, &who);
        Ok(who)
    }

    /// Runs `read` on the local state with the caller's identity, which is resolved from the same state. `read` must
    /// check permissions itself.
    ///
    /// # Errors
    /// `InvalidToken`, or the error from `read`.
    pub async fn read_as<R>(
        &self,
        requester: &Requester,
        read: impl FnOnce(&Machine, &CallerIdentity) -> Result<R, Refusal>,
    ) -> Result<R, Refusal> {
        self.await_token(requester).await;
        let (who, found) = self.read(|machine| match machine.identify(&requester.credentials) {
            Ok(who) => {
                let found = read(machine, &who);
                (Some(who), found)
            }
            Err(refusal) => (None, Err(refusal)),
        });
        if let Some(who) = who {
            self.record_use(requester, &who);
        }
        found
    }

    /// Keeps the caller's token from expiring for as long as the returned guard lives.
    #[must_use]
    pub fn hold_token(&self, requester: &Requester) -> Option<TokenGuard> {
        let (Credentials::Token(token) | Credentials::RequiredToken(token)) = requester.credentials else {
            return None;
        };
        self.tokens().opened(token);
        Some(TokenGuard { raft: self.clone(), token })
    }

    /// Waits until this node has applied the log entry that issued the token.
    async fn await_token(&self, requester: &Requester) {
        if requester.token_index > self.consensus().applied_index() {
            // A timeout needs no handling: a forged token is rejected as unknown afterwards.
            let _known = self.wait_applied(requester.token_index, self.peers().consensus_timeout(TOKEN_TIMEOUT)).await;
        }
    }

    fn record_use(&self, requester: &Requester, who: &CallerIdentity) {
        if let (Credentials::Token(hash) | Credentials::RequiredToken(hash), CallerIdentity::User { .. }) =
            (&requester.credentials, who)
        {
            let now_ms = self.now_ms();
            self.tokens().record_use(now_ms, *hash);
        }
    }
}
