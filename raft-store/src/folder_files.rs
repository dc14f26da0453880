//! Snapshot files in a folder of the file system.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

use autoradio_runtime::atomic_file::{self, Options};

use crate::{
    disk::{ContentWriter, Files, OpenFile},
    files,
};

/// The name of the file for audio file content. It lies next to the snapshot folder.
pub(crate) const CONTENT_FILE: &str = "file-content";

/// A folder whose files are replaced atomically.
pub(crate) struct FolderFiles {
    dir: PathBuf,
}

impl FolderFiles {
    /// Opens or creates the folder, and removes the temporary files of an earlier process.
    pub(crate) fn open(dir: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&dir)?;
        atomic_file::remove_unfinished(&dir, "")?;
        // Unlink instead of truncating: during a handover, the previous process may still be playing from the file.
        files::remove_if_present(&dir.with_file_name(CONTENT_FILE))?;
        Ok(Self { dir })
    }
}

impl Files for FolderFiles {
    fn folder(&self) -> PathBuf {
        self.dir.clone()
    }

    fn may_block(&self) -> bool {
        true
    }

    fn list(&self) -> io::Result<Vec<String>> {
        // A name that is not UTF-8 is not one of ours.
        let name = |path: &Path| path.file_name()?.to_str().map(str::to_owned);
        fs::read_dir(&self.dir)?.filter_map(|entry| entry.map(|entry| name(&entry.path())).transpose()).collect()
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.dir.join(name))
    }

    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        files::replace(&self.dir.join(name), bytes)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.dir.join(name))
    }

    fn open(&self, name: &str) -> io::Result<OpenFile> {
        File::open(self.dir.join(name)).map(OpenFile::Disk)
    }

    fn replace_with(&self, name: &str, fill: &mut ContentWriter<'_>) -> io::Result<()> {
        atomic_file::replace_with(&self.dir.join(name), Options::DURABLE, &mut |file| {
            let mut out = BufWriter::new(file);
            fill(&mut out)?;
            out.flush()
        })
    }

    fn create_temporary(&self) -> io::Result<OpenFile> {
        tempfile::tempfile_in(&self.dir).map(OpenFile::Disk)
    }

    fn create_content_file(&self) -> io::Result<Option<File>> {
        File::create_new(self.dir.with_file_name(CONTENT_FILE)).map(Some)
    }
}
