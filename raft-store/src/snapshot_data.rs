//! The serialized state machine of a snapshot, as a range of an open file.

use std::{
    io::{self, Read, Write},
    ops::Range,
    os::unix::fs::FileExt,
};

use crate::{blocking::blocking, disk::OpenFile};

/// A range of a file, with a position in it. Writing extends the range.
#[derive(Debug)]
pub(crate) struct SnapshotData {
    medium: OpenFile,
    start: u64,
    length: u64,
    position: u64,
}

impl SnapshotData {
    /// Creates snapshot data that spans the whole file.
    pub(crate) fn new(medium: OpenFile) -> io::Result<Self> {
        let length = match &medium {
            OpenFile::Memory(bytes) => bytes.len() as u64,
            OpenFile::Disk(file) => file.metadata()?.len(),
        };
        Ok(Self { medium, start: 0, length, position: 0 })
    }

    pub(crate) fn in_memory(bytes: Vec<u8>) -> Self {
        Self { length: bytes.len() as u64, medium: OpenFile::Memory(bytes), start: 0, position: 0 }
    }

    /// Narrows the data to a subrange, which must be in bounds.
    pub(crate) fn part(self, range: Range<u64>) -> Self {
        Self { medium: self.medium, start: self.start + range.start, length: range.end - range.start, position: 0 }
    }

    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    pub(crate) fn rewind(&mut self) {
        self.position = 0;
    }

    /// Reads up to `max_bytes` from `offset`.
    pub(crate) fn chunk(&self, offset: u64, max_bytes: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.remaining(offset).min(max_bytes)];
        self.read_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    fn remaining(&self, offset: u64) -> usize {
        usize::try_from(self.length.saturating_sub(offset)).unwrap_or(usize::MAX)
    }

    /// Fills `buffer`, or reads up to the end.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let count = self.remaining(offset).min(buffer.len());
        let (buffer, at) = (&mut buffer[..count], self.start + offset.min(self.length));
        match &self.medium {
            OpenFile::Memory(bytes) => {
                let mut cursor = io::Cursor::new(bytes);
                cursor.set_position(at);
                cursor.read_exact(buffer)?;
            }
            OpenFile::Disk(file) => blocking(|| file.read_exact_at(buffer, at))?,
        }
        Ok(count)
    }
}

impl Read for SnapshotData {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.read_at(buffer, self.position).inspect(|count| self.position += *count as u64)
    }
}

impl Write for SnapshotData {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let at = self.start + self.position;
        match &mut self.medium {
            OpenFile::Memory(all) => {
                let mut cursor = io::Cursor::new(all);
                cursor.set_position(at);
                cursor.write_all(bytes)?;
            }
            OpenFile::Disk(file) => blocking(|| file.write_all_at(bytes, at))?,
        }
        self.position += bytes.len() as u64;
        self.length = self.length.max(self.position);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
