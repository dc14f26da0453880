//! The format in which a mount plays its playlists.

use std::{fmt, str::FromStr};

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use crate::Codec;

/// A codec, a sample rate and a number of channels. It is stored as the text that describes a stream in this format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PlayoutFormat {
    /// MP3, AAC or Opus.
    pub codec: Codec,
    /// The sample rate.
    pub rate_hz: u32,
    /// Whether it has one channel instead of two.
    pub is_mono: bool,
}

impl FromStr for PlayoutFormat {
    type Err = InvalidValue;

    /// Accepts the words in any order and case, such as `mp3`, `AAC,48000,mono` or `ogg opus 48000 Hz stereo`.
    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let hint = "write mp3, aac or opus, and optionally a sample rate and mono or stereo, such as mp3,48000,mono";
        let (mut codec, mut rate_hz, mut is_mono) = (None, None, None);
        for word in text.to_lowercase().split([' ', ',']).filter(|word| !["", "hz", "ogg"].contains(word)) {
            let is_repeated = match (word, word.trim_end_matches("hz").parse()) {
                ("mp3", _) => codec.replace(Codec::Mp3).is_some(),
                ("aac", _) => codec.replace(Codec::Aac).is_some(),
                ("opus", _) => codec.replace(Codec::Opus).is_some(),
                ("mono" | "stereo", _) => is_mono.replace(word == "mono").is_some(),
                (_, Ok(rate)) => rate_hz.replace(rate).is_some(),
                (_, Err(_)) => return Err(invalid!("playlists cannot play as {word:?}; {hint}")),
            };
            if is_repeated {
                return Err(invalid!("the format {text:?} contradicts itself; {hint}"));
            }
        }
        let codec = codec.ok_or_else(|| invalid!("the format {text:?} names no codec; {hint}"))?;
        // Opus always decodes at 48 kHz.
        let (default_hz, rates) =
            if codec == Codec::Opus { (48_000, &[48_000][..]) } else { (44_100, codec.rates_hz()) };
        let rate_hz = rate_hz.unwrap_or(default_hz);
        if !rates.contains(&rate_hz) {
            let known = rates.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
            return Err(invalid!("playlists cannot play as {} at {rate_hz} Hz; use one of {known}", codec.name()));
        }
        Ok(Self { codec, rate_hz, is_mono: is_mono.unwrap_or(false) })
    }
}

impl fmt::Display for PlayoutFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let container = if self.codec == Codec::Opus { "ogg " } else { "" };
        let channels = if self.is_mono { "mono" } else { "stereo" };
        write!(f, "{container}{} {} Hz {channels}", self.codec.name(), self.rate_hz)
    }
}

impl TryFrom<String> for PlayoutFormat {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        text.parse()
    }
}

impl From<PlayoutFormat> for String {
    fn from(format: PlayoutFormat) -> Self {
        format.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_formats_are_stored_as_stream_descriptions() {
        for (typed, stored) in [
            ("mp3", "mp3 44100 Hz stereo"),
            ("AAC, 48000Hz, Mono", "aac 48000 Hz mono"),
            ("mono opus", "ogg opus 48000 Hz mono"),
        ] {
            let json = serde_json::to_string(&typed.parse::<PlayoutFormat>().unwrap()).unwrap();
            assert_eq!(json, format!("{stored:?}"));
            assert_eq!(serde_json::from_str::<PlayoutFormat>(&json).unwrap().to_string(), stored);
        }
    }

    #[test]
    fn mistakes_are_named() {
        for (typed, why) in [
            ("", "names no codec"),
            ("ogg vorbis", "\"vorbis\""),
            ("mp3 128", "at 128 Hz"),
            ("opus 44100", "one of 48000"),
            ("mp3,aac", "contradicts"),
        ] {
            let error = typed.parse::<PlayoutFormat>().unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
