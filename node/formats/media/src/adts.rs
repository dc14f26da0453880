//! Parses AAC in ADTS framing.

use autoradio_description::{self as description, Container, StreamDescription};

use crate::sync::{Codec, FrameScanner, Header};

#[cfg(test)]
mod tests;

/// Header size, excluding the optional checksum.
pub(crate) const HEADER_BYTES: usize = 7;
const CHECKSUM_BYTES: usize = 2;
pub(crate) const BLOCK_SAMPLES: u32 = 1024;
/// Sample rates by header index. Indexes 13 and 14 are reserved, and 15 is forbidden.
pub(crate) const RATES_HZ: [u32; 13] =
    [96_000, 88_200, 64_000, 48_000, 44_100, 32_000, 24_000, 22_050, 16_000, 12_000, 11_025, 8_000, 7_350];
/// Channel counts by channel configuration. For configuration 0 the layout is in the payload, which is not parsed here.
pub(crate) const CHANNELS: [u8; 8] = [0, 1, 2, 3, 4, 5, 6, 8];

/// Recognizes ADTS frame headers.
#[derive(Debug, Default)]
pub(crate) struct Adts;

impl Codec for Adts {
    fn header(bytes: &[u8]) -> Option<Header> {
        parse(*bytes.first_chunk()?)
    }

    fn is_partial_header(bytes: &[u8]) -> bool {
        bytes.len() < HEADER_BYTES && matches!(bytes, [] | [0xff] | [0xff, 0xf0 | 0xf1 | 0xf8 | 0xf9, ..])
    }
}

fn parse([sync, flags, codec, upper, middle, lower, blocks]: [u8; HEADER_BYTES]) -> Option<Header> {
    // Check the 12-bit sync word and that the layer is 0.
    if sync != 0xff || flags & 0xf6 != 0xf0 {
        return None;
    }
    let rate_hz = *RATES_HZ.get(usize::from(codec >> 2 & 15))?;
    let channels = *CHANNELS.get(usize::from((codec & 1) << 2 | upper >> 6))?;
    let len = usize::from(upper & 3) << 11 | usize::from(middle) << 3 | usize::from(lower >> 5);
    let header_bytes = HEADER_BYTES + if flags & 1 == 0 { CHECKSUM_BYTES } else { 0 };
    let samples = BLOCK_SAMPLES * (u32::from(blocks & 3) + 1);
    // The key covers version, profile, sample rate and channels, but not the private bit.
    let key = u32::from_be_bytes([0, flags & 0x08, codec & 0xfd, upper & 0xc0]);
    (len > header_bytes).then_some(Header { key, len, samples, rate_hz, channels, kbit_per_s: 0 })
}

/// Splits an ADTS stream into frames.
pub(crate) type AdtsParser = FrameScanner<Adts>;

impl AdtsParser {
    /// Describes the core codec, such as `aac 44100 Hz stereo`. The header does not show HE-AAC's doubled sample rate.
    pub(crate) fn describe(&self) -> StreamDescription {
        let Some(header) = self.last() else { return StreamDescription::default() };
        StreamDescription::audio(Container::Adts, description::Codec::Aac, header.rate_hz, header.channels.into())
    }
}
