//! A stream's sound without its container: what a decoder is set up with, and its packets.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The unit of time of packets. Every usual sample rate divides it, and so does MPEG's 90 kHz: nothing is ever rounded.
pub const FLICKS_PER_S: u64 = 705_600_000;

/// The codecs that can be put into another container.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AudioCodec {
    /// MPEG audio.
    Mp3,
    /// AAC.
    Aac,
    /// Opus.
    Opus,
    /// FLAC.
    Flac,
    /// Vorbis.
    Vorbis,
}

impl AudioCodec {
    /// The MIME type of its packets one after the other, where that is a stream.
    #[must_use]
    pub fn packed_type(self) -> Option<&'static str> {
        match self {
            Self::Mp3 => Some("audio/mpeg"),
            Self::Aac => Some("audio/aac"),
            Self::Opus | Self::Flac | Self::Vorbis => None,
        }
    }
}

/// What a decoder is set up with: equal where it can go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Track {
    /// The codec.
    pub codec: AudioCodec,
    /// Samples a second; not 0.
    pub rate_hz: u32,
    /// 0 for unknown.
    pub channels: u8,
    /// `AudioSpecificConfig`, `OpusHead`, `STREAMINFO`, or Vorbis' headers in Xiph's lacing; without what differs from song to song.
    pub config: Bytes,
}

impl Track {
    /// Its codec as RFC 6381 names it.
    #[must_use]
    pub fn codec_name(&self) -> String {
        match self.codec {
            AudioCodec::Mp3 => "mp4a.40.34".into(),
            AudioCodec::Aac => format!("mp4a.40.{}", self.config.first().map_or(2, |first| first >> 3)),
            AudioCodec::Opus => "opus".into(),
            AudioCodec::Flac => "flac".into(),
            AudioCodec::Vorbis => "vorbis".into(),
        }
    }

    /// How long a packet of it plays, in flicks.
    pub(crate) fn flicks(&self, packet: &Packet) -> u64 {
        u64::from(packet.samples) * FLICKS_PER_S / u64::from(self.rate_hz)
    }

    /// How long packets of it play, in flicks.
    pub(crate) fn duration_flicks(&self, packets: &[Packet]) -> u64 {
        packets.iter().map(|packet| self.flicks(packet)).sum()
    }
}

/// What a decoder takes at once. Those of MP3 and AAC have their headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Packet {
    pub(crate) data: Bytes,
    /// Of each channel.
    pub(crate) samples: u32,
}

/// A time in flicks, in units of which a second has so many.
pub(crate) fn rescale(flicks: u64, per_s: u32) -> u64 {
    u64::try_from(u128::from(flicks) * u128::from(per_s) / u128::from(FLICKS_PER_S)).unwrap_or(u64::MAX)
}
