//! Stream names and comments as they come from people.

use autoradio_text::sanitize::is_unsafe;

/// On one line: control and bidirectional characters become spaces, and runs of spaces become one.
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
