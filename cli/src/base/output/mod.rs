//! Output for all commands: the format, errors, tables, units and progress.

pub(crate) mod json;
pub(crate) mod progress;
pub(crate) mod screen;
pub(crate) mod secrets;
pub(crate) mod settings;
mod style;
pub(crate) mod table;
pub(crate) mod units;

use std::io::{self, Write};

use autoradio_text::{Message, redact, sanitize};
use clap::ValueEnum;

use self::json::{ErrorDetails, Failure, json_text};
pub(crate) use self::style::{Colour, OutputStyle, output_style};
use super::{error::CliError, exit::Exit};

/// Output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Output {
    /// Human-readable text
    #[default]
    Table,
    /// JSON for scripts
    Json,
    /// CSV for spreadsheets (stats, history, spots, timeline and report only)
    Csv,
}

pub(crate) fn print(text: &str) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(CliError::Output)
}

/// Prints the error to standard error and returns its exit code. A failed write is ignored, because it cannot be
/// reported.
pub(crate) fn report(error: &CliError, output: Output) -> Exit {
    let exit = error.exit();
    if matches!(error, CliError::Output(error) if error.kind() == io::ErrorKind::BrokenPipe) {
        return exit;
    }
    let _ = writeln!(io::stderr(), "{}", format_error(exit, &error.to_string(), error.details(), output));
    exit
}

pub(crate) fn format_error(exit: Exit, message: &str, details: Message, output: Output) -> String {
    let message = redact::urls_in(message);
    match output {
        Output::Table | Output::Csv => format!("radioctl: {}", sanitize::line(&message)),
        Output::Json => {
            let command = details.advice.map(|advice| redact::urls_in(&advice.command()));
            let error = ErrorDetails { code: exit.name(), message, field: details.field, command };
            json_text(&Failure { error }, true)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_follow_the_output_format() {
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
