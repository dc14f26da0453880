//! Decodes text files, and unifies their line endings. Every file that users write goes through [`TextFile`].
//!
//! Decoding never fails, because an invalid byte in a comment must not make a file unusable. A parser calls
//! [`Line::check`] or [`TextFile::check`] on the parts that it uses, and gets a [`LineError`] for an invalid byte there.

pub mod environment;
pub mod password;
pub mod pem;
pub mod spelling;
pub mod toml;

use std::{fmt, ops::Range};

use encoding_rs::{Encoding, UTF_8};

const BYTE_ORDER_MARK: char = '\u{feff}';
/// Ctrl-Z, which `copy` on Windows appends to a text file.
const END_OF_FILE_MARK: char = '\u{1a}';

/// A mistake in a file. It is displayed as `line 2: REASON`; the caller adds the file's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineError {
    /// The line number, from 1.
    pub line: usize,
    /// The cause, and how to fix it.
    pub reason: String,
}

impl fmt::Display for LineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.reason)
    }
}

impl std::error::Error for LineError {}

/// The text of a file, without byte order marks and with `\n` for every line ending (LF, CRLF or CR).
#[derive(Clone)]
pub struct TextFile {
    text: String,
    encoding: &'static Encoding,
    /// Whether the decoder replaced invalid bytes with U+FFFD.
    is_damaged: bool,
}

// Omit the text, because files contain passwords.
impl fmt::Debug for TextFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TextFile").field("encoding", &self.encoding).finish_non_exhaustive()
    }
}

impl TextFile {
    /// Decodes UTF-8, or the encoding that a byte order mark names.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Self {
        Self::decode_as(bytes, UTF_8)
    }

    /// Decodes XML in the encoding that it declares, or else in `default_label`. Both are ignored if the file has a byte order
    /// mark or is valid UTF-8, because editors convert files without updating their declarations.
    ///
    /// # Errors
    /// The encoding is needed, but is unknown.
    pub fn decode_xml(bytes: &[u8], default_label: &str) -> Result<Self, LineError> {
        let label = declared_encoding(bytes).unwrap_or(default_label);
        let unicode = Self::decode(bytes);
        if !unicode.is_damaged {
            return Ok(unicode);
        }
        let declared = Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| LineError {
            line: 1,
            reason: format!("the encoding {label:?} is not supported; save the file as UTF-8"),
        })?;
        // Treat a declared UTF-16 as UTF-8, which `output_encoding` does. The file cannot be UTF-16, because its
        // declaration was readable as ASCII.
        Ok(Self::decode_as(bytes, declared.output_encoding()))
    }

    fn decode_as(bytes: &[u8], encoding: &'static Encoding) -> Self {
        let (decoded, encoding, is_damaged) = encoding.decode(bytes);
        Self { text: normalize(decoded.trim_end_matches(END_OF_FILE_MARK)), encoding, is_damaged }
    }

    /// The whole text. Invalid bytes appear as U+FFFD.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the whole text if all of it is valid.
    ///
    /// # Errors
    /// Names the first line with an invalid byte.
    pub fn into_checked(self) -> Result<String, LineError> {
        self.check(0..self.text.len())?;
        Ok(self.text)
    }

    /// Checks that a byte range of [`text`](Self::text) was decoded without loss.
    ///
    /// # Errors
    /// Names the first line in the range with an invalid byte.
    pub fn check(&self, range: Range<usize>) -> Result<(), LineError> {
        let start = range.start;
        match self.first_invalid(self.text.get(range).unwrap_or_default()) {
            Some((at, reason)) => Err(LineError { line: line_at(&self.text, start + at), reason }),
            None => Ok(()),
        }
    }

    /// All lines, without their line endings.
    pub fn lines(&self) -> impl Iterator<Item = Line<'_>> {
        self.text.lines().zip(1..).map(|(text, number)| Line { number, text, file: self })
    }

    /// The entries of a list with one entry per line. Applies [`trim`] to each entry. Skips blank lines and lines that
    /// start with `#`.
    pub fn entries(&self) -> impl Iterator<Item = Line<'_>> {
        let trimmed = self.lines().map(|line| Line { text: trim(line.text), ..line });
        trimmed.filter(|line| !line.text.is_empty() && !line.text.starts_with('#'))
    }

    fn first_invalid(&self, part: &str) -> Option<(usize, String)> {
        let at = part.find(|c: char| c == '\0' || (self.is_damaged && c == char::REPLACEMENT_CHARACTER))?;
        let reason = if part[at..].starts_with('\0') {
            "the line has a NUL byte, as in binary data or UTF-16 without a byte order mark; save the file as UTF-8"
                .to_owned()
        } else {
            format!("the text is not valid {}; save the file as UTF-8", self.encoding.name())
        };
        Some((at, reason))
    }
}

/// One line of a [`TextFile`].
#[derive(Clone, Copy)]
pub struct Line<'a> {
    /// The line number, from 1.
    pub number: usize,
    /// Invalid bytes appear as U+FFFD.
    pub text: &'a str,
    file: &'a TextFile,
}

impl Line<'_> {
    /// Returns `part` if it was decoded without loss. `part` must be this line's text, or be taken from that text.
    ///
    /// # Errors
    /// `part` has an invalid byte.
    pub fn check<'p>(&self, part: &'p str) -> Result<&'p str, LineError> {
        self.file.first_invalid(part).map_or(Ok(part), |(_, reason)| Err(self.error(reason)))
    }

    #[must_use]
    pub fn error(&self, reason: impl Into<String>) -> LineError {
        LineError { line: self.number, reason: reason.into() }
    }
}

/// The number, from 1, of the line that contains the byte at `offset`.
#[must_use]
pub fn line_at(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1
}

/// Whether a character is invisible: white space, including no-break spaces, or a character of zero width.
#[must_use]
pub fn is_blank(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}' | BYTE_ORDER_MARK)
}

/// Removes [blank](is_blank) characters from both ends.
#[must_use]
pub fn trim(text: &str) -> &str {
    text.trim_matches(is_blank)
}

/// The encoding that an XML declaration names.
fn declared_encoding(bytes: &[u8]) -> Option<&str> {
    let declaration = bytes.trim_ascii_start().strip_prefix(b"<?xml")?.split(|byte| *byte == b'>').next()?;
    let rest = std::str::from_utf8(declaration).ok()?.split_once("encoding")?.1;
    rest.split(['"', '\'']).nth(1).filter(|label| !label.is_empty())
}

/// Unifies line endings. Removes byte order marks from the start of every line, because `cat` leaves them there.
fn normalize(text: &str) -> String {
    let mut normal = String::with_capacity(text.len());
    for piece in text.split_inclusive('\n') {
        // Remove every CR before an LF, because a file that was converted to CRLF twice has two CRs there.
        let (body, ending) = piece.strip_suffix('\n').map_or((piece, ""), |body| (body.trim_end_matches('\r'), "\n"));
        for (index, line) in body.split('\r').enumerate() {
            normal.push_str(if index > 0 { "\n" } else { "" });
            normal.push_str(line.trim_start_matches(BYTE_ORDER_MARK));
        }
        normal.push_str(ending);
    }
    normal
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(bytes: &[u8]) -> Result<String, String> {
        TextFile::decode(bytes).into_checked().map_err(|error| error.to_string())
    }

    #[test]
    fn unicode_encodings_and_line_endings_give_the_same_text() {
        for ending in ["\n", "\r\n", "\r", "\r\r\n"] {
            for mark in ["", "\u{feff}", "\u{feff}\u{feff}"] {
                let file = format!("{mark}a=Größe{ending}{ending}{mark}b=Волна{ending}\u{1a}");
                let marked = format!("\u{feff}{file}");
                let utf_16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
                for bytes in [file.clone().into_bytes(), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)] {
                    assert_eq!(text(&bytes).unwrap(), "a=Größe\n\nb=Волна\n", "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn utf_16_without_a_byte_order_mark_is_an_error_that_names_the_fix() {
        for bytes in [b"a\0=\0b\0\n\0", b"\0a\0=\0b\0\n"] {
            let error = text(bytes).unwrap_err();
            assert!(error.ends_with("UTF-16 without a byte order mark; save the file as UTF-8"), "{error}");
        }
    }

    #[test]
    fn errors_name_the_line_of_the_first_invalid_byte() {
        let expected = "line 2: the text is not valid UTF-8; save the file as UTF-8";
        for bytes in [&b"a\n\xe4\n\xe4"[..], b"a\r\xe4", b"\xef\xbb\xbfa\r\n\xe4"] {
            assert_eq!(text(bytes).unwrap_err(), expected);
        }
        assert!(text(b"a\nb\0").unwrap_err().starts_with("line 2: the line has a NUL byte"));
    }

    #[test]
    fn entries_skip_comments_even_if_they_are_not_valid_text() {
        let file = TextFile::decode(b"# gepr\xfcft\r\n\r\n one\xc2\xa0\r\ntw\xf6");
        let entries: Vec<_> = file.entries().map(|line| line.check(line.text).map_err(|error| error.line)).collect();
        assert_eq!(entries, [Ok("one"), Err(4)]);
    }

    #[test]
    fn declared_encoding_applies_only_to_files_that_are_not_unicode() {
        let declared = |bytes: &[u8], label| TextFile::decode_xml(bytes, label)?.into_checked();
        assert_eq!(declared(b"\xc2\xee\xeb\xed\xe0", "windows-1251").unwrap(), "Волна");
        assert_eq!(declared("Волна".as_bytes(), "windows-1251").unwrap(), "Волна");
        assert_eq!(declared(b"plain", "runes").unwrap(), "plain");
        assert!(declared(b"\xe4", "runes").unwrap_err().reason.contains("\"runes\" is not supported"));
        assert_eq!(declared(b"a\n\xe4b", "UTF-16").unwrap_err().line, 2);
    }
}
