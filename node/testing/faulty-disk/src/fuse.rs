//! Exposes the disk as a FUSE filesystem. Kernel caching is off, so that a power failure takes effect at once.

use std::{
    ffi::OsStr,
    time::{Duration, UNIX_EPOCH},
};

use fuser::{
    Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, LockOwner, Mode, OpenFlags,
    Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen,
    ReplyStatfs, ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};

use crate::{
    Disk,
    disk::{FsError, Inner},
    state::{BLOCK, Node},
};

const UNCACHED: Duration = Duration::ZERO;

pub(crate) struct Fuse(pub(crate) Disk);

impl From<FsError> for Errno {
    fn from(fs_error: FsError) -> Self {
        match fs_error {
            FsError::Io => Self::EIO,
            FsError::Full => Self::ENOSPC,
            FsError::NotFound => Self::ENOENT,
            FsError::Exists => Self::EEXIST,
            FsError::NotEmpty => Self::ENOTEMPTY,
        }
    }
}

impl Fuse {
    /// Runs an operation that needs no file handle. Fails if the disk is off.
    fn with_disk<T>(&self, act: impl FnOnce(&mut Inner) -> Result<T, FsError>) -> Result<T, Errno> {
        let mut inner = self.0.lock();
        let generation = inner.generation;
        inner.check_usable(generation).and_then(|()| act(&mut inner)).map_err(Errno::from)
    }

    /// Runs an operation on a file handle. Fails if the handle was opened before the last power failure.
    fn with_handle<T>(&self, fh: FileHandle, act: impl FnOnce(&mut Inner) -> Result<T, FsError>) -> Result<T, Errno> {
        let mut inner = self.0.lock();
        inner.check_usable(fh.0).and_then(|()| act(&mut inner)).map_err(Errno::from)
    }

    fn sync(&self, ino: INodeNo, fh: Option<FileHandle>, reply: ReplyEmpty) {
        let (disk, delay) = (self.0.clone(), self.0.lock().faults.sync_delay);
        let act = move || {
            let mut inner = disk.lock();
            let generation = fh.map_or(inner.generation, |fh| fh.0);
            match inner.check_usable(generation).and_then(|()| inner.sync(ino.0)) {
                Ok(()) => reply.ok(),
                Err(fs_error) => reply.error(fs_error.into()),
            }
        };
        if delay.is_zero() {
            act();
        } else {
            // Sleep on a separate thread so that other requests are still served. There is one thread per waiting
            // caller.
            std::thread::spawn(move || {
                std::thread::sleep(delay);
                act();
            });
        }
    }
}

fn attr(inner: &Inner, ino: u64) -> Result<FileAttr, FsError> {
    let (kind, perm, size, blocks) = match inner.live.node(ino).ok_or(FsError::NotFound)? {
        Node::File(bytes) => (FileType::RegularFile, 0o644, bytes.len, bytes.block_count()),
        Node::Folder(_) => (FileType::Directory, 0o755, 0, 0),
    };
    let (time, uid, gid) = (UNIX_EPOCH, rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
    Ok(FileAttr {
        ino: INodeNo(ino),
        size,
        blocks: blocks * (BLOCK as u64 / 512),
        atime: time,
        mtime: time,
        ctime: time,
        crtime: time,
        kind,
        perm,
        nlink: 1,
        uid,
        gid,
        rdev: 0,
        blksize: BLOCK as u32,
        flags: 0,
    })
}

fn send_reply(reply: ReplyEmpty, result: Result<(), Errno>) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(error),
    }
}

impl Filesystem for Fuse {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let found = self.with_disk(|inner| {
            let ino = inner.live.find(parent.0, name).ok_or(FsError::NotFound)?;
            Ok((attr(inner, ino)?, inner.generation))
        });
        match found {
            Ok((attr, generation)) => reply.entry(&UNCACHED, &attr, Generation(generation)),
            Err(error) => reply.error(error),
        }
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.with_disk(|inner| attr(inner, ino.0)) {
            Ok(attr) => reply.attr(&UNCACHED, &attr),
            Err(error) => reply.error(error),
        }
    }

    fn setattr(
        &self,
        _: &Request,
        ino: INodeNo,
        changes: SetAttr,
        fh: Option<FileHandle>,
        _kill_suid_gid: bool,
        reply: ReplyAttr,
    ) {
        let done = self.with_disk(|inner| {
            inner.check_usable(fh.map_or(inner.generation, |fh| fh.0))?;
            changes.size.map_or(Ok(()), |size| inner.resize(ino.0, size))?;
            attr(inner, ino.0)
        });
        match done {
            Ok(attr) => reply.attr(&UNCACHED, &attr),
            Err(error) => reply.error(error),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _mode: Mode,
        _umask: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let made = self.with_disk(|inner| {
            let ino = inner.create(parent.0, name, true)?;
            Ok((attr(inner, ino)?, inner.generation))
        });
        match made {
            Ok((attr, generation)) => reply.entry(&UNCACHED, &attr, Generation(generation)),
            Err(error) => reply.error(error),
        }
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        send_reply(reply, self.with_disk(|inner| inner.remove(parent.0, name)));
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        send_reply(reply, self.with_disk(|inner| inner.remove(parent.0, name)));
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        newparent: INodeNo,
        newname: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        if !flags.is_empty() {
            return reply.error(Errno::EINVAL);
        }
        send_reply(reply, self.with_disk(|inner| inner.rename((parent.0, name), (newparent.0, newname))));
    }

    fn open(&self, _: &Request, ino: INodeNo, _flags: OpenFlags, _kill_suid_gid: bool, reply: ReplyOpen) {
        let opened = self.with_disk(|inner| {
            attr(inner, ino.0)?;
            inner.opened(ino.0);
            Ok(inner.generation)
        });
        match opened {
            Ok(generation) => reply.opened(FileHandle(generation), FopenFlags::FOPEN_DIRECT_IO),
            Err(error) => reply.error(error),
        }
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _mode: Mode,
        _umask: Mode,
        _flags: OpenFlags,
        _kill_suid_gid: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let made = self.with_disk(|inner| {
            let ino = inner.create(parent.0, name, false)?;
            inner.opened(ino);
            Ok((attr(inner, ino)?, inner.generation))
        });
        match made {
            Ok((attr, generation)) => {
                reply.created(
                    &UNCACHED,
                    &attr,
                    Generation(generation),
                    FileHandle(generation),
                    FopenFlags::FOPEN_DIRECT_IO,
                );
            }
            Err(error) => reply.error(error),
        }
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        fh: FileHandle,
        offset: u64,
        size: u32,
        _flags: OpenFlags,
        _lock_owner: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let read = self.with_handle(fh, |inner| {
            let file = inner.live.file(ino.0).filter(|_| !inner.faults.read_fails).ok_or(FsError::Io)?;
            Ok(file.read(offset, size as usize))
        });
        match read {
            Ok(data) => reply.data(&data),
            Err(error) => reply.error(error),
        }
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        fh: FileHandle,
        offset: u64,
        data: &[u8],
        _write_flags: WriteFlags,
        _flags: OpenFlags,
        _lock_owner: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        match self.with_handle(fh, |inner| inner.write(ino.0, offset, data)) {
            Ok(()) => reply.written(u32::try_from(data.len()).unwrap_or(u32::MAX)),
            Err(error) => reply.error(error),
        }
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.ok();
    }

    fn release(
        &self,
        _: &Request,
        ino: INodeNo,
        fh: FileHandle,
        _flags: OpenFlags,
        _lock_owner: Option<LockOwner>,
        _flush: bool,
        reply: ReplyEmpty,
    ) {
        let mut inner = self.0.lock();
        if fh.0 == inner.generation {
            inner.closed(ino.0);
        }
        drop(inner);
        reply.ok();
    }

    fn fsync(&self, _: &Request, ino: INodeNo, fh: FileHandle, _datasync: bool, reply: ReplyEmpty) {
        self.sync(ino, Some(fh), reply);
    }

    fn fsyncdir(&self, _: &Request, ino: INodeNo, _fh: FileHandle, _datasync: bool, reply: ReplyEmpty) {
        self.sync(ino, None, reply);
    }

    fn readdir(&self, _: &Request, ino: INodeNo, _fh: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let listed = self.with_disk(|inner| {
            let names = inner.live.folder(ino.0).ok_or(FsError::NotFound)?;
            let own = [(".".into(), ino.0), ("..".into(), ino.0)];
            let all = own.into_iter().chain(names.iter().map(|(name, ino)| (name.clone(), *ino)));
            let skip = usize::try_from(offset).unwrap_or(usize::MAX);
            let kind = |ino| if inner.live.folder(ino).is_some() { FileType::Directory } else { FileType::RegularFile };
            Ok(all.zip(1u64..).skip(skip).map(|((name, ino), next)| (name, ino, kind(ino), next)).collect::<Vec<_>>())
        });
        match listed {
            Ok(entries) => {
                for (name, ino, kind, next) in entries {
                    if reply.add(INodeNo(ino), next, kind, &name) {
                        break;
                    }
                }
                reply.ok();
            }
            Err(error) => reply.error(error),
        }
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let (capacity, used) = {
            let inner = self.0.lock();
            (inner.capacity_bytes / BLOCK as u64, inner.live.used_bytes() / BLOCK as u64)
        };
        let free = capacity.saturating_sub(used);
        reply.statfs(capacity, free, free, u64::from(u32::MAX), u64::from(u32::MAX), BLOCK as u32, 255, BLOCK as u32);
    }
}
