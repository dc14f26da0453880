//! Recognizes a stream's format from its magic bytes.

use super::UnplayableError;
use crate::{Container, flac, ts};

/// Bytes needed to match the longest magic number.
const MAGIC_BYTES: usize = 8;

/// The format that a stream's first bytes indicate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Signature {
    /// A container that has a parser.
    Known(Container),
    /// The MIME type of a container that has no parser, but that players can join at any byte.
    Passthrough(&'static str),
    Refused(UnplayableError),
    /// No magic number matched, so the parsers must decide.
    None,
}

/// Returns the stream's signature, or `None` if more bytes are needed.
pub(super) fn signature(start: &[u8]) -> Option<Signature> {
    let file = |name: &str| Signature::Refused(UnplayableError::FileFormat(name.into()));
    Some(match start.get(..MAGIC_BYTES)? {
        [b'O', b'g', b'g', b'S', ..] => Signature::Known(Container::Ogg),
        [0x1a, 0x45, 0xdf, 0xa3, ..] => Signature::Known(Container::WebM),
        mark if mark.starts_with(flac::MAGIC) => Signature::Known(Container::Flac),
        [b'R', b'I', b'F', b'F', ..] | [b'R', b'F', b'6', b'4', ..] => file("WAV"),
        [b'F', b'O', b'R', b'M', ..] => file("AIFF"),
        [b'F', b'L', b'V', 1, ..] => file("FLV"),
        [0x30, 0x26, 0xb2, 0x75, ..] => file("Windows Media"),
        [.., b'f', b't', b'y', b'p'] => file("MP4"),
        [b'N', b'S', b'V', ..] => Signature::Passthrough("video/nsv"),
        // The AC-3 sync word, followed by a valid bitstream version.
        [0x0b, 0x77, _, _, _, version, ..] if matches!(version >> 3, 6 | 8 | 16) => Signature::Passthrough("audio/ac3"),
        [ts::SYNC, ..] if [*start.get(ts::PACKET_BYTES)?, *start.get(2 * ts::PACKET_BYTES)?] == [ts::SYNC; 2] => {
            Signature::Known(Container::Ts)
        }
        _ => Signature::None,
    })
}

/// Whether the bytes received so far could be the start of a known format, whether supported or rejected.
pub(super) fn may_be_known(start: &[u8]) -> bool {
    const MAGIC_NUMBERS: [&[u8]; 6] = [b"OggS", b"\x1a\x45\xdf\xa3", flac::MAGIC, b"ID3", b"RIFF", b"\0\0\0"];
    let begins = |with: &&[u8]| start.iter().zip(with.iter()).all(|(one, other)| one == other);
    matches!(start, [0xff] | [0xff, 0xe0..=0xff, ..]) || MAGIC_NUMBERS.iter().any(begins)
}
