//! From the command line to the exit code.

use std::{process::ExitCode, time::Duration};

use autoradio_text::{redact, sanitize};
use clap::Parser;

use crate::{
    config::{
        Layers,
        args::{Cli, CliCommand},
    },
    log, priority, process,
    watchdog::{self, Patience},
};

/// How long tasks and calls that are still under way are waited for when all else has ended.
const LAST_TASKS: Duration = Duration::from_millis(500);

/// The exit code for a wrong command line.
const USAGE_ERROR: u8 = 2;

/// The program `autoradio-node`.
#[must_use]
pub fn main() -> ExitCode {
    if let Err(error) = autoradio_runtime::inherited::adopt() {
        log::say(format_args!("the descriptors that LISTEN_FDS tells of cannot be taken: {error}; see who sets it"));
        return ExitCode::FAILURE;
    }
    autoradio_cluster::tls::install_provider();
    let layers = match Layers::read() {
        Ok(layers) => layers,
        Err(reason) => {
            log::say(reason);
            return ExitCode::FAILURE;
        }
    };
    let cli = match Cli::try_parse_from(&layers.words) {
        Ok(cli) => cli,
        // clap would repeat the wrong argument as it is.
        Err(error) if error.use_stderr() => {
            eprint!("{}", sanitize::lines(&redact::urls_in(&error.to_string())));
            return ExitCode::from(USAGE_ERROR);
        }
        Err(help) => help.exit(),
    };
    if let CliCommand::Run(options) | CliCommand::Init(options) | CliCommand::Join { options, .. } = &cli.command {
        priority::raise();
        if let Err(error) = log::start(options) {
            log::say(format_args!("the log cannot be written: {error}"));
            return ExitCode::FAILURE;
        }
        for complaint in &layers.complaints {
            tracing::warn!("{complaint}");
        }
    }
    let code = run(cli.command);
    log::finish();
    code
}

fn run(command: CliCommand) -> ExitCode {
    let (runtime, ending) = match watchdog::runtime(Patience::USUAL) {
        Ok(watched) => watched,
        Err(error) => {
            log::say(format_args!("the runtime did not start: {error}"));
            return ExitCode::FAILURE;
        }
    };
    let ended = runtime.block_on(process::run(command, &ending));
    // Dropped, it would wait for a disk or a name server that does not answer.
    runtime.shutdown_timeout(LAST_TASKS);
    ended.unwrap_or_else(|error| {
        log::say(process::explain(&error));
        process::exit_code(&error)
    })
}
