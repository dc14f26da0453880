//! Supervises the local Icecast process: starts, monitors, reloads, restarts and stops it.

use std::{
    io,
    net::{SocketAddr, TcpListener as StdListener},
    time::{Duration, Instant},
};

use autoradio_runtime::{
    address::reachable,
    backoff::jittered,
    child::{LastLine, describe, end, follow, signal, spawn_kept},
    port_owner,
};
use autoradio_watched::News;
use rustix::process::Signal;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    process::Child,
    sync::watch,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::executable::Program;
use crate::state::{SharedState, State};

/// The first and the longest delay before a restart. The first is long enough for a load report, sent every second, to
/// show the crash.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(2_500), Duration::from_secs(30));
/// The backoff is reset after Icecast has run this long.
const STEADY: Duration = Duration::from_secs(60);
/// How often to retry a port that another program is using.
const PORT_RETRY: Duration = Duration::from_secs(15);
/// How long Icecast may take to accept connections. A loaded machine is slow.
const READY_LIMIT: Duration = Duration::from_secs(20);
/// How often to check whether Icecast accepts connections yet.
const READY_EVERY: Duration = Duration::from_millis(100);
/// The interval and timeout of health checks. Icecast 2.5.0 can hang permanently after a reload without exiting.
pub(super) const ASK_EVERY: Duration = Duration::from_secs(3);
/// Icecast is restarted after this many consecutive failed checks. The number is high because a restart disconnects its
/// listeners, and a surge of clients can fill its small accept queue for 15 s.
const UNANSWERED_MAX: u32 = 7;
/// After this many consecutive failed checks, the status shows the problem and no client is redirected to Icecast.
const UNANSWERED_TOLD: u32 = 2;
/// Changes within this time are merged into one reload. Icecast itself checks for a reload once a second.
const DEBOUNCE: Duration = Duration::from_millis(500);
/// The program's name in log lines.
const NAME: &str = "Icecast";

/// Runs Icecast and restarts it when it exits or hangs.
pub(super) struct Supervisor {
    pub(super) program: Program,
    /// The address that Icecast is configured to listen on.
    pub(super) listen: SocketAddr,
    /// The contents of `icecast.xml`.
    pub(super) config: watch::Receiver<String>,
    pub(super) state: SharedState,
    pub(super) starts: prometheus_client::metrics::counter::Counter,
    pub(super) stop: CancellationToken,
    /// [`HEALTH_CHECK_INTERVAL`], except in tests.
    pub(super) ask_every: Duration,
}

/// How one run of the child ended.
enum Ended {
    /// The node is stopping.
    Stopped,
    /// Icecast exited, hung or failed to start. Holds the reason.
    Exited(String),
    /// Icecast was not started because its port is in use. Holds a description of the port's owner.
    PortTaken(String),
}

impl Supervisor {
    /// Runs until `stop` is cancelled.
    pub(super) async fn run(&mut self) {
        let mut wait = BACK_OFF.0;
        loop {
            let began = Instant::now();
            let ended = self.run_once().await;
            if began.elapsed() >= STEADY {
                wait = BACK_OFF.0;
            }
            let pause = match ended {
                Ended::Stopped => break,
                Ended::PortTaken(why) => {
                    self.state.set(State::PortTaken { listen: self.listen, why });
                    jittered(PORT_RETRY)
                }
                Ended::Exited(reason) => {
                    let pause = jittered(wait);
                    wait = (wait * 2).min(BACK_OFF.1);
                    tracing::warn!(%reason, wait_ms = pause.as_millis(), "the local Icecast exited; restarting it");
                    self.state.set(State::Restarting { at: Instant::now() + pause, reason });
                    pause
                }
            };
            tokio::select! {
                () = sleep(pause) => {}
                () = self.stop.cancelled() => break,
            }
        }
        self.state.set(State::Off);
    }

    async fn run_once(&mut self) -> Ended {
        // Never take over or share a port that another program is using.
        if let Err(error) = StdListener::bind(self.listen) {
            return match error.kind() {
                io::ErrorKind::AddrInUse => Ended::PortTaken(port_owner::explain(self.listen, error).await),
                _ => Ended::Exited(format!("cannot listen on {}: {error}", self.listen)),
            };
        }
        if let Err(error) = self.write_config().await {
            return Ended::Exited(format!("cannot write the configuration: {error}"));
        }
        self.state.set(State::Starting);
        let (mut child, _keeper) = match spawn_kept(self.program.command()).await {
            Ok(pair) => pair,
            Err(error) => return Ended::Exited(format!("cannot start the program: {error}")),
        };
        self.starts.inc();
        let last = LastLine::default();
        // Both tasks end when the child's pipes close.
        let out = child.stdout.take().map(|pipe| tokio::spawn(follow(NAME, pipe, last.clone())));
        let err = child.stderr.take().map(|pipe| tokio::spawn(follow(NAME, pipe, last.clone())));
        let ended = self.watch(&mut child).await;
        for reader in [out, err].into_iter().flatten() {
            // A grandchild might hold the pipe open.
            let abort = reader.abort_handle();
            if timeout(Duration::from_millis(200), reader).await.is_err() {
                abort.abort();
            }
        }
        match ended {
            Ended::Exited(reason) => {
                // Icecast prints configuration errors to its output, and writes later errors to its log.
                let said = match last.get() {
                    line if line.is_empty() => self.last_log_line().await,
                    line => Some(line),
                };
                Ended::Exited(said.map_or(reason.clone(), |said| format!("{reason} ({said})")))
            }
            other => other,
        }
    }

    /// Writes the newest configuration on a blocking thread, so that a slow disk delays no other task.
    async fn write_config(&mut self) -> io::Result<()> {
        let (program, text) = (self.program.clone(), self.config.latest());
        tokio::task::spawn_blocking(move || program.write_config(&text)).await.map_err(io::Error::other)?
    }

    async fn last_log_line(&self) -> Option<String> {
        let program = self.program.clone();
        tokio::task::spawn_blocking(move || program.last_log_line()).await.ok().flatten()
    }

    async fn watch(&mut self, child: &mut Child) -> Ended {
        let ready = wait_ready(self.listen);
        let hung = mute(self.listen, self.ask_every, self.state.clone());
        tokio::pin!(ready, hung);
        let mut is_ready = false;
        let mut configured = true;
        loop {
            tokio::select! {
                ended = child.wait() => return Ended::Exited(describe(ended)),
                () = self.stop.cancelled() => {
                    end(NAME, child).await;
                    return Ended::Stopped;
                }
                came = &mut ready, if !is_ready => {
                    if !came {
                        end(NAME, child).await;
                        return Ended::Exited(format!("not listening on {} after {READY_LIMIT:?}", self.listen));
                    }
                    is_ready = true;
                    self.state.set(State::Running);
                }
                () = &mut hung, if is_ready => {
                    end(NAME, child).await;
                    return Ended::Exited(format!("stopped responding on {}", self.listen));
                }
                changed = self.config.changed(), if configured => match changed {
                    Ok(()) => self.tell_change(child).await,
                    // The configuration task has ended. Icecast keeps running.
                    Err(_) => configured = false,
                },
            }
        }
    }

    async fn tell_change(&mut self, child: &Child) {
        sleep(DEBOUNCE).await;
        if let Err(error) = self.write_config().await {
            tracing::warn!(%error, "cannot write the new Icecast configuration; the old one stays in use");
            return;
        }
        signal(NAME, child, Signal::HUP);
    }
}

async fn wait_ready(listen: SocketAddr) -> bool {
    let target = reachable(listen);
    let began = Instant::now();
    while began.elapsed() < READY_LIMIT {
        if matches!(timeout(Duration::from_secs(1), TcpStream::connect(target)).await, Ok(Ok(_))) {
            return true;
        }
        sleep(READY_EVERY).await;
    }
    false
}

/// Runs health checks, and returns after [`FAILED_CHECKS_MAX`] consecutive failures.
async fn mute(listen: SocketAddr, every: Duration, state: SharedState) {
    let (target, mut unanswered) = (reachable(listen), 0);
    while unanswered < UNANSWERED_MAX {
        let ((), answered) = tokio::join!(sleep(every), timeout(every, answers(target)));
        unanswered = if matches!(answered, Ok(Ok(()))) { 0 } else { unanswered + 1 };
        state.set(if unanswered < UNANSWERED_TOLD { State::Running } else { State::Mute });
    }
}

/// Succeeds on any response, even a 404. It requests a file that exists, because Icecast logs a warning for each
/// missing one.
async fn answers(target: SocketAddr) -> io::Result<()> {
    let mut stream = TcpStream::connect(target).await?;
    stream.write_all(b"GET /style.css HTTP/1.0\r\n\r\n").await?;
    stream.read_u8().await.map(drop)
}

#[cfg(test)]
#[path = "child_tests.rs"]
mod tests;

//~ Supervisor>ChildSupervisor Ended>RunOutcome STEADY>STABLE_AFTER READY_LIMIT>READY_TIMEOUT READY_EVERY>READY_POLL_INTERVAL ASK_EVERY>HEALTH_CHECK_INTERVAL ask_every>health_check_interval UNANSWERED_MAX>FAILED_CHECKS_MAX UNANSWERED_TOLD>FAILED_CHECKS_WARN unanswered>failures said>last_line tell_change>reload mute>wait_until_hung answers>health_check came>is_listening
