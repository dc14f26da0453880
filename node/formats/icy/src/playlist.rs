//! Parses M3U and PLS files, for relays and for the import of playlists.

#[cfg(test)]
mod tests;

use autoradio_text::{InvalidValue, file, invalid};

use crate::charset;

/// The most entries that are read of one file. The limit bounds memory, and is ten times what a playlist can hold.
pub const ENTRIES_MAX: usize = 100_000;
/// The maximum size of an imported file. It is enough for 10,000 tracks with their titles, in UTF-16.
pub const FILE_BYTES_MAX: usize = 8 << 20;
/// The URL schemes with which players name files.
const FILE_SCHEMES: [&str; 5] = ["file", "smb", "cifs", "afp", "nfs"];
const AUDIO_EXTENSIONS: [&str; 6] = ["mp3", "m4a", "flac", "ogg", "opus", "wav"];
/// How the playlists in XML begin, and web pages.
const MARKUP_STARTS: [&str; 6] = ["<?xml", "<?wpl", "<asx", "<playlist", "<!doctype", "<html"];
/// Ctrl-Z, which `copy` on Windows appends to a text file.
const END_OF_FILE_MARK: char = '\u{1a}';

/// What an entry names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Location<'a> {
    Path(&'a str),
    /// The path of a URL such as `file:///a%20b.mp3`, still percent-encoded. The host is left out, because it may come
    /// with a password.
    FileUrl(&'a str),
    Stream,
}

impl<'a> Location<'a> {
    #[must_use]
    pub fn parse(entry: &'a str) -> Self {
        match entry.split_once(':') {
            Some((scheme, rest)) if FILE_SCHEMES.iter().any(|known| scheme.eq_ignore_ascii_case(known)) => {
                let after_host = |rest: &'a str| rest.find('/').map_or("", |at| &rest[at..]);
                Self::FileUrl(rest.strip_prefix("//").map_or(rest, after_host))
            }
            // A single letter is a Windows drive.
            Some((scheme, rest)) if scheme.len() > 1 && rest.starts_with("//") => Self::Stream,
            _ => Self::Path(entry),
        }
    }
}

/// Reads the entries of a file that a user has saved, in playing order. `is_known` tells whether a file or a folder of
/// the library has a name, which helps to guess a legacy charset.
///
/// # Errors
/// The file has another format, or too many entries.
pub fn read(bytes: &[u8], is_known: &dyn Fn(&str) -> bool) -> Result<Vec<String>, InvalidValue> {
    let mut text = charset::decode_unicode_playlist(bytes);
    // Some programs cut a title inside a character, which does not spoil the paths.
    let has_damaged_entry = entries(&text).iter().any(|entry| entry.contains(char::REPLACEMENT_CHARACTER));
    if has_damaged_entry && !bytes.starts_with(charset::UTF_8_BOM) {
        let names = |text: &str| {
            text.split(['/', '\\', '\n', '=', '"'])
                .map(file::trim)
                .filter(|name| !name.is_ascii() && is_known(name))
                .count()
        };
        text = charset::decode_playlist_by_matches(bytes, &names);
    }
    let first = lines(&text).next().unwrap_or_default().to_ascii_lowercase();
    if text.contains('\0') || MARKUP_STARTS.iter().any(|start| first.starts_with(start)) {
        return Err(invalid!("this is not an M3U or PLS file; export the playlist in one of these formats"));
    }
    let entries = entries(&text);
    if entries.len() > ENTRIES_MAX {
        return Err(invalid!("the file has more than {ENTRIES_MAX} entries; give the playlist folders instead"));
    }
    Ok(entries.into_iter().map(str::to_owned).collect())
}

/// The lines that are not blank. Old Macintosh programs end lines with a carriage return alone, and joined files have a
/// byte order mark in the middle.
pub fn lines(text: &str) -> impl Iterator<Item = &str> {
    let trimmed =
        text.split(['\r', '\n']).map(|line| line.trim_matches(|c| file::is_blank(c) || c == END_OF_FILE_MARK));
    trimmed.filter(|line| !line.is_empty())
}

/// The entries in playing order, without enclosing quotes. The content determines the format. It stops at one entry
/// more than [`ENTRIES_MAX`].
#[must_use]
pub fn entries(text: &str) -> Vec<&str> {
    if lines(text).any(|line| line.eq_ignore_ascii_case("[playlist]")) {
        return numbered_values(text, "file");
    }
    let entries = lines(text).filter(|line| !is_comment(line)).map(unquoted);
    entries.filter(|entry| !entry.is_empty()).take(ENTRIES_MAX + 1).collect()
}

/// The values of keys such as `File1` and `File2`, in the order of their numbers. A key without a number comes last.
#[must_use]
pub fn numbered_values<'a>(text: &'a str, key: &str) -> Vec<&'a str> {
    let entry = |line: &'a str| {
        let (name, value) = line.split_once('=')?;
        let (word, number) = name.split_at_checked(key.len())?;
        let number = if number.trim().is_empty() { u64::MAX } else { number.trim().parse().ok()? };
        let value = unquoted(file::trim(value));
        (word.eq_ignore_ascii_case(key) && !value.is_empty()).then_some((number, value))
    };
    let mut entries = Vec::from_iter(lines(text).filter_map(entry).take(ENTRIES_MAX + 1));
    entries.sort_by_key(|(number, _)| *number);
    entries.into_iter().map(|(_, value)| value).collect()
}

/// A line that starts with `#` is a comment, unless it is a relative path such as `#1 Hit.mp3`.
fn is_comment(line: &str) -> bool {
    let Some(rest) = line.strip_prefix('#') else { return false };
    let is_tag = rest.get(..3).is_some_and(|start| start.eq_ignore_ascii_case("EXT"));
    let first_name = rest.split(['/', '\\']).next().unwrap_or_default();
    let is_name = first_name.starts_with(|c: char| !c.is_whitespace() && c != '.') && !first_name.contains(':');
    let extension = rest.rsplit_once('.').map_or("", |(_, extension)| extension);
    is_tag || !is_name || !AUDIO_EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known))
}

fn unquoted(entry: &str) -> &str {
    let inner = entry.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    inner.filter(|inner| !inner.contains('"')).unwrap_or(entry)
}
