//! A chain's logical streams and their header packets (RFC 3533 §4: all BOS pages first, then the other headers).

use autoradio_text::Title;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    codec::Codec,
    comments,
    page::{Page, PageFields, pages},
};

/// Maximum number of logical streams per chain. It is enough for audio, video, an index and several languages. Streams
/// sent to Icecast usually have one or two.
pub(crate) const STREAMS_MAX: usize = 8;
/// Limit on header packets per stream. FLAC allows any number of metadata blocks.
const PACKETS_MAX: usize = 64;
/// Index of the setup packet in Vorbis and Theora.
const SETUP_INDEX: usize = 2;
/// The FLAC flag that marks the last metadata block. It is in the block's first byte.
const FLAC_LAST: u8 = 0x80;
/// The block type of FLAC's comment block. The next constant is the offset of the header count in the first packet.
const FLAC_COMMENTS: u8 = 4;
const FLAC_HEADER_COUNT: std::ops::Range<usize> = 7..9;
/// Offset of the pre-skip field: the samples that an Opus decoder discards at the start (RFC 7845 §5.1).
const OPUS_PRE_SKIP: std::ops::Range<usize> = 10..12;
/// The maximum size of an Ogg page body. Header packets are truncated to this size, because only packets with pictures
/// or padding exceed it.
const PAGE_BODY_BYTES_MAX: usize = 255 * 255;

/// Error for a packet that should be a header packet but is not.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InvalidHeader;

/// A logical stream and its header packets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stream {
    pub(crate) serial: u32,
    pub(crate) codec: Codec,
    /// The sequence number of the stream's last header page.
    pub(crate) sequence: u32,
    headers: Vec<Vec<u8>>,
    partial: Vec<u8>,
    complete: bool,
}

impl Stream {
    /// Creates a stream from its BOS page.
    pub(crate) fn new(page: &Page) -> Self {
        let first = page.packet_parts().first().map_or(&[][..], |part| part.data).to_vec();
        let codec = Codec::of(&first);
        let complete = codec.more_headers() == Some(0);
        let (serial, sequence) = (page.marks.serial, page.marks.sequence);
        Self { serial, codec, sequence, headers: vec![first], partial: Vec::new(), complete }
    }

    /// Adds a header page that follows the BOS page. Data after the last header packet is ignored.
    pub(crate) fn push_page(&mut self, page: &Page) -> Result<(), InvalidHeader> {
        self.sequence = page.marks.sequence;
        for part in page.packet_parts() {
            if self.complete {
                break;
            }
            if part.starts {
                self.partial.clear();
            }
            self.partial.extend_from_slice(part.data);
            // Keep more of the comment packet, because the title may follow cover art.
            self.partial.truncate(if self.headers.len() == 1 { super::HEADER_BYTES_MAX } else { PAGE_BODY_BYTES_MAX });
            if part.ends {
                self.finish_packet()?;
            }
        }
        if self.codec == Codec::Skeleton && page.marks.eos {
            self.complete = true;
        }
        Ok(())
    }

    fn finish_packet(&mut self) -> Result<(), InvalidHeader> {
        let packet = std::mem::take(&mut self.partial);
        let index = self.headers.len();
        let is_header = self.codec.is_header(index, &packet);
        if !is_header && matches!(self.codec, Codec::Flac { .. }) {
            // Treat the headers as complete, because GStreamer writes fewer metadata blocks than the first packet
            // announces.
            self.complete = true;
            return Ok(());
        }
        if !is_header || index >= PACKETS_MAX {
            return Err(InvalidHeader);
        }
        let last_block = packet.first().is_some_and(|first| first & FLAC_LAST != 0);
        if let Codec::Vorbis { modes, .. } = &mut self.codec
            && index == SETUP_INDEX
        {
            modes.read_setup(&packet);
        }
        self.headers.push(packet);
        self.complete = match (&self.codec, self.codec.more_headers()) {
            (_, Some(more)) => index >= more as usize,
            (Codec::Flac { .. }, None) => last_block,
            (_, None) => false,
        };
        Ok(())
    }

    /// The header packets read so far.
    pub(crate) fn headers(&self) -> &[Vec<u8>] {
        &self.headers
    }

    /// Whether all header packets have been read.
    pub(crate) fn complete(&self) -> bool {
        self.complete
    }

    /// Whether the stream's last header packet can be identified only by looking at the packets after it.
    pub(crate) fn open_ended(&self) -> bool {
        matches!(self.codec, Codec::Flac { .. }) || self.codec.more_headers().is_none()
    }

    /// Returns the decoder setup, or `None` if compatibility with other streams cannot be determined.
    pub(crate) fn setup(&self) -> Option<Vec<u8>> {
        self.codec.setup(&self.headers)
    }

    /// The comment header's bytes.
    pub(crate) fn comments(&self) -> Option<&[u8]> {
        let packet = self.headers.get(1)?;
        let skip = match self.codec {
            Codec::Vorbis { .. } | Codec::Theora { .. } => 7,
            Codec::Opus { .. } => 8,
            Codec::Flac { .. } => 4,
            Codec::Speex { .. } => 0,
            Codec::Skeleton | Codec::Unknown => return None,
        };
        packet.get(skip..)
    }

    /// Returns `ARTIST - TITLE` from the comment header, or whichever of the two is set (Vorbis I §5.2.1).
    pub(crate) fn title(&self) -> Option<Title> {
        comments::title_of(self.comments()?)
    }

    /// Whether the stream's comment header has an unsafe title, which must be replaced before players receive the
    /// header.
    pub(crate) fn has_unsafe_title(&self) -> bool {
        self.comments().is_some_and(comments::has_unsafe_title)
    }

    /// Rebuilds the header pages for use in mid-stream, with `title` as the only comment and no pictures. Returns
    /// `None` for a stream that is not audio.
    pub(crate) fn retitled(&self, title: &Title, serial: u32) -> Option<Vec<Bytes>> {
        let (mut first, mut rest) = (self.headers.first()?.clone(), self.headers.get(SETUP_INDEX..)?);
        let comments = comments::with_title(title);
        let second = match self.codec {
            // The final byte is the framing bit.
            Codec::Vorbis { .. } => [b"\x03vorbis", &comments[..], &[1]].concat(),
            Codec::Opus { .. } => {
                first.get_mut(OPUS_PRE_SKIP)?.fill(0);
                [b"OpusTags", &comments[..]].concat()
            }
            Codec::Flac { .. } => {
                first.get_mut(FLAC_HEADER_COUNT)?.copy_from_slice(&1u16.to_be_bytes());
                rest = &[];
                let [_, len @ ..] = (comments.len() as u32).to_be_bytes();
                [&[FLAC_LAST | FLAC_COMMENTS][..], &len, &comments].concat()
            }
            Codec::Speex { .. } => comments,
            Codec::Theora { .. } | Codec::Skeleton | Codec::Unknown => return None,
        };
        let page = |(sequence, packet): (u32, &Vec<u8>)| {
            let page = (packet.len() < PAGE_BODY_BYTES_MAX).then(|| Page::of(0, serial, sequence, &[packet]))?;
            Some(page.with(PageFields { bos: sequence == 0, ..page.marks }))
        };
        (0..).zip([&first, &second].into_iter().chain(rest)).map(page).collect()
    }
}

/// Parses the logical streams of a header frame.
pub(crate) fn streams(header: &Bytes) -> Vec<Stream> {
    let mut streams: Vec<Stream> = Vec::new();
    for page in pages(header) {
        let has_room = streams.len() < STREAMS_MAX;
        match streams.iter_mut().find(|stream| stream.serial == page.marks.serial) {
            // Ignore invalid header pages. This version's parser emits none, but another version's parser might.
            Some(stream) => drop(stream.push_page(&page)),
            None if page.marks.bos && has_room => streams.push(Stream::new(&page)),
            None => {}
        }
    }
    streams
}

/// The chain's only logical stream, not counting a Skeleton index. `None` if the chain has several streams.
pub(crate) fn only_stream(header: &Bytes) -> Option<Stream> {
    let mut streams = streams(header).into_iter().filter(|stream| stream.codec != Codec::Skeleton);
    streams.next().filter(|_| streams.next().is_none())
}
