//! The connection to a node, and the RPCs that commands make on it.
//!
//! The futures here are boxed. Otherwise the code that connects, logs in and waits would be compiled again for each of
//! more than a hundred calls.

pub(crate) mod connect;
pub(crate) mod login;
mod time_zone;
pub(crate) mod tls;

use std::{
    io::{self, Write},
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use autoradio_proto::{
    admin::{admin_client::AdminClient, ops_client::OpsClient},
    consent::Consent,
};
use autoradio_text::sanitize;
use tokio::time::{Instant, timeout_at};
use tonic::{Code, Response, Status, service::interceptor::InterceptedService, transport::Channel};

use self::{
    connect::Target,
    login::{Bearer, Login},
};
use super::{
    error::{CliError, Effect},
    exit::Exit,
    options,
    output::{Output, OutputStyle, json::json_text},
};

/// Default timeout for commands that query external servers or hash many passwords.
const SLOW_COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

type Rpc<'a, T> = Boxed<'a, Result<Response<T>, Status>>;

/// The result of a command that ran to completion.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// Text for standard output.
    pub(crate) text: String,
    pub(crate) exit: Exit,
}

/// Connection and output options shared by all commands.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    pub(crate) target: Target,
    /// Whether an option has chosen the target.
    pub(crate) has_own_target: bool,
    /// Credentials, if a user was specified.
    pub(crate) login: Option<Login>,
    /// Timeout of one call. It covers both connecting and waiting for the response.
    pub(crate) timeout: Duration,
    /// Whether `--timeout` was given.
    pub(crate) has_own_timeout: bool,
    pub(crate) output: Output,
    pub(crate) style: OutputStyle,
    /// Print each JSON document on a single line, as `status --watch` needs.
    pub(crate) one_line: bool,
    /// Whether a call of this command has changed something.
    pub(crate) has_changed: Arc<AtomicBool>,
    pub(crate) consent: Consent,
}

impl Session {
    /// Builds a successful outcome in the selected output format.
    pub(crate) fn format_outcome<J: serde::Serialize>(
        &self,
        table: impl FnOnce() -> String,
        json: impl FnOnce() -> J,
    ) -> Outcome {
        let text = match self.output {
            Output::Table | Output::Csv => table(),
            Output::Json => json_text(&json(), self.one_line) + "\n",
        };
        Outcome { text, exit: Exit::Ok }
    }

    /// Prints warnings to standard error, unless they are part of the JSON output.
    pub(crate) fn warn(&self, warnings: &[String]) -> Result<(), CliError> {
        if self.output == Output::Json {
            return Ok(());
        }
        notify(&warnings.iter().map(|text| format!("Warning: {}\n", sanitize::line(text))).collect::<String>())
            .map(drop)
    }

    /// Writes notes to standard error, so that standard output holds only the secret.
    pub(crate) fn explain(&self, notes: &str) -> Result<(), CliError> {
        if self.output == Output::Json { Ok(()) } else { write!(io::stderr(), "{notes}").map_err(CliError::Output) }
    }

    /// The error that ends this command. Scripts take a refusal to mean that nothing has changed, so it must not be
    /// one after a change.
    pub(crate) fn final_error(&self, error: CliError) -> CliError {
        let is_explained = matches!(&error, CliError::Rejected { status, .. } if status.code() == Code::Unknown);
        if self.has_changed.load(Ordering::Relaxed) && !is_explained && error.exit() != Exit::TimedOut {
            CliError::PartlyDone(Box::new(error))
        } else {
            error
        }
    }

    /// The error of a command that adds `item`, after the node has reported that nothing changed.
    pub(crate) fn exists(&self, what: &str, item: &str) -> CliError {
        self.has_changed.store(false, Ordering::Relaxed);
        let status = Status::already_exists(format!("{item} already exists, so nothing was changed"));
        CliError::Rejected { what: what.into(), status }
    }

    /// This session with the timeout of a slow command, unless the user has chosen one.
    pub(crate) fn slow(&self) -> Self {
        Self { timeout: if self.has_own_timeout { self.timeout } else { SLOW_COMMAND_TIMEOUT }, ..self.clone() }
    }

    /// Connects and makes one RPC. The session's timeout covers both steps.
    pub(crate) fn call<'a, C: RpcClient, T: 'a, F>(
        &'a self,
        what: &'a str,
        effect: Effect,
        call: impl FnOnce(C) -> F + 'a,
    ) -> Boxed<'a, Result<T, CliError>>
    where
        F: Future<Output = Result<Response<T>, Status>> + 'a,
    {
        let start = move |connection: Connection| -> Rpc<'a, T> { Box::pin(call(C::on(connection))) };
        Box::pin(self.call_boxed(what, effect, Box::new(start)))
    }

    async fn call_boxed<'a, T: 'a>(
        &self,
        what: &str,
        effect: Effect,
        start: Box<dyn FnOnce(Connection) -> Rpc<'a, T> + 'a>,
    ) -> Result<T, CliError> {
        let deadline = Instant::now() + self.timeout;
        let connection = self.connect(deadline).await?;
        self.await_boxed(what, effect, deadline, start(connection)).await
    }

    /// Connects and, if there are credentials, logs in. Requests on the connection carry the auth token.
    pub(crate) fn connect(&self, deadline: Instant) -> Boxed<'_, Result<Connection, CliError>> {
        Box::pin(async move {
            let channel = self.target.connect(deadline).await?;
            let bearer = match (&self.login, &self.target) {
                // Log in only over the network. On the admin socket, the daemon identifies the caller by its peer
                // credentials.
                (Some(login), Target::Servers(..)) => {
                    self.await_response("logging in", Effect::Reads, deadline, login.log_in(channel.clone())).await?
                }
                _ => Bearer::default(),
            };
            // A question makes the command start again, so after its first change only a grave consequence stops it.
            let has_begun = self.consent == Consent::Ask && self.has_changed.load(Ordering::Relaxed);
            Ok(InterceptedService::new(
                channel,
                bearer.with_consent(if has_begun { Consent::Unstated } else { self.consent }),
            ))
        })
    }

    /// Waits for an RPC's response until `deadline`.
    pub(crate) fn await_response<'a, T: 'a>(
        &'a self,
        what: &'a str,
        effect: Effect,
        deadline: Instant,
        call: impl Future<Output = Result<Response<T>, Status>> + 'a,
    ) -> Boxed<'a, Result<T, CliError>> {
        Box::pin(self.await_boxed(what, effect, deadline, Box::pin(call)))
    }

    async fn await_boxed<T>(
        &self,
        what: &str,
        effect: Effect,
        deadline: Instant,
        call: Rpc<'_, T>,
    ) -> Result<T, CliError> {
        match timeout_at(deadline, call).await {
            Ok(Ok(response)) => {
                self.has_changed.fetch_or(effect == Effect::Changes, Ordering::Relaxed);
                Ok(response.into_inner())
            }
            Ok(Err(status)) => Err(rpc_error(what.into(), effect, status)),
            Err(_) => Err(CliError::TimedOut { what: what.into(), effect, limit: self.timeout }),
        }
    }
}

/// Ends a command whose result is already printed. Notices come last, so that a long result does not hide them.
pub(crate) fn notify(notices: &str) -> Result<Outcome, CliError> {
    write!(io::stderr(), "{}", sanitize::lines(notices)).map_err(CliError::Output)?;
    Ok(Outcome { text: String::new(), exit: Exit::Ok })
}

/// A channel that adds the auth token to each request.
pub(crate) type Connection = InterceptedService<Channel, Bearer>;

pub(crate) type Admin = AdminClient<Connection>;

pub(crate) type Ops = OpsClient<Connection>;

/// The client of a gRPC service.
pub(crate) trait RpcClient {
    fn on(connection: Connection) -> Self;
}

macro_rules! rpc_clients {
    ($($module:ident::$client:ident),*) => {$(
        impl RpcClient for autoradio_proto::admin::$module::$client<Connection> {
            fn on(connection: Connection) -> Self {
                Self::new(connection).max_decoding_message_size(RESPONSE_BYTES_MAX)
            }
        }
    )*};
}
rpc_clients!(
    admin_client::AdminClient,
    alerts_client::AlertsClient,
    aliases_client::AliasesClient,
    bin_client::BinClient,
    downloads_client::DownloadsClient,
    episodes_client::EpisodesClient,
    history_client::HistoryClient,
    library_client::LibraryClient,
    logins_client::LoginsClient,
    ops_client::OpsClient,
    passwords_client::PasswordsClient,
    people_client::PeopleClient,
    shows_client::ShowsClient
);

/// The largest response accepted, in bytes. Enough for tens of thousands of mounts.
pub(crate) const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// Converts a failed RPC into an error. `Status::source` is set only if tonic created the status locally for a
/// transport error. This distinguishes a lost connection from a rejection by the server.
pub(crate) fn rpc_error(what: String, effect: Effect, status: Status) -> CliError {
    match std::error::Error::source(&status) {
        Some(source) => {
            let root = std::iter::successors(Some(source), |error| (*error).source()).last();
            CliError::ConnectionLost { what, effect, reason: root.map_or_else(String::new, ToString::to_string) }
        }
        None => CliError::Rejected { what, status },
    }
}

/// Fails if the node did not store one of the settings. A node that is older than radioctl ignores unknown
/// settings. Without this check, the command could report success although an access restriction was not
/// applied.
pub(crate) fn check_supported<M: autoradio_settings::Settings>(
    what: &str,
    kind: &str,
    sent: &M,
    stored: Option<&M>,
) -> Result<(), CliError> {
    let Some(name) = stored.and_then(|stored| options::first_missing(sent, stored)) else { return Ok(()) };
    let reason = format!("the {kind} was saved without --{name}, which this node does not support; upgrade all nodes");
    Err(CliError::Rejected { what: what.into(), status: Status::unknown(reason) })
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use super::*;

    #[tokio::test]
    async fn refusal_after_a_change_says_so_and_loses_its_exit_code() {
        let session = crate::base::example::session(Output::Table);
        let refusal = || CliError::Rejected { what: "ban add".into(), status: Status::unavailable("no majority") };
        let respond = |effect| session.await_response("", effect, Instant::now(), async { Ok(Response::new(())) });

        respond(Effect::Reads).await.unwrap();
        assert_eq!(session.final_error(refusal()).exit(), Exit::NoMajority);

        respond(Effect::Changes).await.unwrap();
        let error = session.slow().final_error(refusal());
        assert_eq!(error.exit(), Exit::Failed);
        assert_eq!(error.to_string(), "the command stopped after some of its changes: ban add failed: no majority");
    }

    #[test]
    fn lost_connection_is_distinguished_from_rejection() {
        let lost = Status::from_error(Box::<dyn Error + Send + Sync>::from("connection reset"));
        let error = rpc_error("drain host1".into(), Effect::Changes, lost);
        assert_eq!(error.exit(), Exit::TimedOut, "{error}");
        let answered = rpc_error("drain host1".into(), Effect::Changes, Status::unavailable("no leader"));
        assert_eq!(answered.exit(), Exit::NoMajority);
    }
}
