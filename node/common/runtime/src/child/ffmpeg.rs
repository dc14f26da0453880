//! ffmpeg as a child process, which decodes and encodes for the node.
//!
//! Its input is untrusted. So ffmpeg runs in a [`Sandbox`], as the user `nobody` if the node is root. It reads only its
//! standard input, and is limited to formats that cannot refer to other files. A [`FolderJob`] may also use one folder.

use std::{
    fs::{self, File},
    io::{self, PipeReader, PipeWriter, Read},
    os::unix::process::ExitStatusExt,
    path::Path,
    process::Stdio,
    time::Duration,
};

use rustix::process::{Resource, Signal, getrlimit};
use tokio::{
    process::{Child, ChildStdin, ChildStdout},
    task::{JoinSet, spawn_blocking},
    time::{Instant, timeout},
};

use super::{
    LastLine, ProgramMode, describe_exit, find, log_output,
    process::spawn_in,
    program::{confined_command, system_program},
    sandbox::{Sandbox, SandboxSupport, is_snap},
    user,
};

const NAME: &str = "ffmpeg";
const BASE_OPTIONS: &str = "-v error -nostats -threads 1 -filter_threads 1 -protocol_whitelist pipe \
                      -format_whitelist mp3,aac,ogg,flac,matroska,mov,mpegts,wav,aiff";
/// ffmpeg decodes a file's pictures while it opens the file. It skips those above 4096 x 4096 pixels.
const FILE_INPUT_OPTIONS: &str = "-nostdin -protocol_whitelist file -max_pixels 16777216";
/// The part of a file's size that ffmpeg may use as further memory, for the file's index.
const INDEX_SHARE: u64 = 8;
/// How long ffmpeg may take to exit after its output has ended.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How much of a [`FolderJob`]'s error output is reported.
const ERRORS_BYTES_MAX: u64 = 1_024;

/// The exit code with which ffmpeg obeys `SIGTERM` or `SIGINT`.
const SIGNAL_EXIT_CODE: i32 = 255;

/// Why ffmpeg did not start, or did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum FfmpegError {
    #[error("ffmpeg is not installed (apt install ffmpeg)")]
    NotInstalled,
    #[error("ffmpeg cannot be started: {0}")]
    Start(io::Error),
    #[error("the pipes to ffmpeg's standard input and output are missing")]
    NoPipes,
    /// The process outlived its output.
    #[error("ffmpeg did not exit after its output ended")]
    ExitTimeout,
    /// Another program or the kernel ended the process, so its input is not known to be bad.
    #[error("ffmpeg was killed; check whether this node is short of memory")]
    Killed,
    /// The process has used up the CPU time of its [`FfmpegLimits`].
    #[error("ffmpeg needs more CPU time for the file than its size allows")]
    OutOfTime,
    /// The process failed. The fields are how it ended, and the last line that it logged.
    #[error("ffmpeg {0} ({1})")]
    Failed(String, String),
}

/// What an ffmpeg may use for a file.
#[derive(Clone, Copy, Debug)]
pub struct FfmpegLimits {
    /// The memory for any file. A large file gets more.
    pub memory_bytes: u64,
    /// The CPU time; `None` for no limit.
    pub cpu_time: Option<Duration>,
}

impl FfmpegLimits {
    /// Enough to decode and encode audio, and to scale the largest cover. ffmpeg itself takes about 50 MB of it.
    pub const AUDIO: Self = Self { memory_bytes: 256 << 20, cpu_time: None };
    /// Enough to encode large pictures on many cores.
    pub const VIDEO: Self = Self { memory_bytes: 4 << 30, cpu_time: None };

    /// The options of `prlimit`, which cannot raise a limit above the node's own.
    fn options(self, file_bytes: u64) -> Vec<String> {
        let limits = [
            ("core", Resource::Core, Some(0)),
            ("data", Resource::Data, Some(self.memory_bytes + file_bytes / INDEX_SHARE)),
            ("cpu", Resource::Cpu, self.cpu_time.map(|time| time.as_secs())),
        ];
        let option = |(name, resource, limit): (&str, Resource, Option<u64>)| {
            Some(format!("--{name}={}", limit?.min(getrlimit(resource).maximum.unwrap_or(u64::MAX))))
        };
        limits.into_iter().filter_map(option).collect()
    }
}

/// A running ffmpeg process. Dropping it kills the process.
pub struct Ffmpeg {
    child: Child,
    last_line: LastLine,
    reader: JoinSet<()>,
    /// From when the process may have used up its CPU time.
    out_of_time: Option<Instant>,
    _parent_guard: std::sync::mpsc::Sender<()>,
}

impl Ffmpeg {
    /// Whether the program exists.
    pub async fn is_installed() -> bool {
        spawn_blocking(|| find(&ProgramMode::Auto, &[NAME]).is_some()).await.unwrap_or(false)
    }

    /// The means of confinement that this machine cannot apply to its ffmpeg. Blocks.
    #[must_use]
    pub fn missing_confinement() -> Vec<String> {
        let program = find(&ProgramMode::Auto, &[NAME]).and_then(|path| path.canonicalize().ok());
        let (support, is_snap) = (SandboxSupport::get(), program.is_some_and(|path| is_snap(&path)));
        let means = [
            ("Landlock", support.has_landlock && !is_snap),
            ("seccomp", support.has_seccomp && !is_snap),
            ("prlimit", system_program("prlimit").is_some()),
        ];
        means.into_iter().filter(|(_, works)| !works).map(|(name, _)| name.to_owned()).collect()
    }

    /// Starts ffmpeg with whitespace-separated options, and returns it with its standard input and output.
    ///
    /// # Errors
    /// ffmpeg is not installed or cannot be started.
    pub async fn start(options: &str) -> Result<(Self, ChildStdin, ChildStdout), FfmpegError> {
        let (mut ffmpeg, output) = Self::spawn(options, None).await?;
        let input = ffmpeg.child.stdin.take().ok_or(FfmpegError::NoPipes)?;
        Ok((ffmpeg, input, output))
    }

    /// Starts ffmpeg on a file in which it can seek, and returns it with its standard output. `input_options` precede
    /// the input, and `options` follow it. ffmpeg opens the file again through its descriptor, so the file's mode must
    /// let everybody read it. Its folder need not.
    ///
    /// # Errors
    /// ffmpeg is not installed or cannot be started.
    pub async fn start_on(
        file: File,
        input_options: &str,
        options: &str,
        limits: FfmpegLimits,
    ) -> Result<(Self, ChildStdout), FfmpegError> {
        let input = format!("{FILE_INPUT_OPTIONS} {input_options} -i file:/proc/self/fd/0");
        Self::spawn(&format!("{input} {options}"), Some((file, limits))).await
    }

    async fn spawn(options: &str, input: Option<(File, FfmpegLimits)>) -> Result<(Self, ChildStdout), FfmpegError> {
        let options = format!("{BASE_OPTIONS} {options}");
        // A process with two busy threads uses its time twice as fast.
        let out_of_time = input.as_ref().and_then(|(_, limits)| Some(Instant::now() + limits.cpu_time? / 2));
        let prepare = move || {
            let path = find(&ProgramMode::Auto, &[NAME]).ok_or(FfmpegError::NotInstalled)?;
            let (sandbox, stdin, limits) = match input {
                Some((file, limits)) => {
                    let limits = limits.options(file.metadata().map_err(FfmpegError::Start)?.len());
                    (Sandbox::new(&path).with_input(file.try_clone().map_err(FfmpegError::Start)?), file.into(), limits)
                }
                None => (Sandbox::new(&path), Stdio::piped(), Vec::new()),
            };
            let options: Vec<_> = options.split_whitespace().collect();
            let mut command = confined_command(&path, &options, user(&["nobody"]).as_ref(), &limits);
            command.stdin(stdin);
            Ok::<_, FfmpegError>((sandbox, command))
        };
        let (sandbox, command) = spawn_blocking(prepare).await.map_err(|error| FfmpegError::Start(error.into()))??;
        let (mut child, parent_guard) = spawn_in(Some(sandbox), command).await.map_err(FfmpegError::Start)?;
        let (last_line, mut reader) = (LastLine::default(), JoinSet::new());
        child.stderr.take().map(|pipe| reader.spawn(log_output(NAME, pipe, last_line.clone())));
        let output = child.stdout.take().ok_or(FfmpegError::NoPipes)?;
        Ok((Self { child, last_line, reader, out_of_time, _parent_guard: parent_guard }, output))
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
                let is_out_of_time = self.out_of_time.is_some_and(|from| from <= Instant::now());
                Err(if is_out_of_time { FfmpegError::OutOfTime } else { FfmpegError::Killed })
            }
            ended => Err(FfmpegError::Failed(describe_exit(ended), self.last_line.get())),
        }
    }
}

/// A run of ffmpeg on files in a private folder, for output formats in which it must seek. It runs as the caller's user,
/// who owns the folder. Paths are absolute.
pub struct FolderJob<'a> {
    pub folder: &'a Path,
    pub input: JobInput<'a>,
    /// The whitespace-separated options of the output.
    pub options: &'a str,
    pub output: JobOutput<'a>,
    pub limits: FfmpegLimits,
}

pub enum JobInput<'a> {
    File(&'a Path),
    /// Raw audio, with the options that describe it.
    Pipe(PipeReader, &'a str),
}

pub enum JobOutput<'a> {
    /// An existing file is overwritten.
    File(&'a Path),
    Pipe(PipeWriter),
}

impl FolderJob<'_> {
    /// Blocks until ffmpeg has exited.
    ///
    /// # Errors
    /// ffmpeg is not installed, cannot be started, or failed.
    pub fn run(self) -> Result<(), FfmpegError> {
        let program = find(&ProgramMode::Auto, &[NAME]).ok_or(FfmpegError::NotInstalled)?;
        let file_bytes = match self.input {
            JobInput::File(path) => fs::metadata(path).map_err(FfmpegError::Start)?.len(),
            JobInput::Pipe(..) => 0,
        };
        let mut command = confined_command(&program, &[], None, &self.limits.options(file_bytes)).into_std();
        command.args(BASE_OPTIONS.split_whitespace());
        match self.input {
            JobInput::File(path) => command.args(FILE_INPUT_OPTIONS.split_whitespace()).arg("-i").arg(path),
            JobInput::Pipe(pipe, options) => {
                command.args(options.split_whitespace()).args(["-i", "pipe:0"]).stdin(pipe)
            }
        };
        command.args(self.options.split_whitespace());
        match self.output {
            JobOutput::File(path) => command.arg("-y").arg(path).stdout(Stdio::null()),
            JobOutput::Pipe(pipe) => command.arg("pipe:1").stdout(pipe),
        };
        let ended = Sandbox::new(&program).with_folder(self.folder).run(command, |mut child| {
            let errors = child.stderr.take().map_or(Ok(String::new()), read_errors);
            Ok((child.wait()?, errors?))
        });
        match ended.map_err(FfmpegError::Start)? {
            (status, _) if status.success() => Ok(()),
            (status, errors) => Err(FfmpegError::Failed(describe_exit(Ok(status)), errors)),
        }
    }
}

/// Reads to the end, so that ffmpeg never waits for the pipe, and returns the start.
fn read_errors(mut pipe: impl Read) -> io::Result<String> {
    let mut start = Vec::new();
    pipe.by_ref().take(ERRORS_BYTES_MAX).read_to_end(&mut start)?;
    io::copy(&mut pipe, &mut io::sink())?;
    Ok(String::from_utf8_lossy(&start).trim().to_owned())
}

fn is_kill(signal: i32) -> bool {
    [Signal::KILL, Signal::TERM].iter().any(|kill| kill.as_raw() == signal)
}
