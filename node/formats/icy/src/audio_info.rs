//! A stream's audio format, in the terms of Icecast's statistics.

use std::collections::BTreeMap;

/// The entries of the source's `ice-audio-info` header, such as `ice-bitrate=128;ice-channels=2`.
pub fn entries(ice: &BTreeMap<String, String>) -> impl Iterator<Item = (&str, &str)> {
    let pairs = ice.get("audio-info").into_iter().flat_map(|info| info.split(';'));
    pairs.filter_map(|pair| pair.split_once('=')).map(|(name, value)| (name.trim(), value.trim()))
}

/// Parses the sample rate and channel count from a codec description such as `mp3 44100 Hz stereo`.
#[must_use]
pub fn sample_rate_and_channels(codec: &str) -> Option<(u32, u32)> {
    let (before, after) = codec.split_once(" Hz ")?;
    let channels = match after.split(' ').next()? {
        "mono" => 1,
        "stereo" => 2,
        number => number.parse().ok()?,
    };
    Some((before.rsplit(' ').next()?.parse().ok()?, channels))
}

/// Icecast's `subtype` for a codec description: the codecs in an Ogg stream, such as `Theora/Vorbis`. Empty for other
/// containers.
#[must_use]
pub fn subtype(codec: &str) -> String {
    const NAMES: [&str; 5] = ["Theora", "Vorbis", "Opus", "FLAC", "Speex"];
    let words = codec.strip_prefix("ogg ").unwrap_or_default().split(' ');
    let names = words.filter_map(|word| NAMES.into_iter().find(|name| name.eq_ignore_ascii_case(word)));
    names.collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codec_descriptions_are_parsed() {
        for (codec, name, format) in [
            ("mp3 44100 Hz mono 64 kbit/s", "", Some((44_100, 1))),
            ("ogg theora 16x16 + vorbis 48000 Hz stereo", "Theora/Vorbis", Some((48_000, 2))),
            ("webm opus 48000 Hz 6 channels", "", Some((48_000, 6))),
            ("", "", None),
        ] {
            assert_eq!((subtype(codec).as_str(), sample_rate_and_channels(codec)), (name, format), "{codec}");
        }
    }
}
