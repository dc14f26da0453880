//! The `token` and `cluster secure` commands.

use std::{
    io::{self, IsTerminal, Write},
    time::Duration,
};

use autoradio_proto::admin::{
    CreateTokenReply, CreateTokenRequest, ListTokensRequest, RevokeTokenRequest, SecureReply, SecureRequest, TokenInfo,
    trust_client::TrustClient,
};
use autoradio_text::{sanitize, shell};
use clap::{Subcommand, ValueEnum};
use serde::Serialize;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Response, Status, transport::Channel};

use super::render;
use crate::base::{
    duration,
    error::{CliError, Effect},
    exit::Exit,
    session::{Outcome, Session, rpc_error},
};

/// Subcommands of `token`.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create a single-use join token (shown only once)
    #[command(visible_alias = "add")]
    Create {
        /// How long the token is valid, up to 7d
        #[arg(long, value_name = "TIME", default_value = "60m", value_parser = |text: &str| duration::parse_validity(text, duration::MINUTE))]
        ttl: Duration,
        /// Role of the new node; a learner serves listeners but never votes
        #[arg(long, value_enum, default_value_t)]
        role: Role,
    },
    /// List join tokens and their states
    List,
    /// Revoke a join token
    #[command(visible_alias = "delete")]
    Revoke {
        /// The token's id, as shown by token list
        id: String,
    },
}

/// Raft role of a node that joins with a token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Role {
    /// The node becomes a voter if the cluster has fewer than five voters
    #[default]
    Voter,
    /// The node serves listeners but never votes
    Learner,
}

/// How often `cluster secure` polls for progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

type Trust = TrustClient<Channel>;

/// JSON form of a join token.
#[derive(Debug, Serialize)]
struct Token {
    /// The token's id, in hexadecimal.
    id: String,
    /// `voter` or `learner`.
    role: String,
    /// `open`, `used`, `expired` or `revoked`.
    state: String,
    /// When the token was created, in milliseconds since the Unix epoch.
    made_ms: u64,
    /// When the token expires, in milliseconds since the Unix epoch.
    ends_ms: u64,
    /// Name of the node that joined with the token.
    used_by: Option<String>,
    created_by: Option<String>,
}

#[derive(Debug, Serialize)]
struct NewToken {
    token: String,
    #[serde(flatten)]
    info: Token,
}

#[derive(Debug, Serialize)]
struct Tokens {
    tokens: Vec<Token>,
}

#[derive(Debug, Serialize)]
struct RevokeOutput<'a> {
    revoked: &'a str,
}

#[derive(Debug, Serialize)]
struct SecureOutput {
    /// Whether plain connections are refused.
    secured: bool,
    /// Names of the members that have not switched to TLS yet.
    waiting_for: Vec<String>,
}

impl From<TokenInfo> for Token {
    fn from(info: TokenInfo) -> Self {
        let TokenInfo { id, role, state, made_ms, ends_ms, used_by, created_by, .. } = info;
        let known = |name: String| Some(name).filter(|name| !name.is_empty());
        Self { id, role, state, made_ms, ends_ms, used_by: known(used_by), created_by: known(created_by) }
    }
}

impl Session {
    pub(crate) async fn token(&self, command: &TokenCommand) -> Result<Outcome, CliError> {
        match command {
            TokenCommand::Create { ttl, role } => self.create_token(*ttl, *role).await,
            TokenCommand::List => {
                let call = async |mut trust: Trust| trust.list_tokens(ListTokensRequest {}).await;
                let tokens = self.call_trust("token list", Effect::Reads, call).await?.tokens;
                let to_json = || Tokens { tokens: tokens.iter().cloned().map(Token::from).collect() };
                Ok(self.format_outcome(|| render::tokens(&tokens, self.style), to_json))
            }
            TokenCommand::Revoke { id } => {
                let request = RevokeTokenRequest { id: id.clone() };
                let call = async |mut trust: Trust| trust.revoke_token(request).await;
                self.call_trust("token revoke", Effect::Changes, call).await?;
                Ok(self.format_outcome(|| "Revoked the token.\n".into(), || RevokeOutput { revoked: id }))
            }
        }
    }

    async fn create_token(&self, ttl: Duration, role: Role) -> Result<Outcome, CliError> {
        let ttl_ms = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        let request = CreateTokenRequest { ttl_ms, learner: role == Role::Learner };
        let call = async |mut trust: Trust| trust.create_token(request).await;
        let what = "token create";
        let CreateTokenReply { token, info, host } = self.call_trust(what, Effect::Changes, call).await?;
        let info = info.ok_or_else(|| CliError::Incomplete { what: what.into(), lacks: "the token's id" })?;
        if io::stdout().is_terminal() {
            // The hint goes to standard error, so that standard output holds only the token.
            let host = shell::quote(&host);
            let valid = duration::show(ttl);
            let hint = format!(
                "This token admits one node and expires in {valid}. On the new node, run: autoradio-node join {host}"
            );
            let _ = writeln!(io::stderr(), "{hint}");
        }
        Ok(self.format_outcome(
            || format!("{}\n", sanitize::line(&token)),
            || NewToken { token: token.clone(), info: info.clone().into() },
        ))
    }

    pub(crate) async fn secure(&self, wait: Duration) -> Result<Outcome, CliError> {
        let (what, deadline) = ("cluster secure", Instant::now() + wait);
        let mut last_progress = Vec::new();
        loop {
            let call = async |mut trust: Trust| trust.secure(SecureRequest {}).await;
            let SecureReply { done, waiting_for, members, advice } = self.call_trust(what, Effect::Reads, call).await?;
            let timed_out = Instant::now() >= deadline;
            if done || timed_out {
                let text = || if done { secured(members) } else { timeout_message(&waiting_for, &advice, wait) };
                let outcome =
                    self.format_outcome(text, || SecureOutput { secured: done, waiting_for: waiting_for.clone() });
                return Ok(Outcome { exit: if done { Exit::Ok } else { Exit::TimedOut }, ..outcome });
            }
            let progress = [waiting_for, advice].concat();
            if progress != last_progress {
                // The progress line is only informational, so a failed write is ignored.
                let _ = writeln!(io::stderr(), "waiting for: {}", sanitize::line(&progress.join("; ")));
                last_progress = progress;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Like [`Session::call`], for `Trust` RPCs, which require the admin socket.
    async fn call_trust<T, F>(&self, what: &str, effect: Effect, call: impl FnOnce(Trust) -> F) -> Result<T, CliError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + self.timeout;
        let trust = TrustClient::new(self.target.connect_to_socket(what, deadline).await?);
        match timeout_at(deadline, call(trust)).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(rpc_error(what.into(), effect, status)),
            Err(_) => Err(CliError::TimedOut { what: what.into(), effect, limit: self.timeout }),
        }
    }
}

fn secured(members: u32) -> String {
    format!(
        "All {members} nodes now use TLS with each other; plain connections are refused.\n\
        To add another node: radioctl token create\n"
    )
}

fn timeout_message(waiting_for: &[String], advice: &[String], wait: Duration) -> String {
    let mut text = format!(
        "Timed out after {} waiting for {}. Until then, the nodes accept plain connections from their addresses.\n",
        duration::show(wait),
        sanitize::line(&waiting_for.join(", "))
    );
    for advice in advice {
        text.push_str(&format!("{}.\n", sanitize::line(advice)));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_names_pending_nodes_and_advice() {
        let advice = "host3 was added but has never started. Start autoradio-node on that machine".to_owned();
        let text = timeout_message(&["host3".into()], &[advice], Duration::from_secs(120));
        assert!(text.contains("waiting for host3.") && text.ends_with("on that machine.\n"), "{text}");
    }
}
