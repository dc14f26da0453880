//! Immutable data in a `memfd`, which `sendfile` passes to any number of sockets without a copy.

use std::{
    fs::File,
    io::{self, Write},
    os::fd::BorrowedFd,
    sync::Arc,
};

use memmap2::Mmap;
use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create, sendfile};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Maximum number of memory files. Their descriptors come from the reserve in [`crate::open_files`].
const FILES_MAX: usize = 128;
static PERMITS: Semaphore = Semaphore::const_new(FILES_MAX);

/// Bytes that are both a file and a slice. Clones share them.
#[derive(Clone, Debug)]
pub struct MemoryFile(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    file: File,
    map: Mmap,
    _permit: SemaphorePermit<'static>,
}

impl MemoryFile {
    /// Copies `data` into a new file.
    ///
    /// # Errors
    /// The process has too many memory files, or a system call failed.
    pub fn new(data: &[u8]) -> io::Result<Self> {
        let permit = PERMITS.try_acquire().map_err(|_| io::Error::other("too many memory files"))?;
        let mut file = File::from(memfd_create("segment", MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING)?);
        file.write_all(data)?;
        fcntl_add_seals(&file, SealFlags::WRITE | SealFlags::SHRINK | SealFlags::GROW)?;
        // The mapping is private, because Linux before 6.7 refuses a shared mapping of a sealed file.
        #[allow(unsafe_code, reason = "without the mapping, TLS connections would need a second copy of the data")]
        // SAFETY: the seals prevent every change of the file's contents and size.
        let map = unsafe { memmap2::MmapOptions::new().map_copy_read_only(&file) }?;
        Ok(Self(Arc::new(Inner { file, map, _permit: permit })))
    }

    /// Sends as much of the data from `offset` as the socket accepts, and returns the number of bytes sent.
    ///
    /// # Errors
    /// As for a write to the socket.
    pub fn send(&self, socket: BorrowedFd<'_>, offset: usize) -> io::Result<usize> {
        Ok(sendfile(socket, &self.0.file, Some(&mut (offset as u64)), self.0.map.len().saturating_sub(offset))?)
    }
}

impl AsRef<[u8]> for MemoryFile {
    fn as_ref(&self) -> &[u8] {
        &self.0.map
    }
}
