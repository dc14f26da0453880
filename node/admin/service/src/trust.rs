//! The Trust service: join tokens and the switch to TLS. It is served only on the admin socket, because a join token
//! gives full control of the cluster. The HTTP API creates tokens for owners through `station`.

use std::time::Duration;

use autoradio_cluster::{
    caller::Requester,
    membership,
    raft::RaftHandle,
    trust::{JoinToken, TlsMode, TrustError},
};
use autoradio_machine::{Catalog, Command, Member, Token, TokenState, TrustCommand, login::Grant};
use autoradio_proto::{
    admin::{
        CreateTokenReply, CreateTokenRequest, ListTokensReply, ListTokensRequest, RevokeTokenReply, RevokeTokenRequest,
        SecureReply, SecureRequest, TokenInfo,
        trust_server::{Trust, TrustServer},
    },
    failure,
};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_text::{Action, shell};
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use super::{context::NodeHandle, error::from_raft};
use crate::context::Context;

/// Default lifetime of a join token. It gives the operator time to log in to the new node and use the token.
const TTL_DEFAULT_MS: u64 = 60 * 60 * 1_000;

/// How long a new or upgraded cluster gets to create its CA.
const CA_TIMEOUT: Duration = Duration::from_secs(4);

/// The Trust service. Calls fail while the daemon has no running node.
#[must_use]
pub fn trust_service(node: NodeHandle) -> TrustServer<impl Trust> {
    TrustServer::new(Service { node })
}

struct Service {
    node: NodeHandle,
}

impl Service {
    fn context(&self) -> Result<Context, Status> {
        self.node.context()
    }
}

fn failed(error: &TrustError) -> Status {
    Status::internal(error.to_string())
}

/// Creates a join token, and returns it with its record. A cluster that is about to create its CA is waited for.
///
/// # Errors
/// The cluster has no CA or no majority, or the lifetime or the number of tokens is too large.
pub async fn create_join_token(
    raft: &RaftHandle,
    asker: &Requester,
    ttl_ms: u64,
    learner: bool,
) -> Result<(JoinToken, Token), Status> {
    let keyring = raft.peers().keyring();
    let mut modes = keyring.watch_tls_mode();
    let has_ca = timeout(CA_TIMEOUT, modes.until(|mode| *mode != TlsMode::Plain)).await.is_ok();
    let credentials = keyring.credentials().filter(|_| has_ca);
    let credentials = credentials.ok_or_else(|| {
        failure::conflict(
            "this node has no certificate yet; to see what the cluster waits for, run radioctl cluster secure",
        )
    })?;
    let token = JoinToken::create(credentials.ca()).map_err(|error| failed(&error))?;
    let now_ms = raft.clock().now_ms();
    let ends_ms = now_ms.saturating_add(if ttl_ms == 0 { TTL_DEFAULT_MS } else { ttl_ms });
    let (id, verify_key) = (token.id(), token.verify_key());
    let create = TrustCommand::TokenCreate { id, verify_key, learner, now_ms, ends_ms };
    raft.propose_as(asker, Command::Trust(create)).await.map_err(|error| from_raft(&error))?;
    tracing::info!(token = %format_args!("{id:016x}"), learner, "created a join token");
    Ok((token, Token { verify_key, learner, made_ms: now_ms, ends_ms, state: TokenState::Open }))
}

pub(super) async fn create_token(
    context: &Context,
    asker: &Requester,
    request: CreateTokenRequest,
) -> Result<CreateTokenReply, Status> {
    let (token, made) = create_join_token(&context.raft, asker, request.ttl_ms, request.learner).await?;
    let info = Some(info(token.id(), &made, made.made_ms));
    Ok(CreateTokenReply { token: token.reveal(), info, host: context.name.clone() })
}

#[tonic::async_trait]
impl Trust for Service {
    async fn create_token(&self, request: Request<CreateTokenRequest>) -> Result<Response<CreateTokenReply>, Status> {
        let context = self.context()?;
        let asker = Requester::of(&request);
        create_token(&context, &asker, request.into_inner()).await.map(Response::new)
    }

    async fn list_tokens(&self, _request: Request<ListTokensRequest>) -> Result<Response<ListTokensReply>, Status> {
        let context = self.context()?;
        context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        let now_ms = context.clock.now_ms();
        let mut tokens = context.raft.read(|machine| {
            // A token that was valid for a millisecond records the key of an announced member.
            let all = machine.trust().tokens.iter().filter(|(_, token)| token.ends_ms > token.made_ms + 1);
            let created_by = |id| crate::grants::maker_name(&machine.catalog(), &Grant::JoinToken(id));
            all.map(|(id, token)| TokenInfo { created_by: created_by(*id), ..info(*id, token, now_ms) })
                .collect::<Vec<_>>()
        });
        tokens.sort_by(|a, b| (a.made_ms, &a.id).cmp(&(b.made_ms, &b.id)));
        Ok(Response::new(ListTokensReply { tokens }))
    }

    async fn revoke_token(&self, request: Request<RevokeTokenRequest>) -> Result<Response<RevokeTokenReply>, Status> {
        let context = self.context()?;
        let (asker, id) = (Requester::of(&request), request.into_inner().id);
        // The full token is accepted too, so that users need not look up its id.
        let number = u64::from_str_radix(id.trim(), 16).ok();
        let number = number.or_else(|| id.parse::<JoinToken>().ok().map(|token| token.id()));
        let number =
            number.ok_or_else(|| failure::invalid("invalid token id; list tokens with: radioctl token list"))?;
        let revoke = TrustCommand::TokenRevoke { id: number, now_ms: context.clock.now_ms() };
        context.raft.propose_as(&asker, Command::Trust(revoke)).await.map_err(|error| from_raft(&error))?;
        Ok(Response::new(RevokeTokenReply {}))
    }

    async fn secure(&self, _request: Request<SecureRequest>) -> Result<Response<SecureReply>, Status> {
        let context = self.context()?;
        context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        let catalog = context.raft.catalog();
        let waiting: Vec<_> =
            catalog.members.values().filter(|member| member.started() && !member.uses_tls()).collect();
        let unreached = context.peers.reachability().unreached();
        let advice = waiting.iter().filter_map(|member| advice(&catalog, member, unreached.contains_key(&member.id)));
        Ok(Response::new(SecureReply {
            done: context.peers.keyring().tls_mode() == TlsMode::Tls,
            advice: advice.collect(),
            waiting_for: waiting.iter().map(|member| membership::label(&catalog, member.id)).collect(),
            members: u32::try_from(catalog.members.len()).unwrap_or(u32::MAX),
        }))
    }
}

/// Advice for a member that cannot switch to TLS without an operator's help.
fn advice(catalog: &Catalog, member: &Member, is_unreachable: bool) -> Option<String> {
    let who = membership::label(catalog, member.id);
    is_unreachable.then(|| {
        format!(
            "{who} is unreachable: start autoradio-node there, or remove it if it is permanently lost{}",
            Action::RemoveNode.with(shell::quote(&who))
        )
    })
}

fn info(id: u64, token: &Token, now_ms: u64) -> TokenInfo {
    let (state, used_by, at_ms) = match &token.state {
        TokenState::Used { name, at_ms, .. } => ("used", name.clone(), *at_ms),
        TokenState::Revoked { at_ms } => ("revoked", String::new(), *at_ms),
        TokenState::Open if now_ms >= token.ends_ms => ("expired", String::new(), token.ends_ms),
        TokenState::Open => ("open", String::new(), 0),
    };
    TokenInfo {
        id: format!("{id:016x}"),
        role: if token.learner { "learner" } else { "voter" }.into(),
        state: state.into(),
        made_ms: token.made_ms,
        ends_ms: token.ends_ms,
        used_by,
        at_ms,
        left_ms: token.ends_ms.saturating_sub(now_ms),
        created_by: String::new(),
    }
}
