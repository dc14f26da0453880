//! Follows a URL through playlists to a stream, and delivers the stream's audio and titles.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use autoradio_icy::response::title_of;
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
    client::{Answer, Client},
    error::FetchError,
    hls::{Hls, StartAt},
};
use crate::relay::rules::{Listed, is_playlist};

/// The maximum number of URLs requested for one stream, including nested playlists and entries that fail.
const STEPS_MAX: usize = 10;
/// The timeout from the first request to the first audio.
const OPEN_LIMIT: Duration = Duration::from_secs(10);
/// The timeout from the response head to the first audio.
const SOUND_LIMIT: Duration = Duration::from_secs(5);
/// The size of the pipe to the mount's log, which holds two reads.
const PIPE_BYTES: usize = 64 * 1024;
/// The pipe's size for HLS, whose audio is paced: about a tenth of a second.
const PIECES_PIPE_BYTES: usize = 2 * 1024;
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
    pub(super) in_pieces: bool,
}

impl Station {
    fn of(answer: &Answer, in_pieces: bool) -> Self {
        let content_type = match answer.head.content_type() {
            // These are only defaults; the parser detects the real format. Most HLS segments are AAC, and Icecast
            // assumes MP3 if no type is given.
            _ if in_pieces => "audio/aac".into(),
            unsaid if unsaid.is_empty() => "audio/mpeg".into(),
            said => said,
        };
        let (url, address) = (redact::bare_url(answer.url.as_str()), answer.from.to_string());
        Self { url, address, content_type, ice: answer.head.ice(), in_pieces }
    }
}

/// An open upstream stream.
pub(super) struct Fetch {
    pub(super) station: Station,
    pub(super) bytes: DuplexStream,
    pub(super) titles: mpsc::Receiver<Title>,
    /// Accepts title updates from outside the stream, as for any other source.
    pub(super) told: mpsc::Sender<Title>,
    /// The task that fills `bytes`. Dropping it closes the connection.
    pub(super) copying: AbortOnDropHandle<()>,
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
            let (mut next, mut why) = (VecDeque::from([first]), FetchError::Circle);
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
        timeout(OPEN_LIMIT, follow).await.map_err(|_| FetchError::Slow { what: "the stream to start" })?
    }

    fn new<F>(tasks: &TaskTracker, station: Station, copy: impl FnOnce(Outlet) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (bytes, pipe) = duplex(if station.in_pieces { PIECES_PIPE_BYTES } else { PIPE_BYTES });
        let (told, titles) = mpsc::channel(TITLES_MAX);
        let copying = AbortOnDropHandle::new(tasks.spawn(copy(Outlet { pipe, told: told.clone() })));
        Self { station, bytes, titles, told, copying }
    }
}

async fn step(client: &Client, tasks: &TaskTracker, url: &Url, start: StartAt) -> Result<Step, FetchError> {
    let mut answer = client.get(url).await?;
    let content_type = answer.head.content_type();
    if is_playlist(&content_type, answer.url.path()) {
        return match answer.playlist().await? {
            Listed::Urls(urls) => Ok(Step::Urls(urls)),
            Listed::Media(list) => {
                let hls = Hls::open(client.clone(), answer.url.clone(), list, start).await?;
                Ok(Step::Stream(Fetch::new(tasks, Station::of(&answer, true), |outlet| hls.run(outlet))))
            }
        };
    }
    let may_be_sound = content_type.is_empty()
        || ["audio/", "video/"].iter().any(|family| content_type.starts_with(family))
        || ["application/ogg", "application/octet-stream"].contains(&content_type.as_str());
    if !may_be_sound {
        return Err(FetchError::NoSound(content_type));
    }
    let first =
        timeout(SOUND_LIMIT, answer.next()).await.map_err(|_| FetchError::Slow { what: "the first audio" })??;
    let first = first.ok_or_else(|| FetchError::NoSound("an empty response".into()))?;
    let icy = answer.head.metaint_bytes().map(IcyExtractor::new);
    let station = Station::of(&answer, false);
    Ok(Step::Stream(Fetch::new(tasks, station, |outlet| copy(answer, first, icy, outlet))))
}

/// The sending side of a [`Fetch`].
pub(super) struct Outlet {
    pipe: DuplexStream,
    told: mpsc::Sender<Title>,
}

impl Outlet {
    /// Writes audio, waiting while the pipe is full. Returns false once the reader is gone.
    pub(super) async fn sound(&mut self, bytes: &Bytes) -> bool {
        self.pipe.write_all(bytes).await.is_ok()
    }
}

/// Copies a response body to `outlet` until it ends, and separates the ICY titles from the audio.
async fn copy(mut answer: Answer, first: Bytes, mut icy: Option<IcyExtractor>, mut outlet: Outlet) {
    let mut next = Ok(Some(first));
    let mut title = None;
    loop {
        let bytes = match next {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return,
            Err(error) => {
                return tracing::debug!(url = redact::bare_url(answer.url.as_str()), %error, "the upstream stream ended");
            }
        };
        let parts = icy.as_mut().map_or_else(|| vec![Part::Sound(bytes.clone())], |icy| icy.push(&bytes));
        for part in parts {
            match part {
                Part::Sound(sound) => {
                    if !outlet.sound(&sound).await {
                        return;
                    }
                }
                Part::Block(block) => {
                    let said = title_of(&block, None).filter(|said| title.as_ref() != Some(said));
                    if let Some(said) = said {
                        title = Some(said.clone());
                        // If the queue is full, this title is dropped. Later titles replace it anyway.
                        let _sent = outlet.told.try_send(said);
                    }
                }
            }
        }
        next = answer.next().await;
    }
}

//~ OPEN_LIMIT>OPEN_TIMEOUT SOUND_LIMIT>FIRST_AUDIO_TIMEOUT PIECES_PIPE_BYTES>HLS_PIPE_BYTES in_pieces>is_segmented told>title_sender copying>copy_task answer>response unsaid>missing said#0>declared said#2>new_title said#5>new_title may_be_sound>may_be_audio sound#0>write_audio Outlet>FetchSink outlet>sink
