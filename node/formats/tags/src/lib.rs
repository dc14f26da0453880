//! Reads the tags and the cover of an audio file, in bounded time and memory.
//!
//! Start with [`read`]. [`from_ffmetadata`] covers the containers that it cannot read, and [`complete`] fills the gaps
//! from the file's name. [`StreamTag`] reads the titles of HLS streams.

mod cover;
mod ffmetadata;
mod fields;
mod file_name;
mod formats;
mod merge;
mod source;
mod stream_tag;
#[cfg(test)]
mod tests;

use std::io::{self, Read, Seek};

pub use cover::{Cover, ImageFormat};
pub use ffmetadata::from_ffmetadata;
pub use file_name::complete;
pub use stream_tag::StreamTag;

/// What a file says about its recording. A text is empty if it is unknown.
///
/// Texts are in Unicode's composed form (NFC), on one line, and at most [`autoradio_text::Tags::MAX_BYTES`] long each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileTags {
    /// The artists in the file's order, without duplicates. The album's artists stand in if there are none.
    pub artists: Vec<String>,
    /// The song's title, without the artist.
    pub title: String,
    /// The album.
    pub album: String,
    /// The record label.
    pub label: String,
    /// The first valid International Standard Recording Code.
    pub isrc: String,
    /// The name of the first genre.
    pub genre: String,
    /// The year of the recording or its release.
    pub year: Option<u16>,
    /// The position on the album, from 1.
    pub track_number: Option<u16>,
    /// The first composer.
    pub composer: String,
    /// The front cover, or else the picture that is most likely to be it.
    pub cover: Option<Cover>,
}

impl FileTags {
    /// The most artists of one file.
    pub const ARTISTS_MAX: usize = 16;
}

/// Why [`read`] has no result. The file's audio may still be fine.
#[derive(Debug, thiserror::Error)]
pub enum TagError {
    /// The container is unknown, or has its own kind of tags, as ASF and Matroska do.
    #[error("the tags of this file format are not supported")]
    Unsupported,
    /// An MP4 file is damaged or its tags exceed the limits. In other formats, damage only ends the tag that has it.
    #[error("the file's tags are damaged or too large")]
    Damaged,
    /// Reading the file failed.
    #[error("cannot read the file: {0}")]
    Io(#[from] io::Error),
}

/// Reads all tags of a file, and takes each field from the best tag that has it. The content decides the format.
///
/// This function blocks. It reads at most 40 MiB, whatever the file's size.
///
/// # Errors
/// See [`TagError`]. A file without tags is no error.
pub fn read(mut file: impl Read + Seek) -> Result<FileTags, TagError> {
    let mut source = source::Source::new(&mut file)?;
    let tags = formats::read_all(&mut source);
    match source.into_error() {
        Some(error) => Err(error.into()),
        None => tags.map(merge::merge),
    }
}
