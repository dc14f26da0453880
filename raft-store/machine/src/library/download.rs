//! A track whose audio the cluster fetches from a URL.

use std::{fmt, ops::RangeInclusive};

use autoradio_text::{InvalidValue, invalid, redact};
use jiff::civil::DateTime;
use serde::{Deserialize, Serialize};

use super::{InsertRule, Library, LibraryKey, LibraryWrite, TimeOfDay, Track, TrackId};
use crate::{
    CallerIdentity, Machine, MountName, Refusal, UniqueId,
    mount::is_default,
    relay::{check_scheme, is_http_url},
};

/// The placeholders of a URL, each with its `strftime` format. Braces do not clash with percent-encoding.
const PLACEHOLDERS: [(&str, &str); 7] = [
    ("{yyyy}", "%Y"),
    ("{yy}", "%y"),
    ("{mm}", "%m"),
    ("{dd}", "%d"),
    ("{hh}", "%H"),
    ("{ddd}", "%a"),
    ("{weekday}", "%u"),
];

/// The source and the schedule of a fetched track. Its `Debug` output hides the URL's secrets.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Download {
    /// The mount that the track belongs to. `None` if it is shared.
    pub mount: Option<MountName>,
    /// The track's path in the library.
    pub path: String,
    /// The URL of an audio file or of a podcast feed. It may have a login, and placeholders for the date.
    pub url: String,
    /// The interval at which the URL is checked. `None` means the default, unless `at` has times.
    #[serde(skip_serializing_if = "is_default")]
    pub every_s: Option<u32>,
    /// The times of the day at which the URL is checked.
    #[serde(skip_serializing_if = "is_default")]
    pub at: Vec<TimeOfDay>,
    /// How long a file may play after it was published. `None` means the default.
    #[serde(skip_serializing_if = "is_default")]
    pub max_age_s: Option<u32>,
    /// Whether the URL may resolve to a private address.
    #[serde(skip_serializing_if = "is_default")]
    pub allow_private: bool,
    /// The result of the last check that changed anything.
    pub state: DownloadState,
}

/// What the nodes need to remember between two checks of a URL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DownloadState {
    /// The track, once there is one. If it is deleted, the next file gets its id, and thus its places in playlists.
    pub track: Option<TrackId>,
    /// The SHA-256 of the last file that has arrived, in hexadecimal.
    pub sha256: String,
    /// When that file was published, in milliseconds since 1970.
    pub published_ms: u64,
    /// When that file arrived.
    pub fetched_ms: u64,
    /// A hash of the URL, after redirects, to which `etag` and `last_modified` belong. That is the feed's URL if its
    /// episode has a date.
    pub url_hash: String,
    /// The `ETag` header of the last response.
    pub etag: String,
    /// The `Last-Modified` header of the last response.
    pub last_modified: String,
    /// A hash that identifies the feed's episode. Empty if the URL is no feed.
    pub episode_hash: String,
    /// The usual time between the feed's episodes, or 0 if that is unknown.
    #[serde(skip_serializing_if = "is_default")]
    pub episode_interval_s: u32,
    /// Why the last check failed. Empty if it succeeded.
    pub error: String,
}

impl Download {
    /// The valid values of `every_s`.
    pub const EVERY_S: RangeInclusive<u32> = 60..=7 * 86_400;
    /// The valid values of `max_age_s`.
    pub const MAX_AGE_S: RangeInclusive<u32> = 60..=365 * 86_400;
    /// The interval of a download that has neither an interval nor times of the day.
    pub const EVERY_DEFAULT_S: u32 = 15 * 60;
    /// The maximum age of a download that sets none. A feed with rare episodes gets this much more than their interval.
    pub const MAX_AGE_DEFAULT_S: u32 = 86_400;
    /// A feed whose episodes are usually closer together has news, which must not air on the next day.
    const RARE_EPISODES_S: u32 = 2 * 86_400;

    /// The interval in force. `None` if the URL is checked only at times of the day.
    #[must_use]
    pub fn interval_s(&self) -> Option<u32> {
        self.every_s.or(self.at.is_empty().then_some(Self::EVERY_DEFAULT_S))
    }

    /// The maximum age in force.
    #[must_use]
    pub fn max_age_s(&self) -> u32 {
        let interval_s = Some(self.state.episode_interval_s).filter(|seconds| *seconds >= Self::RARE_EPISODES_S);
        let default_s = Self::MAX_AGE_DEFAULT_S.saturating_add(interval_s.unwrap_or(0));
        self.max_age_s.unwrap_or(default_s.min(*Self::MAX_AGE_S.end()))
    }

    /// The URL with its placeholders filled in for a local time.
    #[must_use]
    pub fn url_at(&self, time: DateTime) -> String {
        let fill = |url: String, (name, format): &(&str, &str)| url.replace(name, &time.strftime(format).to_string());
        PLACEHOLDERS.iter().fold(self.url.clone(), fill)
    }

    /// When the track's file was published. For a file that a person has uploaded, that is the time of the upload.
    #[must_use]
    pub fn published_ms(&self, track: &Track) -> u64 {
        if self.has_fetched(track) { self.state.published_ms } else { track.added_ms }
    }

    /// Whether the track has the last file that has arrived.
    #[must_use]
    pub fn has_fetched(&self, track: &Track) -> bool {
        !track.sha256.is_empty() && track.sha256 == self.state.sha256
    }

    /// When the track's file becomes stale.
    #[must_use]
    pub fn expires_ms(&self, track: &Track) -> u64 {
        self.published_ms(track).saturating_add(u64::from(self.max_age_s()) * 1_000)
    }

    /// Checks the limits.
    pub fn check(&self) -> Result<(), InvalidValue> {
        Track::check_path(&self.path).map_err(|error| error.in_field("path"))?;
        check_scheme(&self.url).map_err(|error| error.in_field("url"))?;
        if !is_http_url(&self.url) {
            let url = redact::url(&self.url);
            let error = invalid!("{url:?} is not a valid URL; give one such as https://news.example.org/latest.mp3");
            return Err(error.in_field("url"));
        }
        if PLACEHOLDERS.iter().fold(self.url.clone(), |url, (name, _)| url.replace(name, "0")).contains(['{', '}']) {
            let names = PLACEHOLDERS.map(|(name, _)| name).join(", ");
            let error = invalid!("the URL has an unknown placeholder; use {names}, or write braces as %7B and %7D");
            return Err(error.in_field("url"));
        }
        if self.every_s.is_some_and(|every_s| !Self::EVERY_S.contains(&every_s)) {
            return Err(invalid!("the interval must be 1 minute to 7 days").in_field("every_s"));
        }
        if self.max_age_s.is_some_and(|age_s| !Self::MAX_AGE_S.contains(&age_s)) {
            return Err(invalid!("the maximum age must be 1 minute to 365 days").in_field("max_age_s"));
        }
        if self.at.len() > InsertRule::TIMES_MAX {
            return Err(invalid!("give at most {} times of the day", InsertRule::TIMES_MAX).in_field("at"));
        }
        Ok(())
    }
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Download");
        fields.field("path", &self.path).field("url", &redact::url(&self.url)).field("state", &self.state);
        fields.finish_non_exhaustive()
    }
}

impl Library {
    /// A download's track, unless it has none or the track was deleted.
    #[must_use]
    pub fn fetched_track(&self, download: &Download) -> Option<(TrackId, &Track)> {
        let id = download.state.track?;
        Some((id, self.tracks.get(&id)?))
    }

    /// The track that a download's next file replaces: its own, or else one that has only its path and no other
    /// download. It may visit every track.
    #[must_use]
    pub fn track_to_replace(&self, id: UniqueId, download: &Download) -> Option<(TrackId, &Track)> {
        self.fetched_track(download).or_else(|| {
            let is_taken =
                |track| self.downloads.iter().any(|(other, it)| *other != id && it.state.track == Some(track));
            let at_path =
                self.tracks.iter().filter(|(_, it)| it.mount == download.mount && it.has_path(&download.path));
            let free = at_path.filter(|(track, it)| it.paths.len() == 1 && !is_taken(**track));
            free.min_by_key(|(_, track)| track.added_ms).map(|(id, track)| (*id, &**track))
        })
    }
}

/// The fields that need an owner. `apply` reads them, so a further one needs a new feature level.
#[derive(Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct GuardedFields {
    url: String,
    allow_private: bool,
}

impl Machine {
    /// Checks that only an owner lets a download fetch from private addresses, or changes the URL of one that may.
    pub(crate) fn permit_downloads(&self, who: &CallerIdentity, write: &LibraryWrite) -> Result<(), Refusal> {
        let guarded = |value: &[u8]| serde_json::from_slice::<GuardedFields>(value).unwrap_or_default();
        for (key, value) in
            write.writes().filter(|(key, _)| matches!(LibraryKey::of(key), Some(LibraryKey::Download(_))))
        {
            let Some(after) = value.map(|value| guarded(value)).filter(|after| after.allow_private) else { continue };
            if self.store.get(&key).is_none_or(|before| guarded(before.value) != after) && !self.is_owner(who) {
                return Err(Refusal::MountRight {
                    mount: write.mount().map_or_else(|| "the shared music".into(), ToString::to_string),
                    reason: "only an owner may let a download fetch from private addresses, or change its URL then"
                        .into(),
                });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    fn download(url: &str) -> Download {
        Download { path: "News/latest.mp3".into(), url: url.into(), ..Download::default() }
    }

    #[test]
    fn placeholders_leave_percent_encoding_alone() {
        let dated = download("https://a.example/%2F%d0{yyyy}-{mm}-{dd}/{yy}{hh}_{ddd}{weekday}.mp3");
        assert_eq!(dated.check(), Ok(()));
        assert_eq!(dated.url_at(date(2027, 1, 3).at(7, 5, 0, 0)), "https://a.example/%2F%d02027-01-03/2707_Sun7.mp3");
    }

    #[test]
    fn unknown_placeholder_is_refused_without_showing_the_secret() {
        for url in ["https://a.example/{YYYY}.mp3", "https://u:sec{ret@a.example/"] {
            let shown = format!("{} {:?}", download(url).check().unwrap_err(), download(url));
            assert!(shown.contains("unknown placeholder") && !shown.contains("sec{ret"), "{shown}");
        }
    }

    #[test]
    fn first_stored_format_opens() {
        let stored = include_str!("../../tests/fixtures/download-1.json").trim_end();
        let download: Download = serde_json::from_str(stored).unwrap();
        assert_eq!((download.check(), download.state.track), (Ok(()), Some(TrackId(0xc0_ffee))));
        assert_eq!(serde_json::to_string(&download).unwrap(), stored);
    }

    #[test]
    fn uploaded_file_ages_from_its_upload() {
        let mut news = Download { max_age_s: Some(60), ..download("https://a.example/") };
        (news.state.sha256, news.state.published_ms) = ("a".into(), 1_000);
        let track = |sha256: &str| Track { sha256: sha256.into(), added_ms: 5_000, ..Track::default() };
        assert_eq!([news.expires_ms(&track("a")), news.expires_ms(&track("b"))], [61_000, 65_000]);
    }
}
