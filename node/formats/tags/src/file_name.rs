//! Fills missing tags from a file's name. A doubtful name becomes the title as a whole.

use autoradio_text::credits::{credits, fold};

use crate::{FileTags, merge::clean};

const DASHES: [&str; 3] = [" - ", " – ", " — "];
/// The last words of what describes a version of a song, as in `Evening - 2011 Remaster`.
const VERSION_ENDINGS: [&str; 9] =
    ["remaster", "remastered", "remix", "mix", "edit", "version", "instrumental", "acoustic", "reprise"];
/// Words that describe a version only alone or with a number, because titles have them too.
const VERSION_WORDS: [&str; 5] = ["live", "mono", "stereo", "demo", "copy"];
const NUMBERED_WORDS: [&str; 9] = ["track", "part", "pt", "episode", "ep", "chapter", "hour", "cd", "disc"];
const VERSION_BEGINNINGS: [&str; 5] = ["live at ", "live from ", "live in ", "bonus track", "from \""];

#[derive(Clone, Copy)]
struct Guess<'a> {
    track_number: Option<u16>,
    artist: Option<&'a str>,
    title: &'a str,
    /// The text without a leading track number.
    unsplit: &'a str,
}

/// Fills a missing title, artist and track number from `path`, whose separator is `/`.
///
/// Without an artist tag, a title tag of the form `Artist - Title` is split. The name supplies the artist for a title
/// tag only if it has the same title.
#[must_use]
pub fn complete(mut tags: FileTags, path: &str) -> FileTags {
    let (folders, name) = path.rsplit_once('/').unwrap_or(("", path));
    let stem = stem(name);
    let is_known_artist =
        |name: &str| folders.split('/').chain(tags.artists.iter().map(String::as_str)).any(|it| it == name);
    let from_name = guess(&stem, tags.track_number, &is_known_artist);
    let title_tag = tags.title.clone();
    let chosen = if title_tag.is_empty() {
        Some(from_name)
    } else if !tags.artists.is_empty() {
        None
    } else if from_name.artist.is_some() && fold(from_name.title) == fold(&title_tag) {
        Some(Guess { title: &title_tag, ..from_name })
    } else {
        Some(guess(&title_tag, tags.track_number, &is_known_artist)).filter(|guess| guess.artist.is_some())
    };
    if let Some(chosen) = chosen {
        let names_other_artist =
            !tags.artists.is_empty() && chosen.artist.is_some_and(|name| !is_among(name, &tags.artists));
        tags.title = if names_other_artist { chosen.unsplit } else { chosen.title }.to_owned();
        if tags.artists.is_empty() {
            tags.artists.extend(chosen.artist.map(str::to_owned));
        }
        tags.track_number = tags.track_number.or(chosen.track_number);
    }
    tags.track_number = tags.track_number.or(from_name.track_number);
    tags
}

fn is_among(credit: &str, artists: &[String]) -> bool {
    let named = credits(credit);
    artists.iter().flat_map(|artist| credits(artist)).any(|artist| named.contains(&artist))
}

/// The name without its extension. Underscores stand for spaces in a name that has words but no spaces.
fn stem(name: &str) -> String {
    let is_extension = |text: &str| {
        (2..=5).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphanumeric()) && !is_number(text)
    };
    let stem =
        name.rsplit_once('.').filter(|(stem, end)| !stem.is_empty() && is_extension(end)).map_or(name, |it| it.0);
    if !stem.contains(' ') && has_letters(stem) {
        clean(&stem.replace('_', " "))
    } else {
        clean(&stem.replace("_-_", " - "))
    }
}

fn guess<'a>(text: &'a str, tagged_number: Option<u16>, is_known_artist: &dyn Fn(&str) -> bool) -> Guess<'a> {
    let starts_with_artist = split_at_dash(text)
        .is_some_and(|(first, _)| !first.starts_with('0') && is_known_artist(first) && first.len() > 2);
    let numbered = strip_track_number(text, tagged_number).filter(|_| !starts_with_artist);
    let unsplit = numbered.map_or(text, |(_, rest)| rest);
    let whole =
        Guess { track_number: numbered.map(|it| it.0).filter(|it| *it > 0), artist: None, title: unsplit, unsplit };
    let Some((first, rest)) = split_at_dash(unsplit) else { return whole };
    if is_number(first) && first.len() == 3 && numbered.is_none() && !starts_with_artist {
        // `311 - Down` is a band's song, or track 11 of disc 3. In `311 - Band - Song`, the band is named.
        let after_number = guess(rest, None, is_known_artist);
        return if after_number.artist.is_some() { after_number } else { whole };
    }
    let is_name = has_letters(first) || starts_with_artist || (numbered.is_some() && first.len() == 3);
    if !is_name || starts_with_date(first) || is_numbered_part(first) || is_version(rest) {
        return whole;
    }
    // `Band - 01 - Song` and `Band - Album - 01 - Song`
    let after_album = split_at_dash(rest).map(|(_, after)| after);
    let inner = [Some(rest), after_album].into_iter().flatten().find_map(|text| strip_track_number(text, None));
    match inner.filter(|(number, title)| numbered.is_none() && *number > 0 && !is_number(title)) {
        Some((number, title)) => Guess { track_number: Some(number), artist: Some(first), title, unsplit },
        None => Guess { artist: Some(first), title: rest, ..whole },
    }
}

fn split_at_dash(text: &str) -> Option<(&str, &str)> {
    DASHES.iter().filter_map(|dash| text.split_once(dash)).min_by_key(|(first, _)| first.len())
}

/// Splits `01 - Song`, `1. Song`, `01 Song` and `1-03 Song`. `99 Luftballons` is split only if 99 is the tagged number.
fn strip_track_number(text: &str, tagged_number: Option<u16>) -> Option<(u16, &str)> {
    if starts_with_date(text) {
        return None;
    }
    let (mut digits, mut rest) = split_digits(text);
    let after_disc = rest.strip_prefix('-').or_else(|| rest.strip_prefix(" - ").filter(|after| after.starts_with('0')));
    let on_disc = after_disc.map(split_digits).filter(|(track, after)| {
        digits.trim_start_matches('0').len() == 1 && track.len() == 2 && after.starts_with([' ', '.'])
    });
    if let Some(track) = on_disc {
        (digits, rest) = track;
    }
    let number = digits.parse().ok().filter(|_| digits.len() <= 3)?;
    let is_certain =
        on_disc.is_some() || (digits.len() > 1 && digits.starts_with('0')) || tagged_number == Some(number);
    if rest.is_empty() {
        return is_certain.then_some((number, text));
    }
    let after_mark = DASHES.iter().chain(&[". ", ") "]).find_map(|mark| rest.strip_prefix(mark));
    let title = match after_mark {
        Some(title) if is_certain || digits.len() <= 2 => title,
        // A digit after a dot or a hyphen continues a time or a date, as in `07.30 News`.
        None if is_certain => rest
            .strip_prefix(' ')
            .or_else(|| rest.strip_prefix(['.', '-', '_']).filter(|it| split_digits(it).0.is_empty()))?,
        _ => return None,
    };
    Some((number, title.trim_start())).filter(|(_, title)| !title.is_empty())
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn has_letters(text: &str) -> bool {
    text.contains(char::is_alphabetic)
}

/// Recognizes `2027-01-04`, `04.01.27` and `20270104`.
fn starts_with_date(text: &str) -> bool {
    let lengths: Vec<_> = text.split(['-', '.', ' ', '_']).take(3).map(|part| split_digits(part).0.len()).collect();
    matches!(lengths[..], [6 | 8, ..] | [4, 1 | 2, 1 | 2] | [1 | 2, 1 | 2, 4] | [2, 2, 2])
}

/// Recognizes `Track 01` and `Episode 12`.
fn is_numbered_part(text: &str) -> bool {
    let word = text.trim_end_matches(|c: char| c.is_ascii_digit());
    word.len() < text.len() && NUMBERED_WORDS.contains(&word.trim_end_matches([' ', '.']).to_lowercase().as_str())
}

/// Whether the text after a dash continues a title: a version, a part or a date.
fn is_version(text: &str) -> bool {
    // `Song (Radio Edit)` is a title of its own.
    let lower = text.split(['(', '[']).next().unwrap_or(text).to_lowercase();
    let lower = split_at_dash(&lower).map_or(lower.as_str(), |(first, _)| first);
    let words: Vec<_> = lower.split(|c: char| !c.is_alphanumeric()).filter(|word| has_letters(word)).collect();
    match words[..] {
        [] => starts_with_date(text) || (is_number(text) && (text.len() == 1 || text.starts_with('0'))),
        [word] if VERSION_WORDS.contains(&word) || is_numbered_part(lower.trim_end()) => true,
        [.., last] => {
            VERSION_ENDINGS.contains(&last) || VERSION_BEGINNINGS.iter().any(|start| lower.starts_with(start))
        }
    }
}
