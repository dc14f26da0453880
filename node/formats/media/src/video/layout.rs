//! Reads the times and samples of a video stream's frames, in either container.

use std::{ops::RangeInclusive, sync::Arc};

use bytes::Bytes;

use super::track::{NAL_LENGTH_BYTES, Sample, Tracks, VideoCodec, VideoTrack};
use crate::{
    Container, FLICKS_PER_S, Track,
    aac_config::{AacConfig, Extension},
    adts::BLOCK_SAMPLES,
    demux::{self, Stream},
    h264::{self, AvcConfig},
    mp4, ts,
    webm::{cluster, setup::Setup},
};

/// The Matroska tick lengths that frame durations in microseconds can express. Every known encoder uses 1 ms.
const TICK_NS: RangeInclusive<u64> = 1_000..=10_000_000;
/// Time differences are clamped to a day, so that sums of them cannot overflow.
const FLICKS_MAX: i128 = 86_400 * FLICKS_PER_S as i128;

/// Converts microseconds to flicks.
pub(crate) const fn flicks_of_us(us: u32) -> i64 {
    us as i64 * FLICKS_PER_S as i64 / 1_000_000
}

/// The structure of a video stream, as its header frame describes it.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(super) framing: Framing,
    /// `None` if the video codec or the audio codec is not supported.
    pub(crate) codec: Option<VideoCodec>,
    size: (u16, u16),
    private: Vec<u8>,
    pub(crate) audio: Option<Arc<Track>>,
}

#[derive(Debug)]
pub(super) enum Framing {
    Ts,
    Matroska(Matroska),
}

#[derive(Debug)]
pub(super) struct Matroska {
    tick_ns: u64,
    video_number: u64,
    pub(super) audio_number: Option<u64>,
    /// Computes the durations of audio packets other than AAC.
    audio_stream: Option<Stream>,
    /// Set for H.264 whose lengths must be widened for MP4.
    short_length_bytes: Option<usize>,
}

impl Layout {
    /// Returns `None` if the header describes no video.
    pub(crate) fn of(container: Container, header: &[u8]) -> Option<Self> {
        match container {
            Container::Ts => {
                let header = ts::Header::decode(header).filter(ts::Header::has_video)?;
                let codec = (!header.has_unknown_audio()).then_some(VideoCodec::H264);
                let audio = header.audio_track().map(Arc::new);
                Some(Self { framing: Framing::Ts, codec, size: header.size, private: Vec::new(), audio })
            }
            Container::WebM => Self::of_matroska(&Setup::of_header(header)?),
            _ => None,
        }
    }

    pub(crate) fn of_matroska(setup: &Setup) -> Option<Self> {
        let (video_number, codec_id, [private, _]) = setup.video().filter(|_| TICK_NS.contains(&setup.scale_ns))?;
        let codec = match codec_id {
            "V_MPEG4/ISO/AVC" => Some(VideoCodec::H264),
            "V_VP8" => Some(VideoCodec::Vp8),
            "V_VP9" => Some(VideoCodec::Vp9),
            "V_AV1" => Some(VideoCodec::Av1),
            _ => None,
        };
        let audio_stream = setup.audio().and_then(Stream::of_matroska);
        let audio = match setup.audio() {
            Some((_, "A_AAC", [config, _])) => AacConfig::parse(config).map(|config| {
                let extension = config.extension.or(setup.is_upsampled().then_some(Extension::Sbr));
                Arc::new(config.with_extension(extension).track())
            }),
            _ => audio_stream.as_ref().map(|stream| stream.track.clone()),
        };
        let audio_number = setup.audio().map(|(number, ..)| number);
        let short_length_bytes =
            setup.avc_config().map(|AvcConfig { length_bytes, .. }| length_bytes).filter(|it| *it != NAL_LENGTH_BYTES);
        let matroska =
            Matroska { tick_ns: setup.scale_ns, video_number, audio_number, audio_stream, short_length_bytes };
        Some(Self {
            framing: Framing::Matroska(matroska),
            codec: codec.filter(|_| audio.is_some() == audio_number.is_some()),
            size: setup.picture_size()?,
            private: private.to_vec(),
            audio,
        })
    }

    /// The decoder parameters that apply from this key frame on.
    pub(super) fn tracks(&self, key: &[u8]) -> Option<Tracks> {
        let video = VideoTrack::of_key_frame(self.codec?, self.size, &self.private, key)?;
        Some(Tracks { video, audio: self.audio.clone() })
    }

    /// The same from [`VideoTrack::encode`].
    pub(super) fn tracks_of_encoded(&self, encoded: &[u8]) -> Option<Tracks> {
        Some(Tracks { video: VideoTrack::decode(self.codec?, encoded)?, audio: self.audio.clone() })
    }

    /// The time at which a frame starts, in the container's ticks. `None` if the data is not such a frame.
    pub(super) fn start(&self, frame: &[u8]) -> Option<i64> {
        match self.framing {
            Framing::Ts => ts::frame::start(frame),
            Framing::Matroska(_) => cluster::time(frame),
        }
    }

    /// The ticks from one time to another. The clock of MPEG-TS wraps.
    pub(super) fn elapsed(&self, from: i64, to: i64) -> i64 {
        match self.framing {
            Framing::Ts => ts::elapsed(from, to),
            Framing::Matroska(_) => to.saturating_sub(from),
        }
    }

    /// The length of a tick in flicks, as a fraction.
    fn tick(&self) -> (i128, i128) {
        match &self.framing {
            Framing::Ts => (FLICKS_PER_S.into(), ts::TICKS_PER_S.into()),
            Framing::Matroska(matroska) => (i128::from(FLICKS_PER_S) * i128::from(matroska.tick_ns), 1_000_000_000),
        }
    }

    pub(super) fn flicks(&self, ticks: i64) -> i64 {
        let (flicks, per_ticks) = self.tick();
        (i128::from(ticks) * flicks / per_ticks).clamp(-FLICKS_MAX, FLICKS_MAX) as i64
    }

    /// Converts flicks to the nearest tick.
    pub(super) fn ticks(&self, flicks: i64) -> i64 {
        let (per_flicks, ticks) = self.tick();
        (i128::from(flicks) * ticks + per_flicks / 2).div_euclid(per_flicks) as i64
    }

    /// Returns a frame's samples. `start_flicks` is the time to give to the frame's start.
    pub(crate) fn samples(&self, frame: &Bytes, start_flicks: i64) -> Vec<Sample> {
        let mut samples = match &self.framing {
            Framing::Ts => self.ts_samples(frame),
            Framing::Matroska(matroska) => self.matroska_samples(matroska, frame),
        };
        samples.retain(|sample| !sample.data.is_empty());
        samples.iter_mut().for_each(|sample| sample.time_flicks = sample.time_flicks.saturating_add(start_flicks));
        samples
    }

    fn ts_samples(&self, frame: &[u8]) -> Vec<Sample> {
        let Some(start) = ts::frame::start(frame) else { return Vec::new() };
        // The headers of the packets describe only the core codec.
        let (mut audio, core) =
            (demux::Demuxer::default(), self.audio.as_ref().map(|track| track.with_extension(None)));
        let samples = ts::frame::units(frame).into_iter().filter_map(|unit| {
            let time_flicks = self.flicks(ts::elapsed(start, unit.pts));
            if unit.stream == ts::VIDEO {
                let data = h264::length_prefixed(&h264::split_annex_b(&unit.data), NAL_LENGTH_BYTES).into();
                return Some(Sample { is_video: true, is_key: unit.is_key, time_flicks, duration_flicks: 0, data });
            }
            let expected = core.as_ref().filter(|_| unit.stream == ts::AUDIO)?;
            let (track, packets) = audio.audio(Container::of_mime(expected.codec.packed_type()?), &unit.data)?;
            let packet = packets.first().filter(|_| *track == *expected)?;
            self.audio_sample(time_flicks, packet.samples, packet.data.slice_ref(mp4::sample(&track, packet)))
        });
        samples.collect()
    }

    fn matroska_samples(&self, matroska: &Matroska, frame: &Bytes) -> Vec<Sample> {
        let mut samples = Vec::new();
        for (block, packets) in cluster::blocks(frame) {
            let mut time_flicks = self.flicks(block.relative.into());
            for data in packets.into_iter().filter(|packet| !packet.is_empty()).map(|packet| frame.slice_ref(packet)) {
                if block.track == matroska.video_number {
                    let units = matroska.short_length_bytes.and_then(|bytes| h264::split_length_prefixed(&data, bytes));
                    let data = units.map_or(data.clone(), |it| h264::length_prefixed(&it, NAL_LENGTH_BYTES).into());
                    samples.push(Sample { is_video: true, is_key: block.key, time_flicks, duration_flicks: 0, data });
                } else if Some(block.track) == matroska.audio_number
                    && let Some(count) =
                        matroska.audio_stream.as_ref().map_or(Some(BLOCK_SAMPLES), |it| it.samples(&data))
                    && let Some(sample) = self.audio_sample(time_flicks, count, data)
                {
                    time_flicks += sample.duration_flicks;
                    samples.push(sample);
                }
            }
        }
        samples
    }

    fn audio_sample(&self, time_flicks: i64, samples: u32, data: Bytes) -> Option<Sample> {
        let flicks = u64::from(samples) * FLICKS_PER_S / u64::from(self.audio.as_ref()?.rate_hz);
        let duration_flicks = flicks.min(FLICKS_PER_S) as i64;
        Some(Sample { is_video: false, is_key: true, time_flicks, duration_flicks, data })
    }
}
