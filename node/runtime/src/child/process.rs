//! A program as a child process: started, told things, ended.

use std::{io, process::ExitStatus, time::Duration};

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    process::{Child, Command},
    sync::oneshot,
    time::timeout,
};

/// How long it has to end by itself; Icecast takes 0.75 s.
pub const TERM_LIMIT: Duration = Duration::from_secs(3);

/// Starts the child from a thread that lives as long as the keeper: the kernel sends the death signal when the
/// *thread* that forked ends, and tokio's threads come and go.
pub async fn spawn_kept(mut command: Command) -> io::Result<(Child, std::sync::mpsc::Sender<()>)> {
    let (keeper, kept) = std::sync::mpsc::channel::<()>();
    let (answer, answered) = oneshot::channel();
    let runtime = tokio::runtime::Handle::current();
    std::thread::Builder::new().name("child-parent".into()).spawn(move || {
        let guard = runtime.enter();
        let spawned = command.spawn();
        drop(guard);
        if answer.send(spawned).is_ok() {
            // Ends when the keeper is dropped: nothing is ever sent.
            let _ = kept.recv();
        }
    })?;
    let child = answered.await.map_err(io::Error::other)??;
    Ok((child, keeper))
}

/// How it ended.
pub fn describe(ended: io::Result<ExitStatus>) -> String {
    use std::os::unix::process::ExitStatusExt;
    match ended {
        Ok(status) => match (status.code(), status.signal()) {
            (Some(code), _) => format!("exited with status {code}"),
            (None, Some(signal)) => format!("killed by signal {signal}"),
            (None, None) => "ended".to_owned(),
        },
        Err(error) => format!("cannot be watched: {error}"),
    }
}

/// Sends a signal to `program`.
pub fn signal(program: &str, child: &Child, signal: Signal) {
    let pid = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
    let Some(pid) = pid else { return };
    if let Err(error) = kill_process(pid, signal) {
        tracing::debug!(%error, ?signal, "{program} could not be signalled");
    }
}

/// SIGTERM, and SIGKILL where that does not help.
pub async fn end(program: &str, child: &mut Child) {
    signal(program, child, Signal::TERM);
    if timeout(TERM_LIMIT, child.wait()).await.is_err() {
        tracing::warn!("{program} did not end in {TERM_LIMIT:?}; killing it");
        if let Err(error) = child.kill().await {
            tracing::warn!(%error, "{program} could not be killed");
        }
    }
}
