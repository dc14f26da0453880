//! Finds the comments of the first audio stream in an Ogg file.

use std::io::{self, Read, Seek, SeekFrom};

use super::vorbis;
use crate::{TagError, fields::RawTag, source::Source};

const HEADER_BYTES: usize = 27;
const SEGMENTS_MAX: usize = 255;
const PAGES_MAX: usize = 8_192;
const FIRST_PAGE: u8 = 0x02;

#[derive(Clone, Copy)]
enum Codec {
    Flac,
    /// The second packet has the comments, after a signature of this length.
    WithComments(u64),
}

impl Codec {
    fn detect(first_packet: &[u8]) -> Option<Self> {
        match first_packet {
            b"\x7fFLAC" => Some(Self::Flac),
            b"\x01vorb" => Some(Self::WithComments(7)),
            b"OpusH" => Some(Self::WithComments(8)),
            b"Speex" => Some(Self::WithComments(0)),
            _ => None,
        }
    }
}

struct Page {
    serial: [u8; 4],
    is_first: bool,
    has_audio: bool,
    body_offset: u64,
    body_bytes: u64,
}

impl Page {
    fn read(source: &mut Source<'_>, offset: u64) -> Option<Self> {
        let bytes = source.bytes(offset, (HEADER_BYTES + SEGMENTS_MAX) as u64);
        let (header, rest) = bytes.strip_prefix(b"OggS").and(bytes.split_at_checked(HEADER_BYTES))?;
        let segments = rest.get(..usize::from(header[26]))?;
        Some(Self {
            serial: *header[14..].first_chunk()?,
            is_first: header[5] & FIRST_PAGE != 0,
            // The position of a header page is 0, or -1 if no packet ends on it.
            has_audio: header[6..14] != [0; 8] && header[6..14] != [0xff; 8],
            body_offset: offset + (HEADER_BYTES + segments.len()) as u64,
            body_bytes: segments.iter().copied().map(u64::from).sum(),
        })
    }

    fn end(&self) -> u64 {
        self.body_offset + self.body_bytes
    }
}

pub(super) fn read(source: &mut Source<'_>, start: u64) -> Result<Vec<RawTag>, TagError> {
    let (codec, first) = find_audio_stream(source, start).ok_or(TagError::Unsupported)?;
    let (serial, second_packet, mut offset) = (first.serial, first.body_bytes, first.end());
    let mut headers = JoinedPages { source, pages: vec![(0, first)], len: second_packet, position: 0 };
    for _ in 0..PAGES_MAX {
        let Some(page) = Page::read(headers.source, offset) else { break };
        offset = page.end();
        if page.serial == serial {
            let (position, has_audio) = (headers.len, page.has_audio);
            headers.len += page.body_bytes;
            headers.pages.push((position, page));
            if has_audio {
                break;
            }
        }
    }
    let mut headers = Source::new(&mut headers)?;
    Ok(match codec {
        // Ogg's mapping puts 9 bytes before the native header.
        Codec::Flac => vorbis::read_flac(&mut headers, 9),
        Codec::WithComments(signature) => vec![vorbis::read_comments(&mut headers, second_packet + signature).0],
    })
}

/// The first pages of all streams precede any other page.
fn find_audio_stream(source: &mut Source<'_>, mut offset: u64) -> Option<(Codec, Page)> {
    loop {
        let page = Page::read(source, offset)?;
        match Codec::detect(&source.bytes(page.body_offset, 5)) {
            Some(codec) => return Some((codec, page)),
            None if page.is_first => offset = page.end(),
            None => return None,
        }
    }
}

/// The bodies of a stream's pages as one file, so that a large picture can be skipped.
struct JoinedPages<'a, 'file> {
    source: &'a mut Source<'file>,
    /// Each page with the position of its body. The first position is 0.
    pages: Vec<(u64, Page)>,
    len: u64,
    position: u64,
}

impl Read for JoinedPages<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (start, page) = &self.pages[self.pages.partition_point(|(start, _)| *start <= self.position) - 1];
        let skipped = (self.position - start).min(page.body_bytes);
        self.source.seek(SeekFrom::Start(page.body_offset + skipped))?;
        let count = self.source.take(page.body_bytes - skipped).read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for JoinedPages<'_, '_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = match to {
            SeekFrom::Start(position) => position,
            SeekFrom::End(distance) => self.len.saturating_add_signed(distance),
            SeekFrom::Current(distance) => self.position.saturating_add_signed(distance),
        };
        Ok(self.position)
    }
}
