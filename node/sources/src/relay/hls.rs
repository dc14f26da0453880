//! A stream that comes in pieces: the list of them is read again and again.

use std::time::Duration;

use autoradio_media::SegmentReader;
use autoradio_text::redact;
use tokio::time::{Instant, sleep, sleep_until};
use url::Url;

use super::{
    client::{Answer, Client},
    error::FetchError,
    fetch::Outlet,
};
use crate::relay::rules::{Listed, MediaPlaylist};

/// Lists without a new piece, or that could not be read, until the stream is taken for ended: each is waited for as long as half a
/// piece plays.
const LISTS_MAX: usize = 6;

/// The segment at which a stream is joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartAt {
    /// Near the end of the playlist.
    Usual,
    /// Further back, because the stream was playing a moment ago and continues where the log ends.
    Overlap,
    /// At one that has appeared since the playlist was last read, because a fallback is playing.
    NewSegment,
}

/// A stream in pieces.
pub(super) struct Hls {
    client: Client,
    url: Url,
    list: MediaPlaylist,
    /// When the list was read.
    read: Instant,
    /// The number of the piece that was asked for last.
    at: u64,
    /// That piece.
    piece: Answer,
}

impl Hls {
    /// The stream whose pieces this list names; the first one is there then.
    pub(super) async fn open(
        client: Client,
        url: Url,
        list: MediaPlaylist,
        start: StartAt,
    ) -> Result<Self, FetchError> {
        let read = Instant::now();
        if list.is_ended {
            return Err(FetchError::Playlist(
                "the playlist has ended: it is a recording, or its station is off the air".into(),
            ));
        }
        if client.still.has(&url, &list) {
            return Err(FetchError::Playlist("the playlist stands still: its station is off the air".into()));
        }
        let usual = list
            .first(start == StartAt::Overlap)
            .ok_or_else(|| FetchError::Playlist("the playlist names no sound yet".into()))?;
        let first = match start {
            StartAt::NewSegment => client.still.first_new(&url, &list, usual).ok_or_else(|| {
                client.still.note(&url, &list);
                FetchError::Playlist("waiting for a new segment in the playlist".into())
            })?,
            StartAt::Usual | StartAt::Overlap => usual,
        };
        let (at, piece) = (first.sequence, client.get(&first.url).await?);
        Ok(Self { client, url, list, read, at, piece })
    }

    /// Hands on the sound of all pieces, until no more come.
    pub(super) async fn run(mut self, mut outlet: Outlet) {
        let mut reader = SegmentReader::default();
        loop {
            reader.begin();
            // A piece that breaks off is as long as it is: there is no time to ask for it again.
            while let Ok(Some(bytes)) = self.piece.next().await {
                if !outlet.sound(&reader.push(&bytes)).await {
                    return;
                }
            }
            match self.next().await {
                Some(piece) => self.piece = piece,
                None => return tracing::debug!(url = redact::bare_url(self.url.as_str()), "no more pieces come"),
            }
        }
    }

    /// The next piece that can be had.
    async fn next(&mut self) -> Option<Answer> {
        let mut lists = 0;
        loop {
            while let Some(piece) = self.list.after(self.at).cloned() {
                self.at = piece.sequence;
                match fetch(&self.client, &piece.url, Duration::from_secs(self.list.target_s)).await {
                    Ok(answer) => return Some(answer),
                    Err(error) => {
                        tracing::debug!(url = redact::bare_url(piece.url.as_str()), %error, "a piece is passed over")
                    }
                }
            }
            if lists > 0 {
                // Whoever looks for the stream meanwhile does not begin with what was heard.
                self.client.still.note(&self.url, &self.list);
            }
            if self.list.is_ended || lists == LISTS_MAX {
                return None;
            }
            sleep_until(self.read + Duration::from_secs(self.list.target_s) / 2).await;
            (self.read, lists) = (Instant::now(), lists + 1);
            match look(&self.client, &self.url).await {
                Ok(list) => self.list = list,
                Err(error) => {
                    tracing::debug!(url = redact::bare_url(self.url.as_str()), %error, "the list of pieces cannot be read")
                }
            }
        }
    }
}

/// A piece, asked for again where it is refused: many a server has the list before it has the newest piece.
async fn fetch(client: &Client, url: &Url, target: Duration) -> Result<Answer, FetchError> {
    match client.get(url).await {
        Err(FetchError::Status(_)) => {
            sleep(target / 4).await;
            client.get(url).await
        }
        asked => asked,
    }
}

/// Reads the list anew.
async fn look(client: &Client, url: &Url) -> Result<MediaPlaylist, FetchError> {
    match client.get(url).await?.playlist().await? {
        Listed::Media(list) => Ok(list),
        Listed::Urls(_) => Err(FetchError::Playlist("it lists no pieces any more".into())),
    }
}
