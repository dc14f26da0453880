//! Relays an HLS stream by polling its playlist and fetching each new segment.

mod loader;
#[cfg(test)]
mod tests;

use std::time::Duration;

use autoradio_text::redact;
use tokio::time::{Instant, sleep, sleep_until};
use url::Url;

use self::loader::Loader;
use super::{client::Client, error::FetchError, sink::FetchSink};
use crate::relay::rules::{MediaPlaylist, PlaylistContents, Segment, hls::Audio};

/// The stream counts as ended after this many polls that fail or bring no playable segment. Polls are half a target
/// duration apart.
const EMPTY_POLLS_MAX: usize = 6;
/// The shortest timeout for the body of a segment. The timeout is two target durations if that is longer.
const BODY_TIMEOUT_MIN: Duration = Duration::from_secs(8);
const ENDED: &str = "the playlist has ended: it is a recording, or the station is off the air";
const STALLED: &str = "the playlist has stopped updating: the station is off the air";

/// The segment at which a stream is joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartAt {
    /// Start near the end of the playlist.
    Usual,
    /// Start earlier in the playlist than usual, so that a stream that was just playing can continue where the log
    /// ends.
    Overlap,
    /// Start at a segment that has appeared since the playlist was last read. This is used while a fallback is playing,
    /// so that the fallback is not replaced by old audio.
    NewSegment,
}

/// An open HLS stream.
pub(super) struct Hls {
    feed: SegmentFeed,
    first: Audio,
}

/// Follows a playlist and loads its segments in order.
struct SegmentFeed {
    client: Client,
    loader: Loader,
    url: Url,
    list: MediaPlaylist,
    /// When the playlist was last read.
    read: Instant,
    /// The last requested segment.
    current: Segment,
    /// Whether a segment had a title in an ID3 tag. Titles in `#EXTINF` are then ignored.
    has_id3_titles: bool,
}

impl Hls {
    /// Opens the stream that `list` describes, and loads its first segment.
    pub(super) async fn open(
        client: Client,
        url: Url,
        list: MediaPlaylist,
        start: StartAt,
    ) -> Result<Self, FetchError> {
        let (read, stalled) = (Instant::now(), &client.stalled_playlists);
        if list.is_ended {
            return Err(FetchError::Playlist(ENDED.into()));
        }
        let usual = list
            .first(start == StartAt::Overlap)
            .ok_or_else(|| FetchError::Playlist("the playlist has no segments yet".into()))?;
        if let Some(Err(error)) = list.segments.last().map(|newest| newest.media.encryption.clone()) {
            return Err(error.into());
        }
        let current = match (stalled.format_change(&list, usual), start) {
            (Some(changed), _) => changed,
            _ if stalled.is_stalled(&url, &list) => return Err(FetchError::Playlist(STALLED.into())),
            (None, StartAt::Usual | StartAt::Overlap) => usual,
            (None, StartAt::NewSegment) => match stalled.first_new(&url, &list, usual) {
                Some(new) => new,
                None => {
                    // Load a segment anyway, so that a stream that can never play is reported with its reason.
                    let trial = Loader::new(client.clone()).load(usual, BODY_TIMEOUT_MIN).await;
                    if !matches!(trial, Err(FetchError::Unsupported(_))) {
                        stalled.record(&url, &list);
                    }
                    trial?;
                    return Err(FetchError::Playlist("waiting for a new segment in the playlist".into()));
                }
            },
        }
        .clone();
        let loader = Loader::new(client.clone());
        let mut feed = SegmentFeed { client, loader, url, list, read, current, has_id3_titles: false };
        let first = feed.load().await?;
        Ok(Self { feed, first })
    }

    /// Writes the audio of each segment to `sink` until the stream ends.
    pub(super) async fn run(self, sink: &mut FetchSink) -> Result<(), FetchError> {
        let Self { mut feed, first: mut audio } = self;
        loop {
            let format = audio.format;
            // Load the next segment while this one plays, so that a slow download leaves no gap.
            let (is_open, next) = tokio::join!(write(audio, sink), feed.next());
            if !is_open {
                return Ok(());
            }
            audio = next?;
            if audio.format != format {
                // A connection has one format. The next connection starts with this segment.
                feed.client.stalled_playlists.record_format_change(&feed.current);
                return Err(FetchError::Playlist("the HLS stream changed its codec".into()));
            }
        }
    }
}

/// Writes a segment's audio and titles. Returns false once the reader is gone.
async fn write(audio: Audio, sink: &mut FetchSink) -> bool {
    let mut written = 0;
    for (offset, title) in audio.titles {
        let end = offset.clamp(written, audio.data.len());
        if !sink.write_audio(&audio.data.slice(written..end)).await {
            return false;
        }
        sink.set_title(title);
        written = end;
    }
    sink.write_audio(&audio.data.slice(written..)).await
}

impl SegmentFeed {
    fn target(&self) -> Duration {
        Duration::from_secs(self.list.target_s)
    }

    /// Loads the current segment.
    async fn load(&mut self) -> Result<Audio, FetchError> {
        let timeout = BODY_TIMEOUT_MIN.max(2 * self.target());
        let mut audio = self.loader.load(&self.current, timeout).await?;
        self.has_id3_titles |= !audio.titles.is_empty();
        if !self.has_id3_titles {
            audio.titles.extend(self.current.title.clone().map(|title| (0, title)));
        }
        Ok(audio)
    }

    /// Loads the current segment, and retries once. Many servers list a segment before they can serve it.
    async fn load_with_retry(&mut self) -> Result<Audio, FetchError> {
        match self.load().await {
            Err(error) if !matches!(error, FetchError::Unsupported(_) | FetchError::TooLarge { .. }) => {
                sleep(self.target() / 4).await;
                self.load().await
            }
            result => result,
        }
    }

    /// Loads the next playable segment. An error is the reason why the stream has ended.
    async fn next(&mut self) -> Result<Audio, FetchError> {
        let (mut polls, mut failure) = (0, None);
        loop {
            while let Some(segment) = self.list.after(self.current.sequence) {
                self.current = segment.clone();
                match self.load_with_retry().await {
                    Err(error) if !matches!(error, FetchError::Unsupported(_)) => {
                        let url = redact::bare_url(self.current.media.url.as_str());
                        tracing::debug!(url, %error, "skipping an HLS segment");
                        failure = Some(error);
                    }
                    result => return result,
                }
            }
            if polls > 0 {
                // Record the stall, so that a new connection does not replay these segments.
                self.client.stalled_playlists.record(&self.url, &self.list);
            }
            if self.list.is_ended {
                return Err(FetchError::Playlist(ENDED.into()));
            }
            if polls == EMPTY_POLLS_MAX {
                return Err(failure.unwrap_or_else(|| FetchError::Playlist(STALLED.into())));
            }
            sleep_until(self.read + self.target() / 2).await;
            (self.read, polls) = (Instant::now(), polls + 1);
            match reload_playlist(&self.client, &self.url).await {
                Ok(list) => self.list = list,
                Err(error) => {
                    tracing::debug!(url = redact::bare_url(self.url.as_str()), %error, "cannot reload the HLS playlist");
                    failure = Some(error);
                }
            }
        }
    }
}

async fn reload_playlist(client: &Client, url: &Url) -> Result<MediaPlaylist, FetchError> {
    match client.get(url).await?.playlist().await? {
        PlaylistContents::Media(list) => Ok(list),
        PlaylistContents::Urls(_) => Err(FetchError::Playlist("the playlist no longer lists segments".into())),
    }
}
