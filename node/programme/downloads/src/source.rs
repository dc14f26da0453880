//! Follows a download's URL to its newest file, directly or through a feed.

#[cfg(test)]
mod tests;

use std::{io, time::UNIX_EPOCH};

use autoradio_machine::library::{Download, DownloadState};
use autoradio_text::duration::HOUR_MS;
use data_encoding::HEXLOWER;
use hyper::header;
use sha2::{Digest, Sha256};
use tokio::task::spawn_blocking;
use url::{Position, Url};

use crate::{
    DownloadError,
    client::{Client, Response, SizeLimit, Validators},
    rules::feed::{self, Newest},
};

/// Seven hours of MP3 at 320 kbit/s, or an hour and a half of WAV.
pub(crate) const FILE_LIMIT: SizeLimit = SizeLimit { what: "file", bytes_max: 1_000_000_000 };
/// A feed with 3,000 episodes and long notes has about 20 MB.
const FEED_LIMIT: SizeLimit = SizeLimit { what: "feed", bytes_max: 32_000_000 };
/// This many bytes tell a document from audio.
const START_BYTES: usize = 1_024;
/// A longer validator is not stored.
const VALIDATOR_BYTES_MAX: usize = 256;
/// `Last-Modified` counts whole seconds, so it would not show another change of a file that is this new.
const RECENT_MS: u64 = 2_000;
const HASH_CHARS: usize = 32;
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// What the next check needs to recognize this version. The fields are those of [`DownloadState`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Version {
    url_hash: String,
    validators: Validators,
    episode_hash: String,
    episode_interval_s: u32,
    /// Whether the file is wanted even if it is this version.
    is_wanted: bool,
    /// When this version was last seen; `None` if that may be long ago.
    seen_ms: Option<u64>,
}

impl Version {
    pub(crate) fn of(download: &Download, is_wanted: bool, now_ms: u64) -> Self {
        let state = &download.state;
        let interval_ms = download.interval_s().map(|seconds| u64::from(seconds) * 1_000);
        let interval_ms =
            interval_ms.filter(|ms| *ms <= HOUR_MS && state.error.is_empty() && !state.episode_hash.is_empty());
        let seen_ms = interval_ms.map(|ms| now_ms.saturating_sub(ms).max(state.fetched_ms));
        let validators = Validators { etag: state.etag.clone(), last_modified: state.last_modified.clone() };
        Self {
            url_hash: state.url_hash.clone(),
            validators,
            episode_hash: state.episode_hash.clone(),
            episode_interval_s: state.episode_interval_s,
            is_wanted,
            seen_ms,
        }
    }

    fn of_response(response: &Response, now_ms: u64) -> Self {
        Self { url_hash: url_hash(&response.url), validators: validators(response, now_ms), ..Self::default() }
    }

    /// Validators describe one URL, so they do not follow a redirect to another (RFC 9110, section 15.4).
    fn validators_of(&self, url: &Url) -> Validators {
        if self.url_hash == url_hash(url) && !self.is_wanted { self.validators.clone() } else { Validators::default() }
    }

    /// Whether `new` is this file with another query. A link to an object store has a new signature each time.
    fn is_same_file(&self, new: &Self) -> bool {
        let has_both = !self.validators.etag.is_empty() && !self.validators.last_modified.is_empty();
        let is_same_path = self.url_hash.get(..HASH_CHARS) == new.url_hash.get(..HASH_CHARS);
        has_both && is_same_path && self.validators == new.validators && !self.is_wanted
    }

    pub(crate) fn store_in(&self, state: &mut DownloadState) {
        state.url_hash.clone_from(&self.url_hash);
        state.etag.clone_from(&self.validators.etag);
        state.last_modified.clone_from(&self.validators.last_modified);
        state.episode_hash.clone_from(&self.episode_hash);
        state.episode_interval_s = self.episode_interval_s;
    }
}

/// A file that has begun to arrive.
pub(crate) struct ArrivingFile {
    pub(crate) response: Response,
    /// The part of the body that has been read.
    pub(crate) start: Vec<u8>,
    /// It is never in the future.
    pub(crate) published_ms: u64,
}

/// The result of a request.
pub(crate) struct Found {
    pub(crate) version: Version,
    /// `None` if the file is still the known one.
    pub(crate) file: Option<ArrivingFile>,
}

fn short_hash(text: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(text.as_bytes())[..HASH_CHARS / 2])
}

/// The hash of the URL without its query, and then that of the whole URL.
fn url_hash(url: &Url) -> String {
    short_hash(&url[..Position::AfterPath]) + &short_hash(url.as_str())
}

fn modified_ms(response: &Response) -> Option<u64> {
    let time = httpdate::parse_http_date(response.header(header::LAST_MODIFIED)).ok()?;
    time.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok().filter(|ms| *ms > 0)
}

/// A date in the future is left out, because it would hide every change until then.
fn validators(response: &Response, now_ms: u64) -> Validators {
    let text = |name| Some(response.header(name)).filter(|text| text.len() <= VALIDATOR_BYTES_MAX).unwrap_or_default();
    let is_usable = modified_ms(response).is_some_and(|ms| ms + RECENT_MS <= now_ms);
    let last_modified = if is_usable { text(header::LAST_MODIFIED) } else { "" };
    Validators { etag: text(header::ETAG).into(), last_modified: last_modified.into() }
}

/// Reads enough of a body to tell its kind. Servers label both feeds and audio with any type.
async fn read_start(response: &mut Response) -> Result<Vec<u8>, DownloadError> {
    if response.is_live_stream() {
        return Err(DownloadError::LiveStream);
    }
    let mut start = Vec::new();
    while start.len() < START_BYTES && response.read(&mut start, FILE_LIMIT).await? {}
    // Object stores send a compressed file as it is, whatever the request accepts.
    if start.starts_with(&GZIP_MAGIC) {
        response.decompress(std::mem::take(&mut start));
        while start.len() < START_BYTES && response.read(&mut start, FILE_LIMIT).await? {}
    }
    Ok(start)
}

/// Requests `url`, unless it still has the `known` version. `offset_s` is that of the cluster's time zone.
pub(crate) async fn find(
    client: &Client,
    url: &str,
    known: &Version,
    now_ms: u64,
    offset_s: i32,
) -> Result<Found, DownloadError> {
    let url = Url::parse(url).map_err(|error| DownloadError::Url(error.to_string()))?;
    let Some(mut response) = client.get(&url, &url, |url| known.validators_of(url)).await? else {
        return Ok(Found { version: known.clone(), file: None });
    };
    let mut version = Version::of_response(&response, now_ms);
    let mut start = read_start(&mut response).await?;
    if !feed::is_document(&start) {
        let published_ms = modified_ms(&response).map_or(now_ms, |ms| ms.min(now_ms));
        let file = (!known.is_same_file(&version)).then_some(ArrivingFile { response, start, published_ms });
        return Ok(Found { version, file });
    }
    while response.read(&mut start, FEED_LIMIT).await? {}
    let charset = response.header(header::CONTENT_TYPE).split_once("charset=").map_or("UTF-8", |(_, label)| label);
    let charset = charset.trim_matches(['"', ';', ' ']).to_owned();
    let parsed = spawn_blocking(move || feed::newest(&start, &charset, now_ms));
    let Newest { mut episode, has_future_episode, interval_s } = parsed.await.map_err(io::Error::other)??;
    episode.date = episode.date.map(|date| date.or_local(offset_s));
    if has_future_episode {
        // That episode becomes the newest although the feed stays the same.
        version.validators = Validators::default();
    }
    version.episode_hash = short_hash(&episode.identity());
    version.episode_interval_s = interval_s;
    let is_known = version.episode_hash == known.episode_hash;
    if is_known && episode.date.is_some() && !known.is_wanted {
        return Ok(Found { version, file: None });
    }
    let open = async {
        let file_url = episode.file_url(&response.url).map_err(|error| DownloadError::Url(error.to_string()))?;
        let validators_of = |url: &Url| if is_known { known.validators_of(url) } else { Validators::default() };
        let response = client.get(&file_url, &url, validators_of).await?;
        if episode.date.is_none() {
            // A bulletin's feed can stay the same for good, so only the file shows a change.
            let of_file = response.as_ref().map_or_else(|| known.clone(), |it| Version::of_response(it, now_ms));
            version.url_hash = of_file.url_hash;
            version.validators = of_file.validators;
        }
        let Some(mut response) = response.filter(|_| !(is_known && known.is_same_file(&version))) else {
            return Ok(None);
        };
        let start = read_start(&mut response).await?;
        if feed::is_document(&start) {
            return Err(DownloadError::NotAudio);
        }
        // A file that differs has appeared since the last check. One that does not keeps its age.
        let appeared_ms = modified_ms(&response).or(known.seen_ms);
        Ok(Some(ArrivingFile { response, start, published_ms: episode.published_ms(appeared_ms, now_ms)? }))
    };
    let file = open.await.map_err(|error| DownloadError::Episode(Box::new(error)))?;
    Ok(Found { version, file })
}
