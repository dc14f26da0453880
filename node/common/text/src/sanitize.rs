//! Makes untrusted text safe to print on a terminal or in a log.

/// Whether a character can control a terminal, start a new line, or change the order in which text is displayed.
#[must_use]
pub fn is_unsafe(c: char) -> bool {
    is_control_or_separator(c) || is_direction_control(c)
}

/// Whether `c` is a control character (C0, DEL or C1), or Unicode's line or paragraph separator.
pub(crate) fn is_control_or_separator(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}' | '\u{2029}')
}

/// Whether `c` is a bidirectional control (Unicode's `Bidi_Control`), a deprecated shaping control (U+206A to U+206F)
/// or the byte order mark.
fn is_direction_control(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{206f}' | '\u{feff}')
}

/// The text on one line, with U+FFFD in place of each unsafe character.
#[must_use]
pub fn line(text: &str) -> String {
    text.replace(is_unsafe, "\u{fffd}")
}

/// Like [`line()`], but keeps line feeds. For messages that have several lines by design.
#[must_use]
pub fn lines(text: &str) -> String {
    text.replace(|c| c != '\n' && is_unsafe(c), "\u{fffd}")
}

/// Like [`line()`], but for a CSV cell. A leading apostrophe keeps a spreadsheet from evaluating the text as a formula.
/// In many countries, spreadsheets start a new cell at a semicolon.
#[must_use]
pub fn spreadsheet_cell(text: &str) -> String {
    let guard = |part: &str| {
        let is_formula =
            part.trim_start_matches([' ', '"']).trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
        format!("{}{}", if is_formula { "'" } else { "" }, line(part))
    };
    Vec::from_iter(text.split(';').map(guard)).join(";")
}

/// Escapes the unsafe characters in serialized JSON, which still decodes to the same value.
///
/// serde escapes line feeds inside strings, so the remaining ones are formatting and are kept.
#[must_use]
pub fn json(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if c != '\n' && is_unsafe(c) {
            escaped.extend(c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            escaped.push(c);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNSAFE: &str =
        "\0\t\r\u{1b}\u{7f}\u{85}\u{9b}\u{61c}\u{200e}\u{200f}\u{2028}\u{2029}\u{202a}\u{202e}\u{2066}\u{2069}\u{feff}";

    #[test]
    fn no_part_of_a_cell_starts_a_formula() {
        assert_eq!(spreadsheet_cell("=1; +2;\"@3;a=4"), "'=1;' +2;'\"@3;a=4");
        assert_eq!(spreadsheet_cell("Rock; Pop"), "Rock; Pop");
    }

    #[test]
    fn control_and_bidirectional_characters_are_replaced() {
        assert_eq!(line(UNSAFE), "\u{fffd}".repeat(UNSAFE.chars().count()));
        assert_eq!((line("a\r\nb"), lines("a\r\nb")), ("a\u{fffd}\u{fffd}b".into(), "a\u{fffd}\nb".into()));
    }

    #[test]
    fn right_to_left_scripts_and_joiners_are_kept() {
        let text = "é 日本 שלום می\u{200c}خواهم 👩\u{200d}🎤";
        assert_eq!(line(text), text);
    }

    #[test]
    fn escaped_json_decodes_to_the_same_value() {
        let value = serde_json::json!({ "title": format!("a\n{UNSAFE}") });
        let text = json(&serde_json::to_string_pretty(&value).unwrap());
        assert_eq!(lines(&text), text);
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text).unwrap(), value);
    }
}
