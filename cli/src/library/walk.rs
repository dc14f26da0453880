//! Finds the files that `library add` uploads, and their paths in the library.

use std::{
    fs, io,
    os::unix::ffi::OsStrExt,
    path::{Component, Path, PathBuf},
};

use autoradio_icy::charset;
use autoradio_machine::library::Track;
use autoradio_text::size;

use crate::sanitize;
use crate::upload_summary::FileNote;

/// The extensions of files that lie beside music. Any other file is tried, because the node recognizes audio by content.
const NOT_AUDIO: &str = "jpg jpeg png gif webp bmp tif tiff svg ico txt md rtf pdf doc docx htm html xml json csv nfo \
    log cue toc lrc srt m3u m3u8 pls xspf wpl asx sfv md5 ffp sha1 sha256 accurip par2 db ini url lnk torrent zip rar \
    7z part bak tmp";

/// A file to upload.
#[derive(Debug)]
pub(super) struct LocalFile {
    pub(super) file: PathBuf,
    /// The file's path in the library.
    pub(super) path: String,
    pub(super) bytes: u64,
}

#[derive(Debug, Default)]
pub(super) struct Scan {
    pub(super) files: Vec<LocalFile>,
    pub(super) failed: Vec<FileNote>,
    /// The number of hidden entries, files that are not audio, and links that form a loop.
    pub(super) passed_over: usize,
    /// The canonical paths of the folders that are being read.
    open_folders: Vec<PathBuf>,
}

/// Lists the files among `paths` and in their subfolders. They go into the library's `folder`.
pub(super) fn scan(paths: &[PathBuf], folder: &str) -> Scan {
    let mut scan = Scan::default();
    for file in paths {
        // `.` and `..` have no name of their own.
        let named = if file.file_name().is_some() { file.clone() } else { file.canonicalize().unwrap_or_default() };
        scan.visit(file, &Path::new(folder).join(named.file_name().unwrap_or_default()));
    }
    scan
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
        let visited = fs::metadata(file).and_then(|metadata| match metadata.is_dir() {
            true => self.visit_folder(file, target),
            false => {
                let path = library_path(target);
                check_file(&metadata, &path).map_err(io::Error::other)?;
                self.files.push(LocalFile { file: file.into(), path, bytes: metadata.len() });
                Ok(())
            }
        });
        self.failed.extend(visited.err().map(|error| FileNote::new(file, error)));
    }

    fn visit_folder(&mut self, folder: &Path, target: &Path) -> io::Result<()> {
        let canonical = folder.canonicalize()?;
        if self.open_folders.iter().any(|open| open.starts_with(&canonical)) {
            self.passed_over += 1;
            return Ok(());
        }
        let mut names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
        names.sort_by(|a, b| Track::compare_paths(&a.to_string_lossy(), &b.to_string_lossy()));
        self.open_folders.push(canonical);
        for name in names {
            let file = folder.join(&name);
            if name.as_bytes().starts_with(b".") || (is_not_audio(&file) && !file.is_dir()) {
                self.passed_over += 1;
            } else {
                self.visit(&file, &target.join(name));
            }
        }
        self.open_folders.pop();
        Ok(())
    }
}

fn is_not_audio(file: &Path) -> bool {
    file.extension().is_some_and(|extension| NOT_AUDIO.split(' ').any(|known| extension.eq_ignore_ascii_case(known)))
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
    }

    #[test]
    fn any_local_path_becomes_a_valid_one() {
        let path = library_path(OsStr::from_bytes(b"/x/../Bj\xf6rk/./a\n\x1b.mp3").as_ref());
        assert_eq!(path, "Björk/a\u{fffd}\u{fffd}.mp3");
    }
}
