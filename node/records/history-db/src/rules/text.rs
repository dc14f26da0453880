//! Keeps text from sources and listeners from being interpreted in report files.

use std::borrow::Cow;

/// Prefixes an apostrophe to text that a spreadsheet would run as a formula.
pub(crate) fn spreadsheet_text(text: &str) -> Cow<'_, str> {
    let formula = text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    if formula || text.starts_with(['\t', '\r', '\n']) { format!("'{text}").into() } else { text.into() }
}

/// Formats a text field of a SoundExchange report. The format has no escapes, so delimiters become spaces.
pub(crate) fn soundexchange_text(text: &str) -> String {
    let plain = text.replace(|letter: char| letter == '^' || letter == '|' || letter.is_control(), " ");
    format!("^{}^", plain.trim().to_uppercase())
}

/// Formats such a field in ASCII. Other letters are transliterated first, because that can yield a delimiter.
pub(crate) fn soundexchange_ascii(text: &str) -> String {
    soundexchange_text(&deunicode::deunicode_with_tofu(text, "?"))
}
