//! The JSON of AzuraCast's now-playing API. Times are in seconds since 1970.
//!
//! Apps parse these objects strictly, so every field is present and has AzuraCast's type, even where autoradio has no
//! such feature.

use autoradio_placement::reports::song::Song;
use md5::{Digest, Md5};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    broadcast::{Broadcast, Stream},
    schedule::timestamp,
    stations::derived_id,
};

/// The title that AzuraCast reports for a station that is off air.
const OFFLINE_TEXT: &str = "Station Offline";

/// A JSON array that is always empty.
type EmptyList = [(); 0];

/// The details of a request that appear in the response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rendering<'a> {
    /// The node's URL as the client sees it, without a trailing slash.
    pub(crate) base: &'a str,
    pub(crate) timezone: &'a str,
    pub(crate) now_ms: u64,
}

/// The state of one station.
#[derive(Debug, Serialize)]
pub(crate) struct NowPlaying<'a> {
    station: Station<'a>,
    listeners: Listeners,
    live: Live<'a>,
    now_playing: CurrentPlay<'a>,
    playing_next: Option<QueuedPlay<'a>>,
    song_history: Vec<Play<'a>>,
    is_online: bool,
    /// Some clients reject a pushed message without it.
    cache: &'static str,
}

#[derive(Debug, Serialize)]
pub(crate) struct Station<'a> {
    id: u32,
    name: &'a str,
    shortcode: &'a str,
    description: &'a str,
    frontend: &'static str,
    backend: &'static str,
    timezone: &'a str,
    listen_url: String,
    url: &'a str,
    public_player_url: String,
    playlist_pls_url: String,
    playlist_m3u_url: String,
    is_public: bool,
    requests_enabled: bool,
    mounts: Vec<Mount<'a>>,
    remotes: EmptyList,
    hls_enabled: bool,
    hls_is_default: bool,
    hls_url: Option<String>,
    hls_listeners: u64,
}

#[derive(Debug, Serialize)]
struct Mount<'a> {
    id: u32,
    name: &'a str,
    url: String,
    bitrate: Option<u64>,
    format: Option<&'static str>,
    listeners: Listeners,
    path: &'a str,
    is_default: bool,
}

#[derive(Debug, Serialize)]
struct Listeners {
    total: u64,
    unique: u64,
    current: u64,
}

#[derive(Debug, Serialize)]
struct Live<'a> {
    is_live: bool,
    streamer_name: &'a str,
    broadcast_start: Option<u64>,
    art: (),
}

#[derive(Debug, Serialize)]
struct CurrentPlay<'a> {
    #[serde(flatten)]
    play: Play<'a>,
    elapsed: u64,
    remaining: u64,
}

#[derive(Debug, Serialize)]
struct QueuedPlay<'a> {
    #[serde(flatten)]
    play: Play<'a>,
    cued_at: u64,
}

#[derive(Debug, Serialize)]
struct Play<'a> {
    sh_id: u64,
    played_at: u64,
    duration: u64,
    playlist: &'a str,
    streamer: &'a str,
    is_request: bool,
    song: Track<'a>,
}

#[derive(Debug, Serialize)]
pub(super) struct Track<'a> {
    id: String,
    art: String,
    custom_fields: EmptyList,
    text: &'a str,
    artist: &'a str,
    title: &'a str,
    album: &'a str,
    genre: &'a str,
    isrc: &'a str,
    lyrics: &'static str,
}

impl<'a> NowPlaying<'a> {
    pub(crate) fn of(broadcast: &'a Broadcast<'_>, rendering: Rendering<'a>) -> Self {
        let play =
            |song: Option<&'a Song>, duration_ms| Play::of(song, duration_ms, broadcast.art(song).url(rendering.base));
        let track = broadcast.current.as_ref().and_then(|song| song.track.as_ref());
        let (current, live) =
            (play(broadcast.current.as_ref(), track.map_or(0, |track| track.length_ms)), broadcast.live.as_ref());
        let elapsed =
            if current.played_at == 0 { 0 } else { (rendering.now_ms / 1_000).saturating_sub(current.played_at) };
        Self {
            station: Station::of(broadcast, rendering),
            listeners: Listeners::of(broadcast.listeners()),
            live: Live {
                is_live: live.is_some(),
                streamer_name: live.map_or("", |live| live.streamer.as_str()),
                broadcast_start: live.and_then(|live| live.since_ms).map(|since_ms| since_ms / 1_000),
                art: (),
            },
            now_playing: CurrentPlay { remaining: current.duration.saturating_sub(elapsed), play: current, elapsed },
            playing_next: broadcast.next.as_ref().map(|song| QueuedPlay { play: play(Some(song), 0), cued_at: 0 }),
            song_history: broadcast.history.iter().map(|it| play(Some(&it.song), it.duration_ms)).collect(),
            is_online: broadcast.current.is_some(),
            cache: "event",
        }
    }
}

impl<'a> Station<'a> {
    pub(crate) fn of(broadcast: &'a Broadcast<'_>, Rendering { base, timezone, .. }: Rendering<'a>) -> Self {
        let default = broadcast.stream(&broadcast.station.default_mount);
        let hls_url = default.hls_url(base).or_else(|| broadcast.streams().find_map(|stream| stream.hls_url(base)));
        Self {
            id: broadcast.station.id,
            name: &broadcast.source.name,
            shortcode: &broadcast.station.shortcode,
            description: &broadcast.source.description,
            frontend: "icecast",
            backend: "none",
            timezone,
            listen_url: default.url(base, ""),
            url: broadcast.website.as_deref().unwrap_or_default(),
            public_player_url: default.page_url(base),
            playlist_pls_url: default.url(base, ".pls"),
            playlist_m3u_url: default.url(base, ".m3u"),
            is_public: true,
            requests_enabled: broadcast.takes_requests,
            mounts: broadcast.streams().map(|stream| Mount::of(stream, stream.mount == default.mount, base)).collect(),
            remotes: [],
            hls_enabled: hls_url.is_some(),
            hls_is_default: false,
            hls_url,
            hls_listeners: 0,
        }
    }
}

impl<'a> Mount<'a> {
    fn of(stream: &'a Stream<'_>, is_default: bool, base: &str) -> Self {
        Self {
            id: derived_id(stream.mount),
            name: &stream.name,
            url: stream.url(base, ""),
            bitrate: stream.bitrate_kbit_per_s,
            format: stream.format.map(|format| if format == "vorbis" { "ogg" } else { format }),
            listeners: Listeners::of(stream.listeners),
            path: stream.mount.as_str(),
            is_default,
        }
    }
}

impl Listeners {
    /// Nodes exchange only counts, so the number of distinct listeners is unknown.
    fn of(count: u64) -> Self {
        Self { total: count, unique: count, current: count }
    }
}

impl<'a> Play<'a> {
    /// Without a song, the play is AzuraCast's placeholder for a station that is off air.
    fn of(song: Option<&'a Song>, duration_ms: u64, art: String) -> Self {
        let offline = autoradio_text::Tags { title: OFFLINE_TEXT, ..autoradio_text::Tags::default() };
        let (text, tags) = song.map_or((OFFLINE_TEXT, offline), |song| (song.title.text(), song.title.tags()));
        let played_at = song.map_or(0, |song| song.started_ms / 1_000);
        Self {
            sh_id: played_at,
            played_at,
            duration: duration_ms.saturating_add(500) / 1_000,
            playlist: song.and_then(|song| song.track.as_ref()).map_or("", |track| track.playlist.as_str()),
            streamer: song.map_or("", |song| song.streamer.as_str()),
            is_request: song.and_then(|song| song.track.as_ref()).is_some_and(|track| track.is_request),
            song: Track::of(text, tags, "", art),
        }
    }
}

impl<'a> Track<'a> {
    pub(super) fn of(text: &'a str, tags: autoradio_text::Tags<'a>, genre: &'a str, art: String) -> Self {
        Self {
            id: format!("{:032x}", u128::from_be_bytes(Md5::digest(text).into())),
            art,
            custom_fields: [],
            text,
            artist: tags.artist,
            title: tags.title,
            album: tags.album,
            genre,
            isrc: tags.isrc,
            lyrics: "",
        }
    }
}

/// The content of the static text file: the current song, or the station's name if the source sends no title.
pub(crate) fn song_text(broadcast: &Broadcast<'_>) -> String {
    let text = broadcast.current.as_ref().map_or(OFFLINE_TEXT, |song| song.title.text());
    if text.is_empty() { broadcast.source.name.clone() } else { text.to_owned() }
}

/// The response to `/api/time`.
pub(crate) fn time(now_ms: u64) -> Value {
    let format = |pattern: &str| timestamp(now_ms).strftime(pattern).to_string();
    json!({
        "timestamp": now_ms / 1_000,
        "utc_datetime": format("%Y-%m-%d %H:%M:%S"),
        "utc_date": format("%B %-d, %Y"),
        "utc_time": format("%-I:%M%P"),
        "utc_json": format!("{}.{:03}000Z", format("%Y-%m-%dT%H:%M:%S"), now_ms % 1_000),
    })
}
