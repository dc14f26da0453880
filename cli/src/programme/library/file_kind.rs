//! Tells from its name what an entry of a music folder is.

const AUDIO: &str = "mp3 mp2 aac m4a m4b mp4 ogg oga opus flac wav aif aiff aifc wma ape wv mpc \
    webm mka mkv ts tta tak shn dsf dff caf ac3 dts amr au ra m4p spx w64";

/// The extensions of files that lie beside music.
const NOT_AUDIO: &str = "jpg jpeg png gif webp bmp tif tiff svg ico txt md rtf pdf doc docx htm html xml json csv nfo \
    log cue toc lrc srt m3u m3u8 pls xspf wpl asx sfv md5 ffp sha1 sha256 accurip par2 db ini url lnk torrent zip rar 7z";

/// The extensions that browsers, editors and transfer programs add to a file that is unfinished, or a spare copy.
const UNFINISHED: &str = "part partial filepart crdownload download !qb !sync tmp temp bak";

/// The folders in which file systems and file servers keep deleted files, snapshots and thumbnails.
const SYSTEM_FOLDERS: [&str; 12] = [
    "lost+found",
    "$recycle.bin",
    "system volume information",
    "__macosx",
    "@eadir",
    "@recycle",
    "#recycle",
    "#snapshot",
    ".snapshot",
    ".zfs",
    ".stversions",
    ".appledouble",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileKind {
    /// Any name that is not known to be something else, because the node recognizes audio by its content.
    Candidate,
    NotAudio,
    /// Such as `song.mp3.part`.
    UnfinishedAudio,
    Hidden,
    /// Bookkeeping of the system, such as the `._song.mp3` that a Mac writes beside `song.mp3`.
    System,
}

impl FileKind {
    pub(super) fn of(name: &str) -> Self {
        let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
        let is_system_folder = SYSTEM_FOLDERS.iter().any(|folder| name.eq_ignore_ascii_case(folder));
        let is_trash = [".Trash", ".Trashes"].contains(&name) || name.starts_with(".Trash-");
        if is_system_folder || name.starts_with("._") || is_trash {
            Self::System
        } else if is_hidden(name) {
            Self::Hidden
        } else if has_extension(name, UNFINISHED) {
            if is_audio(stem) { Self::UnfinishedAudio } else { Self::NotAudio }
        } else if has_extension(name, NOT_AUDIO) {
            Self::NotAudio
        } else {
            Self::Candidate
        }
    }
}

/// A title may start with an ellipsis. rsync receives `...Title.mp3` as `...Title.mp3.Ab12Cd`, which stays hidden.
pub(super) fn is_hidden(name: &str) -> bool {
    let is_temporary = || name.rsplit_once('.').is_some_and(|(stem, _)| is_audio(stem));
    name.starts_with('.') && (!name.starts_with("...") || is_temporary())
}

pub(super) fn is_audio(name: &str) -> bool {
    has_extension(name, AUDIO)
}

fn has_extension(name: &str, list: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, extension)| list.split(' ').any(|it| extension.eq_ignore_ascii_case(it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_classified() {
        for (kind, names) in [
            (FileKind::Candidate, &["a.mp3", "no extension", "...And More", "...And More.mp3"][..]),
            (FileKind::NotAudio, &["Cover.JPG", "notes.tmp"]),
            (FileKind::UnfinishedAudio, &["a.flac.part", "~syncthing~a.mp3.tmp"]),
            (FileKind::Hidden, &[".Trashmen", ".38 Special", ".a.mp3", ".01 a.mp3.Ab12Cd", "...And More.mp3.Ab12Cd"]),
            (FileKind::System, &["._a.mp3", "$RECYCLE.BIN", "lost+found", ".Trash-1000"]),
        ] {
            for name in names {
                assert_eq!(FileKind::of(name), kind, "{name}");
            }
        }
    }
}
