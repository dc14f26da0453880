//! Sound files that were given to the cluster, as keys below `autoradio-files/`.
//!
//! They are ordinary keys, so every node has them, backups hold them and the quota counts them; and they stand beside `autoradio/`,
//! so that who lists that is not shown megabytes of sound. A file's pieces are written first and its name last: it is there whole, or
//! not at all.
//!
//! From [`crate::Level::THIRD`] on, the content of a piece leaves the key history as soon as the piece is deleted or overwritten.

use std::{collections::BTreeSet, fmt, str::FromStr};

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{Command, DeleteRequest, Fallback, KeyValue, Machine, MountName, PutRequest, Span, values};

const NAMES: &str = "autoradio-files/names/";
const RENDITIONS: &str = "autoradio-files/renditions/";
pub(crate) const PIECES: &str = "autoradio-files/pieces/";

/// The largest piece of a file: one entry of the log, which holds up no claim for long, also on a slow link.
pub const FILE_PIECE_BYTES: usize = 256 << 10;
/// The largest file: an hour at 128 kbit/s.
pub const FILE_BYTES_MAX: usize = 64 << 20;
/// All files and what was made of them together: each node has them in memory.
pub const FILES_BYTES_MAX: usize = 256 << 20;
const NAME_BYTES_MAX: usize = 128;

/// A file's name: `night.mp3`. Always valid.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileName(String);

/// Names the pieces of one upload; chosen at random.
pub type ContentId = u64;

/// Where a file's bytes are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFile {
    /// Its pieces.
    #[serde(with = "crate::hex_serde")]
    pub content: ContentId,
    /// Its length.
    pub bytes: usize,
}

/// A file in the format of one mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rendition {
    /// What it was made of.
    pub of: StoredFile,
    /// What was made.
    pub file: StoredFile,
    /// Its MIME type.
    pub content_type: String,
}

impl FromStr for FileName {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.chars().any(|c| c.is_control() || "/,".contains(c)) {
            return Err(format!("{name:?} is no file's name: give 1 to {NAME_BYTES_MAX} bytes without / and commas"));
        }
        Ok(Self(name.to_owned()))
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FileName {
    /// What listeners are shown while it plays: the name without its ending.
    #[must_use]
    pub fn title(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(stem, _)| stem)
    }

    /// The key that it is kept under.
    #[must_use]
    pub fn key(&self) -> Bytes {
        format!("{NAMES}{self}").into()
    }

    fn rendition_key(&self, mount: &MountName) -> Bytes {
        format!("{RENDITIONS}{self}{mount}").into()
    }

    /// Gives this name to pieces that were written.
    #[must_use]
    pub fn put(&self, file: StoredFile) -> Command {
        put(self.key(), values::json(&file))
    }

    /// Makes pieces that were written this file's rendition for a mount.
    #[must_use]
    pub fn put_rendition(&self, mount: &MountName, rendition: &Rendition) -> Command {
        put(self.rendition_key(mount), values::json(rendition))
    }
}

fn put(key: Bytes, value: Bytes) -> Command {
    Command::Put(PutRequest { key, value, ..PutRequest::default() })
}

/// Whether the value of this key is file content.
pub(crate) fn is_file_piece(key: &[u8]) -> bool {
    key.starts_with(PIECES.as_bytes())
}

fn pieces_of(content: ContentId) -> String {
    format!("{PIECES}{content:016x}/")
}

/// What follows all keys below a prefix that ends in a slash: `0` follows `/`.
fn end_of(prefix: &str) -> String {
    format!("{}0", prefix.strip_suffix('/').unwrap_or(prefix))
}

/// Writes the piece of a file that begins at `offset_bytes`.
#[must_use]
pub fn put_file_piece(content: ContentId, offset_bytes: usize, piece: Bytes) -> Command {
    put(format!("{}{offset_bytes:010}", pieces_of(content)).into(), piece)
}

impl Machine {
    fn below(&self, prefix: &str) -> Vec<KeyValue> {
        let end = end_of(prefix);
        self.store.newest(Span { start: prefix.as_bytes(), end: end.as_bytes() }).map(|pair| pair.to_kv()).collect()
    }

    fn json_at<T: DeserializeOwned>(&self, key: &[u8]) -> Option<T> {
        serde_json::from_slice(&self.store.newest(Span { start: key, end: b"" }).next()?.to_kv().value).ok()
    }

    /// A file, if there is one of this name.
    #[must_use]
    pub fn file(&self, name: &FileName) -> Option<StoredFile> {
        self.json_at(&name.key())
    }

    /// All files, by name.
    #[must_use]
    pub fn files(&self) -> Vec<(FileName, StoredFile)> {
        let named = |kv: &KeyValue| {
            let name = std::str::from_utf8(&kv.key).ok()?.strip_prefix(NAMES)?.parse().ok()?;
            Some((name, serde_json::from_slice(&kv.value).ok()?))
        };
        self.below(NAMES).iter().filter_map(named).collect()
    }

    /// What was made of a file for a mount; until another is made, that may be of an earlier file of this name.
    #[must_use]
    pub fn rendition(&self, name: &FileName, mount: &MountName) -> Option<Rendition> {
        self.json_at(&name.rendition_key(mount))
    }

    /// A file's bytes, which are shared and not copied; `None` where some are missing.
    #[must_use]
    pub fn file_pieces(&self, file: StoredFile) -> Option<Vec<Bytes>> {
        let pieces: Vec<_> = self.below(&pieces_of(file.content)).into_iter().map(|kv| kv.value).collect();
        (pieces.iter().map(Bytes::len).sum::<usize>() == file.bytes).then_some(pieces)
    }

    /// Whether so many bytes more of files can be kept.
    ///
    /// # Errors
    /// That they cannot, and what to do.
    pub fn check_room_for_files(&self, more_bytes: usize) -> Result<(), String> {
        let kept: usize = self.below(PIECES).iter().map(|kv| kv.value.len()).sum();
        if kept.saturating_add(more_bytes) <= FILES_BYTES_MAX {
            return Ok(());
        }
        Err(format!(
            "files and what is made of them may take {} MiB together; delete one (radioctl delete-file), and its room is free \
             within two minutes",
            FILES_BYTES_MAX >> 20
        ))
    }

    /// The mounts that have this file for a fallback.
    #[must_use]
    pub fn file_users(&self, name: &FileName) -> Vec<MountName> {
        let fallback = Fallback::File(name.clone());
        let users = self.catalog.mounts.iter().filter(|(_, mount)| mount.fallback.contains(&fallback));
        users.map(|(name, _)| name.clone()).collect()
    }

    /// What deletes renditions that no mount wants and pieces that belong to nothing, each with the number of its keys: that of an
    /// upload which is under way grows.
    #[must_use]
    pub fn unused_files(&self) -> Vec<(DeleteRequest, usize)> {
        let (mut renditions, mut contents) = (BTreeSet::new(), BTreeSet::new());
        for (name, file) in self.files() {
            contents.insert(pieces_of(file.content));
            for mount in self.file_users(&name) {
                renditions.insert(name.rendition_key(&mount));
                contents.extend(self.rendition(&name, &mount).map(|made| pieces_of(made.file.content)));
            }
        }
        let delete = |key, range_end| DeleteRequest { key, range_end, ..DeleteRequest::default() };
        let unwanted = self.below(RENDITIONS).into_iter().filter(|kv| !renditions.contains(&kv.key));
        let mut unused: Vec<_> = unwanted.map(|kv| (delete(kv.key, Bytes::new()), 1)).collect();
        let content = |kv: &KeyValue| {
            let (id, _) = std::str::from_utf8(&kv.key).ok()?.strip_prefix(PIECES)?.split_once('/')?;
            Some(format!("{PIECES}{id}/"))
        };
        let there: BTreeSet<_> = self.below(PIECES).iter().filter_map(content).collect();
        for prefix in there.difference(&contents) {
            unused.push((delete(prefix.clone().into(), end_of(prefix).into()), self.below(prefix).len()));
        }
        unused
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Mount;

    #[test]
    fn a_file_is_whole_or_not_there_and_what_belongs_to_nothing_goes() {
        let mut machine = Machine::default();
        let apply = |machine: &mut Machine, command| drop(machine.apply(1, &command).result.unwrap());
        let sweep = |machine: &mut Machine| {
            machine.unused_files().into_iter().for_each(|(delete, _)| apply(machine, Command::Delete(delete)));
        };
        let (name, live): (FileName, _) = ("a b.mp3".parse().unwrap(), MountName::parse("/live").unwrap());
        let [file, made, broken_off] = [1, 2, 3].map(|content| StoredFile { content, bytes: 4 });
        for StoredFile { content, .. } in [file, made, broken_off] {
            apply(&mut machine, put_file_piece(content, 0, "ab".into()));
            assert_eq!(machine.file_pieces(StoredFile { content, bytes: 4 }), None);
            apply(&mut machine, put_file_piece(content, 2, "cd".into()));
        }
        let mount = Mount { fallback: vec![Fallback::File(name.clone())], ..Mount::default() };
        let rendition = Rendition { of: file, file: made, content_type: "audio/mpeg".into() };
        for command in [name.put(file), put(live.key(), mount.to_json()), name.put_rendition(&live, &rendition)] {
            apply(&mut machine, command);
        }
        sweep(&mut machine);
        assert_eq!([file, made, broken_off].map(|file| machine.file_pieces(file).is_some()), [true, true, false]);
        assert_eq!(machine.rendition(&name, &live), Some(rendition));
        assert!(machine.check_room_for_files(FILES_BYTES_MAX - 7).is_err());

        apply(&mut machine, put(live.key(), Mount::default().to_json()));
        sweep(&mut machine);
        assert_eq!((machine.rendition(&name, &live), machine.file_pieces(made)), (None, None));
        assert_eq!(machine.file_pieces(file).unwrap().concat(), b"abcd");
        assert_eq!(machine.files(), [(name, file)]);
    }
}
