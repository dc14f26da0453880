//! Finds and reads the files that `icecast.xml` names.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use autoradio_machine::{BanTarget, FILE_BYTES_MAX, FILE_CHUNK_BYTES};
use autoradio_media::sniff::check_audio;
use autoradio_runtime::input;
use autoradio_text::size;

use super::xml::{Element, is_true, take_in};
use crate::listeners::icecast_lists::{self as lists, List};

/// Maximum size of an htpasswd or `<deny-ip>` file. It allows for the 100,000 entries that a cluster can store.
const LIST_BYTES_MAX: u64 = 16 << 20;
/// Maximum number of notes about unusable lines in one file. A file with more such lines is probably the wrong file.
const NOTED_LINES_MAX: usize = 100;
/// The web root that Icecast uses if its configuration does not set one.
const DEFAULT_WEBROOT: &str = "/usr/local/icecast/webroot";

/// An intro or a fallback file that can be uploaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AudioFile {
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
}

/// The contents of an htpasswd file.
#[derive(Debug, Default)]
pub(super) struct PasswordFile {
    pub(super) path: PathBuf,
    /// The password hashes by name.
    pub(super) hashes: BTreeMap<String, String>,
    pub(super) unusable_lines: usize,
}

/// The file system as Icecast sees it.
pub(super) struct Disk<'a> {
    root: Element<'a>,
    /// The folder of `icecast.xml`. Relative paths start here, because Icecast's working directory is unknown.
    folder: &'a Path,
    chroot: Option<PathBuf>,
    webroot: Option<PathBuf>,
    password_files: BTreeMap<PathBuf, Result<Arc<PasswordFile>, String>>,
}

impl<'a> Disk<'a> {
    pub(super) fn new(root: Element<'a>, folder: &'a Path) -> Self {
        let is_chrooted = take_in(root, "security", "chroot").is_some_and(|it| is_true(it.text));
        let chroot = is_chrooted.then(|| take_in(root, "paths", "basedir")).flatten().map(|it| folder.join(it.text));
        Self { root, folder, chroot, webroot: None, password_files: BTreeMap::new() }
    }

    fn resolve(&self, path: &str) -> PathBuf {
        match &self.chroot {
            Some(chroot) => chroot.join(path.trim_start_matches('/')),
            None => self.folder.join(path),
        }
    }

    /// The path of a file in the web root. Icecast looks there even if the name starts with a slash.
    pub(super) fn web_path(&mut self, name: &str) -> PathBuf {
        let webroot = self.webroot.take().unwrap_or_else(|| {
            self.resolve(take_in(self.root, "paths", "webroot").map_or(DEFAULT_WEBROOT, |it| it.text))
        });
        self.webroot.insert(webroot).join(name.trim_start_matches('/'))
    }

    /// Reads an htpasswd file. Notes about unusable lines are added only when the file is first read.
    pub(super) fn password_file(&mut self, name: &str, notes: &mut Vec<String>) -> Result<Arc<PasswordFile>, String> {
        let read = |path: &PathBuf| {
            let list = lists::accounts(&read_list(path)?);
            let unusable_lines = list.errors.len();
            Ok(Arc::new(PasswordFile { path: path.clone(), hashes: entries(list, path, notes), unusable_lines }))
        };
        let path = self.resolve(name);
        self.password_files.entry(path).or_insert_with_key(read).clone()
    }

    pub(super) fn bans(&self, name: &str, notes: &mut Vec<String>) -> Result<BTreeSet<BanTarget>, String> {
        let path = self.resolve(name);
        Ok(entries(lists::bans(&read_list(&path)?), &path, notes))
    }
}

/// Checks that a file can be read, and that a node would accept it.
pub(super) fn audio_file(path: PathBuf) -> Result<AudioFile, String> {
    let mut start = Vec::new();
    let inspect =
        |file: File| (&file).take(FILE_CHUNK_BYTES as u64).read_to_end(&mut start).and_then(|_| file.metadata());
    let bytes = open(&path).and_then(inspect).map_err(|error| unreadable(&path, &error))?.len();
    match bytes {
        0 => Err(format!("{} is empty", path.display())),
        _ if bytes > FILE_BYTES_MAX as u64 => {
            Err(format!("{} is larger than the limit of {}", path.display(), size::show(FILE_BYTES_MAX as u64)))
        }
        _ => check_audio(&start)
            .map_err(|reason| format!("{} is {reason}", path.display()))
            .map(|()| AudioFile { path, bytes }),
    }
}

/// Whether the path names a file, or may name one in a folder that this user cannot search.
pub(super) fn may_exist(path: &Path) -> bool {
    fs::metadata(path).map_or_else(|error| error.kind() == io::ErrorKind::PermissionDenied, |it| it.is_file())
}

/// Opens only regular files, because opening a named pipe would block.
fn open(path: &Path) -> io::Result<File> {
    if fs::metadata(path)?.is_file() { File::open(path) } else { Err(io::Error::other("it is not a regular file")) }
}

fn read_list(path: &Path) -> Result<Vec<u8>, String> {
    open(path).and_then(|file| input::read(file, LIST_BYTES_MAX)).map_err(|error| unreadable(path, &error))
}

fn unreadable(path: &Path, error: &io::Error) -> String {
    let advice = match error.kind() {
        io::ErrorKind::PermissionDenied => "; run the import with sudo",
        io::ErrorKind::NotFound => "; copy the file to that path",
        _ => "",
    };
    format!("cannot read {}: {error}{advice}", path.display())
}

fn entries<T>(list: List<T>, path: &Path, notes: &mut Vec<String>) -> T {
    let path = path.display();
    let noted = list.errors.iter().take(NOTED_LINES_MAX);
    notes.extend(noted.map(|error| format!("{path}: line {} is not imported: {}.", error.line, error.reason)));
    if let Some(more @ 1..) = list.errors.len().checked_sub(NOTED_LINES_MAX) {
        notes.push(format!("{path}: {more} more lines are not imported; check that it is the right file."));
    }
    list.entries
}
