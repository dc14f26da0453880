//! Audio files and cover images uploaded to the cluster, stored as keys below `autoradio-files/`.
//!
//! Files are stored in keys, so they are replicated, backed up and counted towards the quota. The keys are
//! outside `autoradio/`, so that listing that prefix does not return megabytes of audio. A file's chunks are written
//! first and its name last, so a file is either complete or absent.
//!
//! From [`crate::Level::THIRD`] on, a chunk's content is erased from the key history as soon as the chunk is deleted or
//! overwritten.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    Command, ContentStore, DeleteRequest, Event, EventKind, Level, Machine, MountName, Op, PutRequest, Span,
    TxnRequest, Value, mvcc::Pair, values,
};

pub(crate) const NAMES: &str = "autoradio-files/names/";
pub(crate) const RENDITIONS: &str = "autoradio-files/renditions/";
pub(crate) const CHUNKS: &str = "autoradio-files/pieces/";

/// Maximum size of a chunk. Each chunk is one log entry, and must not delay claims for long, even on a slow link.
pub const FILE_CHUNK_BYTES: usize = 256 << 10;
/// The largest file: an hour at 128 kbit/s.
pub const FILE_BYTES_MAX: usize = 64 << 20;
/// Maximum total size of all files and their renditions. Every snapshot and backup contains all of them.
pub const FILES_BYTES_MAX: usize = 256 << 20;
/// The largest cover image. Every visitor of the public page downloads it.
pub const COVER_BYTES_MAX: usize = 2 << 20;
const NAME_BYTES_MAX: usize = 128;

/// The files would exceed [`FILES_BYTES_MAX`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "files and their transcoded copies may use at most {} MiB in total; delete a file with radioctl delete-file",
    FILES_BYTES_MAX >> 20
)]
pub struct NoRoomForFiles;

/// A file's name: `night.mp3`. Always valid.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileName(String);

/// A random id that identifies the chunks of one upload.
pub type ContentId = u64;

/// The location and size of a file's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFile {
    /// The id of the file's chunks.
    #[serde(with = "crate::hex_serde")]
    pub content: ContentId,
    /// The file's length.
    pub bytes: usize,
}

/// A file transcoded to the format of one mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rendition {
    /// The original file.
    pub of: StoredFile,
    /// The transcoded file.
    pub file: StoredFile,
    /// The MIME type of the transcoded file.
    pub content_type: String,
    /// The title from the original's tags. It is empty if the file has no tags, and `None` if an earlier release made
    /// the rendition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<autoradio_text::Title>,
}

impl FromStr for FileName {
    type Err = InvalidValue;

    fn from_str(name: &str) -> Result<Self, InvalidValue> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.chars().any(|c| c.is_control() || "/,".contains(c)) {
            return Err(invalid!(
                "{name:?} is not a valid file name: use 1 to {NAME_BYTES_MAX} bytes without slashes or commas"
            ));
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
    /// The title that listeners see while the file plays: its name without the extension.
    #[must_use]
    pub fn title(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(stem, _)| stem)
    }

    /// The file's key in the store.
    #[must_use]
    pub fn key(&self) -> Bytes {
        format!("{NAMES}{self}").into()
    }

    fn rendition_key(&self, mount: &MountName) -> Bytes {
        format!("{RENDITIONS}{self}{mount}").into()
    }

    /// The key of this file's transcoded copy for a mount's intro. The key has an extra slash before the mount's path.
    /// A path never starts with two slashes, so the key differs from every [`Self::rendition_key`].
    fn intro_rendition_key(&self, mount: &MountName) -> Bytes {
        format!("{RENDITIONS}{self}/{mount}").into()
    }

    /// The command that registers uploaded chunks as this file's rendition for a mount's intro.
    #[must_use]
    pub fn put_intro_rendition(&self, mount: &MountName, rendition: &Rendition) -> Command {
        put(self.intro_rendition_key(mount), values::json(rendition))
    }

    /// Returns the command that registers uploaded chunks as a file with this name.
    #[must_use]
    pub fn put(&self, file: StoredFile) -> Command {
        put(self.key(), values::json(&file))
    }

    /// The command that registers uploaded chunks as the transcoded copy (rendition) of this file for a mount.
    #[must_use]
    pub fn put_rendition(&self, mount: &MountName, rendition: &Rendition) -> Command {
        put(self.rendition_key(mount), values::json(rendition))
    }
}

fn put(key: Bytes, value: Bytes) -> Command {
    Command::Put(PutRequest { key, value, ..PutRequest::default() })
}

/// Whether the value of this key is file content.
pub(crate) fn is_file_chunk(key: &[u8]) -> bool {
    key.starts_with(CHUNKS.as_bytes())
}

fn chunk_prefix(content: ContentId) -> String {
    format!("{CHUNKS}{content:016x}/")
}

/// The range end for a prefix that ends in a slash. `0` is the byte after `/`.
fn end_of(prefix: &str) -> String {
    format!("{}0", prefix.strip_suffix('/').unwrap_or(prefix))
}

/// The command that writes the chunk at `offset_bytes`.
#[must_use]
pub fn put_file_chunk(content: ContentId, offset_bytes: usize, chunk: Bytes) -> Command {
    put(format!("{}{offset_bytes:010}", chunk_prefix(content)).into(), chunk)
}

/// Deletes all keys below a prefix that ends in a slash.
fn delete_below(prefix: String) -> DeleteRequest {
    DeleteRequest { range_end: end_of(&prefix).into(), key: prefix.into(), ..DeleteRequest::default() }
}

impl Command {
    /// Whether the command carries file content, in any branch of a transaction.
    #[must_use]
    pub fn carries_file_content(&self) -> bool {
        fn in_txn(txn: &TxnRequest) -> bool {
            txn.success.iter().chain(&txn.failure).any(|op| match op {
                Op::Put(put) => is_file_chunk(&put.key),
                Op::Txn(inner) => in_txn(inner),
                Op::Range(_) | Op::Delete(_) => false,
            })
        }
        match self {
            Self::Put(put) => is_file_chunk(&put.key),
            Self::Txn(txn) => in_txn(txn),
            Self::As(asked) => asked.command.carries_file_content(),
            _ => false,
        }
    }
}

impl Machine {
    /// Moves the file content that the last command wrote from memory to `store`. `events` are the events of that
    /// command.
    pub fn offload_content(&mut self, events: &[Event], store: &dyn ContentStore) {
        for event in events.iter().filter(|event| event.kind == EventKind::Put && is_file_chunk(&event.kv.key)) {
            self.store.offload(&event.kv.key, store);
        }
    }

    /// Whether the last command erased file content from the key history. `events` are the events of that command.
    #[must_use]
    pub fn erased_content(&self, events: &[Event]) -> bool {
        self.level >= Level::THIRD && events.iter().any(|event| event.prev_kv.is_some() && is_file_chunk(&event.kv.key))
    }

    /// Whether any command since the last compaction may have erased file content.
    #[must_use]
    pub fn may_have_erased_content(&self) -> bool {
        self.level >= Level::THIRD && self.store.has_chunks()
    }

    fn below(&self, prefix: &str) -> Vec<Pair<'_>> {
        let end = end_of(prefix);
        self.store.newest(Span { start: prefix.as_bytes(), end: end.as_bytes() }).collect()
    }

    fn json_at<T: DeserializeOwned>(&self, key: &[u8]) -> Option<T> {
        serde_json::from_slice(self.store.get(key)?.value).ok()
    }

    /// Looks up a file by name.
    #[must_use]
    pub fn file(&self, name: &FileName) -> Option<StoredFile> {
        self.json_at(&name.key())
    }

    /// All files, by name.
    #[must_use]
    pub fn files(&self) -> Vec<(FileName, StoredFile)> {
        let named = |pair: &Pair<'_>| {
            let name = std::str::from_utf8(pair.key).ok()?.strip_prefix(NAMES)?.parse().ok()?;
            Some((name, serde_json::from_slice(pair.value).ok()?))
        };
        self.below(NAMES).iter().filter_map(named).collect()
    }

    /// A file's rendition (transcoded copy) for a mount. After the file is replaced, this may return the old file's
    /// rendition until the new file has been transcoded.
    #[must_use]
    pub fn rendition(&self, name: &FileName, mount: &MountName) -> Option<Rendition> {
        self.json_at(&name.rendition_key(mount))
    }

    /// Like [`Self::rendition`], but for a file that is used as the mount's intro. An intro is limited in length and
    /// fades out.
    #[must_use]
    pub fn intro_rendition(&self, name: &FileName, mount: &MountName) -> Option<Rendition> {
        self.json_at(&name.intro_rendition_key(mount))
    }

    /// Whether the file's current content has been transcoded for every way that the mount uses it (as a fallback, as
    /// an intro, or both).
    #[must_use]
    pub fn is_transcoded(&self, name: &FileName, mount: &MountName) -> bool {
        let file = self.file(name);
        self.rendition_keys(name, mount)
            .all(|key| self.json_at::<Rendition>(&key).is_some_and(|it| Some(it.of) == file))
    }

    /// The keys of a file's transcoded copies that a mount needs: one if the file is its fallback, and one if the file
    /// is its intro.
    fn rendition_keys(&self, name: &FileName, mount: &MountName) -> impl Iterator<Item = Bytes> + use<> {
        let settings = self.catalog.mounts.get(mount);
        let fallback = settings.filter(|it| it.files().any(|file| file == name)).map(|_| name.rendition_key(mount));
        let intro = settings.filter(|it| it.intro.as_ref() == Some(name)).map(|_| name.intro_rendition_key(mount));
        fallback.into_iter().chain(intro)
    }

    /// A file's chunks, not loaded yet; `None` if any are missing.
    #[must_use]
    pub fn file_chunks(&self, file: StoredFile) -> Option<Vec<Value>> {
        let chunks: Vec<_> =
            self.below(&chunk_prefix(file.content)).iter().map(|pair| pair.whole_value.clone()).collect();
        (chunks.iter().map(Value::len).sum::<usize>() == file.bytes).then_some(chunks)
    }

    /// Checks that `more_bytes` of files fit within [`FILES_BYTES_MAX`].
    ///
    /// # Errors
    /// They do not fit.
    pub fn check_room_for_files(&self, more_bytes: usize) -> Result<(), NoRoomForFiles> {
        let used_bytes: usize = self.below(CHUNKS).iter().map(|pair| pair.whole_value.len()).sum();
        if used_bytes.saturating_add(more_bytes) <= FILES_BYTES_MAX { Ok(()) } else { Err(NoRoomForFiles) }
    }

    /// The mounts that use this file as a fallback or as their intro.
    #[must_use]
    pub fn file_users(&self, name: &FileName) -> Vec<MountName> {
        let users = self.catalog.mounts.iter().filter(|(_, mount)| mount.all_files().any(|file| file == name));
        users.map(|(name, _)| name.clone()).collect()
    }

    /// For each file, the mounts that use it as a fallback or as their intro.
    #[must_use]
    pub fn users_by_file(&self) -> BTreeMap<&FileName, Vec<&MountName>> {
        let mut users: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (path, mount) in &self.catalog.mounts {
            for name in BTreeSet::from_iter(mount.all_files()) {
                users.entry(name).or_default().push(path);
            }
        }
        users
    }

    /// Returns delete requests for unused renditions and orphaned chunks, each with the number of keys that it covers.
    /// The chunks of an upload in progress also look orphaned. The caller can recognize such an upload because its key
    /// count grows between calls.
    #[must_use]
    pub fn unused_files(&self) -> Vec<(DeleteRequest, usize)> {
        let (renditions, contents) = self.used_files();
        let unwanted = self.below(RENDITIONS).into_iter().filter(|pair| !renditions.contains(pair.key));
        let mut unused: Vec<_> = unwanted.map(|pair| (delete_key(pair.key), 1)).collect();
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for prefix in self.below(CHUNKS).iter().filter_map(|pair| upload_of(pair.key)) {
            *counts.entry(prefix).or_default() += 1;
        }
        counts.retain(|prefix, _| !contents.contains(prefix));
        unused.extend(counts.into_iter().map(|(prefix, count)| (delete_below(prefix), count)));
        unused
    }

    /// Returns delete requests for a file that was just deleted or replaced: its chunks, and its renditions that no
    /// mount uses. Unlike [`Machine::unused_files`], this never includes an upload in progress.
    #[must_use]
    pub fn leftovers_of(&self, name: &FileName, old: StoredFile) -> Vec<DeleteRequest> {
        let (renditions, contents) = self.used_files();
        let mut unwanted = self.below(&format!("{RENDITIONS}{name}/"));
        unwanted.retain(|pair| !renditions.contains(pair.key));
        let made = unwanted.iter().filter_map(|pair| serde_json::from_slice::<Rendition>(pair.value).ok());
        let prefixes = made.map(|made| made.file).chain([old]).map(|file| chunk_prefix(file.content));
        let chunks = prefixes.filter(|prefix| !contents.contains(prefix)).map(delete_below);
        unwanted.iter().map(|pair| delete_key(pair.key)).chain(chunks).collect()
    }

    /// Returns the keys of the renditions in use, and the key prefixes of the chunks that belong to those renditions or
    /// to any uploaded file.
    fn used_files(&self) -> (BTreeSet<Bytes>, BTreeSet<String>) {
        let (users, mut renditions, mut contents) = (self.users_by_file(), BTreeSet::new(), BTreeSet::new());
        for (name, file) in self.files() {
            contents.insert(chunk_prefix(file.content));
            for key in users.get(&name).into_iter().flatten().flat_map(|mount| self.rendition_keys(&name, mount)) {
                contents.extend(self.json_at::<Rendition>(&key).map(|made| chunk_prefix(made.file.content)));
                renditions.insert(key);
            }
        }
        (renditions, contents)
    }
}

fn delete_key(key: &Bytes) -> DeleteRequest {
    DeleteRequest { key: key.clone(), ..DeleteRequest::default() }
}

/// The prefix that a chunk shares with the other chunks of its upload.
fn upload_of(key: &[u8]) -> Option<String> {
    let (id, _) = std::str::from_utf8(key).ok()?.strip_prefix(CHUNKS)?.split_once('/')?;
    Some(format!("{CHUNKS}{id}/"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Fallback, Mount};

    #[test]
    fn files_are_complete_or_absent_and_orphans_are_swept() {
        let mut machine = Machine::default();
        let apply = |machine: &mut Machine, command| drop(machine.apply(1, &command).result.unwrap());
        let sweep = |machine: &mut Machine| {
            machine.unused_files().into_iter().for_each(|(delete, _)| apply(machine, Command::Delete(delete)));
        };
        let (name, live): (FileName, _) = ("a b.mp3".parse().unwrap(), MountName::parse("/live").unwrap());
        let [file, made, interrupted] = [1, 2, 3].map(|content| StoredFile { content, bytes: 4 });
        for StoredFile { content, .. } in [file, made, interrupted] {
            apply(&mut machine, put_file_chunk(content, 0, "ab".into()));
            assert_eq!(machine.file_chunks(StoredFile { content, bytes: 4 }), None);
            apply(&mut machine, put_file_chunk(content, 2, "cd".into()));
        }
        let mount = Mount { fallback: vec![Fallback::File(name.clone())], ..Mount::default() };
        let rendition = Rendition { of: file, file: made, content_type: "audio/mpeg".into(), title: None };
        for command in [name.put(file), put(live.key(), mount.to_json()), name.put_rendition(&live, &rendition)] {
            apply(&mut machine, command);
        }
        sweep(&mut machine);
        assert_eq!([file, made, interrupted].map(|file| machine.file_chunks(file).is_some()), [true, true, false]);
        assert_eq!(machine.rendition(&name, &live), Some(rendition));
        assert!(machine.check_room_for_files(FILES_BYTES_MAX - 7).is_err());

        apply(&mut machine, put(live.key(), Mount { intro: Some(name.clone()), ..Mount::default() }.to_json()));
        assert!(!machine.is_transcoded(&name, &live));
        let intro = machine.rendition(&name, &live).unwrap();
        apply(&mut machine, name.put_intro_rendition(&live, &intro));
        sweep(&mut machine);
        assert!(machine.is_transcoded(&name, &live) && machine.file_chunks(made).is_some());
        assert_eq!((machine.rendition(&name, &live), machine.file_users(&name)), (None, vec![live.clone()]));

        apply(&mut machine, put(live.key(), Mount::default().to_json()));
        sweep(&mut machine);
        assert_eq!((machine.rendition(&name, &live), machine.file_chunks(made)), (None, None));
        assert_eq!(machine.file_chunks(file).unwrap(), ["ab", "cd"].map(|chunk| Value::Resident(chunk.into())));
        assert_eq!(machine.files(), [(name, file)]);
    }
}
