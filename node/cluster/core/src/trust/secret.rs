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
use autoradio_text::file::{LineError, TextFile};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use super::{JoinToken, TokenError, token::PREFIX};

/// The credential's name in systemd's `LoadCredential=`; see systemd.exec(5).
const CREDENTIAL: &str = "join-token";

/// Maximum number of bytes read from the input. A token has 75 characters.
const TOKEN_BYTES_MAX: u64 = 4_096;

/// How long to wait for a token on a piped standard input.
const PIPE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why no join token could be read.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    #[error("the join token could not be read from {from}: {source}")]
    Read { from: String, source: io::Error },
    #[error("{from}: {source}")]
    Encoding { from: String, source: LineError },
    #[error("{from}: line {line}: {source}")]
    Token {
        from: String,
        /// The line that should hold the token.
        line: usize,
        source: TokenError,
    },
    /// No token was given, and there is no terminal to prompt on.
    #[error(
        "a join token is needed, and there is no terminal to ask for it: pass --token-file FILE, --token-file - \
        for standard input, or the systemd credential {CREDENTIAL}. To create a token, run radioctl token create on a member"
    )]
    Missing,
}

/// Reads a join token from `file` (`-` is standard input). Without a file, it tries systemd's credentials, then the
/// terminal or a pipe.
pub fn read_token(file: Option<&Path>, credentials: Option<PathBuf>) -> Result<JoinToken, SecretError> {
    let credential = credentials.map(|folder| folder.join(CREDENTIAL)).filter(|path| path.exists());
    match (file, credential) {
        (Some(path), _) if path == Path::new("-") => read_bounded(io::stdin().lock(), "standard input"),
        (Some(path), _) => read_file(path),
        (None, Some(path)) => read_file(&path),
        (None, None) if io::stdin().is_terminal() => find_token(prompt()?.as_bytes(), "the terminal"),
        (None, None) => find_token(&read_pipe().ok_or(SecretError::Missing)?, "standard input"),
    }
}

fn read_file(path: &Path) -> Result<JoinToken, SecretError> {
    let from = path.display().to_string();
    let file = File::open(path).map_err(|source| SecretError::Read { from: from.clone(), source })?;
    read_bounded(file, &from)
}

fn read_bounded(from: impl Read, name: &str) -> Result<JoinToken, SecretError> {
    let bytes = input::read(from, TOKEN_BYTES_MAX).map_err(|source| SecretError::Read { from: name.into(), source })?;
    find_token(&bytes, name)
}

/// Parses the first word that starts like a token. Quotes, comments and other text around it are ignored.
fn find_token(bytes: &[u8], from: &str) -> Result<JoinToken, SecretError> {
    let file = TextFile::decode(bytes);
    let found = file.entries().find_map(|line| {
        let mut words = line.text.split(|c: char| !c.is_ascii_alphanumeric());
        Some((line.number, words.find(|word| word.to_ascii_lowercase().starts_with(PREFIX))?))
    });
    if found.is_none()
        && let Some(source) = file.entries().find_map(|line| line.check(line.text).err())
    {
        return Err(SecretError::Encoding { from: from.into(), source });
    }
    let (line, word) = found.unwrap_or_else(|| (file.entries().next().map_or(1, |line| line.number), ""));
    word.parse().map_err(|source| SecretError::Token { from: from.into(), line, source })
}

/// Reads a piped standard input up to the first line that is not blank or a comment. `None` if there is no such line
/// in time, so that an idle open pipe cannot block startup.
fn read_pipe() -> Option<Vec<u8>> {
    let (sender, receiver) = mpsc::channel();
    // Read on a separate thread, so that the wait can time out. If no input arrives, the thread lives until the process
    // exits.
    thread::spawn(move || {
        let (mut pipe, mut bytes) = (io::stdin().lock().take(TOKEN_BYTES_MAX), Vec::new());
        while pipe.read_until(b'\n', &mut bytes).is_ok_and(|length| length > 0) {
            // In UTF-16, the read can end inside a line ending, whose first half then appears as a line.
            if TextFile::decode(&bytes).entries().any(|line| line.text.contains(char::is_alphanumeric)) {
                // Ignore a failed send, because the receiver is dropped after the timeout.
                let _late = sender.send(bytes);
                return;
            }
        }
    });
    receiver.recv_timeout(PIPE_TIMEOUT).ok()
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
    fn token_is_found_among_marks_quotes_and_comments() {
        let token = JoinToken::create(Authority::create(1).unwrap().certificate()).unwrap();
        let word = token.reveal();
        for bytes in [
            format!("\u{feff}{word} \r\n").into_bytes(),
            format!("\u{feff}“{word}”\u{a0}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect(),
            [b"# arj1old, gepr\xfcft\r\rTOKEN=", word.as_bytes(), b" # host2"].concat(),
        ] {
            assert_eq!(find_token(&bytes, "f").unwrap(), token);
        }
        let error = find_token(b"# host2\nhello", "f").unwrap_err().to_string();
        assert!(error.starts_with("f: line 2: this is not a join token"), "{error}");
        let unmarked = Vec::from_iter(word.encode_utf16().flat_map(u16::to_le_bytes));
        assert!(find_token(&unmarked, "f").unwrap_err().to_string().ends_with("save the file as UTF-8"));
    }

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
