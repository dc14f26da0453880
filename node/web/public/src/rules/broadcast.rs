//! Collects the state of a station from the cluster view. The page and the API both show the result.

use autoradio_description::Codec;
use autoradio_icy::{
    paths::{HLS_PLAYLIST, url_path},
    response_heads::bitrate_kbit_per_s,
};
use autoradio_machine::{Catalog, MountName, Origin};
use autoradio_placement::{
    ClusterView, MountLoad, mounts::stream_info, replication::log_holders::LogHolders, reports::song::Song,
    status::playing::playing,
};
use autoradio_text::{Title, sanitize};

use super::{
    cover::{Cover, web_url},
    requests,
    song_list::{Play, SongList},
    stations::Station,
};

/// The texts that encoders send when their user has entered nothing.
const PLACEHOLDERS: [&str; 6] =
    ["no name", "unspecified name", "unspecified description", "no description", "unnamed", "various"];
/// The audio codecs, as they appear in a log's format.
const FORMATS: [Codec; 6] = [Codec::Mp3, Codec::Aac, Codec::Opus, Codec::Vorbis, Codec::Flac, Codec::Speex];
/// The video codecs that HLS can carry, as they appear in a log's format.
const HLS_VIDEO_CODECS: [Codec; 3] = [Codec::H264, Codec::Vp9, Codec::Av1];

/// One mount of a station.
#[derive(Clone, Debug)]
pub(crate) struct Stream<'a> {
    pub(crate) mount: &'a MountName,
    pub(crate) name: String,
    pub(crate) description: String,
    pub(crate) cover: Cover,
    /// The name of one of [`FORMATS`], if known.
    pub(crate) format: Option<&'static str>,
    /// The width and height of the picture, if the stream has one.
    pub(crate) resolution: Option<(u16, u16)>,
    pub(crate) bitrate_kbit_per_s: Option<u64>,
    pub(crate) listeners: u64,
    /// Whether a listener who connects now receives audio.
    pub(crate) is_online: bool,
    has_hls: bool,
    has_own_page: bool,
}

impl<'a> Stream<'a> {
    fn of(view: &ClusterView, logs: &LogHolders<'_>, mount: &'a MountName) -> Self {
        let (catalog, on_air) = (&view.catalog, on_air(view, logs, mount));
        let settings = catalog.mounts.get(mount);
        let transcode = settings.and_then(|settings| settings.transcode.as_ref());
        let description = on_air.map(|(_, log)| log.codec.clone()).unwrap_or_default();
        let detected = FORMATS.into_iter().find(|codec| description.has_codec(*codec)).map(Codec::name);
        let format = detected.or(transcode.map(|transcode| transcode.codec.name()));
        let configured_bitrate = transcode.and_then(|transcode| transcode.bitrate_kbit_per_s).map(u64::from);
        let starts_on_demand = settings.is_some_and(|settings| {
            settings.relay.as_ref().is_some_and(|relay| relay.on_demand)
                && !playing(view, logs, mount, settings).has_failing_relay()
        });
        let resolution = description.picture_size();
        let is_hls_audio = matches!(format, Some("mp3" | "aac" | "opus" | "flac"));
        let has_hls = if resolution.is_some() {
            HLS_VIDEO_CODECS.into_iter().any(|codec| description.has_codec(codec))
                && (is_hls_audio || description.is_video_only())
        } else {
            is_hls_audio || settings.is_some_and(|settings| settings.hls_aac)
        };
        Self {
            mount,
            name: name_of(catalog, mount),
            description: detail(catalog, mount, "description").unwrap_or_default(),
            cover: Cover::of_mount(catalog, mount),
            format,
            resolution,
            bitrate_kbit_per_s: configured_bitrate
                .or_else(|| on_air.and_then(|(origin, log)| bitrate_kbit_per_s(&origin.ice, log.bitrate_bits_per_s))),
            listeners: logs.listeners(mount),
            is_online: on_air.is_some() || starts_on_demand,
            has_hls,
            has_own_page: catalog.has_own_appearance(mount),
        }
    }

    /// The URL of the stream, or of one of its playlists if `suffix` is not empty.
    pub(crate) fn url(&self, base: &str, suffix: &str) -> String {
        format!("{base}{}{suffix}", url_path(self.mount))
    }

    pub(crate) fn hls_url(&self, base: &str) -> Option<String> {
        self.has_hls.then(|| self.url(base, HLS_PLAYLIST))
    }

    /// The URL of the mount's own page if it has its own logo or colour, or else of the shared page with it selected.
    pub(crate) fn page_url(&self, base: &str) -> String {
        let parameter = if self.has_own_page { "station" } else { "mount" };
        format!("{base}/?{parameter}={}", query_value(self.mount.as_str()))
    }
}

/// Percent-encodes the value of a query parameter.
pub(crate) fn query_value(text: &str) -> String {
    autoradio_icy::target::percent_encode(text, b"/-._~")
}

/// A DJ's time on air.
#[derive(Clone, Debug)]
pub(crate) struct LiveShow {
    pub(crate) streamer: String,
    pub(crate) since_ms: Option<u64>,
}

/// The state of a station at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Broadcast<'a> {
    pub(crate) station: &'a Station,
    /// The mount from which the others are transcoded. It gives the station its name, description and cover.
    pub(crate) source: Stream<'a>,
    transcoded: Vec<Stream<'a>>,
    pub(crate) genre: Option<String>,
    pub(crate) website: Option<String>,
    pub(crate) live: Option<LiveShow>,
    /// Whether one of its playlists allows requests.
    pub(crate) takes_requests: bool,
    /// `None` while the station is off air. The title is empty if the source sends none.
    pub(crate) current: Option<Song>,
    /// The next song of a public queue.
    pub(crate) next: Option<Song>,
    /// The earlier songs, newest first.
    pub(crate) history: Vec<Play>,
}

impl<'a> Broadcast<'a> {
    /// `songs` is the list of the station's source mount.
    pub(crate) fn of(view: &ClusterView, station: &'a Station, songs: &SongList) -> Self {
        let logs = LogHolders::of_mounts(view, &station.mounts);
        let source = Stream::of(view, &logs, &station.source);
        let transcoded = station.mounts.iter().skip(1).map(|mount| Stream::of(view, &logs, mount)).collect();
        // A transcoded mount can play its own fallback while its input is off air.
        let heard = station.mounts.iter().find_map(|mount| on_air(view, &logs, mount));
        let reported = heard.map(|(_, log)| &log.song).filter(|song| !song.is_none());
        let mut history = songs.plays(reported);
        let current = match heard {
            Some(_) if reported.is_some() => Some(history.remove(0).song),
            // The source sends no title.
            Some((origin, log)) => {
                let title = if origin.plays_silence() { Title::default() } else { log.title.clone() };
                Some(Song {
                    started_ms: origin.since_ms.unwrap_or(0),
                    title,
                    streamer: streamer(origin),
                    ..Song::default()
                })
            }
            None => source.is_online.then(Song::default),
        };
        let dj = heard.map(|(origin, _)| origin).filter(|origin| is_dj(origin));
        Self {
            station,
            source,
            transcoded,
            genre: detail(&view.catalog, &station.source, "genre"),
            website: detail(&view.catalog, &station.source, "url").and_then(|url| web_url(&url)).map(String::from),
            live: dj.map(|origin| LiveShow { streamer: streamer(origin), since_ms: origin.since_ms }),
            takes_requests: requests::is_enabled(&view.catalog, &station.source),
            current,
            next: None,
            history,
        }
    }

    pub(crate) fn streams(&self) -> impl Iterator<Item = &Stream<'a>> {
        std::iter::once(&self.source).chain(&self.transcoded)
    }

    /// The stream of `mount`, which must belong to the station.
    pub(crate) fn stream(&self, mount: &MountName) -> &Stream<'a> {
        self.streams().find(|stream| stream.mount == mount).unwrap_or(&self.source)
    }

    pub(crate) fn listeners(&self) -> u64 {
        self.streams().map(|stream| stream.listeners).sum()
    }

    /// The song's own picture, or else the station's cover.
    pub(crate) fn art(&self, song: Option<&Song>) -> Cover {
        song.and_then(|song| Cover::of_title(&song.title)).unwrap_or_else(|| self.source.cover.clone())
    }
}

/// The mount's source and a log that receives its audio. The origin's log is preferred, because it has the song.
fn on_air<'a>(view: &'a ClusterView, logs: &LogHolders<'a>, mount: &MountName) -> Option<(&'a Origin, &'a MountLoad)> {
    let claim = view.catalog.origins.get(mount)?;
    Some((&*claim.origin, logs.receiving(mount, claim)?))
}

fn is_dj(origin: &Origin) -> bool {
    !origin.dj.is_empty() && !origin.is_stand_in()
}

/// The stream name that a DJ's encoder announced. A DJ's login name is not public.
pub(crate) fn streamer(origin: &Origin) -> String {
    origin.ice.get("name").filter(|_| is_dj(origin)).and_then(|name| displayed(name)).unwrap_or_default()
}

/// The mount's name for listeners: its title, the name that its source announces, or its path.
pub(crate) fn name_of(catalog: &Catalog, mount: &MountName) -> String {
    detail(catalog, mount, "name").unwrap_or_else(|| mount.as_str().trim_start_matches('/').to_owned())
}

/// A setting of the mount, or else the value that its source announces.
pub(crate) fn detail(catalog: &Catalog, mount: &MountName, key: &str) -> Option<String> {
    let configured = stream_info::configured(catalog, mount, key).map(sanitize::line);
    configured.or_else(|| displayed(stream_info::value(catalog, mount, key)?))
}

fn displayed(announced: &str) -> Option<String> {
    let text = announced.trim();
    (!text.is_empty() && !PLACEHOLDERS.iter().any(|it| it.eq_ignore_ascii_case(text))).then(|| sanitize::line(text))
}
