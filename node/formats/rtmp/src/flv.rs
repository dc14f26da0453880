//! Parses the FLV tag headers at the start of audio and video messages.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::RtmpError;

/// The maximum size of the H.264 parameter sets, which are copied to every key frame. They usually take 50 bytes.
const AVC_CONFIG_BYTES_MAX: usize = 2048;
const VIDEO_IS_ENHANCED: u8 = 0x80;
/// The frame type of a video message that holds a command and no picture.
const VIDEO_COMMAND: u8 = 5;
const H264: u8 = 7;
const MP3: u8 = 2;
const MP3_8_KHZ: u8 = 14;
const AAC: u8 = 10;
/// The packet types of H.264 and AAC.
const CONFIG: u8 = 0;
const FRAME: u8 = 1;

/// The content of an audio or video message.
#[derive(Serialize, Deserialize)]
pub(crate) struct Tag {
    pub(crate) kind: Kind,
    pub(crate) data: Bytes,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Kind {
    AvcConfig,
    /// The picture is shown `delay_ms` after the message's time stamp.
    Picture {
        delay_ms: i32,
    },
    AacConfig,
    Aac,
    Mp3,
}

impl Tag {
    /// `None` for a message without content, such as an end marker or the empty configuration that ffmpeg sends until
    /// it knows the real one.
    pub(crate) fn video(message: &Bytes) -> Result<Option<Self>, RtmpError> {
        let kind = match message[..] {
            [first, ..] if first & VIDEO_IS_ENHANCED != 0 => return Err(RtmpError::VideoCodec(enhanced_name(message))),
            [first, ..] if first >> 4 == VIDEO_COMMAND => return Ok(None),
            [first, ..] if first & 0x0f != H264 => return Err(RtmpError::VideoCodec(video_name(first & 0x0f))),
            [_, CONFIG, ..] if message.len() > AVC_CONFIG_BYTES_MAX => {
                return Err(RtmpError::Malformed("the H.264 parameter sets are too large"));
            }
            [_, CONFIG, _, _, _, _, ..] => Kind::AvcConfig,
            [_, FRAME, a, b, c, _, ..] => Kind::Picture { delay_ms: i32::from_be_bytes([a, b, c, 0]) >> 8 },
            _ => return Ok(None),
        };
        Ok(Some(Self { kind, data: message.slice(5..) }))
    }

    /// Like [`Tag::video`].
    pub(crate) fn audio(message: &Bytes) -> Result<Option<Self>, RtmpError> {
        let Some((first, rest)) = message.split_first() else { return Ok(None) };
        let (kind, start) = match (first >> 4, rest) {
            (AAC, [CONFIG, _, ..]) => (Kind::AacConfig, 2),
            (AAC, [FRAME, _, ..]) => (Kind::Aac, 2),
            (AAC, _) | (_, []) => return Ok(None),
            (MP3 | MP3_8_KHZ, _) => (Kind::Mp3, 1),
            (format, _) => return Err(RtmpError::AudioCodec(audio_name(format, message))),
        };
        Ok(Some(Self { kind, data: message.slice(start..) }))
    }
}

fn video_name(codec_id: u8) -> &'static str {
    match codec_id {
        2 => "FLV1 (Sorenson Spark)",
        3 | 6 => "Screen Video",
        4 | 5 => "VP6",
        12 => "HEVC",
        _ => "this video codec",
    }
}

fn audio_name(format: u8, message: &[u8]) -> &'static str {
    match format {
        0 | 3 => "PCM",
        1 => "ADPCM",
        4..=6 => "Nellymoser",
        7 | 8 => "G.711",
        9 => enhanced_name(message),
        11 => "Speex",
        _ => "this audio codec",
    }
}

/// Enhanced RTMP names the codec with four characters after the first byte.
fn enhanced_name(message: &[u8]) -> &'static str {
    match message.get(1..5).unwrap_or_default() {
        b"hvc1" => "HEVC",
        b"av01" => "AV1",
        b"vp08" => "VP8",
        b"vp09" => "VP9",
        b"Opus" => "Opus",
        b"fLaC" => "FLAC",
        b"ac-3" | b"ec-3" => "AC-3",
        _ => "a multitrack or enhanced stream",
    }
}
