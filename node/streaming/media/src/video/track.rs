//! Container-independent video: decoder parameters and samples.

use std::sync::Arc;

use bytes::Bytes;
use mp4_atom::{Atom, Av01, Av1c, Avc1, Codec, Visual, Vp09, VpcC};

use crate::{
    AudioCodec, Track,
    bits::BitReader,
    h264::{self, ParameterSets},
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
    /// The MP4 sample entry. `None` for VP8, which players do not accept in MP4.
    pub(super) entry: Option<Codec>,
}

impl VideoTrack {
    /// Reads the parameters from a key frame. `size` and `private` come from the container's header.
    pub(super) fn of_key_frame(codec: VideoCodec, mut size: (u16, u16), private: &[u8], key: &[u8]) -> Option<Self> {
        let visual = |(width, height)| Visual { data_reference_index: 1, width, height, ..Visual::default() };
        let entry = match codec {
            VideoCodec::H264 => {
                let mut sets = ParameterSets::default();
                sets.update(&h264::split_length_prefixed(key, NAL_LENGTH_BYTES)?);
                size = sets.size().unwrap_or(size);
                Some(Avc1 { visual: visual(size), avcc: sets.avcc()?, ..Avc1::default() }.into())
            }
            VideoCodec::Vp8 => None,
            VideoCodec::Vp9 => {
                Some(Vp09 { visual: visual(size), vpcc: vp9_config(key, size)?, ..Vp09::default() }.into())
            }
            VideoCodec::Av1 => {
                let av1c =
                    [private, DEFAULT_AV1_CONFIG].into_iter().find_map(|mut it| Av1c::decode_body(&mut it).ok())?;
                Some(Av01 { visual: visual(size), av1c, ..Av01::default() }.into())
            }
        };
        Some(Self { codec, width: size.0, height: size.1, entry })
    }

    /// The codec's name as defined by RFC 6381.
    #[must_use]
    pub fn codec_name(&self) -> String {
        match &self.entry {
            Some(Codec::Avc1(Avc1 { avcc, .. })) => {
                let (profile, level) = (avcc.avc_profile_indication, avcc.avc_level_indication);
                format!("avc1.{profile:02x}{:02x}{level:02x}", avcc.profile_compatibility)
            }
            Some(Codec::Vp09(Vp09 { vpcc, .. })) => {
                format!("vp09.{:02}.{:02}.{:02}", vpcc.profile, vpcc.level, vpcc.bit_depth)
            }
            Some(Codec::Av01(Av01 { av1c, .. })) => {
                let tier = if av1c.seq_tier_0 { 'H' } else { 'M' };
                let bits = 8 + 2 * u8::from(av1c.high_bitdepth) + 2 * u8::from(av1c.twelve_bit);
                format!("av01.{}.{:02}{tier}.{bits:02}", av1c.seq_profile, av1c.seq_level_idx_0)
            }
            _ => "vp8".into(),
        }
    }
}

/// Reads the uncompressed header of a VP9 key frame (VP9 bitstream specification §6.2).
fn vp9_config(key: &[u8], (width, height): (u16, u16)) -> Option<VpcC> {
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
    let video_full_range_flag = is_rgb || bits.take(1)? == 1;
    // The values stand for 4:2:0, 4:2:2 and 4:4:4.
    let chroma_subsampling = match profile {
        0 | 2 => 1,
        _ if !is_rgb && bits.take(1)? == 1 => 2,
        _ => 3,
    };
    let pixels = u32::from(width) * u32::from(height);
    Some(VpcC {
        profile: profile as u8,
        level: VP9_LEVELS.iter().find(|(_, max)| pixels <= *max).map_or(61, |(level, _)| *level),
        bit_depth: bit_depth as u8,
        chroma_subsampling,
        video_full_range_flag,
        color_primaries: UNSPECIFIED,
        transfer_characteristics: UNSPECIFIED,
        matrix_coefficients: UNSPECIFIED,
        codec_initialization_data: Vec::new(),
    })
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
        self.video.entry.is_some() && self.audio.as_ref().is_none_or(fits)
    }
}
