//! Feeds one mount to the local Icecast over a source connection, with the same bytes that a listener receives.

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_runtime::backoff::jittered;
use autoradio_text::Title;
use bytes::Bytes;
use prometheus_client::metrics::counter::Counter;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::Semaphore,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{request, secrets::Secrets};

/// The timeout for connecting, for one write and for one response.
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// The first and the longest delay before reconnecting. Icecast takes about a second to restart.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(5));
/// The maximum number of concurrent title updates. Each has its own connection, and takes Icecast about a millisecond.
const TITLES_MAX: usize = 16;
/// The maximum size of a response head, in bytes.
const RESPONSE_BYTES_MAX: usize = 8_192;

/// An item read from a mount's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FeedItem {
    /// Audio to send in order, at most about one second.
    Audio(Vec<Bytes>),
    /// A new title, at its position in an MP3 or AAC stream. Ogg and WebM carry titles in the stream.
    Title(Title),
    /// The content type or format changes. Icecast needs a new connection for that.
    NewType,
    /// The mount was deleted, or had no frames for longer than its hold time.
    End,
}

/// The metadata that a source connection starts with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StreamStart {
    /// The MIME type.
    pub content_type: String,
    /// The source's `ice-*` headers: `name`, `genre`, `bitrate`, …
    pub ice: Vec<(String, String)>,
    /// The current title.
    pub title: Title,
}

/// A reader of a mount's log.
#[async_trait::async_trait]
pub(crate) trait Tap: Send {
    /// Waits for a join point and restarts there, with the stream's headers first. Returns `None` if the mount is gone.
    async fn begin(&mut self) -> Option<StreamStart>;
    /// Waits for the next item.
    async fn next(&mut self) -> FeedItem;
}

/// The address and credentials of the local Icecast.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) address: SocketAddr,
    pub(super) secrets: Secrets,
    connections: Counter,
    titles: Arc<Semaphore>,
}

impl Target {
    /// `connections` counts the source connections that Icecast accepts.
    pub(super) fn new(address: SocketAddr, secrets: Secrets, connections: Counter) -> Self {
        Self { address, secrets, connections, titles: Arc::new(Semaphore::new(TITLES_MAX)) }
    }
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
enum FeedError {
    #[error("{0} timed out after {IO_TIMEOUT:?}")]
    TimedOut(&'static str),
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error("Icecast rejected the source: {0:?}")]
    Rejected(String),
    #[error("Icecast closed the connection")]
    Closed,
}

/// Feeds one mount until it ends or `stop` is cancelled. Reconnects if the connection breaks.
pub(super) async fn feed(mount: String, mut tap: impl Tap, target: Target, stop: CancellationToken) {
    tokio::select! {
        () = feed_with_retries(&mount, &mut tap, &target) => {}
        () = stop.cancelled() => {}
    }
}

async fn feed_with_retries(mount: &str, tap: &mut impl Tap, target: &Target) {
    let mut wait = BACK_OFF.0;
    while let Some(start) = tap.begin().await {
        let began = Instant::now();
        match feed_once(mount, tap, target, &start).await {
            Ok(FeedItem::End) => {}
            Ok(_) => continue,
            Err(error) => {
                // Log at debug level only. The usual cause is a restart of Icecast, which its supervisor already logs.
                tracing::debug!(mount, %error, "the feed to the local Icecast failed; reconnecting");
                if began.elapsed() > BACK_OFF.1 {
                    wait = BACK_OFF.0;
                }
                sleep(jittered(wait)).await;
                wait = (wait * 2).min(BACK_OFF.1);
            }
        }
    }
}

/// Feeds the mount over one connection. Returns `End` or `NewType`, unless the connection breaks.
async fn feed_once(
    mount: &str,
    tap: &mut impl Tap,
    target: &Target,
    start: &StreamStart,
) -> Result<FeedItem, FeedError> {
    let mut stream = with_timeout("connecting", TcpStream::connect(target.address)).await?;
    let head = request::source(mount, target.address, &target.secrets.source, start);
    with_timeout("sending the request headers", stream.write_all(head.as_bytes())).await?;
    let response = timeout(IO_TIMEOUT, read_head(&mut stream))
        .await
        .map_err(|_| FeedError::TimedOut("reading the response"))??;
    if request::status(&response) != Some(200) {
        return Err(FeedError::Rejected(response.lines().next().unwrap_or_default().to_owned()));
    }
    target.connections.inc();
    let sends_titles = request::takes_titles(&start.content_type);
    if sends_titles && !start.title.text().is_empty() {
        set_title(mount, target, &start.title).await;
    }
    let (mut reader, mut writer) = stream.split();
    let mut byte = [0; 1];
    let mut shown = start.title.clone();
    loop {
        let next = tokio::select! {
            next = tap.next() => next,
            // Icecast sends nothing after its response, so a completed read means that it closed the connection.
            _ = reader.read(&mut byte) => return Err(FeedError::Closed),
        };
        match next {
            FeedItem::Audio(chunks) => {
                for chunk in chunks {
                    with_timeout("sending audio", writer.write_all(&chunk)).await?;
                }
            }
            FeedItem::Title(title) if sends_titles => {
                if !title.changes_only_insert(Some(&shown)) {
                    set_title(mount, target, &title).await;
                }
                shown = title;
            }
            FeedItem::Title(_) => {}
            over @ (FeedItem::NewType | FeedItem::End) => return Ok(over),
        }
    }
}

async fn with_timeout<T>(what: &'static str, io: impl Future<Output = std::io::Result<T>>) -> Result<T, FeedError> {
    Ok(timeout(IO_TIMEOUT, io).await.map_err(|_| FeedError::TimedOut(what))??)
}

async fn read_head(stream: &mut TcpStream) -> Result<String, FeedError> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") && head.len() < RESPONSE_BYTES_MAX {
        let mut byte = [0; 1];
        if stream.read(&mut byte).await? == 0 {
            break;
        }
        head.extend_from_slice(&byte);
    }
    if head.is_empty() { Err(FeedError::Closed) } else { Ok(String::from_utf8_lossy(&head).into_owned()) }
}

/// Sends a title update. A failure is only logged, so that the audio continues.
async fn set_title(mount: &str, target: &Target, title: &Title) {
    let update = async {
        let _permit = target.titles.acquire().await.map_err(std::io::Error::other)?;
        let mut stream = TcpStream::connect(target.address).await?;
        let head = request::metadata(mount, target.address, &target.secrets.admin, title);
        stream.write_all(head.as_bytes()).await?;
        read_head(&mut stream).await
    };
    // The audio waits for this request, so the timeout is shorter than any player's buffer.
    match timeout(Duration::from_secs(2), update).await {
        Ok(Ok(response)) if request::status(&response) == Some(200) => {}
        Ok(Ok(response)) => tracing::debug!(mount, answer = response.lines().next(), "Icecast rejected a title update"),
        Ok(Err(error)) => tracing::debug!(mount, %error, "cannot send a title update to Icecast"),
        Err(_) => tracing::debug!(mount, "a title update to Icecast timed out"),
    }
}

#[cfg(test)]
#[path = "feed_tests.rs"]
mod tests;
