//! Finds the files that `library add` and `library sync` upload, and their paths in the library.

use std::{
    collections::{BTreeSet, HashMap},
    fs, io,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::{Component, Path, PathBuf},
};

use autoradio_icy::charset;
use autoradio_machine::library::Track;
use autoradio_text::{sanitize, size, unicode};
use serde::{Deserialize, Serialize};

use super::file_kind::{self, FileKind};
use crate::programme::library::upload_summary::FileNote;

/// A file's size and times. A write changes them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    pub(super) bytes: u64,
    modified_ns: i64,
    /// Tag editors can keep the size and restore the modification time, but they cannot restore this time.
    changed_ns: i64,
}

impl Stamp {
    fn new(metadata: &fs::Metadata) -> Self {
        let ns = |s: i64, ns: i64| s.saturating_mul(1_000_000_000).saturating_add(ns);
        Self {
            bytes: metadata.len(),
            modified_ns: ns(metadata.mtime(), metadata.mtime_nsec()),
            changed_ns: ns(metadata.ctime(), metadata.ctime_nsec()),
        }
    }
}

/// A file to upload.
#[derive(Clone, Debug)]
pub(super) struct LocalFile {
    pub(super) file: PathBuf,
    /// The file's path in the library.
    pub(super) path: String,
    pub(super) stamp: Stamp,
    /// The SHA-256 of the content that belongs to `stamp`, if the file has been read.
    pub(super) sha256: Option<String>,
}

impl LocalFile {
    /// Whether the file is still as the scan found it.
    pub(super) fn is_unchanged(&self) -> bool {
        fs::metadata(&self.file).is_ok_and(|metadata| Stamp::new(&metadata) == self.stamp)
    }
}

#[derive(Debug, Default)]
pub(super) struct Scan {
    pub(super) files: Vec<LocalFile>,
    pub(super) failed: Vec<FileNote>,
    /// The audio files that are left out on purpose.
    pub(super) skipped: Vec<FileNote>,
    /// The number of hidden entries, files that are not audio, and links that form a loop.
    pub(super) passed_over: usize,
    /// The library paths of the files and folders that exist, but have failed or were passed over.
    pub(super) unused: BTreeSet<String>,
    /// The library paths of the folders that have no visible entry, as the mount point of an absent share has.
    pub(super) empty_folders: BTreeSet<String>,
    /// Whether a file or a folder could not be read.
    pub(super) has_unreadable: bool,
    /// The index in `files` of each library path.
    by_path: HashMap<String, usize>,
    /// The canonical paths of the folders that are being read.
    open_folders: Vec<PathBuf>,
}

/// Lists the files among `paths` and in their subfolders. They go into the library's `folder`.
pub(super) fn scan(paths: &[PathBuf], folder: &str) -> Scan {
    let mut scan = Scan::default();
    for file in paths {
        scan.visit(file, &Path::new(folder).join(own_name(file)));
    }
    scan
}

/// Lists the content of the `local` folder, which stands for the library's `folder`.
pub(super) fn scan_content(local: &Path, folder: &str) -> io::Result<Scan> {
    let mut scan = Scan::default();
    scan.visit_folder(local, folder.as_ref())?;
    Ok(scan)
}

/// The name of a file or folder, even if it is typed as `.` or `..`. It is empty for the root.
pub(super) fn own_name(file: &Path) -> PathBuf {
    let named = if file.file_name().is_some() { file.into() } else { file.canonicalize().unwrap_or_default() };
    named.file_name().unwrap_or_default().into()
}

/// Like [`library_path`], in the Unicode form that the library stores.
pub(super) fn stored_path(path: &Path) -> String {
    unicode::composed(&library_path(path)).into()
}

/// Converts a local path to the library's form: relative, in UTF-8, and without control characters, `.` or `..`.
pub(crate) fn library_path(path: &Path) -> String {
    let mut names = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => names.push(sanitize::line(&charset::decode(name.as_bytes(), None))),
            Component::ParentDir => drop(names.pop()),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
        }
    }
    names.join("/")
}

impl Scan {
    fn visit(&mut self, file: &Path, target: &Path) {
        let visited = fs::metadata(file).and_then(|metadata| {
            if metadata.is_dir() {
                return self.visit_folder(file, target);
            }
            if let Err(reason) = self.add_file(file, target, &metadata) {
                self.fail(file, target, reason);
            }
            Ok(())
        });
        if let Err(error) = visited {
            self.has_unreadable = true;
            self.fail(file, target, error.to_string());
        }
    }

    fn add_file(&mut self, file: &Path, target: &Path, metadata: &fs::Metadata) -> Result<(), String> {
        let path = stored_path(target);
        check_file(metadata, &path)?;
        match self.by_path.get(&path).map(|index| &self.files[*index].file) {
            Some(other) if other == file => {}
            // The second upload would replace the first.
            Some(other) => return Err(format!("{} has the same path in the library; rename one", other.display())),
            None => {
                self.by_path.insert(path.clone(), self.files.len());
                self.files.push(LocalFile { file: file.into(), path, stamp: Stamp::new(metadata), sha256: None });
            }
        }
        Ok(())
    }

    fn fail(&mut self, file: &Path, target: &Path, reason: String) {
        self.failed.push(FileNote::new(file, reason));
        self.unused.insert(stored_path(target));
    }

    fn pass_over(&mut self, target: &Path) {
        self.passed_over += 1;
        self.unused.insert(stored_path(target));
    }

    fn visit_folder(&mut self, folder: &Path, target: &Path) -> io::Result<()> {
        let canonical = folder.canonicalize()?;
        if self.open_folders.iter().any(|open| open.starts_with(&canonical)) {
            self.pass_over(target);
            return Ok(());
        }
        let mut names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
        names.sort_by(|a, b| Track::compare_paths(&a.to_string_lossy(), &b.to_string_lossy()));
        if names.iter().all(|name| file_kind::is_hidden(&name.to_string_lossy())) {
            self.empty_folders.insert(stored_path(target));
        }
        self.open_folders.push(canonical);
        for name in names {
            let (file, target) = (folder.join(&name), target.join(&name));
            match FileKind::of(&name.to_string_lossy()) {
                FileKind::Candidate => self.visit(&file, &target),
                FileKind::NotAudio | FileKind::UnfinishedAudio if file.is_dir() => self.visit(&file, &target),
                FileKind::NotAudio | FileKind::System => self.pass_over(&target),
                FileKind::UnfinishedAudio => {
                    self.pass_over(&target);
                    self.skipped.push(FileNote::new(&file, "its name marks it as unfinished, or as a spare copy"));
                }
                FileKind::Hidden => {
                    self.pass_over(&target);
                    self.name_hidden_audio(&file);
                }
            }
        }
        self.open_folders.pop();
        Ok(())
    }

    /// Notes the audio files at or below a hidden entry. It follows no links, and leaves out what it cannot read.
    fn name_hidden_audio(&mut self, hidden: &Path) {
        let mut pending = vec![hidden.to_owned()];
        while let Some(file) = pending.pop() {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            if FileKind::of(&name) == FileKind::System {
                continue;
            }
            if file.symlink_metadata().is_ok_and(|metadata| metadata.is_dir()) {
                pending.extend(fs::read_dir(&file).into_iter().flatten().flatten().map(|entry| entry.path()));
            } else if file_kind::is_audio(&name) {
                let dotted = hidden.file_name().unwrap_or_default().to_string_lossy();
                self.skipped.push(FileNote::new(&file, format!("it is hidden, because {dotted:?} starts with a dot")));
            }
        }
    }
}

fn check_file(metadata: &fs::Metadata, path: &str) -> Result<(), String> {
    match metadata.len() {
        _ if !metadata.is_file() => Err("it is not a regular file".into()),
        0 => Err("the file is empty".into()),
        bytes if bytes > Track::BYTES_MAX => Err(format!("the file is larger than {}", size::show(Track::BYTES_MAX))),
        _ => Track::check_path(path).map_err(|error| error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use std::{ffi::OsStr, os::unix::fs::symlink};

    use super::*;

    fn folder_with(files: &[&str]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        for file in files.iter().map(|file| root.path().join(file)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "x").unwrap();
        }
        root
    }

    fn paths(scan: &Scan) -> Vec<&str> {
        scan.files.iter().map(|file| file.path.as_str()).collect()
    }

    #[test]
    fn folder_keeps_its_name_however_it_is_typed() {
        let root = folder_with(&["Jazz/10.mp3", "Jazz/2.mp3", "Jazz/Old/a"]);
        for typed in ["Jazz", "Jazz/", "Jazz/.", "Jazz/Old/.."] {
            let scan = scan(&[root.path().join(typed)], "New");
            assert_eq!(paths(&scan), ["New/Jazz/2.mp3", "New/Jazz/10.mp3", "New/Jazz/Old/a"], "{typed}");
        }
    }

    #[test]
    fn hidden_and_other_files_are_passed_over_unless_named() {
        let root = folder_with(&["a/._1.mp3", "a/.git/x", "a/Cover.JPG", "a/b.log/1.mp3", "a/notes.txt"]);
        let scan = scan(&[root.path().join("a"), root.path().join("a/notes.txt")], "");
        assert_eq!((paths(&scan), scan.passed_over), (vec!["a/b.log/1.mp3", "notes.txt"], 4));
    }

    #[test]
    fn every_skipped_audio_file_is_named() {
        let root = folder_with(&[
            "a/...And Then.mp3",
            "a/.45 Band/Live/1.flac",
            "a/.45 Band/Live/._1.flac",
            "a/.quiet.mp3",
            "a/.song.mp3.Xy12ab",
            "a/@eaDir/x.mp3/thumb",
            "a/new.MP3.crdownload",
        ]);
        let scan = scan(&[root.path().join("a")], "");
        let skipped: Vec<_> = scan.skipped.iter().map(|note| note.file.rsplit('/').next().unwrap()).collect();
        assert_eq!(skipped, ["1.flac", ".quiet.mp3", "new.MP3.crdownload"]);
        assert_eq!(paths(&scan), ["a/...And Then.mp3"]);
    }

    #[test]
    fn two_files_never_get_one_path() {
        let root = folder_with(&["a/Zoe\u{308}.mp3", "b/Zo\u{eb}.mp3"]);
        let named = ["a/Zoe\u{308}.mp3", "a/Zoe\u{308}.mp3", "b/Zo\u{eb}.mp3"].map(|file| root.path().join(file));
        let scan = scan(&named, "");
        assert_eq!((paths(&scan), scan.failed.len(), scan.has_unreadable), (vec!["Zo\u{eb}.mp3"], 1, false));
    }

    #[test]
    fn links_are_followed_unless_they_loop() {
        let root = folder_with(&["a/1.mp3", "b/2.mp3"]);
        for (target, link) in [("../b", "a/b"), ("../a", "b/back"), ("..", "a/up"), (".", "a/here")] {
            symlink(target, root.path().join(link)).unwrap();
        }
        let scan = scan(&[root.path().join("a")], "");
        assert_eq!((paths(&scan), scan.passed_over), (vec!["a/1.mp3", "a/b/2.mp3"], 3));
    }

    #[test]
    fn unusable_files_are_named_and_do_not_stop_the_scan() {
        let root = folder_with(&["a/z.mp3"]);
        let folder = root.path().join("a");
        symlink("missing", folder.join("broken.mp3")).unwrap();
        fs::write(folder.join("empty.mp3"), "").unwrap();
        fs::File::create(folder.join("huge.wav")).unwrap().set_len(Track::BYTES_MAX + 1).unwrap();
        let scan = scan(&["/dev/null".into(), folder], "");
        let failed: Vec<_> = scan.failed.iter().map(|note| note.file.rsplit('/').next().unwrap()).collect();
        assert_eq!((failed, paths(&scan)), (vec!["null", "broken.mp3", "empty.mp3", "huge.wav"], vec!["a/z.mp3"]));
        assert!(scan.has_unreadable && scan.unused.contains("a/empty.mp3"));
    }

    #[test]
    fn any_local_path_becomes_a_valid_one() {
        let path = library_path(OsStr::from_bytes(b"/x/../Bj\xf6rk/./a\n\x1b.mp3").as_ref());
        assert_eq!(path, "Björk/a\u{fffd}\u{fffd}.mp3");
    }
}
