//! The format in which a track's audio is stored. This module does no IO, except for [`File::read`].
//!
//! The uploaded file is cut into *blocks* of [`BLOCK_BYTES`], numbered from 0. A cover is one more block. Each block is
//! stored as its number, a CRC-32C, and its data. The checksum also covers the number and the [`AudioId`]. A stored
//! file holds consecutive blocks, of which only the last may be short.

use std::{collections::BTreeMap, fmt, fs, os::unix::fs::FileExt};

use autoradio_files::{Assembly, DataError, Extent, File, FormatError, Part, layout::Group};
use autoradio_machine::library::{AudioId, TrackId};
use bytes::Bytes;

/// The size of a block's data. A block is one message between nodes.
pub(crate) const BLOCK_BYTES: usize = 512 << 10;
/// The most blocks in a stored file, which is read into memory as a whole.
pub(crate) const FILE_BLOCKS: u32 = 16;
pub(crate) const HEAD_BYTES: usize = 8;
const STRIDE: usize = HEAD_BYTES + BLOCK_BYTES;
/// The number of bits of a track's id that select its group. The groups spread a library over the nodes.
const GROUP_BITS: u32 = 6;
const EXTENSION: &str = ".track1";

/// The lowest id in each group.
pub(crate) fn group_starts() -> impl Iterator<Item = TrackId> {
    (0..1 << GROUP_BITS).map(|number: u64| TrackId(number << (u64::BITS - GROUP_BITS)))
}

/// The lowest id in a track's group.
pub(crate) fn group_start(id: TrackId) -> TrackId {
    TrackId(id.0 & !(u64::MAX >> GROUP_BITS))
}

/// The group in which a track is stored.
pub(crate) fn group_of(id: TrackId) -> Group {
    Group::parse(&format!("/part-{:02}", id.0 >> (u64::BITS - GROUP_BITS))).expect("the name is valid")
}

/// The lowest and the highest id in a group.
pub(crate) fn ids_of(group: &Group) -> Option<(TrackId, TrackId)> {
    let number = group.as_str().strip_prefix("/part-")?.parse().ok()?;
    group_starts().nth(number).map(|first| (first, TrackId(first.0 | u64::MAX >> GROUP_BITS)))
}

/// The series of the files that hold this audio.
#[must_use]
pub fn series_of(audio: AudioId) -> u128 {
    u128::from(audio.track.0) << 64 | u128::from(audio.added_ms)
}

/// The number of blocks that hold the uploaded file. This is also the number of the cover's block.
pub(crate) fn audio_blocks(bytes: u64) -> u32 {
    u32::try_from(bytes.div_ceil(BLOCK_BYTES as u64)).unwrap_or(u32::MAX)
}

/// A stored file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TrackFile {
    pub audio: AudioId,
    pub first: u32,
    pub last: u32,
    bytes: u64,
}

fn checksum(audio: AudioId, number: u32, data: &[u8]) -> u32 {
    let identity = [&audio.track.0.to_be_bytes()[..], &audio.added_ms.to_be_bytes(), &number.to_be_bytes()].concat();
    crc32c::crc32c_append(crc32c::crc32c(&identity), data)
}

impl TrackFile {
    /// Encodes data as the blocks from `first` on. The data must not be empty.
    pub(crate) fn encode(audio: AudioId, first: u32, data: &[u8]) -> (Self, Bytes) {
        let (mut stored, mut last) = (Vec::with_capacity(data.len() + HEAD_BYTES * FILE_BLOCKS as usize), first);
        for (number, block) in (first..).zip(data.chunks(BLOCK_BYTES)) {
            stored.extend([number, checksum(audio, number, block)].into_iter().flat_map(u32::to_be_bytes));
            stored.extend_from_slice(block);
            last = number;
        }
        (Self { audio, first, last, bytes: stored.len() as u64 }, stored.into())
    }

    /// The number and the data of each intact block in a file, or in the output of [`File::read`].
    pub(crate) fn blocks<'a>(&self, stored: &'a Bytes) -> impl Iterator<Item = (u32, Bytes)> + use<'a> {
        let audio = self.audio;
        stored.chunks(STRIDE).filter_map(move |block| {
            let (number, rest) = block.split_first_chunk()?;
            let ((sum, data), number) = (rest.split_first_chunk()?, u32::from_be_bytes(*number));
            (u32::from_be_bytes(*sum) == checksum(audio, number, data)).then(|| (number, stored.slice_ref(data)))
        })
    }
}

impl fmt::Display for TrackFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}_{}{EXTENSION}", self.audio, self.first, self.last, self.bytes)
    }
}

impl File for TrackFile {
    type Assembly = Blocks;
    type Notes = ();

    fn parse(name: &str) -> Option<Self> {
        let mut fields = name.strip_suffix(EXTENSION)?.split('_');
        let (audio, first, last) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?, fields.next()?);
        let file = Self { audio, first, last: last.parse().ok()?, bytes: fields.next()?.parse().ok()? };
        let is_valid = file.last.checked_sub(first).is_some_and(|more| more < FILE_BLOCKS)
            && file.bytes.div_ceil(STRIDE as u64) == u64::from(file.last - first) + 1;
        (is_valid && file.to_string() == name).then_some(file)
    }

    fn extent(&self) -> Extent {
        Extent { series: series_of(self.audio), first: self.first.into(), last: self.last.into() }
    }

    fn time_ms(&self) -> (u64, u64) {
        (self.audio.added_ms, self.audio.added_ms)
    }

    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn is_open(&self) -> bool {
        false
    }

    fn is_temporary(&self) -> bool {
        false
    }

    fn note(&self, (): &mut ()) {}

    fn verify(&self, data: &Bytes) -> Result<(), FormatError> {
        let is_whole = data.len() as u64 == self.bytes && self.blocks(data).map(|it| it.0).eq(self.first..=self.last);
        if is_whole { Ok(()) } else { Err(FormatError::Damaged) }
    }

    fn read(&self, handle: &fs::File, part: Part) -> Result<Bytes, DataError> {
        let number = part.first.clamp(self.first.into(), self.last.into());
        let offset = (number - u64::from(self.first)) * STRIDE as u64;
        let mut block = vec![0; usize::try_from(self.bytes - offset).unwrap_or(STRIDE).min(STRIDE)];
        match handle.read_exact_at(&mut block, offset) {
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => Err(FormatError::Damaged)?,
            read => read?,
        }
        let block = Bytes::from(block);
        let is_intact = self.blocks(&block).any(|(found, _)| u64::from(found) == number);
        if is_intact { Ok(block) } else { Err(FormatError::Damaged.into()) }
    }
}

/// Collects the intact blocks of a file.
pub(crate) struct Blocks {
    source: TrackFile,
    wanted: std::ops::RangeInclusive<u64>,
    found: BTreeMap<u32, Bytes>,
}

impl Assembly<TrackFile> for Blocks {
    fn new(source: &TrackFile, first: u64, last: u64) -> Self {
        Self { source: *source, wanted: first..=last, found: BTreeMap::new() }
    }

    fn push(&mut self, data: &Bytes) -> Result<Option<u64>, FormatError> {
        self.found.extend(self.source.blocks(data).filter(|(number, _)| self.wanted.contains(&u64::from(*number))));
        Ok(self.found.last_key_value().map(|(number, _)| u64::from(*number)))
    }

    fn finish(self) -> Vec<(TrackFile, Bytes)> {
        let found = Vec::from_iter(self.found);
        let file = |run: &[(u32, Bytes)]| {
            let data: Vec<&[u8]> = run.iter().map(|(_, data)| &data[..]).collect();
            TrackFile::encode(self.source.audio, run[0].0, &data.concat())
        };
        found.chunk_by(|a, b| a.0 + 1 == b.0).map(file).collect()
    }
}

#[cfg(test)]
mod tests {
    use autoradio_files::disk::Folder;

    use super::*;

    const AUDIO: AudioId = AudioId { track: TrackId(0xfedc_ba98_7654_3210), added_ms: 1_798_000_000_000 };

    #[test]
    fn stored_file_of_version_1_is_read() {
        let file = TrackFile::parse("fedcba9876543210-1798000000000_3_3_19.track1").unwrap();
        let stored = Bytes::from_static(include_bytes!("../fixtures/block.track1"));
        assert_eq!(Vec::from_iter(file.blocks(&stored)), [(3, Bytes::from("autoradio\r\n"))]);
        assert_eq!(TrackFile::encode(AUDIO, 3, b"autoradio\r\n"), (file, stored));
        assert_eq!(group_of(AUDIO.track).as_str(), "/part-63");
    }

    #[test]
    fn damaged_file_keeps_its_intact_blocks() {
        let data: Vec<u8> = (0..=250).cycle().take(3 * BLOCK_BYTES + 7).collect();
        let (root, group, (file, stored)) =
            (tempfile::tempdir().unwrap(), group_of(AUDIO.track), TrackFile::encode(AUDIO, 0, &data));
        let (folder, mut damaged) = (Folder::new(root.path().into(), Default::default()), stored.to_vec());
        assert!(file.verify(&stored).is_ok());
        damaged[STRIDE + 100] ^= 1;
        folder.put(&group, &file, &damaged).unwrap();
        assert!(folder.verify(&group, &file).is_err());
        let kept =
            [TrackFile::encode(AUDIO, 0, &data[..BLOCK_BYTES]), TrackFile::encode(AUDIO, 2, &data[2 * BLOCK_BYTES..])];
        assert_eq!(folder.finished(&group, file.day()).unwrap(), kept.each_ref().map(|it| it.0));
        assert_eq!(folder.verify(&group, &kept[1].0).unwrap(), kept[1].1);
    }

    #[test]
    fn block_of_other_audio_is_rejected() {
        let (file, _) = TrackFile::encode(AUDIO, 0, b"x");
        assert!(file.verify(&TrackFile::encode(AudioId { added_ms: 1, ..AUDIO }, 0, b"x").1).is_err());
    }

    #[test]
    fn names_with_impossible_sizes_are_ignored() {
        for fields in ["1_0_9", "0_16_9", "0_1_9", "0_0_0", "0_0_600000", "00_0_9"] {
            assert_eq!(TrackFile::parse(&format!("{AUDIO}_{fields}.track1")), None, "{fields}");
        }
    }

    #[test]
    fn every_id_is_in_the_range_of_its_group() {
        for id in [0, 1 << 58, (1 << 58) - 1, u64::MAX].map(TrackId) {
            assert!(ids_of(&group_of(id)).is_some_and(|(first, last)| (first..=last).contains(&id)));
        }
    }
}
