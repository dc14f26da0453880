//! Starts, signals and stops child processes.

use std::{io, process::ExitStatus, time::Duration};

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    process::{Child, Command},
    sync::oneshot,
    time::timeout,
};

use super::sandbox::Sandbox;

/// How long a child may take to exit after SIGTERM. Icecast takes 0.75 s.
pub const TERM_TIMEOUT: Duration = Duration::from_secs(3);

/// Spawns the child from a thread that lives until the returned sender is dropped. The kernel sends the parent-death
/// signal when the *thread* that forked exits, and tokio's threads can exit at any time.
pub async fn spawn_with_parent_thread(command: Command) -> io::Result<(Child, std::sync::mpsc::Sender<()>)> {
    spawn_in(None, command).await
}

/// Like [`spawn_with_parent_thread`]. The thread enters the sandbox first.
pub(super) async fn spawn_in(
    sandbox: Option<Sandbox>,
    mut command: Command,
) -> io::Result<(Child, std::sync::mpsc::Sender<()>)> {
    if sandbox.is_some() {
        Sandbox::clear_environment(command.as_std_mut());
    }
    let (parent_guard, released) = std::sync::mpsc::channel::<()>();
    let (result_sender, result_receiver) = oneshot::channel();
    let runtime = tokio::runtime::Handle::current();
    std::thread::Builder::new().name("child-parent".into()).spawn(move || {
        let guard = runtime.enter();
        let spawned = sandbox.map_or(Ok(()), Sandbox::enter).and_then(|()| command.spawn());
        drop(guard);
        if result_sender.send(spawned).is_ok() {
            // Nothing is ever sent, so this returns when the sender is dropped.
            let _ = released.recv();
        }
    })?;
    let child = result_receiver.await.map_err(io::Error::other)??;
    Ok((child, parent_guard))
}

/// Describes how a child exited.
pub fn describe_exit(ended: io::Result<ExitStatus>) -> String {
    use std::os::unix::process::ExitStatusExt;
    match ended {
        Ok(status) => match (status.code(), status.signal()) {
            (Some(code), _) => format!("exited with status {code}"),
            (None, Some(signal)) => format!("killed by signal {signal}"),
            (None, None) => "ended".to_owned(),
        },
        Err(error) => format!("has an unknown exit status: {error}"),
    }
}

/// Sends a signal to `program`.
pub fn signal(program: &str, child: &Child, signal: Signal) {
    let pid = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
    let Some(pid) = pid else { return };
    if let Err(error) = kill_process(pid, signal) {
        tracing::debug!(%error, ?signal, "cannot send a signal to {program}");
    }
}

/// Sends SIGTERM, and SIGKILL if the child has not exited after [`TERM_TIMEOUT`].
pub async fn terminate(program: &str, child: &mut Child) {
    signal(program, child, Signal::TERM);
    if timeout(TERM_TIMEOUT, child.wait()).await.is_err() {
        tracing::warn!("{program} did not exit within {TERM_TIMEOUT:?}; killing it");
        if let Err(error) = child.kill().await {
            tracing::warn!(%error, "{program} could not be killed");
        }
    }
}
