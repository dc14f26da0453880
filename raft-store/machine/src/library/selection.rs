//! The rules by which a playlist selects among the tracks of its folders.

use std::{collections::BTreeMap, fmt, ops::RangeInclusive, str::FromStr};

use autoradio_text::{
    InvalidValue, Tags,
    credits::{self, credits, featured_in},
    duration::HOUR_MS,
    invalid,
    quantity::Ambiguous,
    unicode,
};
use serde::{Deserialize, Serialize};

use super::{Track, TrackTags};
use crate::mount::is_default;

/// A track is selected if it meets every rule that is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Selection {
    /// It has one of these genres. Case and accents are ignored.
    #[serde(skip_serializing_if = "is_default")]
    pub genres: Vec<String>,
    /// One of these artists is credited for it.
    #[serde(skip_serializing_if = "is_default")]
    pub artists: Vec<String>,
    /// Its year is known, and within this range.
    #[serde(skip_serializing_if = "is_default")]
    pub years: Option<Years>,
    /// It was uploaded within this time.
    #[serde(skip_serializing_if = "is_default")]
    pub newer_than_s: Option<u32>,
    /// It was uploaded at least this long ago.
    #[serde(skip_serializing_if = "is_default")]
    pub older_than_s: Option<u32>,
}

impl Selection {
    /// The most genres, and the most artists.
    pub const NAMES_MAX: usize = 100;
    /// The valid times since the upload: an hour to ten years.
    pub const AGE_S: RangeInclusive<u32> = 3_600..=3_650 * 86_400;

    /// Whether the selected tracks change with time.
    #[must_use]
    pub fn depends_on_time(&self) -> bool {
        self.newer_than_s.is_some() || self.older_than_s.is_some()
    }

    /// The period around `time_ms` in which the same tracks have the right age. Ages count from the start of the hour.
    #[must_use]
    pub fn unchanged_during(&self, time_ms: u64) -> std::ops::Range<u64> {
        let hour_ms = time_ms - time_ms % HOUR_MS;
        if self.depends_on_time() { hour_ms..hour_ms.saturating_add(HOUR_MS) } else { 0..u64::MAX }
    }

    pub(super) fn has_age(&self, track: &Track, time_ms: u64) -> bool {
        let age_s = || self.unchanged_during(time_ms).start.saturating_sub(track.added_ms) / 1_000;
        self.newer_than_s.is_none_or(|limit_s| age_s() < limit_s.into())
            && self.older_than_s.is_none_or(|limit_s| age_s() >= limit_s.into())
    }

    /// Returns a test for tracks, which remembers its result for each genre and artist.
    pub fn matcher<'a>(&self, time_ms: u64) -> impl FnMut(&'a Track) -> bool {
        let genres: Vec<_> = self.genres.iter().map(|genre| genre_key(genre)).collect();
        let artists: Vec<_> = self.artists.iter().map(|artist| unicode::fold(&credits::fold(artist))).collect();
        let (mut by_genre, mut by_artist) = (BTreeMap::<&str, bool>::new(), BTreeMap::<&str, bool>::new());
        move |track| {
            let TrackTags { genre, artist, title, year, .. } = &track.tags;
            let has_genre = || genre.split([',', ';', '/']).chain([&**genre]).any(|it| genres.contains(&genre_key(it)));
            let has_artist = |names: Vec<String>| names.iter().any(|name| artists.contains(&unicode::fold(name)));
            self.years.is_none_or(|years| year.is_some_and(|year| (years.first..=years.last).contains(&year)))
                && self.has_age(track, time_ms)
                && (genres.is_empty() || *by_genre.entry(genre).or_insert_with(has_genre))
                && (artists.is_empty()
                    || *by_artist.entry(artist).or_insert_with(|| has_artist(credits(artist)))
                    || has_artist(featured_in(title)))
        }
    }

    pub(super) fn check(&self) -> Result<(), InvalidValue> {
        for (field, names) in [("genres", &self.genres), ("artists", &self.artists)] {
            let is_bad = |name: &String| {
                name.trim().is_empty() || name.len() > Tags::MAX_BYTES || name.contains(char::is_control)
            };
            if names.len() > Self::NAMES_MAX || names.iter().any(is_bad) {
                let (max, bytes) = (Self::NAMES_MAX, Tags::MAX_BYTES);
                let error = invalid!("give at most {max} {field} of 1 to {bytes} bytes, without control characters");
                return Err(error.in_field(field));
            }
        }
        if self.newer_than_s.iter().chain(&self.older_than_s).any(|age_s| !Self::AGE_S.contains(age_s)) {
            return Err("the time since the upload must be 1 hour to 10 years".into());
        }
        if self.newer_than_s.is_some() && self.newer_than_s <= self.older_than_s {
            let error = invalid!("no track can be both that new and that old; make \"newer than\" the longer time");
            return Err(error.in_field("newer_than_s"));
        }
        Ok(())
    }
}

/// `Hip-Hop`, `hip hop` and `HipHop` are one genre.
fn genre_key(genre: &str) -> String {
    unicode::fold(genre).replace([' ', '-', '_'], "")
}

/// A range of years. Its text is `1994`, `1980-1989`, `1980s`, `-1979` or `2020-`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Years {
    first: u32,
    last: u32,
}

impl FromStr for Years {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let (min, max) = TrackTags::NUMBERS.into_inner();
        let lower = text.trim().to_lowercase().replace(" to ", "-");
        let years = match lower.split_once(['-', '–']).map(|(first, last)| (first.trim(), last.trim())) {
            None => period(&lower, None)?,
            Some(("", last)) => period(last, None)?.map(|(_, last)| (min, last)),
            Some((first, "")) => period(first, None)?.map(|(first, _)| (first, max)),
            Some((first, last)) => match period(first, None)? {
                Some((first, _)) => period(last, Some(first))?.map(|(_, last)| (first, last)),
                None => None,
            },
        };
        years
            .filter(|(first, last)| first <= last && *last <= max)
            .map(|(first, last)| Self { first, last })
            .ok_or_else(|| {
                invalid!("{text:?} is not a range of years; give one such as 1994, 1980-1989, 1980s, -1979 or 2020-")
            })
    }
}

/// The first and the last year of a year or a decade. At the end of a range from `after`, the century may be left out.
fn period(text: &str, after: Option<u32>) -> Result<Option<(u32, u32)>, InvalidValue> {
    let (digits, is_decade) = text.strip_suffix('s').map_or((text, false), |digits| (digits, true));
    let digits = digits.trim_matches(['\'', '’']);
    let first = match (digits.parse::<u32>(), digits.len(), after) {
        (Ok(year @ 1_000..), 4, _) => year,
        (Ok(year), 2, Some(after)) => after + (year + 100 - after % 100) % 100,
        (Ok(20), 2, None) if is_decade => return Err(Ambiguous("1920s".into(), "2020s".into()).to_string().into()),
        (Ok(year), 2, None) if is_decade => year + if year < 20 { 2_000 } else { 1_900 },
        _ => return Ok(None),
    };
    Ok(if is_decade { (first % 10 == 0).then_some((first, first + 9)) } else { Some((first, first)) })
}

impl fmt::Display for Years {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.first, self.last) {
            (first, last) if first == last => write!(f, "{first}"),
            (first, last) if first == *TrackTags::NUMBERS.start() => write!(f, "-{last}"),
            (first, last) if last == *TrackTags::NUMBERS.end() => write!(f, "{first}-"),
            (first, last) => write!(f, "{first}-{last}"),
        }
    }
}

impl TryFrom<String> for Years {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        text.parse()
    }
}

impl From<Years> for String {
    fn from(years: Years) -> Self {
        years.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn years_are_read_as_people_write_them() {
        for (typed, stored) in [
            ("1980s", "1980-1989"),
            ("1990's", "1990-1999"),
            ("1994", "1994"),
            ("'80s", "1980-1989"),
            ("1998-03", "1998-2003"),
            ("70s to 00s", "1970-2009"),
            (" -1979", "-1979"),
            ("2020 -", "2020-"),
        ] {
            assert_eq!(typed.parse::<Years>().unwrap().to_string(), stored);
        }
        for typed in ["", "-", "20s", "80", "1985s", "1990-1980", "new"] {
            assert!(typed.parse::<Years>().is_err(), "{typed}");
        }
    }

    #[test]
    fn names_match_whatever_their_spelling_and_company() {
        let track = |genre: &str, artist: &str, title: &str| Track {
            tags: TrackTags { genre: genre.into(), artist: artist.into(), title: title.into(), ..TrackTags::default() },
            ..Track::default()
        };
        let selection =
            Selection { genres: vec!["hip hop".into()], artists: vec!["The Zoe".into()], ..Selection::default() };
        for (track, expected) in [
            (track("Jazz; Hip-Hop", "Ann & Zoé", ""), true),
            (track("HIPHOP", "Ann", "Song (feat. Zoe)"), true),
            (track("Hip Hop Soul", "Zoe", ""), false),
            (track("Hip Hop", "Zoey", ""), false),
            (track("", "Zoe", ""), false),
        ] {
            assert_eq!(selection.matcher(0)(&track), expected, "{:?}", track.tags);
        }
    }
}
