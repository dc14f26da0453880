//! Prepares a TOML file for the parser, and explains the parser's errors.

use std::ops::Range;

use toml_parser::{Source, lexer::TokenKind};

use super::{LineError, TextFile, is_blank, line_at};

/// Decodes a TOML file. Removes its comments, which may be in any encoding, and replaces no-break spaces outside of
/// strings with plain ones. Line numbers do not change.
///
/// # Errors
/// A key or a value is not valid text.
pub fn decode(bytes: &[u8]) -> Result<String, LineError> {
    let file = TextFile::decode(bytes);
    let (mut rest, mut clean) = (file.text(), String::with_capacity(file.text().len()));
    while let Some(first) = rest.chars().next() {
        // Lex one token at a time, because the lexer would read a no-break space and the string after it as one word.
        if first != '\n' && is_blank(first) {
            clean.push(' ');
            rest = &rest[first.len_utf8()..];
            continue;
        }
        let (kind, length) = first_token(rest);
        let start = file.text().len() - rest.len();
        if kind != TokenKind::Comment {
            file.check(start..start + length)?;
            clean.push_str(&rest[..length]);
        }
        rest = &rest[length..];
    }
    Ok(clean)
}

/// The kind and length of the first token. `text` must not be empty or start with a blank other than a newline.
fn first_token(text: &str) -> (TokenKind, usize) {
    // Split bare words here. The lexer would read on past each no-break space, which takes quadratic time.
    if !text.starts_with(['"', '\'', '#']) {
        let end = text.char_indices().skip(1).find(|(_, c)| is_blank(*c) || matches!(c, '"' | '\'' | '#'));
        return (TokenKind::Atom, end.map_or(text.len(), |(at, _)| at));
    }
    let token = Source::new(text).lex().next().filter(|token| token.span().end() > 0);
    token.map_or((TokenKind::Atom, text.len()), |token| (token.kind(), token.span().end()))
}

/// Turns the parser's `message` about the `span` of `text` into an error with a line number and a hint.
#[must_use]
pub fn syntax_error(text: &str, span: Option<Range<usize>>, message: &str) -> LineError {
    let line = line_at(text, span.map_or(0, |span| span.start));
    let content = text.lines().nth(line - 1).unwrap_or_default().trim();
    // Add a hint for mistakes that are common in text copied from a web page, a chat or an environment file. The
    // parser's message does not explain them.
    let hint = if message.contains("duplicate") {
        "; an earlier line has the same name, so remove one of the two"
    } else if content.contains(['“', '”', '„', '‘', '’', '«', '»']) {
        "; the line has typographic quotes: put values in \" or '"
    } else if content.starts_with("```") {
        "; remove the Markdown code fence"
    } else if content.starts_with(';') || content.starts_with("//") {
        "; comments start with #"
    } else if content.starts_with("export ") {
        "; remove the word export"
    } else {
        ""
    };
    LineError { line, reason: format!("{}{hint}", message.trim_end()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_no_break_spaces_change_only_outside_of_strings() {
        let text = "\u{a0}a\u{a0}=\u{a0}\"x\u{a0}# y\" # z\rb='''\n# c\u{a0}'''#d";
        assert_eq!(decode(text.as_bytes()).unwrap(), " a = \"x\u{a0}# y\" \nb='''\n# c\u{a0}'''");
    }

    #[test]
    fn invalid_bytes_matter_only_outside_of_comments() {
        assert_eq!(decode(b"# \xe4\na = 1 # \xe4").unwrap(), "\na = 1 ");
        assert_eq!(decode(b"# \xe4\na = '\xe4'").unwrap_err().line, 2);
        assert_eq!(decode(b"a = '''\n\n\xe4'''").unwrap_err().line, 3);
    }
}
