//! Reads the body of an upstream response: content codings, byte ranges and size limits.

use std::{io, net::IpAddr, ops::Range, sync::Arc, time::Duration};

use async_compression::tokio::bufread::{DeflateDecoder, GzipDecoder, ZlibDecoder};
use autoradio_icy::response::ResponseHead;
use bytes::{Bytes, BytesMut};
use futures_util::{
    StreamExt,
    stream::{self, BoxStream},
};
use tokio::time::timeout;
use tokio_util::io::{ReaderStream, StreamReader};
use url::Url;

use super::{
    error::FetchError,
    rules::{
        BodyKind, Coding, MAGIC_BYTES, PlaylistContents, classify, coding, decode_text, describe_text, is_playlist,
        read_playlist,
    },
};

/// The maximum size of a playlist after decompression. An HLS playlist that lists a day of two-second segments with
/// signed URLs has about 10 MiB.
const PLAYLIST_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The timeout for each step of a response: its head, its first bytes, the first audio, or the body of a playlist or a
/// key. It allows for TLS to another continent.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of compression layers. A server may compress a file that is compressed already.
const CODINGS_MAX: usize = 2;

/// A response body. Dropping it closes the connection.
type BodyStream = BoxStream<'static, io::Result<Bytes>>;
/// Returns the current value of the mount's `charset` setting.
pub(super) type CharsetSetting = Arc<dyn Fn() -> Option<String> + Send + Sync>;

/// A response whose body can be streamed.
pub(super) struct UpstreamResponse {
    pub(super) head: ResponseHead,
    /// The final URL, after redirects.
    pub(super) url: Url,
    pub(super) from: IpAddr,
    body: BodyStream,
    /// Bytes that were read from `body` to inspect them, and that `next` has not returned yet.
    peeked: BytesMut,
    /// The number of bytes left in the requested range.
    range_left: Option<u64>,
    pub(super) charset: CharsetSetting,
}

impl UpstreamResponse {
    pub(super) fn new(head: ResponseHead, url: Url, from: IpAddr, body: BodyStream, charset: CharsetSetting) -> Self {
        Self { head, url, from, body, peeked: BytesMut::new(), range_left: None, charset }
    }

    /// Removes the content codings from the body, and restricts it to `range`.
    pub(super) async fn decoded(mut self, range: Option<Range<u64>>) -> Result<Self, FetchError> {
        let is_partial = self.head.status == 206 && range.is_some();
        if !is_partial {
            self.decompress().await?;
        }
        let Some(range) = range else { return Ok(self) };
        let first = if is_partial { self.first_byte_position().unwrap_or(range.start) } else { 0 };
        let mut to_skip = range.start.checked_sub(first).ok_or(FetchError::WrongRange)?;
        while to_skip > 0 {
            let mut chunk = self.next().await?.ok_or(FetchError::WrongRange)?;
            to_skip -= chunk.split_to(at_most(to_skip, chunk.len())).len() as u64;
            self.peeked.extend_from_slice(&chunk);
        }
        self.range_left = Some(range.end - range.start);
        Ok(self)
    }

    /// Whether the response has ICY headers, which only live servers send. Some of those servers declare a length too.
    pub(super) fn has_icy_headers(&self) -> bool {
        self.head.metaint_bytes().is_some() || !self.head.ice().is_empty()
    }

    /// The start of the range in `Content-Range: bytes 100-199/500`.
    fn first_byte_position(&self) -> Option<u64> {
        let range = self.head.header("content-range")?.trim_start_matches(|c: char| !c.is_ascii_digit());
        range.split_once('-')?.0.parse().ok()
    }

    async fn decompress(&mut self) -> Result<(), FetchError> {
        let mut declared = self.head.header("content-encoding").unwrap_or_default().to_ascii_lowercase();
        for _ in 0..CODINGS_MAX {
            while self.peeked.len() < MAGIC_BYTES && self.peek_more().await? {}
            let Some(coding) = coding(&std::mem::take(&mut declared), &self.peeked) else { break };
            let start = stream::iter([Ok::<_, io::Error>(self.peeked.split().freeze())]);
            let coded = StreamReader::new(start.chain(std::mem::replace(&mut self.body, stream::empty().boxed())));
            self.body = match coding {
                Coding::Gzip => {
                    let mut decoder = GzipDecoder::new(coded);
                    decoder.multiple_members(true);
                    ReaderStream::new(decoder).boxed()
                }
                Coding::Zlib => ReaderStream::new(ZlibDecoder::new(coded)).boxed(),
                Coding::RawDeflate => ReaderStream::new(DeflateDecoder::new(coded)).boxed(),
                Coding::Unsupported(name) => {
                    return Err(FetchError::Unsupported(format!(
                        "the server compresses its response with {name}; a relay supports gzip and deflate"
                    )));
                }
            };
        }
        Ok(())
    }

    /// Appends the next chunk to `peeked`. Returns false at the end of the body.
    async fn peek_more(&mut self) -> Result<bool, FetchError> {
        let chunk = self.body.next().await.transpose()?;
        Ok(chunk.map(|chunk| self.peeked.extend_from_slice(&chunk)).is_some())
    }

    /// Classifies the body by its first bytes, without consuming them.
    pub(super) async fn kind(&mut self) -> Result<BodyKind, FetchError> {
        let mut is_complete = false;
        loop {
            if let Some(kind) = classify(&self.peeked, is_complete) {
                return Ok(kind);
            }
            is_complete = !self.peek_more().await?;
        }
    }

    /// The next bytes of the body; `None` at its end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, FetchError> {
        // A decompressor can produce megabytes without reading from the socket, which would block other tasks.
        tokio::task::coop::consume_budget().await;
        let mut chunk = match self.range_left {
            Some(0) => None,
            _ if self.peeked.is_empty() => self.body.next().await.transpose()?,
            _ => Some(std::mem::take(&mut self.peeked).freeze()),
        };
        if let (Some(chunk), Some(left)) = (&mut chunk, &mut self.range_left) {
            chunk.truncate(at_most(*left, chunk.len()));
            *left -= chunk.len() as u64;
        }
        Ok(chunk)
    }

    /// Reads the rest of the body. `bytes_max` limits its size after decompression, and `what` names it in errors.
    pub(super) async fn read_all(&mut self, bytes_max: usize, what: &'static str) -> Result<Bytes, FetchError> {
        let read = async {
            let mut all = BytesMut::new();
            while let Some(chunk) = self.next().await? {
                if all.len() + chunk.len() > bytes_max {
                    return Err(FetchError::TooLarge { what, bytes_max });
                }
                all.extend_from_slice(&chunk);
            }
            Ok(all.freeze())
        };
        in_time(what, read).await
    }

    /// Reads the body and parses it as a playlist.
    pub(super) async fn playlist(&mut self) -> Result<PlaylistContents, FetchError> {
        let bytes = self.read_all(PLAYLIST_BYTES_MAX, "the playlist").await?;
        let (charset, url) = ((self.charset)(), self.url.clone());
        // Parse on a blocking thread, because a long playlist takes tens of milliseconds.
        let parsed = tokio::task::spawn_blocking(move || {
            let text = decode_text(&bytes, charset.as_deref());
            match is_playlist(&text) {
                true => read_playlist(&text, &url).map_err(|error| FetchError::Playlist(error.to_string())),
                false => Err(FetchError::NotAudio(describe_text(&text))),
            }
        });
        parsed.await.map_err(|error| FetchError::Playlist(format!("cannot parse the playlist: {error}")))?
    }
}

/// Runs one step of a response with [`STEP_TIMEOUT`]. `what` names the step in the error.
pub(super) async fn in_time<T>(
    what: &'static str,
    step: impl Future<Output = Result<T, FetchError>>,
) -> Result<T, FetchError> {
    timeout(STEP_TIMEOUT, step).await.map_err(|_| FetchError::TimedOut { what })?
}

fn at_most(wanted: u64, available: usize) -> usize {
    usize::try_from(wanted).map_or(available, |wanted| wanted.min(available))
}
