//! Parses the identification headers and granule positions of the codecs that Ogg carries.

use autoradio_description::{Content, TrackDescription};
use serde::{Deserialize, Serialize};

use super::modes::Modes;
use crate::flac;

/// Opus counts granule positions at this rate, whatever the source's rate was (RFC 7845 §4).
const OPUS_HZ: u32 = 48_000;
/// The pre-skip and input sample rate in `OpusHead` (RFC 7845 §5.1). Neither affects how packets are decoded.
const OPUS_HEAD_IGNORED: std::ops::Range<usize> = 10..16;
/// Offset of `STREAMINFO` in the first packet of Ogg FLAC, after the mapping header and the block header.
const FLAC_AT_STREAMINFO: usize = 17;
const US_PER_S: i128 = 1_000_000;

/// The codec of a logical stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Codec {
    Vorbis {
        rate: u32,
        channels: u8,
        modes: Modes,
    },
    Opus {
        channels: u8,
    },
    /// `packets` is the number of header packets after the first, or `None` if the stream does not state it.
    Flac {
        rate: u32,
        channels: u8,
        packets: Option<u16>,
    },
    Theora {
        width: u32,
        height: u32,
        fps: (u32, u32),
        shift: u32,
    },
    Speex {
        rate: u32,
        channels: u32,
        samples: u32,
        extra_packets: u32,
    },
    /// An index of the other streams. It has no audio and ends with the headers.
    Skeleton,
    Unknown,
}

fn le32(data: &[u8], at: usize) -> Option<u32> {
    data.get(at..at + 4)?.try_into().ok().map(u32::from_le_bytes)
}

fn be(data: &[u8], at: usize, len: usize) -> Option<u32> {
    Some(data.get(at..at + len)?.iter().fold(0, |value, byte| value << 8 | u32::from(*byte)))
}

impl Codec {
    /// Identifies the codec from the packet on a stream's BOS page.
    pub(crate) fn of(packet: &[u8]) -> Self {
        Self::parse(packet).unwrap_or(Self::Unknown)
    }

    /// Builds a Vorbis codec from its identification and setup headers.
    pub(crate) fn of_vorbis(first: &[u8], setup: &[u8]) -> Self {
        let mut codec = Self::of(first);
        if let Self::Vorbis { modes, .. } = &mut codec {
            modes.read_setup(setup);
        }
        codec
    }

    fn parse(packet: &[u8]) -> Option<Self> {
        if packet.starts_with(b"\x01vorbis") {
            let rate = le32(packet, 12).filter(|rate| *rate > 0)?;
            let blocks = *packet.get(28)?;
            return Some(Self::Vorbis { rate, channels: *packet.get(11)?, modes: Modes::new(blocks) });
        }
        if packet.starts_with(b"OpusHead") {
            return Some(Self::Opus { channels: *packet.get(9)? });
        }
        if packet.starts_with(b"\x7fFLAC") {
            let format = be(packet, FLAC_AT_STREAMINFO + 10, 4)?;
            let rate = Some(format >> 12).filter(|rate| *rate > 0)?;
            let packets = be(packet, 7, 2).and_then(|count| u16::try_from(count).ok()).filter(|count| *count > 0);
            return Some(Self::Flac { rate, channels: (format >> 9 & 7) as u8 + 1, packets });
        }
        if packet.starts_with(b"\x80theora") {
            let fps = (be(packet, 22, 4)?, be(packet, 26, 4)?);
            let shift = be(packet, 40, 2)? >> 5 & 31;
            let size = (be(packet, 14, 3)?, be(packet, 17, 3)?);
            return (fps.0 > 0 && fps.1 > 0).then_some(Self::Theora { width: size.0, height: size.1, fps, shift });
        }
        if packet.starts_with(b"Speex   ") {
            let rate = le32(packet, 36).filter(|rate| *rate > 0)?;
            let samples = le32(packet, 56)?.saturating_mul(le32(packet, 64)?.max(1));
            return Some(Self::Speex { rate, channels: le32(packet, 48)?, samples, extra_packets: le32(packet, 68)? });
        }
        packet.starts_with(b"fishead\0").then_some(Self::Skeleton)
    }

    /// The number of header packets after the first, or `None` if the stream does not state it.
    pub(crate) fn more_headers(&self) -> Option<u32> {
        match self {
            Self::Vorbis { .. } | Self::Theora { .. } => Some(2),
            Self::Opus { .. } => Some(1),
            Self::Flac { packets, .. } => packets.map(u32::from),
            Self::Speex { extra_packets, .. } => Some(extra_packets.saturating_add(1)),
            Self::Skeleton => None,
            Self::Unknown => Some(0),
        }
    }

    /// Whether `packet` is valid as the header packet at `index`.
    pub(crate) fn is_header(&self, index: usize, packet: &[u8]) -> bool {
        match (self, index) {
            (Self::Vorbis { .. }, 1) => packet.starts_with(b"\x03vorbis"),
            (Self::Vorbis { .. }, _) => packet.starts_with(b"\x05vorbis"),
            (Self::Theora { .. }, 1) => packet.starts_with(b"\x81theora"),
            (Self::Theora { .. }, _) => packet.starts_with(b"\x82theora"),
            (Self::Opus { .. }, _) => packet.starts_with(b"OpusTags"),
            // A FLAC audio frame starts with 0xff, and a metadata block never does.
            (Self::Flac { .. }, _) => packet.first().is_some_and(|first| *first != 0xff),
            (Self::Speex { .. } | Self::Skeleton | Self::Unknown, _) => true,
        }
    }

    /// Extracts the header bytes that must stay the same for a decoder to continue into a new stream. Returns `None` if
    /// those bytes are not known for this codec.
    pub(crate) fn setup(&self, headers: &[Vec<u8>]) -> Option<Vec<u8>> {
        let first = headers.first()?;
        match self {
            // Leave out bytes 16 to 27. They hold bit rate hints, which no decoder needs (Vorbis I §4.2.2).
            Self::Vorbis { .. } => Some([first.get(..16)?, first.get(28..)?, headers.get(2)?.as_slice()].concat()),
            Self::Theora { .. } => Some([first.as_slice(), headers.get(2)?.as_slice()].concat()),
            Self::Opus { .. } => {
                let mut head = first.clone();
                head.get_mut(OPUS_HEAD_IGNORED)?.fill(0);
                Some(head)
            }
            Self::Flac { .. } => {
                let mut info = first.get(FLAC_AT_STREAMINFO..FLAC_AT_STREAMINFO + 14)?.to_vec();
                // Clear the frame sizes, and the low half of the last byte, where the sample count begins.
                info.get_mut(4..10)?.fill(0);
                *info.get_mut(13)? &= 0xf0;
                Some(info)
            }
            Self::Speex { .. } => {
                // Ignore the encoder's version, the bit rate and the variable-bit-rate flag, because they do not change
                // how packets are decoded.
                let mut head = first.clone();
                for ignored in [8..28, 52..56, 60..64] {
                    head.get_mut(ignored)?.fill(0);
                }
                Some(head)
            }
            Self::Skeleton | Self::Unknown => None,
        }
    }

    /// Converts a granule position to units: samples for audio, frames for video.
    pub(crate) fn units(&self, granule: i64) -> i64 {
        match self {
            Self::Theora { shift, .. } => (granule >> shift).saturating_add(granule & ((1 << shift) - 1)),
            _ => granule,
        }
    }

    /// Advances a granule position by `units` samples or video frames.
    pub(crate) fn shifted(&self, granule: i64, units: i64) -> i64 {
        let out = match self {
            Self::Theora { shift, .. } => {
                let key = (granule >> shift).saturating_add(units).clamp(0, i64::MAX >> shift);
                key << shift | granule & ((1 << shift) - 1)
            }
            _ => granule.saturating_add(units),
        };
        out.max(0)
    }

    /// The stream's time units per second, as a fraction. `None` if the stream has no timeline.
    fn rate(&self) -> Option<(i128, i128)> {
        match self {
            Self::Vorbis { rate, .. } | Self::Flac { rate, .. } | Self::Speex { rate, .. } => {
                Some((i128::from(*rate), 1))
            }
            Self::Opus { .. } => Some((i128::from(OPUS_HZ), 1)),
            Self::Theora { fps, .. } => Some((i128::from(fps.0), i128::from(fps.1))),
            Self::Skeleton | Self::Unknown => None,
        }
    }

    /// Converts units to microseconds.
    pub(crate) fn us_of(&self, units: i64) -> Option<i64> {
        let (num, den) = self.rate()?;
        i64::try_from(i128::from(units) * US_PER_S * den / num).ok()
    }

    /// Converts microseconds to the stream's time units, such as samples.
    pub(crate) fn units_in(&self, us: i64) -> Option<i64> {
        let (num, den) = self.rate()?;
        i64::try_from(i128::from(us) * num / (US_PER_S * den)).ok()
    }

    /// Computes the duration of packets from their first bytes, in samples for audio and in frames for video. `before`
    /// is the block size of the preceding Vorbis packet. It is needed because a Vorbis packet's duration is a quarter
    /// of its own block size plus a quarter of the previous one (Vorbis I §4.3.8).
    pub(crate) fn units_of(&self, heads: &[&[u8]], before: Option<u32>) -> i64 {
        match self {
            Self::Vorbis { modes, .. } => modes.samples(heads, before),
            Self::Opus { .. } => heads.iter().map(|head| opus_samples(head)).sum(),
            Self::Flac { .. } => heads.iter().map(|head| flac_samples(head)).sum(),
            Self::Theora { .. } => i64::try_from(heads.len()).unwrap_or(0),
            Self::Speex { samples, .. } => i64::try_from(heads.len()).unwrap_or(0).saturating_mul((*samples).into()),
            Self::Skeleton | Self::Unknown => 0,
        }
    }

    /// Whether granule positions count samples.
    pub(crate) fn is_audio(&self) -> bool {
        matches!(self, Self::Vorbis { .. } | Self::Opus { .. } | Self::Flac { .. } | Self::Speex { .. })
    }

    /// The block size of a Vorbis packet; `None` for other codecs.
    pub(crate) fn block(&self, head: &[u8]) -> Option<u32> {
        match self {
            Self::Vorbis { modes, .. } => Some(modes.block(head)),
            _ => None,
        }
    }

    /// Returns a description such as `vorbis 44100 Hz stereo`.
    pub(crate) fn describe(&self) -> Option<TrackDescription> {
        use autoradio_description::Codec::{Flac, Opus, Other, Speex, Theora, Vorbis};
        Some(match *self {
            Self::Vorbis { rate, channels, .. } => TrackDescription::audio(Vorbis, rate, channels.into()),
            Self::Opus { channels } => TrackDescription::audio(Opus, OPUS_HZ, channels.into()),
            Self::Flac { rate, channels, .. } => TrackDescription::audio(Flac, rate, channels.into()),
            Self::Speex { rate, channels, .. } => TrackDescription::audio(Speex, rate, channels),
            Self::Theora { width, height, .. } => TrackDescription::video(Theora, width, height),
            Self::Unknown => TrackDescription::named(Other.name(), Content::Unparsed),
            Self::Skeleton => return None,
        })
    }
}

/// Samples at 48 kHz of an Opus packet, by its TOC byte (RFC 6716 §3.1).
fn opus_samples(head: &[u8]) -> i64 {
    let Some(toc) = head.first() else { return 0 };
    let (config, frames) = (
        toc >> 3,
        match toc & 3 {
            0 => 1,
            1 | 2 => 2,
            _ => head.get(1).map_or(1, |count| i64::from(count & 63)),
        },
    );
    let samples = match config {
        0..=11 => *[480, 960, 1920, 2880].get(usize::from(config & 3)).unwrap_or(&960),
        12..=15 => 480 << (config & 1),
        _ => 120 << (config & 3),
    };
    frames * samples
}

/// Reads a FLAC frame's sample count from its header.
fn flac_samples(head: &[u8]) -> i64 {
    let Some(&codes) = head.get(2) else { return 0 };
    // The frame or sample number is coded like UTF-8, so its first byte gives its length.
    let number = head.get(4).map_or(1, |first| first.leading_ones().max(1) as usize);
    flac::block_size(codes, head.get(4 + number..).unwrap_or_default()).map_or(0, |(samples, _)| samples.into())
}
