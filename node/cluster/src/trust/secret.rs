//! Reads a join token from a file, standard input, a systemd credential or the terminal.
//! It is never taken from the command line, which all users can see with `ps`, or from the environment, which child
//! processes inherit.

use std::{
    fs::File,
    io::{self, BufRead, IsTerminal, Read, Write},
    path::{Path, PathBuf},
    sync::mpsc,
    thread,
    time::Duration,
};

use autoradio_runtime::input;
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use super::{JoinToken, TokenError};

/// The credential's name in systemd's `LoadCredential=`; see systemd.exec(5).
const CREDENTIAL: &str = "join-token";

/// Maximum number of bytes read from the input. A token has 75 characters.
const TOKEN_BYTES_MAX: u64 = 4_096;

/// How long to wait for a token on a piped standard input.
const PIPE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why no join token could be read.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// Reading the input failed.
    #[error("the join token could not be read from {from}: {source}")]
    Read {
        /// The name of the input.
        from: String,
        /// The IO error.
        source: io::Error,
    },
    /// The input is not a valid token.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// No token was given, and there is no terminal to prompt on.
    #[error(
        "a join token is needed, and there is no terminal to ask for it: pass --token-file FILE, --token-file - \
        for standard input, or the systemd credential {CREDENTIAL}. To create a token, run radioctl token create on a member"
    )]
    Missing,
}

/// Reads a join token from `file` (`-` is standard input). Without a file, it tries systemd's credentials, then the
/// terminal or a pipe.
///
/// # Errors
/// [`SecretError`].
pub fn read_token(file: Option<&Path>, credentials: Option<PathBuf>) -> Result<JoinToken, SecretError> {
    let credential = credentials.map(|folder| folder.join(CREDENTIAL)).filter(|path| path.exists());
    let text = match (file, credential) {
        (Some(path), _) if path == Path::new("-") => read_bounded(io::stdin().lock(), "standard input")?,
        (Some(path), _) => read_file(path)?,
        (None, Some(path)) => read_file(&path)?,
        (None, None) if io::stdin().is_terminal() => prompt()?,
        (None, None) => read_pipe().filter(|line| !line.trim().is_empty()).ok_or(SecretError::Missing)?,
    };
    Ok(text.parse()?)
}

fn read_file(path: &Path) -> Result<String, SecretError> {
    let from = path.display().to_string();
    let file = File::open(path).map_err(|source| SecretError::Read { from: from.clone(), source })?;
    read_bounded(file, &from)
}

fn read_bounded(from: impl Read, name: &str) -> Result<String, SecretError> {
    let text = input::read(from, TOKEN_BYTES_MAX).and_then(|bytes| input::decode(&bytes));
    text.map_err(|source| SecretError::Read { from: name.into(), source })
}

/// Reads a line from a piped standard input. `None` after a timeout, so that an idle open pipe cannot block startup.
fn read_pipe() -> Option<String> {
    let (sender, receiver) = mpsc::channel();
    // Read on a separate thread, so that the wait can time out. If no input arrives, the thread lives until the process
    // exits.
    thread::spawn(move || {
        let mut line = String::new();
        let read = io::stdin().lock().take(TOKEN_BYTES_MAX).read_line(&mut line);
        // Ignore a failed send, because the receiver is dropped after the timeout.
        let _late = sender.send(read.is_ok().then_some(line));
    });
    receiver.recv_timeout(PIPE_TIMEOUT).ok().flatten()
}

/// Prompts for the token without echoing it.
fn prompt() -> Result<String, SecretError> {
    let failed = |source| SecretError::Read { from: "the terminal".into(), source };
    let _echo_off = EchoGuard::begin().map_err(failed)?;
    eprint!("Join token (from radioctl token create, on a member): ");
    io::stderr().flush().map_err(failed)?;
    let mut line = String::new();
    io::stdin().lock().take(TOKEN_BYTES_MAX).read_line(&mut line).map_err(failed)?;
    eprintln!();
    Ok(line)
}

/// Disables terminal echo until dropped.
struct EchoGuard(Termios);

impl EchoGuard {
    fn begin() -> io::Result<Self> {
        let before = tcgetattr(io::stdin())?;
        let mut quiet = before.clone();
        quiet.local_modes.remove(LocalModes::ECHO);
        tcsetattr(io::stdin(), OptionalActions::Flush, &quiet)?;
        Ok(Self(before))
    }
}

impl Drop for EchoGuard {
    fn drop(&mut self) {
        if let Err(error) = tcsetattr(io::stdin(), OptionalActions::Now, &self.0) {
            tracing::warn!(%error, "cannot restore the terminal settings; run: reset");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::Authority;

    #[test]
    fn a_file_beats_the_credential_and_errors_do_not_show_what_was_read() {
        let dir = tempfile::tempdir().unwrap();
        let ca = Authority::create(1).unwrap();
        let (one, two) = (JoinToken::create(ca.certificate()).unwrap(), JoinToken::create(ca.certificate()).unwrap());
        let file = dir.path().join("token");
        std::fs::write(&file, one.reveal() + "\n").unwrap();
        std::fs::write(dir.path().join(CREDENTIAL), two.reveal()).unwrap();
        let folder = Some(dir.path().to_owned());
        assert_eq!(read_token(Some(&file), folder.clone()).unwrap(), one);
        assert_eq!(read_token(None, folder).unwrap(), two);
        std::fs::write(&file, &one.reveal()[..70]).unwrap();
        let error = read_token(Some(&file), None).unwrap_err().to_string();
        assert!(error.contains("mistyped") && !error.contains(&one.reveal()[40..60]), "{error}");
        assert!(read_token(Some(&dir.path().join("none")), None).is_err());
    }
}
