//! ffmpeg as a child process, which decodes and encodes for the node.
//!
//! Its input is untrusted. So ffmpeg runs as the user `nobody` if the node is root, reads only its standard input, and
//! is limited to formats that cannot refer to other files.

use std::{os::unix::process::ExitStatusExt, path::Path, process::Stdio, time::Duration};

use rustix::process::Signal;
use tokio::{
    process::{Child, ChildStdin, ChildStdout},
    task::{JoinSet, spawn_blocking},
    time::timeout,
};

use super::{LastLine, command, describe_exit, find, log_output, spawn_with_parent_thread, user};
use crate::child::ProgramMode;

const NAME: &str = "ffmpeg";
const BASE_OPTIONS: &str = "-v error -nostats -threads 1 -filter_threads 1 -protocol_whitelist pipe,cache \
                      -format_whitelist mp3,aac,ogg,flac,matroska,mov,mpegts,wav,aiff";
/// How long ffmpeg may take to exit after its output has ended.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The exit code with which ffmpeg obeys `SIGTERM` or `SIGINT`.
const SIGNAL_EXIT_CODE: i32 = 255;

/// Why ffmpeg did not start, or did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum FfmpegError {
    /// The program was not found.
    #[error("ffmpeg is not installed (apt install ffmpeg)")]
    NotInstalled,
    /// The process could not be created.
    #[error("ffmpeg cannot be started: {0}")]
    Start(std::io::Error),
    /// The process has no pipes.
    #[error("the pipes to ffmpeg's standard input and output are missing")]
    NoPipes,
    /// The process outlived its output.
    #[error("ffmpeg did not exit after its output ended")]
    ExitTimeout,
    /// Another program or the kernel ended the process, so its input is not known to be bad.
    #[error("ffmpeg was killed; check whether this node is short of memory")]
    Killed,
    /// The process failed. The fields are how it ended, and the last line that it logged.
    #[error("ffmpeg {0} ({1})")]
    Failed(String, String),
}

/// A running ffmpeg process. Dropping it kills the process.
pub struct Ffmpeg {
    child: Child,
    last_line: LastLine,
    reader: JoinSet<()>,
    _parent_guard: std::sync::mpsc::Sender<()>,
}

impl Ffmpeg {
    /// Whether the program exists.
    pub async fn is_installed() -> bool {
        spawn_blocking(|| find(&ProgramMode::Auto, &[NAME]).is_some()).await.unwrap_or(false)
    }

    /// Starts ffmpeg with whitespace-separated options, and returns it with its standard input and output.
    ///
    /// # Errors
    /// ffmpeg is not installed or cannot be started.
    pub async fn start(options: &str) -> Result<(Self, ChildStdin, ChildStdout), FfmpegError> {
        let (mut ffmpeg, output) = Self::spawn(options, Stdio::piped()).await?;
        let input = ffmpeg.child.stdin.take().ok_or(FfmpegError::NoPipes)?;
        Ok((ffmpeg, input, output))
    }

    /// Starts ffmpeg on a file in which it can seek, and returns it with its standard output. `input_options` precede
    /// the input, and `options` follow it. ffmpeg opens the file again through its descriptor, so the file's mode must let everybody read it. Its
    /// folder need not.
    ///
    /// # Errors
    /// ffmpeg is not installed or cannot be started.
    pub async fn start_on(
        file: std::fs::File,
        input_options: &str,
        options: &str,
    ) -> Result<(Self, ChildStdout), FfmpegError> {
        Self::spawn(
            &format!("-nostdin -protocol_whitelist file {input_options} -i file:/proc/self/fd/0 {options}"),
            file.into(),
        )
        .await
    }

    async fn spawn(options: &str, input: Stdio) -> Result<(Self, ChildStdout), FfmpegError> {
        let options = format!("{BASE_OPTIONS} {options}");
        let found = spawn_blocking(move || {
            let options: Vec<_> = options.split_whitespace().collect();
            Some(command(&find(&ProgramMode::Auto, &[NAME])?, &options, Path::new("/"), user(&["nobody"]).as_ref()))
        });
        let mut command = found.await.ok().flatten().ok_or(FfmpegError::NotInstalled)?;
        command.stdin(input);
        let (mut child, parent_guard) = spawn_with_parent_thread(command).await.map_err(FfmpegError::Start)?;
        let (last_line, mut reader) = (LastLine::default(), JoinSet::new());
        child.stderr.take().map(|pipe| reader.spawn(log_output(NAME, pipe, last_line.clone())));
        let output = child.stdout.take().ok_or(FfmpegError::NoPipes)?;
        Ok((Self { child, last_line, reader, _parent_guard: parent_guard }, output))
    }

    /// Lowers ffmpeg's scheduling priority. It would otherwise inherit the node's priority.
    pub fn lower_priority(&self) {
        let pid = self.child.id().and_then(|id| rustix::process::Pid::from_raw(id.try_into().ok()?));
        if let Some(Err(error)) = pid.map(|pid| rustix::process::setpriority_process(Some(pid), 5)) {
            tracing::debug!(%error, "failed to lower ffmpeg's priority");
        }
    }

    /// Waits for ffmpeg to exit. Call it after the output has ended.
    ///
    /// # Errors
    /// ffmpeg failed, or did not exit in time.
    pub async fn wait_for_exit(self) -> Result<(), FfmpegError> {
        self.finish().await.map(drop)
    }

    /// Like [`Self::wait_for_exit`], and returns the last error from which ffmpeg recovered, or an empty text.
    ///
    /// # Errors
    /// ffmpeg failed, or did not exit in time.
    pub async fn finish(mut self) -> Result<String, FfmpegError> {
        let ended = timeout(EXIT_TIMEOUT, async { tokio::join!(self.child.wait(), self.reader.join_next()).0 }).await;
        match ended.map_err(|_| FfmpegError::ExitTimeout)? {
            Ok(status) if status.success() => Ok(self.last_line.get()),
            Ok(status) if status.code() == Some(SIGNAL_EXIT_CODE) || status.signal().is_some_and(is_kill) => {
                Err(FfmpegError::Killed)
            }
            ended => Err(FfmpegError::Failed(describe_exit(ended), self.last_line.get())),
        }
    }
}

fn is_kill(signal: i32) -> bool {
    [Signal::KILL, Signal::TERM].iter().any(|kill| kill.as_raw() == signal)
}
