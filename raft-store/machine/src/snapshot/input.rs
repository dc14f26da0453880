//! Decodes postcard values from a stream, and checks the checksum at its end.

use std::io::Read;

use postcard::{DecodeError, DeserializerError, UnexpectedEnd};
use serde::de::DeserializeOwned;

use super::SnapshotError;

/// The minimum size of one read.
const READ_BYTES: usize = 64 << 10;
const CHECKSUM_BYTES: usize = 4;

pub(super) struct Input<'a> {
    source: &'a mut dyn Read,
    buffer: Vec<u8>,
    /// The number of bytes of `buffer` that have been decoded.
    position: usize,
    /// The checksum of all bytes decoded so far.
    checksum: u32,
}

impl<'a> Input<'a> {
    pub(super) fn new(source: &'a mut dyn Read) -> Self {
        Self { source, buffer: Vec::new(), position: 0, checksum: 0 }
    }

    /// Decodes the next value.
    pub(super) fn take<T: DeserializeOwned>(&mut self) -> Result<T, SnapshotError> {
        loop {
            let unread = &self.buffer[self.position..];
            match postcard::take_from_bytes(unread) {
                Ok((value, rest)) => {
                    let used = unread.len() - rest.len();
                    self.checksum = crc32c::crc32c_append(self.checksum, &unread[..used]);
                    self.position += used;
                    return Ok(value);
                }
                Err(DeserializerError::Decode(DecodeError::Pop(UnexpectedEnd))) => self.read_more()?,
                Err(error) => return Err(SnapshotError::Damaged(error.to_string())),
            }
        }
    }

    /// Doubles the amount of buffered input, so that repeated attempts to decode a large value take linear time in
    /// total.
    fn read_more(&mut self) -> Result<(), SnapshotError> {
        self.buffer.drain(..std::mem::take(&mut self.position));
        let wanted = self.buffer.len().max(READ_BYTES);
        if self.source.take(wanted as u64).read_to_end(&mut self.buffer)? == 0 {
            return Err(SnapshotError::Damaged("it is truncated".into()));
        }
        Ok(())
    }

    /// Checks that the rest of the stream is exactly the correct checksum.
    pub(super) fn verify_checksum(mut self) -> Result<(), SnapshotError> {
        self.source.take(CHECKSUM_BYTES as u64 + 1).read_to_end(&mut self.buffer)?;
        if self.buffer[self.position..] != self.checksum.to_be_bytes() {
            return Err(SnapshotError::Damaged("its checksum is wrong".into()));
        }
        Ok(())
    }
}
