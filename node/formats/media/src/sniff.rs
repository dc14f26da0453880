//! Recognizes the format of a stream, a segment or a file by its first bytes.

use crate::{
    flac,
    ts::{PACKET_BYTES, SYNC},
};

/// The number of packets that identify MPEG-TS whose first packet may start anywhere.
pub const TS_CONFIRMING_PACKETS: usize = 5;
/// How far into a file the first MP3 or AAC frame may start.
const FRAME_SEARCH_BYTES: usize = 8_192;

/// A format that starts with a magic number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Magic {
    /// An ID3v2 tag, which usually precedes MP3 or AAC.
    Id3,
    /// Ogg.
    Ogg,
    /// Matroska or WebM.
    Matroska,
    /// Native FLAC.
    Flac,
    /// WAV, or another RIFF file.
    Wav,
    /// AIFF.
    Aiff,
    /// Flash Video.
    Flv,
    /// Windows Media (ASF).
    WindowsMedia,
    /// An MP4 file or initialization section.
    Mp4,
    /// An MP4 box that starts a segment.
    Mp4Segment,
    /// MP4's padding box. Its names are English words, so text can match too.
    Mp4Padding,
    /// Nullsoft Streaming Video.
    Nsv,
    /// AC-3 or E-AC-3.
    Ac3,
}

/// Matches the magic numbers, which all lie within the first 8 bytes.
#[must_use]
pub fn magic(start: &[u8]) -> Option<Magic> {
    Some(match (start, start.get(4..8).unwrap_or_default()) {
        ([b'O', b'g', b'g', b'S', ..], _) => Magic::Ogg,
        ([0x1a, 0x45, 0xdf, 0xa3, ..], _) => Magic::Matroska,
        _ if start.starts_with(flac::MAGIC) => Magic::Flac,
        ([b'R', b'I', b'F', b'F', ..] | [b'R', b'F', b'6', b'4', ..], _) => Magic::Wav,
        ([b'F', b'O', b'R', b'M', ..], _) => Magic::Aiff,
        ([b'F', b'L', b'V', 1, ..], _) => Magic::Flv,
        ([0x30, 0x26, 0xb2, 0x75, ..], _) => Magic::WindowsMedia,
        (_, b"ftyp") => Magic::Mp4,
        ([b'I', b'D', b'3', ..], _) => Magic::Id3,
        ([b'N', b'S', b'V', ..], _) => Magic::Nsv,
        // The AC-3 sync word, followed by a valid bitstream version.
        ([0x0b, 0x77, _, _, _, version, ..], _) if matches!(version >> 3, 6 | 8 | 16) => Magic::Ac3,
        (_, b"styp" | b"moof" | b"moov" | b"sidx" | b"emsg" | b"prft") => Magic::Mp4Segment,
        (_, b"free" | b"skip") => Magic::Mp4Padding,
        _ => return None,
    })
}

/// Counts the MPEG-TS packets that start in `data`, up to `max`. Returns 0 if one of them lacks the sync byte.
#[must_use]
pub fn ts_packets(data: &[u8], max: usize) -> usize {
    let mut firsts = data.iter().step_by(PACKET_BYTES).take(max);
    firsts.try_fold(0, |count, byte| (*byte == SYNC).then_some(count + 1)).unwrap_or(0)
}

/// Like [`ts_packets`] up to [`TS_CONFIRMING_PACKETS`], for data that may start in the middle of a packet.
#[must_use]
pub fn unaligned_ts_packets(data: &[u8]) -> usize {
    let starts = (0..PACKET_BYTES).filter_map(|at| data.get(at..));
    starts.map(|rest| ts_packets(rest, TS_CONFIRMING_PACKETS)).max().unwrap_or(0)
}

/// A file is in no supported format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "not an audio file or a video file; supported formats are MP3, AAC, M4A, Ogg, FLAC, WAV, AIFF, MP4, Matroska, \
     WebM and MPEG-TS"
)]
pub struct NotAudioError;

/// Guesses from its first bytes whether a file is audio. A file that only looks like audio fails later, during
/// transcoding, and `radioctl status` reports that failure.
///
/// # Errors
/// The file does not look like audio or video.
pub fn check_audio(start: &[u8]) -> Result<(), NotAudioError> {
    use Magic::{Aiff, Flac, Id3, Matroska, Mp4, Ogg, Wav};
    // A recorded stream may begin in the middle of a frame or packet.
    let is_frame = |pair: &[u8]| matches!(pair, [0xff, 0xe2 | 0xe3 | 0xf0..=0xfd]);
    let is_audio = matches!(magic(start), Some(Id3 | Ogg | Flac | Wav | Aiff | Matroska | Mp4))
        || start.windows(2).take(FRAME_SEARCH_BYTES).any(is_frame)
        || unaligned_ts_packets(start) == TS_CONFIRMING_PACKETS;
    is_audio.then_some(()).ok_or(NotAudioError)
}

/// The MIME type of a PNG, JPEG or WebP image, from the file's first 16 bytes. Other formats are not accepted as
/// covers: SVG can contain scripts.
#[must_use]
pub fn image_type(start: &[u8]) -> Option<&'static str> {
    if start.starts_with(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR") {
        Some("image/png")
    } else if start.starts_with(b"\xff\xd8\xff") {
        Some("image/jpeg")
    } else if start.starts_with(b"RIFF") && start.get(8..15) == Some(b"WEBPVP8") {
        Some("image/webp")
    } else {
        None
    }
}
