//! Reads AAC's `AudioSpecificConfig` (ISO 14496-3 §1.6.2.1), which RTMP and Matroska use instead of ADTS headers.

use serde::{Deserialize, Serialize};

use crate::{
    AudioCodec, Track,
    adts::{CHANNELS, HEADER_BYTES, RATES_HZ},
    bits::{BitReader, BitWriter},
    he_aac::CORE_RATE_HZ_MAX,
};

const LOW_COMPLEXITY: u32 = 2;
/// The codes that announce each extension after a plain configuration, for decoders that know only the core codec.
const SBR_SYNC: u32 = 0x2b7;
const PS_SYNC: u32 = 0x548;

/// A tool that HE-AAC adds to the core codec. The values are the object types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Extension {
    /// Spectral band replication, which makes HE-AAC.
    Sbr = 5,
    /// Also parametric stereo, which makes HE-AAC v2.
    Ps = 29,
}

impl Extension {
    pub(crate) fn of(object_type: u32) -> Option<Self> {
        [Self::Sbr, Self::Ps].into_iter().find(|extension| *extension as u32 == object_type)
    }

    /// Reads the rest of a configuration that began with the core codec's object type.
    fn appended(bits: &mut BitReader<'_>) -> Option<Self> {
        let has_sbr =
            [bits.take(3)?, bits.take(11)?, bits.take(5)?, bits.take(1)?] == [0, SBR_SYNC, Self::Sbr as u32, 1];
        bits.take(4).filter(|_| has_sbr)?;
        Some(if (bits.take(11), bits.take(1)) == (Some(PS_SYNC), Some(1)) { Self::Ps } else { Self::Sbr })
    }
}

/// The parameters of an AAC stream. The sample rate and the channels are those of the core codec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AacConfig {
    object_type: u32,
    rate_index: u32,
    channel_layout: u32,
    pub(crate) extension: Option<Extension>,
}

impl AacConfig {
    /// Returns `None` if the configuration is malformed, or if an ADTS header cannot express it.
    #[must_use]
    pub fn parse(config: &[u8]) -> Option<Self> {
        let mut bits = BitReader::new(config);
        let (object_type, rate_index, channel_layout) = (bits.take(5)?, bits.take(4)?, bits.take(4)?);
        let (object_type, extension) = match Extension::of(object_type) {
            None => (object_type, Extension::appended(&mut bits)),
            extension => (LOW_COMPLEXITY, extension),
        };
        let is_valid = (1..=4).contains(&object_type)
            && (rate_index as usize) < RATES_HZ.len()
            && (1..CHANNELS.len()).contains(&(channel_layout as usize));
        is_valid.then_some(Self { object_type, rate_index, channel_layout, extension })
    }

    /// Wraps a raw packet in an ADTS frame. Returns `None` if the packet is empty or too long.
    #[must_use]
    pub fn adts(&self, raw: &[u8]) -> Option<Vec<u8>> {
        let len = u32::try_from(HEADER_BYTES + raw.len()).ok().filter(|len| *len < 1 << 13 && !raw.is_empty())?;
        let mut header = BitWriter::default();
        header.put(16, 0xfff1).put(2, self.object_type - 1).put(4, self.rate_index).put(4, self.channel_layout);
        // A buffer fullness of all ones means a variable bit rate.
        header.put(4, 0).put(13, len).put(11, 0x7ff).put(2, 0);
        Some([&header.finish(), raw].concat())
    }

    /// The index of the decoder's sample rate. SBR doubles a low one.
    fn output_index(self) -> u32 {
        let is_doubled = self.extension.is_some() && RATES_HZ[self.rate_index as usize] <= CORE_RATE_HZ_MAX;
        self.rate_index - 3 * u32::from(is_doubled)
    }

    /// The sample rate and the channels that a decoder of HE-AAC puts out. `None` for other AAC.
    pub(crate) fn extended_format(self) -> Option<(u32, u8)> {
        let channels = if self.extension? == Extension::Ps { 2 } else { CHANNELS[self.channel_layout as usize] };
        Some((RATES_HZ[self.output_index() as usize], channels))
    }

    pub(crate) fn with_extension(self, extension: Option<Extension>) -> Self {
        Self { extension, ..self }
    }

    pub(crate) fn track(self) -> Track {
        let (mut config, first) = (BitWriter::default(), self.extension.map_or(self.object_type, |it| it as u32));
        config.put(5, first).put(4, self.rate_index).put(4, self.channel_layout);
        if self.extension.is_some() {
            config.put(4, self.output_index()).put(5, self.object_type).put(3, 0);
        }
        Track {
            codec: AudioCodec::Aac,
            rate_hz: RATES_HZ[self.rate_index as usize],
            channels: CHANNELS[self.channel_layout as usize],
            config: config.finish().into(),
        }
    }
}

impl Track {
    /// The same track as HE-AAC, or as plain AAC. A track in another codec stays as it is.
    pub(crate) fn with_extension(&self, extension: Option<Extension>) -> Self {
        let config = AacConfig::parse(&self.config).filter(|_| self.codec == AudioCodec::Aac);
        config.map_or_else(|| self.clone(), |config| config.with_extension(extension).track())
    }
}
