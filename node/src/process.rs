//! Runs a subcommand, handles signals and chooses the exit code.

use std::{
    future::poll_fn,
    io::IsTerminal,
    path::{Path, PathBuf},
    process::ExitCode,
    task::{Context, Poll},
    time::Duration,
};

use autoradio_cluster::trust::read_token;
use autoradio_machine::{Setting, Settings};
use autoradio_proto::admin::{
    InitRequest, JoinRequest, SettingValue, SetupReply, StateRequest, setup_client::SetupClient,
};
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use autoradio_store::StoreError;
use autoradio_watchdog::{self as watchdog, Shutdown, notify};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::{
    config::{
        Config, HostFacts,
        args::{CliCommand, Options},
        resolve,
    },
    daemon::{Daemon, SetupError, Start, StartError, identity, socket},
    log, next_steps, progress, restart, service,
};

/// Exit code for all other failures.
const EXIT_FAILURE: u8 = 1;

/// Exit code after Raft failed permanently. systemd restarts the process.
pub const EXIT_FATAL: u8 = 70;

/// Exit code for a failed or full disk (`EX_IOERR`). systemd restarts the process until the disk works again.
pub const EXIT_DISK: u8 = 74;

/// Exit code for a damaged or copied store (`EX_DATAERR`). A restart does not help: an operator must act.
pub const EXIT_DAMAGED: u8 = 65;

/// The exit code for an error from [`run`].
pub fn exit_code(error: &anyhow::Error) -> ExitCode {
    let start = match error.downcast_ref::<SetupError>() {
        Some(SetupError::Start(start)) => Some(start),
        _ => error.downcast_ref::<StartError>(),
    };
    match start {
        Some(
            StartError::DuplicateNodeId(_)
            | StartError::Store(StoreError::Damaged { .. } | StoreError::MovedAside { .. }),
        ) => ExitCode::from(EXIT_DAMAGED),
        Some(StartError::Store(StoreError::Io { .. } | StoreError::SnapshotLost { .. })) => ExitCode::from(EXIT_DISK),
        _ => ExitCode::FAILURE,
    }
}

/// Formats an error from [`run`] with its causes, skipping causes that the message already contains.
#[must_use]
pub fn explain(error: &anyhow::Error) -> String {
    error
        .chain()
        .skip(1)
        .map(ToString::to_string)
        .fold(error.to_string(), |text, cause| if text.contains(&cause) { text } else { format!("{text}: {cause}") })
}

/// The error for a join token passed as an argument.
const TOKEN_IN_ARGV: &str = "do not put a join token in the command line or the environment, where other users can read it: \
omit it to be prompted, or use --token-file FILE (- for standard input). This token may have been exposed; \
run radioctl token revoke on a member";

/// Timeout for querying a running daemon's membership.
const STATE_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for an `init` or `join` request. It exceeds the daemon's own timeouts for those operations.
const RPC_TIMEOUT: Duration = Duration::from_secs(140);

/// Runs the command and returns when the process should exit. Starts the watchdog's shutdown deadline before stopping
/// the daemon.
///
/// # Errors
/// The command failed. The error is meant for the user.
pub async fn run(command: CliCommand, shutdown: &Shutdown) -> anyhow::Result<ExitCode> {
    let (options, join) = match command {
        CliCommand::Version => {
            log::print_output(format_args!("autoradio-node {}", autoradio_version::DESCRIPTION));
            return Ok(ExitCode::SUCCESS);
        }
        CliCommand::Generate { dir } => {
            crate::generate::write(&dir)?;
            return Ok(ExitCode::SUCCESS);
        }
        CliCommand::CheckConfig { file, options } => return Ok(check_config(file.as_deref(), options)),
        CliCommand::Demo { seconds } => {
            autoradio_demo::run::<crate::demo::InProcessNode>(seconds).await?;
            return Ok(ExitCode::SUCCESS);
        }
        CliCommand::Run(options) => {
            return serve(configure(&options, HostFacts::gather_at_boot(&options))?, shutdown).await;
        }
        CliCommand::Init(options) => (options, None),
        CliCommand::Join { host, token_file, token, extra, options } => {
            anyhow::ensure!(token.is_none() && extra.is_none(), "{TOKEN_IN_ARGV}");
            (options, Some((host, token_file)))
        }
    };
    let config = configure(&options, HostFacts::gather(&options))?;
    if is_member_already(&config).await? {
        return Ok(ExitCode::SUCCESS);
    }
    let start = match join {
        None => Start::Init,
        Some((host, token_file)) => how_to_join(host, token_file.as_deref())?,
    };
    let _progress = progress::show(&config);
    if let Some(path) = &config.admin_socket
        && let Some(reply) = call_daemon(path, &start, &config.given).await?
    {
        // Only a client prints the warnings. A daemon has already logged them.
        let words = std::env::args_os().skip(2).map(|word| word.to_string_lossy().into_owned());
        reply.warnings.iter().chain(&ignored_options(words)).for_each(log::print_error);
        next_steps::print(&reply, &start, Some(path)).await;
        return Ok(ExitCode::SUCCESS);
    }
    service::refuse_root(&config.data_dir)?;
    let mut signals = Signals::install(shutdown)?;
    let Some(daemon) = signals.unless_stopped(Daemon::open(config)).await else { return Ok(ExitCode::SUCCESS) };
    let daemon = daemon?;
    match signals.unless_stopped(daemon.start(start.clone())).await {
        None => return Ok(stop(daemon, 0, shutdown).await),
        Some(Ok(reply)) => {
            // The output of a daemon is a log unless it is a terminal, and a log must not contain a login link.
            let socket = daemon.config().admin_socket.clone().filter(|_| std::io::stdout().is_terminal());
            next_steps::print(&reply, &start, socket.as_deref()).await;
        }
        Some(Err(error @ SetupError::NotSettled { .. })) => log::print_error(&error),
        Some(Err(error)) => {
            // The error decides the exit code.
            let _code = stop(daemon, EXIT_FAILURE, shutdown).await;
            return Err(error.into());
        }
    }
    service::report_mistakes(&daemon);
    run_until_stopped(daemon, signals, shutdown).await
}

fn check_config(file: Option<&Path>, options: Vec<String>) -> ExitCode {
    match crate::config::check(file, options) {
        Ok(notes) => {
            notes.iter().for_each(log::print_error);
            log::print_output(format_args!("the configuration is valid"));
            ExitCode::SUCCESS
        }
        Err(mistakes) => {
            mistakes.iter().for_each(log::print_error);
            ExitCode::FAILURE
        }
    }
}

/// Whether the node is already a cluster member, according to the running daemon or the data directory.
async fn is_member_already(config: &Config) -> anyhow::Result<bool> {
    if let Some(path) = &config.admin_socket
        && let Some(channel) = socket::connect(path).await?
    {
        let mut daemon = SetupClient::new(channel);
        let state = tokio::time::timeout(STATE_TIMEOUT, daemon.state(StateRequest {})).await??.into_inner();
        if state.initialised {
            log::print_output(format_args!("{} is a member of cluster {} already", state.name, state.cluster_id));
        }
        return Ok(state.initialised);
    }
    let Some(found) = identity::on_disk_for(config, &Start::Init)? else { return Ok(false) };
    let cluster = autoradio_machine::hex_id(found.identity.cluster_id);
    log::print_output(format_args!(
        "{} is a member of cluster {cluster} already; start it with: autoradio-node run",
        config.name
    ));
    Ok(true)
}

fn how_to_join(host: String, token_file: Option<&Path>) -> anyhow::Result<Start> {
    let credentials = std::env::var_os("CREDENTIALS_DIRECTORY").map(PathBuf::from);
    Ok(Start::JoinByToken(host, read_token(token_file, credentials)?))
}

fn configure(options: &Options, facts: HostFacts) -> anyhow::Result<Config> {
    let config = resolve(options, &facts)?;
    if let Some(complaint) = config.places.shortage_warning() {
        tracing::warn!("this process: {complaint}");
    }
    Ok(config)
}

/// `autoradio-node run`.
async fn serve(config: Config, shutdown: &Shutdown) -> anyhow::Result<ExitCode> {
    let _progress = progress::show(&config);
    service::refuse_root(&config.data_dir)?;
    let mut signals = Signals::install(shutdown)?;
    let Some(daemon) = signals.unless_stopped(Daemon::open(config)).await else { return Ok(ExitCode::SUCCESS) };
    let daemon = daemon?;
    daemon.set_config_loader(crate::config::reload);
    match signals.unless_stopped(daemon.start(Start::Existing)).await {
        None => return Ok(stop(daemon, 0, shutdown).await),
        Some(Ok(reply)) => notify::ready(&format!("node {} of cluster {}", reply.node_id, reply.cluster_id)),
        Some(Err(SetupError::Start(StartError::NotInitialised))) => {
            let next = service::waiting(&daemon.config()).await;
            tracing::warn!("{next}");
            notify::ready(&next);
        }
        Some(Err(error)) => {
            // The error decides the exit code.
            let _code = stop(daemon, EXIT_FAILURE, shutdown).await;
            return Err(error.into());
        }
    }
    service::start(&daemon);
    run_until_stopped(daemon, signals, shutdown).await
}

/// The signals that stop or restart the process.
struct Signals {
    end: Vec<Signal>,
    /// The restart signal (SIGUSR2). `None` once the task that waits for a restart has taken it.
    restart: Option<Signal>,
}

impl Signals {
    fn install(shutdown: &Shutdown) -> std::io::Result<Self> {
        let all = watchdog::signals();
        let signals = all.iter().map(|number| signal(SignalKind::from_raw(*number))).collect::<Result<_, _>>()?;
        shutdown.install(&all)?;
        Ok(Self { end: signals, restart: Some(signal(SignalKind::user_defined2())?) })
    }

    async fn received(&mut self) {
        let poll = |cx: &mut Context<'_>| {
            let has_come = self.end.iter_mut().any(|signal| signal.poll_recv(cx).is_ready());
            if has_come { Poll::Ready(()) } else { Poll::Pending }
        };
        poll_fn(poll).await;
    }

    /// Awaits `future`, or cancels it and returns `None` if a stop signal arrives first.
    async fn unless_stopped<T>(&mut self, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            done = future => Some(done),
            () = self.received() => None,
        }
    }
}

/// Runs until a signal arrives or Raft fails. Spawns a task, because the watchdog monitors only the runtime's threads.
async fn run_until_stopped(daemon: Daemon, signals: Signals, shutdown: &Shutdown) -> anyhow::Result<ExitCode> {
    let ended = tokio::spawn(wait_and_stop(daemon, signals, shutdown.clone())).await;
    ended.map_err(|error| anyhow::anyhow!("the shutdown task failed: {error}"))
}

async fn wait_and_stop(daemon: Daemon, mut signals: Signals, shutdown: Shutdown) -> ExitCode {
    let mut contexts = daemon.watch_context();
    let mut restart = Box::pin(restart::due(signals.restart.take(), daemon.watch_context()));
    let code = loop {
        tokio::select! {
            () = signals.received() => break 0,
            has_node = &mut restart => {
                if has_node {
                    signals.unless_stopped(daemon.hand_over_connections()).await;
                }
                break 0;
            }
            reason = daemon.fatal() => {
                tracing::error!(%reason, "Raft has failed permanently; exiting");
                let disk = contexts.value().ok().filter(|context| context.raft.status().storage_failed);
                break match disk {
                    Some(context) => {
                        let dir = context.config.data_dir.display();
                        log::print_error(format_args!(
                            "the disk that holds {dir} failed: {reason}; exiting, because writes are no longer durable. The \
                            node can be restarted once the disk works again"
                        ));
                        EXIT_DISK
                    }
                    None => {
                        log::print_error(format_args!("Raft has failed permanently: {reason}"));
                        EXIT_FATAL
                    }
                };
            }
            Ok(()) = contexts.changed() => {
                let cluster = contexts.latest().map(|context| context.raft.cluster_id());
                if let Ok(cluster) = cluster {
                    notify::status(&format!("member of cluster {}", autoradio_machine::hex_id(cluster)));
                }
            }
        }
    };
    stop(daemon, code, &shutdown).await
}

/// Stops the daemon. If that takes too long, the watchdog exits the process with `code`.
async fn stop(daemon: Daemon, code: u8, shutdown: &Shutdown) -> ExitCode {
    notify::stopping();
    if code != 0 {
        shutdown.begin(code);
    }
    daemon.stop().await;
    code.into()
}

/// Sends `init` or `join` to the running daemon. Returns `None` if no daemon is running.
async fn call_daemon(path: &Path, start: &Start, given: &Settings) -> anyhow::Result<Option<SetupReply>> {
    let Some(channel) = socket::connect(path).await? else { return Ok(None) };
    let mut client = SetupClient::new(channel);
    let value =
        |(setting, text): (&Setting, &String)| SettingValue { name: setting.name().into(), value: text.clone() };
    let settings = given.iter().map(value).collect();
    let asked = async {
        match start {
            Start::JoinByToken(host, token) => {
                client.join(JoinRequest { host: host.clone(), token: token.reveal(), settings }).await
            }
            Start::Init | Start::Existing => client.init(InitRequest { settings }).await,
        }
    };
    match tokio::time::timeout(RPC_TIMEOUT, asked).await {
        Ok(Ok(reply)) => Ok(Some(reply.into_inner())),
        Ok(Err(status)) => anyhow::bail!("{}", status.message()),
        Err(_) => anyhow::bail!("the daemon did not respond within {RPC_TIMEOUT:?}; see its log"),
    }
}

/// A warning about the per-node options in `words`. A daemon that is already running ignores them.
fn ignored_options(words: impl Iterator<Item = String>) -> Option<String> {
    const TAKEN: [&str; 9] = [
        "--domain",
        "--acme-email",
        "--acme-directory",
        "--hsts",
        "--nameservers",
        "--lb-policy",
        "--hold",
        "--autopilot",
        "--sources-need-majority",
    ];
    // These options affect only this command: how it reaches the daemon, and how it logs.
    const OWN: [&str; 4] = ["--token-file", "--admin-socket", "--log-level", "--log-format"];
    let names =
        words.filter(|word| word.starts_with("--")).map(|word| word.split('=').next().unwrap_or_default().to_owned());
    let left: Vec<_> = names.filter(|name| !TAKEN.iter().chain(&OWN).any(|known| known == name)).collect();
    (!left.is_empty()).then(|| {
        format!(
            "the daemon is already running and ignores {}. Set these options in /etc/autoradio/autoradio.toml, then \
            restart the daemon",
            left.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: the message repeated "Permission denied" and did not suggest running as root.
    #[test]
    fn error_shows_its_cause_once_and_a_fix() {
        let source = std::io::Error::from(std::io::ErrorKind::PermissionDenied);
        let message = explain(&StartError::DataDir { dir: "/var/lib/autoradio".into(), source }.into());
        assert_eq!(message, "/var/lib/autoradio: permission denied; run this as root, or choose another --data-dir");
        assert_eq!(explain(&anyhow::anyhow!("no room").context("it failed")), "it failed: no room");
    }

    /// Regression: `init --public-ip 203.0.113.7` reported success although the running daemon ignored the option.
    #[test]
    fn options_that_a_running_daemon_does_not_take_are_named() {
        let message = |line: &str| ignored_options(line.split(' ').map(str::to_owned));
        assert_eq!(message("--domain=radio.test --hold 30s --token-file - host1"), None);
        let left = message("--public-ip=203.0.113.7 --domain radio.test --max-clients 5000").unwrap();
        assert!(left.contains("ignores --public-ip, --max-clients."), "{left}");
    }
}
