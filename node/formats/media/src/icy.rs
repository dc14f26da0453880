//! ICY metadata: title blocks interleaved with the audio at a fixed byte interval.

use autoradio_text::Title;
use bytes::{BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

mod extract;
pub use extract::{IcyExtractor, Part};

#[cfg(test)]
mod tests;

/// A block's length byte counts units of this size.
const UNIT_BYTES: usize = 16;

/// An empty block, which means that the title is unchanged.
const UNCHANGED: Bytes = Bytes::from_static(&[0]);

/// Inserts ICY metadata blocks into one listener's audio.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IcyInserter {
    // `u32` keeps the struct small, since a node may have 20,000 listeners.
    metaint: u32,
    /// Audio bytes until the next block; 1 to `metaint`.
    left: u32,
    /// The title that was sent last.
    sent: Option<Title>,
}

impl IcyInserter {
    /// Creates an inserter that adds a block after every `metaint` bytes of audio (conventionally 16,000).
    #[must_use]
    pub fn new(metaint: usize) -> Self {
        let metaint = u32::try_from(metaint).unwrap_or(u32::MAX).max(1);
        Self { metaint, left: metaint, sent: None }
    }

    /// Returns slices of `audio` interleaved with metadata blocks. A block holds the title if it has changed, and is a
    /// single zero byte otherwise.
    pub fn insert(&mut self, audio: &Bytes, title: Option<&Title>) -> Vec<Bytes> {
        let mut chunks = Vec::new();
        let mut at = 0;
        while at < audio.len() {
            let available = audio.len() - at;
            let left = self.left as usize;
            if available < left {
                chunks.push(audio.slice(at..));
                self.left -= u32::try_from(available).expect("the length is less than `left`, which is a u32");
                break;
            }
            chunks.push(audio.slice(at..at + left));
            chunks.push(self.next_block(title));
            at += left;
            self.left = self.metaint;
        }
        chunks
    }

    fn next_block(&mut self, title: Option<&Title>) -> Bytes {
        match title {
            Some(title) if self.sent.as_ref() != Some(title) && !title.changes_only_insert(self.sent.as_ref()) => {
                let before = self.sent.replace(title.clone());
                block(title, before.is_some_and(|before| !before.url().is_empty()))
            }
            _ => UNCHANGED,
        }
    }
}

/// A metadata block: its length in units of 16 bytes, `StreamTitle='…';`, optionally `StreamUrl='…';`, and zero padding.
///
/// Players keep showing a URL until they receive a new value. If the previous title had a URL (`had_url`) and this
/// title has none, the block contains an empty `StreamUrl`.
fn block(title: &Title, had_url: bool) -> Bytes {
    let mut fields = format!("StreamTitle='{}';", title.text());
    if had_url || !title.url().is_empty() {
        fields.push_str(&format!("StreamUrl='{}';", title.url()));
    }
    let units = fields.len().div_ceil(UNIT_BYTES);
    let mut block = BytesMut::with_capacity(1 + units * UNIT_BYTES);
    block.put_u8(u8::try_from(units).expect("Title::MAX_BYTES keeps it below 255"));
    block.put_slice(fields.as_bytes());
    block.resize(1 + units * UNIT_BYTES, 0);
    block.freeze()
}
