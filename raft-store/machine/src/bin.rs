//! The bin, which keeps deleted tracks, playlists, shows, episodes, DJs and mounts until they are restored or
//! expire.
//!
//! From [`crate::Level::NINTH`] on, `apply` moves everything that a client deletes below `autoradio/cluster/bin/`. No
//! other code looks there for a mount or a login, so an item in the bin gives no access.

mod command;
mod fill;
mod item;

use std::{fmt, str::FromStr, sync::Arc};

use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;

pub use self::{
    command::{BinWrite, RestoredMount},
    item::{DjItem, EpisodeItem, Item, MountItem, ShowItem},
};
use crate::{
    SharedMap, UniqueId,
    library::{AudioId, Track, TrackId},
    values,
};

const PREFIX: &str = crate::schema::BIN_PREFIX;
/// Beyond this number, the oldest entries expire early. The bin can hold a full library, and every node keeps it in
/// memory.
pub const ENTRIES_MAX: usize = 250_000;

/// Identifies an entry of the bin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BinId {
    /// Anything but a track.
    Other(UniqueId),
    /// A deleted track, or an earlier version of a track whose audio was replaced.
    Track(AudioId),
}

impl BinId {
    /// The lowest id of a track.
    pub const FIRST_TRACK: Self = Self::Track(AudioId { track: TrackId(0), added_ms: 0 });

    pub(crate) fn of(key: &[u8]) -> Option<Self> {
        std::str::from_utf8(key.strip_prefix(PREFIX.as_bytes())?).ok()?.parse().ok()
    }

    pub(crate) fn key(self) -> Bytes {
        format!("{PREFIX}{self}").into()
    }
}

impl fmt::Display for BinId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Other(id) => id.fmt(f),
            Self::Track(audio) => audio.fmt(f),
        }
    }
}

impl FromStr for BinId {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let id = text.parse().map(Self::Track).ok().or_else(|| text.parse().map(Self::Other).ok());
        id.filter(|id| id.to_string() == text).ok_or_else(|| invalid!("{text:?} is not the id of an item in the bin"))
    }
}

/// A deleted item.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct BinEntry {
    /// The time of the deletion, in milliseconds since 1970.
    pub deleted_ms: u64,
    /// Who deleted it, as the audit log names them.
    pub deleted_by: String,
    /// The item as it was.
    pub item: Item,
}

impl BinEntry {
    pub(crate) fn from_json(json: &[u8]) -> Result<Self, InvalidValue> {
        serde_json::from_slice(json).map_err(|error| invalid!("is not an entry of the bin: {error}"))
    }

    /// The stored form of a track or a playlist. Nothing rewrites the other items.
    pub(crate) fn to_json(&self) -> Option<Bytes> {
        let item = match &self.item {
            Item::Track { id, track } => json!({"track": {"id": id, "track": track}}),
            Item::Playlist { name, playlist } => json!({"playlist": {"name": name, "playlist": playlist}}),
            _ => return None,
        };
        Some(values::json(&json!({"deleted_ms": self.deleted_ms, "deleted_by": self.deleted_by, "item": item})))
    }
}

/// The entries of the bin. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bin {
    /// All entries.
    pub entries: SharedMap<BinId, Arc<BinEntry>>,
}

impl Bin {
    /// Applies a change of a key. `value` is `None` if the key was deleted.
    pub(crate) fn apply(&mut self, id: BinId, value: Option<&[u8]>) {
        match value.and_then(|value| BinEntry::from_json(value).ok()) {
            Some(entry) => self.entries.insert(id, Arc::new(entry)),
            None => self.entries.remove(&id),
        };
    }

    /// The playlists, shows, episodes, DJs and mounts. There are usually far fewer of them than of tracks.
    pub fn except_tracks(&self) -> impl Iterator<Item = (BinId, &Item)> {
        self.entries.range(..BinId::FIRST_TRACK).map(|(id, entry)| (*id, &entry.item))
    }

    /// The episodes that have expired, or were deleted one by one.
    pub fn episodes(&self) -> impl Iterator<Item = (BinId, &EpisodeItem)> {
        self.except_tracks().filter_map(|(id, item)| match item {
            Item::Episode(item) => Some((id, &**item)),
            _ => None,
        })
    }

    /// The entries of one track.
    pub fn versions(&self, track: TrackId) -> impl Iterator<Item = (BinId, &Track)> {
        let [first, last] = [0, u64::MAX].map(|added_ms| BinId::Track(AudioId { track, added_ms }));
        self.entries.range(first..=last).filter_map(|(id, entry)| match &entry.item {
            Item::Track { track, .. } => Some((*id, &**track)),
            _ => None,
        })
    }

    /// The first deleted track whose id is not below `first`.
    #[must_use]
    pub fn track_from(&self, first: TrackId) -> Option<TrackId> {
        match self.entries.range(BinId::Track(AudioId { track: first, added_ms: 0 })..).next()? {
            (BinId::Track(audio), _) => Some(audio.track),
            (BinId::Other(_), _) => None,
        }
    }
}
