//! `radioctl send`: a source that loses nothing when its node dies.

use std::{
    fs::File,
    io::{self, IsTerminal, Write},
    net::SocketAddr,
    os::fd::AsFd,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError},
    time::{Duration, Instant},
};

use autoradio_send::{Input, Options, SendError, Status};
use autoradio_watched::Watched;
use tokio::{
    net::TcpListener,
    signal::unix::{SignalKind, signal},
    sync::watch,
};
use tokio_util::sync::CancellationToken;

use crate::{
    args::{LoginArgs, Output},
    error::CliError,
    exit::Exit,
    login::Login,
    sanitize, tls,
};

/// What its help ends with.
pub(crate) const HELP: &str = "\
The mount's password is read from --password-file FILE or AUTORADIO_PASSWORD, or asked for. Its user is \"source\", \
unless --user NAME or AUTORADIO_USER says another, such as a dj.

Example: radioctl send /live.mp3 --to radio.example.org --listen 127.0.0.1:8000
Example: ffmpeg -f alsa -i default -f mp3 - | radioctl send /live.mp3 --to https://radio.example.org";

/// How often the line is looked at.
const SHOW_EVERY: Duration = Duration::from_millis(250);
/// Into a journal it is written where something has changed, and so often while something is wrong.
const PROBLEM_EVERY: Duration = Duration::from_secs(10);

/// What to send, and where.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SendArgs {
    /// The mount's path
    mount: String,
    /// MP3, AAC, Ogg, FLAC or WebM, sent as fast as it plays; - for standard input, which is the default
    file: Option<PathBuf>,
    /// The cluster's name, or a node's; several by commas. The others are learned from the first that answers
    #[arg(long, env = "AUTORADIO_TO", value_name = "[https://]HOST[:PORT]", default_value = "localhost")]
    to: String,
    /// Take encoders here as an Icecast does, with the mount's password; such as 127.0.0.1:8000
    #[arg(long, value_name = "IP:PORT", conflicts_with = "file")]
    listen: Option<SocketAddr>,
}

/// Sends until the input ends, or a signal comes.
pub(crate) fn run(args: &SendArgs, login: LoginArgs, ca: Option<PathBuf>, output: Output) -> Result<Exit, CliError> {
    let env = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let user = login.user.or_else(|| env("AUTORADIO_USER")).or_else(|| Some("source".into()));
    let login = Login::choose(LoginArgs { user, ..login }, env)?.map(Login::into_parts).unwrap_or_default();
    let ca = ca.or_else(|| env("AUTORADIO_CACERT").map(PathBuf::from)).map(|path| tls::certificates_in(&path));
    let options = Options::new(&args.mount, &args.to, login, ca.transpose()?.unwrap_or_default())?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Output)?;
    let (input, status) = (runtime.block_on(input(args))?, watch::Sender::default());
    let sent = std::thread::scope(|scope| {
        let ((_sends, ended), status) = (mpsc::channel::<()>(), &status);
        // A terminal that is held up must not hold the sound up.
        scope.spawn(move || Line::new(output).keep(status, &ended));
        runtime.block_on(async {
            let stop = CancellationToken::new();
            tokio::select! {
                sent = autoradio_send::send(options, input, status, &stop) => sent.map_err(CliError::from),
                error = stop_on_signals(&stop) => Err(CliError::Output(error)),
            }
        })
    });
    // A pipe that is being read would keep the process.
    runtime.shutdown_background();
    sent.map(|()| Exit::Ok)
}

async fn input(args: &SendArgs) -> Result<Input, CliError> {
    if let Some(at) = args.listen {
        let taken = |error| CliError::Listen { at, error };
        return TcpListener::bind(at).await.map(Input::Listen).map_err(taken);
    }
    match args.file.as_deref().filter(|path| *path != Path::new("-")) {
        Some(path) => File::open(path)
            .map(Input::File)
            .map_err(|error| CliError::File { path: path.into(), reason: error.to_string() }),
        None if io::stdin().is_terminal() => {
            Err(CliError::Usage("there is nothing to send: give a file, a pipe, or --listen 127.0.0.1:8000".into()))
        }
        None => Ok(Input::File(io::stdin().as_fd().try_clone_to_owned().map_err(SendError::Input)?.into())),
    }
}

/// Ends only where signals cannot be had.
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

/// The status: on a terminal one line that is drawn over, else a line for each change.
struct Line {
    output: Output,
    is_screen: bool,
    shown: Option<(Status, Instant)>,
}

impl Line {
    fn new(output: Output) -> Self {
        Self { output, is_screen: output == Output::Table && io::stdout().is_terminal(), shown: None }
    }

    /// Shows it until nobody can send to `ended` any more.
    fn keep(mut self, status: &watch::Sender<Status>, ended: &mpsc::Receiver<()>) {
        while ended.recv_timeout(SHOW_EVERY) == Err(RecvTimeoutError::Timeout) {
            let now = status.value();
            if self.is_screen || self.shown.as_ref().is_none_or(|(shown, at)| is_news(shown, at.elapsed(), &now)) {
                self.show(&now, "");
                self.shown = Some((now, Instant::now()));
            }
        }
        self.show(&status.value(), if self.is_screen { "\n" } else { "" });
    }

    fn show(&self, status: &Status, after: &str) {
        let text = match self.output {
            Output::Json => crate::json::text(status, true) + "\n",
            Output::Table if self.is_screen => {
                let width = crate::look().width.map_or(usize::MAX, |columns| usize::from(columns).saturating_sub(1));
                format!("\r{}\u{1b}[K", sanitize::line(&status.to_string()).chars().take(width).collect::<String>())
            }
            Output::Table => sanitize::line(&status.to_string()) + "\n",
        };
        let mut out = io::stdout().lock();
        // That nobody reads it takes no station off the air.
        let _unread = write!(out, "{text}{after}").and_then(|()| out.flush());
    }
}

fn is_news(shown: &Status, ago: Duration, now: &Status) -> bool {
    let gist = |it: &Status| (it.state, it.node.clone(), it.reconnects, it.problem.is_empty());
    let is_ill = !now.problem.is_empty() && (now.problem != shown.problem || now.behind_ms != shown.behind_ms);
    gist(shown) != gist(now) || (is_ill && ago >= PROBLEM_EVERY)
}
