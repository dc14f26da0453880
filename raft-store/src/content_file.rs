//! Stores the content of audio files while the node runs, as checksummed blocks in one file of the data folder.
//!
//! The file is never synced. The snapshot and the log are the durable copies, and each start fills a new file from
//! them. A node that cannot read a block therefore stops, and the restart restores the content.

use std::{
    fmt,
    fs::File,
    io,
    ops::Range,
    os::unix::fs::FileExt,
    sync::{Arc, OnceLock},
};

use autoradio_machine::{ContentStore, StoredContent};
use bytes::Bytes;
use rustix::fs::FallocateFlags;

use crate::{
    Files, Options,
    blocking::blocking,
    disk_space,
    threads::{Mutex, MutexGuard},
};

/// The unit of reading and checksumming: two seconds of audio at 128 kbit/s.
const BLOCK_BYTES: usize = 32 << 10;
/// Minimum size of a value in the content file. Smaller values stay in memory, because on disk each would take a whole
/// page and cost a read per use.
const CONTENT_BYTES_MIN: usize = 1 << 10;

/// Handle to the content file. Clones share the same file.
#[derive(Clone)]
pub(crate) struct ContentFile(Arc<Shared>);

struct Shared {
    files: Arc<dyn Files>,
    /// The content file, which is created when the first value is stored.
    file: OnceLock<File>,
    slots: Mutex<Slots>,
    /// The error of the first failed read.
    failure: OnceLock<String>,
}

/// Tracks which block slots of the file are in use.
#[derive(Default)]
struct Slots {
    count: u64,
    /// Unused slots that still hold old content.
    released: Vec<u64>,
    /// Unused slots that have been erased.
    free: Vec<u64>,
    /// Whether the last write failed; only the first failure in a row is logged.
    is_failing: bool,
}

struct Block {
    slot: u64,
    checksum: u32,
}

/// One value in the file.
struct Content {
    owner: ContentFile,
    blocks: Vec<Block>,
    length: usize,
}

fn offset(slot: u64) -> u64 {
    slot * BLOCK_BYTES as u64
}

impl ContentFile {
    pub(crate) fn new(files: Arc<dyn Files>) -> Self {
        Self(Arc::new(Shared { files, file: OnceLock::new(), slots: Mutex::default(), failure: OnceLock::new() }))
    }

    fn slots(&self) -> MutexGuard<'_, Slots> {
        self.0.slots.lock().expect("the slot lock is not poisoned")
    }

    /// Returns an error once any read has failed. The state is then incomplete, and the consensus must stop.
    pub(crate) fn check(&self) -> io::Result<()> {
        self.0.failure.get().map_or(Ok(()), |reason| Err(io::Error::other(reason.clone())))
    }

    /// Erases the blocks of dropped content, and returns their space to the file system.
    pub(crate) fn erase_released(&self) -> io::Result<()> {
        let released = std::mem::take(&mut self.slots().released);
        let Some(file) = self.0.file.get().filter(|_| !released.is_empty()) else { return Ok(()) };
        let erase = |slot: &u64| {
            let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
            // Punch a hole to erase the block. If the file system does not support that, overwrite the block with
            // zeros.
            rustix::fs::fallocate(file, hole, offset(*slot), BLOCK_BYTES as u64)
                .or_else(|_| file.write_all_at(&[0; BLOCK_BYTES], offset(*slot)))
        };
        let erased = blocking(|| released.iter().try_for_each(erase));
        self.slots().free.extend(released.into_iter().rev());
        erased
    }

    /// Writes a value to the file. Returns `None` if the storage does not provide a content file.
    fn write(&self, bytes: &[u8]) -> io::Result<Option<Content>> {
        let file = match self.0.file.get() {
            Some(file) => file,
            None => match self.0.files.create_content_file()? {
                Some(file) => self.0.file.get_or_init(|| file),
                None => return Ok(None),
            },
        };
        // Leave the reserve free, because the log does not survive a completely full disk.
        if disk_space::available_bytes(&rustix::fs::fstatvfs(file)?) < Options::SPACE_RESERVE_BYTES {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let mut content = Content { owner: self.clone(), blocks: Vec::new(), length: bytes.len() };
        for block in bytes.chunks(BLOCK_BYTES) {
            let slot = self.slots().take();
            content.blocks.push(Block { slot, checksum: crc32c::crc32c(block) });
            file.write_all_at(block, offset(slot))?;
        }
        Ok(Some(content))
    }
}

impl Slots {
    /// Allocates a slot. Released slots are not reused until erased, because a short block would leave old content
    /// behind.
    fn take(&mut self) -> u64 {
        self.free.pop().unwrap_or_else(|| {
            self.count += 1;
            self.count - 1
        })
    }
}

impl ContentStore for ContentFile {
    fn store(&self, content: &[u8]) -> Option<Arc<dyn StoredContent>> {
        if content.len() < CONTENT_BYTES_MIN {
            return None;
        }
        let written = blocking(|| self.write(content));
        let was_failing = std::mem::replace(&mut self.slots().is_failing, written.is_err());
        match written {
            Ok(content) => Some(Arc::new(content?)),
            Err(_) if was_failing => None,
            Err(error) => {
                tracing::warn!(%error, "file content cannot be written to disk; it stays in memory until the next restart");
                None
            }
        }
    }
}

impl Content {
    fn read_blocks(&self, range: Range<usize>) -> io::Result<Bytes> {
        let file = self.owner.0.file.get().ok_or(io::ErrorKind::NotFound)?;
        let first = range.start / BLOCK_BYTES;
        let start = first * BLOCK_BYTES;
        let mut bytes = vec![0; range.end.next_multiple_of(BLOCK_BYTES).min(self.length) - start];
        for (buffer, block) in bytes.chunks_mut(BLOCK_BYTES).zip(&self.blocks[first..]) {
            file.read_exact_at(buffer, offset(block.slot))?;
            if crc32c::crc32c(buffer) != block.checksum {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "a block has a wrong checksum"));
            }
        }
        Ok(Bytes::from(bytes).slice(range.start - start..range.end - start))
    }
}

impl StoredContent for Content {
    fn length(&self) -> usize {
        self.length
    }

    fn read(&self, range: Range<usize>) -> io::Result<Bytes> {
        blocking(|| self.read_blocks(range)).inspect_err(|error| {
            self.owner.0.failure.get_or_init(|| {
                let reason = format!("file content cannot be read from disk: {error}; a restart rebuilds it");
                tracing::error!("{reason}");
                reason
            });
        })
    }
}

impl Drop for Content {
    fn drop(&mut self) {
        self.owner.slots().released.extend(self.blocks.iter().map(|block| block.slot));
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Content").field("length", &self.length).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;
    use crate::folder_files::{CONTENT_FILE, FolderFiles};

    fn open(dir: &Path) -> ContentFile {
        ContentFile::new(Arc::new(FolderFiles::open(dir.join("snapshots")).unwrap()))
    }

    fn sound(length: usize) -> Vec<u8> {
        (1..=251).cycle().take(length).collect()
    }

    #[test]
    fn any_range_reads_back() {
        let dir = tempfile::tempdir().unwrap();
        for length in [BLOCK_BYTES * 2, BLOCK_BYTES * 2 + 7] {
            let (sound, edges) = (sound(length), [0, 1, BLOCK_BYTES - 1, BLOCK_BYTES, BLOCK_BYTES + 1, length]);
            let content = open(dir.path()).store(&sound).unwrap();
            for start in edges {
                for end in edges.into_iter().filter(|end| *end >= start) {
                    assert_eq!(content.read(start..end).unwrap(), sound[start..end]);
                }
            }
        }
    }

    #[test]
    fn dropped_content_is_erased_and_its_space_is_reused() {
        let dir = tempfile::tempdir().unwrap();
        let (file, sound) = (open(dir.path()), sound(BLOCK_BYTES * 3));
        let (dropped, kept) = (file.store(&sound).unwrap(), file.store(&sound).unwrap());
        drop(dropped);
        file.erase_released().unwrap();
        let on_disk = || fs::read(dir.path().join(CONTENT_FILE)).unwrap();
        assert!(on_disk() == [vec![0; sound.len()], sound.clone()].concat());
        let next = file.store(&sound).unwrap();
        assert_eq!(on_disk().len(), sound.len() * 2);
        assert!([kept, next].iter().all(|content| content.read(0..sound.len()).unwrap() == sound));
    }

    #[test]
    fn content_stays_in_memory_while_the_file_cannot_be_created() {
        let dir = tempfile::tempdir().unwrap();
        let file = open(dir.path());
        fs::create_dir(dir.path().join(CONTENT_FILE)).unwrap();
        assert!(file.store(&sound(BLOCK_BYTES)).is_none());
        fs::remove_dir(dir.path().join(CONTENT_FILE)).unwrap();
        assert!(file.store(&sound(BLOCK_BYTES)).is_some() && file.check().is_ok());
    }
}
