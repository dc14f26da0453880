//! Reads tags from ffmpeg's metadata format.

use std::mem;

use crate::{
    FileTags,
    fields::{Field, RawTag},
    merge::merge,
};

/// Parses the output of `ffmpeg -f ffmetadata`. ffmpeg passes legacy text on unchanged, so its charset is guessed.
#[must_use]
pub fn from_ffmetadata(bytes: &[u8]) -> FileTags {
    let (mut tag, mut name, mut word) = (RawTag::default(), None, Vec::new());
    let mut bytes = bytes.iter().copied().chain(*b"\n");
    while let Some(byte) = bytes.next() {
        match byte {
            // A backslash escapes the next byte, also a line break.
            b'\\' => word.extend(bytes.next()),
            b'=' if name.is_none() => name = Some(mem::take(&mut word)),
            // The titles in the sections are those of streams and chapters.
            b'\n' if name.is_none() && word.starts_with(b"[") => break,
            b'\n' => {
                if let Some(field) = name.take().and_then(|name| Field::by_name(&name)) {
                    tag.add_legacy(field, &word);
                }
                word.clear();
            }
            byte => word.push(byte),
        }
    }
    merge(vec![tag])
}
