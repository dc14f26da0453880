//! Encodes blocks as finished files in memory. No IO.

use autoradio_files::{Assembly, FormatError};
use bytes::Bytes;

use crate::{
    block::Contents,
    file_name::FileInfo,
    format::{Encoder, Records},
};

/// Builds one file for each sequence of consecutive blocks.
#[derive(Debug, Default)]
pub(crate) struct Builder {
    /// The frames that are still wanted.
    seqs: (u64, u64),
    /// The expected size of the first file.
    capacity_bytes: usize,
    /// Added to all times.
    shift_ms: i64,
    files: Vec<(FileInfo, Encoder, Vec<u8>)>,
}

impl Builder {
    /// A builder that takes all frames, and moves their times.
    pub(crate) fn shifting(shift_ms: i64) -> Self {
        Self { seqs: (0, u64::MAX), shift_ms, ..Self::default() }
    }

    /// Returns the last frame that was added.
    pub(crate) fn add(&mut self, Contents { description, blocks }: Contents) -> Result<Option<u64>, FormatError> {
        let mut last_seq = None;
        for block in blocks {
            let Some(mut block) = block.slice(self.seqs.0, self.seqs.1) else { continue };
            block.start_us = block.start_us.saturating_add_signed(self.shift_ms.saturating_mul(1_000));
            block.marks.iter_mut().for_each(|mark| mark.time_ms = mark.time_ms.saturating_add_signed(self.shift_ms));
            if self.files.last().is_none_or(|(file, ..)| file.last_seq + 1 != block.first_seq()) {
                let mut data = Vec::with_capacity(std::mem::take(&mut self.capacity_bytes));
                self.files.push((description.file(&block, &block, 0), Encoder::begin(&description, &mut data)?, data));
            }
            if let Some((file, encoder, data)) = self.files.last_mut() {
                encoder.push(&block, data)?;
                (file.last_seq, file.bytes) = (block.last_seq(), data.len() as u64);
                file.end_ms = file.start_ms.max(block.end_us() / 1_000);
            }
            (last_seq, self.seqs.0) = (Some(block.last_seq()), block.last_seq().saturating_add(1));
        }
        Ok(last_seq)
    }
}

impl Assembly<FileInfo> for Builder {
    fn new(source: &FileInfo, first: u64, last: u64) -> Self {
        // A name can state any size.
        let capacity_bytes = source.bytes.min(2 * crate::file_name::FILE_BYTES) as usize;
        Self { seqs: (first, last), capacity_bytes, ..Self::default() }
    }

    fn push(&mut self, data: &Bytes) -> Result<Option<u64>, FormatError> {
        self.add(Records::scan(data)?.contents()?)
    }

    fn finish(self) -> Vec<(FileInfo, Bytes)> {
        self.files.into_iter().map(|(file, _, data)| (file, data.into())).collect()
    }
}

#[cfg(test)]
mod tests {
    use autoradio_files::File;

    use super::*;
    use crate::sample::{START_US, contents};

    #[test]
    fn shifted_file_has_the_same_frames_at_another_time() {
        let mut builder = Builder::shifting(-5_000);
        builder.add(contents(3)).unwrap();
        let [(file, data)] = &builder.finish()[..] else { panic!("there is one file") };
        file.verify(data).unwrap();
        assert_eq!(
            (file.start_ms, file.end_ms, file.last_seq),
            (START_US / 1_000 - 5_000, START_US / 1_000 - 1_000, 3)
        );
    }
}
