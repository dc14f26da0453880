//! Join tokens, and the migration of a cluster from plaintext connections to TLS.
//!
//! This state is not stored under a key, so etcd clients cannot read it. Only a token's public key is stored. That key
//! is enough to verify the token's holder, and does not reveal the token.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{LogIndex, Machine, Member, MemberAdd, NodeId, Refusal, Response, Rules, member};

/// A token's random id.
pub type TokenId = u64;

/// Maximum number of stored tokens. Used, revoked and expired tokens are evicted to make room.
const TOKENS_MAX: usize = 128;

/// The longest lifetime of a token: one week. Tokens are meant to be used soon after they are created.
pub const TOKEN_TTL_MAX_MS: u64 = 7 * 24 * 3_600 * 1_000;

/// Maximum expected clock skew between nodes; certificates allow the same skew. A token whose date is more than this
/// far in the future came from a wrong clock. Such a token is rejected, because it would otherwise stay valid until
/// that date.
const CLOCK_SKEW_MAX_MS: u64 = 24 * 3_600 * 1_000;

/// A command that manages join tokens or the migration to TLS.
///
/// New variants are added at the end only: entries are encoded by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrustCommand {
    /// Create a join token.
    TokenCreate {
        /// The token's id.
        id: TokenId,
        /// The Ed25519 public key that verifies the holder's signature.
        verify_key: [u8; 32],
        /// Whether the joining node stays a learner.
        learner: bool,
        /// The proposer's time, in milliseconds since 1970.
        now_ms: u64,
        /// The expiry time according to the proposer's clock, in milliseconds since 1970.
        ends_ms: u64,
    },
    /// Revoke a join token.
    TokenRevoke {
        /// The token's id.
        id: TokenId,
        /// The proposer's time.
        now_ms: u64,
    },
    /// Redeems a join token and adds the joining node, atomically.
    Join(TokenJoin),
    /// Start migrating a plaintext cluster to TLS.
    BeginTls {
        /// The certificate of the new CA (DER).
        ca: Bytes,
        /// The node that initially holds the CA key.
        holder: NodeId,
    },
    /// Finish the migration. All members use TLS, and plaintext connections are rejected from now on.
    EndTls {
        /// The CA that issued the members' certificates.
        ca: Bytes,
    },
}

/// A request to join with a token. Its signature has already been verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenJoin {
    /// The token's id.
    pub token: TokenId,
    /// The hash of the node's public key, so that a retry by the same node gets the same response.
    pub key_hash: [u8; 32],
    /// The proposer's time, in milliseconds since 1970.
    pub now_ms: u64,
    /// The member to add.
    pub add: MemberAdd,
}

/// A stored join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The public key that verifies the holder's signature.
    pub verify_key: [u8; 32],
    /// Whether the joining node stays a learner.
    pub learner: bool,
    /// The creation time, in milliseconds since 1970.
    pub made_ms: u64,
    /// The expiry time, in milliseconds since 1970.
    pub ends_ms: u64,
    /// Whether the token has been used or revoked.
    pub state: TokenState,
}

/// The state of a join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenState {
    /// Neither used nor revoked. The token may have expired.
    Open,
    /// A node has joined with the token.
    Used {
        /// The id of the node that joined.
        node: NodeId,
        /// The name that the node requested.
        name: String,
        /// The hash of the node's public key.
        key_hash: [u8; 32],
        /// When the node joined.
        at_ms: u64,
    },
    /// The token was revoked.
    Revoked {
        /// When the token was revoked.
        at_ms: u64,
    },
}

/// The state of a migration from plaintext to TLS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsChange {
    /// The CA's certificate (DER).
    pub ca: Bytes,
    /// The node that initially holds the CA key.
    pub holder: NodeId,
    /// Whether the migration has finished, so that plaintext connections are rejected.
    pub done: bool,
}

/// The replicated state of join tokens and of the migration to TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trust {
    /// Join tokens.
    pub tokens: BTreeMap<TokenId, Token>,
    /// The migration to TLS, in a cluster that was created without it.
    pub change: Option<TlsChange>,
}

/// Why a [`TrustCommand`] was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TrustRefusal {
    /// The token does not exist.
    #[error("this cluster knows no such join token; create one on a member with radioctl token create")]
    TokenUnknown,
    /// The token has already been used.
    #[error(
        "the join token was used by {name} {ago_s} s ago; each token works once, so create a new one with radioctl token create"
    )]
    TokenUsed {
        /// The name of the node that used the token.
        name: String,
        /// Seconds since the token was used.
        ago_s: u64,
    },
    /// The token has expired.
    #[error("the join token expired {ago_s} s ago; create a new one on a member with radioctl token create")]
    TokenExpired {
        /// Seconds since the token expired.
        ago_s: u64,
    },
    /// The token was revoked.
    #[error("the join token was revoked {ago_s} s ago; create a new one on a member with radioctl token create")]
    TokenRevoked {
        /// Seconds since the token was revoked.
        ago_s: u64,
    },
    /// The limit on unused tokens has been reached.
    #[error(
        "the limit of {TOKENS_MAX} unused join tokens has been reached; list them with radioctl token list, and revoke some with radioctl token revoke ID"
    )]
    TooManyTokens,
    /// The id is in use, because of a collision or a repeated proposal.
    #[error("a join token with this id already exists; try again")]
    TokenExists,
    /// The lifetime is too long, or is not positive.
    #[error("a join token's lifetime must be positive and at most seven days")]
    TokenTtl,
    /// The migration to TLS has already finished.
    #[error("this cluster already uses TLS")]
    TlsAlready,
    /// No migration with this CA is in progress.
    #[error("cannot finish the switch to TLS, because it is not in progress")]
    TlsNotBegun,
    /// The token is dated in the future, so the clock that created or checked it is wrong.
    #[error(
        "the join token is dated {ahead_s} s in the future; fix the clock of this node or of the node that created the token, \
        then run radioctl token create again"
    )]
    TokenOfTheFuture {
        /// How far in the future the token's creation time is, in seconds.
        ahead_s: u64,
    },
}

fn ago_s(now_ms: u64, then_ms: u64) -> u64 {
    now_ms.saturating_sub(then_ms) / 1_000
}

impl Token {
    /// Checks that the token is usable at `now_ms`.
    ///
    /// # Errors
    /// The token is used, revoked, expired or dated in the future.
    pub fn check(&self, now_ms: u64) -> Result<(), TrustRefusal> {
        match &self.state {
            TokenState::Used { name, at_ms, .. } => {
                Err(TrustRefusal::TokenUsed { name: name.clone(), ago_s: ago_s(now_ms, *at_ms) })
            }
            TokenState::Revoked { at_ms } => Err(TrustRefusal::TokenRevoked { ago_s: ago_s(now_ms, *at_ms) }),
            TokenState::Open if self.made_ms.saturating_sub(now_ms) > CLOCK_SKEW_MAX_MS => {
                Err(TrustRefusal::TokenOfTheFuture { ahead_s: ago_s(self.made_ms, now_ms) })
            }
            TokenState::Open if now_ms >= self.ends_ms => {
                Err(TrustRefusal::TokenExpired { ago_s: ago_s(now_ms, self.ends_ms) })
            }
            TokenState::Open => Ok(()),
        }
    }

    fn check_with_rules(&self, rules: Rules, now_ms: u64) -> Result<(), TrustRefusal> {
        match self.check(now_ms) {
            Err(TrustRefusal::TokenOfTheFuture { .. }) if rules == Rules::FirstRelease => Ok(()),
            checked => checked,
        }
    }
}

impl Machine {
    /// The join tokens, and the state of the migration to TLS.
    #[must_use]
    pub fn trust(&self) -> &Trust {
        &self.trust
    }

    pub(crate) fn execute_trust(&mut self, index: LogIndex, command: &TrustCommand) -> Result<Response, Refusal> {
        match command {
            TrustCommand::TokenCreate { id, verify_key, learner, now_ms, ends_ms } => {
                let token = Token {
                    verify_key: *verify_key,
                    learner: *learner,
                    made_ms: *now_ms,
                    ends_ms: *ends_ms,
                    state: TokenState::Open,
                };
                Arc::make_mut(&mut self.trust).create(*id, token, self.rules)?;
                Ok(Response::Done)
            }
            TrustCommand::TokenRevoke { id, now_ms } => {
                let token = Arc::make_mut(&mut self.trust).tokens.get_mut(id).ok_or(TrustRefusal::TokenUnknown)?;
                // Check at the creation time or later, so that a token dated in the future can be revoked too.
                token.check((*now_ms).max(token.made_ms))?;
                token.state = TokenState::Revoked { at_ms: *now_ms };
                Ok(Response::Done)
            }
            TrustCommand::Join(join) => self.join(index, join),
            TrustCommand::BeginTls { ca, holder } => {
                if self.trust.change.as_ref().is_some_and(|change| change.done) {
                    return Err(TrustRefusal::TlsAlready.into());
                }
                Arc::make_mut(&mut self.trust).change =
                    Some(TlsChange { ca: ca.clone(), holder: *holder, done: false });
                Ok(Response::Done)
            }
            TrustCommand::EndTls { ca } => {
                let change = Arc::make_mut(&mut self.trust).change.as_mut().filter(|change| change.ca == *ca);
                change.ok_or(TrustRefusal::TlsNotBegun)?.done = true;
                Ok(Response::Done)
            }
        }
    }

    fn join(&mut self, index: LogIndex, join: &TokenJoin) -> Result<Response, Refusal> {
        let members = member::all(&self.store);
        let token = self.trust.tokens.get(&join.token).ok_or(TrustRefusal::TokenUnknown)?;
        if let TokenState::Used { node, key_hash, .. } = &token.state
            && *key_hash == join.key_hash
            && let Some(member) = members.iter().find(|member| member.id == *node && !member.started())
        {
            // The node is retrying because the first response was lost, so return the same member again.
            return Ok(Response::Member(member.clone()));
        }
        token.check_with_rules(self.rules, join.now_ms)?;
        let learner = token.learner;
        let (name, urls) = (&join.add.name, &join.add.peer_urls);
        let announced = members.iter().find(|member| {
            !member.started()
                && (member.name.is_empty() || member.name == *name)
                && member.peer_urls.iter().any(|url| urls.contains(url))
        });
        let member: Member = match announced {
            Some(member) => member.clone(),
            None => self.insert_member(index, &MemberAdd { learner, ..join.add.clone() })?,
        };
        let token = Arc::make_mut(&mut self.trust).tokens.get_mut(&join.token).expect("the token was found above");
        token.state =
            TokenState::Used { node: member.id, name: name.clone(), key_hash: join.key_hash, at_ms: join.now_ms };
        Ok(Response::Member(member))
    }
}

impl Trust {
    /// Whether a node has joined with a token that is still stored.
    #[must_use]
    pub fn has_admitted(&self, id: NodeId) -> bool {
        self.tokens.values().any(|token| matches!(token.state, TokenState::Used { node, .. } if node == id))
    }

    fn create(&mut self, id: TokenId, token: Token, rules: Rules) -> Result<(), TrustRefusal> {
        if self.tokens.contains_key(&id) {
            return Err(TrustRefusal::TokenExists);
        }
        if token.ends_ms <= token.made_ms || token.ends_ms - token.made_ms > TOKEN_TTL_MAX_MS {
            return Err(TrustRefusal::TokenTtl);
        }
        if self.tokens.len() >= TOKENS_MAX {
            let ended = self.tokens.iter().filter(|(_, stored)| stored.check_with_rules(rules, token.made_ms).is_err());
            let oldest = ended.min_by_key(|(id, token)| (token.made_ms, **id)).map(|(id, _)| *id);
            self.tokens.remove(&oldest.ok_or(TrustRefusal::TooManyTokens)?);
        }
        self.tokens.insert(id, token);
        Ok(())
    }
}

impl From<TrustRefusal> for Refusal {
    fn from(refusal: TrustRefusal) -> Self {
        Self::Trust(refusal)
    }
}
