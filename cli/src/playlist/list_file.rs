//! Parses M3U and PLS files.

use std::{
    ffi::OsString,
    os::unix::ffi::{OsStrExt, OsStringExt},
    path::{Path, PathBuf},
};

use autoradio_icy::charset;
use autoradio_text::file::{self, LineError, TextFile};
use percent_encoding::percent_decode;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Entry {
    File(PathBuf),
    Stream(String),
}

pub(super) fn has_extension(file: &Path) -> bool {
    file.extension().is_some_and(|it| ["m3u", "m3u8", "pls"].iter().any(|known| it.eq_ignore_ascii_case(known)))
}

/// Returns the entries in playing order. The content determines the format.
pub(super) fn parse(bytes: &[u8]) -> Result<Vec<Entry>, LineError> {
    // Many players write these files in the system's legacy charset.
    let legacy = |_| TextFile::decode(charset::decode(bytes, None).as_bytes()).into_checked();
    let text = TextFile::decode(bytes).into_checked().or_else(legacy)?;
    let lines = || text.lines().map(file::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    if !lines().any(|line| line.eq_ignore_ascii_case("[playlist]")) {
        return Ok(lines().map(entry).collect());
    }
    let mut numbered: Vec<_> = lines().filter_map(pls_entry).collect();
    numbered.sort_by_key(|(number, _)| *number);
    Ok(numbered.into_iter().map(|(_, location)| entry(location)).collect())
}

/// Parses `File3=LOCATION`.
fn pls_entry(line: &str) -> Option<(u64, &str)> {
    let (key, location) = line.split_once('=')?;
    let number = key.to_ascii_lowercase().strip_prefix("file")?.trim().parse().ok()?;
    Some((number, file::trim(location))).filter(|(_, location)| !location.is_empty())
}

fn entry(location: &str) -> Entry {
    let location = location
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .filter(|rest| !rest.contains('"'))
        .unwrap_or(location);
    let path = location.replace('\\', "/");
    match path.split_once(':') {
        Some((scheme, rest)) if is_file_scheme(scheme) && rest.starts_with('/') => {
            // The host may come with a password.
            let on_host = rest.strip_prefix("//").map_or(rest, |rest| rest.find('/').map_or("", |at| &rest[at..]));
            Entry::File(percent_decoded(on_host.as_ref()))
        }
        // A single letter is a Windows drive.
        Some((scheme, rest)) if scheme.len() > 1 && rest.starts_with("//") => Entry::Stream(location.into()),
        _ => Entry::File(path.into()),
    }
}

fn is_file_scheme(scheme: &str) -> bool {
    ["file", "smb", "cifs", "afp", "nfs"].iter().any(|known| scheme.eq_ignore_ascii_case(known))
}

pub(super) fn percent_decoded(path: &Path) -> PathBuf {
    OsString::from_vec(percent_decode(path.as_os_str().as_bytes()).collect()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(paths: &[&str]) -> Vec<Entry> {
        paths.iter().map(|path| Entry::File(path.into())).collect()
    }

    #[test]
    fn m3u_is_read_in_any_encoding() {
        let text = "#EXTM3U\r\n#EXTINF:1,Café\r\nBjörk\\Café 100%.mp3\r\n\r\n";
        let utf_16: Vec<_> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let latin_1 = encoding_rs::WINDOWS_1252.encode(text).0.into_owned();
        for bytes in [text.into(), format!("\u{feff}{text}").into_bytes(), utf_16, latin_1] {
            assert_eq!(parse(&bytes).unwrap(), files(&["Björk/Café 100%.mp3"]));
        }
    }

    #[test]
    fn pls_is_ordered_by_number() {
        let text = b"[Playlist]\nFile10=c=d.mp3\nTitle10=C\nfile2 = b.mp3\nFile3=\nFile1=a.mp3\nNumberOfEntries=1\n";
        assert_eq!(parse(text).unwrap(), files(&["a.mp3", "b.mp3", "c=d.mp3"]));
    }

    #[test]
    fn web_urls_are_streams() {
        let parsed = parse(b"FILE:///m/Caf%C3%A9%20%231.mp3\nC:\\\\m\\a.mp3\nhttps://radio.test/live").unwrap();
        assert_eq!(parsed[..2], files(&["/m/Café #1.mp3", "C:/m/a.mp3"]));
        assert_eq!(parsed[2], Entry::Stream("https://radio.test/live".into()));
    }

    #[test]
    fn shares_and_quoted_paths_are_files() {
        let parsed =
            parse(b"smb://dj:SECRET@nas/m/A%20B.mp3\n\"..\\m\\a b.mp3\"\n\"file://localhost/m/c.mp3\"").unwrap();
        assert_eq!(parsed, files(&["/m/A B.mp3", "../m/a b.mp3", "/m/c.mp3"]));
    }

    #[test]
    fn binary_file_is_rejected() {
        assert!(parse(b"ID3\x04\0\0\0\0\0\0\xff\xfb\x90").is_err());
    }
}
