//! The tags of a track.

use std::ops::RangeInclusive;

use autoradio_text::{InvalidValue, Tags, Title, invalid};
use serde::{Deserialize, Serialize};

/// Names a field of [`TrackTags`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Tag {
    Artist,
    Title,
    Album,
    Label,
    Isrc,
    Genre,
    Year,
    TrackNumber,
    Composer,
}

impl Tag {
    /// All tags, with their names in the API.
    pub const ALL: [(Self, &str); 9] = [
        (Self::Artist, "artist"),
        (Self::Title, "title"),
        (Self::Album, "album"),
        (Self::Label, "label"),
        (Self::Isrc, "isrc"),
        (Self::Genre, "genre"),
        (Self::Year, "year"),
        (Self::TrackNumber, "track_number"),
        (Self::Composer, "composer"),
    ];
}

/// The tags of a track. A field is empty if it is unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrackTags {
    /// The artist.
    pub artist: String,
    /// The song's title, without the artist.
    pub title: String,
    /// The album.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub album: String,
    /// The record label.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub label: String,
    /// The International Standard Recording Code.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub isrc: String,
    /// The genre.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub genre: String,
    /// The year of the recording or its release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub year: Option<u32>,
    /// The position on the album.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub track_number: Option<u32>,
    /// The composer.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub composer: String,
}

impl TrackTags {
    /// The valid years and track numbers.
    pub const NUMBERS: RangeInclusive<u32> = 1..=9_999;

    /// The tags of a title. A missing artist and song title are taken from its text.
    #[must_use]
    pub fn of(title: &Title) -> Self {
        let Tags { artist, title, album, label, isrc } = title.tags();
        Self {
            artist: artist.into(),
            title: title.into(),
            album: album.into(),
            label: label.into(),
            isrc: isrc.into(),
            ..Self::default()
        }
    }

    /// The title that listeners and the play log receive.
    #[must_use]
    pub fn to_title(&self, url: &str) -> Title {
        let Self { artist, title, album, label, isrc, .. } = self;
        let separator = if artist.is_empty() || title.is_empty() { "" } else { " - " };
        Title::new(&format!("{artist}{separator}{title}"), url).with_exact_tags(Tags {
            artist,
            title,
            album,
            label,
            isrc,
        })
    }

    /// The tags that are texts.
    #[must_use]
    pub fn texts(&self) -> [&str; 7] {
        [&self.artist, &self.title, &self.album, &self.label, &self.isrc, &self.genre, &self.composer]
    }

    /// These tags, with one of them taken from `other`.
    #[must_use]
    pub fn with(mut self, tag: Tag, other: &Self) -> Self {
        match tag {
            Tag::Artist => self.artist.clone_from(&other.artist),
            Tag::Title => self.title.clone_from(&other.title),
            Tag::Album => self.album.clone_from(&other.album),
            Tag::Label => self.label.clone_from(&other.label),
            Tag::Isrc => self.isrc.clone_from(&other.isrc),
            Tag::Genre => self.genre.clone_from(&other.genre),
            Tag::Year => self.year = other.year,
            Tag::TrackNumber => self.track_number = other.track_number,
            Tag::Composer => self.composer.clone_from(&other.composer),
        }
        self
    }

    /// The tags whose values are not those of `other`.
    pub fn differences(&self, other: &Self) -> impl Iterator<Item = Tag> {
        Tag::ALL.into_iter().map(|(tag, _)| tag).filter(move |tag| self.clone().with(*tag, other) != *self)
    }

    pub(super) fn check(&self) -> Result<(), InvalidValue> {
        if self.texts().iter().any(|tag| tag.len() > Tags::MAX_BYTES || tag.chars().any(char::is_control)) {
            return Err(invalid!("a tag must be at most {} bytes without control characters", Tags::MAX_BYTES));
        }
        for (field, number) in [("year", self.year), ("track_number", self.track_number)] {
            if number.is_some_and(|number| !Self::NUMBERS.contains(&number)) {
                let name = field.replace('_', " ");
                return Err(invalid!("the {name} must be from 1 to {}", Self::NUMBERS.end()).in_field(field));
            }
        }
        Ok(())
    }
}
