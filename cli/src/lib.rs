//! `radioctl`, the command-line tool for administering an autoradio cluster.
//!
//! Most commands make one gRPC call to a node and print the response as text or JSON. Start with `args::Command`, which
//! lists the commands, and `dispatch`, which runs them. Each folder has one subject's arguments, execution and output.
//! `base` has what they share.

mod apply;
mod args;
mod base;
mod cluster;
mod dispatch;
mod generate;
mod global_options;
mod help;
mod import;
mod listeners;
mod monitoring;
mod parse;
mod people;
mod programme;
mod questions;
mod records;
#[cfg(test)]
mod reference;
mod streams;
mod undo;

use std::{
    io::{self, Write},
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use autoradio_text::{Message, redact, sanitize};
use clap::CommandFactory;

use crate::{
    args::{Args, Command},
    base::{
        error::CliError,
        exit::Exit,
        output::{Output, format_error, output_style, print, report},
        session::{Session, connect::Target, login::Login, tls},
    },
    streams::send,
};

/// The environment variables that radioctl reads, without `AUTORADIO_`.
const VARIABLES: [&str; 8] = ["ADMIN_SOCKET", "CACERT", "CERT", "KEY", "PASSWORD", "SERVER", "TO", "USER"];

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the command line of this process.
pub fn main() -> ExitCode {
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
    let outcome = monitoring::unknown(&redact::urls_in(&error.to_string()));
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
    let env = |name: &str| std::env::var(name).ok();
    let files = tls::TlsFiles::choose(args.tls.clone(), env);
    let has_user = args.login.user.is_some() || env("AUTORADIO_USER").is_some_and(|user| !user.is_empty());
    // The variables of the admin API do not apply to `send`.
    let is_send = matches!(args.command, Command::Send(_));
    let target =
        Target::choose(args.socket.clone(), args.server.as_deref(), files, |name| env(name).filter(|_| !is_send))?;
    global_options::check(&args, &target, has_user).map_err(CliError::Usage)?;
    if let Command::Send(what) = &args.command {
        return send::run(what, args.login, args.tls.cacert, args.output);
    }
    let line = Args::command().try_get_matches().ok();
    let session = Session {
        target,
        has_own_target: args.names_node(),
        login: Login::choose(args.login, env)?,
        timeout: args.timeout.unwrap_or(DEFAULT_TIMEOUT),
        has_own_timeout: args.timeout.is_some(),
        output: args.output,
        style: output_style(),
        one_line: false,
        has_changed: Arc::default(),
        consent: line.as_ref().map(base::consent::of_line).unwrap_or_default(),
    };
    if session.must_ask() {
        questions::confirm(&args.command)?;
    }
    if let Some(line) = &line {
        base::output::secrets::protect_output(line)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Output)?;
    let result = runtime.block_on(async {
        let (command, has_purge) = (&args.command, line.is_some_and(|line| base::consent::has_flag(&line, "purge")));
        let run = session.run_with_consent(has_purge, |session| Box::pin(async move { session.run(command).await }));
        let outcome = run.await.map_err(|error| session.final_error(error))?;
        print(&outcome.text)?;
        Ok(outcome.exit)
    });
    // Do not wait for blocking tasks: a pending DNS lookup would keep the process alive past its timeout.
    runtime.shutdown_background();
    result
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_command_line_can_request_json() {
        let line = |line: &str| wants_json(line.split(' ').map(str::to_owned));
        assert!(line("radioctl -o json bad") && line("radioctl bad --output=json"));
        assert!(!line("radioctl json"));
    }
}
