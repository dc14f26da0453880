//! Reads the TLS files, so that their contents can be compared with the previous ones.

use std::{
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use autoradio_runtime::input;

use super::{TlsError, TlsFiles};

/// The bytes of the TLS files at one point in time.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Contents {
    pub(super) cert: Vec<u8>,
    pub(super) key: Vec<u8>,
    pub(super) trusted_ca: Option<Vec<u8>>,
}

impl Contents {
    /// Reads all the files. Blocks on disk IO.
    pub(super) fn read(files: &TlsFiles) -> Result<Self, TlsError> {
        Ok(Self {
            cert: read(&files.cert)?,
            key: read(&files.key)?,
            trusted_ca: files.trusted_ca.as_deref().map(read).transpose()?,
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    input::read_file(path, input::PEM_BYTES_MAX).map_err(|source| TlsError::Unreadable { path: path.into(), source })
}

/// The key file's path, if the file is world-readable.
pub(super) fn world_readable_key(files: &TlsFiles) -> Option<&PathBuf> {
    let mode = std::fs::metadata(&files.key).ok()?.permissions().mode();
    (mode & 0o004 != 0).then_some(&files.key)
}
