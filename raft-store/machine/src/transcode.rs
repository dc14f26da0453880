//! The configuration of a transcoding mount: a copy of another mount in a different codec.

use std::ops::RangeInclusive;

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use crate::MountName;

/// The highest bit rate that MP3 supports.
const MP3_KBIT_PER_S_MAX: u32 = 320;

/// An output codec of the transcoder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Codec {
    /// MP3.
    Mp3,
    /// Vorbis in Ogg.
    Vorbis,
    /// Opus in Ogg.
    Opus,
    /// FLAC in Ogg.
    Flac,
    /// AAC-LC in ADTS.
    Aac,
}

impl Codec {
    /// The sample rates that the codec's encoders accept.
    pub(crate) fn rates_hz(self) -> &'static [u32] {
        match self {
            Self::Opus => &[8_000, 12_000, 16_000, 24_000, 48_000],
            Self::Mp3 => &[8_000, 11_025, 12_000, 16_000, 22_050, 24_000, 32_000, 44_100, 48_000],
            Self::Vorbis => &[8_000, 11_025, 16_000, 22_050, 32_000, 44_100, 48_000, 96_000],
            Self::Flac => &[8_000, 16_000, 22_050, 32_000, 44_100, 48_000, 96_000],
            Self::Aac => &[16_000, 22_050, 24_000, 32_000, 44_100, 48_000],
        }
    }

    /// Every codec.
    pub const ALL: [Self; 5] = [Self::Mp3, Self::Vorbis, Self::Opus, Self::Flac, Self::Aac];

    /// The codec's name in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Mp3 => "mp3",
            Self::Vorbis => "vorbis",
            Self::Opus => "opus",
            Self::Flac => "flac",
            Self::Aac => "aac",
        }
    }
}

/// How MP3 encodes two channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StereoMode {
    /// The channels are encoded independently.
    Stereo,
    /// Audio that is common to both channels is encoded only once.
    JointStereo,
}

impl StereoMode {
    /// The mode's name in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Stereo => "stereo",
            Self::JointStereo => "joint_stereo",
        }
    }
}

/// The source mount and the encoder settings of a transcoding mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transcode {
    /// The mount that is decoded.
    pub source: MountName,
    /// The output codec.
    pub codec: Codec,
    /// The bit rate. With `None`, `quality` or the encoder's default applies.
    #[serde(default)]
    pub bitrate_kbit_per_s: Option<u32>,
    /// The sample rate. `None` means 44,100, or 48,000 for Opus.
    #[serde(default)]
    pub samplerate_hz: Option<u32>,
    /// The number of channels, 1 or 2. `None` means 2.
    #[serde(default)]
    pub channels: Option<u8>,
    /// The encoder's quality setting. MP3: 0 (best) to 9; Vorbis: −1 to 10 (best); FLAC: 0 to 8 (smallest).
    #[serde(default)]
    pub quality: Option<i8>,
    /// The stereo mode, for MP3 only.
    #[serde(default)]
    pub stereo_mode: Option<StereoMode>,
}

impl Transcode {
    /// The valid values of `bitrate_kbit_per_s`. MP3 and Vorbis have narrower limits.
    pub const KBIT_PER_S: RangeInclusive<u32> = 8..=512;

    /// Transcodes `source` with the encoder's default settings.
    #[must_use]
    pub fn new(source: MountName, codec: Codec) -> Self {
        Self {
            source,
            codec,
            bitrate_kbit_per_s: None,
            samplerate_hz: None,
            channels: None,
            quality: None,
            stereo_mode: None,
        }
    }

    /// Checks that the codec supports the settings.
    pub fn check(&self) -> Result<(), InvalidValue> {
        let rates = self.codec.rates_hz();
        let qualities = match self.codec {
            Codec::Mp3 => Some(0..=9),
            Codec::Vorbis => Some(-1..=10),
            Codec::Flac => Some(0..=8),
            Codec::Opus | Codec::Aac => None,
        };
        if let Some(rate) = self.samplerate_hz.filter(|rate| !rates.contains(rate)) {
            let known = rates.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
            return Err(invalid!("{:?} does not support a sample rate of {rate} Hz; use one of {known}", self.codec));
        }
        if self.bitrate_kbit_per_s.is_some_and(|rate| !Self::KBIT_PER_S.contains(&rate) || self.codec == Codec::Flac) {
            return Err("the bit rate must be 8 to 512 kbit/s, and cannot be set for FLAC".into());
        }
        if self.codec == Codec::Mp3 && self.bitrate_kbit_per_s.is_some_and(|rate| rate > MP3_KBIT_PER_S_MAX) {
            return Err(invalid!("MP3 supports at most {MP3_KBIT_PER_S_MAX} kbit/s"));
        }
        if self.codec == Codec::Vorbis
            && let Some(kbit_per_s) = self.bitrate_kbit_per_s
        {
            // Enforce the bit rate limits of libvorbis. Outside these limits the encoder exits, which stops all
            // transcodings of the same source.
            let bounds = if self.channels == Some(1) { 32..=240 } else { 45..=500 };
            if !bounds.contains(&kbit_per_s) || self.samplerate_hz.is_some_and(|rate| rate < 44_100) {
                let (min, max) = (bounds.start(), bounds.end());
                return Err(invalid!(
                    "Vorbis supports {min} to {max} kbit/s, at 44100 Hz or more; for other values, set a quality instead of a bit rate"
                ));
            }
        }
        if self.channels.is_some_and(|channels| !(1..=2).contains(&channels)) {
            return Err("channels must be 1 or 2".into());
        }
        match (self.quality, qualities) {
            (Some(quality), Some(range)) if !range.contains(&quality) => {
                Err(invalid!("the quality must be {} to {}", range.start(), range.end()))
            }
            (Some(_), None) => Err(invalid!("{:?} has no quality setting; give a bit rate", self.codec)),
            (Some(_), Some(_)) if self.bitrate_kbit_per_s.is_some() => {
                Err("give a bit rate or a quality, not both".into())
            }
            _ if self.stereo_mode.is_some() && self.codec != Codec::Mp3 => Err("only MP3 has a stereo mode".into()),
            _ => Ok(()),
        }
    }
}
