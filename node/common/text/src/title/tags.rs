//! The tags that identify a recording in the play log and in royalty reports.

/// The details of a recording. A field is empty if it is unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tags<'a> {
    /// The artist.
    pub artist: &'a str,
    /// The song's title, without the artist.
    pub title: &'a str,
    /// The album.
    pub album: &'a str,
    /// The record label.
    pub label: &'a str,
    /// The International Standard Recording Code.
    pub isrc: &'a str,
}

impl<'a> Tags<'a> {
    /// Maximum length of a tag in bytes. Tags are replicated with every HLS segment mark.
    pub const MAX_BYTES: usize = 256;
    /// The lower-case field names that may hold the label, in order of preference. The Vorbis specification defines
    /// `ORGANIZATION`, but most taggers write one of the others.
    pub const LABEL_NAMES: [&'static str; 3] = ["label", "organization", "publisher"];

    /// Puts a tag on one line, and truncates it to [`Self::MAX_BYTES`].
    #[must_use]
    pub fn clean_text(text: &str) -> String {
        clean(text)
    }

    /// Returns the 12 characters of an ISRC, or an empty text if `text` is not an ISRC.
    #[must_use]
    pub fn clean_isrc(text: &str) -> String {
        clean_isrc(text)
    }

    pub(super) fn from_fields(mut fields: impl Iterator<Item = &'a str>) -> Self {
        let [artist, title, album, label, isrc] = std::array::from_fn(|_| fields.next().unwrap_or_default());
        Self { artist, title, album, label, isrc }
    }

    /// The cleaned tags, in the order that [`Self::from_fields`] reads.
    pub(super) fn clean_fields(self) -> [String; 5] {
        let [artist, title, album, label] = [self.artist, self.title, self.album, self.label].map(clean);
        [artist, title, album, label, clean_isrc(self.isrc)]
    }

    /// Fills in a missing artist and title from a text of the form `Artist - Title`.
    pub(super) fn completed_from(self, text: &'a str) -> Self {
        let (first, rest) = text.split_once(" - ").or_else(|| text.split_once(" – ")).unwrap_or(("", text));
        let (artist, title) = match (self.artist, self.title) {
            // Many encoders put the whole text into the title tag.
            ("", title) if title.is_empty() || title == text => (first, rest),
            ("", title) => (text.strip_suffix(title).and_then(|it| it.strip_suffix(" - ")).unwrap_or_default(), title),
            (artist, "") if artist == text => (artist, ""),
            (artist, "") => (artist, text.strip_prefix(artist).and_then(|it| it.strip_prefix(" - ")).unwrap_or(text)),
            both => both,
        };
        Self { artist: artist.trim(), title: title.trim(), ..self }
    }
}

/// Puts a tag on one line, and truncates it at a character boundary.
fn clean(tag: &str) -> String {
    let words = tag.split(|c: char| crate::sanitize::is_unsafe(c) || c.is_whitespace()).filter(|it| !it.is_empty());
    let mut clean = words.collect::<Vec<_>>().join(" ");
    while clean.len() > Tags::MAX_BYTES || clean.ends_with(' ') {
        clean.pop();
    }
    clean
}

/// Returns the 12 characters of an ISRC (ISO 3901), or nothing if the text is not an ISRC.
fn clean_isrc(text: &str) -> String {
    let code: String = text.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_uppercase()).collect();
    let code = code.strip_prefix("ISRC").filter(|rest| rest.len() == 12).unwrap_or(&code);
    let is_valid = code.len() == 12
        && code.bytes().take(2).all(|byte| byte.is_ascii_alphabetic())
        && code.bytes().skip(5).all(|byte| byte.is_ascii_digit());
    if is_valid { code.to_owned() } else { String::new() }
}
