//! Visits the members of an archive in order.

use std::{
    cell::Cell,
    fs::File,
    io::{self, BufReader, Read, Seek, SeekFrom},
    ops::ControlFlow,
    path::Path,
};

use flate2::bufread::MultiGzDecoder;
use zip::ZipArchive;

use crate::{Error, relative_path, zstd};

/// The most bytes of a tar member's headers. The tar library keeps long names in memory.
const HEADER_BYTES_MAX: u64 = 1 << 20;
const PROGRESS_STEP_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Zip,
    TarGzip,
    TarZstd,
}

impl Format {
    /// Recognizes the format by the first bytes, because people rename backups.
    pub(crate) fn of(path: &Path) -> io::Result<Option<Self>> {
        let mut start = Vec::new();
        File::open(path)?.take(4).read_to_end(&mut start)?;
        Ok(match start[..] {
            [b'P', b'K', ..] => Some(Self::Zip),
            [0x1f, 0x8b, ..] => Some(Self::TarGzip),
            [0x28, 0xb5, 0x2f, 0xfd] => Some(Self::TarZstd),
            _ => None,
        })
    }
}

pub(crate) enum Content<'a> {
    /// With its stated size in bytes.
    File(&'a mut dyn Read, u64),
    /// The content of an earlier member with this name.
    HardLink(String),
    Other,
}

pub(crate) struct Member<'a> {
    /// The position in the archive.
    pub(crate) index: usize,
    pub(crate) name: String,
    pub(crate) content: Content<'a>,
}

pub(crate) type Visitor<'a> = dyn FnMut(Member<'_>) -> Result<ControlFlow<()>, Error> + 'a;

/// Calls `progress` with the bytes that are read, and the file's size.
pub(crate) fn visit(
    path: &Path,
    format: Format,
    progress: &dyn Fn(u64, u64),
    visitor: &mut Visitor<'_>,
) -> Result<(), Error> {
    let unreadable = |error| Error::Unreadable(path.into(), error);
    let file = File::open(path).map_err(unreadable)?;
    let total = file.metadata().map_err(unreadable)?.len();
    let input = Counter { inner: BufReader::new(file), done: 0, total, progress };
    match format {
        Format::Zip => visit_zip(input, visitor),
        Format::TarGzip => visit_tar(MultiGzDecoder::new(BufReader::new(input)), visitor),
        Format::TarZstd => visit_tar(zstd::Decoder::new(BufReader::new(input)), visitor),
    }
}

/// AzuraCast's ZIP files have UTF-8 names, but lack the flag that declares them.
fn member_name(raw: &[u8]) -> Result<String, Error> {
    relative_path(&String::from_utf8_lossy(raw))
}

fn visit_zip(input: impl Read + Seek, visitor: &mut Visitor<'_>) -> Result<(), Error> {
    let damaged = |error: zip::result::ZipError| Error::Damaged(error.to_string());
    let mut archive = ZipArchive::new(input).map_err(damaged)?;
    for index in 0..archive.len() {
        let mut file = archive.by_index(index).map_err(damaged)?;
        let (name, bytes) = (member_name(file.name_raw())?, file.size());
        let content = if file.is_file() { Content::File(&mut file, bytes) } else { Content::Other };
        if visitor(Member { index, name, content })?.is_break() {
            break;
        }
    }
    Ok(())
}

fn visit_tar(input: impl Read, visitor: &mut Visitor<'_>) -> Result<(), Error> {
    let budget = Cell::new(HEADER_BYTES_MAX);
    let mut archive = tar::Archive::new(Budgeted { inner: input, budget: &budget });
    for (index, entry) in archive.entries()?.enumerate() {
        budget.set(u64::MAX);
        let mut entry = entry?;
        let (name, kind, bytes) = (member_name(&entry.path_bytes())?, entry.header().entry_type(), entry.size());
        let content = if kind.is_file() {
            Content::File(&mut entry, bytes)
        } else if kind.is_hard_link() {
            Content::HardLink(member_name(&entry.link_name_bytes().unwrap_or_default())?)
        } else {
            Content::Other
        };
        if visitor(Member { index, name, content })?.is_break() {
            return Ok(());
        }
        io::copy(&mut entry, &mut io::sink())?;
        budget.set(HEADER_BYTES_MAX);
    }
    // The checksum follows the end of the tar file.
    io::copy(&mut archive.into_inner().inner, &mut io::sink())?;
    Ok(())
}

struct Budgeted<'a, R> {
    inner: R,
    budget: &'a Cell<u64>,
}

impl<R: Read> Read for Budgeted<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        let left = self.budget.get().checked_sub(count as u64);
        self.budget.set(left.ok_or_else(|| io::Error::other("a member's header exceeds 1 MiB"))?);
        Ok(count)
    }
}

/// Reports how much has been read.
pub(crate) struct Counter<'a, R> {
    pub(crate) inner: R,
    pub(crate) done: u64,
    pub(crate) total: u64,
    pub(crate) progress: &'a dyn Fn(u64, u64),
}

impl<R: Read> Read for Counter<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        let steps = self.done / PROGRESS_STEP_BYTES;
        self.done += count as u64;
        if self.done / PROGRESS_STEP_BYTES > steps {
            (self.progress)(self.done.min(self.total), self.total);
        }
        Ok(count)
    }
}

impl<R: Seek> Seek for Counter<'_, R> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.inner.seek(position)
    }
}
