//! URLs that are given as `-` and read from standard input, because they contain a secret.

use std::path::Path;

use autoradio_text::file::{LineError, TextFile};

use super::{error::CliError, input};

/// Maximum length of a URL read from standard input. This is twice a node's limit, so that most overlong URLs reach the
/// node and get its more specific error.
const URL_INPUT_BYTES_MAX: u64 = 4 << 10;

/// The URL that an argument stands for. `-` means standard input.
pub(crate) fn read_url(argument: &str) -> Result<String, CliError> {
    match argument {
        "-" => url_in(&input::read(Path::new("-"), URL_INPUT_BYTES_MAX)?)
            .map_err(|error| CliError::Usage(format!("standard input: {error}"))),
        url => Ok(url.to_owned()),
    }
}

/// Reads the URL, which must be the only line that is neither blank nor a comment.
fn url_in(bytes: &[u8]) -> Result<String, LineError> {
    let file = TextFile::decode(bytes);
    let mut lines = file.entries();
    let url = lines.next().map_or(Ok(""), |line| line.check(line.text))?;
    lines.next().map_or_else(|| Ok(url.to_owned()), |extra| Err(extra.error("give only one URL, on one line")))
}
