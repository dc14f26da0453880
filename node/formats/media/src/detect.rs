//! Detects the format that a source really sends. The announced type is often just the encoder's default, or is derived
//! from the mount name. ffmpeg announces `audio/mpeg` for everything, and the MP3 parser would find no frames in
//! another codec.

use bytes::{Buf, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use crate::{
    Container, Cut, FrameKind, Parser,
    sync::{TAG_HEADER_BYTES, tag_bytes},
};

use signature::{Signature, may_be_known, signature};

mod signature;
#[cfg(test)]
mod tests;

/// Consecutive frames needed to override the announced type. Fewer could be a chance match.
const CONFIRMING_FRAMES: usize = 3;
/// Maximum bytes buffered for detection when the announced type is unknown but the stream starts like a known format.
/// This is half a second at 128 kbit/s.
const PROBE_BYTES_MAX: usize = 8 * 1024;
/// A stream is rejected after this many bytes without a frame of any codec.
const UNRECOGNIZED_BYTES_MAX: u64 = 64 * 1024;

/// Why a source's stream cannot be played.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum UnplayableError {
    /// A format that can only be played from its beginning.
    #[error("the source sends {0}, which listeners cannot join mid-stream; send MP3, AAC (ADTS), Ogg, WebM or FLAC")]
    FileFormat(String),
    /// No frames of any supported codec were found.
    #[error(
        "no audio found in the stream; send MP3 or AAC (ADTS), or Ogg, WebM or FLAC with their headers, and do not mix formats; video needs MPEG-TS, Matroska or WebM with regular key frames"
    )]
    NoFrames,
    /// The stream must be converted to the mount's format, and the conversion failed.
    #[error("cannot convert {format} to the mount's format: {why}")]
    NotConverted {
        /// The name of the source's format.
        format: String,
        /// The cause.
        why: String,
    },
}

/// Whether the MIME type names a specific format that this crate cannot parse. Such streams are passed through
/// unchanged, because players support more formats than this crate does.
fn is_passthrough(content_type: &str) -> bool {
    const GENERIC_TYPES: [&str; 4] =
        ["text/", "image/", "application/octet-stream", "application/x-www-form-urlencoded"];
    Container::of_mime(content_type) == Container::Bytes
        && !content_type.is_empty()
        && !GENERIC_TYPES.iter().any(|generic| content_type.starts_with(generic))
}

/// The MIME type to use for each container when the source announced a wrong one.
const TYPES: [(Container, &str); 6] = [
    (Container::Mp3, "audio/mpeg"),
    (Container::Adts, "audio/aac"),
    (Container::Ogg, "application/ogg"),
    (Container::WebM, "video/webm"),
    (Container::Flac, "audio/flac"),
    (Container::Ts, "video/mp2t"),
];

/// The result of format detection.
#[derive(Debug)]
pub struct Detection {
    /// The stream's MIME type. The announced type is kept if it was correct.
    pub content_type: String,
    /// The parser to use for the rest of the stream.
    pub parser: Parser,
    /// The frames parsed during detection.
    pub cuts: Vec<Cut>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Candidate {
    content_type: String,
    parser: Parser,
    cuts: Vec<Cut>,
    /// Total size of `cuts`.
    bytes: usize,
}

impl Candidate {
    fn new(content_type: &str) -> Self {
        Self { content_type: content_type.into(), parser: Parser::new(content_type), cuts: Vec::new(), bytes: 0 }
    }

    fn take(&mut self, cuts: Vec<Cut>) {
        self.bytes += cuts.iter().map(|cut| cut.data.len()).sum::<usize>();
        self.cuts.extend(cuts);
    }

    /// Whether this candidate parser has recognized enough data to override the content type that the source announced.
    fn is_confirmed(&self) -> bool {
        self.cuts.len() >= CONFIRMING_FRAMES || self.cuts.first().is_some_and(|cut| cut.kind == FrameKind::Header)
    }
}

/// Detects a stream's format by running all parsers on its first bytes.
#[derive(Debug, Serialize, Deserialize)]
pub struct Detector {
    announced: Candidate,
    others: Vec<Candidate>,
    /// The first bytes after any ID3 tags, buffered until their signature is known.
    start: Option<BytesMut>,
    /// Remaining bytes of an ID3 tag. Tags are skipped because cover art could match any format.
    tag_left: usize,
    /// Bytes of parsed frames needed to confirm the announced type.
    enough_bytes: usize,
    refused: Option<UnplayableError>,
}

impl Detector {
    /// Creates a detector for a source that announced `content_type`.
    #[must_use]
    pub fn new(content_type: &str) -> Self {
        let container = Container::of_mime(content_type);
        let is_generic = container == Container::Bytes && !is_passthrough(content_type);
        let (container, content_type) = if is_generic { TYPES[0] } else { (container, content_type) };
        let others = TYPES.iter().filter(|(other, _)| *other != container);
        Self {
            announced: Candidate::new(content_type),
            others: others.map(|(_, content_type)| Candidate::new(content_type)).collect(),
            start: Some(BytesMut::new()),
            tag_left: 0,
            enough_bytes: 1,
            refused: None,
        }
    }

    /// Processes the next bytes, and returns the result once the format is known. Do not call it again after that.
    pub fn push(&mut self, bytes: &Bytes) -> Option<Detection> {
        let bytes = self.check_start(bytes).filter(|_| self.refused.is_none())?;
        self.run_parsers(|parser| parser.push(&bytes));
        self.decide()
    }

    /// Returns the best guess after the source has ended.
    pub fn finish(&mut self) -> Detection {
        let held = self.start.take().unwrap_or_default().freeze();
        self.run_parsers(|parser| [parser.push(&held), parser.finish()].concat());
        self.decide().unwrap_or_else(|| Self::take_result(&mut self.announced))
    }

    /// Returns the reason once the stream is known to be unplayable.
    #[must_use]
    pub fn unplayable(&self) -> Option<UnplayableError> {
        self.refused.clone().or((self.skipped_bytes() > UNRECOGNIZED_BYTES_MAX).then_some(UnplayableError::NoFrames))
    }

    /// The number of bytes that even the best parser skipped, excluding leading tags.
    #[must_use]
    pub fn skipped_bytes(&self) -> u64 {
        self.others
            .iter()
            .map(|other| other.parser.skipped_bytes())
            .fold(self.announced.parser.skipped_bytes(), u64::min)
    }

    fn run_parsers(&mut self, cut: impl Fn(&mut Parser) -> Vec<Cut>) {
        for candidate in self.others.iter_mut().chain([&mut self.announced]) {
            let cuts = cut(&mut candidate.parser);
            candidate.take(cuts);
        }
    }

    /// Skips leading tags and checks the signature. Returns the bytes to pass to the parsers.
    fn check_start(&mut self, bytes: &Bytes) -> Option<Bytes> {
        let Some(start) = &mut self.start else { return Some(bytes.clone()) };
        start.extend_from_slice(bytes);
        loop {
            let skipped = self.tag_left.min(start.len());
            start.advance(skipped);
            self.tag_left -= skipped;
            let Some(tag) = start.first_chunk().and_then(tag_bytes) else { break };
            self.tag_left = tag;
        }
        let is_passthrough = is_passthrough(&self.announced.content_type);
        let is_unrecognized = is_passthrough && !may_be_known(start);
        let found = signature(start).filter(|_| start.len() >= TAG_HEADER_BYTES);
        match found.or(is_unrecognized.then_some(Signature::None))? {
            Signature::Known(container) => {
                let is_other = container != Container::of_mime(&self.announced.content_type);
                let name = TYPES.iter().find(|(known, _)| is_other && *known == container);
                self.narrow_to(name.map(|(_, name)| *name));
            }
            Signature::Passthrough(name) => self.narrow_to((!is_passthrough).then_some(name)),
            Signature::Refused(why) => self.refused = Some(why),
            Signature::None if is_passthrough && !is_unrecognized => self.enough_bytes = PROBE_BYTES_MAX,
            Signature::None => {}
        }
        self.start.take().map(BytesMut::freeze)
    }

    /// Narrows the candidates to this type, or to the announced type if `None`.
    fn narrow_to(&mut self, content_type: Option<&str>) {
        self.others.clear();
        if let Some(content_type) = content_type {
            self.announced = Candidate::new(content_type);
        }
    }

    fn decide(&mut self) -> Option<Detection> {
        // Ignore the byte count of the pass-through parser, because that parser accepts any bytes as frames.
        let is_passthrough = is_passthrough(&self.announced.content_type);
        let bytes_to_beat = if is_passthrough { 0 } else { self.announced.bytes };
        // Do not mistake a video container for audio just because it embeds complete MP3 or AAC frames.
        let announced = self.announced.content_type.trim().to_ascii_lowercase();
        let is_video =
            (is_passthrough && announced.starts_with("video/")) || Container::of_mime(&announced) == Container::Ts;
        let is_embedded = |other: &Candidate| is_video && other.parser.skipped_bytes() > 0;
        let confirmed = self
            .others
            .iter_mut()
            .filter(|other| other.is_confirmed() && other.bytes > bytes_to_beat && !is_embedded(other));
        if let Some(best) = confirmed.max_by_key(|other| other.bytes) {
            return Some(Self::take_result(best));
        }
        (self.announced.bytes >= self.enough_bytes).then(|| Self::take_result(&mut self.announced))
    }

    fn take_result(candidate: &mut Candidate) -> Detection {
        let content_type = std::mem::take(&mut candidate.content_type);
        let parser = std::mem::replace(&mut candidate.parser, Parser::raw());
        Detection { content_type, parser, cuts: std::mem::take(&mut candidate.cuts) }
    }
}
