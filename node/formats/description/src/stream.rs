//! A stream's container and tracks, and the rules that follow from them.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Codec, Container, TrackDescription};

/// The containers that the text names. For the others, the codec implies the container.
const CONTAINER_NAMES: [(Container, &str); 3] =
    [(Container::Ogg, "ogg"), (Container::WebM, "webm"), (Container::Ts, "mpegts")];
const TRACK_SEPARATOR: &str = " + ";
const BIT_RATE_UNIT: &str = " kbit/s";

/// The format of a stream. The default describes a stream whose format is not known. It is serialized as its text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamDescription {
    container: Container,
    tracks: Arc<[TrackDescription]>,
    /// The bit rate of MPEG audio, while it is constant.
    kbit_per_s: Option<u32>,
}

impl StreamDescription {
    /// A stream with these tracks.
    pub fn new(container: Container, tracks: impl IntoIterator<Item = TrackDescription>) -> Self {
        Self { container, tracks: tracks.into_iter().collect(), kbit_per_s: None }
    }

    /// A stream with one audio track.
    #[must_use]
    pub fn audio(container: Container, codec: Codec, rate_hz: u32, channels: u32) -> Self {
        Self::new(container, [TrackDescription::audio(codec, rate_hz, channels)])
    }

    /// The same stream at a constant bit rate, or at a variable one.
    #[must_use]
    pub fn with_bit_rate(self, kbit_per_s: Option<u32>) -> Self {
        Self { kbit_per_s, ..self }
    }

    /// The parts that a decoder is set up for. The bit rate may change at any frame.
    #[must_use]
    pub fn without_bit_rate(&self) -> Self {
        self.clone().with_bit_rate(None)
    }

    /// Whether nothing is known about the stream.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.container == Container::Bytes && self.tracks.is_empty()
    }

    /// The container.
    #[must_use]
    pub fn container(&self) -> Container {
        self.container
    }

    /// The tracks, in the container's order.
    #[must_use]
    pub fn tracks(&self) -> &[TrackDescription] {
        &self.tracks
    }

    /// The constant bit rate, if the frames state one.
    #[must_use]
    pub fn kbit_per_s(&self) -> Option<u32> {
        self.kbit_per_s
    }

    /// Whether any track has this codec.
    #[must_use]
    pub fn has_codec(&self, codec: Codec) -> bool {
        self.tracks.iter().any(|track| track.codec() == codec)
    }

    /// The track of a stream that has nothing but one audio track.
    #[must_use]
    pub fn only_audio(&self) -> Option<&TrackDescription> {
        self.tracks.first().filter(|track| self.tracks.len() == 1 && track.is_audio())
    }

    /// The sample rate and the number of channels of the first audio track.
    #[must_use]
    pub fn rate_and_channels(&self) -> Option<(u32, u32)> {
        self.tracks.iter().find(|track| track.is_audio())?.rate_and_channels()
    }

    /// The first video track whose size is known.
    #[must_use]
    pub fn picture(&self) -> Option<&TrackDescription> {
        self.tracks.iter().find(|track| track.picture_size().is_some())
    }

    /// The width and the height of [`Self::picture`].
    #[must_use]
    pub fn picture_size(&self) -> Option<(u16, u16)> {
        self.picture()?.picture_size()
    }

    /// Whether the stream has video, but no audio.
    #[must_use]
    pub fn is_video_only(&self) -> bool {
        self.picture().is_some() && self.tracks.len() == 1
    }

    /// Whether silence makes the source send almost no data, so that it looks like a stall.
    #[must_use]
    pub fn is_quiet_when_silent(&self) -> bool {
        self.has_codec(Codec::Flac)
    }

    /// Whether the frames' durations add up to the play time. That holds for a single audio track, and for video other
    /// than Theora.
    #[must_use]
    pub fn is_timed(&self) -> bool {
        self.only_audio().is_some() || (self.picture().is_some() && self.container != Container::Ogg)
    }

    /// Icecast's `subtype`: the codecs of an Ogg stream, such as `Theora/Vorbis`. Empty for other containers.
    #[must_use]
    pub fn icecast_subtype(&self) -> String {
        let name = |track: &TrackDescription| match track.codec() {
            _ if self.container != Container::Ogg => None,
            Codec::Theora => Some("Theora"),
            Codec::Vorbis => Some("Vorbis"),
            Codec::Opus => Some("Opus"),
            Codec::Flac => Some("FLAC"),
            Codec::Speex => Some("Speex"),
            _ => None,
        };
        self.tracks.iter().filter_map(name).collect::<Vec<_>>().join("/")
    }
}

impl fmt::Display for StreamDescription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        if let Some((_, name)) = CONTAINER_NAMES.iter().find(|(container, _)| *container == self.container) {
            f.write_str(name)?;
            separator = " ";
        }
        for track in self.tracks.iter() {
            write!(f, "{separator}{track}")?;
            separator = TRACK_SEPARATOR;
        }
        self.kbit_per_s.map_or(Ok(()), |rate| write!(f, " {rate}{BIT_RATE_UNIT}"))
    }
}

/// Parsing cannot fail, because a later release may report a format that this one does not know.
impl From<&str> for StreamDescription {
    fn from(text: &str) -> Self {
        let bit_rate = text.strip_suffix(BIT_RATE_UNIT).and_then(|text| text.rsplit_once(' '));
        let (text, kbit_per_s) = match bit_rate.map(|(before, rate)| (before, rate.parse())) {
            Some((before, Ok(rate))) => (before, Some(rate)),
            _ => (text, None),
        };
        let (first_word, rest) = text.split_once(' ').unwrap_or((text, ""));
        let (container, tracks) = match CONTAINER_NAMES.iter().find(|(_, name)| *name == first_word) {
            Some((container, _)) => (*container, rest),
            None => (implied_container(Codec::named(first_word)), text),
        };
        let tracks = tracks.split(TRACK_SEPARATOR).filter(|track| !track.is_empty()).map(TrackDescription::parse);
        Self::new(container, tracks).with_bit_rate(kbit_per_s)
    }
}

fn implied_container(codec: Codec) -> Container {
    match codec {
        Codec::Mp1 | Codec::Mp2 | Codec::Mp3 => Container::Mp3,
        Codec::Aac => Container::Adts,
        Codec::Flac => Container::Flac,
        _ => Container::Bytes,
    }
}

impl Serialize for StreamDescription {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for StreamDescription {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(String::deserialize(deserializer)?.as_str().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> StreamDescription {
        let description = StreamDescription::from(text);
        assert_eq!(description.to_string(), text);
        description
    }

    #[test]
    fn text_gives_the_description_that_a_parser_builds() {
        let mp3 = StreamDescription::audio(Container::Mp3, Codec::Mp3, 44_100, 1);
        assert_eq!(parsed("mp3 44100 Hz mono 64 kbit/s"), mp3.clone().with_bit_rate(Some(64)));
        assert_eq!(parsed("mp3 44100 Hz mono 64 kbit/s").without_bit_rate(), mp3);
        assert_eq!(parsed("aac 48000 Hz"), StreamDescription::audio(Container::Adts, Codec::Aac, 48_000, 0));
        let tracks = [TrackDescription::video(Codec::H264, 1_280, 720), TrackDescription::audio(Codec::Aac, 48_000, 6)];
        assert_eq!(
            parsed("mpegts h264 1280x720 + aac 48000 Hz 6 channels"),
            StreamDescription::new(Container::Ts, tracks)
        );
        assert_eq!(parsed(""), StreamDescription::default());
    }

    #[test]
    fn unknown_text_is_kept() {
        for text in ["mpegts", "mpegts hevc + aac-latm", "mp4 xhe-aac 48 kHz", "ogg vorbis", "a kbit/s", "webm 1x2 3x"]
        {
            let description = parsed(text);
            assert!(!description.is_empty() && !description.is_timed(), "{text}");
        }
    }

    #[test]
    fn rules_depend_on_codecs_and_not_on_spelling() {
        let matroska = parsed("webm mpeg4/iso/avc 640x360 + mpeg/l3 44100 Hz stereo");
        assert!(matroska.has_codec(Codec::H264) && matroska.has_codec(Codec::Mp3) && matroska.is_timed());
        assert!(!matroska.is_video_only() && parsed("webm vp8 640x360").is_video_only());
        assert!(parsed("ogg flac 44100 Hz stereo").is_quiet_when_silent());
        assert!(!parsed("webm x-flac-like 44100 Hz stereo").is_quiet_when_silent());
        assert!(!parsed("ogg theora 16x16 + vorbis 48000 Hz stereo").is_timed());
    }

    #[test]
    fn icecast_fields_follow_from_the_description() {
        for (text, subtype, format) in [
            ("mp3 44100 Hz mono 64 kbit/s", "", Some((44_100, 1))),
            ("ogg theora 16x16 + vorbis 48000 Hz stereo", "Theora/Vorbis", Some((48_000, 2))),
            ("webm opus 48000 Hz 6 channels", "", Some((48_000, 6))),
            ("", "", None),
        ] {
            assert_eq!((parsed(text).icecast_subtype().as_str(), parsed(text).rate_and_channels()), (subtype, format));
        }
    }
}
