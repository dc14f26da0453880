//! Silent AAC for any channel layout (ISO 14496-3 §4.4.2.1). A decoder that was set up for HE-AAC upsamples these frames.

use bytes::Bytes;

use super::packet::{BitRate, Packet};
use crate::{
    adts::{Adts, BLOCK_SAMPLES, HEADER_BYTES, RATES_HZ},
    bits::{BitReader, BitWriter},
    sync::Codec as _,
};

/// The ids of syntactic elements.
const SINGLE: u32 = 0;
const PAIR: u32 = 1;
const LFE: u32 = 3;
const PROGRAM_CONFIG: u32 = 5;
const FILL: u32 = 6;
const END: u32 = 7;
/// Maximum size of a padded frame. It stays below a decoder's input buffer of 768 bytes per channel.
const PADDED_BYTES_MAX: usize = 700;
/// The largest payload of an AAC fill element that does not need the extended (escaped) length field.
const FILL_BYTES: u32 = 14;

/// An element's id and instance tag.
type Element = (u32, u32);

/// Builds a silent ADTS frame in the stream's format. `recent` yields the stream's frames, newest first.
pub(super) fn adts<'a>(recent: impl Iterator<Item = &'a Bytes>, rate: BitRate) -> Option<Packet> {
    let mut recent = recent.peekable();
    let last = *recent.peek()?;
    let header = Adts::header(last)?;
    let mut head = *last.first_chunk::<HEADER_BYTES>()?;
    let (config, elements) = match (head[2] & 1) << 2 | head[3] >> 6 {
        0 => recent
            .take_while(|frame| Adts::header(frame).is_some_and(|other| other.key == header.key))
            // Skip the header, and the two-byte checksum that follows it if the `protection_absent` bit is clear.
            .find_map(|frame| program_config(frame.get(HEADER_BYTES + if frame[1] & 1 == 0 { 2 } else { 0 }..)?))?,
        layout => (&[][..], standard_elements(layout.into())?),
    };
    let bytes = rate.bytes(BLOCK_SAMPLES, header.rate_hz).saturating_sub(HEADER_BYTES + config.len());
    let block = [config, &raw_block(&elements, bytes)].concat();
    let [high, low] = u16::try_from(HEADER_BYTES + block.len()).ok()?.to_be_bytes();
    // Update the header: no checksum, the new 13-bit frame length, and one raw block per frame.
    head[1] |= 1;
    head[3] = head[3] & 0xfc | high >> 3 & 3;
    head[4] = high << 5 | low >> 3;
    head[5] = low << 5 | head[5] & 0x1f;
    head[6] &= 0xfc;
    Packet::new([&head[..], &block].concat(), BLOCK_SAMPLES, header.rate_hz)
}

/// A raw AAC block of silence for a stream with this `AudioSpecificConfig`.
pub(super) fn raw(config: &[u8], rate: BitRate) -> Option<Packet> {
    let mut bits = BitReader::new(config);
    // Accept the object types Main, LC, LTP, HE-AAC and HE-AAC v2. The sample rate that follows is the core codec's.
    bits.take(5).filter(|object_type| matches!(object_type, 1 | 2 | 4 | 5 | 29))?;
    let rate_hz = *RATES_HZ.get(bits.take(4)? as usize)?;
    let elements = standard_elements(bits.take(4)?)?;
    Packet::new(raw_block(&elements, rate.bytes(BLOCK_SAMPLES, rate_hz)), BLOCK_SAMPLES, rate_hz)
}

/// The elements of a channel configuration (table 1.19).
fn standard_elements(layout: u32) -> Option<Vec<Element>> {
    Some(match layout {
        1 => vec![(SINGLE, 0)],
        2 => vec![(PAIR, 0)],
        3 => vec![(SINGLE, 0), (PAIR, 0)],
        4 => vec![(SINGLE, 0), (PAIR, 0), (SINGLE, 1)],
        5 => vec![(SINGLE, 0), (PAIR, 0), (PAIR, 1)],
        6 => vec![(SINGLE, 0), (PAIR, 0), (PAIR, 1), (LFE, 0)],
        7 => vec![(SINGLE, 0), (PAIR, 0), (PAIR, 1), (PAIR, 2), (LFE, 0)],
        _ => return None,
    })
}

/// The program config element at the start of a raw block (§4.4.1.1), and the channel elements that it lists.
fn program_config(block: &[u8]) -> Option<(&[u8], Vec<Element>)> {
    let mut bits = BitReader::new(block);
    bits.take(3).filter(|id| *id == PROGRAM_CONFIG)?;
    bits.take(10)?;
    let channels = bits.take(4)? + bits.take(4)? + bits.take(4)?;
    let (lfes, data, couplings) = (bits.take(2)?, bits.take(3)?, bits.take(4)?);
    for mixdown_width in [4, 4, 3] {
        let is_present = bits.take(1)?;
        bits.take(is_present * mixdown_width)?;
    }
    let mut elements = Vec::new();
    for _ in 0..channels {
        elements.push((if bits.take(1)? == 1 { PAIR } else { SINGLE }, bits.take(4)?));
    }
    for _ in 0..lfes {
        elements.push((LFE, bits.take(4)?));
    }
    bits.take(4 * data + 5 * couplings)?;
    // A comment follows at the next byte boundary, with its length first.
    let comment_at = bits.position_bytes();
    Some((block.get(..comment_at + 1 + usize::from(*block.get(comment_at)?))?, elements))
}

/// Encodes the elements without spectral data, padded to about `bytes`.
fn raw_block(elements: &[Element], bytes: usize) -> Vec<u8> {
    let mut bits = BitWriter::default();
    for &(id, tag) in elements {
        // Write the element's id and tag. For a channel pair, also clear the `common_window` flag.
        bits.put(3, id).put(4, tag).put((id == PAIR).into(), 0);
        for _ in 0..if id == PAIR { 2 } else { 1 } {
            // Write the global gain, then a long window with no scale factor bands, then flags that disable all coding
            // tools.
            bits.put(8, 100).put(11, 0).put(3, 0);
        }
    }
    while bits.len_bytes() + FILL_BYTES as usize / 2 < bytes.min(PADDED_BYTES_MAX) {
        bits.put(3, FILL).put(4, FILL_BYTES).put(8 * FILL_BYTES, 0);
    }
    bits.put(3, END);
    bits.finish()
}
