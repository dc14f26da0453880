//! Supervises the local Icecast process: starts, monitors, reloads, restarts and stops it.

use std::{
    io,
    net::{SocketAddr, TcpListener as StdListener},
    time::{Duration, Instant},
};

use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use autoradio_runtime::{
    address::reachable,
    backoff::jittered,
    child::{LastLine, describe_exit, log_output, signal, spawn_with_parent_thread, terminate},
    port_owner,
};
use rustix::process::Signal;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    process::Child,
    sync::watch,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{error_log, executable::Program, threads};
use crate::state::{SharedState, State};

/// The first and the longest delay before Icecast is restarted. The first delay exceeds the one-second interval of load
/// reports, so that at least one report shows the crash.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(2_500), Duration::from_secs(30));
/// The backoff is reset after Icecast has run this long.
const STABLE_AFTER: Duration = Duration::from_secs(60);
/// How often to retry a port that another program is using.
const PORT_RETRY: Duration = Duration::from_secs(15);
/// How long to wait for the node's HTTP server to release Icecast's port before restarting Icecast on it.
const PORT_RETURN_DELAY: Duration = Duration::from_millis(500);
/// How long Icecast may take after its start to accept connections. The timeout allows for a heavily loaded machine.
const READY_TIMEOUT: Duration = Duration::from_secs(20);
/// How often to check whether Icecast accepts connections yet.
const READY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The interval and timeout of health checks. Icecast 2.5.0 can hang permanently after a reload without exiting.
pub(super) const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// Icecast is restarted after this many consecutive failed checks. The number is high because a restart disconnects its
/// listeners, and a surge of clients can fill its small accept queue for 15 s.
const FAILED_CHECKS_MAX: u32 = 7;
/// After this many consecutive failed checks, the status shows the problem and no client is redirected to Icecast.
const FAILED_CHECKS_WARN: u32 = 2;
/// Configuration changes within this time are merged into one reload. Icecast itself checks for a pending reload once a
/// second.
const DEBOUNCE: Duration = Duration::from_millis(500);
/// The program's name in log lines.
const NAME: &str = "Icecast";

/// Runs Icecast and restarts it when it exits or hangs.
pub(super) struct ChildSupervisor {
    pub(super) program: Program,
    /// The address that Icecast is configured to listen on.
    pub(super) listen: SocketAddr,
    /// Whether Icecast must release its port because the node's own HTTP server needs it.
    pub(super) is_port_released: watch::Receiver<bool>,
    /// The contents of `icecast.xml`.
    pub(super) config: watch::Receiver<String>,
    pub(super) state: SharedState,
    pub(super) starts: prometheus_client::metrics::counter::Counter,
    pub(super) stop: CancellationToken,
    pub(super) handover: CancellationToken,
    /// [`HEALTH_CHECK_INTERVAL`], except in tests.
    pub(super) health_check_interval: Duration,
}

/// How one run of the child ended.
enum RunOutcome {
    /// The node is stopping.
    Stopped,
    /// Icecast was stopped because the node's own HTTP server needs Icecast's port.
    PortReleased,
    /// Icecast was stopped because it had leaked too many threads.
    LeakedThreads,
    /// Icecast exited, hung or failed to start. Holds the reason.
    Exited(String),
    /// Icecast was not started because its port is in use. Holds a description of the port's owner.
    PortTaken(String),
}

impl ChildSupervisor {
    /// Runs until `stop` is cancelled.
    pub(super) async fn run(&mut self) {
        let mut wait = BACK_OFF.0;
        while self.stop.clone().run_until_cancelled(self.wait_for_port()).await.is_some() {
            let began = Instant::now();
            let ended = self.run_once().await;
            if began.elapsed() >= STABLE_AFTER {
                wait = BACK_OFF.0;
            }
            let pause = match ended {
                RunOutcome::Stopped => break,
                RunOutcome::PortReleased | RunOutcome::LeakedThreads => continue,
                RunOutcome::PortTaken(why) => {
                    self.state.set(State::PortTaken { listen: self.listen, why });
                    jittered(PORT_RETRY)
                }
                RunOutcome::Exited(reason) => {
                    let pause = jittered(wait);
                    wait = (wait * 2).min(BACK_OFF.1);
                    tracing::warn!(%reason, wait_ms = pause.as_millis(), "the local Icecast exited; restarting it");
                    self.state.set(State::Restarting { at: Instant::now() + pause, reason });
                    pause
                }
            };
            tokio::select! {
                () = sleep(pause) => {}
                () = until_is(&mut self.is_port_released, true) => {}
                () = self.stop.cancelled() => break,
            }
        }
        self.state.set(State::Off);
    }

    /// Waits until the node's own server no longer needs Icecast's port.
    async fn wait_for_port(&mut self) {
        if self.is_port_released.latest() {
            tracing::info!(
                port = self.listen.port(),
                "the local Icecast is off because the node is using Icecast's port"
            );
            self.state.set(State::Off);
            until_is(&mut self.is_port_released, false).await;
            sleep(PORT_RETURN_DELAY).await;
        }
    }

    async fn run_once(&mut self) -> RunOutcome {
        // Never take over or share a port that another program is using.
        if let Err(error) = StdListener::bind(self.listen) {
            return match error.kind() {
                io::ErrorKind::AddrInUse => RunOutcome::PortTaken(port_owner::explain(self.listen, error).await),
                _ => RunOutcome::Exited(format!("cannot listen on {}: {error}", self.listen)),
            };
        }
        if let Err(error) = self.write_config().await {
            return RunOutcome::Exited(format!("cannot write the configuration: {error}"));
        }
        let log = match self.start_logs().await {
            Ok(log) => log,
            Err(error) => return RunOutcome::Exited(format!("cannot create the error log: {error}")),
        };
        self.state.set(State::Starting);
        let (mut child, _keeper) = match spawn_with_parent_thread(self.program.command()).await {
            Ok(pair) => pair,
            Err(error) => return RunOutcome::Exited(format!("cannot start the program: {error}")),
        };
        self.starts.inc();
        let last = LastLine::default();
        // Both tasks end when the child's pipes close.
        let out = child.stdout.take().map(|pipe| tokio::spawn(log_output(NAME, pipe, last.clone())));
        let err = child.stderr.take().map(|pipe| tokio::spawn(error_log::copy(pipe, log.into())));
        let ended = self.watch(&mut child).await;
        for reader in [out, err].into_iter().flatten() {
            // Wait only briefly for the remaining output, because a grandchild process might hold the pipe open.
            let abort = reader.abort_handle();
            if timeout(Duration::from_millis(200), reader).await.is_err() {
                abort.abort();
            }
        }
        match ended {
            RunOutcome::Exited(reason) => {
                let last_line = self.last_log_line().await.or(Some(last.get()).filter(|line| !line.is_empty()));
                RunOutcome::Exited(last_line.map_or(reason.clone(), |last_line| format!("{reason} ({last_line})")))
            }
            other => other,
        }
    }

    /// Writes the newest configuration on a blocking thread, so that a slow disk delays no other task.
    async fn write_config(&mut self) -> io::Result<()> {
        let (program, text) = (self.program.clone(), self.config.latest());
        tokio::task::spawn_blocking(move || program.write_config(&text)).await.map_err(io::Error::other)?
    }

    async fn start_logs(&mut self) -> io::Result<std::fs::File> {
        let (program, text) = (self.program.clone(), self.config.value());
        tokio::task::spawn_blocking(move || program.start_logs(&text)).await.map_err(io::Error::other)?
    }

    async fn last_log_line(&self) -> Option<String> {
        let program = self.program.clone();
        tokio::task::spawn_blocking(move || program.last_log_line()).await.ok().flatten()
    }

    async fn watch(&mut self, child: &mut Child) -> RunOutcome {
        let ready = wait_ready(child.id(), self.listen);
        let hung = wait_until_hung(self.listen, self.health_check_interval, self.state.clone());
        tokio::pin!(ready, hung);
        let mut is_ready = false;
        let mut configured = true;
        loop {
            tokio::select! {
                ended = child.wait() => return RunOutcome::Exited(describe_exit(ended)),
                () = self.stop.cancelled() => {
                    // Icecast needs about a second to exit, and the node's own listeners get no audio meanwhile.
                    if self.handover.is_cancelled() {
                        signal(NAME, child, Signal::KILL);
                    }
                    terminate(NAME, child).await;
                    return RunOutcome::Stopped;
                }
                () = until_is(&mut self.is_port_released, true) => {
                    // Report the state first, so that no client is redirected to Icecast while it exits.
                    self.state.set(State::Off);
                    terminate(NAME, child).await;
                    return RunOutcome::PortReleased;
                }
                is_listening = &mut ready, if !is_ready => {
                    if !is_listening {
                        terminate(NAME, child).await;
                        return RunOutcome::Exited(format!("not listening on {} after {READY_TIMEOUT:?}", self.listen));
                    }
                    is_ready = true;
                    self.state.set(State::Running);
                }
                () = &mut hung, if is_ready => {
                    terminate(NAME, child).await;
                    return RunOutcome::Exited(format!("stopped responding on {}", self.listen));
                }
                changed = self.config.changed(), if configured => match changed {
                    Ok(()) => {
                        if self.has_leaked_threads(child).await {
                            self.state.set(State::Starting);
                            terminate(NAME, child).await;
                            return RunOutcome::LeakedThreads;
                        }
                        self.reload(child).await;
                    }
                    // The configuration task has ended. Icecast keeps running.
                    Err(_) => configured = false,
                },
            }
        }
    }

    /// Whether Icecast has leaked so many threads that it needs a restart instead of a reload. Logs a warning if so.
    async fn has_leaked_threads(&self, child: &Child) -> bool {
        let Some(pid) = child.id() else { return false };
        let limit = self.config.with_value(|text| threads::limit(text));
        let counted = tokio::task::spawn_blocking(move || threads::count(pid)).await;
        match counted.map_err(io::Error::other).and_then(|count| count) {
            Ok(count) if count > limit => {
                tracing::warn!(count, limit, "restarting the local Icecast, because it has leaked too many threads");
                true
            }
            Ok(_) => false,
            Err(error) => {
                tracing::warn!(%error, "cannot count the threads of the local Icecast; reloading it anyway");
                false
            }
        }
    }

    async fn reload(&mut self, child: &Child) {
        sleep(DEBOUNCE).await;
        if let Err(error) = self.write_config().await {
            tracing::warn!(%error, "cannot write the new Icecast configuration; the old one stays in use");
            return;
        }
        signal(NAME, child, Signal::HUP);
    }
}

/// Waits until `flag` has the `wanted` value. Never returns if the flag can no longer change to that value.
async fn until_is(flag: &mut watch::Receiver<bool>, wanted: bool) {
    if flag.until(move |value| *value == wanted).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Waits until Icecast accepts connections. The first connection is made only after its threads have started.
async fn wait_ready(pid: Option<u32>, listen: SocketAddr) -> bool {
    let (target, began, mut is_started) = (reachable(listen), Instant::now(), false);
    while began.elapsed() < READY_TIMEOUT {
        is_started = is_started || has_started(pid).await;
        if is_started && matches!(timeout(Duration::from_secs(1), TcpStream::connect(target)).await, Ok(Ok(_))) {
            return true;
        }
        sleep(READY_POLL_INTERVAL).await;
    }
    false
}

/// Like [`threads::has_started`], but true if the threads cannot be inspected, so that the port alone decides.
async fn has_started(pid: Option<u32>) -> bool {
    let Some(pid) = pid else { return true };
    let inspected = tokio::task::spawn_blocking(move || threads::has_started(pid)).await;
    inspected.map_err(io::Error::other).and_then(|started| started).unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot inspect the threads of the local Icecast");
        true
    })
}

/// Runs health checks, and returns after [`FAILED_CHECKS_MAX`] consecutive failures.
async fn wait_until_hung(listen: SocketAddr, every: Duration, state: SharedState) {
    let (target, mut failures) = (reachable(listen), 0);
    while failures < FAILED_CHECKS_MAX {
        let ((), answered) = tokio::join!(sleep(every), timeout(every, health_check(target)));
        failures = if matches!(answered, Ok(Ok(()))) { 0 } else { failures + 1 };
        state.set(if failures < FAILED_CHECKS_WARN { State::Running } else { State::Unresponsive });
    }
}

/// Checks that Icecast responds. Any response counts, even a 404. The request is for a file that exists, because
/// Icecast logs a warning for each missing file.
async fn health_check(target: SocketAddr) -> io::Result<()> {
    let mut stream = TcpStream::connect(target).await?;
    stream.write_all(b"GET /style.css HTTP/1.0\r\n\r\n").await?;
    stream.read_u8().await.map(drop)
}

#[cfg(test)]
#[path = "child_tests.rs"]
mod tests;
