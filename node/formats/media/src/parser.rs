//! Selects and runs the frame parser for a source's content type.

use autoradio_description::StreamDescription;
use autoradio_text::Title;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Container, Cut, adts::AdtsParser, flac::FlacParser, mp3::Mp3Parser, ogg::OggParser, raw::RawParser, ts::TsParser,
    webm::WebmParser,
};

#[cfg(test)]
mod tests;

/// Splits a source's bytes into frames. For any input, it never panics and its buffers are bounded.
#[derive(Debug, Serialize, Deserialize)]
pub struct Parser(Inner);

#[derive(Debug, Serialize, Deserialize)]
enum Inner {
    Mp3(Mp3Parser),
    Adts(AdtsParser),
    Ogg(Box<OggParser>),
    Webm(Box<WebmParser>),
    Flac(FlacParser),
    Raw(RawParser),
    Ts(Box<TsParser>),
}

impl Parser {
    /// A parser for a source's `Content-Type`.
    #[must_use]
    pub fn new(content_type: &str) -> Self {
        Self(match Container::of_mime(content_type) {
            Container::Mp3 => Inner::Mp3(Mp3Parser::default()),
            Container::Adts => Inner::Adts(AdtsParser::default()),
            Container::Ogg => Inner::Ogg(Box::default()),
            Container::WebM => Inner::Webm(Box::default()),
            Container::Flac => Inner::Flac(FlacParser::default()),
            Container::Ts => Inner::Ts(Box::default()),
            Container::Bytes => Inner::Raw(RawParser),
        })
    }

    /// Creates a pass-through parser that treats any bytes as frames.
    #[must_use]
    pub(crate) fn raw() -> Self {
        Self(Inner::Raw(RawParser))
    }

    /// Parses the next bytes and returns the frames that they complete.
    pub fn push(&mut self, bytes: &Bytes) -> Vec<Cut> {
        match &mut self.0 {
            Inner::Mp3(parser) => parser.push(bytes),
            Inner::Adts(parser) => parser.push(bytes),
            Inner::Ogg(parser) => parser.push(bytes),
            Inner::Webm(parser) => parser.push(bytes),
            Inner::Ts(parser) => parser.push(bytes),
            Inner::Flac(parser) => parser.push(bytes),
            Inner::Raw(parser) => parser.push(bytes),
        }
    }

    /// Returns the complete frames that are still buffered. Call this when the source has ended.
    pub fn finish(&mut self) -> Vec<Cut> {
        match &mut self.0 {
            Inner::Mp3(parser) => parser.finish(),
            Inner::Adts(parser) => parser.finish(),
            Inner::Ogg(parser) => parser.finish(),
            Inner::Webm(parser) => parser.finish(),
            Inner::Ts(parser) => parser.finish(),
            Inner::Flac(parser) => parser.finish(),
            Inner::Raw(_) => Vec::new(),
        }
    }

    /// Describes the stream. The description is empty while the format is not known.
    #[must_use]
    pub fn describe(&self) -> StreamDescription {
        match &self.0 {
            Inner::Mp3(parser) => parser.describe(),
            Inner::Adts(parser) => parser.describe(),
            Inner::Ogg(parser) => parser.describe(),
            Inner::Webm(parser) => parser.describe(),
            Inner::Ts(parser) => parser.describe(),
            Inner::Flac(parser) => parser.describe(),
            Inner::Raw(_) => StreamDescription::default(),
        }
    }

    /// The total number of bytes skipped because they belonged to no frame.
    #[must_use]
    pub fn skipped_bytes(&self) -> u64 {
        match &self.0 {
            Inner::Mp3(parser) => parser.skipped_bytes(),
            Inner::Adts(parser) => parser.skipped_bytes(),
            Inner::Ogg(parser) => parser.skipped_bytes(),
            Inner::Webm(parser) => parser.skipped_bytes(),
            Inner::Ts(parser) => parser.skipped_bytes(),
            Inner::Flac(parser) => parser.skipped_bytes(),
            Inner::Raw(_) => 0,
        }
    }

    /// Whether the parser is skipping an ID3 tag, so that audio can be expected to follow.
    #[must_use]
    pub fn is_in_tag(&self) -> bool {
        match &self.0 {
            Inner::Mp3(parser) => parser.is_in_tag(),
            Inner::Adts(parser) => parser.is_in_tag(),
            Inner::Ogg(_) | Inner::Webm(_) | Inner::Flac(_) | Inner::Ts(_) | Inner::Raw(_) => false,
        }
    }

    /// Returns the title embedded in the stream, if it has changed since the last call.
    pub fn take_title(&mut self) -> Option<Title> {
        match &mut self.0 {
            Inner::Ogg(parser) => parser.take_title(),
            Inner::Flac(parser) => parser.take_title(),
            Inner::Mp3(_) | Inner::Adts(_) | Inner::Webm(_) | Inner::Ts(_) | Inner::Raw(_) => None,
        }
    }
}
