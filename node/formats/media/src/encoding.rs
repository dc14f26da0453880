//! Builds ffmpeg options that encode audio in the same format as a given stream.
//!
//! Vorbis codebooks depend on the encoder's quality setting, which no header records. So there can be several
//! candidates. The caller tries each on a short sample until the result is compatible ([`Format::is_compatible_with`]).

use autoradio_description::{Codec, Container, StreamDescription, TrackDescription};

use crate::{Format, Intro};

/// The bit rate to encode at while the stream's own bit rate is unknown.
const DEFAULT_KBIT_PER_S: u64 = 128;
/// Bounds for the measured bit rate, which is unreliable while a source is silent or has just started.
const KBIT_PER_S: (u64, u64) = (32, 320);
/// Minimum bit rate per channel. Below it, surround encoders refuse to start or sound bad.
const CHANNEL_KBIT_PER_S_MIN: u64 = 16;

/// One candidate set of ffmpeg encoder options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoding {
    /// The MIME type of the output.
    pub content_type: &'static str,
    /// Space-separated output options. They contain only fixed words and numbers, never text from a stream.
    pub options: String,
}

impl Encoding {
    /// Returns encodings that may be compatible with `format`, most likely first. Empty for an unknown codec,
    /// and for video, which [`crate::VideoTarget`] encodes.
    #[must_use]
    pub fn candidates(format: &Format, bitrate_bits_per_s: u64) -> Vec<Self> {
        let kbit_per_s = match bitrate_bits_per_s {
            0 => DEFAULT_KBIT_PER_S,
            bits => (bits.saturating_add(4_000) / 8_000 * 8).clamp(KBIT_PER_S.0, KBIT_PER_S.1),
        };
        Self::all(&format.describe(), format.header().unwrap_or_default(), kbit_per_s).unwrap_or_default()
    }

    /// Returns default encodings for a mount that has never had a source, based on its file extension.
    #[must_use]
    pub fn default_for(mount: &str) -> Vec<Self> {
        let (container, codec, rate_hz) = match mount.rsplit('.').next().unwrap_or_default() {
            "ogg" | "oga" => (Container::Ogg, Codec::Vorbis, 44_100),
            "opus" => (Container::Ogg, Codec::Opus, 48_000),
            "webm" => (Container::WebM, Codec::Opus, 48_000),
            "flac" => (Container::Ogg, Codec::Flac, 44_100),
            "aac" => (Container::Adts, Codec::Aac, 44_100),
            _ => (Container::Mp3, Codec::Mp3, 44_100),
        };
        Self::all(&StreamDescription::audio(container, codec, rate_hz, 2), &[], DEFAULT_KBIT_PER_S).unwrap_or_default()
    }

    /// The same encoding for a file that plays as an [`Intro`]: limited in length, and faded at both ends.
    #[must_use]
    pub fn for_intro(&self) -> Self {
        Self { options: self.options.replacen("-af ", &format!("-af {},", Intro::filters()), 1), ..*self }
    }

    /// The same encoding for a live source. Its time stamps are ignored, so that lost frames leave no gap in the output.
    #[must_use]
    pub fn for_live_input(&self) -> Self {
        Self { options: self.options.replacen("-af ", "-af asetpts=N/SR/TB,", 1), ..*self }
    }

    fn all(description: &StreamDescription, header: &[u8], kbit_per_s: u64) -> Option<Vec<Self>> {
        let track = description.only_audio()?;
        // Keep Ogg pages and WebM clusters short, because a fallback can end only at a page or cluster boundary.
        let (content_type, muxer) = match (description.container(), track.codec()) {
            (Container::Mp3, Codec::Mp3) => ("audio/mpeg", "-write_xing 0 -id3v2_version 0 -f mp3"),
            (Container::Mp3, _) => ("audio/mpeg", "-f mp2"),
            (Container::Adts, _) => ("audio/aac", "-f adts"),
            (Container::Ogg, _) => ("application/ogg", "-page_duration 200000 -f ogg"),
            (Container::WebM, Codec::Opus | Codec::Vorbis) => ("audio/webm", "-cluster_time_limit 500 -live 1 -f webm"),
            (Container::WebM, _) => ("audio/x-matroska", "-cluster_time_limit 500 -live 1 -f matroska"),
            (Container::Flac, _) => ("audio/flac", "-f flac"),
            (Container::Ts | Container::Bytes, _) => return None,
        };
        let AudioEncoders { filters, encoders } = AudioEncoders::of(track, header, kbit_per_s)?;
        let options = |encoder| format!("-af {filters} -c:a {encoder} {muxer}");
        Some(encoders.into_iter().map(|encoder| Self { content_type, options: options(encoder) }).collect())
    }
}

/// The ways to encode one audio track.
pub(crate) struct AudioEncoders {
    /// The filters that produce the track's sample rate and channels.
    pub(crate) filters: String,
    /// Each encoder's name and options, most likely first.
    pub(crate) encoders: Vec<String>,
}

impl AudioEncoders {
    /// `header` is the stream's header.
    pub(crate) fn of(track: &TrackDescription, header: &[u8], kbit_per_s: u64) -> Option<Self> {
        let (codec, (rate_hz, channels)) = (track.codec(), track.rate_and_channels()?);
        let kbit_per_s = kbit_per_s.max(CHANNEL_KBIT_PER_S_MIN * u64::from(channels));
        let encoders = match codec {
            Codec::Mp3 => vec![format!("libmp3lame -b:a {kbit_per_s}k")],
            // Encode layer I as layer II, because ffmpeg has no layer I encoder. Layer II allows only certain bit
            // rates, so also try 128 kbit/s, which is valid at every sample rate.
            Codec::Mp1 | Codec::Mp2 => [kbit_per_s, DEFAULT_KBIT_PER_S].map(|rate| format!("mp2 -b:a {rate}k")).into(),
            Codec::Aac | Codec::Ac3 | Codec::Eac3 => vec![format!("{} -b:a {kbit_per_s}k", codec.name())],
            Codec::Opus => opus(kbit_per_s),
            Codec::Vorbis => vorbis(header),
            Codec::Flac => flac(header),
            Codec::Speex => vec![speex(header)],
            _ => return None,
        };
        // Encode Opus at 48 kHz, the rate at which it always decodes. A WebM header states the original input rate,
        // which libopus may not accept.
        let rate_hz = if codec == Codec::Opus { 48_000 } else { rate_hz };
        let mut filters = format!("aformat=sample_rates={rate_hz}:channel_layouts={}", layout(codec, channels)?);
        if codec == Codec::Flac {
            // FLAC allows a short frame only at the end of a stream. Files are played in a loop, so pad every frame to
            // the full block size.
            filters += &format!(",asetnsamples={}", flac_block(header));
        }
        Some(Self { filters, encoders })
    }
}

/// Returns the codec's standard channel layout for a channel count. ffmpeg's default layouts for three and four
/// channels are not standard layouts.
fn layout(codec: Codec, channels: u32) -> Option<&'static str> {
    let four = if codec == Codec::Aac { "4.0" } else { "quad" };
    ["mono", "stereo", "3.0", four, "5.0", "5.1", "6.1", "7.1"].get((channels as usize).checked_sub(1)?).copied()
}

/// Returns the Opus encoder options to try: the default channel mapping first, then mapping families 1 and 255 (RFC
/// 7845 §5.1.1).
fn opus(kbit_per_s: u64) -> Vec<String> {
    [-1, 1, 255].map(|family| format!("libopus -b:a {}k -mapping_family {family}", kbit_per_s.clamp(64, 256))).into()
}

/// The ffmpeg options for a Speex encoder that uses as many frames per packet as the stream does, up to ffmpeg's limit.
fn speex(header: &[u8]) -> String {
    let frames = field(header, b"Speex   ", 64).map_or(1, u32::from_le_bytes);
    format!("libspeex -frames_per_packet {}", frames.clamp(1, 8))
}

/// Returns the `N` bytes at offset `at` from the start of `magic`.
fn field<const N: usize>(header: &[u8], magic: &[u8], at: usize) -> Option<[u8; N]> {
    let start = header.windows(magic.len()).position(|bytes| bytes == magic)?;
    header.get(start + at..)?.first_chunk().copied()
}

/// Returns the Vorbis encoder options to try, in order. The first two use the header's nominal bit rate (Vorbis I
/// §4.2.2), first without bit rate management and then with it. The rest are the quality levels, starting with the
/// default level.
fn vorbis(header: &[u8]) -> Vec<String> {
    let nominal = field(header, b"\x01vorbis", 20).map(i32::from_le_bytes).filter(|bits| *bits > 0);
    let rates = nominal
        .into_iter()
        .flat_map(|bits| [format!("-b:a {bits}"), format!("-b:a {bits} -minrate:a {bits} -maxrate:a {bits}")]);
    let qualities = (3..=10).chain(-1..3).map(|quality| format!("-q:a {quality}"));
    rates.chain(qualities).map(|how| format!("libvorbis {how}")).collect()
}

/// Returns ffmpeg's FLAC encoder options for 16-bit and for 24-bit audio, both with the stream's block size (RFC 9639
/// §8.2).
fn flac(header: &[u8]) -> Vec<String> {
    let block = flac_block(header);
    ["s16", "s32"].map(|samples| format!("flac -frame_size {block} -sample_fmt {samples}")).into()
}

fn flac_block(header: &[u8]) -> u16 {
    field(header, b"fLaC", 10).map_or(4_096, u16::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_of_a_stream_but_numbers_becomes_an_option() {
        let first = |description: &str| Encoding::all(&description.into(), &[], 64).map(|all| all[0].options.clone());
        assert_eq!(
            first("aac 22050 Hz mono").unwrap(),
            "-af aformat=sample_rates=22050:channel_layouts=mono -c:a aac -b:a 64k -f adts"
        );
        for other in [
            "",
            "webm -i 48000 Hz mono",
            "webm vp8 4x4 + opus 48000 Hz mono",
            "webm opus 48000 Hz mono + vp8 4x4",
            "ogg flac 8000 Hz 9 channels",
        ] {
            assert_eq!(first(other), None, "{other}");
        }
    }
}
