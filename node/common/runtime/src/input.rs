//! Reads files and pipes up to a limit.

use std::{
    fs::File,
    io::{self, ErrorKind, Read},
    path::Path,
};

use autoradio_text::{file::TextFile, size};

/// Maximum size of a certificate or key file. A bundle of all public CAs is about 200 KiB.
pub const PEM_BYTES_MAX: u64 = 1 << 20;

/// Maximum size of the system files that list users, groups and resolvers. It allows 100,000 entries.
pub const SYSTEM_FILE_BYTES_MAX: u64 = 16 << 20;

/// Reads `from` to its end. Stops one byte past `bytes_max`, so that an endless input cannot exhaust memory.
///
/// # Errors
/// Any error from the reader, or [`ErrorKind::FileTooLarge`] if the input exceeds `bytes_max`.
pub fn read(from: impl Read, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(bytes_max.saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > bytes_max {
        return Err(io::Error::new(
            ErrorKind::FileTooLarge,
            format!("it is larger than the limit of {}", size::show(bytes_max)),
        ));
    }
    Ok(bytes)
}

/// Opens `path` and reads it with [`read`]. The path may be a device or a named pipe.
///
/// # Errors
/// The file cannot be opened or read, or it exceeds `bytes_max`.
pub fn read_file(path: impl AsRef<Path>, bytes_max: u64) -> io::Result<Vec<u8>> {
    read(File::open(path)?, bytes_max)
}

/// Reads a file with [`read_file`] and decodes it with [`TextFile`]. Invalid bytes become U+FFFD.
///
/// # Errors
/// The file cannot be read, or it exceeds `bytes_max`.
pub fn read_text(path: impl AsRef<Path>, bytes_max: u64) -> io::Result<String> {
    Ok(TextFile::decode(&read_file(path, bytes_max)?).text().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_up_to_the_limit_is_read_and_endless_input_is_refused() {
        assert_eq!(read(&b"abc"[..], 3).unwrap(), b"abc");
        assert_eq!(read(&b"abcd"[..], 3).unwrap_err().to_string(), "it is larger than the limit of 3 bytes");
        let endless = read_file("/dev/zero", 64 << 10).unwrap_err();
        assert!(endless.kind() == ErrorKind::FileTooLarge && endless.to_string().ends_with("64 KiB"), "{endless}");
    }
}
