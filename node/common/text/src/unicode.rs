//! Compares names whatever their Unicode form. macOS writes `é` as two characters, and most other systems as one.

use std::borrow::Cow;

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};

/// The text in the composed form, NFC.
#[must_use]
pub fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() { text.into() } else { ComposingNormalizerBorrowed::new_nfc().normalize(text) }
}

/// Whether two texts differ at most in their Unicode form.
#[must_use]
pub fn is_same(a: &str, b: &str) -> bool {
    a == b || (!a.is_ascii() && !b.is_ascii() && composed(a) == composed(b))
}

/// The text in lower case and without accents, for searching and sorting.
#[must_use]
pub fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let letters = DecomposingNormalizerBorrowed::new_nfd().normalize_iter(text.chars());
    let letters = letters.filter(|c| !('\u{300}'..='\u{36f}').contains(c)).flat_map(char::to_lowercase);
    letters.map(|c| if c == 'ς' { 'σ' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_of_one_name_are_the_same() {
        assert!(is_same("Bjo\u{308}rk", "Björk") && is_same("\u{30ab}\u{3099}", "ガ"));
        assert!(!is_same("Bjork", "Björk") && !is_same("björk", "Björk"));
    }

    #[test]
    fn folding_ignores_case_and_accents() {
        assert_eq!(["BJÖRK", "Bjo\u{308}rk", "Bjork"].map(fold), ["bjork"; 3]);
        assert_eq!(fold("ΟΔΟΣ"), fold("οδός"));
    }
}
