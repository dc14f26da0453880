//! `radioctl`, the command-line tool for administering an autoradio cluster.
//!
//! Most commands make one gRPC call to a node and print the response as text or JSON. Start with `args::Command`, which
//! lists the commands, and `command::Session`, which runs them. Text output is built in `render`, and errors and their
//! exit codes are in `error::CliError`.

mod alias;
mod api_tokens;
mod args;
mod bans;
mod bin;
mod calendar;
mod cert;
mod cluster_settings;
mod command;
mod confirm;
mod connect;
mod dj;
mod dns;
mod download;
mod drain;
mod duration;
mod episode;
mod error;
mod exit;
mod files;
mod full_backup;
mod generate;
mod help;
mod history;
mod icecast_lists;
mod input;
mod json;
mod library;
mod links;
mod listeners;
mod login;
mod members_and_backups;
mod on_air;
mod ops;
mod options;
mod parse;
mod passwords;
mod playlist;
mod programme;
mod progress;
mod queue;
mod recording;
#[cfg(test)]
mod reference;
mod render;
mod route;
mod screen;
mod send;
mod show;
mod sync_summary;
mod tls;
mod trust;
mod upload_summary;
mod users;

use std::{
    io::{self, IsTerminal, Write},
    process::ExitCode,
    time::Duration,
};

use autoradio_text::{Message, redact, sanitize};
use clap::CommandFactory;

use crate::{
    args::{Args, Command, Output},
    command::Session,
    connect::Target,
    error::CliError,
    exit::Exit,
    login::Login,
    render::OutputStyle,
};

/// Refresh interval of `status --watch`.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// The width in columns that is assumed if the terminal does not report its size.
const DEFAULT_WIDTH: u16 = 80;

/// The environment variables that radioctl reads, without `AUTORADIO_`.
const VARIABLES: [&str; 8] = ["ADMIN_SOCKET", "CACERT", "CERT", "KEY", "PASSWORD", "SERVER", "TO", "USER"];

fn main() -> ExitCode {
    if let Some(dir) = generate::requested_dir() {
        return generate::write(dir)
            .map_or_else(|error| report(&CliError::Output(error), Output::Table), |()| Exit::Ok)
            .into();
    }
    let args = match parse::parse(&std::env::args_os().collect::<Vec<_>>()) {
        Ok(args) => args,
        Err(error) if error.use_stderr() && is_check() => return check_failed(&error).into(),
        Err(error) => return report_clap_error(&error).into(),
    };
    let output = args.output;
    run(args).unwrap_or_else(|error| if is_check() { check_failed(&error) } else { report(&error, output) }).into()
}

/// Whether the subcommand is `check`, even if the rest of the command line is invalid.
fn is_check() -> bool {
    Args::command().ignore_errors(true).try_get_matches().is_ok_and(|line| line.subcommand_name() == Some("check"))
}

/// Reports a failure of the `check` command itself as the Nagios state UNKNOWN. The usual exit code for a usage error
/// (2) is not used, because Nagios would read it as CRITICAL.
fn check_failed(error: &dyn std::error::Error) -> Exit {
    let outcome = ops::unknown(&redact::urls_in(&error.to_string()));
    let _ = print(&outcome.text);
    outcome.exit
}

/// Rejects the variables that cannot be used. Ignoring one could send the command to another cluster.
fn check_environment() -> Result<(), String> {
    let mut names = VARIABLES.iter().map(|name| format!("AUTORADIO_{name}"));
    match names.find(|name| std::env::var_os(name).is_some_and(|value| value.to_str().is_none())) {
        Some(name) => Err(format!("the environment variable {name} is not valid UTF-8; correct it, or unset it")),
        None => Ok(autoradio_runtime::environment::check_stack_size()?),
    }
}

fn run(args: Args) -> Result<Exit, CliError> {
    check_environment().map_err(CliError::Usage)?;
    if args.output == Output::Csv && !matches!(args.command, Command::History(_)) {
        let message = "only stats, history, spots, timeline and report support -o csv: use -o json";
        return Err(CliError::Usage(message.into()));
    }
    if let Command::Send(what) = &args.command {
        if args.server.is_some() || args.socket.is_some() {
            return Err(CliError::Usage(
                "send does not use --server or --socket: specify the cluster with --to HOST".into(),
            ));
        }
        return send::run(what, args.login, args.tls.cacert, args.output);
    }
    let env = |name: &str| std::env::var(name).ok();
    let watch = matches!(args.command, Command::Status { watch: true, .. });
    let session = Session {
        target: Target::choose(args.socket, args.server.as_deref(), tls::TlsFiles::choose(args.tls, env), env)?,
        login: Login::choose(args.login, env)?,
        timeout: args.timeout,
        output: args.output,
        style: output_style(),
        one_line: watch,
    };
    confirm::confirm(&args.command)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Output)?;
    let result = runtime.block_on(async {
        if watch {
            return self::watch(&session, &args.command).await;
        }
        let outcome = session.run(&args.command).await?;
        print(&outcome.text)?;
        Ok(outcome.exit)
    });
    // Do not wait for blocking tasks: a pending DNS lookup would keep the process alive past its timeout.
    runtime.shutdown_background();
    result
}

/// Repeats the command until the process is interrupted or standard output is closed.
async fn watch(session: &Session, command: &Command) -> Result<Exit, CliError> {
    loop {
        // Detect the width again on each refresh, because the terminal may have been resized.
        let session = Session { style: output_style(), ..session.clone() };
        let rows = screen::rows().filter(|_| session.output == Output::Table);
        let show = |text: &str| rows.map_or_else(|| print(text), |rows| print(&screen::redraw(text, rows)));
        match session.run(command).await {
            Ok(outcome) => show(&outcome.text)?,
            Err(error @ CliError::Usage(_)) => return Err(error),
            // Keep going, so that the user can watch a node restart.
            Err(error) => {
                show("")?;
                report(&error, session.output);
            }
        }
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

fn print(text: &str) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(CliError::Output)
}

/// Prints the error to standard error and returns its exit code. A failed write is ignored, because it cannot be
/// reported.
fn report(error: &CliError, output: Output) -> Exit {
    let exit = error.exit();
    if matches!(error, CliError::Output(error) if error.kind() == io::ErrorKind::BrokenPipe) {
        return exit;
    }
    let _ = writeln!(io::stderr(), "{}", format_error(exit, &error.to_string(), error.details(), output));
    exit
}

fn format_error(exit: Exit, message: &str, details: Message, output: Output) -> String {
    let message = redact::urls_in(message);
    match output {
        Output::Table | Output::Csv => format!("radioctl: {}", sanitize::line(&message)),
        Output::Json => {
            let command = details.advice.map(|advice| redact::urls_in(&advice.command()));
            let error = json::ErrorDetails { code: exit.name(), message, field: details.field, command };
            json::text(&json::Failure { error }, true)
        }
    }
}

/// Handles a clap error, which is either a usage error or a request for help or the version.
fn report_clap_error(error: &clap::Error) -> Exit {
    if error.use_stderr() && wants_json(std::env::args_os().map(|word| word.to_string_lossy().into_owned())) {
        let message = error.to_string();
        let message = message.trim().trim_start_matches("error: ");
        let _ = writeln!(io::stderr(), "{}", format_error(Exit::Usage, message, Message::default(), Output::Json));
    } else if error.use_stderr() {
        // Sanitize the message, because clap quotes the invalid argument with its secrets and control characters.
        let _ = write!(io::stderr(), "{}", sanitize::lines(&redact::urls_in(&error.to_string())));
    } else {
        let _ = error.print();
    }
    if error.use_stderr() { Exit::Usage } else { Exit::Ok }
}

/// Whether a command line that failed to parse requests JSON output.
fn wants_json(line: impl Iterator<Item = String>) -> bool {
    let line: Vec<_> = line.collect();
    let joined = line.iter().any(|word| matches!(word.as_str(), "-ojson" | "-o=json" | "--output=json"));
    joined || line.windows(2).any(|pair| matches!(pair[0].as_str(), "-o" | "--output") && pair[1] == "json")
}

/// Detects the width and colour support of standard output.
fn output_style() -> OutputStyle {
    if !io::stdout().is_terminal() {
        return OutputStyle::default();
    }
    let width = crossterm::terminal::size().map_or(DEFAULT_WIDTH, |(columns, _)| columns);
    let plain = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|value| value == "dumb");
    OutputStyle { width: Some(if width == 0 { DEFAULT_WIDTH } else { width }), colour: !plain && !dumb }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_follow_the_output_format() {
        let line = |line: &str| wants_json(line.split(' ').map(str::to_owned));
        assert!(line("radioctl -o json bad") && line("radioctl bad --output=json"));
        assert!(!line("radioctl json"));
        let text = format_error(Exit::NotFound, "no mount \"/a\"\u{1b}", Message::default(), Output::Json);
        assert_eq!(text, r#"{"error":{"code":"not_found","message":"no mount \"/a\"\u001b"}}"#);
        assert_eq!(format_error(Exit::Failed, "a\u{1b}b", Message::default(), Output::Table), "radioctl: a\u{fffd}b");
    }

    #[test]
    fn errors_redact_url_secrets() {
        for output in [Output::Table, Output::Json] {
            let text = format_error(
                Exit::Usage,
                "unexpected argument 'http://u:SECRET@a.test/?SECRET' found",
                Message::default(),
                output,
            );
            assert!(text.contains("'http://…@a.test/?…' found"), "{text}");
        }
    }
}
