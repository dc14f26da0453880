//! A backup's database, and access to its files.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read, Write},
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::Arc,
    time::UNIX_EPOCH,
};

use flate2::Crc;
use tempfile::{NamedTempFile, TempPath};

use crate::{
    Database, Error,
    archive::{self, Content, Counter, Format, Member},
    media_folders,
};

pub(crate) const DUMP: &str = "tmp/azuracast_backup_mariadb/db.sql";
/// The most files of an archive: five for each track of the largest library.
const MEMBERS_MAX: usize = 1_000_000;
/// The most bytes in their names.
const NAMES_BYTES_MAX: usize = 256 << 20;
/// The folders of pictures that AzuraCast derives from the music.
const CACHES: [&str; 2] = ["/.covers/", "/.waveforms/"];
const COPY_BYTES: usize = 64 << 10;

/// Whether the path is a folder or an archive, as opposed to a configuration file.
#[must_use]
pub fn is_backup(path: &Path) -> bool {
    // Reading from a pipe would take away its first bytes.
    path.is_dir() || (path.is_file() && matches!(Format::of(path), Ok(Some(_))))
}

/// A file of a backup, or of a separate media folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFile {
    place: Place,
    /// The size.
    pub bytes: u64,
    /// Changes with the content. It is a member's CRC, or the time at which a file on disk was modified.
    pub stamp: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Place {
    Member(usize),
    Disk(PathBuf),
}

/// A readable file. If it was copied out of an archive, dropping this deletes it.
#[derive(Debug)]
pub enum LocalFile {
    /// A file of a folder.
    Original(PathBuf),
    /// A copy of a member.
    Temporary(TempPath),
}

impl LocalFile {
    /// The file's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        match self {
            Self::Original(path) => path,
            Self::Temporary(path) => path,
        }
    }
}

/// A backup that has been read and checked.
#[derive(Debug)]
pub struct Backup {
    /// The stations and their contents.
    pub database: Database,
    /// The separate folders by storage location. They replace the backup's own files.
    pub media_folders: BTreeMap<u32, PathBuf>,
    path: PathBuf,
    /// `None` for a folder.
    format: Option<Format>,
    members: BTreeMap<String, StoredFile>,
}

impl Backup {
    /// Reads a backup to its end. `media` are separate folders with its music or episodes. Calls `progress` with the
    /// bytes that are read, and their total.
    ///
    /// # Errors
    /// If any part of the backup is damaged, or a path leaves its folder.
    pub fn open(path: &Path, media: &[PathBuf], progress: &dyn Fn(u64, u64)) -> Result<Self, Error> {
        let unreadable = |error| Error::Unreadable(path.into(), error);
        let path = path.canonicalize().map_err(unreadable)?;
        let (format, (database, members)) = if path.is_dir() {
            (None, (read_unpacked(&path, progress)?, BTreeMap::new()))
        } else {
            let format = Format::of(&path).map_err(unreadable)?.ok_or(Error::NotABackup("it is no archive"))?;
            (Some(format), scan(&path, format, progress)?)
        };
        let media_folders = media_folders::assign(&database, media)?;
        Ok(Self { database, media_folders, path, format, members })
    }

    /// Finds a file by its storage location, and its path there as the database has it.
    ///
    /// # Errors
    /// If the file is not accessible, or is a link that leaves an unpacked backup.
    pub fn find(&self, location: u32, path: &str) -> Result<Option<StoredFile>, Error> {
        if let Some(folder) = self.media_folders.get(&location)
            && let Some(file) = on_disk(folder.join(path))?
        {
            return Ok(Some(file));
        }
        let Some(local) = self.database.locations.get(&location).filter(|it| it.adapter == "local") else {
            return Ok(None);
        };
        let name = format!("{}/{path}", local.path).trim_start_matches('/').to_owned();
        if self.format.is_some() {
            return Ok(self.members.get(&name).cloned());
        }
        let path = self.path.join(&name);
        let file = on_disk(path.clone())?;
        if file.is_some() {
            let target = path.canonicalize().map_err(|error| Error::Unreadable(path, error))?;
            if !target.starts_with(&self.path) {
                return Err(Error::PathEscapes(name));
            }
        }
        Ok(file)
    }

    /// Passes each file to `receive` with its position in `files`, in the archive's order, until `receive` breaks.
    ///
    /// # Errors
    /// If the archive has changed since it was opened, or there is no room for a copy.
    pub fn read_files(
        &self,
        files: &[StoredFile],
        mut receive: impl FnMut(usize, Arc<LocalFile>) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        let mut wanted = BTreeMap::<usize, Vec<usize>>::new();
        for (position, file) in files.iter().enumerate() {
            match &file.place {
                Place::Member(index) => wanted.entry(*index).or_default().push(position),
                Place::Disk(path) => {
                    if receive(position, Arc::new(LocalFile::Original(path.clone()))).is_break() {
                        return Ok(());
                    }
                }
            }
        }
        let Some(format) = self.format.filter(|_| !wanted.is_empty()) else { return Ok(()) };
        let changed = || Error::Damaged("the file has changed during the import".into());
        archive::visit(&self.path, format, &|_, _| {}, &mut |member: Member<'_>| {
            let Some(positions) = wanted.remove(&member.index) else { return Ok(ControlFlow::Continue(())) };
            let Content::File(reader, bytes) = member.content else { return Err(changed()) };
            let mut copy = NamedTempFile::new().map_err(Error::Temporary)?;
            let found = copy_member(member.index, reader, bytes, &mut copy)?;
            if positions.iter().any(|position| files[*position] != found) {
                return Err(changed());
            }
            let copy = Arc::new(LocalFile::Temporary(copy.into_temp_path()));
            if positions.into_iter().try_for_each(|position| receive(position, copy.clone())).is_break() {
                wanted.clear();
            }
            Ok(if wanted.is_empty() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        if wanted.is_empty() { Ok(()) } else { Err(changed()) }
    }
}

fn on_disk(path: PathBuf) -> Result<Option<StoredFile>, Error> {
    use io::ErrorKind::{InvalidFilename, InvalidInput, NotADirectory, NotFound};
    let metadata = match fs::metadata(&path) {
        Ok(metadata) => metadata,
        Err(error) if matches!(error.kind(), NotFound | NotADirectory | InvalidFilename | InvalidInput) => {
            return Ok(None);
        }
        Err(error) => return Err(Error::Unreadable(path, error)),
    };
    let modified = metadata.modified().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
    let stamp = u64::try_from(modified.as_micros()).unwrap_or_default();
    Ok(metadata.is_file().then_some(StoredFile { place: Place::Disk(path), bytes: metadata.len(), stamp }))
}

fn read_unpacked(folder: &Path, progress: &dyn Fn(u64, u64)) -> Result<Database, Error> {
    let dump = [DUMP, "db.sql"].iter().map(|name| folder.join(name)).find(|path| path.is_file());
    let dump = dump.ok_or(Error::NotABackup("the folder has no tmp/azuracast_backup_mariadb/db.sql"))?;
    let unreadable = |error| Error::Unreadable(dump.clone(), error);
    let file = File::open(&dump).map_err(unreadable)?;
    let total = file.metadata().map_err(unreadable)?.len();
    Database::read(Counter { inner: file, done: 0, total, progress })
}

fn scan(
    path: &Path,
    format: Format,
    progress: &dyn Fn(u64, u64),
) -> Result<(Database, BTreeMap<String, StoredFile>), Error> {
    let (mut database, mut members, mut names_bytes) = (None, BTreeMap::new(), 0);
    archive::visit(path, format, progress, &mut |Member { index, name, content }: Member<'_>| {
        let file = match content {
            Content::File(reader, _) if name == DUMP => {
                database = Some(Database::read(reader)?);
                None
            }
            Content::File(reader, bytes) => Some(copy_member(index, reader, bytes, &mut io::sink())?),
            Content::HardLink(target) => members.get(&target).cloned(),
            Content::Other => None,
        };
        if let Some(file) = file.filter(|_| !CACHES.iter().any(|folder| name.contains(folder))) {
            names_bytes += name.len();
            members.insert(name, file);
        }
        if members.len() > MEMBERS_MAX || names_bytes > NAMES_BYTES_MAX {
            let advice = "unpack it, and import the folder";
            return Err(Error::TooLarge(format!("it has over {MEMBERS_MAX} files, or 256 MiB of names; {advice}")));
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok((database.ok_or(Error::NotABackup("the archive has no tmp/azuracast_backup_mariadb/db.sql"))?, members))
}

/// Copies a member, and describes it. Unlike `io::copy`, it tells a damaged archive from a full disk.
fn copy_member(index: usize, reader: &mut dyn Read, bytes: u64, to: &mut impl Write) -> Result<StoredFile, Error> {
    let (mut buffer, mut crc, mut done) = (vec![0; COPY_BYTES], Crc::new(), 0);
    while done <= bytes {
        let count = reader.read(&mut buffer)?;
        if count == 0 {
            break;
        }
        crc.update(&buffer[..count]);
        to.write_all(&buffer[..count]).map_err(Error::Temporary)?;
        done += count as u64;
    }
    if done != bytes {
        return Err(Error::Damaged("a file in it does not have its stated size".into()));
    }
    Ok(StoredFile { place: Place::Member(index), bytes, stamp: crc.sum().into() })
}
