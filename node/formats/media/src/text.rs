//! Cleans up user-supplied stream names and comments.

use autoradio_text::sanitize::is_unsafe;

/// Replaces control and bidirectional characters with spaces, and collapses runs of whitespace.
pub(crate) fn on_one_line(text: &str) -> String {
    let words = text.split(|c: char| is_unsafe(c) || c.is_whitespace()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_become_one() {
        assert_eq!(on_one_line(" a\r\n\tb\u{0}c\u{85} "), "a b c");
    }
}
