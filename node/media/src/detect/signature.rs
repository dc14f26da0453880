//! What the first bytes of a stream say of it.

use super::Unplayable;
use crate::{Container, flac, ts};

/// The longest mark ends there.
const MARK_BYTES: usize = 8;

/// What a stream is by its beginning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Signature {
    /// A container that is cut here.
    Known(Container),
    /// One that is not, and in which players find their way from any byte on; with its MIME type.
    Passes(&'static str),
    Refused(Unplayable),
    /// Only frames can tell.
    None,
}

/// The signature; `None` while more has to come.
pub(super) fn signature(start: &[u8]) -> Option<Signature> {
    let file = |name: &str| Signature::Refused(Unplayable::FileFormat(name.into()));
    Some(match start.get(..MARK_BYTES)? {
        [b'O', b'g', b'g', b'S', ..] => Signature::Known(Container::Ogg),
        [0x1a, 0x45, 0xdf, 0xa3, ..] => Signature::Known(Container::WebM),
        mark if mark.starts_with(flac::MAGIC) => Signature::Known(Container::Flac),
        [b'R', b'I', b'F', b'F', ..] | [b'R', b'F', b'6', b'4', ..] => file("WAV"),
        [b'F', b'O', b'R', b'M', ..] => file("AIFF"),
        [b'F', b'L', b'V', 1, ..] => file("FLV"),
        [0x30, 0x26, 0xb2, 0x75, ..] => file("Windows Media"),
        [.., b'f', b't', b'y', b'p'] => file("MP4"),
        [b'N', b'S', b'V', ..] => Signature::Passes("video/nsv"),
        // Its sync word, and a version that there is.
        [0x0b, 0x77, _, _, _, version, ..] if matches!(version >> 3, 6 | 8 | 16) => Signature::Passes("audio/ac3"),
        [ts::SYNC, ..] if [*start.get(ts::PACKET_BYTES)?, *start.get(2 * ts::PACKET_BYTES)?] == [ts::SYNC; 2] => {
            Signature::Passes("video/mp2t")
        }
        _ => Signature::None,
    })
}

/// Whether a stream that begins so, as far as it has come, may be one that is cut or refused here.
pub(super) fn may_be_known(start: &[u8]) -> bool {
    const MARKS: [&[u8]; 6] = [b"OggS", b"\x1a\x45\xdf\xa3", flac::MAGIC, b"ID3", b"RIFF", b"\0\0\0"];
    let begins = |with: &&[u8]| start.iter().zip(with.iter()).all(|(one, other)| one == other);
    matches!(start, [0xff] | [0xff, 0xe0..=0xff, ..]) || MARKS.iter().any(begins)
}
