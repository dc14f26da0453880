//! A file that a command is given.

use std::{
    io::{self, Read},
    path::{Path, PathBuf},
};

use crate::error::CliError;

/// The file, or standard input for `-`.
pub(crate) fn read(file: &Path) -> Result<Vec<u8>, CliError> {
    let failed = |error: io::Error| CliError::File { path: PathBuf::from(file), reason: error.to_string() };
    if file == Path::new("-") {
        let mut bytes = Vec::new();
        io::stdin().lock().read_to_end(&mut bytes).map_err(failed)?;
        return Ok(bytes);
    }
    std::fs::read(file).map_err(failed)
}
