//! The episodes of shows, and the files that were uploaded for broadcasts.
//!
//! Their audio is stored like a track's. It is not among [`Library::tracks`], so no listing or playlist includes it.

use std::{
    fmt,
    ops::{Range, RangeInclusive},
    str::FromStr,
    sync::Arc,
};

use autoradio_text::{InvalidValue, invalid};
use jiff::civil::DateTime;
use serde::{Deserialize, Serialize};

use super::{AudioId, Library, Track, TrackId};
use crate::{
    Catalog, MountName, SharedMap, UniqueId,
    mount::is_default,
    show::{DateChange, Show},
};

mod uploaded;

/// The form of a regular start in keys and URLs.
const START_FORMAT: &str = "%Y%m%d-%H%M";
/// The same for an uploaded episode. Broadcasts start on the minute, so its seconds keep it apart from all of them.
const UPLOADED_FORMAT: &str = "%Y%m%d-%H%M%S";

fn episode_id(start: DateTime) -> String {
    start.strftime(if start.second() == 0 { START_FORMAT } else { UPLOADED_FORMAT }).to_string()
}

/// Identifies a broadcast. A mount or a show that takes the name of a deleted one has other keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BroadcastKey {
    /// The show's id.
    pub show: UniqueId,
    /// The regular start in local time. An uploaded episode has a time near its first publication time.
    pub regular_start: DateTime,
    /// The mount's id.
    pub mount: UniqueId,
}

impl BroadcastKey {
    /// The episode's id within its show, such as `20270105-2000`. It never changes, and is safe in a URL.
    #[must_use]
    pub fn episode_id(&self) -> String {
        episode_id(self.regular_start)
    }

    /// The range that holds all keys of a show and a mount. It also holds keys of the same show under other mounts.
    #[must_use]
    pub fn all_of(show: UniqueId, mount: UniqueId) -> RangeInclusive<Self> {
        let key = |regular_start| Self { show, regular_start, mount };
        key(DateTime::MIN)..=key(DateTime::MAX)
    }

    /// The regular start that an episode's id stands for.
    #[must_use]
    pub fn start_of(id: &str) -> Option<DateTime> {
        let start = [START_FORMAT, UPLOADED_FORMAT].iter().find_map(|format| DateTime::strptime(format, id).ok())?;
        (episode_id(start) == id).then_some(start)
    }
}

impl fmt::Display for BroadcastKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.mount, self.show, self.episode_id())
    }
}

impl FromStr for BroadcastKey {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let parse = || {
            let (mount, rest) = text.split_once('/')?;
            let (show, start) = rest.split_once('/')?;
            Some(Self { show: show.parse().ok()?, regular_start: Self::start_of(start)?, mount: mount.parse().ok()? })
        };
        parse().ok_or_else(|| invalid!("{text:?} names no broadcast"))
    }
}

/// A track that belongs to one episode or upload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clip {
    /// No other clip or track has this id.
    pub id: TrackId,
    /// Its path is a file name.
    pub track: Track,
}

impl Clip {
    /// The id of the stored audio. The same id always stands for the same bytes.
    #[must_use]
    pub fn audio(&self) -> AudioId {
        self.track.audio(self.id)
    }

    /// The length, including any silence at the ends.
    #[must_use]
    pub fn length_ms(&self) -> u64 {
        self.track.levels.length_us / 1_000
    }
}

/// The file formats that podcast apps play.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EpisodeFormat {
    /// MP3.
    #[default]
    Mp3,
    /// AAC in an MP4 file whose index comes first.
    M4a,
}

impl EpisodeFormat {
    /// The media type.
    #[must_use]
    pub fn content_type(self) -> &'static str {
        match self {
            Self::Mp3 => "audio/mpeg",
            Self::M4a => "audio/x-m4a",
        }
    }

    /// The file name's extension, without the dot.
    #[must_use]
    pub fn extension(self) -> &'static str {
        match self {
            Self::Mp3 => "mp3",
            Self::M4a => "m4a",
        }
    }
}

/// A song in an episode. It lasts until the next chapter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chapter {
    /// The position in the audio.
    pub start_ms: u64,
    /// The title, as in the play log.
    pub title: String,
}

/// The part of an episode that remains after trimming.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trim {
    /// The positions in the untrimmed audio.
    pub range_ms: Range<u64>,
    /// The audio of that range.
    pub clip: Clip,
}

/// The origin of an episode's audio.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EpisodeSource {
    /// The recording of the broadcast.
    #[default]
    Broadcast,
    /// The recording of what played instead, because no DJ came.
    Fallback,
    /// An uploaded file.
    Replacement,
    /// The file with which an episode without a broadcast was added.
    Upload,
}

/// The audio and the description of one broadcast, or of a file that was uploaded instead.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Episode {
    /// The time of the broadcast, in milliseconds since 1970. Both ends are an uploaded episode's publication time.
    pub aired_ms: Range<u64>,
    /// When the episode was built, or last restored. A repeat that began earlier does not switch to it.
    pub available_ms: u64,
    /// Empty selects the default: see [`Episode::title_in`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub title: String,
    /// It may have several lines.
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: String,
    /// A withdrawn episode is neither public nor repeated.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_withdrawn: bool,
    /// Whether an operator withdrew it. A DJ cannot undo that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_withdrawn_by_operator: bool,
    /// The origin of `untrimmed`.
    pub source: EpisodeSource,
    /// The format of all its clips.
    pub format: EpisodeFormat,
    /// The whole audio. It is kept so that a trim can be undone.
    pub untrimmed: Clip,
    /// The chapters of `untrimmed`, in order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub untrimmed_chapters: Vec<Chapter>,
    /// Set if the episode has been trimmed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub trim: Option<Trim>,
    /// Set if the episode has no broadcast. It identifies the upload, so that repeating that adds nothing.
    #[serde(default, skip_serializing_if = "is_default")]
    pub upload_id: Option<UniqueId>,
    /// The guid that it had at an earlier host. Empty selects the default: see [`Episode::guid_in`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub guid: String,
    /// The number of its season.
    #[serde(default, skip_serializing_if = "is_default")]
    pub season: Option<u32>,
    /// Its number.
    #[serde(default, skip_serializing_if = "is_default")]
    pub number: Option<u32>,
    /// A JPEG or PNG file, which is stored like audio. Its name has the extension `jpg` or `png`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cover: Option<Clip>,
}

impl Episode {
    /// The longest title of an episode or a chapter.
    pub const TITLE_BYTES_MAX: usize = 250;
    /// The most chapters. Every node keeps them in memory.
    pub const CHAPTERS_MAX: usize = 250;

    /// The audio that listeners get.
    #[must_use]
    pub fn clip(&self) -> &Clip {
        self.trim.as_ref().map_or(&self.untrimmed, |trim| &trim.clip)
    }

    /// All the stored files: the audio and the cover.
    pub fn clips(&self) -> impl Iterator<Item = &Clip> {
        [&self.untrimmed].into_iter().chain(self.trim.as_ref().map(|trim| &trim.clip)).chain(&self.cover)
    }

    /// The chapters of [`Self::clip`].
    #[must_use]
    pub fn chapters(&self) -> Vec<Chapter> {
        let Range { start, end } = self.trim.as_ref().map_or(0..u64::MAX, |trim| trim.range_ms.clone());
        let first = self.untrimmed_chapters.iter().rposition(|it| it.start_ms <= start).unwrap_or(0);
        let kept = self.untrimmed_chapters[first..].iter().take_while(|it| it.start_ms < end);
        kept.map(|it| Chapter { start_ms: it.start_ms.saturating_sub(start), title: it.title.clone() }).collect()
    }

    /// The title in force. The default is the show's name and the date.
    #[must_use]
    pub fn title_in(&self, show: &Show, key: &BroadcastKey) -> String {
        if !self.title.is_empty() {
            return self.title.clone();
        }
        let date = key.regular_start.date();
        if let Some(DateChange::Moved { date: moved, .. }) = show.times.changes.get(&key.regular_start)
            && *moved != date
        {
            return format!("{}, {moved}", show.name);
        }
        let is_one_of_several = show.times.slots.iter().filter(|slot| slot.starts_on(date)).count() > 1;
        let format = if is_one_of_several { "%Y-%m-%d %H:%M" } else { "%Y-%m-%d" };
        format!("{}, {}", show.name, key.regular_start.strftime(format))
    }

    /// Whether a person has uploaded or trimmed its audio. Such an episode is stored until somebody deletes it.
    #[must_use]
    pub fn is_handmade(&self) -> bool {
        self.is_uploaded() || self.source == EpisodeSource::Replacement || self.trim.is_some()
    }

    /// The end of the time in which the episode may be public. An uploaded episode has no end.
    #[must_use]
    pub fn expires_ms(&self, show: &Show) -> u64 {
        if self.is_uploaded() { u64::MAX } else { self.aired_ms.end.saturating_add(show.publishing.expire_ms()) }
    }

    /// Whether the show publishes the episode now. The mount's access rules apply in addition.
    #[must_use]
    pub fn is_public(&self, show: &Show, now_ms: u64) -> bool {
        show.publishing.is_on() && !self.is_withdrawn && !self.is_scheduled(now_ms) && now_ms < self.expires_ms(show)
    }

    /// Checks all limits.
    pub fn check(&self) -> Result<(), InvalidValue> {
        let mut titles = self.untrimmed_chapters.iter().map(|it| &it.title).chain([&self.title]);
        if titles.any(|title| title.len() > Self::TITLE_BYTES_MAX || title.contains(char::is_control)) {
            let max = Self::TITLE_BYTES_MAX;
            return Err(invalid!("the title must be at most {max} bytes without control characters"));
        }
        let max = Show::DESCRIPTION_BYTES_MAX;
        if self.description.len() > max || self.description.contains(|c: char| c.is_control() && c != '\n') {
            return Err(invalid!("the description must be at most {max} bytes without control characters"));
        }
        if self.untrimmed_chapters.len() > Self::CHAPTERS_MAX {
            return Err(invalid!("an episode can have at most {} chapters", Self::CHAPTERS_MAX));
        }
        self.check_details()?;
        self.clips().try_for_each(|clip| clip.track.check())
    }
}

/// An episode that the public may get now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicEpisode {
    /// As in [`BroadcastKey::episode_id`].
    pub id: String,
    /// The title in force.
    pub title: String,
    /// The description, the time, the format, the audio and the chapters.
    pub episode: Arc<Episode>,
}

impl Library {
    /// The audio of all episodes and uploads.
    pub fn clips(&self) -> impl Iterator<Item = &Clip> {
        self.episodes.values().flat_map(|it| it.clips()).chain(self.uploads.values().map(Arc::as_ref))
    }
}

impl Catalog {
    /// Whether the entries with this key belong to the mount.
    #[must_use]
    pub fn owns_broadcast(&self, mount: &MountName, key: &BroadcastKey) -> bool {
        self.identity(mount).map_or(key.mount.is_none(), |identity| identity.own.owns(key.mount))
    }

    fn entries<'a, T: Clone>(
        &'a self,
        map: &'a SharedMap<BroadcastKey, T>,
        mount: &MountName,
        show: UniqueId,
        (first, last): (DateTime, DateTime),
    ) -> Vec<(BroadcastKey, &'a T)> {
        let key = |regular_start, mount| BroadcastKey { show, regular_start, mount: UniqueId(mount) };
        let all = map.range(key(first, 0)..=key(last, u64::MAX));
        all.filter(|(key, _)| self.owns_broadcast(mount, key)).map(|(key, value)| (*key, value)).collect()
    }

    /// All episodes of a show, newest first.
    #[must_use]
    pub fn episodes(&self, mount: &MountName, show: UniqueId) -> Vec<(BroadcastKey, &Arc<Episode>)> {
        let mut found = self.entries(&self.library.episodes, mount, show, (DateTime::MIN, DateTime::MAX));
        found.sort_by_key(|(key, episode)| std::cmp::Reverse((episode.aired_ms.start, *key)));
        found
    }

    /// The episode of a broadcast.
    #[must_use]
    pub fn episode(&self, mount: &MountName, show: UniqueId, start: DateTime) -> Option<(BroadcastKey, &Arc<Episode>)> {
        self.entries(&self.library.episodes, mount, show, (start, start)).pop()
    }

    /// The files that were uploaded for a show's broadcasts, by their regular start.
    #[must_use]
    pub fn uploads(&self, mount: &MountName, show: UniqueId) -> Vec<(BroadcastKey, &Arc<Clip>)> {
        self.entries(&self.library.uploads, mount, show, (DateTime::MIN, DateTime::MAX))
    }

    /// The file that was uploaded for the broadcast with this regular start.
    #[must_use]
    pub fn upload(&self, mount: &MountName, show: UniqueId, start: DateTime) -> Option<(BroadcastKey, &Arc<Clip>)> {
        self.entries(&self.library.uploads, mount, show, (start, start)).pop()
    }

    /// The episode of the show `original` that a repeat plays: the latest that was available at the repeat's start.
    /// If there was none, it is the first that became available. An episode never plays before its publication.
    #[must_use]
    pub fn repeated(
        &self,
        mount: &MountName,
        original: UniqueId,
        start_ms: u64,
    ) -> Option<(BroadcastKey, &Arc<Episode>)> {
        let all = self.episodes(mount, original).into_iter();
        let usable = all.filter(|(_, episode)| !episode.is_withdrawn && !episode.is_scheduled(start_ms));
        usable.min_by_key(|(_, episode)| episode.available_ms.max(start_ms))
    }

    /// The episodes that a show publishes now, newest first.
    #[must_use]
    pub fn public_episodes(&self, mount: &MountName, show: &Show, now_ms: u64) -> Vec<PublicEpisode> {
        self.episodes(mount, show.id).into_iter().filter_map(|found| public(show, found, now_ms)).collect()
    }

    /// The episode with this id, if the show publishes it now.
    #[must_use]
    pub fn public_episode(&self, mount: &MountName, show: &Show, id: &str, now_ms: u64) -> Option<PublicEpisode> {
        public(show, self.episode(mount, show.id, BroadcastKey::start_of(id)?)?, now_ms)
    }

    /// The episode with this guid, if the show publishes it now.
    #[must_use]
    pub fn public_episode_with_guid(
        &self,
        mount: &MountName,
        show: &Show,
        guid: &str,
        now_ms: u64,
    ) -> Option<PublicEpisode> {
        public(show, self.episode_with_guid(mount, show.id, guid)?, now_ms)
    }
}

fn public(show: &Show, (key, episode): (BroadcastKey, &Arc<Episode>), now_ms: u64) -> Option<PublicEpisode> {
    let describe =
        || PublicEpisode { id: key.episode_id(), title: episode.title_in(show, &key), episode: episode.clone() };
    episode.is_public(show, now_ms).then(describe)
}
