//! Opens parts of stored audio as files, so that a server can send them without a copy.
//!
//! A part has at most 8 MiB, so the cost of a seek does not depend on the length of the audio.

use std::{
    collections::BTreeMap,
    fs,
    ops::Range,
    time::{Duration, Instant},
};

use autoradio_files::{DataError, Locked, layout::day_of};
use autoradio_machine::library::AudioId;
use bytes::Bytes;
use futures_util::future::BoxFuture;

use crate::{
    Library, LibraryError,
    cache::SPAN_ENDING,
    file::{BLOCK_BYTES, FILE_BLOCKS, HEAD_BYTES, TrackFile, audio_blocks, group_of},
};

/// A stored file is sent without another check of its checksums for this long.
const VERIFIED_FOR: Duration = Duration::from_secs(3_600);
/// The most files whose check is remembered: 128 GiB of audio.
const VERIFIED_MAX: usize = 16_384;
const BLOCK: u64 = BLOCK_BYTES as u64;

/// An open file that holds consecutive blocks of some audio.
pub struct Span {
    /// The file. It stays readable if it is deleted.
    pub file: fs::File,
    /// The positions in the audio.
    range: Range<u64>,
    /// The bytes that precede each block in the file.
    head_bytes: u64,
}

impl Span {
    /// The positions in [`Self::file`] of the audio from `offset` on, as far as it is contiguous. `None` if the span
    /// does not have that offset.
    #[must_use]
    pub fn locate(&self, offset: u64) -> Option<Range<u64>> {
        let within = self.range.contains(&offset).then(|| offset - self.range.start)?;
        let start = within + (within / BLOCK + 1) * self.head_bytes;
        Some(start..start + (BLOCK - within % BLOCK).min(self.range.end - offset))
    }
}

/// Opens [`Span`]s. It uses this node's stored files, and copies other nodes' files to the cache.
pub struct Spans {
    library: Library,
    /// The stored files whose checksums were right, by their first block.
    verified: Locked<BTreeMap<(AudioId, u32), (TrackFile, Instant)>>,
}

impl Spans {
    /// Does no IO.
    #[must_use]
    pub fn new(library: Library) -> Self {
        Self { library, verified: Locked::default() }
    }

    /// Opens the span that has `offset`, in audio of `bytes` bytes.
    pub fn open(&self, audio: AudioId, bytes: u64, offset: u64) -> BoxFuture<'_, Result<Span, LibraryError>> {
        Box::pin(async move {
            let block = u32::try_from(offset / BLOCK).unwrap_or(u32::MAX);
            let span = |file, blocks: Range<u32>, head_bytes| {
                let range = u64::from(blocks.start) * BLOCK..bytes.min(u64::from(blocks.end) * BLOCK);
                Span { file, range, head_bytes }
            };
            match self.open_stored(audio, block).await {
                Ok(Some((stored, file))) => return Ok(span(file, stored.first..stored.last + 1, HEAD_BYTES as u64)),
                Ok(None) => {}
                Err(error) => tracing::debug!(%audio, %error, "cannot use this node's file; trying the other copies"),
            }
            let first = block - block % FILE_BLOCKS;
            let blocks = first..audio_blocks(bytes).min(first.saturating_add(FILE_BLOCKS));
            let file = self.library.0.copy(audio, format!("{audio}.{first}{SPAN_ENDING}"), blocks.clone()).await?;
            Ok(span(file, blocks, 0))
        })
    }

    /// Opens this node's stored file with the block. Returns `None` if the node has none.
    async fn open_stored(&self, audio: AudioId, block: u32) -> Result<Option<(TrackFile, fs::File)>, DataError> {
        let has_block = move |file: &TrackFile| file.audio == audio && (file.first..=file.last).contains(&block);
        let known = self.verified.with(|files| files.range(..=(audio, block)).next_back().map(|(_, entry)| *entry));
        let known = known.filter(|(file, at)| has_block(file) && at.elapsed() < VERIFIED_FOR).map(|(file, _)| file);
        let opened = self.library.0.files.on_disk(move |folder| {
            let (group, mut handle) = (group_of(audio.track), None);
            let file = match known {
                Some(file) => file,
                None => match folder.finished(&group, day_of(audio.added_ms))?.into_iter().find(has_block) {
                    Some(file) => folder.verify(&group, &file).map(|_| file)?,
                    None => return Ok(None),
                },
            };
            folder.read(&group, &file, |found, open| {
                handle = Some((*found, open.try_clone()?));
                Ok(Bytes::new())
            })?;
            Ok::<_, DataError>(handle)
        });
        let opened = opened.await;
        self.verified.with(|files| match (known, &opened) {
            (None, Ok(Some((file, _)))) => {
                if files.len() >= VERIFIED_MAX {
                    files.clear();
                }
                files.insert((audio, file.first), (*file, Instant::now()));
            }
            (Some(file), Err(_)) => drop(files.remove(&(audio, file.first))),
            _ => {}
        });
        opened
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn span_locates_its_audio_in_stored_and_in_plain_files() {
        let (data, first): (Vec<u8>, u32) = ((0..=250).cycle().take(2 * BLOCK_BYTES + 7).collect(), 16);
        let stored = TrackFile::encode(AudioId { track: Default::default(), added_ms: 0 }, first, &data).1;
        let range = u64::from(first) * BLOCK..u64::from(first) * BLOCK + data.len() as u64;
        for (content, head_bytes) in [(&stored[..], HEAD_BYTES as u64), (&data[..], 0)] {
            let span = Span { file: tempfile::tempfile().unwrap(), range: range.clone(), head_bytes };
            let mut read = Vec::new();
            while let Some(part) = span.locate(range.start + 5 + read.len() as u64) {
                read.extend_from_slice(&content[part.start as usize..part.end as usize]);
            }
            assert!(read == data[5..] && span.locate(range.start - 1).is_none());
        }
    }
}
