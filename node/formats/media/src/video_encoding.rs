//! Builds ffmpeg options that encode any audio or video file in the format of a video stream.

use std::time::Duration;

use autoradio_description::{Codec, Container, StreamDescription, TrackDescription};
use bytes::Bytes;

use crate::{Cut, Encoding, Format, FrameKind, encoding::AudioEncoders};

/// The largest picture that is encoded, which is 4K. The size comes from a source, and determines ffmpeg's memory.
const PIXELS_MAX: u64 = 4_096 * 2_304;
/// The range of the frame rate. Players stall on long pauses between pictures, and a higher rate costs space.
const PICTURES_PER_S: (u64, u64) = (10, 30);
/// The range of the picture's bit rate, if space is no concern.
const VIDEO_KBIT_PER_S: (u64, u64) = (200, 6_000);
/// Gives 2.5 Mbit/s at 1280x720.
const PIXELS_PER_KBIT_PER_S: u64 = 368;
/// The lowest bit rate to which the picture is reduced to save space.
const REDUCED_KBIT_PER_S_MIN: u64 = 100;
const AUDIO_KBIT_PER_S: u64 = 128;

/// The streams of the file to be encoded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FileStreams {
    /// The frame rate, or `None` if the file has no video. Cover art is not video.
    pub pictures_per_s: Option<u64>,
    /// Whether the file has an audio track.
    pub has_audio: bool,
    /// The play time of the longer stream.
    pub length: Duration,
}

/// The format to which files are encoded for a video mount.
#[derive(Clone, Debug)]
pub struct VideoTarget {
    description: StreamDescription,
    header: Vec<u8>,
    size: (u16, u16),
    video_kbit_per_s: u64,
}

impl Format {
    /// The format that a header frame describes, or `None` if the stream has no video.
    #[must_use]
    pub fn of_video_header(content_type: &str, header: &Bytes) -> Option<Self> {
        let format = Self::of_cut(content_type, &Cut { kind: FrameKind::Header, duration_us: 0, data: header.clone() });
        format.picture_size().map(|_| format)
    }

    /// The width and height of the picture, or `None` if the stream has no video.
    #[must_use]
    pub fn picture_size(&self) -> Option<(u16, u16)> {
        self.describe().picture_size()
    }

    /// Whether the formats are compatible and also have the same picture size.
    #[must_use]
    pub fn matches(&self, other: &Self) -> bool {
        self.is_compatible_with(other) && self.picture_size() == other.picture_size()
    }
}

impl VideoTarget {
    /// The target for a stream, or `None` if it has no video. A bit rate of 0 is unknown.
    #[must_use]
    pub fn of(format: &Format, bitrate_bits_per_s: u64) -> Option<Self> {
        Self::new(&format.describe(), format.header().unwrap_or_default(), bitrate_bits_per_s)
    }

    /// The target for a mount that has never had a source, or `None` if its file extension does not promise video.
    #[must_use]
    pub fn default_for(mount: &str) -> Option<Self> {
        let container = match mount.rsplit('.').next()? {
            "ts" => Container::Ts,
            "mkv" => Container::WebM,
            _ => return None,
        };
        let tracks = [TrackDescription::video(Codec::H264, 1_280, 720), TrackDescription::audio(Codec::Aac, 48_000, 2)];
        Self::new(&StreamDescription::new(container, tracks), &[], 0)
    }

    fn new(description: &StreamDescription, header: &[u8], bitrate_bits_per_s: u64) -> Option<Self> {
        let size = description.picture_size()?;
        let usual = (pixels(size) / PIXELS_PER_KBIT_PER_S).clamp(VIDEO_KBIT_PER_S.0, VIDEO_KBIT_PER_S.1);
        // Viewers may lack the bandwidth for more than the stream's rate. But a still picture measures far too low.
        let video_kbit_per_s =
            if bitrate_bits_per_s == 0 { usual } else { (bitrate_bits_per_s / 1_000).clamp(usual / 3, usual) };
        Some(Self { description: description.clone(), header: header.to_vec(), size, video_kbit_per_s })
    }

    /// Lowers the bit rate, so that `length` of video is likely to fit into `bytes`.
    #[must_use]
    pub fn fitting(self, length: Duration, bytes: usize) -> Self {
        // A fifth is left for the container and for the encoder's deviation.
        let total_kbit_per_s = bytes as u64 / 125 * 4 / 5 / length.as_secs().max(1);
        let available = total_kbit_per_s.saturating_sub(AUDIO_KBIT_PER_S).max(REDUCED_KBIT_PER_S_MIN);
        Self { video_kbit_per_s: self.video_kbit_per_s.min(available), ..self }
    }

    /// Returns the encodings that may produce this format from ffmpeg's first input, most likely first. Their options
    /// also select the streams. Empty if the codecs, the number of tracks or the picture size are not supported.
    #[must_use]
    pub fn candidates(&self, file: FileStreams) -> Vec<Encoding> {
        self.all(file).unwrap_or_default()
    }

    fn all(&self, file: FileStreams) -> Option<Vec<Encoding>> {
        if pixels(self.size) > PIXELS_MAX {
            return None;
        }
        // Matroska's track numbers follow the order of the streams.
        let (picture, sound, maps) = match self.description.tracks() {
            [picture] => (picture, None, "-map [v]"),
            [sound, picture] if sound.is_audio() => (picture, Some(sound), "-map [a] -map [v]"),
            [picture, sound] => (picture, Some(sound), "-map [v] -map [a]"),
            _ => return None,
        };
        let codec = picture.codec();
        let is_webm = codec != Codec::H264 && sound.is_none_or(|it| matches!(it.codec(), Codec::Opus | Codec::Vorbis));
        let (content_type, muxer) = match self.description.container() {
            Container::Ts => ("video/mp2t", "-muxdelay 0.1 -f mpegts"),
            Container::WebM if is_webm => ("video/webm", "-live 1 -f webm"),
            Container::WebM => ("video/x-matroska", "-live 1 -f matroska"),
            _ => return None,
        };
        let rate = frame_rate(file.pictures_per_s);
        // Both streams end with the same picture, so that a loop keeps them in sync.
        let pictures = (file.length.as_secs_f64() * rate as f64).round().max(1.0);
        let length_s = pictures / rate as f64;
        let sounds = sound.map_or(Some(vec![String::new()]), |it| self.audio_options(it, file.has_audio, length_s))?;
        let filters = self.video_filters(file.pictures_per_s.is_some(), rate, length_s);
        // A key frame in every second lets playback resume almost where it stopped.
        let picture = format!("-filter_complex {filters}[v] -c:v {} -g {rate} -threads 2", self.video_encoder(codec)?);
        let encoding = |sound| Encoding { content_type, options: format!("{picture} {sound}{maps} {muxer}") };
        Some(sounds.into_iter().map(encoding).collect())
    }

    /// Fits the picture into the target's size with black bars, and holds the last picture until the sound ends.
    fn video_filters(&self, has_video: bool, rate: u64, length_s: f64) -> String {
        let (width, height) = self.size;
        let even = |side: String| format!("'max(2,2*trunc({side}/2))'");
        let input = if has_video {
            format!(
                "[0:V:0]fps={rate}:start_time=0,scale={}:{},format=yuv420p,pad={width}:{height}:-1:-1,\
                 tpad=stop_mode=clone:stop_duration={length_s:.6}",
                even(format!("min({width},{height}*dar+0.5)")),
                even(format!("min({height},{width}/dar+0.5)")),
            )
        } else {
            format!("color=black:size={width}x{height}:rate={rate}")
        };
        // The filters above round an odd size down, so scale again.
        format!("{input},trim=end={length_s:.6},scale={width}:{height},setsar=1,format=yuv420p")
    }

    /// No encoder reorders pictures, so that the stream can end after any of them.
    fn video_encoder(&self, codec: Codec) -> Option<String> {
        let encoder = match codec {
            Codec::H264 => "libx264 -preset veryfast -bf 0 -crf 23 -maxrate:v",
            Codec::Vp8 => "libvpx -deadline realtime -cpu-used 8 -lag-in-frames 0 -b:v",
            Codec::Vp9 => "libvpx-vp9 -deadline realtime -cpu-used 8 -lag-in-frames 0 -b:v",
            // ffmpeg 5 cannot write the output of libaom or rav1e as live WebM.
            Codec::Av1 => "libsvtav1 -preset 10 -svtav1-params lp=2 -b:v",
            _ => return None,
        };
        Some(format!("{encoder} {0}k -bufsize:v {0}k", self.video_kbit_per_s))
    }

    fn audio_options(&self, track: &TrackDescription, has_audio: bool, length_s: f64) -> Option<Vec<String>> {
        let AudioEncoders { filters, encoders } = AudioEncoders::of(track, &self.header, AUDIO_KBIT_PER_S)?;
        let input = if has_audio { "[0:a:0]aresample=async=1:first_pts=0,apad" } else { "anullsrc" };
        let options = |encoder| format!("-filter_complex {input},atrim=end={length_s:.6},{filters}[a] -c:a {encoder} ");
        Some(encoders.into_iter().map(options).collect())
    }
}

fn pixels((width, height): (u16, u16)) -> u64 {
    u64::from(width) * u64::from(height)
}

/// Divides a high frame rate by a whole number, which keeps motion even.
fn frame_rate(of_file: Option<u64>) -> u64 {
    let rate = of_file.unwrap_or(0).max(PICTURES_PER_S.0);
    rate / rate.div_ceil(PICTURES_PER_S.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_formats_have_no_encoding() {
        let count = |description: &str| {
            VideoTarget::new(&description.into(), &[], 0).unwrap().candidates(FileStreams::default()).len()
        };
        assert_eq!(count("mpegts h264 1280x720"), 1);
        for description in [
            "mpegts h264 16000x16000",
            "webm -i 16x16",
            "webm vp8 16x16 + -i 48000 Hz mono",
            "webm vp8 16x16 + opus 48000 Hz mono + opus 48000 Hz mono",
            "ogg theora 16x16",
        ] {
            assert_eq!(count(description), 0, "{description}");
        }
    }

    #[test]
    fn long_file_gets_a_lower_bit_rate() {
        let fit = |s| VideoTarget::default_for("/tv.ts").unwrap().fitting(Duration::from_secs(s), 64 << 20);
        assert_eq!([0, 60, 600, 3_600].map(|s| fit(s).video_kbit_per_s), [2_504, 2_504, 587, 100]);
    }

    #[test]
    fn high_frame_rates_are_divided() {
        assert_eq!([None, Some(1), Some(24), Some(50), Some(60)].map(frame_rate), [10, 10, 24, 25, 30]);
    }
}
