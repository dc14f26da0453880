//! Opens and reads input files. The path `-` means standard input.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use autoradio_runtime::input;

use super::error::CliError;

pub(crate) type Input = Box<dyn Read + Send>;

pub(crate) fn open(file: &Path) -> Result<Input, CliError> {
    if file == Path::new("-") {
        return Ok(Box::new(io::stdin()));
    }
    Ok(Box::new(File::open(file).map_err(|error| unreadable(file, &error))?))
}

/// Reads the whole file. Fails if it is larger than `bytes_max`.
pub(crate) fn read(file: &Path, bytes_max: u64) -> Result<Vec<u8>, CliError> {
    input::read(open(file)?, bytes_max).map_err(|error| match error.kind() {
        io::ErrorKind::FileTooLarge => {
            CliError::Usage(format!("{}: {error}; check that you passed the right file", file.display()))
        }
        _ => unreadable(file, &error),
    })
}

pub(crate) fn unreadable(file: &Path, error: &io::Error) -> CliError {
    CliError::File { path: file.into(), reason: error.to_string() }
}
