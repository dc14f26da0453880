//! Writes H.264 and audio packets as a transport stream, for protocols such as RTMP that deliver them one by one.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    frame,
    packet::{Counters, TICKS_PER_S},
    pes::Unit,
    programme::{AAC, H264, MPEG_AUDIO, Programme, Stream},
    sound::{PROFILE_TAGS, PROFILES},
};
use crate::{
    AudioCodec,
    aac_config::AacConfig,
    h264::{self, AvcConfig, ParameterSets},
};

/// Writes an MPEG-TS programme with H.264 and at most one audio stream.
#[derive(Debug, Serialize, Deserialize)]
pub struct TsMuxer {
    programme: Programme,
    counters: Counters,
    has_started: bool,
    /// The parameter sets of the last configuration, and those that are in effect.
    #[serde(default)]
    sets: (ParameterSets, ParameterSets),
}

impl TsMuxer {
    /// `audio` is AAC, MP3, or `None` for video without sound.
    #[must_use]
    pub fn new(audio: Option<AudioCodec>) -> Self {
        let programme = Programme { streams: vec![Stream { kind: H264, ..Stream::default() }], has_siblings: false };
        let mut muxer = Self { programme, counters: Counters::default(), has_started: false, sets: Default::default() };
        audio.into_iter().for_each(|codec| muxer.set_audio(codec, None));
        muxer
    }

    /// Adds the audio stream or changes it. `aac` shows whether it is HE-AAC.
    pub fn set_audio(&mut self, codec: AudioCodec, aac: Option<AacConfig>) {
        let profile = PROFILES.iter().find(|(extension, _)| aac.is_some_and(|it| it.extension == Some(*extension)));
        let descriptors = profile.map(|(_, profile)| vec![PROFILE_TAGS[0], 1, *profile]).unwrap_or_default();
        let stream = Stream { kind: if codec == AudioCodec::Aac { AAC } else { MPEG_AUDIO }, pid: 0, descriptors };
        if self.programme.streams.last() != Some(&stream) {
            self.programme.streams.splice(1.., [stream]);
            self.has_started = false;
        }
    }

    /// Writes a picture whose NAL units have lengths or start codes. Returns `None` if they have neither.
    pub fn picture(&mut self, config: &AvcConfig, dts_ms: i64, pts_ms: i64, picture: &[u8]) -> Option<Vec<u8>> {
        let has_start_code = picture.starts_with(&[0, 0, 1]) || picture.starts_with(&[0, 0, 0, 1]);
        let units = h264::split_length_prefixed(picture, config.length_bytes)
            .or_else(|| has_start_code.then(|| h264::split_annex_b(picture)))?;
        if self.sets.0 != config.sets {
            self.sets = (config.sets.clone(), config.sets.clone());
        }
        self.sets.1.update(&units);
        let (is_key, mut out) = (h264::is_key_frame(&units), Vec::new());
        frame::put_start(&mut out, ticks(dts_ms));
        let data = h264::annex_b(&if is_key { self.sets.1.complete(units) } else { units });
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
