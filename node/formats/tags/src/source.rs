//! Limits the bytes that are read from a file, and the seeks in it.

use std::io::{self, Read, Seek, SeekFrom};

/// The most bytes that are read of a file. Two of the largest covers fit.
pub(crate) const READ_BYTES_MAX: usize = 40 << 20;
const SEEKS_MAX: usize = 20_000;
/// The part of the budget that pictures must leave for texts.
const TEXT_RESERVE_BYTES: usize = 4 << 20;

pub(crate) trait ReadSeek: Read + Seek {}

impl<T: Read + Seek> ReadSeek for T {}

/// A file with a budget. Reads and seeks fail once it is used up.
pub(crate) struct Source<'a> {
    file: &'a mut dyn ReadSeek,
    len: u64,
    bytes_left: usize,
    seeks_left: usize,
    /// The file's own first error. Parsers cannot tell it from damage.
    error: Option<io::Error>,
}

impl<'a> Source<'a> {
    pub(crate) fn new(file: &'a mut dyn ReadSeek) -> io::Result<Self> {
        let len = file.seek(SeekFrom::End(0))?;
        Ok(Self { file, len, bytes_left: READ_BYTES_MAX, seeks_left: SEEKS_MAX, error: None })
    }

    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn into_error(self) -> Option<io::Error> {
        self.error
    }

    /// Reads up to `len` bytes. The result is shorter at the end of the file or the budget, and after an error.
    pub(crate) fn bytes(&mut self, offset: u64, len: u64) -> Vec<u8> {
        let mut data = Vec::new();
        if offset < self.len && self.seek(SeekFrom::Start(offset)).is_ok() {
            // `self.error` keeps an error that matters.
            let _ = self.by_ref().take(len).read_to_end(&mut data);
        }
        data
    }

    pub(crate) fn array<const N: usize>(&mut self, offset: u64) -> Option<[u8; N]> {
        self.bytes(offset, N as u64).try_into().ok()
    }

    /// Reads a picture with its header. `None` if it is incomplete, or too large for a cover or for the budget.
    pub(crate) fn picture(&mut self, offset: u64, len: u64) -> Option<Vec<u8>> {
        // Base64 adds a third.
        const STORED_BYTES_MAX: usize = crate::Cover::BYTES_MAX / 3 * 4 + (64 << 10);
        let limit = self.bytes_left.saturating_sub(TEXT_RESERVE_BYTES).min(STORED_BYTES_MAX);
        (len <= limit as u64).then(|| self.bytes(offset, len)).filter(|data| data.len() as u64 == len)
    }
}

impl Read for Source<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.bytes_left == 0 || self.error.is_some() {
            return Err(io::ErrorKind::QuotaExceeded.into());
        }
        let len = buffer.len().min(self.bytes_left);
        match self.file.read(&mut buffer[..len]) {
            Ok(count) => {
                self.bytes_left -= count;
                Ok(count)
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Err(error),
            Err(error) => Err(self.error.insert(error).kind().into()),
        }
    }
}

impl Seek for Source<'_> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.seeks_left = self.seeks_left.checked_sub(1).ok_or(io::ErrorKind::QuotaExceeded)?;
        // An error is not kept, because a damaged size can lead to an invalid position.
        self.file.seek(position)
    }
}

pub(crate) fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |sum, byte| (sum << 8) | u64::from(*byte))
}

pub(crate) fn little_endian(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |sum, byte| (sum << 8) | u64::from(*byte))
}

/// Splits at the first zero byte. Without one, the second part is empty.
pub(crate) fn split_at_nul(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.iter().position(|byte| *byte == 0) {
        Some(at) => (&bytes[..at], &bytes[at + 1..]),
        None => (bytes, &[]),
    }
}
