//! `radioctl`: the administrator's command line of autoradio.

mod args;
mod cluster_settings;
mod command;
mod confirm;
mod connect;
mod dj;
mod drain;
mod duration;
mod error;
mod exit;
mod files;
mod generate;
mod help;
mod input;
mod json;
mod login;
mod members_and_backups;
mod mount_settings;
mod near_words;
mod on_air;
mod ops;
mod people;
mod piped_answer;
mod progress;
mod render;
mod route;
mod screen;
mod send;
mod tls;
mod trust;

use std::{
    io::{self, IsTerminal, Write},
    process::ExitCode,
    time::Duration,
};

use autoradio_text::{redact, sanitize};
use clap::CommandFactory;

use crate::{
    args::{Args, Command, Output},
    command::Session,
    connect::Target,
    error::CliError,
    exit::Exit,
    login::Login,
    render::Look,
};

/// Between two screens of `status --watch`.
const WATCH: Duration = Duration::from_secs(2);

/// Width of a terminal that does not tell.
const WIDTH: u16 = 80;

fn main() -> ExitCode {
    if let Some(dir) = generate::asked() {
        return generate::write(dir)
            .map_or_else(|error| report(&CliError::Output(error), Output::Table), |()| Exit::Ok)
            .into();
    }
    let args = match near_words::parse(&std::env::args_os().collect::<Vec<_>>()) {
        Ok(args) => args,
        Err(error) if error.use_stderr() && is_check() => return check_failed(&error).into(),
        Err(error) => return misused(&error).into(),
    };
    let output = args.output;
    run(args).unwrap_or_else(|error| if is_check() { check_failed(&error) } else { report(&error, output) }).into()
}

/// Whether `check` is meant, also in a line that cannot be understood.
fn is_check() -> bool {
    Args::command().ignore_errors(true).try_get_matches().is_ok_and(|line| line.subcommand_name() == Some("check"))
}

/// Our code for a wrong command line is Nagios' for a dead service.
fn check_failed(error: &dyn std::error::Error) -> Exit {
    let outcome = ops::unknown(&redact::urls_in(&error.to_string()));
    let _ = print(&outcome.text);
    outcome.exit
}

fn run(args: Args) -> Result<Exit, CliError> {
    if let Command::Send(what) = &args.command {
        if args.server.is_some() || args.socket.is_some() {
            return Err(CliError::Usage("send goes where encoders go, not to the admin's port: say --to HOST".into()));
        }
        return send::run(what, args.login, args.tls.cacert, args.output);
    }
    let env = |name: &str| std::env::var(name).ok();
    let watch = matches!(args.command, Command::Status { watch: true, .. });
    let session = Session {
        target: Target::choose(args.socket, args.server.as_deref(), tls::Files::choose(args.tls, env), env)?,
        login: Login::choose(args.login, env)?,
        timeout: args.timeout,
        output: args.output,
        look: look(),
        one_line: watch,
    };
    confirm::consent(&args.command)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Output)?;
    let ended = runtime.block_on(async {
        if watch {
            return self::watch(&session, &args.command).await;
        }
        let outcome = session.run(&args.command).await?;
        print(&outcome.text)?;
        Ok(outcome.exit)
    });
    // A name that is still being looked up would keep the process beyond its time limit.
    runtime.shutdown_background();
    ended
}

/// Shows it again and again, until it is interrupted or nobody reads it any more.
async fn watch(session: &Session, command: &Command) -> Result<Exit, CliError> {
    loop {
        // The window may have another size by now.
        let session = Session { look: look(), ..session.clone() };
        let rows = screen::rows().filter(|_| session.output == Output::Table);
        let show = |text: &str| rows.map_or_else(|| print(text), |rows| print(&screen::redraw(text, rows)));
        match session.run(command).await {
            Ok(outcome) => show(&outcome.text)?,
            Err(error @ CliError::Usage(_)) => return Err(error),
            // A node that restarts is what one watches for.
            Err(error) => {
                show("")?;
                report(&error, session.output);
            }
        }
        tokio::time::sleep(WATCH).await;
    }
}

fn print(text: &str) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(CliError::Output)
}

/// Says what went wrong; on standard error, which may be closed: there is nowhere else to say so.
fn report(error: &CliError, output: Output) -> Exit {
    let exit = error.exit();
    if matches!(error, CliError::Output(error) if error.kind() == io::ErrorKind::BrokenPipe) {
        return exit;
    }
    let _ = writeln!(io::stderr(), "{}", failure(exit, &error.to_string(), output));
    exit
}

fn failure(exit: Exit, message: &str, output: Output) -> String {
    let message = redact::urls_in(message);
    match output {
        Output::Table => format!("radioctl: {}", sanitize::line(&message)),
        Output::Json => {
            let error = json::Fault { code: exit.word(), message };
            json::text(&json::Failure { error }, true)
        }
    }
}

/// A command line that makes no sense, or one that asks for help.
fn misused(error: &clap::Error) -> Exit {
    if error.use_stderr() && wants_json(std::env::args()) {
        let message = error.to_string();
        let message = message.trim().trim_start_matches("error: ");
        let _ = writeln!(io::stderr(), "{}", failure(Exit::Usage, message, Output::Json));
    } else if error.use_stderr() {
        // clap would repeat the wrong argument as it is.
        let _ = write!(io::stderr(), "{}", sanitize::lines(&redact::urls_in(&error.to_string())));
    } else {
        let _ = error.print();
    }
    if error.use_stderr() { Exit::Usage } else { Exit::Ok }
}

/// Whether JSON is asked for in a line that could not be understood.
fn wants_json(line: impl Iterator<Item = String>) -> bool {
    let line: Vec<_> = line.collect();
    let joined = line.iter().any(|word| matches!(word.as_str(), "-ojson" | "-o=json" | "--output=json"));
    joined || line.windows(2).any(|pair| matches!(pair[0].as_str(), "-o" | "--output") && pair[1] == "json")
}

/// What standard output can bear.
fn look() -> Look {
    if !io::stdout().is_terminal() {
        return Look::default();
    }
    let width = crossterm::terminal::size().map_or(WIDTH, |(columns, _)| columns);
    let plain = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|value| value == "dumb");
    Look { width: Some(if width == 0 { WIDTH } else { width }), colour: !plain && !dumb }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_json_where_json_is_asked_for() {
        let line = |line: &str| wants_json(line.split(' ').map(str::to_owned));
        assert!(line("radioctl -o json bad") && line("radioctl bad --output=json"));
        assert!(!line("radioctl json"));
        let text = failure(Exit::NotFound, "no mount \"/a\"\u{1b}", Output::Json);
        assert_eq!(text, r#"{"error":{"code":"not_found","message":"no mount \"/a\"\u001b"}}"#);
        assert_eq!(failure(Exit::Failed, "a\u{1b}b", Output::Table), "radioctl: a\u{fffd}b");
    }

    #[test]
    fn errors_do_not_repeat_the_secrets_of_a_url() {
        for output in [Output::Table, Output::Json] {
            let text = failure(Exit::Usage, "unexpected argument 'http://u:SECRET@a.test/?SECRET' found", output);
            assert!(text.contains("'http://…@a.test/?…' found"), "{text}");
        }
    }
}
