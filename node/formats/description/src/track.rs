//! One track of a stream.

use std::{borrow::Cow, fmt};

/// A codec, whatever its container calls it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    Mp1,
    Mp2,
    Mp3,
    Aac,
    Ac3,
    Eac3,
    Vorbis,
    Opus,
    Flac,
    Speex,
    H264,
    Theora,
    Vp8,
    Vp9,
    Av1,
    /// A codec for which autoradio has no rules.
    Other,
}

/// Each codec's usual name, followed by Matroska's names where they differ.
const NAMES: [(&str, Codec); 18] = [
    ("mp1", Codec::Mp1),
    ("mp2", Codec::Mp2),
    ("mp3", Codec::Mp3),
    ("aac", Codec::Aac),
    ("ac3", Codec::Ac3),
    ("eac3", Codec::Eac3),
    ("vorbis", Codec::Vorbis),
    ("opus", Codec::Opus),
    ("flac", Codec::Flac),
    ("speex", Codec::Speex),
    ("h264", Codec::H264),
    ("theora", Codec::Theora),
    ("vp8", Codec::Vp8),
    ("vp9", Codec::Vp9),
    ("av1", Codec::Av1),
    ("mpeg/l2", Codec::Mp2),
    ("mpeg/l3", Codec::Mp3),
    ("mpeg4/iso/avc", Codec::H264),
];

impl Codec {
    /// The codec with this name in lower case.
    #[must_use]
    pub fn named(name: &str) -> Self {
        NAMES.iter().find(|(known, _)| *known == name).map_or(Self::Other, |(_, codec)| *codec)
    }

    /// The layer of MPEG audio with this number.
    #[must_use]
    pub fn mpeg_layer(layer: u32) -> Self {
        match layer {
            1 => Self::Mp1,
            2 => Self::Mp2,
            _ => Self::Mp3,
        }
    }

    /// The usual name, in lower case.
    #[must_use]
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(_, codec)| *codec == self).map_or("unknown", |(name, _)| name)
    }
}

/// The sound or the picture that a track carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Sound.
    Audio {
        /// The sample rate.
        rate_hz: u32,
        /// The number of channels, or 0 if the headers do not give it.
        channels: u32,
    },
    /// Pictures.
    Video {
        /// In pixels.
        width: u32,
        /// In pixels.
        height: u32,
    },
    /// The track is passed through, so only its codec is known.
    Unparsed,
}

/// A track's codec and parameters. Its text is like `vorbis 44100 Hz stereo` or `vp8 640x480`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackDescription {
    name: Cow<'static, str>,
    codec: Codec,
    content: Content,
}

impl TrackDescription {
    /// A track whose container calls its codec `name`.
    #[must_use]
    pub fn named(name: impl Into<Cow<'static, str>>, content: Content) -> Self {
        let name = name.into();
        Self { codec: Codec::named(&name), name, content }
    }

    /// An audio track.
    #[must_use]
    pub fn audio(codec: Codec, rate_hz: u32, channels: u32) -> Self {
        Self { name: codec.name().into(), codec, content: Content::Audio { rate_hz, channels } }
    }

    /// A video track.
    #[must_use]
    pub fn video(codec: Codec, width: u32, height: u32) -> Self {
        Self { name: codec.name().into(), codec, content: Content::Video { width, height } }
    }

    /// The codec's name in this container.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The codec.
    #[must_use]
    pub fn codec(&self) -> Codec {
        self.codec
    }

    /// The sound or the picture.
    #[must_use]
    pub fn content(&self) -> Content {
        self.content
    }

    /// Whether the track is known to be sound.
    #[must_use]
    pub fn is_audio(&self) -> bool {
        matches!(self.content, Content::Audio { .. })
    }

    /// The width and the height of a video track.
    #[must_use]
    pub fn picture_size(&self) -> Option<(u16, u16)> {
        let Content::Video { width, height } = self.content else { return None };
        Some((width.try_into().ok()?, height.try_into().ok()?))
    }

    /// The sample rate and the number of channels of an audio track, if both are known.
    #[must_use]
    pub fn rate_and_channels(&self) -> Option<(u32, u32)> {
        let Content::Audio { rate_hz, channels: channels @ 1.. } = self.content else { return None };
        Some((rate_hz, channels))
    }

    /// Parses a track's text. A text in an unknown form, as from a later release, becomes the name.
    pub(crate) fn parse(text: &str) -> Self {
        let parsed = text.split_once(' ').and_then(|(name, rest)| Some(Self::named(name.to_owned(), content(rest)?)));
        parsed.unwrap_or_else(|| Self::named(text.to_owned(), Content::Unparsed))
    }
}

fn content(text: &str) -> Option<Content> {
    if let Some((width, height)) = text.split_once('x') {
        return Some(Content::Video { width: width.parse().ok()?, height: height.parse().ok()? });
    }
    let (rate_hz, channels) = text.split_once(" Hz")?;
    let channels = match channels.trim_start() {
        "" => 0,
        "mono" => 1,
        "stereo" => 2,
        more => more.strip_suffix(" channels")?.parse().ok()?,
    };
    Some(Content::Audio { rate_hz: rate_hz.parse().ok()?, channels })
}

impl fmt::Display for TrackDescription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        match self.content {
            Content::Audio { rate_hz, channels: 0 } => write!(f, "{name} {rate_hz} Hz"),
            Content::Audio { rate_hz, channels: 1 } => write!(f, "{name} {rate_hz} Hz mono"),
            Content::Audio { rate_hz, channels: 2 } => write!(f, "{name} {rate_hz} Hz stereo"),
            Content::Audio { rate_hz, channels } => write!(f, "{name} {rate_hz} Hz {channels} channels"),
            Content::Video { width, height } => write!(f, "{name} {width}x{height}"),
            Content::Unparsed => f.write_str(name),
        }
    }
}
