//! A second format for the tests of this crate: a blob that is stored as ranges of equal chunks.

use std::{fmt, fs, os::unix::fs::FileExt};

use bytes::Bytes;

use crate::{Assembly, DataError, Extent, File, FormatError, Part, disk::Folder, layout::Group};

/// A chunk holds its number twice.
pub(crate) const CHUNK_BYTES: u64 = 16;

pub(crate) fn group() -> Group {
    Group::parse("/a/b").unwrap()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Chunks {
    pub extent: Extent,
    pub is_open: bool,
}

impl Chunks {
    pub(crate) fn new(series: u128, first: u64, last: u64) -> Self {
        Self { extent: Extent { series, first, last }, is_open: false }
    }

    fn content(&self) -> Bytes {
        (self.extent.first..=self.extent.last).flat_map(|number| [number.to_be_bytes(); 2].concat()).collect()
    }
}

impl fmt::Display for Chunks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}", self.extent.series, self.extent.first, self.extent.last)
    }
}

impl File for Chunks {
    type Assembly = (u128, Vec<u64>);
    type Notes = ();

    fn parse(name: &str) -> Option<Self> {
        let mut numbers = name.split('_').map(|number| number.parse::<u64>().ok());
        Some(Self::new(numbers.next()??.into(), numbers.next()??, numbers.next()??))
    }

    fn extent(&self) -> Extent {
        self.extent
    }

    fn time_ms(&self) -> (u64, u64) {
        (0, 0)
    }

    fn bytes(&self) -> u64 {
        (self.extent.last + 1 - self.extent.first) * CHUNK_BYTES
    }

    fn is_open(&self) -> bool {
        self.is_open
    }

    fn is_temporary(&self) -> bool {
        false
    }

    fn note(&self, (): &mut ()) {}

    fn verify(&self, data: &Bytes) -> Result<(), FormatError> {
        if *data == self.content() { Ok(()) } else { Err(FormatError::Damaged) }
    }

    fn read(&self, handle: &fs::File, part: Part) -> Result<Bytes, DataError> {
        let mut chunk = vec![0; CHUNK_BYTES as usize];
        handle.read_exact_at(&mut chunk, (part.first - self.extent.first) * CHUNK_BYTES)?;
        Ok(chunk.into())
    }
}

impl Assembly<Chunks> for (u128, Vec<u64>) {
    fn new(source: &Chunks, _: u64, _: u64) -> Self {
        (source.extent.series, Vec::new())
    }

    fn push(&mut self, data: &Bytes) -> Result<Option<u64>, FormatError> {
        let intact = data.as_chunks::<{ CHUNK_BYTES as usize }>().0.iter().filter(|chunk| chunk[..8] == chunk[8..]);
        self.1.extend(intact.map(|chunk| u64::from_be_bytes(chunk[..8].try_into().unwrap())));
        Ok(self.1.last().copied())
    }

    fn finish(self) -> Vec<(Chunks, Bytes)> {
        let files = self.1.chunk_by(|a, b| a + 1 == *b).map(|run| Chunks::new(self.0, run[0], run[run.len() - 1]));
        files.map(|file| (file, file.content())).collect()
    }
}

#[test]
fn damaged_file_of_any_format_keeps_its_intact_units() {
    let root = tempfile::tempdir().unwrap();
    let (folder, file) = (Folder::new(root.path().into(), Default::default()), Chunks::new(7, 0, 9));
    let mut data = file.content().to_vec();
    data[4 * CHUNK_BYTES as usize] ^= 1;
    folder.put(&group(), &file, &data).unwrap();
    assert!(folder.verify(&group(), &file).is_err());
    assert_eq!(folder.finished(&group(), 0).unwrap(), [Chunks::new(7, 0, 3), Chunks::new(7, 5, 9)]);
    assert_eq!(folder.sweep_damaged().unwrap(), 1);
}
