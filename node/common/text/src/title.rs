//! The title of the song that is playing.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::sanitize::{is_control_or_separator, is_unsafe};

mod insert;
mod tags;
#[cfg(test)]
mod tests;

pub use insert::InsertPlay;
pub use tags::Tags;

/// Separates the text, the URL and the tags in the encoded form (ASCII's unit separator).
const SEPARATOR: char = '\u{1f}';
/// The positions of the fields that follow the tags in the encoded form.
const UNSPLIT_FIELD: usize = 7;
const PLAY_ID_FIELD: usize = 8;
const PLAYLIST_FIELD: usize = 9;
/// The first of the fields of an [`InsertPlay`], which are the last ones.
const INSERT_FIELD: usize = 10;
/// Marks a text that is a song's title alone, although it looks like `Artist - Title`.
const UNSPLIT: &str = "1";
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
        let (plain, tags) = (Self::new(text, url), given_tags(&encoded));
        let is_unsplit = field(&encoded, UNSPLIT_FIELD) == UNSPLIT;
        let title = if is_unsplit { plain.with_exact_tags(tags) } else { plain.with_tags(tags) };
        let title = match field(&encoded, PLAY_ID_FIELD).parse() {
            Ok(id) => title.with_play_id(id).with_playlist(field(&encoded, PLAYLIST_FIELD)),
            Err(_) => title,
        };
        match InsertPlay::from_fields(encoded.split(SEPARATOR).skip(INSERT_FIELD)) {
            Some(insert) => title.with_insert(&insert),
            None => title,
        }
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

    /// Like [`Title::with_tags`], for tags that are known to be complete. Without an artist, the text is not split to
    /// find one.
    #[must_use]
    pub fn with_exact_tags(&self, tags: Tags<'_>) -> Self {
        let title = self.with_tags(tags);
        let has_guessed = Tags::clean_text(tags.artist).is_empty() && !title.tags().artist.is_empty();
        if has_guessed { title.with_field(UNSPLIT_FIELD, UNSPLIT) } else { title }
    }

    /// The recording's tags. An artist or a title that the source did not supply is taken from the text.
    #[must_use]
    pub fn tags(&self) -> Tags<'_> {
        let given = given_tags(&self.0);
        if field(&self.0, UNSPLIT_FIELD) == UNSPLIT {
            Tags { artist: "", title: self.text(), ..given }
        } else {
            given.completed_from(self.text())
        }
    }

    /// The same title for one play of a track. Every node must give the same play the same id. A title without a text
    /// is no play, and stays as it is. Setting the tags removes the id.
    #[must_use]
    pub fn with_play_id(&self, id: u64) -> Self {
        if self.text().is_empty() { self.clone() } else { self.with_field(PLAY_ID_FIELD, &id.to_string()) }
    }

    /// Tells two plays with equal titles apart. Only playout knows where a track starts, so other titles have no id.
    #[must_use]
    pub fn play_id(&self) -> Option<u64> {
        field(&self.0, PLAY_ID_FIELD).parse().ok()
    }

    /// The same play with the name of its playlist. A title without a play id stays as it is.
    #[must_use]
    pub fn with_playlist(&self, name: &str) -> Self {
        if self.play_id().is_none() { self.clone() } else { self.with_field(PLAYLIST_FIELD, &Tags::clean_text(name)) }
    }

    /// The playlist from which playout took the song. Empty if there is none.
    #[must_use]
    pub fn playlist(&self) -> &str {
        field(&self.0, PLAYLIST_FIELD)
    }

    /// The same title while an insert plays. The insert is only for the play log, so listeners must not be sent such a
    /// title as a new one: see [`Title::changes_only_insert`].
    #[must_use]
    pub fn with_insert(&self, insert: &InsertPlay) -> Self {
        self.without_insert().with_field(INSERT_FIELD, &insert.clean_fields().join(&SEPARATOR.to_string()))
    }

    /// The insert that is on air under this title.
    #[must_use]
    pub fn insert(&self) -> Option<InsertPlay> {
        InsertPlay::from_fields(self.0.split(SEPARATOR).skip(INSERT_FIELD))
    }

    /// The title as it was before an insert began.
    #[must_use]
    pub fn without_insert(&self) -> Self {
        let song = self.song();
        if song.len() == self.0.len() { self.clone() } else { Self(song.into()) }
    }

    /// Whether an insert has begun or ended since the title `before`, and nothing else has changed.
    #[must_use]
    pub fn changes_only_insert(&self, before: Option<&Self>) -> bool {
        self.encoded() != before.map_or("", Self::encoded) && self.song() == before.map_or("", Self::song)
    }

    /// The encoded title without its insert.
    fn song(&self) -> &str {
        let end = self.0.match_indices(SEPARATOR).nth(INSERT_FIELD - 1).map_or(self.0.len(), |(at, _)| at);
        self.0[..end].trim_end_matches(SEPARATOR)
    }

    fn with_field(&self, index: usize, value: &str) -> Self {
        let mut fields: Vec<&str> = self.0.split(SEPARATOR).collect();
        fields.resize(fields.len().max(index + 1), "");
        fields[index] = value;
        Self(fields.join(&SEPARATOR.to_string()).trim_end_matches(SEPARATOR).into())
    }

    /// Returns the encoded title: the text, the URL, the tags and the details of the play, separated by U+001F and without
    /// empty fields at the end. Frames, messages between nodes and handover state use this form.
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
        self.song().is_empty()
    }
}

fn split(encoded: &str) -> (&str, &str) {
    let mut fields = encoded.split(SEPARATOR);
    (fields.next().unwrap_or_default(), fields.next().unwrap_or_default())
}

fn field(encoded: &str, index: usize) -> &str {
    encoded.split(SEPARATOR).nth(index).unwrap_or_default()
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

impl<'de> Deserialize<'de> for Title {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::decode(String::deserialize(deserializer)?.as_bytes()))
    }
}
