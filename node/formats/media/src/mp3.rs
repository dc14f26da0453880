//! MPEG audio: layers I to III of MPEG 1, 2 and 2.5.

use autoradio_description::{self as description, Container, StreamDescription};

use crate::sync::{Codec, FrameScanner, Header};

#[cfg(test)]
mod tests;

const HEADER_BYTES: usize = 4;

/// Bit rates in kbit/s by header index, starting at 1. Index 0 is "free format", whose header gives no length. It is
/// skipped, because no streaming encoder produces it and few players support it. Index 15 is forbidden.
type BitRates = [u16; 14];
const MPEG1_LAYER1: BitRates = [32, 64, 96, 128, 160, 192, 224, 256, 288, 320, 352, 384, 416, 448];
const MPEG1_LAYER2: BitRates = [32, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 384];
const MPEG1_LAYER3: BitRates = [32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320];
const MPEG2_LAYER1: BitRates = [32, 48, 56, 64, 80, 96, 112, 128, 144, 160, 176, 192, 224, 256];
const MPEG2_LAYER2_3: BitRates = [8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160];
/// MPEG 1 sample rates. MPEG 2 uses half of these and MPEG 2.5 a quarter.
const MPEG1_RATES_HZ: [u32; 3] = [44_100, 48_000, 32_000];

/// The bits of a header that stay the same in a stream: version, layer (byte 1), sample rate (byte 2).
const KEY_MASK: u32 = 0x001e_0c00;

/// Recognizes MPEG audio frame headers.
#[derive(Debug, Default)]
pub(crate) struct MpegAudio;

impl Codec for MpegAudio {
    fn header(bytes: &[u8]) -> Option<Header> {
        parse(u32::from_be_bytes(*bytes.first_chunk()?))
    }

    fn is_partial_header(bytes: &[u8]) -> bool {
        bytes.len() < HEADER_BYTES && matches!(bytes, [] | [0xff] | [0xff, 0xe0..=0xff, ..])
    }

    /// Detects the silent Xing, Info or VBRI frame that LAME and other encoders put first. It holds the file's length
    /// and seek table.
    fn is_file_metadata(header: &Header, frame: &[u8]) -> bool {
        let Some(side_info_bytes) = side_info_bytes(header) else { return false };
        // Look for the tag at several offsets, because encoders disagree on whether a checksum after the header shifts
        // the tag.
        let layouts = [(side_info_bytes, 0), (side_info_bytes, 2), (32, 0)];
        layouts.into_iter().any(|(zeros, checksum_bytes)| {
            let start = HEADER_BYTES + checksum_bytes;
            let silent = frame.get(start..start + zeros).is_some_and(|info| info.iter().all(|byte| *byte == 0));
            let name = frame.get(start + zeros..start + zeros + 4);
            silent && matches!(name, Some(b"Xing" | b"Info" | b"VBRI"))
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    Mpeg1,
    Mpeg2,
    Mpeg25,
}

/// Returns the version in a header or key. The reserved value maps to 2.5, but [`parse`] has already rejected it.
fn version(header: u32) -> Version {
    match header >> 19 & 3 {
        3 => Version::Mpeg1,
        2 => Version::Mpeg2,
        _ => Version::Mpeg25,
    }
}

/// Returns the MPEG audio layer (1 to 3) that a header or key specifies, or 4 for the reserved value.
fn layer(header: u32) -> u32 {
    4 - (header >> 17 & 3)
}

/// The size of a frame's side information. `None` for layers I and II, which have none.
pub(crate) fn side_info_bytes(header: &Header) -> Option<usize> {
    match (version(header.key), header.channels) {
        _ if layer(header.key) != 3 => None,
        (Version::Mpeg1, 1) => Some(17),
        (Version::Mpeg1, _) => Some(32),
        (_, 1) => Some(9),
        _ => Some(17),
    }
}

fn parse(header: u32) -> Option<Header> {
    if header >> 21 != 0x7ff || header >> 19 & 3 == 1 {
        return None;
    }
    let (version, layer) = (version(header), layer(header));
    let rates = match (version, layer) {
        (Version::Mpeg1, 1) => MPEG1_LAYER1,
        (Version::Mpeg1, 2) => MPEG1_LAYER2,
        (Version::Mpeg1, 3) => MPEG1_LAYER3,
        (_, 1) => MPEG2_LAYER1,
        (_, 2 | 3) => MPEG2_LAYER2_3,
        _ => return None,
    };
    let kbit_per_s = u32::from(*rates.get((header >> 12 & 15).checked_sub(1)? as usize)?);
    let mpeg1_rate_hz = *MPEG1_RATES_HZ.get((header >> 10 & 3) as usize)?;
    let rate_hz = match version {
        Version::Mpeg1 => mpeg1_rate_hz,
        Version::Mpeg2 => mpeg1_rate_hz / 2,
        Version::Mpeg25 => mpeg1_rate_hz / 4,
    };
    let samples = match (version, layer) {
        (_, 1) => 384,
        (Version::Mpeg1, _) | (_, 2) => 1152,
        _ => 576,
    };
    // Compute the frame length in slots. A slot is 4 bytes in layer I and 1 byte in the other layers. Padding adds one
    // slot.
    let slot_bytes = if layer == 1 { 4 } else { 1 };
    let slots = samples / 8 * kbit_per_s * 1000 / rate_hz / slot_bytes + (header >> 9 & 1);
    let channels = if header >> 6 & 3 == 3 { 1 } else { 2 };
    Some(Header { key: header & KEY_MASK, len: (slots * slot_bytes) as usize, samples, rate_hz, channels, kbit_per_s })
}

/// Splits MPEG audio into frames.
pub(crate) type Mp3Parser = FrameScanner<MpegAudio>;

impl Mp3Parser {
    /// Returns a description such as `mp3 44100 Hz stereo 128 kbit/s`. A variable bit rate is omitted.
    pub(crate) fn describe(&self) -> StreamDescription {
        let Some(header) = self.last() else { return StreamDescription::default() };
        let codec = description::Codec::mpeg_layer(layer(header.key));
        StreamDescription::audio(Container::Mp3, codec, header.rate_hz, header.channels.into())
            .with_bit_rate(self.constant_kbit_per_s())
    }
}
