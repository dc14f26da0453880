//! The defaults and limits of a transcoding mount's encoder, and the ffmpeg options that apply them.

use autoradio_machine::{Codec, StereoMode, Transcode};
use autoradio_media::Encoding;

/// The valid MP3 bit rates in kbit/s. The first list is for sample rates of at least 32 kHz, and the second for lower
/// sample rates. liquidsoap exits on any other bit rate.
const MP3_KBIT_PER_S: [&[u32]; 2] = [
    &[32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320],
    &[8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160],
];
/// The lowest sample rate that uses the first list of bit rates.
const MP3_HIGH_HZ: u32 = 32_000;
/// ffmpeg's Opus encoder exits at a higher bit rate.
const OPUS_CHANNEL_KBIT_PER_S_MAX: u32 = 256;
/// One step of quality in the unit of ffmpeg's `-global_quality`. Unlike `-q`, that option accepts Vorbis's level −1.
const QUALITY_STEP: i32 = 118;

/// The sample rate.
pub(super) fn rate_hz(transcode: &Transcode) -> u32 {
    transcode.samplerate_hz.unwrap_or(if transcode.codec == Codec::Opus { 48_000 } else { 44_100 })
}

/// The number of channels.
pub(super) fn channels(transcode: &Transcode) -> u8 {
    transcode.channels.unwrap_or(2)
}

/// What decides the size of the encoded audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RateControl {
    KbitPerS(u32),
    /// A level on the codec's own scale.
    Quality(i8),
}

/// The mount's bit rate or quality, or the codec's default. MP3 gets the nearest valid bit rate.
pub(super) fn rate_control(transcode: &Transcode) -> RateControl {
    match (transcode.codec, transcode.bitrate_kbit_per_s, transcode.quality) {
        (Codec::Mp3, None, Some(quality)) => RateControl::Quality(quality),
        (Codec::Mp3, bitrate, _) => {
            let (wanted, valid) =
                (bitrate.unwrap_or(128), MP3_KBIT_PER_S[usize::from(rate_hz(transcode) < MP3_HIGH_HZ)]);
            RateControl::KbitPerS(valid.iter().copied().min_by_key(|rate| rate.abs_diff(wanted)).unwrap_or(wanted))
        }
        (Codec::Vorbis, Some(bitrate), _) => RateControl::KbitPerS(bitrate),
        (Codec::Vorbis, None, quality) => RateControl::Quality(quality.unwrap_or(4)),
        (Codec::Opus, bitrate, _) => RateControl::KbitPerS(bitrate.unwrap_or(96)),
        (Codec::Flac, _, quality) => RateControl::Quality(quality.unwrap_or(5)),
        (Codec::Aac, bitrate, _) => RateControl::KbitPerS(bitrate.unwrap_or(128)),
    }
}

pub(super) fn content_type(codec: Codec) -> &'static str {
    match codec {
        Codec::Mp3 => "audio/mpeg",
        Codec::Aac => "audio/aac",
        Codec::Vorbis | Codec::Opus | Codec::Flac => "application/ogg",
    }
}

/// The name of ffmpeg's encoder.
pub(super) fn ffmpeg_encoder(codec: Codec) -> &'static str {
    match codec {
        Codec::Mp3 => "libmp3lame",
        Codec::Vorbis => "libvorbis",
        Codec::Opus => "libopus",
        Codec::Flac => "flac",
        Codec::Aac => "aac",
    }
}

pub(super) fn ffmpeg_encoding(transcode: &Transcode) -> Encoding {
    let (codec, channels) = (transcode.codec, channels(transcode));
    let size = match (codec, rate_control(transcode)) {
        (Codec::Opus, RateControl::KbitPerS(rate)) => {
            format!("-b:a {}k", rate.min(OPUS_CHANNEL_KBIT_PER_S_MAX * u32::from(channels)))
        }
        (_, RateControl::KbitPerS(rate)) => format!("-b:a {rate}k"),
        (Codec::Flac, RateControl::Quality(level)) => format!("-compression_level {level} -sample_fmt s16"),
        (_, RateControl::Quality(level)) => {
            format!("-flags:a +qscale -global_quality:a {}", i32::from(level) * QUALITY_STEP)
        }
    };
    let stereo = if transcode.stereo_mode == Some(StereoMode::Stereo) { " -joint_stereo 0" } else { "" };
    let layout = if channels == 1 { "mono" } else { "stereo" };
    let muxer = match codec {
        Codec::Mp3 => "-write_xing 0 -id3v2_version 0 -f mp3",
        Codec::Aac => "-f adts",
        Codec::Vorbis | Codec::Opus | Codec::Flac => "-page_duration 200000 -f ogg",
    };
    let filter = format!("aformat=sample_rates={}:channel_layouts={layout}", rate_hz(transcode));
    let options = format!("-af {filter} -c:a {} {size}{stereo} {muxer}", ffmpeg_encoder(codec));
    Encoding { content_type: content_type(codec), options }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use autoradio_machine::MountName;
    use autoradio_media::Parser;

    use super::*;

    /// Encodes a second of noise, and returns the description of the result and its size.
    fn encode(transcode: &Transcode) -> (String, usize) {
        assert_eq!(transcode.check(), Ok(()));
        let encoding = ffmpeg_encoding(transcode).for_live_input();
        let options = format!("-v error -f lavfi -i anoisesrc=d=1:seed=1 {} pipe:1", encoding.options);
        let output = Command::new("ffmpeg").args(options.split(' ')).output().unwrap();
        assert!(output.status.success(), "{transcode:?}: {}", String::from_utf8_lossy(&output.stderr));
        let (mut parser, size) = (Parser::new(encoding.content_type), output.stdout.len());
        assert!(!parser.push(&output.stdout.into()).is_empty());
        (parser.describe().to_string(), size)
    }

    fn with(codec: Codec, change: impl FnOnce(&mut Transcode)) -> Transcode {
        let mut transcode = Transcode::new(MountName::parse("/live").unwrap(), codec);
        change(&mut transcode);
        transcode
    }

    #[test]
    fn ffmpeg_accepts_the_extremes_of_each_setting() {
        if !autoradio_skip::require_program("ffmpeg") {
            return;
        }
        for (codec, rate_hz, channels, kbit_per_s, expected) in [
            (Codec::Mp3, 44_100, 2, Some(8), "mp3 44100 Hz stereo"),
            (Codec::Mp3, 8_000, 1, Some(320), "mp3 8000 Hz mono"),
            (Codec::Vorbis, 44_100, 2, Some(45), "ogg vorbis 44100 Hz stereo"),
            (Codec::Vorbis, 48_000, 1, Some(240), "ogg vorbis 48000 Hz mono"),
            (Codec::Vorbis, 8_000, 2, None, "ogg vorbis 8000 Hz stereo"),
            (Codec::Opus, 48_000, 1, Some(512), "ogg opus 48000 Hz mono"),
            (Codec::Opus, 8_000, 2, Some(8), "ogg opus 48000 Hz stereo"),
            (Codec::Flac, 96_000, 2, None, "ogg flac 96000 Hz stereo"),
            (Codec::Aac, 16_000, 1, Some(512), "aac 16000 Hz mono"),
            (Codec::Aac, 48_000, 2, Some(8), "aac 48000 Hz stereo"),
        ] {
            let (format, _) = encode(&with(codec, |it| {
                it.samplerate_hz = Some(rate_hz);
                it.channels = Some(channels);
                it.bitrate_kbit_per_s = kbit_per_s;
            }));
            assert!(format.starts_with(expected), "{format} instead of {expected}");
        }
    }

    #[test]
    fn quality_and_stereo_mode_take_effect() {
        if !autoradio_skip::require_program("ffmpeg") {
            return;
        }
        let size = |codec, quality| encode(&with(codec, |it| it.quality = Some(quality))).1;
        assert!([-1, 0, 10].map(|quality| size(Codec::Vorbis, quality)).is_sorted_by(|one, next| one < next));
        assert!(size(Codec::Mp3, 9) < size(Codec::Mp3, 0));
        // Both channels are the same, so joint stereo saves one.
        let [joint, separate] = [StereoMode::JointStereo, StereoMode::Stereo]
            .map(|mode| encode(&with(Codec::Mp3, |it| (it.quality, it.stereo_mode) = (Some(4), Some(mode)))).1);
        assert!(joint < separate);
    }
}
