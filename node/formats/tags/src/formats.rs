//! Detects a file's container, and finds its tags.
//!
//! lofty reads MP4. The other tags are lists of named values, and are read here. lofty would reject a whole file for
//! one bad ID3 frame, APE item or FLAC block, drop text that is not UTF-8, and miss the cart chunk.

mod ape;
mod chunks;
mod id3v1;
pub(crate) mod id3v2;
mod mp4;
mod ogg;
mod vorbis;

use crate::{TagError, fields::RawTag, source::Source};

/// The most ID3v2 tags at the start of a file. Some taggers add a tag instead of replacing it.
const LEADING_TAGS_MAX: usize = 8;
/// How far the audio or the next tag is searched behind padding or junk.
const GAP_BYTES_MAX: u64 = 16 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Container {
    /// MP3 or AAC frames.
    Frames,
    /// WavPack, Monkey's Audio, Musepack and others whose own tag is APE.
    ApeTagged,
    Chunks,
    Flac,
    Ogg,
    Mp4,
}

impl Container {
    fn detect(head: &[u8]) -> Option<Self> {
        let starts = |magics: &[&[u8]]| magics.iter().any(|magic| head.starts_with(magic));
        if head.starts_with(b"fLaC") {
            Some(Self::Flac)
        } else if head.starts_with(b"OggS") {
            Some(Self::Ogg)
        } else if head.get(4..8) == Some(b"ftyp") {
            Some(Self::Mp4)
        } else if starts(&[b"RIFF", b"RF64", b"BW64", b"FORM"]) {
            matches!(head.get(8..12)?, b"WAVE" | b"AIFF" | b"AIFC").then_some(Self::Chunks)
        } else if starts(&[b"wvpk", b"MAC ", b"MPCK", b"MP+", b"tBaK", b"OFR "]) {
            Some(Self::ApeTagged)
        } else {
            let frame = head.iter().position(|byte| *byte != 0)?;
            (matches!(head[frame..], [0xff, 0xe0..=0xff, ..]) || starts(&[b"ADIF"])).then_some(Self::Frames)
        }
    }
}

/// Returns the file's tags. The most reliable one comes first.
pub(crate) fn read_all(source: &mut Source<'_>) -> Result<Vec<RawTag>, TagError> {
    let (leading, start) = leading_tags(source);
    let container = Container::detect(&source.bytes(start, GAP_BYTES_MAX));
    let (id3v1, end) = id3v1::read(source);
    let (appended, end) = id3v2::read_appended(source, end);
    let ape = ape::read(source, end);
    let mut tags = leading;
    tags.extend(appended);
    let own = match container {
        Some(Container::Flac) => Ok(vorbis::read_flac(source, start)),
        Some(Container::Ogg) => ogg::read(source, start),
        Some(Container::Mp4) => mp4::read(source).map(|tag| vec![tag]),
        Some(Container::Chunks) => Ok(chunks::read(source, start)),
        Some(Container::Frames | Container::ApeTagged) => Ok(Vec::new()),
        None => Err(TagError::Unsupported),
    };
    if container == Some(Container::ApeTagged) {
        tags.splice(..0, ape);
    } else {
        tags.extend(ape);
    }
    tags.extend(id3v1);
    match own {
        Ok(own) => Ok(own.into_iter().chain(tags).collect()),
        Err(error) if tags.iter().all(RawTag::is_empty) => Err(error),
        Err(_) => Ok(tags),
    }
}

/// Returns the ID3v2 tags at the start of the file, and the offset after them.
fn leading_tags(source: &mut Source<'_>) -> (Vec<RawTag>, u64) {
    let (mut tags, mut offset) = (Vec::new(), 0);
    while tags.len() < LEADING_TAGS_MAX {
        let head = source.bytes(offset, GAP_BYTES_MAX);
        let gap = match Container::detect(&head) {
            Some(_) => None,
            // The ID3 tags inside Matroska, ASF and MPEG-TS belong to an attachment or to a stream.
            None if matches!(head[..], [0x1a, 0x45, 0xdf, 0xa3, ..] | [0x30, 0x26, 0xb2, 0x75, ..] | [0x47, ..]) => {
                None
            }
            None => head.windows(5).position(|bytes| matches!(bytes, [b'I', b'D', b'3', 2..=4, 0])),
        };
        let Some((tag, end)) = gap.and_then(|gap| id3v2::read(source, offset + gap as u64)) else { break };
        tags.push(tag);
        offset = end;
    }
    (tags, offset)
}
