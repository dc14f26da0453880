//! Detects and decodes the charset of text that does not declare it reliably: titles, tags and playlists.

use std::{cmp::Reverse, collections::BTreeSet};

use autoradio_text::{InvalidValue, invalid};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// The charsets of old Windows, macOS and Unix programs.
const LEGACY_CHARSETS: &str = "cp1252 cp1250 cp1251 cp1253 cp1254 cp1255 cp1256 cp1257 cp1258 windows-874 shift_jis \
    gb18030 big5 euc-kr euc-jp iso-8859-2 koi8-r ibm866 macintosh";
/// The charset of a playlist is guessed from this much of its text, which bounds the time.
const PLAYLIST_SAMPLE_BYTES: usize = 64 << 10;
pub(crate) const UTF_8_BOM: &[u8] = b"\xef\xbb\xbf";

/// Looks up a charset by its WHATWG label, ignoring case.
pub(crate) fn by_label(name: &[u8]) -> Option<&'static Encoding> {
    Encoding::for_label_no_replacement(name)
}

/// Returns the canonical name of a charset, which is the form stored in mount settings.
///
/// # Errors
/// The name is not a known charset.
pub fn canonical(name: &str) -> Result<String, InvalidValue> {
    let found = by_label(name.as_bytes()).map(|charset| charset.name().to_owned());
    found.ok_or_else(|| {
        invalid!(
            "unknown charset {name:?}; use a name that browsers support, such as windows-1251, iso-8859-2 or shift_jis"
        )
    })
}

/// Chooses the charset for `bytes`. Valid UTF-8 is read as UTF-8, because many programs label all text as Latin-1.
/// Other text is read in the `declared` charset, else in the mount's `fallback` charset, else in a guessed one.
pub(crate) fn detect(
    bytes: &[u8],
    declared: Option<&'static Encoding>,
    fallback: Option<&'static Encoding>,
) -> &'static Encoding {
    let declared = declared.filter(|declared| *declared != UTF_8);
    match std::str::from_utf8(bytes) {
        Ok(text) => declared.filter(|declared| is_utf_8_by_chance(text, declared)).unwrap_or(UTF_8),
        // Accept UTF-8 that was truncated inside its last character.
        Err(error) if error.error_len().is_none() && !bytes[..error.valid_up_to()].is_ascii() && declared.is_none() => {
            UTF_8
        }
        Err(_) => declared.or(fallback).unwrap_or_else(|| guess(bytes)),
    }
}

/// Whether text in the `declared` charset is valid UTF-8 only by chance.
///
/// UTF-16 and ISO-2022-JP can look like ASCII. In GBK and EUC, one in five characters is also a valid two-byte UTF-8
/// sequence. Text with up to two such characters counts as a chance match, unless they are part of a Latin word.
fn is_utf_8_by_chance(text: &str, declared: &'static Encoding) -> bool {
    let non_ascii = || text.chars().filter(|letter| !letter.is_ascii());
    let is_in_word = |(one, next): (char, char)| {
        one.is_ascii() != next.is_ascii() && (one.is_ascii_alphabetic() || next.is_ascii_alphabetic())
    };
    !declared.is_ascii_compatible()
        || (!declared.is_single_byte()
            && non_ascii().count() <= 2
            && non_ascii().all(|letter| letter.len_utf8() == 2)
            && !text.chars().zip(text.chars().skip(1)).any(is_in_word))
}

fn guess(bytes: &[u8]) -> &'static Encoding {
    // Assume Windows-1252, because a single non-ASCII letter is not enough to detect a language.
    if bytes.iter().filter(|byte| !byte.is_ascii()).count() < 2 && bytes.iter().any(|byte| *byte >= 0xc0) {
        return WINDOWS_1252;
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    detector.guess(None, Utf8Detection::Deny)
}

/// Decodes bytes as UTF-8 if they are valid, else in the `fallback` charset or a guessed one.
pub(crate) fn to_text(bytes: &[u8], fallback: Option<&'static Encoding>) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => detect(bytes, None, fallback).decode_without_bom_handling(bytes).0.into_owned(),
    }
}

/// Decodes bytes as UTF-8 if they are valid, else in the charset named `fallback` or a guessed one.
#[must_use]
pub fn decode(bytes: &[u8], fallback: Option<&str>) -> String {
    to_text(bytes, fallback.and_then(|name| by_label(name.as_bytes())))
}

/// Without a byte order mark, the ASCII character that starts a playlist gives UTF-16 away.
fn utf_16_of_playlist(bytes: &[u8]) -> Option<&'static Encoding> {
    match bytes {
        [0xff, 0xfe, ..] | [_, 0, ..] => Some(UTF_16LE),
        [0xfe, 0xff, ..] | [0, ..] => Some(UTF_16BE),
        _ => None,
    }
}

/// Decodes a playlist in UTF-16 or UTF-8. Invalid bytes become U+FFFD.
pub(crate) fn decode_unicode_playlist(bytes: &[u8]) -> String {
    utf_16_of_playlist(bytes).unwrap_or(UTF_8).decode_with_bom_removal(bytes).0.into_owned()
}

/// Like [`decode`], for a playlist, which may also be UTF-16 or have a byte order mark.
#[must_use]
pub fn decode_playlist(bytes: &[u8], fallback: Option<&str>) -> String {
    match utf_16_of_playlist(bytes) {
        Some(_) => decode_unicode_playlist(bytes),
        None => decode(bytes.strip_prefix(UTF_8_BOM).unwrap_or(bytes), fallback),
    }
}

/// Like [`decode_playlist`]. A few names are too little for a reliable guess, so another legacy charset is used if
/// `count_matches` finds more known names in its text.
pub(crate) fn decode_playlist_by_matches(bytes: &[u8], count_matches: &dyn Fn(&str) -> usize) -> String {
    let mut sample = Vec::new();
    for line in bytes.split(|byte| matches!(byte, b'\r' | b'\n')) {
        if sample.len() + line.len() < PLAYLIST_SAMPLE_BYTES && std::str::from_utf8(line).is_err() {
            sample.extend(line.iter().chain(b"\n"));
        }
    }
    let others = LEGACY_CHARSETS.split(' ').filter_map(|name| by_label(name.as_bytes()));
    let best = std::iter::once(guess(&sample))
        .chain(others)
        .min_by_key(|charset| Reverse(count_matches(&charset.decode_without_bom_handling(&sample).0)));
    decode_playlist(bytes, best.map(Encoding::name))
}

/// The guessed charset of texts that one program wrote, such as the tags of a file. Each of them may be too short for
/// a guess of its own.
///
/// A few words do not always tell the Latin charsets apart: Icelandic may be read as Central European, and Croatian or
/// Turkish as Western.
#[derive(Clone, Copy, Debug)]
pub struct SharedCharset(Option<&'static Encoding>);

impl SharedCharset {
    /// Guesses from those texts that are not UTF-8. A repeated text counts once.
    #[must_use]
    pub fn guess<'a>(texts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let legacy: BTreeSet<_> =
            texts.into_iter().filter(|text| detect(text, None, Some(WINDOWS_1252)) != UTF_8).collect();
        let sample: Vec<u8> = legacy.iter().flat_map(|text| text.iter().chain(b" ")).copied().collect();
        Self((!sample.is_empty()).then(|| guess(&sample)))
    }

    /// Decodes one of the texts. UTF-8 stays UTF-8, because another program may have written that text.
    #[must_use]
    pub fn decode(self, bytes: &[u8]) -> String {
        let declared = self.0.filter(|charset| !charset.is_single_byte() || std::str::from_utf8(bytes).is_ok());
        detect(bytes, declared, self.0).decode_without_bom_handling(bytes).0.into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undeclared_charset_is_guessed() {
        for (name, title) in [
            ("cp1251", "Ноктюрн"),
            ("cp1251", "DJ Smash feat. Somebody - Волна (radio edit)"),
            ("KOI8-R", "Кино - Группа крови"),
            ("cp1253", "Μίκης Θεοδωράκης - Άρνηση"),
            ("cp1250", "Czesław Niemen - Dziwny jest ten świat"),
            ("cp1254", "Barış Manço - Dağlar Dağlar"),
            ("Shift_JIS", "宇多田ヒカル - 花束を君に"),
            ("latin1", "Björk - Jóga"),
            ("latin1", "Beyoncé"),
            ("latin1", "Die Ärzte – Männer"),
        ] {
            assert_eq!(to_text(&by_label(name.as_bytes()).unwrap().encode(title).0, None), title);
        }
    }

    #[test]
    fn utf_8_takes_precedence_over_declared_and_mount_charsets() {
        let (greek, russian) = (by_label(b"cp1253"), by_label(b"cp1251"));
        assert_eq!(detect("é".as_bytes(), greek, russian), UTF_8);
        assert_eq!(Some(detect(b"\xe1", greek, russian)), greek);
        assert_eq!(Some(detect(b"\xe1", Some(UTF_8), russian)), russian);
        for (title, declared) in [("Björk", "Shift_JIS"), ("Кино", "GBK"), ("花", "EUC-JP"), ("Édith", "EUC-KR")]
        {
            assert_eq!(detect(title.as_bytes(), by_label(declared.as_bytes()), None), UTF_8, "{title}");
        }
        assert_eq!(detect(b"\xd0\xbe", by_label(b"GBK"), None).name(), "GBK");
        assert!(canonical("CP1251").as_deref() == Ok("windows-1251") && canonical("runes").is_err());
    }
}
