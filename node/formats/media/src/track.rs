//! Container-independent audio: decoder parameters and packets.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Flicks per second. A flick is the time unit for packets. All common sample rates and MPEG's 90 kHz clock divide this
/// number, so packet times need no rounding.
pub const FLICKS_PER_S: u64 = 705_600_000;

/// The codecs that can be remuxed into another container.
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
    /// The MIME type of the concatenated packets, for codecs that need no container.
    #[must_use]
    pub fn packed_type(self) -> Option<&'static str> {
        match self {
            Self::Mp3 => Some("audio/mpeg"),
            Self::Aac => Some("audio/aac"),
            Self::Opus | Self::Flac | Self::Vorbis => None,
        }
    }
}

/// A decoder's parameters. A decoder can continue across streams whose tracks are equal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Track {
    /// The codec of the track's packets.
    pub codec: AudioCodec,
    /// Sample rate. Never 0.
    pub rate_hz: u32,
    /// Channel count, or 0 if unknown.
    pub channels: u8,
    /// `AudioSpecificConfig`, `OpusHead`, `STREAMINFO` or Xiph-laced Vorbis headers, with per-song fields cleared.
    pub config: Bytes,
}

impl Track {
    /// The codec's name as defined by RFC 6381.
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

    /// Returns a packet's play time in flicks (1/705,600,000 s).
    pub(crate) fn flicks(&self, packet: &Packet) -> u64 {
        u64::from(packet.samples) * FLICKS_PER_S / u64::from(self.rate_hz)
    }

    /// Returns the total play time of packets in flicks.
    pub(crate) fn duration_flicks(&self, packets: &[Packet]) -> u64 {
        packets.iter().map(|packet| self.flicks(packet)).sum()
    }
}

/// One unit of decoder input. MP3 and AAC packets include their frame headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Packet {
    pub(crate) data: Bytes,
    /// Samples per channel.
    pub(crate) samples: u32,
}

/// A duration in flicks.
pub(crate) fn flicks_of(time: Duration) -> u64 {
    u64::try_from(time.as_micros() * u128::from(FLICKS_PER_S) / 1_000_000).unwrap_or(u64::MAX)
}

/// Converts flicks to a time base with `per_s` ticks per second.
pub(crate) fn rescale(flicks: u64, per_s: u32) -> u64 {
    u64::try_from(u128::from(flicks) * u128::from(per_s) / u128::from(FLICKS_PER_S)).unwrap_or(u64::MAX)
}
