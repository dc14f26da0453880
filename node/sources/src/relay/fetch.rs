//! Follows a URL through playlists to a stream, and delivers the stream's audio and titles.

use std::{collections::BTreeMap, time::Duration};

use autoradio_media::Container;
use autoradio_text::{Title, redact};
use tokio::{
    io::{DuplexStream, duplex},
    sync::{mpsc, oneshot},
    time::{Instant, sleep_until, timeout_at},
};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};
use url::Url;

use super::{
    audio::Audio,
    client::Client,
    error::FetchError,
    hls::{Hls, StartAt},
    played_files::{EntryId, EntryIds, Played},
    response::{UpstreamResponse, in_time},
    rules::{BodyKind, PlaylistContents},
    sink::FetchSink,
};

/// The maximum number of URLs requested for one stream, including nested playlists and entries that fail.
const REQUESTS_MAX: usize = 20;
/// The maximum number of playlists that lead to a stream. An ASX that names a PLS that names an HLS stream needs four.
const NESTING_MAX: usize = 5;
/// The timeout from the first request to the first audio. It allows for two playlist entries that do not respond.
const OPEN_TIMEOUT: Duration = Duration::from_secs(15);
/// The minimum time between the starts of two files, so that a tiny file does not cause a flood of requests.
const FILE_INTERVAL: Duration = Duration::from_secs(1);
/// The size of the pipe from a live server to the mount's log. The pipe has room for the data of several reads.
const PIPE_BYTES: usize = 64 * 1024;
/// The size of the pipe for audio that the node slows down to real time. A read of several seconds would be followed by
/// a pause that looks like a stall, and titles would run ahead of the audio.
const SHORT_PIPE_BYTES: usize = 2 * 1024;
/// The size of the pipe for a single file. It holds an hour at 128 kbit/s, because servers disconnect slow readers.
const FILE_PIPE_BYTES: usize = 64 << 20;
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
    /// Whether the server is known to send in real time. HLS segments and files arrive at line speed.
    pub(super) is_real_time: bool,
    /// Whether the stream is one finished file, which plays once.
    pub(super) is_single_file: bool,
}

impl Station {
    fn of(response: &UpstreamResponse, content_type: &str, is_segmented: bool) -> Self {
        let (url, address) = (redact::bare_url(response.url.as_str()), response.from.to_string());
        let is_real_time = !is_segmented && response.has_icy_headers();
        let (content_type, ice) = (content_type.into(), response.head.ice());
        Self { url, address, content_type, ice, is_segmented, is_real_time, is_single_file: false }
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
    /// Holds the reason once `bytes` has ended, if the stream failed.
    pub(super) failure: oneshot::Receiver<FetchError>,
    /// The task that fills `bytes`. Dropping it closes the connection.
    pub(super) copy_task: AbortOnDropHandle<()>,
}

/// A stream that is ready to be copied.
enum Stream {
    Direct(Box<Audio>, EntryId),
    Segmented(Box<Hls>),
}

enum Step {
    Stream(Stream, Station),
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
        let url = Url::parse(url).map_err(|error| FetchError::Url(error.to_string()))?;
        let client = client.for_attempt(&url);
        let (stream, mut station) = resolve(&client, &url, start).await?;
        let own_entry = EntryIds::default().assign(&url);
        let is_single_file = client.plays_file_once
            && matches!(&stream, Stream::Direct(audio, entry) if audio.is_file() && *entry == own_entry);
        station.is_single_file = is_single_file;
        let (bytes, pipe) = duplex(match station.is_real_time {
            true => PIPE_BYTES,
            false if is_single_file => FILE_PIPE_BYTES,
            false => SHORT_PIPE_BYTES,
        });
        let (title_sender, titles) = mpsc::channel(TITLES_MAX);
        let (failure_sender, failure) = oneshot::channel();
        let mut sink = FetchSink::new(pipe, title_sender.clone());
        let copy_task = AbortOnDropHandle::new(tasks.spawn(async move {
            let copied = match stream {
                Stream::Segmented(hls) => hls.run(&mut sink).await,
                Stream::Direct(mut audio, _) if is_single_file => {
                    audio.copy_to(&mut sink).await.and_then(|played| played.map(drop).ok_or(FetchError::Truncated))
                }
                Stream::Direct(audio, entry) => copy(&client, &url, (audio, entry), &mut sink).await,
            };
            // `sink` is still open here, so the reason arrives before `bytes` ends.
            if let Err(error) = copied
                && let Err(error) = failure_sender.send(error)
            {
                tracing::debug!(%error, "an upstream stream failed after the relay had left it");
            }
        }));
        Ok(Self { station, bytes, titles, title_sender, failure, copy_task })
    }
}

/// Finds the first stream behind `url`. Entries that were played are skipped, until nothing playable follows them.
async fn resolve(client: &Client, url: &Url, start: StartAt) -> Result<(Stream, Station), FetchError> {
    let (deadline, mut skipped) = (Instant::now() + OPEN_TIMEOUT, Vec::new());
    match first_stream(client, url, start, deadline, &mut skipped).await {
        Ok(Some(stream)) => return Ok(stream),
        // A single file is an announcement. Repeating it would hide the failure of the stream after it.
        Err(error) if matches!(skipped[..], [] | [Played::File]) => return Err(error),
        // A live stream that ended is tried again without the announcement before it.
        Ok(None) | Err(_) if skipped.contains(&Played::FileOrStream) => client.played_files.forget_streams(),
        Ok(None) | Err(_) => client.played_files.clear(),
    }
    let stream = first_stream(client, url, start, deadline, &mut skipped).await?;
    stream.ok_or_else(|| FetchError::Playlist("the playlist lists no stream".into()))
}

/// Tries the entries of nested playlists in order, and adds those that were played already to `skipped`. The error is
/// that of the first entry after the skipped ones. Returns `None` if there is no such entry.
async fn first_stream(
    client: &Client,
    url: &Url,
    start: StartAt,
    deadline: Instant,
    skipped: &mut Vec<Played>,
) -> Result<Option<(Stream, Station)>, FetchError> {
    let (mut stack, mut ids, mut first_error, mut requests) = (vec![(url.clone(), 0)], EntryIds::default(), None, 0);
    while let Some((url, depth)) = stack.pop() {
        let entry = ids.assign(&url);
        if let Some(played) = client.played_files.get(&entry).filter(|_| depth > 0) {
            skipped.push(played);
            first_error = None;
            continue;
        }
        if requests == REQUESTS_MAX {
            return Err(first_error.unwrap_or(FetchError::RedirectLoop));
        }
        requests += 1;
        match timeout_at(deadline, step(client, &url, entry, start)).await {
            Ok(Ok(Step::Stream(stream, station))) => return Ok(Some((stream, station))),
            Ok(Ok(Step::Urls(_))) if depth == NESTING_MAX => {
                first_error = first_error.or(Some(FetchError::RedirectLoop));
            }
            Ok(Ok(Step::Urls(urls))) => stack.extend(urls.into_iter().rev().map(|url| (url, depth + 1))),
            Ok(Err(error)) => first_error = first_error.or(Some(error)),
            Err(_) => return Err(first_error.unwrap_or(FetchError::TimedOut { what: "the stream to start" })),
        }
    }
    first_error.map_or(Ok(None), Err)
}

/// Requests one URL, and decides by the bytes of the response whether it is a playlist or audio.
async fn step(client: &Client, url: &Url, entry: EntryId, start: StartAt) -> Result<Step, FetchError> {
    let mut response = client.get(url).await?;
    let kind = in_time("the first audio", response.kind()).await?;
    if kind != BodyKind::Text {
        let audio = in_time("the first audio", Audio::open(response, kind)).await?;
        let station = Station::of(&audio.response, &audio.content_type, false);
        return Ok(Step::Stream(Stream::Direct(Box::new(audio), entry), station));
    }
    match response.playlist().await? {
        PlaylistContents::Urls(urls) => Ok(Step::Urls(urls)),
        PlaylistContents::Media(list) => {
            // Most HLS segments are AAC. The parser detects the real format.
            let station = Station::of(&response, "audio/aac", true);
            let hls = Hls::open(client.clone(), response.url.clone(), list, start).await?;
            Ok(Step::Stream(Stream::Segmented(Box::new(hls)), station))
        }
    }
}

/// Copies a stream to `sink`. After a file, it continues with the next stream behind `url` if that has the same
/// container. Otherwise the relay reconnects, and so reaches that stream.
async fn copy(
    client: &Client,
    url: &Url,
    (mut audio, mut entry): (Box<Audio>, EntryId),
    sink: &mut FetchSink,
) -> Result<(), FetchError> {
    loop {
        let next_at = Instant::now() + FILE_INTERVAL;
        let Some(played) = audio.copy_to(sink).await? else { return Ok(()) };
        client.played_files.record(entry, played);
        if played == Played::FileOrStream {
            // Reconnect, because only a new connection skips the audio that a live server sends again.
            return Ok(());
        }
        sleep_until(next_at).await;
        let container = Container::of_mime(&audio.content_type);
        match resolve(client, url, StartAt::Usual).await? {
            (Stream::Direct(next, next_entry), _)
                if Container::of_mime(&next.content_type) == container && next.is_always_timed() =>
            {
                (audio, entry) = (next, next_entry);
            }
            _ => return Ok(()),
        }
    }
}
