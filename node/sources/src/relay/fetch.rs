//! From a URL to the bytes of a stream.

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

/// URLs that are asked for one stream: a playlist, one in it, and some that do not answer.
const STEPS_MAX: usize = 10;
/// From the first question to the first sound.
const OPEN_LIMIT: Duration = Duration::from_secs(10);
/// How long the first sound may take once the server has answered.
const SOUND_LIMIT: Duration = Duration::from_secs(5);
/// Bytes on their way to the mount's log: what one read brings, and room for the next.
const PIPE_BYTES: usize = 64 * 1024;
/// The same of what comes in pieces, which goes on its way evenly: a tenth of a second.
const PIECES_PIPE_BYTES: usize = 2 * 1024;
/// Titles on their way.
const TITLES_MAX: usize = 16;

/// Who sends, and what.
pub(super) struct Station {
    /// Where the stream was found, without what may be secret.
    pub(super) url: String,
    /// The server's address.
    pub(super) address: String,
    pub(super) content_type: String,
    /// What it says of itself.
    pub(super) ice: BTreeMap<String, String>,
    /// Whether its sound comes in pieces of several seconds.
    pub(super) in_pieces: bool,
}

impl Station {
    fn of(answer: &Answer, in_pieces: bool) -> Self {
        let content_type = match answer.head.content_type() {
            // What really comes is seen: most pieces are of AAC, and Icecast takes for MP3 what does not say.
            _ if in_pieces => "audio/aac".into(),
            unsaid if unsaid.is_empty() => "audio/mpeg".into(),
            said => said,
        };
        let (url, address) = (redact::bare_url(answer.url.as_str()), answer.from.to_string());
        Self { url, address, content_type, ice: answer.head.ice(), in_pieces }
    }
}

/// A stream that comes.
pub(super) struct Fetch {
    pub(super) station: Station,
    pub(super) bytes: DuplexStream,
    pub(super) titles: mpsc::Receiver<Title>,
    /// For titles from outside, as any source has them.
    pub(super) told: mpsc::Sender<Title>,
    /// Hands on what comes for as long as this lives.
    pub(super) copying: AbortOnDropHandle<()>,
}

enum Step {
    Stream(Fetch),
    Urls(Vec<Url>),
}

impl Fetch {
    /// Follows a URL until sound comes.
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
        timeout(OPEN_LIMIT, follow).await.map_err(|_| FetchError::Slow { what: "finding the stream" })?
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
        timeout(SOUND_LIMIT, answer.next()).await.map_err(|_| FetchError::Slow { what: "the first sound" })??;
    let first = first.ok_or_else(|| FetchError::NoSound("an answer without sound".into()))?;
    let icy = answer.head.metaint_bytes().map(IcyExtractor::new);
    let station = Station::of(&answer, false);
    Ok(Step::Stream(Fetch::new(tasks, station, |outlet| copy(answer, first, icy, outlet))))
}

/// Where the sound and its titles go.
pub(super) struct Outlet {
    pipe: DuplexStream,
    told: mpsc::Sender<Title>,
}

impl Outlet {
    /// Hands on sound, as fast as it is taken; false once nobody takes it any more.
    pub(super) async fn sound(&mut self, bytes: &Bytes) -> bool {
        self.pipe.write_all(bytes).await.is_ok()
    }
}

/// Hands on what a server sends, without the titles that are in it, until it ends.
async fn copy(mut answer: Answer, first: Bytes, mut icy: Option<IcyExtractor>, mut outlet: Outlet) {
    let mut next = Ok(Some(first));
    let mut title = None;
    loop {
        let bytes = match next {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return,
            Err(error) => {
                return tracing::debug!(url = redact::bare_url(answer.url.as_str()), %error, "the other station's stream ended");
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
                        // One that finds no room is followed by others.
                        let _sent = outlet.told.try_send(said);
                    }
                }
            }
        }
        next = answer.next().await;
    }
}
