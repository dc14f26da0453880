//! The paths below `/api/shows/`. Podcast apps store them, so they must never change.

use autoradio_icy::paths::url_path;
use autoradio_machine::{
    MountName, UniqueId,
    library::{PublicEpisode, TrackId},
    show::Show,
};

const PREFIX: &str = "/api/shows";
const FEED: &str = "feed.xml";
const COVER: &str = "cover";

/// A parsed path: `/api/shows/MOUNT/SHOW/FILE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// The show's mount.
    pub mount: MountName,
    /// The show's id.
    pub show: UniqueId,
    /// The requested file.
    pub file: File,
}

/// A public file of a show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum File {
    /// The podcast feed.
    Feed,
    /// The uploaded cover.
    Cover,
    /// The chapters of the episode with this id.
    Chapters(String),
    /// The own cover of the episode with this id.
    EpisodeCover(String),
    /// One version of an episode's audio.
    Audio {
        /// The episode's id.
        episode: String,
        /// The id of the audio. A trim or a replacement changes it.
        version: TrackId,
    },
}

impl Address {
    /// Parses a percent-decoded path. Does not check that anything exists.
    #[must_use]
    pub fn parse(path: &str) -> Option<Self> {
        let (folder, name) = path.strip_prefix(PREFIX)?.rsplit_once('/')?;
        let (mount, show) = folder.rsplit_once('/')?;
        let file = match name.split_once('.')? {
            _ if name == FEED => File::Feed,
            (stem, "jpg" | "png" | "webp") if stem.split('-').next() == Some(COVER) => File::Cover,
            (stem, "jpg" | "png") => File::EpisodeCover(stem.rsplit_once('-')?.0.to_owned()),
            (episode, "json") => File::Chapters(episode.to_owned()),
            (stem, "mp3" | "m4a") => {
                let (episode, version) = stem.rsplit_once('-')?;
                File::Audio { episode: episode.to_owned(), version: version.parse().ok()? }
            }
            _ => return None,
        };
        Some(Self { mount: MountName::parse(mount).ok()?, show: show.parse().ok()?, file })
    }
}

fn path(mount: &MountName, show: &Show, file: &str) -> String {
    format!("{PREFIX}{}/{}/{file}", url_path(mount), show.id)
}

/// The path of the show's feed; `None` if its podcast is off.
#[must_use]
pub fn feed_path(mount: &MountName, show: &Show) -> Option<String> {
    show.publishing.podcast.then(|| path(mount, show, FEED))
}

/// The path of the show's own cover; `None` unless that is an uploaded file.
#[must_use]
pub fn cover_path(mount: &MountName, show: &Show) -> Option<String> {
    show.cover_file().map(|file| versioned_cover_path(mount, show, "", &file.to_string().to_ascii_lowercase()))
}

/// Podcast directories fetch a cover again only if its URL changes, so the feed adds a `suffix` to the name. `kind` is a
/// media type or a file name.
pub(crate) fn versioned_cover_path(mount: &MountName, show: &Show, suffix: &str, kind: &str) -> String {
    let extension = ["png", "webp"].into_iter().find(|extension| kind.ends_with(extension)).unwrap_or("jpg");
    path(mount, show, &format!("{COVER}{suffix}.{extension}"))
}

/// The path of an episode's current audio.
#[must_use]
pub fn audio_path(mount: &MountName, show: &Show, PublicEpisode { id, episode, .. }: &PublicEpisode) -> String {
    path(mount, show, &format!("{id}-{}.{}", episode.clip().id, episode.format.extension()))
}

/// The path of an episode's own cover. It changes with the picture.
#[must_use]
pub fn episode_cover_path(mount: &MountName, show: &Show, public: &PublicEpisode) -> Option<String> {
    let cover = public.episode.cover.as_ref()?;
    let extension = if cover.track.path().ends_with(".png") { "png" } else { "jpg" };
    Some(path(mount, show, &format!("{}-{}.{extension}", public.id, cover.id)))
}

/// The path of an episode's chapters.
#[must_use]
pub fn chapters_path(mount: &MountName, show: &Show, episode: &PublicEpisode) -> String {
    path(mount, show, &format!("{}.json", episode.id))
}
