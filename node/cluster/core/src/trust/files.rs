//! Atomic writes of files that only the owner can read.

use std::{
    fs,
    io::{self, ErrorKind},
    os::unix::fs::DirBuilderExt,
    path::Path,
};

use autoradio_runtime::atomic_file::{self, Options};
use data_encoding::BASE64;

use super::TrustError;

/// Characters per line of PEM.
const PEM_LINE: usize = 64;

fn failed(path: &Path) -> impl FnOnce(io::Error) -> TrustError {
    move |source| TrustError::File { path: path.into(), source }
}

/// Reads a file. `None` if it does not exist.
pub(super) fn read(path: &Path) -> Result<Option<String>, TrustError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(path)(error)),
    }
}

/// Atomically writes and syncs a file with mode 0600. A missing folder is created with mode 0700.
pub(super) fn write(path: &Path, text: &str) -> Result<(), TrustError> {
    let write = || {
        let folder = path.parent().ok_or(ErrorKind::InvalidInput)?;
        if !folder.exists() {
            fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        }
        atomic_file::replace(path, text.as_bytes(), Options { has_several_writers: true, ..Options::PRIVATE })
    };
    write().map_err(failed(path))
}

/// Removes a file, if there is one.
pub(super) fn remove(path: &Path) -> Result<(), TrustError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(failed(path)(error)),
        _ => Ok(()),
    }
}

/// Encodes DER as PEM.
pub(super) fn pem(label: &str, der: &[u8]) -> String {
    let text = BASE64.encode(der);
    let mut pem = format!("-----BEGIN {label}-----\n");
    for line in text.as_bytes().chunks(PEM_LINE) {
        pem.push_str(std::str::from_utf8(line).expect("base64 is ASCII"));
        pem.push('\n');
    }
    pem + &format!("-----END {label}-----\n")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn files_are_private() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("tls/a");
        assert_eq!(read(&path).unwrap(), None);
        write(&path, "x").unwrap();
        write(&path, "y").unwrap();
        assert_eq!(read(&path).unwrap().as_deref(), Some("y"));
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&path), mode(path.parent().unwrap())), (0o600, 0o700));
        remove(&path).unwrap();
        remove(&path).unwrap();
        assert_eq!(read(&path).unwrap(), None);
    }

    #[test]
    fn pem_is_readable_by_rustls() {
        use rustls_pki_types::{CertificateDer, pem::PemObject};
        let der = vec![7; 100];
        let back = CertificateDer::from_pem_slice(pem("CERTIFICATE", &der).as_bytes()).unwrap();
        assert_eq!(back.as_ref(), der);
    }
}
