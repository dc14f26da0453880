//! ffmpeg's options for sound in a stream's own format.
//!
//! Vorbis' codebooks follow from an encoder's quality, which no header tells: so there are several candidates, to be tried on a moment
//! of sound until one can follow the stream ([`Format::can_go_on_with`]).

use crate::Format;

/// Where the bit rate of a stream is not known yet.
const USUAL_KBIT_PER_S: u64 = 128;
/// What is measured while a source is silent, or has just begun, says little.
const KBIT_PER_S: (u64, u64) = (32, 320);

/// One way to encode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoding {
    /// The MIME type of what comes of it.
    pub content_type: &'static str,
    /// Output options, divided by blanks; of our own words and of numbers only.
    pub options: String,
}

impl Encoding {
    /// What may make sound that can follow a stream, the likeliest first; none for a codec that is not known here.
    #[must_use]
    pub fn candidates(format: &Format, bitrate_bits_per_s: u64) -> Vec<Self> {
        let kbit_per_s = match bitrate_bits_per_s {
            0 => USUAL_KBIT_PER_S,
            bits => (bits.saturating_add(4_000) / 8_000 * 8).clamp(KBIT_PER_S.0, KBIT_PER_S.1),
        };
        Self::all(&format.describe(), format.header().unwrap_or_default(), kbit_per_s).unwrap_or_default()
    }

    /// For a mount that no source has sent to yet: what its name's ending usually stands for.
    #[must_use]
    pub fn usual(mount: &str) -> Vec<Self> {
        let described = match mount.rsplit('.').next().unwrap_or_default() {
            "ogg" | "oga" => "ogg vorbis 44100 Hz stereo",
            "opus" => "ogg opus 48000 Hz stereo",
            "webm" => "webm opus 48000 Hz stereo",
            "flac" => "ogg flac 44100 Hz stereo",
            "aac" => "aac 44100 Hz stereo",
            _ => "mp3 44100 Hz stereo",
        };
        Self::all(described, &[], USUAL_KBIT_PER_S).unwrap_or_default()
    }

    fn all(described: &str, header: &[u8], kbit_per_s: u64) -> Option<Vec<Self>> {
        let (kind, channels) = described.split_once(" Hz ")?;
        let (kind, rate_hz) = kind.rsplit_once(' ')?;
        let rate_hz: u32 = rate_hz.parse().ok()?;
        let channels: u8 = match channels.split(' ').next()? {
            "mono" => 1,
            "stereo" => 2,
            more => more.parse().ok()?,
        };
        let (container, codec) = kind.split_once(' ').unwrap_or((kind, kind));
        // In short pieces: a fallback ends between two of them.
        let (content_type, muxer) = match container {
            "mp3" => ("audio/mpeg", "-write_xing 0 -id3v2_version 0 -f mp3"),
            "mp2" => ("audio/mpeg", "-f mp2"),
            "aac" => ("audio/aac", "-f adts"),
            "ogg" => ("application/ogg", "-page_duration 200000 -f ogg"),
            "webm" => ("audio/webm", "-cluster_time_limit 500 -live 1 -f webm"),
            "flac" => ("audio/flac", "-f flac"),
            _ => return None,
        };
        let encoders = match codec {
            "mp3" => vec![format!("libmp3lame -b:a {kbit_per_s}k")],
            "mp2" | "aac" => vec![format!("{codec} -b:a {kbit_per_s}k")],
            "opus" => vec![format!("libopus -b:a {}k", kbit_per_s.clamp(64, 256))],
            "vorbis" => vorbis(header),
            "flac" => flac(header),
            _ => return None,
        };
        let options = |encoder| format!("-ar {rate_hz} -ac {channels} -c:a {encoder} {muxer}");
        Some(encoders.into_iter().map(|encoder| Self { content_type, options: options(encoder) }).collect())
    }
}

/// So many bytes that stand `at` bytes after the start of a mark.
fn field<const N: usize>(header: &[u8], mark: &[u8], at: usize) -> Option<[u8; N]> {
    let start = header.windows(mark.len()).position(|bytes| bytes == mark)?;
    header.get(start + at..)?.first_chunk().copied()
}

/// By the nominal bit rate (Vorbis I §4.2.2), free and managed; then by each quality, from the usual one on.
fn vorbis(header: &[u8]) -> Vec<String> {
    let nominal = field(header, b"\x01vorbis", 20).map(i32::from_le_bytes).filter(|bits| *bits > 0);
    let rates = nominal
        .into_iter()
        .flat_map(|bits| [format!("-b:a {bits}"), format!("-b:a {bits} -minrate {bits} -maxrate {bits}")]);
    let qualities = (3..=10).chain(-1..3).map(|quality| format!("-q:a {quality}"));
    rates.chain(qualities).map(|how| format!("libvorbis {how}")).collect()
}

/// With the stream's block size (RFC 9639 §8.2), in 16 bits and in 24.
fn flac(header: &[u8]) -> Vec<String> {
    let block = field(header, b"fLaC", 10).map_or(4_096, u16::from_be_bytes);
    ["s16", "s32"].map(|samples| format!("flac -frame_size {block} -sample_fmt {samples}")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_of_a_stream_but_numbers_becomes_an_option() {
        let first = |described| Encoding::all(described, &[], 64).map(|all| all[0].options.clone());
        assert_eq!(first("aac 22050 Hz mono").unwrap(), "-ar 22050 -ac 1 -c:a aac -b:a 64k -f adts");
        for other in ["", "webm -i 48000 Hz mono", "webm vp8 4x4 + opus 48000 Hz mono", "ogg speex 8000 Hz mono"] {
            assert_eq!(first(other), None, "{other}");
        }
    }
}
