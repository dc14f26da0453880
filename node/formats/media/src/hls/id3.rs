//! The ID3v2.4 tag that a segment begins with.

use autoradio_text::Title;

use crate::track::rescale;

/// Owner of the private ID3 frame that holds the timestamp of packed audio (RFC 8216 §3.4).
const TIMESTAMP_OWNER: &[u8] = b"com.apple.streaming.transportStreamTimestamp\0";
const UTF_8: &[u8] = &[3];

/// Encodes a size with seven bits per byte.
fn syncsafe(size: usize) -> [u8; 4] {
    [21, 14, 7, 0].map(|shift| (size >> shift) as u8 & 0x7f)
}

fn frame(name: &[u8; 4], parts: &[&[u8]]) -> Vec<u8> {
    let body = parts.concat();
    [&name[..], &syncsafe(body.len()), &[0, 0], &body].concat()
}

/// Builds a tag with an optional timestamp and the title's text and URL.
pub(super) fn tag(start_flicks: Option<u64>, title: &Title) -> Vec<u8> {
    let mut frames = Vec::new();
    if let Some(flicks) = start_flicks {
        // Write the timestamp as an MPEG-2 clock value: 33 bits at 90 kHz.
        frames.extend(frame(b"PRIV", &[TIMESTAMP_OWNER, &(rescale(flicks, 90_000) % (1 << 33)).to_be_bytes()]));
    }
    let (text, url) = (title.text(), title.url());
    if !text.is_empty() {
        frames.extend(frame(b"TIT2", &[UTF_8, text.as_bytes()]));
    }
    if !url.is_empty() {
        frames.extend(frame(b"WXXX", &[UTF_8, b"\0", url.as_bytes()]));
    }
    [&b"ID3\x04\0\0"[..], &syncsafe(frames.len()), &frames].concat()
}
