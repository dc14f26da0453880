//! The title of the song that is playing.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::sanitize::{is_control_or_separator, is_unsafe};

mod tags;
#[cfg(test)]
mod tests;

pub use tags::Tags;

/// Separates the text, the URL and the tags in the encoded form (ASCII's unit separator).
const SEPARATOR: char = '\u{1f}';
/// The replacement for a quote character that a player would mistake for the start or end of an ICY field.
const APOSTROPHE: char = '\u{2019}';

/// A song title with an optional URL (ICY's `StreamUrl`) and optional [`Tags`]. Cheap to clone.
///
/// Every constructor cleans its input, including deserialization. The text and the URL have no control or bidirectional
/// characters, contain neither `';` nor `='`, and are at most [`Title::MAX_BYTES`] long each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Title(Arc<str>);

impl Title {
    /// Maximum length of the text, and separately of the URL, in bytes. Together they fit into one ICY block of 4,080
    /// bytes. The percent-encoded text also fits into the 4,096 bytes that Icecast reads of a request.
    pub const MAX_BYTES: usize = 1_024;

    /// Cleans a title. A text that is too long is truncated; a URL that is too long is dropped.
    #[must_use]
    pub fn new(text: &str, url: &str) -> Self {
        let (text, url) = (clean_text(text), clean_url(url));
        Self(if url.is_empty() { text } else { format!("{text}{SEPARATOR}{url}") }.into())
    }

    /// Parses the output of [`Title::encoded`]. The title is cleaned again, because senders and older nodes may not
    /// have cleaned it.
    #[must_use]
    pub fn decode(encoded: &[u8]) -> Self {
        let encoded = String::from_utf8_lossy(encoded);
        let (text, url) = split(&encoded);
        Self::new(text, url).with_tags(given_tags(&encoded))
    }

    /// The same title with these tags, which are cleaned. An ISRC that is not valid is dropped.
    #[must_use]
    pub fn with_tags(&self, tags: Tags<'_>) -> Self {
        let (text, url) = split(&self.0);
        let mut fields = tags.clean_fields();
        // Most sources send only an artist and a title. Their titles keep the form that earlier releases can read.
        let implied = Tags::default().completed_from(text);
        let given = Tags::from_fields(fields.iter().map(String::as_str)).completed_from(text);
        if (given.artist, given.title) == (implied.artist, implied.title) {
            fields[..2].fill(String::new());
        }
        let encoded = format!("{text}{SEPARATOR}{url}{SEPARATOR}{}", fields.join(&SEPARATOR.to_string()));
        Self(encoded.trim_end_matches(SEPARATOR).into())
    }

    /// The recording's tags. An artist or a title that the source did not supply is taken from the text.
    #[must_use]
    pub fn tags(&self) -> Tags<'_> {
        given_tags(&self.0).completed_from(self.text())
    }

    /// The same title with only its text and URL. Earlier releases would take tags for a part of the URL.
    #[must_use]
    pub fn without_tags(&self) -> Self {
        self.with_tags(Tags::default())
    }

    /// Returns the encoded title: the text, the URL and the tags, separated by U+001F and without empty fields at the
    /// end. Frames, messages between nodes and handover state use this form.
    #[must_use]
    pub fn encoded(&self) -> &str {
        &self.0
    }

    /// The text that players show.
    #[must_use]
    pub fn text(&self) -> &str {
        split(&self.0).0
    }

    /// A web page or cover image; empty if there is none.
    #[must_use]
    pub fn url(&self) -> &str {
        split(&self.0).1
    }

    /// The same title with only its text.
    #[must_use]
    pub fn without_url(&self) -> Self {
        if self.0.contains(SEPARATOR) { Self(self.text().into()) } else { self.clone() }
    }

    /// Whether the title has no text, no URL and no tags.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn split(encoded: &str) -> (&str, &str) {
    let mut fields = encoded.split(SEPARATOR);
    (fields.next().unwrap_or_default(), fields.next().unwrap_or_default())
}

fn given_tags(encoded: &str) -> Tags<'_> {
    Tags::from_fields(encoded.split(SEPARATOR).skip(2))
}

/// Line breaks and other control characters become one space; bidirectional controls are removed.
fn clean_text(text: &str) -> String {
    let mut clean = String::new();
    for c in text.chars() {
        let c = match c {
            c if is_control_or_separator(c) && !clean.ends_with(' ') => ' ',
            c if is_unsafe(c) => continue,
            '\'' if clean.ends_with('=') => APOSTROPHE,
            ';' if clean.ends_with('\'') => {
                clean.pop();
                if clean.len() + APOSTROPHE.len_utf8() > Title::MAX_BYTES {
                    break;
                }
                clean.push(APOSTROPHE);
                ';'
            }
            c => c,
        };
        if clean.len() + c.len_utf8() > Title::MAX_BYTES {
            break;
        }
        if !(clean.is_empty() && c.is_whitespace()) {
            clean.push(c);
        }
    }
    clean.truncate(clean.trim_end().len());
    clean
}

fn clean_url(url: &str) -> String {
    let clean = url.replace(is_unsafe, "").trim().replace('\'', "%27");
    if clean.len() > Title::MAX_BYTES { String::new() } else { clean }
}

/// A title without a URL.
impl From<&str> for Title {
    fn from(text: &str) -> Self {
        Self::new(text, "")
    }
}

impl Serialize for Title {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.encoded())
    }
}

/// Accepts a title as a string or as bytes, because the handover state of earlier releases uses both forms.
impl<'de> Deserialize<'de> for Title {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(TitleVisitor)
    }
}

struct TitleVisitor;

impl de::Visitor<'_> for TitleVisitor {
    type Value = Title;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a title")
    }

    fn visit_str<E: de::Error>(self, encoded: &str) -> Result<Title, E> {
        self.visit_bytes(encoded.as_bytes())
    }

    fn visit_bytes<E: de::Error>(self, encoded: &[u8]) -> Result<Title, E> {
        Ok(Title::decode(encoded))
    }
}
