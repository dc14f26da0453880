//! Classifies a response body by its first bytes. Content types and file extensions are wrong too often to rely on.

use autoradio_icy::charset;
use autoradio_media::{
    sniff::{Magic, TS_CONFIRMING_PACKETS, magic, ts_packets, unaligned_ts_packets},
    ts::PACKET_BYTES as TS_PACKET_BYTES,
};

/// The number of bytes that [`coding`] needs.
pub const MAGIC_BYTES: usize = 4;
/// The number of bytes needed to recognize UTF-16 and the markers in [`TEXT_STARTS`].
const START_BYTES: usize = 24;
/// A body counts as text if this many bytes contain no control character. The padding in a frame of silence looks like
/// text, so the window is longer than any MP3 frame.
const TEXT_WINDOW_BYTES: usize = 4096;
/// A body that starts like this, in any case, is text.
const TEXT_STARTS: [&str; 9] =
    ["#extm3u", "[playlist]", "[reference]", "<asx", "<?xml", "<!doctype", "<html", "http://", "https://"];
const UTF_8_BOM: &[u8] = b"\xef\xbb\xbf";

/// The kind of a response body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyKind {
    /// A playlist, a web page or a message. An empty body is text too.
    Text,
    /// An MPEG transport stream.
    TransportStream,
    /// An MP4 file or fragment.
    Mp4,
    /// Data that is still compressed with gzip.
    Gzip,
    /// Anything else. The audio parsers decide whether it is playable.
    Binary,
}

/// The compression of a response body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coding {
    /// RFC 1952.
    Gzip,
    /// HTTP's `deflate` as specified (RFC 1950).
    Zlib,
    /// HTTP's `deflate` as some servers send it, without the zlib header.
    RawDeflate,
    /// A coding with this name, which the client never offers.
    Unsupported(&'static str),
}

/// Detects the compression from the first bytes. `declared` is the `Content-Encoding` in lower case. It matters only
/// for codings that have no reliable magic number.
#[must_use]
pub fn coding(declared: &str, start: &[u8]) -> Option<Coding> {
    match (declared.rsplit(',').next().unwrap_or_default().trim(), start) {
        (_, [0x1f, 0x8b, 8, 0..0x20, ..]) => Some(Coding::Gzip),
        ("deflate", [method, flags, ..])
            if method & 0x0f == 8 && u16::from_be_bytes([*method, *flags]).is_multiple_of(31) =>
        {
            Some(Coding::Zlib)
        }
        ("deflate", [_, ..]) => Some(Coding::RawDeflate),
        ("br", _) => Some(Coding::Unsupported("Brotli")),
        ("zstd", _) => Some(Coding::Unsupported("Zstandard")),
        _ => None,
    }
}

/// Classifies a body by its first bytes. Returns `None` if it needs more bytes, which it never does if `is_complete`.
#[must_use]
pub fn classify(start: &[u8], is_complete: bool) -> Option<BodyKind> {
    let has = |bytes: usize| (is_complete || start.len() >= bytes).then_some(());
    has(START_BYTES)?;
    if has_text_start(start) || is_utf_16(start) {
        return Some(BodyKind::Text);
    }
    if matches!(magic(start), Some(Magic::Mp4 | Magic::Mp4Segment)) {
        return Some(BodyKind::Mp4);
    }
    if coding("", start).is_some() {
        return Some(BodyKind::Gzip);
    }
    let is_control = |byte: &u8| *byte < b' ' && !byte.is_ascii_whitespace();
    if !start.iter().take(TEXT_WINDOW_BYTES).any(is_control) {
        return has(TEXT_WINDOW_BYTES).map(|()| BodyKind::Text);
    }
    match unaligned_ts_packets(start) {
        TS_CONFIRMING_PACKETS => Some(BodyKind::TransportStream),
        0 => Some(BodyKind::Binary),
        _ if !is_complete => None,
        _ if ts_packets(start, TS_CONFIRMING_PACKETS) > 0 && start.len() >= TS_PACKET_BYTES => {
            Some(BodyKind::TransportStream)
        }
        _ => Some(BodyKind::Binary),
    }
}

fn has_text_start(start: &[u8]) -> bool {
    let text = start.strip_prefix(UTF_8_BOM).unwrap_or(start).trim_ascii_start();
    TEXT_STARTS.iter().any(|known| text.get(..known.len()).is_some_and(|it| it.eq_ignore_ascii_case(known.as_bytes())))
}

/// Detects UTF-16 by the ASCII characters that every playlist starts with. A byte order mark alone is not enough,
/// because FF FE also starts an MPEG audio frame.
fn is_utf_16(start: &[u8]) -> bool {
    let is_ascii =
        |unit: u16| u8::try_from(unit).is_ok_and(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    let Some(start) = start.get(..START_BYTES) else { return false };
    [u16::from_le_bytes, u16::from_be_bytes].into_iter().any(|order| {
        start.as_chunks::<2>().0.iter().copied().map(order).skip_while(|unit| *unit == 0xfeff).all(is_ascii)
    })
}

/// Decodes a text body, and removes its byte order mark and padding. Text that is neither UTF-8 nor UTF-16 is read in
/// `charset`, or else in a guessed charset.
#[must_use]
pub fn decode_text(bytes: &[u8], charset: Option<&str>) -> String {
    let text = charset::decode_playlist(bytes, charset);
    text.trim_start_matches(|c: char| c == '\u{feff}' || c.is_whitespace()).trim_end_matches('\0').to_owned()
}

/// Describes text that is not a playlist, for an error message. It quotes nothing, because error pages often repeat the
/// request with its secrets.
#[must_use]
pub fn describe_text(text: &str) -> String {
    match text.trim_start().chars().next() {
        None => "an empty response",
        Some('<') if text.contains("<MPD") => "an MPEG-DASH manifest; use the station's HLS or Icecast URL",
        Some('<') => "a web page",
        Some('{' | '[') => "a JSON document",
        Some(_) => "text that is not a playlist",
    }
    .into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn bodies_are_classified_by_their_bytes() {
        let packets = [&[0x47, 0, 0][..], &[0xff; TS_PACKET_BYTES - 3]].concat().repeat(7);
        let padding_then_frame = [&[b'U'; 1400][..], b"\xff\xfb\x90\x44\0\0"].concat();
        let layer_1_frame = [&b"\xff\xfe\x90\x44"[..], &[0; 400]].concat();
        for (body, expected) in [
            (&b""[..], BodyKind::Text),
            (b"\xef\xbb\xbf\r\n[Playlist]\nFile1=x\0", BodyKind::Text),
            (b"Server is full", BodyKind::Text),
            (b"\0\0\0\x18ftypiso5", BodyKind::Mp4),
            (b"\x1f\x8b\x08\0\0", BodyKind::Gzip),
            (&packets, BodyKind::TransportStream),
            (&packets[100..], BodyKind::TransportStream),
            (&packets[..TS_PACKET_BYTES], BodyKind::TransportStream),
            (&padding_then_frame, BodyKind::Binary),
            (&layer_1_frame, BodyKind::Binary),
        ] {
            assert_eq!(classify(body, true), Some(expected), "{body:x?}");
            let early = (0..body.len()).find_map(|length| classify(&body[..length], false));
            assert!(early.is_none_or(|kind| kind == expected), "{early:?} for a part of {body:x?}");
        }
    }

    #[test]
    fn text_is_decoded_from_any_charset() {
        let text = "http://radio.example/Кино.mp3";
        for bom in ["", "\u{feff}"] {
            let marked = format!("{bom}{text}");
            let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [marked.as_bytes(), &little, &big] {
                assert_eq!((classify(bytes, true), decode_text(bytes, None).as_str()), (Some(BodyKind::Text), text));
            }
        }
        assert_eq!(decode_text(b"\xdf", Some("cp1251")), "Я");
    }

    proptest! {
        #[test]
        fn complete_body_is_always_classified(body in prop::collection::vec(any::<u8>(), 0..1200)) {
            prop_assert!(classify(&body, true).is_some());
        }
    }
}
