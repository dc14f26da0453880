//! Converts H.264 pictures between their two framings, and keeps track of their parameter sets.
//!
//! MPEG-TS separates NAL units with start codes (Annex B). RTMP, Matroska and MP4 prefix each with its length.

use bytes::Buf;
use h264_reader::{
    nal::{NalHeader, UnitType, sps::SeqParameterSet},
    rbsp::{BitReader, decode_nal},
};
use memchr::memmem;
use serde::{Deserialize, Serialize};

const START_CODE: [u8; 4] = [0, 0, 0, 1];
/// An access unit delimiter that allows any slice type. MPEG-TS requires one before each picture.
const DELIMITER: &[u8] = &[0x09, 0xf0];
/// The SEI message that marks a starting point in a stream without IDR pictures.
const RECOVERY_POINT: u8 = 6;
/// The most parameter sets of one kind that an MP4 sample entry can hold.
const SETS_MAX: usize = 31;
/// The total size of the parameter sets of one kind, which are copied into every key frame. Real ones have a few dozen
/// bytes, or a few hundred with scaling matrices.
const SET_BYTES_MAX: usize = 1024;
/// The most NAL units that are read from one picture. Encoders write at most one slice per network packet.
const UNITS_MAX: usize = 8192;

fn unit_type(unit: &[u8]) -> Option<UnitType> {
    NalHeader::new(*unit.first()?).ok().map(NalHeader::nal_unit_type)
}

/// Splits Annex B data into NAL units, without the access unit delimiters.
pub(crate) fn split_annex_b(data: &[u8]) -> Vec<&[u8]> {
    let codes: Vec<_> = memmem::find_iter(data, &START_CODE[1..]).take(UNITS_MAX).chain([data.len()]).collect();
    let units = codes.windows(2).filter_map(|at| {
        let unit = data.get(at[0] + 3..at[1])?;
        unit.get(..=unit.iter().rposition(|byte| *byte != 0)?)
    });
    units.filter(|unit| unit_type(unit) != Some(UnitType::AccessUnitDelimiter)).collect()
}

/// Writes one picture in Annex B framing.
pub(crate) fn annex_b(units: &[&[u8]]) -> Vec<u8> {
    [DELIMITER].iter().chain(units).flat_map(|unit| [&START_CODE[..], unit]).collect::<Vec<_>>().concat()
}

/// Writes one picture with a length of `length_bytes` before each NAL unit.
pub(crate) fn length_prefixed(units: &[&[u8]], length_bytes: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(units.iter().map(|unit| length_bytes + unit.len()).sum());
    for unit in units {
        out.extend_from_slice(&(unit.len() as u64).to_be_bytes()[8 - length_bytes..]);
        out.extend_from_slice(unit);
    }
    out
}

/// Splits length-prefixed data into NAL units, without the access unit delimiters. `None` if a length is wrong.
pub(crate) fn split_length_prefixed(mut data: &[u8], length_bytes: usize) -> Option<Vec<&[u8]>> {
    let mut units = Vec::new();
    while !data.is_empty() && units.len() < UNITS_MAX {
        let len = data.split_off(..length_bytes)?.iter().fold(0, |len, byte| len << 8 | usize::from(*byte));
        let unit = data.split_off(..len)?;
        if unit_type(unit).is_some_and(|kind| kind != UnitType::AccessUnitDelimiter) {
            units.push(unit);
        }
    }
    data.is_empty().then_some(units)
}

/// The kind of a picture's first slice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slice {
    /// The picture and all after it depend on no earlier picture.
    Idr,
    Other,
}

impl Slice {
    /// `None` if the NAL units hold no picture, but only parameter sets or messages.
    pub(crate) fn of<'a>(units: impl IntoIterator<Item = &'a [u8]>) -> Option<Self> {
        units.into_iter().find_map(|unit| match unit.first()? & 0x1f {
            5 => Some(Self::Idr),
            1..=4 => Some(Self::Other),
            _ => None,
        })
    }

    /// Reads only as far as the first slice.
    pub(crate) fn of_annex_b(data: &[u8]) -> Option<Self> {
        Self::of(memmem::find_iter(data, &START_CODE[1..]).filter_map(|at| data.get(at + 3..)))
    }

    pub(crate) fn of_length_prefixed(data: &[u8], length_bytes: usize) -> Option<Self> {
        Self::of(split_length_prefixed(data, length_bytes)?)
    }
}

/// Whether a decoder can start at this picture.
pub(crate) fn is_key_frame(units: &[&[u8]]) -> bool {
    let has_sps = units.iter().any(|unit| unit_type(unit) == Some(UnitType::SeqParameterSet));
    units.iter().any(|unit| match (unit_type(unit), unit.get(1)) {
        (Some(UnitType::SliceLayerWithoutPartitioningIdr), _) => true,
        (Some(UnitType::SEI), Some(&message)) => message == RECOVERY_POINT,
        // Broadcast encoders start an open group of pictures with a first slice of type I, which is coded as 7 or 2.
        (Some(UnitType::SliceLayerWithoutPartitioningNonIdr), Some(0x88 | 0xb0..=0xbf)) => has_sps,
        _ => false,
    })
}

/// The sequence and picture parameter sets (SPS and PPS) that are in effect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ParameterSets {
    sequence: Vec<Vec<u8>>,
    picture: Vec<Vec<u8>>,
}

impl ParameterSets {
    /// Adopts the parameter sets among these NAL units.
    pub(crate) fn update(&mut self, units: &[&[u8]]) {
        let kinds = [(UnitType::SeqParameterSet, &mut self.sequence), (UnitType::PicParameterSet, &mut self.picture)];
        for (kind, known) in kinds {
            let mut found: Vec<Vec<u8>> = Vec::new();
            for unit in units.iter().filter(|unit| unit_type(unit) == Some(kind)) {
                let bytes = found.iter().map(Vec::len).sum::<usize>() + unit.len();
                if found.len() < SETS_MAX && bytes <= SET_BYTES_MAX && !found.iter().any(|set| set == unit) {
                    found.push(unit.to_vec());
                }
            }
            if !found.is_empty() {
                *known = found;
            }
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        !self.sequence.is_empty() && !self.picture.is_empty()
    }

    /// Puts the parameter sets before a key frame that lacks them, so that it can be decoded by itself.
    pub(crate) fn complete<'a>(&'a self, units: Vec<&'a [u8]>) -> Vec<&'a [u8]> {
        let has = |kind| units.iter().any(|unit| unit_type(unit) == Some(kind));
        if has(UnitType::SeqParameterSet) && has(UnitType::PicParameterSet) {
            return units;
        }
        self.sequence.iter().chain(&self.picture).map(Vec::as_slice).chain(units).collect()
    }

    /// The picture's width and height in pixels.
    pub(crate) fn size(&self) -> Option<(u16, u16)> {
        let payload = decode_nal(self.sequence.first()?).ok()?;
        let (width, height) = SeqParameterSet::from_bits(BitReader::new(&*payload)).ok()?.pixel_dimensions().ok()?;
        Some((width.try_into().ok()?, height.try_into().ok()?))
    }

    /// The `AVCDecoderConfigurationRecord` for MP4, whose NAL units have lengths of four bytes.
    pub(crate) fn avcc(&self) -> Option<Vec<u8>> {
        let profile_and_level = self.sequence.first()?.get(1..4).filter(|_| self.is_complete())?;
        let mut record = [&[1], profile_and_level, &[0xff]].concat();
        for (reserved_bits, sets) in [(0xe0, &self.sequence), (0, &self.picture)] {
            record.push(reserved_bits | sets.len() as u8);
            record.extend(length_prefixed(&sets.iter().map(Vec::as_slice).collect::<Vec<_>>(), 2));
        }
        Some(record)
    }
}

/// An `AVCDecoderConfigurationRecord`, as RTMP and Matroska send it before the first picture.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AvcConfig {
    pub(crate) length_bytes: usize,
    pub(crate) sets: ParameterSets,
}

impl Default for AvcConfig {
    /// For an encoder that sends its parameter sets only with its key frames.
    fn default() -> Self {
        Self { length_bytes: 4, sets: ParameterSets::default() }
    }
}

impl AvcConfig {
    /// Returns `None` if the record is malformed.
    #[must_use]
    pub fn parse(record: &[u8]) -> Option<Self> {
        let (&[1, _, _, _, length], mut rest) = record.split_first_chunk()? else { return None };
        let mut units = Vec::new();
        // Some encoders truncate the optional fields after these two lists, which are not needed here.
        for count_mask in [0x1f, 0xff] {
            for _ in 0..rest.try_get_u8().ok()? & count_mask {
                let len = usize::from(rest.try_get_u16().ok()?);
                units.push(rest.split_off(..len)?);
            }
        }
        let mut sets = ParameterSets::default();
        sets.update(&units);
        Some(Self { length_bytes: usize::from(length & 3) + 1, sets })
    }

    /// Adopts the parameter sets in length-prefixed data, and returns whether that is all the data holds.
    pub(crate) fn takes_whole(&mut self, data: &[u8]) -> bool {
        let units = split_length_prefixed(data, self.length_bytes);
        units.is_some_and(|units| {
            self.sets.update(&units);
            Slice::of(units).is_none()
        })
    }

    /// Returns a length-prefixed key frame with its parameter sets, or `None` if the picture is malformed.
    pub(crate) fn complete_key_frame(&self, picture: &[u8]) -> Option<Vec<u8>> {
        let units = split_length_prefixed(picture, self.length_bytes)?;
        Some(length_prefixed(&self.sets.complete(units), self.length_bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameter_sets_add_little_to_a_key_frame() {
        let units: Vec<_> = (0..60).map(|n| [vec![0x67 + n % 2], vec![n; 999]].concat()).collect();
        let mut sets = ParameterSets::default();
        sets.update(&units.iter().map(Vec::as_slice).collect::<Vec<_>>());
        assert_eq!(sets.complete(vec![&[0x65]]).concat().len(), 2_001);
    }
}
