//! Finds the settings of a video encoder that its operator should change.

use autoradio_description::{Codec, StreamDescription, TrackDescription};

use super::{
    VideoCodec,
    layout::{Layout, flicks_of_us},
    track::NAL_LENGTH_BYTES,
};
use crate::{Container, Cut, FrameKind, blank, h264::Slice};

/// The highest supported bit rate, in bits per second. Buffers are sized for it. It is enough for 1080p at 60 pictures
/// per second in high quality.
pub const BITRATE_MAX: u64 = 20_000_000;
/// The longest supported time between key frames. A new viewer starts at one, so it adds to the delay or to the wait
/// for a picture. x264's default of 250 pictures is within the limit from 24 pictures per second on.
pub const KEY_FRAME_INTERVAL_MAX_S: u64 = 10;
/// The same with a margin for uneven frame rates.
const LATE_KEY_FRAME_US: u64 = KEY_FRAME_INTERVAL_MAX_S * 1_000_000 + 500_000;
/// The bit rate is averaged over this much of the stream, so that key frames do not distort it.
const BITRATE_WINDOW_US: u64 = 10_000_000;
/// A long key frame interval is reported for this long, because scene cuts make some intervals short.
const KEY_FRAME_WARNING_US: u64 = 60_000_000;
/// Pictures that are this close together are a repetition.
const REPEATED_FLICKS_MAX: i64 = flicks_of_us(1_000);

/// The video and audio codecs that HLS and the web player take from a container with video.
fn supported_codecs(container: Container) -> Option<&'static [Codec]> {
    match container {
        Container::Ts => Some(&[Codec::H264, Codec::Aac]),
        Container::WebM => {
            Some(&[Codec::H264, Codec::Vp8, Codec::Vp9, Codec::Av1, Codec::Aac, Codec::Opus, Codec::Vorbis])
        }
        _ => None,
    }
}

/// A problem with an encoder's settings. The text completes the sentence "a source of MOUNT …".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Warning {
    /// The picture has the named codec.
    #[error(
        "sends video in {0}, which HLS and the web player cannot play; set the encoder's video codec to H.264 (ffmpeg: -c:v libx264)"
    )]
    VideoCodec(String),
    /// The sound has the named codec.
    #[error(
        "sends sound in {0}, which HLS and the web player cannot play with video; set the encoder's audio codec to AAC (ffmpeg: -c:a aac)"
    )]
    AudioCodec(String),
    /// Key frames are more than [`KEY_FRAME_INTERVAL_MAX_S`] apart.
    #[error(
        "sends key frames more than {KEY_FRAME_INTERVAL_MAX_S} s apart, so new viewers wait for the picture; set the encoder's keyframe interval to 2 s (OBS: Settings > Output > Keyframe Interval; ffmpeg: -g with twice the frame rate)"
    )]
    KeyFrameInterval,
    /// The key frames of H.264 are no IDR pictures.
    #[error(
        "sends video with intra refresh or open GOPs, which browsers may be unable to join; turn both off in the video encoder (x264: intra-refresh=0 open-gop=0)"
    )]
    NoIdrPictures,
    /// The video track has not started.
    #[error("sends sound but no picture, so viewers see a black screen; check the encoder's video input")]
    NoPicture,
    /// Several pictures were repeated to bridge a pause.
    #[error(
        "stops sending video while the picture stands still, which can make it flicker; set the video encoder to a constant frame rate (ffmpeg: -r 25)"
    )]
    StillPicture,
    /// The bit rate is above [`BITRATE_MAX`].
    #[error(
        "sends more than the limit of {} Mbit/s, so viewers may stall; lower the encoder's video bit rate (OBS: Settings > Output > Video Bitrate; ffmpeg: -b:v and -maxrate)",
        BITRATE_MAX / 1_000_000
    )]
    Bitrate,
}

/// Measures one source's key frame interval and bit rate. Audio streams cause no warnings.
#[derive(Debug, Default)]
pub struct Monitor {
    is_video: bool,
    unsupported: Vec<Warning>,
    layout: Option<Layout>,
    /// The time since the last IDR picture, and whether another key frame has followed it.
    since_idr_us: (u64, bool),
    is_blank: bool,
    /// For how much more of the stream a still picture is reported.
    still_warning_us: u64,
    since_key_us: u64,
    /// For how much more of the stream the key frame interval is reported.
    key_warning_us: u64,
    window_us: u64,
    window_bytes: u64,
    bits_per_s: u64,
}

impl Monitor {
    /// Sets the stream's format, as [`Parser::describe`](crate::Parser::describe) gives it.
    pub fn set_format(&mut self, description: &StreamDescription) {
        let (container, tracks) = (description.container(), description.tracks());
        let supported = supported_codecs(container);
        let is_video =
            |track: &&TrackDescription| track.picture_size().is_some() || crate::ts::is_video_name(track.name());
        let is_audio = |track: &&TrackDescription| track.is_audio() || (container == Container::Ts && !is_video(track));
        let (video, audio) = (tracks.iter().find(is_video), tracks.iter().find(is_audio));
        let unsupported = |track: Option<&TrackDescription>| {
            let track = track.filter(|track| supported.is_some_and(|codecs| !codecs.contains(&track.codec())))?;
            Some(track.name().to_owned())
        };
        self.is_video = supported.is_some() && video.is_some();
        let warnings = [unsupported(video).map(Warning::VideoCodec), unsupported(audio).map(Warning::AudioCodec)];
        self.unsupported = warnings.into_iter().flatten().collect();
    }

    /// Sets the stream's header frame, which is needed to examine key frames.
    pub fn set_header(&mut self, header: &[u8]) {
        self.layout = [Container::Ts, Container::WebM].into_iter().find_map(|container| Layout::of(container, header));
    }

    fn examine_key_frame(&mut self, cut: &Cut) {
        let Some((layout, codec)) = self.layout.as_ref().and_then(|layout| Some((layout, layout.codec?))) else {
            return;
        };
        let pictures: Vec<_> = layout.samples(&cut.data, 0).into_iter().filter(|sample| sample.is_video).collect();
        let Some(key) = pictures.first() else { return };
        self.is_blank = key.data.ends_with(blank::key_frame(codec));
        let slice = Slice::of_length_prefixed(&key.data, NAL_LENGTH_BYTES).filter(|_| codec == VideoCodec::H264);
        self.since_idr_us = if slice == Some(Slice::Other) { (self.since_idr_us.0, true) } else { (0, false) };
        let mut times: Vec<_> = pictures.iter().map(|picture| picture.time_flicks).collect();
        times.sort_unstable();
        if times.windows(2).any(|two| two[1] - two[0] <= REPEATED_FLICKS_MAX) {
            self.still_warning_us = KEY_FRAME_WARNING_US;
        }
    }

    /// Whether the stream is video in MPEG-TS, Matroska or WebM.
    #[must_use]
    pub fn is_video(&self) -> bool {
        self.is_video
    }

    /// Measures the source's next frame.
    pub fn push(&mut self, cut: &Cut) {
        let us = u64::from(cut.duration_us);
        self.since_key_us = if cut.kind == FrameKind::Join { us } else { self.since_key_us.saturating_add(us) };
        if cut.kind == FrameKind::Join {
            self.examine_key_frame(cut);
        }
        self.since_idr_us.0 = self.since_idr_us.0.saturating_add(us);
        self.still_warning_us = self.still_warning_us.saturating_sub(us);
        let is_late = self.since_key_us >= LATE_KEY_FRAME_US;
        self.key_warning_us = if is_late { KEY_FRAME_WARNING_US } else { self.key_warning_us.saturating_sub(us) };
        (self.window_us, self.window_bytes) = (self.window_us + us, self.window_bytes + cut.data.len() as u64);
        if self.window_us >= BITRATE_WINDOW_US {
            self.bits_per_s = self.window_bytes.saturating_mul(8_000_000) / self.window_us;
            (self.window_us, self.window_bytes) = (0, 0);
        }
    }

    /// The current problems.
    #[must_use]
    pub fn warnings(&self) -> Vec<Warning> {
        if !self.is_video {
            return Vec::new();
        }
        let measured = [
            (self.key_warning_us > 0, Warning::KeyFrameInterval),
            (self.since_idr_us.1 && self.since_idr_us.0 >= LATE_KEY_FRAME_US, Warning::NoIdrPictures),
            (self.is_blank, Warning::NoPicture),
            (self.still_warning_us > 0, Warning::StillPicture),
            (self.bits_per_s > BITRATE_MAX, Warning::Bitrate),
        ];
        let measured = measured.into_iter().filter_map(|(applies, warning)| applies.then_some(warning));
        self.unsupported.iter().cloned().chain(measured).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(description: &str, key_every_s: usize, mbit_per_s: usize) -> Vec<Warning> {
        let (mut monitor, data) = (Monitor::default(), bytes::Bytes::from(vec![0; mbit_per_s * 125_000]));
        monitor.set_format(&description.into());
        for second in 0..25 {
            let kind = if second % key_every_s == 0 { FrameKind::Join } else { FrameKind::Continue };
            monitor.push(&Cut { kind, duration_us: 1_000_000, data: data.clone() });
        }
        monitor.warnings()
    }

    #[test]
    fn limits_apply_only_to_video() {
        let video = "mpegts h264 1280x720 + aac 48000 Hz stereo";
        assert_eq!(warnings(video, 10, 20), []);
        assert_eq!(warnings(video, 11, 21), [Warning::KeyFrameInterval, Warning::Bitrate]);
        for audio in ["ogg flac 44100 Hz stereo", "webm ac3 48000 Hz stereo", "mpegts mp2", ""] {
            assert_eq!(warnings(audio, 20, 21), [], "{audio}");
        }
    }

    #[test]
    fn unsupported_codec_is_named() {
        for (description, codec) in [
            ("mpegts hevc + aac", Some("hevc")),
            ("mpegts h264 640x360 + mp2 48000 Hz stereo", Some("mp2")),
            ("mpegts h264 640x360 + ac3", Some("ac3")),
            ("webm opus 48000 Hz stereo + mpegh/iso/hevc 640x360", Some("mpegh/iso/hevc")),
            ("webm vp8 640x360 + text/webvtt + vorbis 48000 Hz mono", None),
            ("mpegts h264 640x360", None),
            ("ogg theora 16x16 + vorbis 48000 Hz stereo", None),
        ] {
            let named =
                |it: &str| (if it.ends_with("hevc") { Warning::VideoCodec } else { Warning::AudioCodec })(it.into());
            assert_eq!(warnings(description, 2, 1), Vec::from_iter(codec.map(named)));
        }
    }
}
