//! Parses the tracks and the time code scale from a WebM header.

use autoradio_description::{Container, Content, StreamDescription, TrackDescription};
use serde::{Deserialize, Serialize};

use super::{
    ebml::{self, id},
    lacing::vorbis_headers,
};
use crate::{aac_config::AacConfig, h264::AvcConfig, ogg::Codec};

/// Default length of a tick in nanoseconds (RFC 9559 §5.1.2.9).
const TIMECODE_SCALE: u64 = 1_000_000;
/// Maximum number of tracks that are read, which bounds the per-track state. Live streams have far fewer.
const TRACKS_MAX: usize = 32;
/// A video track's type (RFC 9559 §5.1.4.1.3).
pub(crate) const TYPE_VIDEO: u64 = 1;
/// The WebM track type value for audio.
pub(crate) const TYPE_AUDIO: u64 = 2;

/// A track's number, codec id and private data. For Vorbis, the private data is the identification and setup headers.
pub(crate) type TrackEntry<'a> = (u64, &'a str, [&'a [u8]; 2]);

/// The parameters that must match for one stream to continue another. UIDs, names and muxer versions are excluded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Setup {
    /// Length of a tick in nanoseconds.
    pub(crate) scale_ns: u64,
    /// Sorted by track number.
    tracks: Vec<Track>,
}

/// A TrackEntry (RFC 9559 §5.1.4.1).
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Track {
    number: u64,
    kind: u64,
    codec: String,
    private: Private,
    delay_ns: u64,
    encodings: Vec<u8>,
    audio: Option<Audio>,
    video: Option<Video>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Audio {
    rate_hz: f64,
    output_rate_hz: Option<f64>,
    channels: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Video {
    width: u64,
    height: u64,
    /// The complete payload of the Video element.
    settings: Vec<u8>,
}

/// CodecPrivate, without the parts that may differ between compatible streams.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
enum Private {
    #[default]
    None,
    Whole(Vec<u8>),
    /// The Vorbis identification and setup headers. The comment header is left out, because it changes with every
    /// title.
    Vorbis {
        identification: Vec<u8>,
        setup: Vec<u8>,
    },
}

impl Setup {
    /// Parses a header frame. Returns `None` if no track is usable.
    pub(crate) fn of_header(header: &[u8]) -> Option<Self> {
        let segment = ebml::child(header, id::SEGMENT)?;
        let scale = ebml::child(segment, id::INFO).and_then(|info| ebml::child(info, id::TIMECODE_SCALE));
        let scale_ns = scale.and_then(ebml::uint).filter(|&scale| scale > 0);
        let entries = ebml::children(ebml::child(segment, id::TRACKS)?).filter(|child| child.id == id::TRACK_ENTRY);
        let mut tracks: Vec<_> =
            entries.take(TRACKS_MAX).map(|entry| Track::new(entry.payload)).filter(|track| track.number > 0).collect();
        tracks.sort_by_key(|track| track.number);
        (!tracks.is_empty()).then_some(Self { scale_ns: scale_ns.unwrap_or(TIMECODE_SCALE), tracks })
    }

    /// Whether a track with this number exists.
    pub(crate) fn has_track(&self, number: u64) -> bool {
        self.tracks.iter().any(|track| track.number == number)
    }

    /// Returns the only track, or `None` if there are several tracks or the track has content encodings.
    pub(crate) fn only_track(&self) -> Option<TrackEntry<'_>> {
        let [track] = &self.tracks[..] else { return None };
        track.entry()
    }

    fn first(&self, kind: u64) -> Option<&Track> {
        self.tracks.iter().find(|track| track.kind == kind)
    }

    /// The first video track, unless it has content encodings.
    pub(crate) fn video(&self) -> Option<TrackEntry<'_>> {
        self.first(TYPE_VIDEO)?.entry()
    }

    /// The first audio track, unless it has content encodings.
    pub(crate) fn audio(&self) -> Option<TrackEntry<'_>> {
        self.first(TYPE_AUDIO)?.entry()
    }

    /// Whether the first audio track is decoded at a higher sample rate than it is coded at, as HE-AAC is.
    pub(crate) fn is_upsampled(&self) -> bool {
        let audio = self.first(TYPE_AUDIO).and_then(|track| track.audio.as_ref());
        audio.is_some_and(|audio| audio.output_rate_hz > Some(audio.rate_hz))
    }

    /// The width and height of the first video track, in pixels.
    pub(crate) fn picture_size(&self) -> Option<(u16, u16)> {
        let video = self.first(TYPE_VIDEO)?.video.as_ref()?;
        Some((video.width.try_into().ok()?, video.height.try_into().ok()?))
    }

    /// The configuration of the first video track, if it is H.264.
    pub(crate) fn avc_config(&self) -> Option<AvcConfig> {
        self.first(TYPE_VIDEO)?.avc_config()
    }

    /// The number of the track whose key frames a listener has to wait for.
    pub(crate) fn video_track(&self) -> Option<u64> {
        self.first(TYPE_VIDEO).map(|track| track.number)
    }

    /// Converts microseconds to ticks, rounding to the nearest.
    pub(crate) fn ticks(&self, us: u64) -> i64 {
        let ticks = (u128::from(us) * 1000 + u128::from(self.scale_ns) / 2) / u128::from(self.scale_ns);
        i64::try_from(ticks).unwrap_or(i64::MAX)
    }

    /// Converts ticks to microseconds. Negative values give 0.
    pub(crate) fn us(&self, ticks: i64) -> u64 {
        let us = u128::from(u64::try_from(ticks).unwrap_or(0)) * u128::from(self.scale_ns) / 1000;
        u64::try_from(us).unwrap_or(u64::MAX)
    }

    /// Converts ticks of `other` to ticks of this stream, rounding up.
    pub(crate) fn ticks_of(&self, ticks: i64, other: &Self) -> i64 {
        let ns = i128::from(ticks) * i128::from(other.scale_ns);
        let scale = i128::from(self.scale_ns);
        i64::try_from((ns + scale - 1).div_euclid(scale)).unwrap_or(i64::MAX)
    }

    /// Returns a description such as `webm vp8 640x480 + vorbis 48000 Hz stereo`.
    pub(crate) fn describe(&self) -> StreamDescription {
        StreamDescription::new(Container::WebM, self.tracks.iter().map(Track::describe))
    }
}

impl PartialEq for Track {
    /// Compares two tracks, ignoring values that differ between encoders but do not change how packets are decoded.
    /// These are Opus's codec delay and input sample rate, and the video parameters that each key frame repeats.
    fn eq(&self, other: &Self) -> bool {
        fn compare<T: PartialEq>(one: Option<T>, other: Option<T>) -> Option<bool> {
            Some(one? == other?)
        }
        let decodes_alike = compare(self.opus_setup(), other.opus_setup())
            .or_else(|| compare(self.aac_setup(), other.aac_setup()))
            .or_else(|| compare(self.video_setup(), other.video_setup()))
            .unwrap_or_else(|| {
                (&self.private, self.delay_ns) == (&other.private, other.delay_ns)
                    && (&self.audio, &self.video) == (&other.audio, &other.video)
            });
        decodes_alike
            && (self.number, self.kind, &self.codec) == (other.number, other.kind, &other.codec)
            && self.encodings == other.encodings
    }
}

impl Track {
    fn entry(&self) -> Option<TrackEntry<'_>> {
        let private: [&[u8]; 2] = match &self.private {
            Private::None => [&[], &[]],
            Private::Whole(whole) => [whole, &[]],
            Private::Vorbis { identification, setup } => [identification, setup],
        };
        self.encodings.is_empty().then_some((self.number, &self.codec, private))
    }

    fn avc_config(&self) -> Option<AvcConfig> {
        let (_, "V_MPEG4/ISO/AVC", [record, _]) = self.entry()? else { return None };
        AvcConfig::parse(record)
    }

    /// The picture size and, for H.264, the size of the lengths before NAL units.
    fn video_setup(&self) -> Option<(u64, u64, usize)> {
        let length_bytes = match self.codec.as_str() {
            "V_VP8" | "V_VP9" | "V_AV1" => 0,
            _ => self.avc_config()?.length_bytes,
        };
        self.video.as_ref().map(|video| (video.width, video.height, length_bytes))
    }

    fn aac_setup(&self) -> Option<(AacConfig, &Option<Audio>)> {
        let (_, "A_AAC", [config, _]) = self.entry()? else { return None };
        Some((AacConfig::parse(config)?, &self.audio))
    }

    fn opus_setup(&self) -> Option<Vec<u8>> {
        let ("A_OPUS", Private::Whole(head)) = (self.codec.as_str(), &self.private) else { return None };
        Codec::of(head).setup(std::slice::from_ref(head))
    }

    fn new(entry: &[u8]) -> Self {
        let mut track = Self::default();
        let mut private: &[u8] = &[];
        for child in ebml::children(entry) {
            let number = || ebml::uint(child.payload).unwrap_or(0);
            match child.id {
                id::TRACK_NUMBER => track.number = number(),
                id::TRACK_TYPE => track.kind = number(),
                id::CODEC_DELAY => track.delay_ns = number(),
                id::CODEC_ID => track.codec = String::from_utf8_lossy(child.payload).trim_end_matches('\0').to_owned(),
                id::CODEC_PRIVATE => private = child.payload,
                id::CONTENT_ENCODINGS => track.encodings = child.payload.to_vec(),
                id::AUDIO => track.audio = Some(Audio::new(child.payload)),
                id::VIDEO => track.video = Some(Video::new(child.payload)),
                _ => {}
            }
        }
        track.private = Private::new(&track.codec, private);
        track
    }

    fn describe(&self) -> TrackDescription {
        // Codec ids look like `V_VP8`, `A_OPUS` or `A_AAC/MPEG4/LC` (RFC 9559 §5.1.4.1.21). They are untrusted, so
        // filter them before they reach a terminal.
        let name = self.codec.split_once('_').map_or(self.codec.as_str(), |(_, name)| name);
        let codec: String = name.chars().filter(char::is_ascii_graphic).take(32).collect();
        let bounded = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
        let content = match (&self.video, &self.audio) {
            (Some(video), _) if self.kind == TYPE_VIDEO => {
                Content::Video { width: bounded(video.width), height: bounded(video.height) }
            }
            (_, Some(audio)) if self.kind == TYPE_AUDIO => {
                Content::Audio { rate_hz: audio.rate_hz as u32, channels: bounded(audio.channels) }
            }
            _ => Content::Unparsed,
        };
        TrackDescription::named(codec.to_ascii_lowercase(), content)
    }
}

impl Audio {
    fn new(payload: &[u8]) -> Self {
        // Start from the default values in RFC 9559 §5.1.4.1.29.
        let mut audio = Self { rate_hz: 8000.0, output_rate_hz: None, channels: 1 };
        for child in ebml::children(payload) {
            match child.id {
                id::SAMPLING_FREQUENCY => audio.rate_hz = ebml::float(child.payload).unwrap_or(0.0),
                id::OUTPUT_SAMPLING_FREQUENCY => audio.output_rate_hz = ebml::float(child.payload),
                id::CHANNELS => audio.channels = ebml::uint(child.payload).unwrap_or(0),
                _ => {}
            }
        }
        audio
    }
}

impl Video {
    fn new(payload: &[u8]) -> Self {
        let number = |id| ebml::child(payload, id).and_then(ebml::uint).unwrap_or(0);
        Self { width: number(id::PIXEL_WIDTH), height: number(id::PIXEL_HEIGHT), settings: payload.to_vec() }
    }
}

impl Private {
    fn new(codec: &str, bytes: &[u8]) -> Self {
        match vorbis_headers(bytes).filter(|_| codec == "A_VORBIS") {
            Some([identification, _, setup]) => {
                Self::Vorbis { identification: identification.to_vec(), setup: setup.to_vec() }
            }
            None if bytes.is_empty() => Self::None,
            None => Self::Whole(bytes.to_vec()),
        }
    }
}
