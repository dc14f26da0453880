//! Text from encoders and automation, in whatever charset it comes.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

/// The charset of a name that the web knows, in any case.
pub(crate) fn named(name: &[u8]) -> Option<&'static Encoding> {
    Encoding::for_label_no_replacement(name)
}

/// A charset's name as it is kept.
///
/// # Errors
/// There is none of that name.
pub fn canonical(name: &str) -> Result<String, String> {
    let found = named(name.as_bytes()).map(|charset| charset.name().to_owned());
    found.ok_or_else(|| {
        format!(
            "there is no charset {name:?}; there are windows-1251, iso-8859-2, shift_jis and all that browsers know"
        )
    })
}

/// The charset that bytes are read in: UTF-8 where they are that, since programs say Latin-1 of everything; else the one that was
/// `said` with them, the mount's `usual` one, or a guess.
pub(crate) fn of(bytes: &[u8], said: Option<&'static Encoding>, usual: Option<&'static Encoding>) -> &'static Encoding {
    let said = said.filter(|said| *said != UTF_8);
    match std::str::from_utf8(bytes) {
        Ok(text) => said.filter(|said| is_utf_8_by_chance(text, said)).unwrap_or(UTF_8),
        // Cut within its last letter.
        Err(error) if error.error_len().is_none() && !bytes[..error.valid_up_to()].is_ascii() && said.is_none() => {
            UTF_8
        }
        Err(_) => said.or(usual).unwrap_or_else(|| guess(bytes)),
    }
}

/// UTF-16 and ISO-2022-JP may look like ASCII. And one letter in five of GBK or EUC is UTF-8 of two bytes: one or two may be, but no more,
/// and not within a Latin word.
fn is_utf_8_by_chance(text: &str, said: &'static Encoding) -> bool {
    let foreign = || text.chars().filter(|letter| !letter.is_ascii());
    let is_in_word = |(one, next): (char, char)| {
        one.is_ascii() != next.is_ascii() && (one.is_ascii_alphabetic() || next.is_ascii_alphabetic())
    };
    !said.is_ascii_compatible()
        || (!said.is_single_byte()
            && foreign().count() <= 2
            && foreign().all(|letter| letter.len_utf8() == 2)
            && !text.chars().zip(text.chars().skip(1)).any(is_in_word))
}

fn guess(bytes: &[u8]) -> &'static Encoding {
    // One letter tells no language.
    if bytes.iter().filter(|byte| !byte.is_ascii()).count() < 2 && bytes.iter().any(|byte| *byte >= 0xc0) {
        return WINDOWS_1252;
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    detector.guess(None, Utf8Detection::Deny)
}

/// Bytes as text, from somebody whose `usual` charset may be known.
pub(crate) fn to_text(bytes: &[u8], usual: Option<&'static Encoding>) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => of(bytes, None, usual).decode_without_bom_handling(bytes).0.into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_names_is_guessed() {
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
            assert_eq!(to_text(&named(name.as_bytes()).unwrap().encode(title).0, None), title);
        }
    }

    #[test]
    fn utf_8_then_what_is_said_then_the_mounts() {
        let (greek, russian) = (named(b"cp1253"), named(b"cp1251"));
        assert_eq!(of("é".as_bytes(), greek, russian), UTF_8);
        assert_eq!(Some(of(b"\xe1", greek, russian)), greek);
        assert_eq!(Some(of(b"\xe1", Some(UTF_8), russian)), russian);
        for (title, said) in [("Björk", "Shift_JIS"), ("Кино", "GBK"), ("花", "EUC-JP"), ("Édith", "EUC-KR")] {
            assert_eq!(of(title.as_bytes(), named(said.as_bytes()), None), UTF_8, "{title}");
        }
        assert_eq!(of(b"\xd0\xbe", named(b"GBK"), None).name(), "GBK");
        assert!(canonical("CP1251").as_deref() == Ok("windows-1251") && canonical("runes").is_err());
    }
}
