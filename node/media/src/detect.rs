//! Finds out what a source really sends. What it says of it is often its program's default, or follows from the mount's name:
//! ffmpeg says `audio/mpeg` of everything, and frames of another codec would be none.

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

/// So many frames in a row are no chance, where another codec was announced.
const FRAMES_SURE: usize = 3;
/// Where a codec is announced that is not known here, and what comes begins as a known one, so much is held back until that is
/// sure: half a second of a stream of 128 kbit/s.
const HELD_BYTES_MAX: usize = 8 * 1024;
/// So much without a frame of any codec is no sound.
const STRANGE_BYTES_MAX: u64 = 64 * 1024;

/// Why nobody could play what a source sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Unplayable {
    /// A format that can only be played from its beginning.
    #[error("it sends {0}, which no listener can join in the middle; send MP3, AAC (ADTS), Ogg, WebM or FLAC")]
    FileFormat(String),
    /// Bytes in which no frame is found.
    #[error(
        "no sound is found in what it sends; send MP3 or AAC (ADTS), or Ogg, WebM or FLAC with their headers, in one format"
    )]
    NoFrames,
}

/// Whether a type is one that somebody chose for a codec that is not known here: such a stream passes as it is, since players know more.
fn is_believed(content_type: &str) -> bool {
    const ANYTHING: [&str; 4] = ["text/", "image/", "application/octet-stream", "application/x-www-form-urlencoded"];
    Container::of_mime(content_type) == Container::Bytes
        && !content_type.is_empty()
        && !ANYTHING.iter().any(|generic| content_type.starts_with(generic))
}

/// What each container is called where a source called it something else.
const TYPES: [(Container, &str); 5] = [
    (Container::Mp3, "audio/mpeg"),
    (Container::Adts, "audio/aac"),
    (Container::Ogg, "application/ogg"),
    (Container::WebM, "video/webm"),
    (Container::Flac, "audio/flac"),
];

/// What a source sends.
#[derive(Debug)]
pub struct Detected {
    /// Its MIME type: the announced one where that is right.
    pub content_type: String,
    /// A parser in the middle of it.
    pub parser: Parser,
    /// The frames so far.
    pub cuts: Vec<Cut>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Candidate {
    content_type: String,
    parser: Parser,
    cuts: Vec<Cut>,
    /// Bytes of these.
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

    /// Whether it is this, though something else was announced.
    fn is_sure(&self) -> bool {
        self.cuts.len() >= FRAMES_SURE || self.cuts.first().is_some_and(|cut| cut.kind == FrameKind::Header)
    }
}

/// Looks at the beginning of a stream.
#[derive(Debug, Serialize, Deserialize)]
pub struct Detector {
    announced: Candidate,
    others: Vec<Candidate>,
    /// The first bytes after the tags, until their signature is known.
    start: Option<BytesMut>,
    /// Bytes of a tag that are still to come: a cover may look like anything.
    tag_left: usize,
    /// So many bytes of frames show that it is what was announced.
    enough_bytes: usize,
    refused: Option<Unplayable>,
}

impl Detector {
    /// For a source that says it sends this.
    #[must_use]
    pub fn new(content_type: &str) -> Self {
        let container = Container::of_mime(content_type);
        let says_nothing = container == Container::Bytes && !is_believed(content_type);
        let (container, content_type) = if says_nothing { TYPES[0] } else { (container, content_type) };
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

    /// Takes the next bytes; what they are, once that is known. Nothing must follow then.
    pub fn push(&mut self, bytes: &Bytes) -> Option<Detected> {
        let bytes = self.after_start(bytes).filter(|_| self.refused.is_none())?;
        self.each(|parser| parser.push(&bytes));
        self.decide()
    }

    /// The source has ended: what it was, as far as that is to be known.
    pub fn finish(&mut self) -> Detected {
        let held = self.start.take().unwrap_or_default().freeze();
        self.each(|parser| [parser.push(&held), parser.finish()].concat());
        self.decide().unwrap_or_else(|| Self::give(&mut self.announced))
    }

    /// Why nothing will come of it, once that is sure.
    #[must_use]
    pub fn unplayable(&self) -> Option<Unplayable> {
        self.refused.clone().or((self.skipped_bytes() > STRANGE_BYTES_MAX).then_some(Unplayable::NoFrames))
    }

    /// Bytes that no codec has a use for; tags in front do not count.
    #[must_use]
    pub fn skipped_bytes(&self) -> u64 {
        self.others
            .iter()
            .map(|other| other.parser.skipped_bytes())
            .fold(self.announced.parser.skipped_bytes(), u64::min)
    }

    fn each(&mut self, cut: impl Fn(&mut Parser) -> Vec<Cut>) {
        for candidate in self.others.iter_mut().chain([&mut self.announced]) {
            let cuts = cut(&mut candidate.parser);
            candidate.take(cuts);
        }
    }

    /// Passes over tags and looks at the signature; gives what is for the parsers.
    fn after_start(&mut self, bytes: &Bytes) -> Option<Bytes> {
        let Some(start) = &mut self.start else { return Some(bytes.clone()) };
        start.extend_from_slice(bytes);
        loop {
            let passed = self.tag_left.min(start.len());
            start.advance(passed);
            self.tag_left -= passed;
            let Some(tag) = start.first_chunk().and_then(tag_bytes) else { break };
            self.tag_left = tag;
        }
        let is_believed = is_believed(&self.announced.content_type);
        let is_own = is_believed && !may_be_known(start);
        let found = signature(start).filter(|_| start.len() >= TAG_HEADER_BYTES);
        match found.or(is_own.then_some(Signature::None))? {
            Signature::Known(container) => {
                let is_other = container != Container::of_mime(&self.announced.content_type);
                let name = TYPES.iter().find(|(known, _)| is_other && *known == container);
                self.only(name.map(|(_, name)| *name));
            }
            Signature::Passes(name) => self.only((!is_believed).then_some(name)),
            Signature::Refused(why) => self.refused = Some(why),
            Signature::None if is_believed && !is_own => self.enough_bytes = HELD_BYTES_MAX,
            Signature::None => {}
        }
        self.start.take().map(BytesMut::freeze)
    }

    /// It is of this type, or else of the announced one, and of no other.
    fn only(&mut self, content_type: Option<&str>) {
        self.others.clear();
        if let Some(content_type) = content_type {
            self.announced = Candidate::new(content_type);
        }
    }

    fn decide(&mut self) -> Option<Detected> {
        // Bytes of no known codec are all taken for frames.
        let is_believed = is_believed(&self.announced.content_type);
        let least = if is_believed { 0 } else { self.announced.bytes };
        // Containers of video that are not known here may have MP3 or AAC within them, whole.
        let is_video = is_believed && self.announced.content_type.trim().to_ascii_lowercase().starts_with("video/");
        let is_within = |other: &Candidate| is_video && other.parser.skipped_bytes() > 0;
        let sure = self.others.iter_mut().filter(|other| other.is_sure() && other.bytes > least && !is_within(other));
        if let Some(best) = sure.max_by_key(|other| other.bytes) {
            return Some(Self::give(best));
        }
        (self.announced.bytes >= self.enough_bytes).then(|| Self::give(&mut self.announced))
    }

    fn give(candidate: &mut Candidate) -> Detected {
        let content_type = std::mem::take(&mut candidate.content_type);
        let parser = std::mem::replace(&mut candidate.parser, Parser::raw());
        Detected { content_type, parser, cuts: std::mem::take(&mut candidate.cuts) }
    }
}
