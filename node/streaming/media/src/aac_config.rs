//! Reads AAC's `AudioSpecificConfig` (ISO 14496-3 §1.6.2.1), which RTMP and Matroska use instead of ADTS headers.

use crate::{
    AudioCodec, Track,
    adts::{CHANNELS, HEADER_BYTES, RATES_HZ},
    bits::{BitReader, BitWriter},
};

/// The object types of HE-AAC and HE-AAC v2.
const HIGH_EFFICIENCY: [u32; 2] = [5, 29];
const LOW_COMPLEXITY: u32 = 2;

/// The parameters of an AAC stream's core codec. Decoders detect HE-AAC's extensions in the packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AacConfig {
    object_type: u32,
    rate_index: u32,
    channel_layout: u32,
}

impl AacConfig {
    /// Returns `None` if the configuration is malformed, or if an ADTS header cannot express it.
    #[must_use]
    pub fn parse(config: &[u8]) -> Option<Self> {
        let mut bits = BitReader::new(config);
        let (object_type, rate_index, channel_layout) = (bits.take(5)?, bits.take(4)?, bits.take(4)?);
        let object_type = if HIGH_EFFICIENCY.contains(&object_type) { LOW_COMPLEXITY } else { object_type };
        let is_valid = (1..=4).contains(&object_type)
            && (rate_index as usize) < RATES_HZ.len()
            && (1..CHANNELS.len()).contains(&(channel_layout as usize));
        is_valid.then_some(Self { object_type, rate_index, channel_layout })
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

    pub(crate) fn track(self) -> Track {
        let mut config = BitWriter::default();
        config.put(5, self.object_type).put(4, self.rate_index).put(4, self.channel_layout);
        Track {
            codec: AudioCodec::Aac,
            rate_hz: RATES_HZ[self.rate_index as usize],
            channels: CHANNELS[self.channel_layout as usize],
            config: config.finish().into(),
        }
    }
}
