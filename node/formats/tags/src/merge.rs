//! Decodes the tags of a file, and merges them field by field.

use autoradio_icy::charset::SharedCharset;
use autoradio_text::Tags;
use icu_normalizer::ComposingNormalizerBorrowed;
use lofty::id3::v1::GENRES;

use autoradio_text::credits::fold;

use crate::{
    FileTags,
    fields::{Charset, Field, RawTag, Value},
};

/// Takes each field from the first tag that has a usable value for it.
pub(crate) fn merge(tags: Vec<RawTag>) -> FileTags {
    let charset = SharedCharset::guess(tags.iter().flat_map(|tag| &tag.values).filter_map(sample));
    let texts_of = |tag: &RawTag, field: Field| -> Vec<String> {
        let values = tag.values.iter().filter(|value| value.field == field);
        values.map(|value| decode(value, charset)).filter(|text| !text.is_empty()).collect()
    };
    let all = |field: Field| tags.iter().flat_map(move |tag| texts_of(tag, field));
    let first = |field: Field| all(field).next().unwrap_or_default();
    let artists = |field: Field| tags.iter().map(|tag| texts_of(tag, field)).find(|texts| !texts.is_empty());
    let merged = FileTags {
        artists: distinct(artists(Field::Artist).or_else(|| artists(Field::AlbumArtist)).unwrap_or_default()),
        title: first(Field::Title),
        album: first(Field::Album),
        label: (0..Tags::LABEL_NAMES.len()).find_map(|rank| all(Field::Label(rank)).next()).unwrap_or_default(),
        isrc: all(Field::Isrc).find_map(|text| isrc(&text)).unwrap_or_default(),
        genre: all(Field::Genre).find_map(|text| genre(&text).map(str::to_owned)).unwrap_or_default(),
        year: all(Field::Date).find_map(|text| year(&text)),
        track_number: all(Field::TrackNumber).find_map(|text| track_number(&text)),
        composer: first(Field::Composer),
        cover: None,
    };
    let picture = tags.into_iter().filter_map(|tag| tag.picture).min_by_key(|picture| picture.rank);
    FileTags { cover: picture.map(|picture| picture.cover), ..merged }
}

/// The bytes from which the charset is guessed. Half of a two-byte character would rule out Shift-JIS and GBK.
fn sample(value: &Value) -> Option<&[u8]> {
    match value.charset {
        Charset::Utf8 => None,
        Charset::Unknown => Some(&value.bytes),
        Charset::UnknownAndCut => {
            let is_inside_pair = value.bytes.iter().fold(false, |is_inside, byte| !is_inside && !byte.is_ascii());
            Some(&value.bytes[..value.bytes.len() - usize::from(is_inside_pair)])
        }
    }
}

fn decode(value: &Value, charset: SharedCharset) -> String {
    let text = match value.charset {
        Charset::Utf8 => String::from_utf8_lossy(&value.bytes).into_owned(),
        Charset::Unknown | Charset::UnknownAndCut => charset.decode(&value.bytes),
    };
    clean(text.trim_end_matches(char::REPLACEMENT_CHARACTER))
}

/// Gives a text the form that [`FileTags`] promises.
pub(crate) fn clean(text: &str) -> String {
    Tags::clean_text(&ComposingNormalizerBorrowed::new_nfc().normalize(text))
}

fn distinct(mut artists: Vec<String>) -> Vec<String> {
    let mut seen = std::collections::BTreeSet::new();
    artists.retain(|artist| seen.insert(fold(artist)));
    artists.truncate(FileTags::ARTISTS_MAX);
    artists
}

/// One value may list several codes.
fn isrc(text: &str) -> Option<String> {
    let parts = text.split([';', ',', '/']).chain(text.split(' '));
    std::iter::once(text).chain(parts).map(Tags::clean_isrc).find(|code| !code.is_empty())
}

/// Resolves ID3's forms `17`, `(17)` and `(17)Refinement`.
fn genre(text: &str) -> Option<&str> {
    let (mut rest, mut first_name) = (text, None);
    while let Some((code, after)) = rest.strip_prefix('(').and_then(|rest| rest.split_once(')'))
        && (code.parse::<u8>().is_ok() || matches!(code, "RX" | "CR"))
    {
        first_name = first_name.or(genre_name(code));
        rest = after.trim_start();
    }
    if rest.is_empty() { first_name } else { genre_name(rest) }
}

/// `None` for a number that has no name, such as ID3v1's 255.
fn genre_name(code: &str) -> Option<&str> {
    match (code, code.parse::<u8>()) {
        (_, Ok(number)) => GENRES.get(usize::from(number)).copied(),
        ("RX", _) => Some("Remix"),
        ("CR", _) => Some("Cover"),
        _ => Some(code),
    }
}

/// Finds the year in `2001`, `2001-03-04`, `20010304` and `4/3/2001`.
fn year(text: &str) -> Option<u16> {
    let numbers = text.split(|c: char| !c.is_ascii_digit());
    numbers.filter_map(|digits| digits.get(..4)?.parse().ok()).find(|year| (1_000..3_000).contains(year))
}

/// Accepts `3` and `3/12`.
fn track_number(text: &str) -> Option<u16> {
    text.split(['/', ' ']).next()?.parse().ok().filter(|number| *number > 0)
}
