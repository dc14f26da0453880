//! ffmpeg as a child process, which decodes and encodes for the node.
//!
//! What it reads comes from outside: it runs as nobody where the node is root, reads its standard input alone, and knows no format
//! that names other files.

use std::{path::Path, process::Stdio, time::Duration};

use tokio::{
    process::{Child, ChildStdin, ChildStdout},
    task::{JoinSet, spawn_blocking},
    time::timeout,
};

use super::{LastLine, command, describe, find, follow, spawn_kept, user};
use crate::child::ProgramMode;

const NAME: &str = "ffmpeg";
const ALWAYS: &str = "-v error -nostats -threads 1 -filter_threads 1 -protocol_whitelist pipe,cache \
                      -format_whitelist mp3,aac,ogg,flac,matroska,mov,wav,aiff";
/// How long it has to end when its output has.
const END_LIMIT: Duration = Duration::from_secs(10);

/// One that runs. Dropped, it is killed.
pub struct Ffmpeg {
    child: Child,
    last: LastLine,
    reader: JoinSet<()>,
    _keeper: std::sync::mpsc::Sender<()>,
}

impl Ffmpeg {
    /// Starts it with options that are divided by blanks.
    ///
    /// # Errors
    /// Why it does not run, and what to do.
    pub async fn start(options: &str) -> Result<(Self, ChildStdin, ChildStdout), String> {
        let options = format!("{ALWAYS} {options}");
        let found = spawn_blocking(move || {
            let options: Vec<_> = options.split_whitespace().collect();
            Some(command(&find(&ProgramMode::Auto, &[NAME])?, &options, Path::new("/"), user(&["nobody"]).as_ref()))
        });
        let mut command = found.await.ok().flatten().ok_or("ffmpeg is not installed (apt install ffmpeg)")?;
        command.stdin(Stdio::piped());
        let (mut child, keeper) =
            spawn_kept(command).await.map_err(|error| format!("ffmpeg cannot be started: {error}"))?;
        let (last, mut reader) = (LastLine::default(), JoinSet::new());
        child.stderr.take().map(|pipe| reader.spawn(follow(NAME, pipe, last.clone())));
        let (input, output) = child.stdin.take().zip(child.stdout.take()).ok_or("ffmpeg has no pipes")?;
        Ok((Self { child, last, reader, _keeper: keeper }, input, output))
    }

    /// Lets everything else on the machine go first: it would inherit the node's priority.
    pub fn in_the_background(&self) {
        let pid = self.child.id().and_then(|id| rustix::process::Pid::from_raw(id.try_into().ok()?));
        if let Some(Err(error)) = pid.map(|pid| rustix::process::setpriority_process(Some(pid), 5)) {
            tracing::debug!(%error, "ffmpeg keeps the node's priority");
        }
    }

    /// Waits for its end, after that of its output.
    ///
    /// # Errors
    /// How it failed, with its last words.
    pub async fn ended(mut self) -> Result<(), String> {
        let ended = timeout(END_LIMIT, async { tokio::join!(self.child.wait(), self.reader.join_next()).0 }).await;
        match ended.map_err(|_| "ffmpeg does not end")? {
            Ok(status) if status.success() => Ok(()),
            ended => Err(format!("ffmpeg {} ({})", describe(ended), self.last.get())),
        }
    }
}
