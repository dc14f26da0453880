//! Turns FLV tags into a stream that a mount accepts: MPEG-TS if there is video, and otherwise ADTS or MP3.

use autoradio_media::{
    AudioCodec,
    video::{AacConfig, AvcConfig, TsMuxer},
};
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use crate::{
    RtmpError,
    flv::{Kind, Tag},
};

/// How much of one track is held back while the other track may still start. An encoder starts both within a second
/// or two.
const PROBE_MS: i64 = 3_000;
/// The same if the metadata names only that track. Some encoders leave out a track that starts a moment later.
const ANNOUNCED_PROBE_MS: i64 = 1_000;
/// These limits end the wait if the time stamps do not advance. Both exceed `PROBE_MS` of any supported stream.
pub(crate) const PROBE_FRAMES_MAX: usize = 1_024;
const PROBE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Times wrap at a multiple of the period of MPEG-TS time stamps, so they never overflow and the output has no jump.
const TIME_PERIOD_MS: i64 = 1 << 33;

#[derive(Serialize, Deserialize)]
enum Format {
    Audio,
    Ts(TsMuxer),
}

/// Finds out which tracks a stream has, and then converts its tags.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Remuxer {
    /// Whether the metadata announced video, and audio.
    announced: Option<(bool, bool)>,
    avc_config: Option<Bytes>,
    aac_config: Option<Bytes>,
    audio: Option<AudioCodec>,
    /// The frames that arrived before the tracks were known, with their times.
    held: Vec<(i64, Tag)>,
    format: Option<Format>,
    /// The time of the last frame.
    time_ms: Option<i64>,
    output: BytesMut,
    /// The rest of the previous format's output, from a change of format until the reader follows it.
    #[serde(default)]
    previous_output: Option<BytesMut>,
}

impl Remuxer {
    pub(crate) fn announce(&mut self, has_video: bool, has_audio: bool) {
        self.announced = (has_video || has_audio).then_some((has_video, has_audio));
    }

    pub(crate) fn content_type(&self) -> Option<&'static str> {
        Some(match (self.format.as_ref()?, self.audio) {
            (Format::Ts(_), _) => "video/mp2t",
            (Format::Audio, Some(AudioCodec::Aac)) => "audio/aac",
            (Format::Audio, _) => "audio/mpeg",
        })
    }

    pub(crate) fn output(&mut self) -> &mut BytesMut {
        self.previous_output.as_mut().unwrap_or(&mut self.output)
    }

    pub(crate) fn is_changing_format(&self) -> bool {
        self.previous_output.is_some()
    }

    /// Ends the output of the previous format. Returns whether there was one.
    pub(crate) fn follow_change(&mut self) -> bool {
        self.previous_output.take().is_some()
    }

    pub(crate) fn push(&mut self, stamp_ms: u32, tag: Tag) -> Result<(), RtmpError> {
        self.note_track(tag.kind);
        if matches!(tag.kind, Kind::AvcConfig | Kind::AacConfig) {
            // A configuration's time stamp is often 0, so it must not move the clock.
            return self.write(0, &tag);
        }
        let time_ms = self.time_ms.map_or(stamp_ms.into(), |last_ms| unwrap_time(last_ms, stamp_ms));
        self.time_ms = Some(time_ms);
        if self.format.is_some() {
            return self.write(time_ms, &tag);
        }
        self.held.push((time_ms, tag));
        if self.are_tracks_known(time_ms) { self.start() } else { Ok(()) }
    }

    /// Chooses the format for the tracks seen so far, and converts the frames that were held back.
    pub(crate) fn start(&mut self) -> Result<(), RtmpError> {
        if !self.held.is_empty() {
            self.format = Some(if self.has_video() { self.transport_stream() } else { Format::Audio });
        }
        std::mem::take(&mut self.held).iter().try_for_each(|(time_ms, tag)| self.write(*time_ms, tag))
    }

    fn transport_stream(&self) -> Format {
        let (mut muxer, aac) = (TsMuxer::new(None), self.aac_config.as_deref().and_then(AacConfig::parse));
        self.audio.into_iter().for_each(|codec| muxer.set_audio(codec, aac.filter(|_| codec == AudioCodec::Aac)));
        Format::Ts(muxer)
    }

    fn has_video(&self) -> bool {
        self.avc_config.is_some() || self.held.iter().any(|(_, tag)| matches!(tag.kind, Kind::Picture { .. }))
    }

    /// MPEG-TS can add or change its audio track. Audio alone needs another format if its codec changes or video starts.
    fn note_track(&mut self, kind: Kind) {
        let codec = match kind {
            Kind::AvcConfig | Kind::Picture { .. } => None,
            Kind::AacConfig | Kind::Aac => Some(AudioCodec::Aac),
            Kind::Mp3 => Some(AudioCodec::Mp3),
        };
        if matches!(self.format, Some(Format::Audio)) && codec != self.audio {
            let rest = self.output.split();
            self.previous_output.get_or_insert(rest);
            self.format = Some(if codec.is_none() { self.transport_stream() } else { Format::Audio });
        }
        self.audio = codec.or(self.audio);
    }

    fn are_tracks_known(&self, time_ms: i64) -> bool {
        let (expects_video, expects_audio) = self.announced.unwrap_or((true, true));
        let is_as_announced = (self.has_video() || !expects_video) && (self.audio.is_some() || !expects_audio);
        let probe_ms = if is_as_announced { ANNOUNCED_PROBE_MS } else { PROBE_MS };
        (self.has_video() && self.audio.is_some())
            || self.held.first().is_some_and(|(first_ms, _)| time_ms - first_ms >= probe_ms)
            || self.held.len() >= PROBE_FRAMES_MAX
            || self.held.iter().map(|(_, tag)| tag.data.len()).sum::<usize>() >= PROBE_BYTES_MAX
    }

    fn write(&mut self, time_ms: i64, Tag { kind, data }: &Tag) -> Result<(), RtmpError> {
        match *kind {
            Kind::AvcConfig => self.avc_config = Some(data.clone()),
            Kind::AacConfig => self.aac_config = Some(data.clone()),
            Kind::Picture { delay_ms } => {
                let config = self.avc_config.as_deref().map_or_else(|| Some(AvcConfig::default()), AvcConfig::parse);
                let (Some(config), Some(Format::Ts(muxer))) = (config, &mut self.format) else {
                    return Err(RtmpError::Malformed("the H.264 parameter sets are unreadable"));
                };
                let packets = muxer.picture(&config, time_ms, time_ms + i64::from(delay_ms), data);
                self.output.extend_from_slice(&packets.ok_or(RtmpError::Malformed("an H.264 picture is unreadable"))?);
            }
            Kind::Aac => {
                let config =
                    self.aac_config.as_ref().ok_or(RtmpError::Malformed("the AAC configuration is missing"))?;
                let config = AacConfig::parse(config).ok_or(RtmpError::AudioCodec("this AAC profile or layout"))?;
                self.write_audio(
                    time_ms,
                    Some(config),
                    &config.adts(data).ok_or(RtmpError::Malformed("an AAC frame is too large"))?,
                );
            }
            Kind::Mp3 => self.write_audio(time_ms, None, data),
        }
        Ok(())
    }

    fn write_audio(&mut self, time_ms: i64, aac: Option<AacConfig>, frame: &[u8]) {
        match &mut self.format {
            Some(Format::Ts(muxer)) => {
                muxer.set_audio(if aac.is_some() { AudioCodec::Aac } else { AudioCodec::Mp3 }, aac);
                self.output.extend_from_slice(&muxer.audio(time_ms, frame));
            }
            _ => self.output.extend_from_slice(frame),
        }
    }
}

/// The time closest to `last_ms` that has this time stamp. RTMP's time stamps wrap at 32 bits and those of ffmpeg and
/// OBS at 31, so only 31 bits are compared.
fn unwrap_time(last_ms: i64, stamp_ms: u32) -> i64 {
    let step_ms = (stamp_ms.wrapping_sub(last_ms as u32) << 1).cast_signed() >> 1;
    (last_ms + i64::from(step_ms)).rem_euclid(TIME_PERIOD_MS)
}
