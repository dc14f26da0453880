//! The index of the library: tracks, playlists, edits of the mounts' queues, and episodes. The audio is stored outside
//! Raft.
//!
//! A track or a playlist belongs to one mount, or is *shared*. Only an operator of all mounts may change what is shared.

mod command;
mod download;
mod episode;
mod folder_search;
mod folders;
mod insert;
mod levels;
mod members;
mod mount;
mod playlist;
mod playout_format;
mod queue;
mod selection;
mod tags;
mod track;

use std::sync::Arc;

use autoradio_text::InvalidValue;
use serde::de::DeserializeOwned;

pub use self::{
    command::LibraryWrite,
    download::{Download, DownloadState},
    episode::{BroadcastKey, Chapter, Clip, Episode, EpisodeFormat, EpisodeSource, PublicEpisode, Trim},
    folder_search::FolderSearches,
    insert::{InsertRule, TimeOfDay},
    levels::{Cues, Levels, Silence},
    members::{Members, NamedPlaylist},
    playlist::{Playlist, PlaylistName, WeightedPlaylist},
    playout_format::PlayoutFormat,
    queue::{ListenerRequest, Pin, QueueEdits, QueueRequest},
    selection::{Selection, Years},
    tags::{Tag, TrackTags},
    track::{AudioId, SeparateCover, Track, TrackId},
};
use crate::{MountName, SharedMap, UniqueId};

/// The prefix of all keys of the library.
pub(crate) const PREFIX: &str = "autoradio/cluster/library/";
/// Every node keeps the index in memory, which takes about 1.5 KB per track.
pub const TRACKS_MAX: usize = 200_000;
/// Each playlist can list thousands of tracks.
pub const PLAYLISTS_MAX: usize = 1_000;
/// An episode with 30 chapters takes about 5 KB on every node.
pub const EPISODES_MAX: usize = 50_000;
/// The most files that wait for their broadcasts.
pub const UPLOADS_MAX: usize = 10_000;
/// The most fetched tracks. One node checks them all.
pub const DOWNLOADS_MAX: usize = 200;

/// The library's index. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Library {
    /// The tracks.
    pub tracks: SharedMap<TrackId, Arc<Track>>,
    /// The playlists.
    pub playlists: SharedMap<PlaylistName, Arc<Playlist>>,
    /// The edits of each mount's queue.
    pub queues: SharedMap<MountName, Arc<QueueEdits>>,
    /// The sources of the fetched tracks.
    pub downloads: SharedMap<UniqueId, Arc<Download>>,
    /// The episodes. Read them through [`crate::Catalog::episodes`], which knows the mount that they belong to.
    pub episodes: SharedMap<BroadcastKey, Arc<Episode>>,
    /// The files that were uploaded for broadcasts. Read them through [`crate::Catalog::uploads`].
    pub uploads: SharedMap<BroadcastKey, Arc<Clip>>,
    /// The audio that belongs to no track, and when it may be deleted, in milliseconds since 1970. Audio that is not
    /// listed here is never deleted, so restoring an older configuration loses none.
    pub discarded: SharedMap<AudioId, u64>,
    /// A cache of the tracks in each playlist's folders. It is neither stored nor replicated.
    pub searches: FolderSearches,
}

/// A key of the library.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LibraryKey {
    Track(TrackId),
    Playlist(PlaylistName),
    Queue(MountName),
    Download(UniqueId),
    Episode(BroadcastKey),
    Upload(BroadcastKey),
    Discarded(AudioId),
}

impl LibraryKey {
    pub(crate) fn of(key: &[u8]) -> Option<Self> {
        let (kind, name) = std::str::from_utf8(key).ok()?.strip_prefix(PREFIX)?.split_once('/')?;
        match kind {
            "tracks" => name.parse().ok().map(Self::Track),
            "playlists" => name.parse().ok().map(Self::Playlist),
            "queues" => MountName::parse(&format!("/{name}")).ok().map(Self::Queue),
            "downloads" => name.parse().ok().map(Self::Download),
            "episodes" => name.parse().ok().map(Self::Episode),
            "uploads" => name.parse().ok().map(Self::Upload),
            "discarded" => name.parse().ok().map(Self::Discarded),
            _ => None,
        }
    }

    /// The key without [`PREFIX`].
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Track(id) => format!("tracks/{id}"),
            Self::Playlist(name) => format!("playlists/{name}"),
            Self::Queue(mount) => format!("queues{mount}"),
            Self::Download(id) => format!("downloads/{id}"),
            Self::Episode(key) => format!("episodes/{key}"),
            Self::Upload(key) => format!("uploads/{key}"),
            Self::Discarded(id) => format!("discarded/{id}"),
        }
    }

    pub(crate) fn check(&self, value: &[u8]) -> Result<(), InvalidValue> {
        match self {
            Self::Track(_) => parse::<Track>(value)?.check(),
            Self::Playlist(_) => parse::<Playlist>(value)?.check(),
            Self::Queue(_) => parse::<QueueEdits>(value)?.check(),
            Self::Download(_) => parse::<Download>(value)?.check(),
            Self::Episode(_) => parse::<Episode>(value)?.check(),
            Self::Upload(_) => parse::<Clip>(value)?.track.check(),
            Self::Discarded(_) => parse::<u64>(value).map(drop),
        }
    }
}

fn parse<T: DeserializeOwned>(value: &[u8]) -> Result<T, InvalidValue> {
    serde_json::from_slice(value).map_err(|error| format!("is not valid JSON for this key: {error}").into())
}

impl Library {
    /// Applies a change of a key. `value` is `None` if the key was deleted.
    pub(crate) fn apply(&mut self, key: LibraryKey, value: Option<&[u8]>) {
        fn set<K: Ord + Clone, V: Clone + DeserializeOwned>(map: &mut SharedMap<K, V>, key: K, value: Option<&[u8]>) {
            match value.and_then(|value| parse(value).ok()) {
                Some(value) => map.insert(key, value),
                None => map.remove(&key),
            };
        }
        match key {
            LibraryKey::Track(id) => set(&mut self.tracks, id, value),
            LibraryKey::Playlist(name) => set(&mut self.playlists, name, value),
            LibraryKey::Queue(mount) => set(&mut self.queues, mount, value),
            LibraryKey::Download(id) => set(&mut self.downloads, id, value),
            LibraryKey::Episode(key) => set(&mut self.episodes, key, value),
            LibraryKey::Upload(key) => set(&mut self.uploads, key, value),
            LibraryKey::Discarded(id) => set(&mut self.discarded, id, value),
        }
    }

    /// The playlist with this name, if the mount may play it.
    #[must_use]
    pub fn playlist_for(&self, name: &PlaylistName, mount: &MountName) -> Option<&Playlist> {
        self.playlists.get(name).map(Arc::as_ref).filter(|playlist| is_usable(playlist.mount.as_ref(), Some(mount)))
    }

    /// The track with this id, if it is shared or belongs to `mount`.
    #[must_use]
    pub fn track_for(&self, id: TrackId, mount: Option<&MountName>) -> Option<&Track> {
        self.tracks.get(&id).map(Arc::as_ref).filter(|track| track.is_usable_by(mount))
    }
}

/// Whether a mount, or a shared playlist, may use what belongs to `owner`. This is the only place that decides it.
fn is_usable(owner: Option<&MountName>, user: Option<&MountName>) -> bool {
    owner.is_none() || owner == user
}
