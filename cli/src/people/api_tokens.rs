//! The `api-token` and `console` commands.

use std::time::Duration;

use autoradio_proto::admin::{
    ApiTokenInfo, CreateApiTokenReply, CreateApiTokenRequest, CreateConsoleLinkRequest, ListApiTokensRequest,
    RevokeApiTokenRequest, logins_client::LoginsClient,
};
use autoradio_text::{
    duration::{DurationError, SECOND},
    quantity::Ambiguous,
    sanitize,
};
use serde_json::{Value, json};

use super::render;
use crate::base::{
    duration,
    error::{CliError, Effect},
    session::{Connection, Outcome, Session},
};

type Logins = LoginsClient<Connection>;

/// Subcommands of `api-token`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ApiTokenCommand {
    /// Create a token for the HTTP API (shown only once)
    #[command(after_help = "Example: radioctl api-token create --role operator --prefix /dj/ --name scheduler")]
    #[command(visible_alias = "add")]
    Create {
        /// The token's role
        #[arg(long, value_parser = ["owner", "operator", "viewer"])]
        role: String,
        /// Path prefix of the mounts that an operator manages, such as /dj/; use / for all mounts
        #[arg(long, value_name = "PATH")]
        prefix: Option<String>,
        /// A label that appears in the token list and the audit log
        #[arg(long)]
        name: Option<String>,
        /// How long the token is valid, such as 90d; by default it never expires
        #[arg(long, value_name = "TIME", value_parser = parse_lifetime)]
        expires: Option<Duration>,
    },
    /// List the API tokens
    #[command(after_help = "Example: radioctl api-token list")]
    List,
    /// Revoke an API token on all nodes
    #[command(after_help = "Example: radioctl api-token revoke 5f0c2a9e41b7d368")]
    #[command(visible_alias = "delete")]
    Revoke {
        /// The token's id or name, as shown by api-token list
        id: String,
    },
}

fn parse_lifetime(text: &str) -> Result<Duration, DurationError> {
    // The console asks for days.
    if text.trim().parse::<f64>().is_ok() {
        return Err(Ambiguous(format!("{text}s"), format!("{text}d")).into());
    }
    match duration::parse_s(text)? {
        0 => Err(DurationError::TooShort(SECOND)),
        seconds => Ok(Duration::from_secs(seconds.into())),
    }
}

/// The JSON form of a token. A missing value is `null`.
fn to_json(token: &ApiTokenInfo) -> Value {
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    json!({
        "id": token.id, "name": text(&token.name), "role": token.role, "prefix": text(&token.prefix),
        "created_by": token.created_by, "created_ms": token.created_ms,
        "expires_ms": (token.expires_ms != 0).then_some(token.expires_ms),
    })
}

impl Session {
    pub(crate) async fn api_token(&self, command: &ApiTokenCommand) -> Result<Outcome, CliError> {
        match command {
            ApiTokenCommand::Create { role, prefix, name, expires } => {
                self.create_api_token(CreateApiTokenRequest {
                    name: name.clone().unwrap_or_default(),
                    role: role.clone(),
                    prefix: prefix.clone().unwrap_or_default(),
                    valid_s: expires.map_or(0, |lifetime| lifetime.as_secs()),
                })
                .await
            }
            ApiTokenCommand::List => {
                let call = async |mut logins: Logins| logins.list_api_tokens(ListApiTokensRequest {}).await;
                let tokens = self.call("api-token list", Effect::Reads, call).await?.tokens;
                let as_json = || json!({"tokens": tokens.iter().map(to_json).collect::<Vec<_>>()});
                Ok(self.format_outcome(|| render::api_tokens(&tokens, self.style), as_json))
            }
            ApiTokenCommand::Revoke { id } => {
                let (what, request) = ("api-token revoke", RevokeApiTokenRequest { id: id.clone() });
                let call = async |mut logins: Logins| logins.revoke_api_token(request).await;
                let token = self.call(what, Effect::Changes, call).await?.token;
                let id = token.ok_or_else(|| CliError::Incomplete { what: what.into(), lacks: "the token" })?.id;
                let as_text = || format!("Revoked the API token {}.\n", sanitize::line(&id));
                Ok(self.format_outcome(as_text, || json!({"revoked": id})))
            }
        }
    }

    async fn create_api_token(&self, request: CreateApiTokenRequest) -> Result<Outcome, CliError> {
        let what = "api-token create";
        let call = async |mut logins: Logins| logins.create_api_token(request).await;
        let CreateApiTokenReply { token, secret } = self.call(what, Effect::Changes, call).await?;
        let token = token.ok_or_else(|| CliError::Incomplete { what: what.into(), lacks: "the token's id" })?;
        self.explain(&render::new_api_token(&token))?;
        let as_json = || {
            let mut fields = to_json(&token);
            fields["token"] = secret.as_str().into();
            fields
        };
        Ok(self.format_outcome(|| sanitize::line(&secret) + "\n", as_json))
    }

    pub(crate) async fn console(&self) -> Result<Outcome, CliError> {
        let call = async |mut logins: Logins| logins.create_console_link(CreateConsoleLinkRequest {}).await;
        let link = self.call("console", Effect::Changes, call).await?;
        self.explain(&render::console_link_notes(&link, self.style))?;
        let advice = (!link.advice.is_empty()).then_some(&link.advice);
        let as_json = || json!({"url": link.url, "expires_ms": link.expires_ms, "advice": advice});
        Ok(self.format_outcome(|| sanitize::line(&link.url) + "\n", as_json))
    }
}
