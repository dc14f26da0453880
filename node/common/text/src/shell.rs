//! Quoting for commands that people copy into a POSIX shell.

use std::fmt::Display;

use crate::sanitize::is_unsafe;

/// One shell word that expands to `value`, and is safe to print.
///
/// Characters that are unsafe on a terminal are written as a `printf` command substitution, which quoting libraries do
/// not support. A shell drops trailing line feeds from a substitution. That is harmless, because autoradio accepts no
/// name that contains a line feed.
#[must_use]
pub fn quote(value: impl Display) -> String {
    let text = value.to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._/:@%+,".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text;
    }
    let mut word = String::from("'");
    for c in text.chars() {
        match c {
            '\'' => word.push_str(r"'\''"),
            c if is_unsafe(c) => {
                let octal: String = c.encode_utf8(&mut [0; 4]).bytes().map(|byte| format!("\\{byte:03o}")).collect();
                word.push_str(&format!("'\"$(printf '{octal}')\"'"));
            }
            c => word.push(c),
        }
    }
    word + "'"
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::sanitize;

    #[test]
    fn plain_words_are_not_quoted() {
        assert_eq!(quote("icecast://a%20b:pw@radio.test:80/live.mp3"), "icecast://a%20b:pw@radio.test:80/live.mp3");
        assert_eq!(quote("/it's"), r"'/it'\''s'");
    }

    #[test]
    fn a_shell_reads_back_exactly_one_argument() {
        let plain =
            ["", "~", "a b", "/it's", "/$(echo x)", "/`echo x`", "/a;b&c|d", "/*", "/{a,b}", "/!!", "\\\"", "#"];
        for text in plain.into_iter().chain(["/é", "/a\u{202e}'b", "\u{1b}[2J\t\u{9b}"]) {
            let word = quote(text);
            assert_eq!(sanitize::line(&word), word);
            let output = Command::new("sh").args(["-c", &format!("printf '<%s>' {word}")]).output().unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("<{text}>"), "{word}");
        }
    }
}
