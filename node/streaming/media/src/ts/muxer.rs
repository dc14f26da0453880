//! Writes H.264 and audio packets as a transport stream, for protocols such as RTMP that deliver them one by one.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    frame,
    packet::{Counters, TICKS_PER_S},
    pes::Unit,
    programme::{AAC, H264, MPEG_AUDIO, Programme, Stream},
};
use crate::{
    AudioCodec,
    h264::{self, AvcConfig},
};

/// Writes an MPEG-TS programme with H.264 and at most one audio stream.
#[derive(Debug, Serialize, Deserialize)]
pub struct TsMuxer {
    programme: Programme,
    counters: Counters,
    has_started: bool,
}

impl TsMuxer {
    /// `audio` is AAC, MP3, or `None` for video without sound.
    #[must_use]
    pub fn new(audio: Option<AudioCodec>) -> Self {
        let audio = audio.map(|codec| if codec == AudioCodec::Aac { AAC } else { MPEG_AUDIO });
        let streams = [H264].into_iter().chain(audio).map(|kind| Stream { kind, ..Stream::default() }).collect();
        Self {
            programme: Programme { streams, has_siblings: false },
            counters: Counters::default(),
            has_started: false,
        }
    }

    /// Writes a picture of length-prefixed NAL units. Returns `None` if a length is wrong.
    pub fn picture(&mut self, config: &AvcConfig, dts_ms: i64, pts_ms: i64, picture: &[u8]) -> Option<Vec<u8>> {
        let units = h264::split_length_prefixed(picture, config.length_bytes)?;
        let is_key = h264::is_key_frame(&units);
        let data = h264::annex_b(&if is_key { config.sets.complete(units) } else { units });
        let mut out = Vec::new();
        frame::put_start(&mut out, ticks(dts_ms));
        Some(self.write(out, &Unit::picture(ticks(dts_ms), ticks(pts_ms), is_key, data)))
    }

    /// Writes ADTS or MP3 frames.
    pub fn audio(&mut self, pts_ms: i64, frames: &[u8]) -> Vec<u8> {
        self.write(Vec::new(), &Unit::audio(ticks(pts_ms), Bytes::copy_from_slice(frames)))
    }

    fn write(&mut self, mut out: Vec<u8>, unit: &Unit) -> Vec<u8> {
        if !std::mem::replace(&mut self.has_started, true) || unit.is_key {
            self.programme.put_tables(&mut out);
        }
        unit.put(&mut out);
        self.counters.number(&mut out);
        out
    }
}

fn ticks(ms: i64) -> i64 {
    ms.wrapping_mul(TICKS_PER_S / 1_000)
}
