//! `radioctl send`: a source client that loses no audio when its node fails.

mod settings;

use std::{
    fs::File,
    io::{self, IsTerminal, Write},
    net::SocketAddr,
    os::fd::AsFd,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError},
    time::{Duration, Instant},
};

use autoradio_runtime::watched::WatchExt;
use autoradio_send::{Input, Options, SendError, Status};
use autoradio_text::sanitize;
use tokio::{
    net::TcpListener,
    signal::unix::{SignalKind, signal},
    sync::watch,
};
use tokio_util::sync::CancellationToken;

use self::settings::Settings;
use crate::base::{
    error::CliError,
    exit::Exit,
    output::{Output, json::json_text, output_style},
    session::{
        login::{Login, LoginArgs},
        tls,
    },
};

/// Text appended to the help of `send`.
pub(crate) const HELP: &str = "\
The password comes from --password-file FILE, AUTORADIO_PASSWORD or a prompt. The user is \"source\" by default. \
To log in as another user, such as a DJ, use --user NAME or AUTORADIO_USER.

Example: radioctl send /live.mp3 --to radio.example.org --listen 127.0.0.1:8000
Example: ffmpeg -f alsa -i default -f mp3 - | radioctl send /live.mp3 --to https://radio.example.org";

/// How often the sender's status is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// When the output is not a terminal, an ongoing problem is logged at most this often.
const PROBLEM_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Arguments of `send`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SendArgs {
    /// The mount's path
    #[arg(required_unless_present = "env_file")]
    mount: Option<String>,
    /// MP3, AAC, Ogg, FLAC, WebM, Matroska or MPEG-TS file to send in real time; omit it or use - for standard input
    file: Option<PathBuf>,
    /// The cluster's domain, or a comma-separated list of nodes. The remaining nodes are discovered automatically [env:
    /// AUTORADIO_TO] [default: localhost]
    #[arg(long, value_name = "[https://]HOST[:PORT]")]
    to: Option<String>,
    /// Accept Icecast and RTMP encoders on this address, such as 127.0.0.1:8000; they log in with the mount's password
    #[arg(long, value_name = "IP:PORT", conflicts_with = "file")]
    listen: Option<SocketAddr>,
    /// Read MOUNT, LISTEN and the AUTORADIO_* variables from this file of NAME=value lines
    #[arg(long, value_name = "FILE")]
    env_file: Option<PathBuf>,
}

/// Sends until the input ends or SIGINT or SIGTERM arrives.
pub(crate) fn run(args: &SendArgs, login: LoginArgs, ca: Option<PathBuf>, output: Output) -> Result<Exit, CliError> {
    let settings = Settings::read(
        args,
        |name| std::env::var(name).ok(),
        |warning| {
            // Ignore write errors, so that a closed standard error does not stop the stream.
            let _unread = writeln!(io::stderr(), "radioctl: warning: {}", sanitize::line(&warning));
        },
    )?;
    let user = login.user.unwrap_or(settings.user);
    let (user, password) = Login::of_user(user, login.password_file.as_deref(), settings.password)?.into_parts();
    let ca = ca.or(settings.ca).map(|path| tls::certificates_in(&path)).transpose()?.unwrap_or_default();
    let options = Options::new(&settings.mount, &settings.to, (user, password.likely().to_owned()), ca)?
        .with_other_passwords(password.others());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Output)?;
    let (input, status) = (runtime.block_on(input(args, settings.listen))?, watch::Sender::default());
    let sent = std::thread::scope(|scope| {
        let ((_sends, ended), status) = (mpsc::channel::<()>(), &status);
        // Print on a separate thread, so that a blocked terminal cannot stall the audio.
        scope.spawn(move || StatusPrinter::new(output).run_until(status, &ended));
        runtime.block_on(async {
            let stop = CancellationToken::new();
            tokio::select! {
                sent = autoradio_send::send(options, input, status, &stop) => sent.map_err(CliError::from),
                error = stop_on_signals(&stop) => Err(CliError::Output(error)),
            }
        })
    });
    // Do not wait for blocking tasks: a blocked read from a pipe would keep the process alive.
    runtime.shutdown_background();
    sent.map(|()| Exit::Ok)
}

async fn input(args: &SendArgs, listen: Option<SocketAddr>) -> Result<Input, CliError> {
    if let Some(at) = listen {
        let taken = |error| CliError::Listen { at, error };
        return TcpListener::bind(at).await.map(Input::Listen).map_err(taken);
    }
    match args.file.as_deref().filter(|path| *path != Path::new("-")) {
        Some(path) => File::open(path)
            .map(Input::File)
            .map_err(|error| CliError::File { path: path.into(), reason: error.to_string() }),
        None if io::stdin().is_terminal() => {
            Err(CliError::Usage("nothing to send: name a file, pipe audio in, or use --listen 127.0.0.1:8000".into()))
        }
        None => Ok(Input::File(io::stdin().as_fd().try_clone_to_owned().map_err(SendError::Input)?.into())),
    }
}

/// Cancels `stop` on SIGINT or SIGTERM. Returns only if the signal handlers cannot be installed.
async fn stop_on_signals(stop: &CancellationToken) -> io::Error {
    let (mut interrupt, mut terminate) = match (signal(SignalKind::interrupt()), signal(SignalKind::terminate())) {
        (Ok(interrupt), Ok(terminate)) => (interrupt, terminate),
        (Err(error), _) | (_, Err(error)) => return error,
    };
    tokio::select! {
        _ = interrupt.recv() => stop.cancel(),
        _ = terminate.recv() => stop.cancel(),
    }
    std::future::pending().await
}

/// Prints the sender's status: one line redrawn in place on a terminal, otherwise a new line for each change.
struct StatusPrinter {
    output: Output,
    is_tty: bool,
    shown: Option<(Status, Instant)>,
}

impl StatusPrinter {
    fn new(output: Output) -> Self {
        Self { output, is_tty: output == Output::Table && io::stdout().is_terminal(), shown: None }
    }

    /// Keeps printing the status until the `ended` channel is closed.
    fn run_until(mut self, status: &watch::Sender<Status>, ended: &mpsc::Receiver<()>) {
        while ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let now = status.value();
            if self.is_tty || self.shown.as_ref().is_none_or(|(shown, at)| should_log(shown, at.elapsed(), &now)) {
                self.show(&now, "");
                self.shown = Some((now, Instant::now()));
            }
        }
        self.show(&status.value(), if self.is_tty { "\n" } else { "" });
    }

    fn show(&self, status: &Status, after: &str) {
        let text = match self.output {
            Output::Json => json_text(status, true) + "\n",
            Output::Table if self.is_tty => {
                let width = output_style().width.map_or(usize::MAX, |columns| usize::from(columns).saturating_sub(1));
                format!("\r{}\u{1b}[K", sanitize::line(&status.to_string()).chars().take(width).collect::<String>())
            }
            Output::Table | Output::Csv => sanitize::line(&status.to_string()) + "\n",
        };
        let mut out = io::stdout().lock();
        // Ignore write errors, so that a closed standard output does not stop the stream.
        let _unread = write!(out, "{text}{after}").and_then(|()| out.flush());
    }
}

fn should_log(shown: &Status, ago: Duration, now: &Status) -> bool {
    let summary = |it: &Status| (it.state, it.node.clone(), it.reconnects, it.problem.is_empty());
    let problem_changed = !now.problem.is_empty() && (now.problem != shown.problem || now.behind_ms != shown.behind_ms);
    summary(shown) != summary(now) || (problem_changed && ago >= PROBLEM_LOG_INTERVAL)
}
