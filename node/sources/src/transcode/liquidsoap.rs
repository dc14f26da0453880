//! liquidsoap as a child process. Its script has a password in it, and comes by its standard input: never by a file, nor by the
//! command line, which everybody on the machine may read.

use std::{io, path::PathBuf, process::Stdio, time::Duration};

use crate::Config;
use autoradio_runtime::child::{LastLine, User, command, describe, find, folder, follow, spawn_kept, user};
use tokio::{io::AsyncWriteExt, process::Child, task::JoinSet, time::timeout};

/// What it is called in the log, on Debian, and its user there: it refuses root.
pub(super) const NAME: &str = "liquidsoap";
/// Whom a root daemon runs it as where there is no such user.
const OTHER_USER: &str = "nobody";
/// How long it may take to read its script, or to say its version.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);
/// How long its last words are waited for.
const LAST_WORDS_LIMIT: Duration = Duration::from_millis(200);
/// The longest version that is repeated, in characters.
const VERSION_MAX: usize = 40;

/// A liquidsoap that can be started.
#[derive(Clone, Debug)]
pub(super) struct Liquidsoap {
    pub(super) path: PathBuf,
    /// Its own folder, which is its working directory.
    pub(super) dir: PathBuf,
    user: Option<User>,
}

/// One that runs. Dropped, it is killed.
pub(super) struct Running {
    child: Child,
    last: LastLine,
    readers: JoinSet<()>,
    _keeper: std::sync::mpsc::Sender<()>,
}

impl Liquidsoap {
    /// The one that is installed, if it is wanted.
    pub(super) fn find(config: &Config) -> Option<Self> {
        let path = find(&config.liquidsoap, &[NAME])?;
        Some(Self { path, dir: config.data_dir.join(NAME), user: user(&[NAME, OTHER_USER]) })
    }

    /// Starts it with a script.
    pub(super) async fn start(&self, script: &str) -> io::Result<Running> {
        let (dir, owner) = (self.dir.clone(), self.user.clone());
        tokio::task::spawn_blocking(move || folder(&dir, owner.as_ref())).await.map_err(io::Error::other)??;
        let mut command = command(&self.path, &["--no-stdlib", "-"], &self.dir, self.user.as_ref());
        // It would keep the script in a cache at home.
        command.stdin(Stdio::piped()).env("HOME", "/nonexistent");
        // GStreamer, which some builds bring, would look at all its plugins at each start.
        command.env("GST_REGISTRY", "gstreamer-registry");
        let (mut child, keeper) = spawn_kept(command).await?;
        let last = LastLine::default();
        // Both end with the child's pipes.
        let mut readers = JoinSet::new();
        child.stdout.take().map(|pipe| readers.spawn(follow(NAME, pipe, last.clone())));
        child.stderr.take().map(|pipe| readers.spawn(follow(NAME, pipe, last.clone())));
        let mut input = child.stdin.take().ok_or_else(|| io::Error::other("it has no standard input"))?;
        // Where it ended at once, its last line says why, and the pipe does not.
        if let Ok(Err(error)) = timeout(ANSWER_LIMIT, input.write_all(script.as_bytes())).await {
            tracing::debug!(%error, "liquidsoap did not read its script");
        }
        Ok(Running { child, last, readers, _keeper: keeper })
    }

    /// Its name and version.
    pub(super) async fn version(&self) -> io::Result<String> {
        let mut command = command(&self.path, &["--version"], &PathBuf::from("/"), self.user.as_ref());
        let output = timeout(ANSWER_LIMIT, command.env("HOME", "/nonexistent").output()).await;
        let output =
            output.map_err(|_| io::Error::other(format!("it did not say its version in {ANSWER_LIMIT:?}")))??;
        let first = String::from_utf8_lossy(&output.stdout);
        let first: String = first.lines().next().unwrap_or_default().chars().take(VERSION_MAX).collect();
        if first.is_empty() { Err(io::Error::other("it did not say its version")) } else { Ok(first) }
    }
}

impl Running {
    /// Waits until it ends, and says why as far as is known.
    pub(super) async fn ended(&mut self) -> String {
        let ended = describe(self.child.wait().await);
        // A grandchild might hold a pipe open.
        let _all_read = timeout(LAST_WORDS_LIMIT, async { while self.readers.join_next().await.is_some() {} }).await;
        match self.last.get() {
            line if line.is_empty() => ended,
            line => format!("{ended} ({line})"),
        }
    }

    /// Ends it, at once: it has nothing to save, and takes half a second to say good-bye, in which another node may have begun.
    pub(super) async fn end(&mut self) {
        if let Err(error) = self.child.kill().await {
            tracing::warn!(%error, "liquidsoap could not be killed");
        }
    }
}
