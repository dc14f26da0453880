//! Separates ICY metadata blocks from the audio of a relayed stream.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::UNIT_BYTES;

/// A run of audio or one metadata block from an ICY stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// Audio bytes without metadata.
    Audio(Bytes),
    /// The raw text of a metadata block, in an unknown charset and padded with zeros.
    Block(Vec<u8>),
}

/// The extractor's position in the stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum State {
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
    at: State,
}

impl IcyExtractor {
    /// Creates an extractor for a stream with a block after every `metaint` bytes of audio. `metaint` must not be 0.
    #[must_use]
    pub fn new(metaint: usize) -> Self {
        Self { metaint, at: State::Sound(metaint) }
    }

    /// Splits the next bytes into audio and complete metadata blocks.
    pub fn push(&mut self, bytes: &Bytes) -> Vec<Part> {
        let (mut parts, mut rest) = (Vec::new(), bytes.clone());
        while !rest.is_empty() {
            self.at = match std::mem::replace(&mut self.at, State::Length) {
                State::Sound(left) => {
                    let audio = rest.split_to(left.min(rest.len()));
                    let left = left - audio.len();
                    parts.push(Part::Audio(audio));
                    if left == 0 { State::Length } else { State::Sound(left) }
                }
                State::Length => match rest.split_to(1).first().map_or(0, |units| usize::from(*units) * UNIT_BYTES) {
                    0 => State::Sound(self.metaint),
                    bytes => State::Block(bytes, Vec::new()),
                },
                State::Block(left, mut text) => {
                    let chunk = rest.split_to(left.min(rest.len()));
                    text.extend_from_slice(&chunk);
                    if chunk.len() < left {
                        State::Block(left - chunk.len(), text)
                    } else {
                        parts.push(Part::Block(text));
                        State::Sound(self.metaint)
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
    fn inserted_titles_are_extracted_at_any_chunk_size() {
        let audio: Bytes = (0..5_000u32).map(|n| (n % 251) as u8).collect::<Vec<_>>().into();
        let with_titles = |inserter: &mut IcyInserter, audio: &Bytes, title: &str| {
            inserter.insert(audio, Some(&title.into())).concat()
        };
        let mut inserter = IcyInserter::new(700);
        let first = with_titles(&mut inserter, &audio.slice(..2_000), "One");
        let stream: Bytes =
            [first, with_titles(&mut inserter, &audio.slice(2_000..), "Two, and longer than a unit")].concat().into();
        for step in [1, 7, 100, 6_000] {
            let (mut extractor, mut extracted, mut titles) = (IcyExtractor::new(700), Vec::new(), Vec::new());
            for from in (0..stream.len()).step_by(step) {
                for part in extractor.push(&stream.slice(from..(from + step).min(stream.len()))) {
                    match part {
                        Part::Audio(bytes) => extracted.extend_from_slice(&bytes),
                        Part::Block(text) => titles.push(String::from_utf8(text).unwrap()),
                    }
                }
            }
            assert!(extracted == audio, "in steps of {step}");
            let titles: Vec<_> = titles.iter().map(|title| title.trim_end_matches('\0')).collect();
            assert_eq!(titles, ["StreamTitle='One';", "StreamTitle='Two, and longer than a unit';"]);
        }
    }
}
