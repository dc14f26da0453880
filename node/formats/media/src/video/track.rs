//! Container-independent video: decoder parameters and samples.

use std::sync::Arc;

use bytes::{Buf, Bytes};

use crate::{
    AudioCodec, Track,
    bits::BitReader,
    h264::{self, ParameterSets},
    mp4::boxes::boxed,
};

/// The size of the length before each NAL unit of an H.264 [`Sample`].
pub(super) const NAL_LENGTH_BYTES: usize = 4;
/// AV1's main profile at level 4, for a stream without a configuration. Decoders use the key frame's sequence header.
const DEFAULT_AV1_CONFIG: &[u8] = &[0x81, 0x08, 0x0c, 0];
/// VP9's levels for up to 60 pictures per second, each with its largest picture in pixels.
const VP9_LEVELS: [(u8, u32); 5] = [(30, 245_760), (31, 552_960), (40, 983_040), (41, 2_228_224), (51, 8_912_896)];

/// The video codecs that can be demuxed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VideoCodec {
    /// H.264, also called AVC.
    H264,
    /// VP8.
    Vp8,
    /// VP9.
    Vp9,
    /// AV1.
    Av1,
}

/// One picture or one audio packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    /// Whether this is a picture.
    pub is_video: bool,
    /// Whether a decoder can start here. Always true for audio.
    pub is_key: bool,
    /// The presentation time. Pictures come in decoding order, so their times may go backwards.
    pub time_flicks: i64,
    /// The play time of an audio packet, or 0 for a picture.
    pub duration_flicks: i64,
    /// The sample as MP4 stores it: H.264 with lengths of four bytes, and AAC without an ADTS header.
    pub data: Bytes,
}

/// A video decoder's parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VideoTrack {
    /// The codec of the pictures.
    pub codec: VideoCodec,
    /// Width in pixels.
    pub width: u16,
    /// Height in pixels.
    pub height: u16,
    /// The body of MP4's configuration box: `avcC`, `vpcC` or `av1C`. Empty for VP8.
    config: Vec<u8>,
}

impl VideoTrack {
    /// Reads the parameters from a key frame. `size` and `private` come from the container's header.
    pub(super) fn of_key_frame(codec: VideoCodec, mut size: (u16, u16), private: &[u8], key: &[u8]) -> Option<Self> {
        let config = match (codec, private) {
            (VideoCodec::H264, _) => {
                let mut sets = ParameterSets::default();
                sets.update(&h264::split_length_prefixed(key, NAL_LENGTH_BYTES)?);
                size = sets.size().unwrap_or(size);
                sets.avcc()?
            }
            (VideoCodec::Vp8, _) => Vec::new(),
            (VideoCodec::Vp9, _) => vp9_config(key, size)?,
            // The first byte is the version, and the fourth is an optional presentation delay.
            (VideoCodec::Av1, [0x81, _, _, 0 | 0x10..=0x1f, ..]) => private.to_vec(),
            (VideoCodec::Av1, _) => DEFAULT_AV1_CONFIG.to_vec(),
        };
        Some(Self { codec, width: size.0, height: size.1, config })
    }

    /// The size and the configuration, for a segment mark between two key frames.
    pub(crate) fn encode(&self) -> Bytes {
        [&self.width.to_be_bytes()[..], &self.height.to_be_bytes(), &self.config].concat().into()
    }

    pub(super) fn decode(codec: VideoCodec, mut encoded: &[u8]) -> Option<Self> {
        let (width, height) = (encoded.try_get_u16().ok()?, encoded.try_get_u16().ok()?);
        Some(Self { codec, width, height, config: encoded.to_vec() })
    }

    /// The MP4 sample entry. `None` for VP8, which players do not accept in MP4.
    pub(super) fn sample_entry(&self) -> Option<Vec<u8>> {
        let (name, config_name) = match self.codec {
            VideoCodec::H264 => (b"avc1", b"avcC"),
            VideoCodec::Vp8 => return None,
            VideoCodec::Vp9 => (b"vp09", b"vpcC"),
            VideoCodec::Av1 => (b"av01", b"av1C"),
        };
        // The size, 72 dpi in both directions, and one picture per sample.
        let picture = [self.width, self.height, 72, 0, 72, 0, 0, 0, 1].map(u16::to_be_bytes).concat();
        let (data_reference, depth, config) = ([0, 0, 0, 0, 0, 0, 0, 1], [0, 24, 0xff, 0xff], &self.config[..]);
        Some(boxed(name, &[&data_reference, &[0; 16], &picture, &[0; 32], &depth, &boxed(config_name, &[config])]))
    }

    /// The codec's name as defined by RFC 6381.
    #[must_use]
    pub fn codec_name(&self) -> String {
        match (self.codec, &self.config[..]) {
            (VideoCodec::H264, [_, profile, compatibility, level, ..]) => {
                format!("avc1.{profile:02x}{compatibility:02x}{level:02x}")
            }
            (VideoCodec::Vp9, [_, _, _, _, profile, level, format, ..]) => {
                format!("vp09.{profile:02}.{level:02}.{:02}", format >> 4)
            }
            (VideoCodec::Av1, [_, profile_and_level, format, ..]) => {
                let tier = if format & 0x80 == 0 { 'M' } else { 'H' };
                let bits = 8 + 2 * (format & 0x60).count_ones();
                format!("av01.{}.{:02}{tier}.{bits:02}", profile_and_level >> 5, profile_and_level & 0x1f)
            }
            _ => "vp8".into(),
        }
    }
}

/// Reads the uncompressed header of a VP9 key frame (VP9 bitstream specification §6.2).
fn vp9_config(key: &[u8], (width, height): (u16, u16)) -> Option<Vec<u8>> {
    const SYNC_CODE: u32 = 0x49_8342;
    const RGB: u32 = 7;
    const UNSPECIFIED: u8 = 2;
    let mut bits = BitReader::new(key);
    bits.take(2)?;
    let profile = bits.take(1)? | bits.take(1)? << 1;
    bits.take(4 + u32::from(profile == 3))?;
    bits.take(24).filter(|code| *code == SYNC_CODE)?;
    let bit_depth = if profile >= 2 { 10 + 2 * bits.take(1)? } else { 8 };
    let is_rgb = bits.take(3)? == RGB;
    let is_full_range = is_rgb || bits.take(1)? == 1;
    // The values stand for 4:2:0, 4:2:2 and 4:4:4.
    let chroma_subsampling = match profile {
        0 | 2 => 1,
        _ if !is_rgb && bits.take(1)? == 1 => 2,
        _ => 3,
    };
    let pixels = u32::from(width) * u32::from(height);
    let level = VP9_LEVELS.iter().find(|(_, max)| pixels <= *max).map_or(61, |(level, _)| *level);
    let format = (bit_depth as u8) << 4 | chroma_subsampling << 1 | u8::from(is_full_range);
    // Version 1 without flags. The colour description is unspecified, and there is no initialization data.
    Some(vec![1, 0, 0, 0, profile as u8, level, format, UNSPECIFIED, UNSPECIFIED, UNSPECIFIED, 0, 0])
}

/// The decoder parameters of a video stream. Decoders can continue across streams whose tracks are equal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tracks {
    /// The stream's first video track.
    pub video: VideoTrack,
    /// The stream's first audio track, if it has sound.
    pub audio: Option<Arc<Track>>,
}

impl Tracks {
    /// Whether players accept these codecs in fragmented MP4, and therefore in HLS.
    #[must_use]
    pub fn fit_mp4(&self) -> bool {
        let fits = |audio: &Arc<Track>| matches!(audio.codec, AudioCodec::Aac | AudioCodec::Opus);
        self.video.codec != VideoCodec::Vp8 && self.audio.as_ref().is_none_or(fits)
    }
}
