//! Separates ICY metadata blocks from the audio of a relayed stream.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::UNIT_BYTES;

/// A run of audio or one metadata block from an ICY stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// Audio bytes without metadata.
    Sound(Bytes),
    /// The raw text of a metadata block, in an unknown charset and padded with zeros.
    Block(Vec<u8>),
}

/// The extractor's position in the stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum At {
    /// In audio, with this many bytes left before the next block.
    Sound(usize),
    /// The next byte is a block's length.
    Length,
    /// In a block, with the number of bytes left and the text read so far.
    Block(usize, Vec<u8>),
}

/// Splits an ICY stream into audio and metadata blocks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IcyExtractor {
    metaint: usize,
    at: At,
}

impl IcyExtractor {
    /// Creates an extractor for a stream with a block after every `metaint` bytes of audio. `metaint` must not be 0.
    #[must_use]
    pub fn new(metaint: usize) -> Self {
        Self { metaint, at: At::Sound(metaint) }
    }

    /// Splits the next bytes into audio and complete metadata blocks.
    pub fn push(&mut self, bytes: &Bytes) -> Vec<Part> {
        let (mut parts, mut rest) = (Vec::new(), bytes.clone());
        while !rest.is_empty() {
            self.at = match std::mem::replace(&mut self.at, At::Length) {
                At::Sound(left) => {
                    let sound = rest.split_to(left.min(rest.len()));
                    let left = left - sound.len();
                    parts.push(Part::Sound(sound));
                    if left == 0 { At::Length } else { At::Sound(left) }
                }
                At::Length => match rest.split_to(1).first().map_or(0, |units| usize::from(*units) * UNIT_BYTES) {
                    0 => At::Sound(self.metaint),
                    bytes => At::Block(bytes, Vec::new()),
                },
                At::Block(left, mut text) => {
                    let came = rest.split_to(left.min(rest.len()));
                    text.extend_from_slice(&came);
                    if came.len() < left {
                        At::Block(left - came.len(), text)
                    } else {
                        parts.push(Part::Block(text));
                        At::Sound(self.metaint)
                    }
                }
            };
        }
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::icy::IcyInserter;

    #[test]
    fn what_was_put_in_is_taken_out_however_it_is_cut() {
        let sound: Bytes = (0..5_000u32).map(|n| (n % 251) as u8).collect::<Vec<_>>().into();
        let with_titles = |inserter: &mut IcyInserter, sound: &Bytes, title: &str| {
            inserter.insert(sound, Some(&title.into())).concat()
        };
        let mut inserter = IcyInserter::new(700);
        let first = with_titles(&mut inserter, &sound.slice(..2_000), "One");
        let stream: Bytes =
            [first, with_titles(&mut inserter, &sound.slice(2_000..), "Two, and longer than a unit")].concat().into();
        for step in [1, 7, 100, 6_000] {
            let (mut extractor, mut heard, mut titles) = (IcyExtractor::new(700), Vec::new(), Vec::new());
            for from in (0..stream.len()).step_by(step) {
                for part in extractor.push(&stream.slice(from..(from + step).min(stream.len()))) {
                    match part {
                        Part::Sound(bytes) => heard.extend_from_slice(&bytes),
                        Part::Block(text) => titles.push(String::from_utf8(text).unwrap()),
                    }
                }
            }
            assert!(heard == sound, "in steps of {step}");
            let titles: Vec<_> = titles.iter().map(|title| title.trim_end_matches('\0')).collect();
            assert_eq!(titles, ["StreamTitle='One';", "StreamTitle='Two, and longer than a unit';"]);
        }
    }
}

//~ At>State Sound#0>Audio sound>audio came>chunk heard>extracted what_was_put_in_is_taken_out_however_it_is_cut>inserted_titles_are_extracted_at_any_chunk_size
