//! One silent packet of each codec except AAC.

use bytes::Bytes;

use crate::{
    Cut, FLICKS_PER_S, FrameKind,
    bits::{BitReader, BitWriter},
    flac::{CRC_8, CRC_16},
    mp3::MpegAudio,
    ogg::Codec,
    sync::Codec as _,
};

/// Maximum bit rate to which silence is padded. At this rate, a burst of the minimum size (64 KiB, or 80 KiB in Ogg and
/// WebM) lasts no longer than a normal burst.
const PADDED_BITS_PER_S_MAX: u64 = 128_000;
/// Maximum size of a padded packet. Ten packets of this size fit into one Ogg page.
const PADDED_BYTES_MAX: usize = 6_000;

/// The bit rate to which silence is padded.
#[derive(Clone, Copy, Debug)]
pub(super) struct BitRate(u64);

impl BitRate {
    pub(super) fn for_stream(bits_per_s: u64) -> Self {
        Self(bits_per_s.min(PADDED_BITS_PER_S_MAX))
    }

    /// The size of a packet with this many samples.
    pub(super) fn bytes(self, samples: u32, rate_hz: u32) -> usize {
        let bytes = (self.0 * u64::from(samples)).checked_div(8 * u64::from(rate_hz)).unwrap_or(0);
        usize::try_from(bytes).unwrap_or(usize::MAX).min(PADDED_BYTES_MAX)
    }
}

/// A packet that decodes to silence, and that can be repeated.
#[derive(Debug)]
pub(super) struct Packet {
    pub(super) data: Bytes,
    samples: u32,
    rate_hz: u32,
}

impl Packet {
    /// Creates a packet. Returns `None` if the sample count or the sample rate is zero.
    pub(super) fn new(data: Vec<u8>, samples: u32, rate_hz: u32) -> Option<Self> {
        (samples > 0 && rate_hz > 0).then(|| Self { data: data.into(), samples, rate_hz })
    }

    /// How long `count` of these packets play, in microseconds.
    pub(super) fn us(&self, count: u64) -> u64 {
        let us = u128::from(count) * u128::from(self.samples) * 1_000_000 / u128::from(self.rate_hz);
        u64::try_from(us).unwrap_or(u64::MAX)
    }

    pub(super) fn flicks(&self) -> u64 {
        u64::from(self.samples) * FLICKS_PER_S / u64::from(self.rate_hz)
    }

    /// The packet as a frame of a stream without a container.
    pub(super) fn cut(&self) -> Cut {
        let duration_us = u32::try_from(self.us(1)).unwrap_or(u32::MAX);
        Cut { kind: FrameKind::Join, duration_us, data: self.data.clone() }
    }
}

/// Builds a silent MPEG audio frame with the header of `frame` and a body of zeros. Zeros mean "no data" in layer III
/// and "no bits allocated" in layers I and II (ISO 11172-3 §2.4.1).
pub(super) fn mpeg(frame: &[u8]) -> Option<Packet> {
    let header = MpegAudio::header(frame)?;
    let mut head = *frame.first_chunk::<4>()?;
    // Set the header bit that means "no checksum".
    head[1] |= 1;
    let mut silent = head.to_vec();
    silent.resize(header.len, 0);
    Packet::new(silent, header.samples, header.rate_hz)
}

/// 20 ms of Opus for a stream with this `OpusHead` (RFC 7845 §5.1).
pub(super) fn opus(head: &[u8], rate: BitRate) -> Option<Packet> {
    /// The table-of-contents byte for 20 ms of full-band CELT (RFC 6716 §3.1). `FRAME` is a frame with the silence flag
    /// set.
    const TOC: u8 = 0xf8;
    const FRAME: [u8; 2] = [0xff, 0xfe];
    const SAMPLES: u32 = 960;
    const RATE_HZ: u32 = 48_000;
    let streams = if *head.get(18)? == 0 { 1 } else { *head.get(19)? };
    // Write all streams but the last in self-delimiting framing (RFC 6716 appendix B).
    let mut data = [TOC, 2, FRAME[0], FRAME[1]].repeat(usize::from(streams.checked_sub(1)?));
    // Write a code 3 packet, which allows padding, with one frame. Each padding length byte of 255 stands for 254 bytes
    // (RFC 6716 §3.2.5).
    let padding = rate.bytes(SAMPLES, RATE_HZ).saturating_sub(data.len() + 5);
    data.extend([TOC | 3, 0x41]);
    data.extend(std::iter::repeat_n(255, padding / 254).chain([u8::try_from(padding % 254).ok()?]));
    data.extend(FRAME);
    data.resize(data.len() + padding, 0);
    Packet::new(data, SAMPLES, RATE_HZ)
}

/// A Vorbis packet in which every channel is unused. Decoders ignore the zeros after it.
pub(super) fn vorbis(codec: &Codec, rate: BitRate) -> Option<Packet> {
    let Codec::Vorbis { rate: rate_hz, modes, .. } = codec else { return None };
    let mut data = modes.silent_packet()?;
    let samples = codec.block(&data)? / 2;
    data.resize(data.len().max(rate.bytes(samples, *rate_hz)), 0);
    Packet::new(data, samples, *rate_hz)
}

/// A silent Speex packet for a stream with this header. The packet uses the vocoder mode at its lowest gain, because
/// the empty mode would play comfort noise at the previous frame's level.
pub(super) fn speex(header: &[u8]) -> Option<Packet> {
    /// The maximum number of frames that the Speex encoder puts into one packet.
    const FRAMES_MAX: u32 = 10;
    let field = |at: usize| Some(u32::from_le_bytes(*header.get(at..)?.first_chunk()?));
    let (rate_hz, high_bands, samples, frames) = (field(36)?, field(40)?, field(56)?, field(64)?.max(1));
    if high_bands > 2 || frames > FRAMES_MAX {
        return None;
    }
    let mut bits = BitWriter::default();
    for _ in 0..frames {
        bits.put(5, 1).put(38, 0);
        for _ in 0..high_bands {
            bits.put(4, 0b1000);
        }
    }
    // Pad to a byte boundary with a zero bit followed by one bits.
    let mut padding = 0;
    while !bits.is_aligned() {
        bits.put(1, std::mem::replace(&mut padding, 1));
    }
    Packet::new(bits.finish(), samples.checked_mul(frames)?, rate_hz)
}

/// Builds a silent frame, numbered 0, for a FLAC stream with this `STREAMINFO` (RFC 9639 §8.2, §9).
pub(super) fn flac(info: &[u8], rate: BitRate) -> Option<Packet> {
    /// The sample rate for each FLAC rate code, starting at code 1. The codes are needed because parsers that search
    /// for frame boundaries expect every frame to state its sample rate and sample size.
    const RATES_HZ: [u32; 11] =
        [88_200, 176_400, 192_000, 8_000, 16_000, 22_050, 24_000, 32_000, 44_100, 48_000, 96_000];
    const SAMPLE_BITS: [u32; 7] = [8, 12, 0, 16, 20, 24, 32];
    let code = |table: &[u32], value| (1..).zip(table).find(|(_, it)| **it == value).map_or(0, |(code, _)| code);
    let mut info = BitReader::new(info);
    let (block_min, block) = (info.take(16)?, info.take(16)?);
    info.take(48)?;
    let (rate_hz, channels, sample_bits) = (info.take(20)?, info.take(3)? + 1, info.take(5)? + 1);

    let mut head = BitWriter::default();
    head.put(15, 0x7ffc).put(1, (block_min != block).into()).put(4, 7).put(4, code(&RATES_HZ, rate_hz));
    head.put(4, channels - 1).put(3, code(&SAMPLE_BITS, sample_bits)).put(9, 0).put(16, block.checked_sub(1)?);
    let mut data = head.finish();
    data.push(CRC_8.checksum(&data));

    // FLAC has no padding, so enlarge the frame by encoding zero samples wastefully. A Rice code with parameter `width
    // - 1` spends `width` bits on each zero.
    let mut padding_bits = u32::try_from(8 * rate.bytes(block, rate_hz)).ok()?;
    let mut subframes = BitWriter::default();
    for _ in 0..channels {
        let width = padding_bits.div_ceil(block).min(sample_bits / 4);
        padding_bits = padding_bits.saturating_sub(width * block);
        if let Some(parameter) = width.checked_sub(1) {
            // Write a subframe with a fixed predictor of order 0 and one partition.
            subframes.put(8, 0x10).put(6, 0).put(4, parameter);
            for _ in 0..block {
                subframes.put(1, 1).put(parameter, 0);
            }
        } else {
            // Write a constant subframe with the value zero.
            subframes.put(8 + sample_bits, 0);
        }
    }
    data.extend(subframes.finish());
    data.extend(CRC_16.checksum(&data).to_be_bytes());
    Packet::new(data, block, rate_hz)
}
