//! Follows a URL through playlists to a stream, and delivers the stream's audio and titles.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use autoradio_icy::response::parse_title;
use autoradio_media::icy::{IcyExtractor, Part};
use autoradio_text::{Title, redact};
use bytes::Bytes;
use tokio::{
    io::{AsyncWriteExt, DuplexStream, duplex},
    sync::mpsc,
    time::timeout,
};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};
use url::Url;

use super::{
    client::{Client, UpstreamResponse},
    error::FetchError,
    hls::{Hls, StartAt},
};
use crate::relay::rules::{PlaylistContents, is_playlist};

/// The maximum number of URLs requested for one stream, including nested playlists and entries that fail.
const STEPS_MAX: usize = 10;
/// The timeout from the first request to the first audio.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout from the response head to the first audio.
const FIRST_AUDIO_TIMEOUT: Duration = Duration::from_secs(5);
/// The size of the pipe to the mount's log. The pipe has room for the data of two reads.
const PIPE_BYTES: usize = 64 * 1024;
/// The size of the pipe for an HLS relay, whose audio is written in real time. It holds about a tenth of a second of
/// audio.
const HLS_PIPE_BYTES: usize = 2 * 1024;
/// The capacity of the title queue.
const TITLES_MAX: usize = 16;

/// Describes an upstream server and its stream.
pub(super) struct Station {
    /// The stream's final URL, with possible secrets removed.
    pub(super) url: String,
    /// The server's address.
    pub(super) address: String,
    pub(super) content_type: String,
    /// The station's metadata from its ICY headers.
    pub(super) ice: BTreeMap<String, String>,
    /// Whether the stream is HLS, which arrives in segments of several seconds.
    pub(super) is_segmented: bool,
}

impl Station {
    fn of(response: &UpstreamResponse, is_segmented: bool) -> Self {
        let content_type = match response.head.content_type() {
            // These are only defaults; the parser detects the real format. Most HLS segments are AAC, and Icecast
            // assumes MP3 if no type is given.
            _ if is_segmented => "audio/aac".into(),
            missing if missing.is_empty() => "audio/mpeg".into(),
            declared => declared,
        };
        let (url, address) = (redact::bare_url(response.url.as_str()), response.from.to_string());
        Self { url, address, content_type, ice: response.head.ice(), is_segmented }
    }
}

/// An open upstream stream.
pub(super) struct Fetch {
    pub(super) station: Station,
    pub(super) bytes: DuplexStream,
    pub(super) titles: mpsc::Receiver<Title>,
    /// Sends titles that are set by a title update request rather than by the upstream stream. Relays accept such
    /// updates like any other source.
    pub(super) title_sender: mpsc::Sender<Title>,
    /// The task that fills `bytes`. Dropping it closes the connection.
    pub(super) copy_task: AbortOnDropHandle<()>,
}

enum Step {
    Stream(Fetch),
    Urls(Vec<Url>),
}

impl Fetch {
    /// Follows redirects and playlists from `url` until audio arrives.
    pub(super) async fn open(
        client: &Client,
        tasks: &TaskTracker,
        url: &str,
        start: StartAt,
    ) -> Result<Self, FetchError> {
        let first = Url::parse(url).map_err(|error| FetchError::Url(error.to_string()))?;
        let follow = async {
            let (mut next, mut why) = (VecDeque::from([first]), FetchError::RedirectLoop);
            for _ in 0..STEPS_MAX {
                let Some(url) = next.pop_front() else { break };
                match step(client, tasks, &url, start).await {
                    Ok(Step::Stream(fetch)) => return Ok(fetch),
                    Ok(Step::Urls(urls)) => urls.into_iter().rev().for_each(|url| next.push_front(url)),
                    Err(error) => why = error,
                }
            }
            Err(why)
        };
        timeout(OPEN_TIMEOUT, follow).await.map_err(|_| FetchError::TimedOut { what: "the stream to start" })?
    }

    fn new<F>(tasks: &TaskTracker, station: Station, copy: impl FnOnce(FetchSink) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (bytes, pipe) = duplex(if station.is_segmented { HLS_PIPE_BYTES } else { PIPE_BYTES });
        let (title_sender, titles) = mpsc::channel(TITLES_MAX);
        let copy_task =
            AbortOnDropHandle::new(tasks.spawn(copy(FetchSink { pipe, title_sender: title_sender.clone() })));
        Self { station, bytes, titles, title_sender, copy_task }
    }
}

async fn step(client: &Client, tasks: &TaskTracker, url: &Url, start: StartAt) -> Result<Step, FetchError> {
    let mut response = client.get(url).await?;
    let content_type = response.head.content_type();
    if is_playlist(&content_type, response.url.path()) {
        return match response.playlist().await? {
            PlaylistContents::Urls(urls) => Ok(Step::Urls(urls)),
            PlaylistContents::Media(list) => {
                let hls = Hls::open(client.clone(), response.url.clone(), list, start).await?;
                Ok(Step::Stream(Fetch::new(tasks, Station::of(&response, true), |sink| hls.run(sink))))
            }
        };
    }
    let may_be_audio = content_type.is_empty()
        || ["audio/", "video/"].iter().any(|family| content_type.starts_with(family))
        || ["application/ogg", "application/octet-stream"].contains(&content_type.as_str());
    if !may_be_audio {
        return Err(FetchError::NotAudio(content_type));
    }
    let first = timeout(FIRST_AUDIO_TIMEOUT, response.next())
        .await
        .map_err(|_| FetchError::TimedOut { what: "the first audio" })??;
    let first = first.ok_or_else(|| FetchError::NotAudio("an empty response".into()))?;
    let icy = response.head.metaint_bytes().map(IcyExtractor::new);
    let station = Station::of(&response, false);
    Ok(Step::Stream(Fetch::new(tasks, station, |sink| copy(response, first, icy, sink))))
}

/// The sending side of a [`Fetch`].
pub(super) struct FetchSink {
    pipe: DuplexStream,
    title_sender: mpsc::Sender<Title>,
}

impl FetchSink {
    /// Writes audio, waiting while the pipe is full. Returns false once the reader is gone.
    pub(super) async fn write_audio(&mut self, bytes: &Bytes) -> bool {
        self.pipe.write_all(bytes).await.is_ok()
    }
}

/// Copies a response body to `sink` until the body ends, and separates the ICY titles from the audio.
async fn copy(mut response: UpstreamResponse, first: Bytes, mut icy: Option<IcyExtractor>, mut sink: FetchSink) {
    let mut next = Ok(Some(first));
    let mut title = None;
    loop {
        let bytes = match next {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return,
            Err(error) => {
                return tracing::debug!(url = redact::bare_url(response.url.as_str()), %error, "the upstream stream ended");
            }
        };
        let parts = icy.as_mut().map_or_else(|| vec![Part::Audio(bytes.clone())], |icy| icy.push(&bytes));
        for part in parts {
            match part {
                Part::Audio(sound) => {
                    if !sink.write_audio(&sound).await {
                        return;
                    }
                }
                Part::Block(block) => {
                    let new_title = parse_title(&block, None).filter(|said| title.as_ref() != Some(said));
                    if let Some(new_title) = new_title {
                        title = Some(new_title.clone());
                        // If the queue is full, this title is dropped. Later titles replace it anyway.
                        let _sent = sink.title_sender.try_send(new_title);
                    }
                }
            }
        }
        next = response.next().await;
    }
}
