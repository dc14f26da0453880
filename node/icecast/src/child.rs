//! The local Icecast as a child process: started, watched, restarted, told of changes, stopped.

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

/// Waits between restarts: the first (so long that a report, which goes out each second, tells of the crash), and the
/// longest.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(2_500), Duration::from_secs(30));
/// After so long without a crash the back-off starts over.
const STEADY: Duration = Duration::from_secs(60);
/// How often a port that another program has is looked at.
const PORT_RETRY: Duration = Duration::from_secs(15);
/// How long it may take until it accepts connections; loaded machines are slow.
const READY_LIMIT: Duration = Duration::from_secs(20);
/// How often readiness is tried.
const READY_EVERY: Duration = Duration::from_millis(100);
/// How often it is asked whether it still answers, and how long it has to. 2.5.0 can stop answering for good after it was told of
/// a new configuration, and its process lives on.
pub(super) const ASK_EVERY: Duration = Duration::from_secs(3);
/// So many questions in a row go unanswered before it is started anew. That lets its listeners go, and a crowd that comes at once
/// fills its small queue for a quarter of a minute.
const UNANSWERED_MAX: u32 = 7;
/// After so many the status says so, and nobody is sent to it.
const UNANSWERED_TOLD: u32 = 2;
/// Changes that come within this time are told at once; Icecast itself looks once a second.
const DEBOUNCE: Duration = Duration::from_millis(500);
/// What it is called in the log.
const NAME: &str = "Icecast";

/// What the supervisor needs.
pub(super) struct Supervisor {
    pub(super) program: Program,
    /// Where it will listen, by its configuration.
    pub(super) listen: SocketAddr,
    /// The text of its configuration.
    pub(super) config: watch::Receiver<String>,
    pub(super) state: SharedState,
    pub(super) starts: prometheus_client::metrics::counter::Counter,
    pub(super) stop: CancellationToken,
    /// [`ASK_EVERY`], except in tests.
    pub(super) ask_every: Duration,
}

/// How one run of the child ended.
enum Ended {
    /// We were told to stop.
    Stopped,
    /// By itself, and why as far as is known.
    Exited(String),
    /// It was not even started; whose port it is.
    PortTaken(String),
}

impl Supervisor {
    /// Runs until told to stop.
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
                    tracing::warn!(%reason, wait_ms = pause.as_millis(), "the local Icecast ended; starting it again");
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
        // Never grab or share a port: whoever has it is somebody else's.
        if let Err(error) = StdListener::bind(self.listen) {
            return match error.kind() {
                io::ErrorKind::AddrInUse => Ended::PortTaken(port_owner::explain(self.listen, error).await),
                _ => Ended::Exited(format!("cannot listen on {}: {error}", self.listen)),
            };
        }
        if let Err(error) = self.write_config().await {
            return Ended::Exited(format!("its configuration cannot be written: {error}"));
        }
        self.state.set(State::Starting);
        let (mut child, _keeper) = match spawn_kept(self.program.command()).await {
            Ok(pair) => pair,
            Err(error) => return Ended::Exited(format!("it cannot be started: {error}")),
        };
        self.starts.inc();
        let last = LastLine::default();
        // Both end with the child's pipes.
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
                // On its pipe where the configuration is wrong, in its log where it ran.
                let said = match last.get() {
                    line if line.is_empty() => self.last_log_line().await,
                    line => Some(line),
                };
                Ended::Exited(said.map_or(reason.clone(), |said| format!("{reason} ({said})")))
            }
            other => other,
        }
    }

    /// Writes the newest configuration, where a slow disk holds nobody up.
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
        let mute = mute(self.listen, self.ask_every, self.state.clone());
        tokio::pin!(ready, mute);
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
                        return Ended::Exited(format!("it did not listen on {} in {READY_LIMIT:?}", self.listen));
                    }
                    is_ready = true;
                    self.state.set(State::Running);
                }
                () = &mut mute, if is_ready => {
                    end(NAME, child).await;
                    return Ended::Exited(format!("it answered nobody on {} any more", self.listen));
                }
                changed = self.config.changed(), if configured => match changed {
                    Ok(()) => self.tell_change(child).await,
                    // Nobody changes it any more; the child runs on.
                    Err(_) => configured = false,
                },
            }
        }
    }

    async fn tell_change(&mut self, child: &Child) {
        sleep(DEBOUNCE).await;
        if let Err(error) = self.write_config().await {
            tracing::warn!(%error, "Icecast's new configuration cannot be written; it keeps the old one");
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

/// Returns when it has left many questions in a row unanswered.
async fn mute(listen: SocketAddr, every: Duration, state: SharedState) {
    let (target, mut unanswered) = (reachable(listen), 0);
    while unanswered < UNANSWERED_MAX {
        let ((), answered) = tokio::join!(sleep(every), timeout(every, answers(target)));
        unanswered = if matches!(answered, Ok(Ok(()))) { 0 } else { unanswered + 1 };
        state.set(if unanswered < UNANSWERED_TOLD { State::Running } else { State::Mute });
    }
}

/// Whether it says anything, if only that there is no such file. It is asked for one that it has, or it would log a warning each time.
async fn answers(target: SocketAddr) -> io::Result<()> {
    let mut stream = TcpStream::connect(target).await?;
    stream.write_all(b"GET /style.css HTTP/1.0\r\n\r\n").await?;
    stream.read_u8().await.map(drop)
}

#[cfg(test)]
#[path = "child_tests.rs"]
mod tests;
