//! Finds out what a source really sends. What it says of it is often its program's default, or follows from the mount's name:
//! ffmpeg says `audio/mpeg` of everything, and frames of another codec would be none.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Container, Cut, FrameKind, Parser};

#[cfg(test)]
mod tests;

/// So many frames in a row are no chance, where another codec was announced.
const FRAMES_SURE: usize = 3;
/// Where a codec is announced that is not known here, and what comes begins as a known one, so much is held back until that is
/// sure: half a second of a stream of 128 kbit/s.
const HELD_BYTES_MAX: usize = 8 * 1024;
/// After so much without a frame of any codec the bytes pass as they are: players know more codecs.
const STRANGE_BYTES_MAX: u64 = 64 * 1024;
/// A tag at the start, which may have a cover picture, is no frame either.
const TAG_BYTES_MAX: u64 = 1024 * 1024;

/// What streams begin with: Ogg, WebM, a tag before MP3 or AAC.
const BEGINNINGS: [&[u8]; 3] = [b"OggS", b"\x1a\x45\xdf\xa3", TAG];
const TAG: &[u8] = b"ID3";
const BEGINNING_BYTES: usize = 4;

/// Whether a stream that begins so, as far as it has come, may be of a known codec.
fn may_be_known(start: &[u8]) -> bool {
    let begins = |with: &&[u8]| start.iter().zip(with.iter()).all(|(one, other)| one == other);
    let has_sync =
        start.first().is_none_or(|first| *first == 0xff) && start.get(1).is_none_or(|byte| byte & 0xe0 == 0xe0);
    has_sync || BEGINNINGS.iter().any(begins)
}

/// What each container is called where a source called it something else.
const TYPES: [(Container, &str); 4] = [
    (Container::Mp3, "audio/mpeg"),
    (Container::Adts, "audio/aac"),
    (Container::Ogg, "application/ogg"),
    (Container::WebM, "video/webm"),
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
    /// The first bytes.
    start: Vec<u8>,
}

impl Detector {
    /// For a source that says it sends this.
    #[must_use]
    pub fn new(content_type: &str) -> Self {
        let announced = Container::of_mime(content_type);
        // Containers of video that are not known here may have MP3 or AAC within them, whole.
        let is_video = announced == Container::Bytes && content_type.trim().to_ascii_lowercase().starts_with("video/");
        let others = TYPES.iter().filter(|(container, _)| *container != announced && !is_video);
        Self {
            announced: Candidate::new(content_type),
            others: others.map(|(_, content_type)| Candidate::new(content_type)).collect(),
            start: Vec::new(),
        }
    }

    /// Takes the next bytes; what they are, once that is known. Nothing must follow then.
    pub fn push(&mut self, bytes: &Bytes) -> Option<Detected> {
        self.start.extend(bytes.iter().take(BEGINNING_BYTES - self.start.len()));
        for candidate in self.others.iter_mut().chain([&mut self.announced]) {
            let cuts = candidate.parser.push(bytes);
            candidate.take(cuts);
        }
        self.decide()
    }

    /// The source has ended: what it was, as far as that is to be known.
    pub fn finish(&mut self) -> Detected {
        for candidate in self.others.iter_mut().chain([&mut self.announced]) {
            let cuts = candidate.parser.finish();
            candidate.take(cuts);
        }
        self.decide().unwrap_or_else(|| Self::give(&mut self.announced))
    }

    fn decide(&mut self) -> Option<Detected> {
        let is_known = Container::of_mime(&self.announced.content_type) != Container::Bytes;
        // Bytes of no known codec are all taken for frames.
        let (least, enough) = match is_known {
            true => (self.announced.bytes, 1),
            false if may_be_known(&self.start) => (0, HELD_BYTES_MAX),
            false => (0, 1),
        };
        let sure = self.others.iter_mut().filter(|other| other.is_sure() && other.bytes > least);
        if let Some(best) = sure.max_by_key(|other| other.bytes) {
            return Some(Self::give(best));
        }
        if self.announced.bytes >= enough {
            return Some(Self::give(&mut self.announced));
        }
        let strange = if self.start.starts_with(TAG) { STRANGE_BYTES_MAX + TAG_BYTES_MAX } else { STRANGE_BYTES_MAX };
        (self.announced.parser.skipped_bytes() > strange).then(|| {
            let parser = Parser::raw();
            Detected { content_type: self.announced.content_type.clone(), parser, cuts: Vec::new() }
        })
    }

    fn give(candidate: &mut Candidate) -> Detected {
        let content_type = std::mem::take(&mut candidate.content_type);
        let parser = std::mem::replace(&mut candidate.parser, Parser::raw());
        Detected { content_type, parser, cuts: std::mem::take(&mut candidate.cuts) }
    }
}
