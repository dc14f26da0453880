//! The `token` and `cluster secure` commands.

use std::{
    io::{self, IsTerminal, Write},
    time::Duration,
};

use autoradio_proto::admin::{
    CreateTokenReply, CreateTokenRequest, ListTokensRequest, RevokeTokenRequest, SecureReply, SecureRequest, TokenInfo,
    trust_client::TrustClient,
};
use autoradio_text::shell;
use serde::Serialize;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Response, Status, transport::Channel};

use crate::{
    args::{Role, TokenCommand},
    command::{Outcome, Session, failed},
    duration,
    error::{CliError, Effect},
    exit::Exit,
    render, sanitize,
};

/// How often `cluster secure` polls for progress.
const LOOK_EVERY: Duration = Duration::from_millis(500);

type Trust = TrustClient<Channel>;

/// JSON form of a join token.
#[derive(Debug, Serialize)]
struct Token {
    /// Hexadecimal.
    id: String,
    /// `voter` or `learner`.
    role: String,
    /// `open`, `used`, `expired` or `revoked`.
    state: String,
    /// Milliseconds since the Unix epoch.
    made_ms: u64,
    /// Milliseconds since the Unix epoch.
    ends_ms: u64,
    /// Name of the node that joined with the token.
    used_by: Option<String>,
}

#[derive(Debug, Serialize)]
struct Made {
    token: String,
    #[serde(flatten)]
    info: Token,
}

#[derive(Debug, Serialize)]
struct Tokens {
    tokens: Vec<Token>,
}

#[derive(Debug, Serialize)]
struct Revoked<'a> {
    revoked: &'a str,
}

#[derive(Debug, Serialize)]
struct Secured {
    /// Whether plain connections are refused.
    secured: bool,
    /// Names of the members that have not switched to TLS yet.
    waiting_for: Vec<String>,
}

impl From<TokenInfo> for Token {
    fn from(info: TokenInfo) -> Self {
        let TokenInfo { id, role, state, made_ms, ends_ms, used_by, .. } = info;
        Self { id, role, state, made_ms, ends_ms, used_by: Some(used_by).filter(|name| !name.is_empty()) }
    }
}

impl Session {
    pub(crate) async fn token(&self, command: &TokenCommand) -> Result<Outcome, CliError> {
        match command {
            TokenCommand::Create { ttl, role } => self.create_token(*ttl, *role).await,
            TokenCommand::List => {
                let ask = async |mut trust: Trust| trust.list_tokens(ListTokensRequest {}).await;
                let tokens = self.ask_socket("token list", Effect::Reads, ask).await?.tokens;
                let listed = || Tokens { tokens: tokens.iter().cloned().map(Token::from).collect() };
                Ok(self.done(|| render::tokens(&tokens, self.look), listed))
            }
            TokenCommand::Revoke { id } => {
                let request = RevokeTokenRequest { id: id.clone() };
                let ask = async |mut trust: Trust| trust.revoke_token(request).await;
                self.ask_socket("token revoke", Effect::Changes, ask).await?;
                Ok(self.done(|| "Revoked the token.\n".into(), || Revoked { revoked: id }))
            }
        }
    }

    async fn create_token(&self, ttl: Duration, role: Role) -> Result<Outcome, CliError> {
        let ttl_ms = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        let request = CreateTokenRequest { ttl_ms, learner: role == Role::Learner };
        let ask = async |mut trust: Trust| trust.create_token(request).await;
        let what = "token create";
        let CreateTokenReply { token, info, host } = self.ask_socket(what, Effect::Changes, ask).await?;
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
        Ok(self.done(
            || format!("{}\n", sanitize::line(&token)),
            || Made { token: token.clone(), info: info.clone().into() },
        ))
    }

    pub(crate) async fn secure(&self, wait: Duration) -> Result<Outcome, CliError> {
        let (what, deadline) = ("cluster secure", Instant::now() + wait);
        let mut told = Vec::new();
        loop {
            let ask = async |mut trust: Trust| trust.secure(SecureRequest {}).await;
            let SecureReply { done, waiting_for, members, advice } =
                self.ask_socket(what, Effect::Changes, ask).await?;
            let late = Instant::now() >= deadline;
            if done || late {
                let text = || if done { secured(members) } else { not_yet(&waiting_for, &advice, wait) };
                let outcome = self.done(text, || Secured { secured: done, waiting_for: waiting_for.clone() });
                return Ok(Outcome { exit: if done { Exit::Ok } else { Exit::TimedOut }, ..outcome });
            }
            let news = [waiting_for, advice].concat();
            if news != told {
                // Progress is informational, and a failure to print it has nowhere to be reported.
                let _ = writeln!(io::stderr(), "waiting for: {}", sanitize::line(&news.join("; ")));
                told = news;
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Like [`Session::call`], for `Trust` RPCs, which require the admin socket.
    async fn ask_socket<T, F>(&self, what: &str, effect: Effect, call: impl FnOnce(Trust) -> F) -> Result<T, CliError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + self.timeout;
        let trust = TrustClient::new(self.target.connect_to_socket(what, deadline).await?);
        match timeout_at(deadline, call(trust)).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(failed(what.into(), effect, status)),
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

fn not_yet(waiting_for: &[String], advice: &[String], wait: Duration) -> String {
    let mut text = format!(
        "Timed out after {} waiting for {}. Both plain and TLS connections are accepted for now; the switch completes \
        automatically once every node uses TLS.\n",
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
    fn who_holds_a_change_up_is_named_with_what_to_do() {
        let advice = "host3 was added and has never started: start autoradio-node there".to_owned();
        let text = not_yet(&["host3".into()], &[advice], Duration::from_secs(120));
        assert!(text.contains("waiting for host3.") && text.ends_with("start autoradio-node there.\n"), "{text}");
    }
}

//~ LOOK_EVERY>POLL_INTERVAL Made>NewToken Revoked>RevokeOutput Secured>SecureOutput ask>call ask_socket>call_trust listed>to_json told>last_progress news>progress late>timed_out not_yet>timeout_message who_holds_a_change_up_is_named_with_what_to_do>timeout_names_pending_nodes_and_advice
