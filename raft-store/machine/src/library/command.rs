//! The command that changes the library. A transaction cannot replace it, because an operator has no permission for
//! the library's keys.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    AudioId, BroadcastKey, Clip, DOWNLOADS_MAX, Download, EPISODES_MAX, Episode, LibraryKey, PLAYLISTS_MAX, PREFIX,
    Playlist, PlaylistName, QueueEdits, TRACKS_MAX, Track, TrackId, UPLOADS_MAX,
};
use crate::{
    Access, CallerIdentity, Level, MOUNTS_PREFIX, Machine, MountName, Refusal, Response, Revision, UniqueId,
    listening::check_room, quota::VERSION_BYTES, schema,
};

/// Among the names of a write's entries, this starts those of the bin.
const BIN: &str = "bin/";

/// Writes and deletes entries of the library atomically. Needs [`crate::Level::EIGHTH`].
///
/// The response is [`Response::Txn`]. Its `succeeded` is false, and nothing is written, if an entry was written after
/// `read_revision`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LibraryWrite {
    /// The mount that all entries belong to; `None` if any is shared, or if they belong to several.
    mount: Option<MountName>,
    /// The revision of the catalog on which the change is based.
    read_revision: Revision,
    /// The new values, by their key without the library's prefix. `None` deletes the entry.
    entries: BTreeMap<String, Option<Bytes>>,
}

impl LibraryWrite {
    /// The most entries in one command. The caller must also keep the command within the size of a log entry.
    pub const ENTRIES_MAX: usize = 2_000;

    /// Starts a write that needs the permission to change `mount`, or all mounts.
    #[must_use]
    pub fn new(mount: Option<MountName>, read_revision: Revision) -> Self {
        Self { mount, read_revision, entries: BTreeMap::new() }
    }

    fn with(mut self, key: &LibraryKey, value: Option<&impl Serialize>) -> Self {
        // `into_boxed_slice` drops the spare capacity, which would stay in memory for every track.
        let json = |value| serde_json::to_vec(value).expect("plain data always serializes").into_boxed_slice().into();
        self.entries.insert(key.name(), value.map(json));
        self
    }

    /// Also writes a track, and keeps its audio. The command therefore fails if the track was deleted meanwhile. Audio that
    /// the track had before goes to the bin, unless it is discarded.
    #[must_use]
    pub fn track(self, id: TrackId, track: &Track) -> Self {
        let write = self.with(&LibraryKey::Track(id), Some(track)).discard(track.audio(id), None);
        track.cover_audio(id).into_iter().fold(write, |write, cover| write.discard(cover, None))
    }

    /// Also deletes a track, and keeps its audio for the bin.
    #[must_use]
    pub fn move_track_to_bin(self, id: TrackId) -> Self {
        self.with(&LibraryKey::Track(id), None::<&Track>)
    }

    pub(crate) fn with_bin_entry(mut self, id: &str, json: Bytes) -> Self {
        self.entries.extend([(format!("{BIN}{id}"), Some(json))]);
        self
    }

    /// Also writes or deletes a playlist.
    #[must_use]
    pub fn playlist(self, name: &PlaylistName, playlist: Option<&Playlist>) -> Self {
        self.with(&LibraryKey::Playlist(name.clone()), playlist)
    }

    /// Also writes or deletes the edits of a queue.
    #[must_use]
    pub fn queue(self, mount: &MountName, edits: Option<&QueueEdits>) -> Self {
        self.with(&LibraryKey::Queue(mount.clone()), edits)
    }

    /// Also writes or deletes the source of a fetched track.
    #[must_use]
    pub fn download(self, id: UniqueId, download: Option<&Download>) -> Self {
        self.with(&LibraryKey::Download(id), download)
    }

    /// Also replaces the episode `old` with `new`. The audio that only `old` has may be deleted from `from_ms` on.
    #[must_use]
    pub fn episode(self, key: BroadcastKey, old: Option<&Episode>, new: Option<&Episode>, from_ms: u64) -> Self {
        let (old_clips, new_clips) =
            (old.into_iter().flat_map(Episode::clips), new.into_iter().flat_map(Episode::clips));
        self.with(&LibraryKey::Episode(key), new).replace_clips(old_clips, new_clips, from_ms)
    }

    /// Also deletes an episode, and keeps its audio for the bin.
    #[must_use]
    pub fn move_episode_to_bin(self, key: BroadcastKey) -> Self {
        self.with(&LibraryKey::Episode(key), None::<&Episode>)
    }

    /// Like [`Self::episode`], for the file that was uploaded for a broadcast.
    #[must_use]
    pub fn upload(self, key: BroadcastKey, old: Option<&Clip>, new: Option<&Clip>, from_ms: u64) -> Self {
        self.with(&LibraryKey::Upload(key), new).replace_clips(old.into_iter(), new.into_iter(), from_ms)
    }

    fn replace_clips<'a>(
        self,
        old: impl Iterator<Item = &'a Clip>,
        new: impl Iterator<Item = &'a Clip>,
        from_ms: u64,
    ) -> Self {
        let write = old.fold(self, |write, clip| write.discard(clip.audio(), Some(from_ms)));
        new.fold(write, |write, clip| write.discard(clip.audio(), None))
    }

    /// Also sets the time from which audio may be deleted, or withdraws that permission.
    #[must_use]
    pub fn discard(self, audio: AudioId, from_ms: Option<u64>) -> Self {
        self.with(&LibraryKey::Discarded(audio), from_ms.as_ref())
    }

    pub(super) fn writes(&self) -> impl Iterator<Item = (Bytes, Option<&Bytes>)> {
        let key = |name: &str| match name.strip_prefix(BIN) {
            Some(id) => Bytes::from([schema::BIN_PREFIX, id].concat()),
            None => Bytes::from([PREFIX, name].concat()),
        };
        self.entries.iter().map(move |(name, value)| (key(name), value.as_ref()))
    }

    /// Whether the command has room for another track or playlist, within the size of a log entry.
    #[must_use]
    pub fn has_room(&self) -> bool {
        let bytes = self.entries.iter().map(|(name, value)| name.len() + value.as_ref().map_or(0, Bytes::len));
        self.entries.len() + 4 <= Self::ENTRIES_MAX && bytes.sum::<usize>() < 1 << 20
    }

    /// The most bytes that the command can add to the store.
    pub(crate) fn cost(&self) -> u64 {
        self.writes().filter_map(|(key, value)| Some(VERSION_BYTES + (key.len() + value?.len()) as u64)).sum()
    }

    pub(crate) fn read_revision(&self) -> Revision {
        self.read_revision
    }

    /// The mount whose operators may make this write; `None` if it needs the permission for all mounts.
    #[must_use]
    pub fn mount(&self) -> Option<&MountName> {
        self.mount.as_ref()
    }
}

impl Machine {
    /// Checks that the caller may change the music of a mount, or the shared music.
    ///
    /// # Errors
    /// [`crate::AuthRefusal`].
    pub fn permit_library(&self, who: &CallerIdentity, mount: Option<&MountName>) -> Result<(), Refusal> {
        // `0` is the byte after `/`, so this range covers all mounts.
        let (first, end) = (format!("{MOUNTS_PREFIX}/"), format!("{MOUNTS_PREFIX}0"));
        match mount {
            Some(mount) => self.permit(who, Access::Write(&mount.key(), b"")),
            None => self.permit(who, Access::Write(first.as_bytes(), end.as_bytes())),
        }
    }

    pub(crate) fn write_library(&mut self, write: &LibraryWrite) -> Result<Response, Refusal> {
        if write.entries.len() > LibraryWrite::ENTRIES_MAX {
            return Err(Refusal::TooManyOps);
        }
        let is_unchanged = |key: &[u8]| match self.store.get(key) {
            Some(stored) => stored.version.mod_revision <= write.read_revision,
            None => !key.starts_with(schema::BIN_PREFIX.as_bytes()),
        };
        let succeeded = write.writes().all(|(key, _)| is_unchanged(&key));
        for (key, value) in write.writes().filter(|_| succeeded) {
            match value {
                Some(value) => self.store.put(&key, value.clone(), 0),
                None => self.store.delete(&key),
            }
        }
        Ok(Response::Txn { succeeded, responses: Vec::new() })
    }

    /// Checks the entries and the limits, before the command is proposed.
    pub(crate) fn check_library_write(&self, write: &LibraryWrite) -> Result<(), Refusal> {
        let (mut tracks, mut playlists, mut episodes, mut uploads, mut downloads) = (0, 0, 0, 0, 0);
        for (key, value) in write.writes() {
            let Some(value) = value else { continue };
            if key.starts_with(schema::BIN_PREFIX.as_bytes()) {
                self.require_level(Level::ELEVENTH)?;
                schema::check_bin_entry(&key, value)?;
                continue;
            }
            let kind = LibraryKey::of(&key).ok_or_else(|| schema::invalid(&key, "is not a key of the library"))?;
            kind.check(value).map_err(|reason| schema::invalid(&key, reason))?;
            if self.store.get(&key).is_none() {
                tracks += usize::from(matches!(kind, LibraryKey::Track(_)));
                playlists += usize::from(matches!(kind, LibraryKey::Playlist(_)));
                episodes += usize::from(matches!(kind, LibraryKey::Episode(_)));
                downloads += usize::from(matches!(kind, LibraryKey::Download(_)));
                uploads += usize::from(matches!(kind, LibraryKey::Upload(_)));
            }
        }
        check_room("tracks", self.catalog.library.tracks.len(), tracks, TRACKS_MAX)?;
        check_room("episodes", self.catalog.library.episodes.len(), episodes, EPISODES_MAX)?;
        check_room("downloads", self.catalog.library.downloads.len(), downloads, DOWNLOADS_MAX)?;
        check_room("uploads", self.catalog.library.uploads.len(), uploads, UPLOADS_MAX)?;
        check_room("playlists", self.catalog.library.playlists.len(), playlists, PLAYLISTS_MAX)
    }
}
