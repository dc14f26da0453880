//! Produces a backup file in chunks.

use std::io;

use autoradio_machine::{LogIndex, Machine};
use bytes::{Bytes, BytesMut};
use sha2::{Digest, Sha256};

use super::{
    bolt::Writer,
    records::{self, ReadFailure},
};

/// Size of the chunks of a backup file. etcd uses the same size.
const CHUNK_BYTES: usize = 32 << 10;

/// The position in the Raft log up to which a backup's state was applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The index of the last applied entry.
    pub index: LogIndex,
    /// The term of that entry.
    pub term: u64,
}

/// A chunk of a backup file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupChunk {
    /// The chunk's content.
    pub data: Bytes,
    /// The number of database bytes that remain after this chunk. As in etcd, the final checksum chunk is not counted.
    pub remaining_bytes: u64,
}

/// An iterator over the chunks of a backup file. Chunks are built on demand and values are shared with the store, so a
/// backup of any size needs little memory.
/// If file content cannot be read, the last item is that error.
pub struct Backup {
    pages: Writer,
    rest: BytesMut,
    remaining_bytes: u64,
    /// `None` after the last item.
    digest: Option<Sha256>,
    failure: ReadFailure,
}

impl Backup {
    /// Prepares a backup of `machine`. The time taken grows with the number of key versions; values are read later.
    #[must_use]
    pub fn new(machine: &Machine, position: Position) -> Self {
        let failure = ReadFailure::default();
        let pages = Writer::new(records::buckets(machine, position, failure.clone()));
        Self { remaining_bytes: pages.bytes(), pages, rest: BytesMut::new(), digest: Some(Sha256::new()), failure }
    }

    /// The number of bytes still to come, excluding the checksum.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.remaining_bytes
    }
}

impl Iterator for Backup {
    type Item = io::Result<BackupChunk>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut digest = self.digest.take()?;
        while self.rest.len() < CHUNK_BYTES
            && let Some(page) = self.pages.next()
        {
            self.rest.extend_from_slice(&page);
        }
        if let Some(reason) = self.failure.get() {
            return Some(Err(io::Error::other(format!("file content cannot be read for the backup: {reason}"))));
        }
        if self.rest.is_empty() {
            return Some(Ok(BackupChunk { data: Bytes::copy_from_slice(&digest.finalize()), remaining_bytes: 0 }));
        }
        let data = self.rest.split_to(CHUNK_BYTES.min(self.rest.len())).freeze();
        self.remaining_bytes -= data.len() as u64;
        digest.update(&data);
        self.digest = Some(digest);
        Some(Ok(BackupChunk { data, remaining_bytes: self.remaining_bytes }))
    }
}

#[cfg(test)]
mod tests {
    use std::{ops::Range, sync::Arc};

    use autoradio_machine::{ContentStore, StoredContent, put_file_chunk};

    use super::*;

    /// Mock content stored outside memory. Reading fails if its first byte is zero.
    #[derive(Debug, Default)]
    struct ExternalContent(Bytes);

    impl ContentStore for ExternalContent {
        fn store(&self, content: &[u8]) -> Option<Arc<dyn StoredContent>> {
            Some(Arc::new(Self(Bytes::copy_from_slice(content))))
        }
    }

    impl StoredContent for ExternalContent {
        fn length(&self) -> usize {
            self.0.len()
        }

        fn read(&self, range: Range<usize>) -> io::Result<Bytes> {
            if self.0[0] == 0 { Err(io::Error::other("bad sector")) } else { Ok(self.0.slice(range)) }
        }
    }

    fn with_pieces(fill: u8) -> Machine {
        let mut machine = Machine::default();
        for length in [1, 127, 128, 256 << 10] {
            let applied = machine.apply(1, &put_file_chunk(1, length, vec![fill; length].into()));
            machine.offload_content(&applied.events, &ExternalContent::default());
        }
        machine
    }

    #[test]
    fn backup_holds_content_that_is_outside_memory() {
        let machine = with_pieces(7);
        let file: Vec<u8> = Backup::new(&machine, Position::default()).flat_map(|chunk| chunk.unwrap().data).collect();
        assert_eq!(crate::backup::read(&file).unwrap().records(), machine.records());
    }

    #[test]
    fn backup_ends_with_an_error_if_content_is_unreadable() {
        let last = Backup::new(&with_pieces(0), Position::default()).last().unwrap();
        assert!(last.unwrap_err().to_string().contains("bad sector"));
    }
}
