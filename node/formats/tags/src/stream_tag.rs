//! Reads the song that an ID3v2 tag announces inside a stream.

use std::io::Cursor;

use autoradio_icy::charset::{self, SharedCharset};

use crate::{
    fields::{Charset, Field, Value},
    formats::id3v2,
    source::Source,
};

/// The texts are not cleaned, and are empty if the tag lacks them. Several values of one frame are joined with commas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamTag {
    pub artist: String,
    pub title: String,
    /// The first `WXXX` frame.
    pub url: String,
}

impl StreamTag {
    /// Reads the tag at the start of `data`, which may be cut short. Many programs declare any charset as Latin-1, so
    /// such text is read as UTF-8 if it is valid, else in the charset named `fallback` or a guessed one.
    #[must_use]
    pub fn read(data: &[u8], fallback: Option<&str>) -> Option<Self> {
        let (tag, _) = id3v2::read(&mut Source::new(&mut Cursor::new(data)).ok()?, 0)?;
        let legacy = tag.values.iter().filter(|value| value.charset != Charset::Utf8);
        let guessed = SharedCharset::guess(legacy.map(|value| &value.bytes[..]));
        let decode = |value: &Value| match (value.charset, fallback) {
            (Charset::Utf8, _) => String::from_utf8_lossy(&value.bytes).into_owned(),
            (_, Some(_)) => charset::decode(&value.bytes, fallback),
            (_, None) => guessed.decode(&value.bytes),
        };
        let text = |field: Field| {
            Vec::from_iter(tag.values.iter().filter(|value| value.field == field).map(decode)).join(", ")
        };
        let url = charset::decode(tag.url.as_deref().unwrap_or_default(), fallback);
        Some(Self { artist: text(Field::Artist), title: text(Field::Title), url })
    }
}
