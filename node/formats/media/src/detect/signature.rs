//! Decides from a stream's magic number whether it is parsed, passed through or refused.

use super::UnplayableError;
use crate::{
    Container, flac,
    sniff::{Magic, magic, ts_packets},
    ts,
};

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
    Some(match magic(start.get(..MAGIC_BYTES)?) {
        Some(Magic::Ogg) => Signature::Known(Container::Ogg),
        Some(Magic::Matroska) => Signature::Known(Container::WebM),
        Some(Magic::Flac) => Signature::Known(Container::Flac),
        Some(Magic::Wav) => file("WAV"),
        Some(Magic::Aiff) => file("AIFF"),
        Some(Magic::Flv) => file("FLV"),
        Some(Magic::WindowsMedia) => file("Windows Media"),
        Some(Magic::Mp4) => file("MP4"),
        Some(Magic::Nsv) => Signature::Passthrough("video/nsv"),
        Some(Magic::Ac3) => Signature::Passthrough("audio/ac3"),
        _ if start.starts_with(&[ts::SYNC]) && ts_packets(start.get(..=2 * ts::PACKET_BYTES)?, 3) > 0 => {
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
