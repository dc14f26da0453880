//! Runs liquidsoap as a child process. The script contains a password, so it is passed on standard input. A file or the
//! command line could be read by other users.

use std::{io, path::PathBuf, process::Stdio, time::Duration};

use crate::Config;
use autoradio_runtime::child::{
    LastLine, User, command, create_private_dir, describe_exit, find, log_output, spawn_with_parent_thread, user,
};
use tokio::{io::AsyncWriteExt, process::Child, task::JoinSet, time::timeout};

/// The name of the executable. It is also used in log lines, and is the name of liquidsoap's system user on Debian.
/// That user is needed because liquidsoap refuses to run as root.
pub(super) const NAME: &str = "liquidsoap";
/// If the daemon runs as root and the user `liquidsoap` does not exist, liquidsoap runs as this user.
const OTHER_USER: &str = "nobody";
/// How long liquidsoap may take on a busy machine to read its script, print its version or encode its first audio.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(15);
/// The delay before this node tries its transcoder again for work at which it has failed. The machine may have been busy.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(60);
/// How long to wait for the remaining output after liquidsoap exits.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);
/// The version string is truncated to this many characters.
pub(super) const VERSION_MAX: usize = 40;

/// An installed liquidsoap.
#[derive(Clone, Debug)]
pub(super) struct Liquidsoap {
    pub(super) path: PathBuf,
    /// liquidsoap's working directory.
    pub(super) dir: PathBuf,
    user: Option<User>,
}

/// A running liquidsoap. Dropping it kills the process.
pub(super) struct LiquidsoapProcess {
    child: Child,
    last: LastLine,
    readers: JoinSet<()>,
    _keeper: std::sync::mpsc::Sender<()>,
}

impl Liquidsoap {
    /// Finds the executable. `None` if liquidsoap is disabled or not installed.
    pub(super) fn find(config: &Config) -> Option<Self> {
        let path = find(&config.liquidsoap, &[NAME])?;
        Some(Self { path, dir: config.data_dir.join(NAME), user: user(&[NAME, OTHER_USER]) })
    }

    pub(super) async fn start(&self, script: &str) -> io::Result<LiquidsoapProcess> {
        let (dir, owner) = (self.dir.clone(), self.user.clone());
        tokio::task::spawn_blocking(move || create_private_dir(&dir, owner.as_ref()))
            .await
            .map_err(io::Error::other)??;
        let mut command = command(&self.path, &["--no-stdlib", "-"], &self.dir, self.user.as_ref());
        // Give liquidsoap no home directory, because it would cache the script there.
        command.stdin(Stdio::piped()).env("HOME", "/nonexistent");
        // Give GStreamer, which some builds include, a registry file. Without one it rescans all its plugins at each
        // start.
        command.env("GST_REGISTRY", "gstreamer-registry");
        let (mut child, keeper) = spawn_with_parent_thread(command).await?;
        let last = LastLine::default();
        // Both tasks end when the child's pipes close.
        let mut readers = JoinSet::new();
        child.stdout.take().map(|pipe| readers.spawn(log_output(NAME, pipe, last.clone())));
        child.stderr.take().map(|pipe| readers.spawn(log_output(NAME, pipe, last.clone())));
        let mut input = child.stdin.take().ok_or_else(|| io::Error::other("liquidsoap has no standard input"))?;
        // Only log a write error. If liquidsoap exits immediately, its last output line explains the failure better.
        if let Ok(Err(error)) = timeout(START_TIMEOUT, input.write_all(script.as_bytes())).await {
            tracing::debug!(%error, "liquidsoap did not read its script");
        }
        Ok(LiquidsoapProcess { child, last, readers, _keeper: keeper })
    }

    /// The first line of `liquidsoap --version`.
    pub(super) async fn version(&self) -> io::Result<String> {
        let mut command = command(&self.path, &["--version"], &PathBuf::from("/"), self.user.as_ref());
        let output = timeout(START_TIMEOUT, command.env("HOME", "/nonexistent").output()).await;
        let output = output
            .map_err(|_| io::Error::other(format!("liquidsoap --version timed out after {START_TIMEOUT:?}")))??;
        let first = String::from_utf8_lossy(&output.stdout);
        let first: String = first.lines().next().unwrap_or_default().chars().take(VERSION_MAX).collect();
        if first.is_empty() { Err(io::Error::other("liquidsoap --version printed nothing")) } else { Ok(first) }
    }
}

impl LiquidsoapProcess {
    /// Waits for the process to exit. Returns its exit status and last output line.
    pub(super) async fn wait(&mut self) -> String {
        let status = describe_exit(self.child.wait().await);
        // Wait only briefly for the remaining output, because a grandchild process might hold a pipe open.
        let _all_read = timeout(DRAIN_TIMEOUT, async { while self.readers.join_next().await.is_some() {} }).await;
        match self.last.get() {
            line if line.is_empty() => status,
            line => format!("{status} ({line})"),
        }
    }

    /// Kills the process. liquidsoap has nothing to save, and a graceful exit takes half a second, during which another
    /// node may start the job.
    pub(super) async fn kill(&mut self) {
        if let Err(error) = self.child.kill().await {
            tracing::warn!(%error, "cannot kill liquidsoap");
        }
    }
}
