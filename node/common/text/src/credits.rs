//! Finds the individual artists in a credit.

use icu_normalizer::ComposingNormalizerBorrowed;

/// Parts of a credit that name nobody in particular. They would make unrelated tracks count as one artist.
const NOBODY: [&str; 13] = [
    "the",
    "jr",
    "jr.",
    "sr.",
    "co.",
    "band",
    "his band",
    "orchestra",
    "his orchestra",
    "her orchestra",
    "friends",
    "sons",
    "guests",
];

/// Returns the whole credit, and then each artist in it, without duplicates. An empty credit has no entries.
///
/// The entries are only for comparing: they are composed (NFC), in lower case, and have no leading "the". A band's name
/// is split like a list, so `AC/DC` also yields `ac` and `dc`.
#[must_use]
pub fn credits(artist: &str) -> Vec<String> {
    split(&lower_case(artist))
}

/// Returns the [`credits`] of the guests in a title such as `Song (feat. Ann & Bob)`.
#[must_use]
pub fn featured_in(title: &str) -> Vec<String> {
    let has_marker = |bytes: &[u8]| bytes.eq_ignore_ascii_case(b"ft") || bytes.eq_ignore_ascii_case(b"fe");
    if !title.as_bytes().windows(2).any(has_marker) {
        return Vec::new();
    }
    let title = lower_case(title);
    let (mut rest, mut follows_number) = (title.as_str(), false);
    while let Some((word, after)) = rest.split_once(' ') {
        let is_marker = match word.rsplit_once(['(', '[']) {
            Some((_, word)) => is_featuring(word),
            // Outside of brackets, "feat" is a noun and "50 ft." is a length.
            None => matches!(word, "feat." | "featuring") || (word == "ft." && !follows_number),
        };
        if is_marker && (rest.len() < title.len() || word.contains(['(', '['])) {
            let guests = after.split(['(', ')', '[', ']']).next().unwrap_or(after);
            return split(guests.split(" - ").next().unwrap_or(guests).trim());
        }
        follows_number = word.bytes().all(|byte| byte.is_ascii_digit());
        rest = after;
    }
    Vec::new()
}

/// The form in which two names are compared.
#[must_use]
pub fn fold(name: &str) -> String {
    without_article(&lower_case(name)).to_owned()
}

/// Also gives spaces, apostrophes and hyphens one form.
fn lower_case(text: &str) -> String {
    let lower = if text.is_ascii() {
        text.to_ascii_lowercase()
    } else {
        let lower = text.to_lowercase().replace(['’', '‘'], "'").replace(['\u{2010}', '\u{2011}'], "-");
        ComposingNormalizerBorrowed::new_nfc().normalize(&lower).into_owned()
    };
    lower.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn without_article(name: &str) -> &str {
    name.strip_prefix("the ").unwrap_or(name)
}

fn is_featuring(word: &str) -> bool {
    matches!(word, "feat" | "feat." | "ft" | "ft." | "featuring")
}

fn is_conjunction(word: &str) -> bool {
    matches!(word, "and" | "with" | "x" | "×" | "vs" | "vs.")
}

fn split(credit: &str) -> Vec<String> {
    if credit.is_empty() {
        return Vec::new();
    }
    let mut names = vec![without_article(credit).to_owned()];
    for (index, item) in list_items(credit).into_iter().enumerate() {
        let item = item.trim();
        let item = item.strip_prefix("and ").filter(|_| index > 0).unwrap_or(item);
        // "X" in "Lil Nas X feat. Ann" is the last word of its part, so it is no conjunction.
        for name in split_at_words(item, is_featuring).into_iter().flat_map(|part| split_at_words(part, is_conjunction))
        {
            let name =
                without_article(if name.contains(['(', '[']) { name } else { name.trim_end_matches([')', ']']) });
            if !name.is_empty() && !NOBODY.contains(&name) && !names.iter().any(|known| known == name) {
                names.push(name.to_owned());
            }
        }
    }
    names
}

/// Splits at punctuation, but not inside a number such as `10,000`.
fn list_items(credit: &str) -> Vec<&str> {
    let (mut items, mut start) = (Vec::new(), 0);
    for (at, separator) in credit.match_indices([',', ';', '/', '&', '、']) {
        let (end, is_digit) = (at + separator.len(), |c: char| c.is_ascii_digit());
        if !(credit[..at].ends_with(is_digit) && credit[end..].starts_with(is_digit)) {
            items.push(&credit[start..at]);
            start = end;
        }
    }
    items.push(&credit[start..]);
    items
}

/// Splits at separator words that have other words on both sides.
fn split_at_words(text: &str, is_separator: fn(&str) -> bool) -> Vec<&str> {
    let (mut parts, mut start, mut at) = (Vec::new(), 0, 0);
    for word in text.split(' ') {
        let next = at + word.len() + 1;
        if at > start && next < text.len() && is_separator(word.trim_start_matches(['(', '['])) {
            parts.push(&text[start..at - 1]);
            start = next;
        }
        at = next;
    }
    parts.push(&text[start..]);
    parts
}
