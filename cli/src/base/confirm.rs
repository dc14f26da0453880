//! Confirmation of commands that cannot be undone.
//!
//! On a terminal, radioctl prompts. An answer piped to standard input also counts. Without a terminal or a piped
//! answer, the command needs `--yes`.

use std::{
    io::{self, BufRead, IsTerminal, Read, Write},
    sync::mpsc,
    thread,
    time::Duration,
};

use autoradio_text::file::TextFile;

use super::error::CliError;

/// How long to wait for an answer on a terminal.
const TERMINAL_TIMEOUT: Duration = Duration::from_secs(120);

/// How long to wait for an answer on a pipe, which may come from a script or from a person (`ssh host radioctl …`).
const PIPE_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest answer that is read, in bytes.
const ANSWER_BYTES_MAX: u64 = 1_024;

/// Asks the question `text` about the command `what`, unless `--yes` was given.
///
/// # Errors
/// [`CliError::NotConfirmed`] or [`CliError::ConfirmationRequired`].
pub(crate) fn ask(what: String, text: &str, yes: bool) -> Result<(), CliError> {
    let (stdin, stderr) = (io::stdin().is_terminal(), io::stderr().is_terminal());
    let can_prompt = stdin && stderr;
    let answer = match (yes, stdin, stderr) {
        (true, ..) => None,
        (false, true, true) => prompt(text, TERMINAL_TIMEOUT)?,
        // Do not prompt: standard error is redirected, so the user would not see the question.
        (false, true, false) => None,
        (false, false, _) => prompt(text, PIPE_TIMEOUT)?,
    };
    decide(yes, can_prompt, answer.as_deref(), what)
}

/// Decides from `--yes`, the presence of a terminal and the answer, if any, whether the command is confirmed.
fn decide(yes: bool, terminal: bool, answer: Option<&str>, what: String) -> Result<(), CliError> {
    // In UTF-16, the line ends with half a character.
    let answer = answer.unwrap_or_default().trim_matches(|it: char| it.is_whitespace() || it == '\u{fffd}');
    match answer.to_ascii_lowercase().as_str() {
        _ if yes => Ok(()),
        "y" | "yes" => Ok(()),
        "n" | "no" => Err(CliError::NotConfirmed(what)),
        _ if terminal => Err(CliError::NotConfirmed(what)),
        // Other input is not meant for this command, such as the list that a script's loop reads.
        _ => Err(CliError::ConfirmationRequired(what)),
    }
}

/// Prints the prompt and reads one line. Returns `None` on a timeout or a read error.
fn prompt(question: &str, timeout: Duration) -> Result<Option<String>, CliError> {
    let mut stderr = io::stderr();
    let asked = write!(stderr, "{question} [y/N] ");
    asked.and_then(|()| stderr.flush()).map_err(CliError::Output)?;
    let (sender, receiver) = mpsc::channel();
    // A read from standard input cannot time out, so a separate thread reads. That thread ends with the process.
    thread::spawn(move || {
        let mut line = Vec::new();
        let read = io::stdin().lock().take(ANSWER_BYTES_MAX).read_until(b'\n', &mut line);
        // Ignore a failed send: after a timeout, the receiver has been dropped.
        let _ = sender.send(read.is_ok().then(|| TextFile::decode(&line).text().to_owned()));
    });
    let answer = receiver.recv_timeout(timeout).ok().flatten();
    if !answer.as_ref().is_some_and(|line| line.ends_with('\n') && io::stdin().is_terminal()) {
        // The terminal echoed no newline, so end the prompt's line here. A failed write is harmless.
        let _ = writeln!(stderr);
    }
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::exit::Exit;

    fn exit(yes: bool, terminal: bool, answer: Option<&str>) -> Exit {
        decide(yes, terminal, answer, "source kick /a".into()).map_or_else(|error| error.exit(), |()| Exit::Ok)
    }

    #[test]
    fn missing_terminal_does_not_confirm() {
        for terminal in [true, false] {
            assert_eq!(exit(true, terminal, None), Exit::Ok);
            for yes in ["y\n", " Yes", "YES\r\n", TextFile::decode(b"\xff\xfey\0\r\0\n").text()] {
                assert_eq!(exit(false, terminal, Some(yes)), Exit::Ok);
            }
            for no in ["n\n", "no"] {
                assert_eq!(exit(false, terminal, Some(no)), Exit::Failed);
            }
        }
        for nothing in [None, Some(""), Some("\n"), Some("yikes\n"), Some("/next.mp3\n")] {
            assert_eq!(exit(false, true, nothing), Exit::Failed);
            assert_eq!(exit(false, false, nothing), Exit::Usage);
        }
        assert!(CliError::ConfirmationRequired("source kick /a".into()).to_string().contains("--yes"));
    }
}
