//! The possible interpretations ("readings") of a password that a user saved or pasted.
//!
//! A space after a password is usually an accident, but it can be part of the password. Only the server can tell, so a
//! client tries each reading in turn.

use super::{LineError, TextFile, trim};

/// The possible interpretations of a password's text, such as with and without trailing spaces, most likely first.
/// There is at least one, and none is empty.
#[derive(Clone, PartialEq, Eq)]
pub struct Password {
    likely: String,
    others: Vec<String>,
}

impl std::fmt::Debug for Password {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Password").finish_non_exhaustive()
    }
}

impl Password {
    /// Builds a password from the possible interpretations of its text, ignoring empty and duplicate ones. Returns
    /// `None` if none remain.
    pub fn from_readings<'a>(readings: impl IntoIterator<Item = &'a str>) -> Option<Self> {
        let mut readings = readings.into_iter().filter(|reading| !reading.is_empty());
        let mut password = Self { likely: readings.next()?.to_owned(), others: Vec::new() };
        for reading in readings {
            if password.readings().all(|known| known != reading) {
                password.others.push(reading.to_owned());
            }
        }
        Some(password)
    }

    /// Reads a password that was typed, or passed in a variable. Returns `None` if it is empty.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        Self::from_readings([trim(text), text])
    }

    /// Reads the first line of a file. The other lines may hold anything, because password managers put notes there.
    ///
    /// # Errors
    /// The first line is empty or is not valid text.
    pub fn from_file(bytes: &[u8]) -> Result<Self, LineError> {
        let file = TextFile::decode(bytes);
        let line = file.lines().next().map_or(Ok(""), |line| line.check(line.text))?;
        // Also try the undecoded line. A script may have set the password from the same file, including its byte order
        // mark.
        let undecoded = std::str::from_utf8(bytes).ok().and_then(|text| text.lines().next());
        let undecoded = undecoded.filter(|text| !line.is_empty() && !text.contains('\0')).unwrap_or_default();
        Self::from_readings([trim(line), line, undecoded, unquoted(trim(line))]).ok_or_else(|| LineError {
            line: 1,
            reason: "the first line is empty, but it must contain the password".into(),
        })
    }

    /// The most likely interpretation of the password text. Use this value when setting a new password.
    #[must_use]
    pub fn likely(&self) -> &str {
        &self.likely
    }

    /// Other interpretations of the password text, to try if the server rejects the [likely](Self::likely) one.
    #[must_use]
    pub fn others(&self) -> &[String] {
        &self.others
    }

    /// All possible interpretations of the password's text, most likely first.
    pub fn readings(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&self.likely).chain(&self.others).map(String::as_str)
    }
}

/// Removes the enclosing quotes that `echo "PASSWORD" >FILE` writes on Windows.
fn unquoted(text: &str) -> &str {
    let pairs = [('"', '"'), ('\'', '\''), ('“', '”'), ('„', '“'), ('‘', '’')];
    pairs.into_iter().find_map(|(opening, closing)| text.strip_prefix(opening)?.strip_suffix(closing)).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn readings(bytes: &[u8]) -> Vec<String> {
        Password::from_file(bytes).unwrap().readings().map(String::from).collect()
    }

    #[test]
    fn unambiguous_file_has_one_reading() {
        for bytes in [&b"a b"[..], b"a b\n", b"a b\r\nnotes", b"a b\ngepr\xfcft", b"\xff\xfea\0 \0b\0\r\0\n\0"] {
            assert_eq!(readings(bytes), ["a b"], "{bytes:?}");
        }
    }

    #[test]
    fn exact_text_remains_a_reading() {
        assert_eq!(readings(b"pw \n"), ["pw", "pw "]);
        assert_eq!(readings("\u{feff}pw\u{a0}\n".as_bytes()), ["pw", "pw\u{a0}", "\u{feff}pw\u{a0}"]);
        assert_eq!(readings(b"\"pw\" \r\n"), ["\"pw\"", "\"pw\" ", "pw"]);
        assert_eq!(readings(b" \n"), [" "]);
        assert_eq!(Password::from_text("pw\r").unwrap().others(), ["pw\r"]);
    }

    #[test]
    fn empty_or_invalid_first_line_is_an_error() {
        for (bytes, reason) in [(&b""[..], "is empty"), (b"\xef\xbb\xbf\npw", "is empty"), (b"p\xe4ss", "UTF-8")] {
            let error = Password::from_file(bytes).unwrap_err();
            assert!(error.line == 1 && error.reason.contains(reason), "{error}");
        }
    }
}
