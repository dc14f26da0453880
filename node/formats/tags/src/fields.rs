//! The contents of one tag, before their charset is known.

use autoradio_text::Tags;

use crate::cover::Candidate;

/// The most bytes that are read of one frame, item or chunk with text.
pub(crate) const ITEM_BYTES_MAX: u64 = 16 << 10;
/// The most values of one field in one tag.
const VALUES_MAX: usize = 64;
/// A value is cut to this length before it is cleaned. Cleaning may remove a part of it.
const VALUE_BYTES_MAX: usize = 4 * Tags::MAX_BYTES;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Field {
    Artist,
    AlbumArtist,
    Title,
    Album,
    /// The number is the position in [`Tags::LABEL_NAMES`].
    Label(usize),
    Isrc,
    Genre,
    Date,
    TrackNumber,
    Composer,
}

impl Field {
    pub(crate) const PUBLISHER: Self = Self::Label(Tags::LABEL_NAMES.len() - 1);

    /// Looks up a name from Vorbis comments, APE, ffmpeg, or a free-form item of ID3v2 or MP4.
    pub(crate) fn by_name(name: &[u8]) -> Option<Self> {
        let name = std::str::from_utf8(name).ok().filter(|name| name.len() <= 16)?.to_ascii_lowercase();
        Some(match name.as_str() {
            "artist" => Self::Artist,
            "albumartist" | "album_artist" | "album artist" => Self::AlbumArtist,
            "title" => Self::Title,
            "album" => Self::Album,
            // ffmpeg does not translate the name of ID3's frame.
            "isrc" | "tsrc" => Self::Isrc,
            "genre" => Self::Genre,
            "date" | "year" => Self::Date,
            "track" | "tracknumber" => Self::TrackNumber,
            "composer" => Self::Composer,
            name => Self::Label(Tags::LABEL_NAMES.iter().position(|label| *label == name)?),
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Charset {
    Utf8,
    Unknown,
    /// Unknown, and the text fills a field of fixed width. It may end inside a character.
    UnknownAndCut,
}

pub(crate) struct Value {
    pub field: Field,
    pub bytes: Vec<u8>,
    pub charset: Charset,
}

#[derive(Default)]
pub(crate) struct RawTag {
    pub values: Vec<Value>,
    pub picture: Option<Candidate>,
    pub url: Option<Vec<u8>>,
}

impl RawTag {
    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty() && self.picture.is_none()
    }

    pub(crate) fn add_text(&mut self, field: Field, text: &str) {
        self.add(field, text.as_bytes(), Charset::Utf8);
    }

    /// Adds text that should be UTF-8. If it is not, its charset is guessed.
    pub(crate) fn add_utf_8(&mut self, field: Field, bytes: &[u8]) {
        self.add(field, bytes, if std::str::from_utf8(bytes).is_ok() { Charset::Utf8 } else { Charset::Unknown });
    }

    /// Adds text whose charset must be guessed. Zero bytes separate several values.
    pub(crate) fn add_legacy(&mut self, field: Field, bytes: &[u8]) {
        self.add(field, bytes, Charset::Unknown);
    }

    /// Adds a field of fixed width. What follows a zero byte is left over from an earlier text.
    pub(crate) fn add_padded(&mut self, field: Field, bytes: &[u8]) {
        let text = crate::source::split_at_nul(bytes).0.trim_ascii_end();
        self.add(field, text, if text.len() == bytes.len() { Charset::UnknownAndCut } else { Charset::Unknown });
    }

    fn add(&mut self, field: Field, bytes: &[u8], charset: Charset) {
        let room = VALUES_MAX - self.values.iter().filter(|value| value.field == field).count();
        for text in bytes.split(|byte| *byte == 0).map(<[u8]>::trim_ascii).filter(|text| !text.is_empty()).take(room) {
            let is_cut = text.len() > VALUE_BYTES_MAX && charset == Charset::Unknown;
            let charset = if is_cut { Charset::UnknownAndCut } else { charset };
            self.values.push(Value { field, bytes: text[..text.len().min(VALUE_BYTES_MAX)].to_vec(), charset });
        }
    }

    /// Keeps the picture if it is a better cover than the earlier ones.
    pub(crate) fn add_picture(&mut self, picture_type: u8, data: &[u8]) {
        if let Some(new) = Candidate::new(picture_type, data)
            && self.picture.as_ref().is_none_or(|old| new.rank < old.rank)
        {
            self.picture = Some(new);
        }
    }
}
