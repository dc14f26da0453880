//! The process: command line in, exit code out.

use std::{
    future::poll_fn,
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
use autoradio_store::StoreError;
use autoradio_text::shell;
use autoradio_watched::{News, Watched};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::{
    config::{
        Config, Facts,
        args::{CliCommand, Options},
        resolve,
    },
    daemon::{Daemon, SetupError, Start, StartError, identity, socket},
    log, notify, progress, restart, service,
    watchdog::{self, Ending},
};

/// What any other failure ends with.
const EXIT_FAILURE: u8 = 1;

/// The consensus stopped for good: systemd starts the process again.
pub const EXIT_FATAL: u8 = 70;

/// The disk failed, or is full: systemd starts the process again, and it comes back when the disk does (`EX_IOERR`).
pub const EXIT_DISK: u8 = 74;

/// The store is damaged, or one of two copies: starting again is of no use, somebody has to act (`EX_DATAERR`).
pub const EXIT_DAMAGED: u8 = 65;

/// The exit code for what [`run`] failed with.
#[must_use]
pub fn exit_code(error: &anyhow::Error) -> ExitCode {
    let start = match error.downcast_ref::<SetupError>() {
        Some(SetupError::Start(start)) => Some(start),
        _ => error.downcast_ref::<StartError>(),
    };
    match start {
        Some(StartError::Twin(_) | StartError::Store(StoreError::Damaged { .. } | StoreError::MovedAside { .. })) => {
            ExitCode::from(EXIT_DAMAGED)
        }
        Some(StartError::Store(StoreError::Io { .. } | StoreError::SnapshotLost { .. })) => ExitCode::from(EXIT_DISK),
        _ => ExitCode::FAILURE,
    }
}

/// Why [`run`] failed, in words for who ran it: with its causes, as far as they are not in them already.
#[must_use]
pub fn explain(error: &anyhow::Error) -> String {
    error
        .chain()
        .skip(1)
        .map(ToString::to_string)
        .fold(error.to_string(), |text, cause| if text.contains(&cause) { text } else { format!("{text}: {cause}") })
}

/// What a token in the command line is answered with.
const IN_ARGV: &str = "a join token does not belong into a command line or the environment, where others read it: leave \
    it out and it is asked for, or give it by --token-file FILE (- for standard input). The one that was given may have \
    been seen: radioctl token revoke, on a member";

/// How long a daemon is given to say whether it is a member.
const STATE_TIMEOUT: Duration = Duration::from_secs(5);

/// Longer than the daemon gives itself to become a node.
const RPC_TIMEOUT: Duration = Duration::from_secs(140);

/// Carries the command out; returns when the process is to end, and says before that it will.
///
/// # Errors
/// Why it could not be carried out, for the person who ran it.
pub async fn run(command: CliCommand, ending: &Ending) -> anyhow::Result<ExitCode> {
    let (options, join) = match command {
        CliCommand::Version => {
            log::answer(format_args!("autoradio-node {}", env!("CARGO_PKG_VERSION")));
            return Ok(ExitCode::SUCCESS);
        }
        CliCommand::Generate { dir } => {
            crate::generate::write(&dir)?;
            return Ok(ExitCode::SUCCESS);
        }
        CliCommand::Demo { seconds } => {
            crate::demo::run(seconds).await?;
            return Ok(ExitCode::SUCCESS);
        }
        CliCommand::Run(options) => return serve(configure(&options, Facts::gather_at_boot(&options))?, ending).await,
        CliCommand::Init(options) => (options, None),
        CliCommand::Join { host, token_file, token, extra, options } => {
            anyhow::ensure!(token.is_none() && extra.is_none(), "{IN_ARGV}");
            (options, Some((host, token_file)))
        }
    };
    let config = configure(&options, Facts::gather(&options))?;
    if is_member_already(&config).await? {
        return Ok(ExitCode::SUCCESS);
    }
    let start = match join {
        None => Start::Init,
        Some((host, token_file)) => how_to_join(host, token_file.as_deref())?,
    };
    let _progress = progress::show(&config);
    if let Some(path) = &config.admin_socket
        && let Some(reply) = ask_daemon(path, &start, &config.given).await?
    {
        // Where this process is the daemon, its log has them.
        reply.warnings.iter().chain(&not_taken(std::env::args().skip(2))).for_each(log::say);
        tell(&reply, &start);
        return Ok(ExitCode::SUCCESS);
    }
    service::refuse_root(&config.data_dir)?;
    let mut signals = Signals::heed(ending)?;
    let Some(daemon) = signals.or(Daemon::open(config)).await else { return Ok(ExitCode::SUCCESS) };
    let daemon = daemon?;
    match signals.or(daemon.start(start.clone())).await {
        None => return Ok(stop(daemon, 0, ending).await),
        Some(Ok(reply)) => tell(&reply, &start),
        Some(Err(error @ SetupError::NotSettled { .. })) => log::say(&error),
        Some(Err(error)) => {
            stop(daemon, EXIT_FAILURE, ending).await;
            return Err(error.into());
        }
    }
    until_the_end(daemon, signals, ending).await
}

/// Whether there is nothing to do: here, or in the daemon that runs.
async fn is_member_already(config: &Config) -> anyhow::Result<bool> {
    if let Some(path) = &config.admin_socket
        && let Some(channel) = socket::connect(path).await?
    {
        let mut daemon = SetupClient::new(channel);
        let state = tokio::time::timeout(STATE_TIMEOUT, daemon.state(StateRequest {})).await??.into_inner();
        if state.initialised {
            log::answer(format_args!("{} is a member of cluster {} already", state.name, state.cluster_id));
        }
        return Ok(state.initialised);
    }
    let Some(found) = identity::on_disk_for(config, &Start::Init)? else { return Ok(false) };
    let cluster = autoradio_machine::hex_id(found.identity.cluster_id);
    log::answer(format_args!(
        "{} is a member of cluster {cluster} already; start it with: autoradio-node run",
        config.name
    ));
    Ok(true)
}

/// By a token, unless a cluster without TLS is meant.
fn how_to_join(host: String, token_file: Option<&Path>) -> anyhow::Result<Start> {
    if host.starts_with("http://") {
        anyhow::ensure!(token_file.is_none(), "{host} names a cluster without TLS, which takes no token; say https://");
        return Ok(Start::Join(host));
    }
    let credentials = std::env::var_os("CREDENTIALS_DIRECTORY").map(PathBuf::from);
    Ok(Start::JoinByToken(host, read_token(token_file, credentials)?))
}

fn configure(options: &Options, facts: Facts) -> anyhow::Result<Config> {
    let config = resolve(options, &facts)?;
    if let Some(complaint) = config.places.complaint() {
        tracing::warn!("this process: {complaint}");
    }
    Ok(config)
}

/// `autoradio-node run`.
async fn serve(config: Config, ending: &Ending) -> anyhow::Result<ExitCode> {
    let _progress = progress::show(&config);
    service::refuse_root(&config.data_dir)?;
    let mut signals = Signals::heed(ending)?;
    let Some(daemon) = signals.or(Daemon::open(config)).await else { return Ok(ExitCode::SUCCESS) };
    let daemon = daemon?;
    daemon.read_config_by(crate::config::read_again);
    match signals.or(daemon.start(Start::Found)).await {
        None => return Ok(stop(daemon, 0, ending).await),
        Some(Ok(reply)) => notify::ready(&format!("node {} of cluster {}", reply.node_id, reply.cluster_id)),
        Some(Err(SetupError::Start(StartError::NotInitialised))) => {
            let next = service::waiting(&daemon.config()).await;
            tracing::warn!("{next}");
            notify::ready(&next);
        }
        Some(Err(error)) => {
            stop(daemon, EXIT_FAILURE, ending).await;
            return Err(error.into());
        }
    }
    service::start(&daemon);
    until_the_end(daemon, signals, ending).await
}

/// What asks the process to end.
struct Signals {
    end: Vec<Signal>,
    /// Until somebody waits for it.
    restart: Option<Signal>,
}

impl Signals {
    fn heed(ending: &Ending) -> std::io::Result<Self> {
        let all = watchdog::signals();
        let signals = all.iter().map(|number| signal(SignalKind::from_raw(*number))).collect::<Result<_, _>>()?;
        ending.heed(&all)?;
        Ok(Self { end: signals, restart: Some(signal(SignalKind::user_defined2())?) })
    }

    async fn come(&mut self) {
        let poll = |cx: &mut Context<'_>| {
            let has_come = self.end.iter_mut().any(|signal| signal.poll_recv(cx).is_ready());
            if has_come { Poll::Ready(()) } else { Poll::Pending }
        };
        poll_fn(poll).await;
    }

    /// What comes of a future; `None` where a signal comes first, and it is given up.
    async fn or<T>(&mut self, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            done = future => Some(done),
            () = self.come() => None,
        }
    }
}

/// Until a signal, or the consensus' end. As a task: the runtime's threads are watched, and this one is not.
async fn until_the_end(daemon: Daemon, signals: Signals, ending: &Ending) -> anyhow::Result<ExitCode> {
    let ended = tokio::spawn(wait_and_stop(daemon, signals, ending.clone())).await;
    ended.map_err(|error| anyhow::anyhow!("what waits for the end of this process broke off: {error}"))
}

async fn wait_and_stop(daemon: Daemon, mut signals: Signals, ending: Ending) -> ExitCode {
    let mut contexts = daemon.watch_context();
    let mut restart = Box::pin(restart::due(signals.restart.take(), daemon.watch_context()));
    let code = loop {
        tokio::select! {
            () = signals.come() => break 0,
            has_node = &mut restart => {
                if has_node {
                    signals.or(daemon.leave_connections()).await;
                }
                break 0;
            }
            reason = daemon.fatal() => {
                tracing::error!(%reason, "the consensus has stopped for good; ending");
                let disk = contexts.value().ok().filter(|context| context.raft.status().storage_failed);
                break match disk {
                    Some(context) => {
                        let dir = context.config.data_dir.display();
                        log::say(format_args!(
                            "the disk below {dir} failed: {reason}; nothing more is promised, and this process ends; it \
                             may be started again, and comes back if the disk does"
                        ));
                        EXIT_DISK
                    }
                    None => {
                        log::say(format_args!("the consensus has stopped for good: {reason}"));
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
    stop(daemon, code, &ending).await
}

/// Ends the daemon, and the process with `code` if that takes too long.
async fn stop(daemon: Daemon, code: u8, ending: &Ending) -> ExitCode {
    notify::stopping();
    if code != 0 {
        ending.begin(code);
    }
    daemon.stop().await;
    code.into()
}

/// Has the daemon that runs already do it; `None` where none runs.
async fn ask_daemon(path: &Path, start: &Start, given: &Settings) -> anyhow::Result<Option<SetupReply>> {
    let Some(channel) = socket::connect(path).await? else { return Ok(None) };
    let mut client = SetupClient::new(channel);
    let value =
        |(setting, text): (&Setting, &String)| SettingValue { name: setting.name().into(), value: text.clone() };
    let settings = given.iter().map(value).collect();
    let asked = async {
        match start {
            Start::Join(host) => client.join(JoinRequest { host: host.clone(), token: String::new(), settings }).await,
            Start::JoinByToken(host, token) => {
                client.join(JoinRequest { host: host.clone(), token: token.reveal(), settings }).await
            }
            Start::Init | Start::Found => client.init(InitRequest { settings }).await,
        }
    };
    match tokio::time::timeout(RPC_TIMEOUT, asked).await {
        Ok(Ok(reply)) => Ok(Some(reply.into_inner())),
        Ok(Err(status)) => anyhow::bail!("{}", status.message()),
        Err(_) => anyhow::bail!("the daemon did not answer in {RPC_TIMEOUT:?}; see its log"),
    }
}

/// A sentence about those of these words that are options which a daemon has for itself: it was started without them.
fn not_taken(words: impl Iterator<Item = String>) -> Option<String> {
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
    // Of this command alone: whom it asks, and how it speaks.
    const OWN: [&str; 4] = ["--token-file", "--admin-socket", "--log-level", "--log-format"];
    let names =
        words.filter(|word| word.starts_with("--")).map(|word| word.split('=').next().unwrap_or_default().to_owned());
    let left: Vec<_> = names.filter(|name| !TAKEN.iter().chain(&OWN).any(|known| known == name)).collect();
    (!left.is_empty()).then(|| {
        format!(
            "a daemon runs here already, and has options of its own. What {} is to be belongs into /etc/default/autoradio, and \
             counts from its next start on",
            left.join(", ")
        )
    })
}

/// Tells the person what was done, and what to do next.
fn tell(reply: &SetupReply, start: &Start) {
    let SetupReply { already, cluster_id, node_id, role, took_ms, name, plain, .. } = reply;
    if *already {
        log::answer(format_args!("{name} is a member of cluster {cluster_id} already"));
        return;
    }
    match start {
        Start::Join(_) | Start::JoinByToken(..) => {
            let (seconds, tenths) = (took_ms / 1_000, took_ms % 1_000 / 100);
            log::answer(format_args!("joined in {seconds}.{tenths} s (cluster {cluster_id}, node {node_id}, {role})"));
            log::answer("Next: radioctl status");
        }
        Start::Init | Start::Found => {
            log::answer(format_args!("cluster {cluster_id} created; this node: {name} ({role})"));
            if *plain {
                log::answer(format_args!(
                    "Next, on each other host: autoradio-node join {}",
                    shell::quote(format_args!("http://{name}"))
                ));
            } else {
                log::answer(format_args!(
                    "Next, for each other host: radioctl token create, and there: autoradio-node join {}",
                    shell::quote(name)
                ));
            }
            log::answer("Then, on any: radioctl create-mount /live.ogg");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// “Permission denied; see --data-dir: Permission denied”, and not a word of root.
    #[test]
    fn a_cause_is_said_once_and_what_to_do_about_it() {
        let source = std::io::Error::from(std::io::ErrorKind::PermissionDenied);
        let said = explain(&StartError::DataDir { dir: "/var/lib/autoradio".into(), source }.into());
        assert_eq!(said, "/var/lib/autoradio: permission denied; run this as root, or choose another --data-dir");
        assert_eq!(explain(&anyhow::anyhow!("no room").context("it failed")), "it failed: no room");
    }

    /// `init --public-ip 203.0.113.7` beside a daemon that ran said that all was done.
    #[test]
    fn options_that_a_running_daemon_does_not_take_are_named() {
        let said = |line: &str| not_taken(line.split(' ').map(str::to_owned));
        assert_eq!(said("--domain=radio.test --hold 30s --token-file - host1"), None);
        let left = said("--public-ip=203.0.113.7 --domain radio.test --max-clients 5000").unwrap();
        assert!(left.contains("What --public-ip, --max-clients is to be"), "{left}");
    }
}
