//! Relays an HLS stream by polling its playlist and fetching each new segment.

use std::time::Duration;

use autoradio_media::SegmentReader;
use autoradio_text::redact;
use tokio::time::{Instant, sleep, sleep_until};
use url::Url;

use super::{
    client::{Client, UpstreamResponse},
    error::FetchError,
    fetch::FetchSink,
};
use crate::relay::rules::{MediaPlaylist, PlaylistContents};

/// The stream counts as ended after this many polls that fail or bring no new segment. Polls are half a target duration
/// apart.
const EMPTY_POLLS_MAX: usize = 6;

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
    client: Client,
    url: Url,
    list: MediaPlaylist,
    /// When the playlist was last read.
    read: Instant,
    /// The sequence number of the last requested segment.
    at: u64,
    /// The response for the last requested segment.
    segment: UpstreamResponse,
}

impl Hls {
    /// Opens the stream that `list` describes, and requests its first segment.
    pub(super) async fn open(
        client: Client,
        url: Url,
        list: MediaPlaylist,
        start: StartAt,
    ) -> Result<Self, FetchError> {
        let read = Instant::now();
        if list.is_ended {
            return Err(FetchError::Playlist(
                "the playlist has ended: it is a recording, or the station is off the air".into(),
            ));
        }
        if client.stalled_playlists.is_stalled(&url, &list) {
            return Err(FetchError::Playlist("the playlist has stopped updating: the station is off the air".into()));
        }
        let usual = list
            .first(start == StartAt::Overlap)
            .ok_or_else(|| FetchError::Playlist("the playlist has no segments yet".into()))?;
        let first = match start {
            StartAt::NewSegment => client.stalled_playlists.first_new(&url, &list, usual).ok_or_else(|| {
                client.stalled_playlists.record(&url, &list);
                FetchError::Playlist("waiting for a new segment in the playlist".into())
            })?,
            StartAt::Usual | StartAt::Overlap => usual,
        };
        let (at, segment) = (first.sequence, client.get(&first.url).await?);
        Ok(Self { client, url, list, read, at, segment })
    }

    /// Writes the audio of each segment to `sink` until the stream ends.
    pub(super) async fn run(mut self, mut sink: FetchSink) {
        let mut reader = SegmentReader::default();
        loop {
            reader.begin();
            // A truncated segment is used as it is, because there is no time to fetch it again.
            while let Ok(Some(bytes)) = self.segment.next().await {
                if !sink.write_audio(&reader.push(&bytes)).await {
                    return;
                }
            }
            match self.next().await {
                Some(segment) => self.segment = segment,
                None => {
                    return tracing::debug!(
                        url = redact::bare_url(self.url.as_str()),
                        "the HLS stream has no more segments"
                    );
                }
            }
        }
    }

    /// Fetches the next available segment. `None` if the stream has ended.
    async fn next(&mut self) -> Option<UpstreamResponse> {
        let mut polls = 0;
        loop {
            while let Some(segment) = self.list.after(self.at).cloned() {
                self.at = segment.sequence;
                match fetch(&self.client, &segment.url, Duration::from_secs(self.list.target_s)).await {
                    Ok(answer) => return Some(answer),
                    Err(error) => {
                        tracing::debug!(url = redact::bare_url(segment.url.as_str()), %error, "skipping an HLS segment")
                    }
                }
            }
            if polls > 0 {
                // Record the stall, so that a new connection does not replay these segments.
                self.client.stalled_playlists.record(&self.url, &self.list);
            }
            if self.list.is_ended || polls == EMPTY_POLLS_MAX {
                return None;
            }
            sleep_until(self.read + Duration::from_secs(self.list.target_s) / 2).await;
            (self.read, polls) = (Instant::now(), polls + 1);
            match reload_playlist(&self.client, &self.url).await {
                Ok(list) => self.list = list,
                Err(error) => {
                    tracing::debug!(url = redact::bare_url(self.url.as_str()), %error, "cannot reload the HLS playlist")
                }
            }
        }
    }
}

/// Requests a segment, and retries once after an error status. Many servers list a segment before they can serve it.
async fn fetch(client: &Client, url: &Url, target: Duration) -> Result<UpstreamResponse, FetchError> {
    match client.get(url).await {
        Err(FetchError::Status(_)) => {
            sleep(target / 4).await;
            client.get(url).await
        }
        result => result,
    }
}

async fn reload_playlist(client: &Client, url: &Url) -> Result<MediaPlaylist, FetchError> {
    match client.get(url).await?.playlist().await? {
        PlaylistContents::Media(list) => Ok(list),
        PlaylistContents::Urls(_) => Err(FetchError::Playlist("the playlist no longer lists segments".into())),
    }
}
