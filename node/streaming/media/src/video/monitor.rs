//! Finds the settings of a video encoder that its operator should change.

use crate::{Cut, FrameKind};

/// The highest supported bit rate, in bits per second. Buffers are sized for it. It is enough for 1080p at 60 pictures
/// per second in high quality.
pub const BITRATE_MAX: u64 = 20_000_000;
/// The longest supported time between key frames. HLS segments are at least this long, and a mount log must hold three
/// of them and the open one. x264's default of 250 pictures is within the limit from 24 pictures per second on.
pub const KEY_FRAME_INTERVAL_MAX_S: u64 = 10;
/// The bit rate is averaged over this much of the stream, so that key frames do not distort it.
const BITRATE_WINDOW_US: u64 = 10_000_000;
/// A long key frame interval is reported for this long, because scene cuts make some intervals short.
const KEY_FRAME_WARNING_US: u64 = 60_000_000;
/// The supported video and audio codecs of each container, as stream descriptions name them.
const SUPPORTED: [(&str, &[&str]); 2] =
    [("mpegts", &["h264", "aac"]), ("webm", &["mpeg4/iso/avc", "vp8", "vp9", "av1", "aac", "opus", "vorbis"])];

/// The picture's width and height in a stream description such as `mpegts h264 1280x720 + aac 48000 Hz stereo`.
#[must_use]
pub fn resolution(description: &str) -> Option<(u16, u16)> {
    let mut pairs = description.split(' ').filter_map(|word| word.split_once('x'));
    pairs.find_map(|(width, height)| Some((width.parse().ok()?, height.parse().ok()?)))
}

/// A problem with an encoder's settings. The text completes the sentence "a source of MOUNT …".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Warning {
    /// The stream uses the named codec.
    #[error(
        "sends {0}, which HLS and the web player cannot play; set the encoder's video codec to H.264 and its audio codec to AAC (ffmpeg: -c:v libx264 -c:a aac)"
    )]
    Codec(String),
    /// Key frames are more than [`KEY_FRAME_INTERVAL_MAX_S`] apart.
    #[error(
        "sends key frames more than {KEY_FRAME_INTERVAL_MAX_S} s apart or no picture at all, which stalls HLS; check the video input, and set the encoder's keyframe interval to 2 s (OBS: Settings > Output > Keyframe Interval; ffmpeg: -g with twice the frame rate)"
    )]
    KeyFrameInterval,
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
    unsupported: Option<String>,
    since_key_us: u64,
    /// For how much more of the stream the key frame interval is reported.
    key_warning_us: u64,
    window_us: u64,
    window_bytes: u64,
    bits_per_s: u64,
}

impl Monitor {
    /// Sets the stream's format, as [`Parser::describe`](crate::Parser::describe) gives it.
    pub fn set_format(&mut self, description: &str) {
        let (container, tracks) = description.split_once(' ').unwrap_or_default();
        let supported = SUPPORTED.iter().find(|(name, _)| *name == container).map(|(_, codecs)| *codecs);
        let is_video = |track: &&str| resolution(track).is_some() || crate::ts::is_video_name(track);
        let is_audio = |track: &&str| track.contains(" Hz") || (container == "mpegts" && !is_video(track));
        let (video, audio) = (tracks.split(" + ").find(is_video), tracks.split(" + ").find(is_audio));
        let mut codecs = video.into_iter().chain(audio).filter_map(|track| track.split(' ').next());
        self.is_video = supported.is_some() && video.is_some();
        self.unsupported = codecs.find(|codec| supported.is_some_and(|it| !it.contains(codec))).map(str::to_owned);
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
        // HLS rounds durations to whole seconds.
        let is_late = self.since_key_us >= KEY_FRAME_INTERVAL_MAX_S * 1_000_000 + 500_000;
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
        let interval = (self.key_warning_us > 0).then_some(Warning::KeyFrameInterval);
        let bitrate = (self.bits_per_s > BITRATE_MAX).then_some(Warning::Bitrate);
        [self.unsupported.clone().map(Warning::Codec), interval, bitrate].into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(description: &str, key_every_s: usize, mbit_per_s: usize) -> Vec<Warning> {
        let (mut monitor, data) = (Monitor::default(), bytes::Bytes::from(vec![0; mbit_per_s * 125_000]));
        monitor.set_format(description);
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
            assert_eq!(warnings(description, 2, 1), Vec::from_iter(codec.map(|it| Warning::Codec(it.into()))));
        }
    }
}
