//! Chooses the names under which intros and fallback files are stored. No IO.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use autoradio_proto::admin::FileInfo;

use super::disk::AudioFile;

/// Maximum length of a name's stem and of its extension, in characters. With four bytes per character, the name stays
/// below the 128 bytes that a node accepts.
const STEM_CHARS_MAX: usize = 24;
const EXTENSION_CHARS_MAX: usize = 5;

/// The names of the files in the cluster, and of those that the import adds.
#[derive(Debug, Default)]
pub(super) struct FileNames {
    stored_bytes: BTreeMap<String, u64>,
    chosen: BTreeMap<String, PathBuf>,
}

impl FileNames {
    pub(super) fn new(stored: Vec<FileInfo>) -> Self {
        Self { stored_bytes: stored.into_iter().map(|file| (file.name, file.bytes)).collect(), chosen: BTreeMap::new() }
    }

    /// Returns the file's name in the cluster, and whether it must be uploaded. A stored file is never replaced. A
    /// stored file with the same name and size counts as this file, so that a repeated import uploads nothing.
    pub(super) fn choose(&mut self, file: &AudioFile) -> (String, bool) {
        let mut number = 1;
        loop {
            let name = candidate(&file.path, number);
            match (self.chosen.get(&name), self.stored_bytes.get(&name)) {
                (Some(path), _) if *path == file.path => return (name, false),
                (None, stored) if stored.is_none_or(|bytes| *bytes == file.bytes) => {
                    self.chosen.insert(name.clone(), file.path.clone());
                    return (name, stored.is_none());
                }
                _ => number += 1,
            }
        }
    }
}

/// Derives a name that a node accepts from the file's own name. If `number` is 2 or more, it is inserted before the
/// extension.
fn candidate(path: &Path, number: usize) -> String {
    let clean = |part: Option<&std::ffi::OsStr>| {
        part.unwrap_or_default().to_string_lossy().replace(|c: char| c == ',' || c.is_control(), "_")
    };
    let (stem, extension) = (clean(path.file_stem()), clean(path.extension()));
    let (suffix, dot) =
        (if number == 1 { String::new() } else { format!("-{number}") }, if extension.is_empty() { "" } else { "." });
    let whole = format!("{stem}{suffix}{dot}{extension}");
    if whole.parse::<autoradio_machine::FileName>().is_ok() {
        return whole;
    }
    format!("{stem:.STEM_CHARS_MAX$}{suffix}{dot}{extension:.EXTENSION_CHARS_MAX$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_files_never_share_a_name() {
        let stored = |name: &str, bytes| FileInfo { name: name.into(), bytes, ..FileInfo::default() };
        let mut names = FileNames::new(vec![stored("same.mp3", 5), stored("other.mp3", 6)]);
        let mut choose = |path: &str| names.choose(&AudioFile { path: path.into(), bytes: 5 });
        assert_eq!(choose("/web/same.mp3"), ("same.mp3".into(), false));
        assert_eq!(choose("/web/other.mp3"), ("other-2.mp3".into(), true));
        assert_eq!(choose("/web/other.mp3"), ("other-2.mp3".into(), false));
        assert_eq!(choose("/web/b/same.mp3"), ("same-2.mp3".into(), true));
        assert_eq!(choose("/web/a,b").0, "a_b");
        assert_eq!(choose(&format!("/web/{}.ogg", "ж".repeat(100))).0, format!("{}.ogg", "ж".repeat(24)));
    }
}
