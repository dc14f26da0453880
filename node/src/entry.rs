//! The program's entry point: parses the command line, starts logging and runs the command.

use std::{process::ExitCode, time::Duration};

use autoradio_runtime::environment;
use autoradio_text::{redact, sanitize};
use autoradio_watchdog::{self as watchdog, Timeouts};
use clap::Parser;

use crate::{
    allocator,
    config::{
        ConfigError, Layers,
        args::{Cli, CliCommand},
    },
    log, priority, process,
};

/// How long to wait for remaining tasks and blocking calls at exit.
const EXIT_TIMEOUT: Duration = Duration::from_millis(500);

/// The exit code for a wrong command line.
pub(crate) const USAGE_ERROR: u8 = 2;

/// Runs `autoradio-node` and returns its exit code.
pub fn main() -> ExitCode {
    if let Err(error) = autoradio_runtime::inherited::adopt() {
        log::print_error(format_args!(
            "cannot use the descriptors announced by LISTEN_FDS: {error}; check what sets that variable"
        ));
        return ExitCode::FAILURE;
    }
    if let Err(reason) = environment::check_stack_size().and_then(|()| environment::check_worker_threads()) {
        log::print_error(reason);
        return ExitCode::from(USAGE_ERROR);
    }
    autoradio_cluster::tls::install_provider();
    let layers = match Layers::read() {
        Ok(layers) => layers,
        Err(reason) => {
            log::print_error(reason);
            return ExitCode::FAILURE;
        }
    };
    let cli = match Cli::try_parse_from(&layers.words) {
        Ok(cli) => cli,
        // Print the error here, because clap would echo the invalid argument unescaped and with its secrets.
        Err(error) if error.use_stderr() => {
            eprint!("{}", sanitize::lines(&redact::urls_in(&layers.explain_usage(&error))));
            return ExitCode::from(USAGE_ERROR);
        }
        Err(help) => help.exit(),
    };
    if let CliCommand::Run(options) | CliCommand::Init(options) | CliCommand::Join { options, .. } = &cli.command {
        priority::raise();
        if let Err(error) = log::start(options) {
            log::print_error(format_args!("cannot start logging: {error}"));
            return ExitCode::FAILURE;
        }
        for warning in &layers.warnings {
            tracing::warn!("{}", warning.text);
        }
    }
    allocator::return_large_allocations();
    let code = run(cli.command, &layers);
    log::finish();
    code
}

fn run(command: CliCommand, layers: &Layers) -> ExitCode {
    let (runtime, ending) = match watchdog::runtime(Timeouts::DEFAULT) {
        Ok(watched) => watched,
        Err(error) => {
            log::print_error(format_args!("the runtime did not start: {error}"));
            return ExitCode::FAILURE;
        }
    };
    let ended = runtime.block_on(process::run(command, &ending));
    // Shut down with a timeout: dropping the runtime would wait forever for a hung disk or name server.
    runtime.shutdown_timeout(EXIT_TIMEOUT);
    ended.unwrap_or_else(|error| {
        let invalid = error.downcast_ref::<ConfigError>();
        log::print_error(invalid.map_or_else(|| process::explain(&error), |invalid| layers.explain(invalid)));
        process::exit_code(&error)
    })
}
