use encoding_rs::WINDOWS_1252;

use super::*;

fn read_with(bytes: &[u8], library: &[&str]) -> Vec<String> {
    read(bytes, &|name| library.contains(&name)).unwrap()
}

#[test]
fn m3u_keeps_its_order_and_its_repeats_with_any_line_ending() {
    let text = "#EXTM3U\r#EXTINF:1,a.mp3\rb.mp3\r\n\n  a.mp3 \n\u{feff}#EXTM3U\n\"..\\m\\a b.mp3\"\nb.mp3\r\n\u{1a}";
    assert_eq!(entries(text), ["b.mp3", "a.mp3", "..\\m\\a b.mp3", "b.mp3"]);
}

#[test]
fn name_may_start_like_a_comment() {
    let comments = "# was c.mp3\n#/m/c.mp3\n#../c.mp3\n#D:\\c.mp3\n#http://radio.test/c.mp3\n#note\n#\n";
    assert_eq!(entries(&format!("{comments}#1 Hit.mp3\n#Top\\a.FLAC")), ["#1 Hit.mp3", "#Top\\a.FLAC"]);
}

#[test]
fn pls_is_ordered_by_number() {
    let text =
        "[Playlist]\nFile10=c=d.mp3\nTitle10=C\nfile2 = b.mp3\nFile3=\nFile1=\"a.mp3\"\nFileSize=9\nNumberOfEntries=1";
    assert_eq!(entries(text), ["a.mp3", "b.mp3", "c=d.mp3"]);
}

#[test]
fn urls_are_files_or_streams() {
    for (entry, location) in [
        ("FILE:///m/Caf%C3%A9%20%231.mp3", Location::FileUrl("/m/Caf%C3%A9%20%231.mp3")),
        ("file:/m/a.mp3", Location::FileUrl("/m/a.mp3")),
        ("smb://dj:SECRET@nas/m/a.mp3", Location::FileUrl("/m/a.mp3")),
        ("smb://dj:SECRET@nas", Location::FileUrl("")),
        ("C://m/a.mp3", Location::Path("C://m/a.mp3")),
        ("Live: 1999/a.mp3", Location::Path("Live: 1999/a.mp3")),
        ("HTTP://radio.test/a.mp3", Location::Stream),
    ] {
        assert_eq!(Location::parse(entry), location);
    }
}

#[test]
fn other_formats_and_too_many_entries_are_rejected() {
    let error = |bytes: &[u8]| read(bytes, &|_| false).unwrap_err().to_string();
    for bytes in [&b"<?xml version=\"1.0\"?>\n<playlist/>"[..], b"ID3\x04\0\0\0\0\0\0\xff\xfb\x90"] {
        assert!(error(bytes).contains("not an M3U"), "{bytes:?}");
    }
    assert_eq!(read_with("a\n".repeat(ENTRIES_MAX).as_bytes(), &[]).len(), ENTRIES_MAX);
    assert!(error("a\n".repeat(ENTRIES_MAX + 1).as_bytes()).contains("more than 100000 entries"));
}

#[test]
fn damaged_entry_does_not_spoil_the_others_in_a_file_with_a_byte_order_mark() {
    let bytes = ["\u{feff}Ærø.mp3\n".as_bytes(), b"Caf\xe9.mp3\n"].concat();
    assert_eq!(read(&bytes, &|_| false).unwrap(), ["Ærø.mp3", "Caf\u{fffd}.mp3"]);
}

#[test]
fn unicode_is_read_with_and_without_a_byte_order_mark() {
    for text in ["a/Ærø.mp3", "\u{feff}a/Ærø.mp3"] {
        let utf_16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(text.encode_utf16().flat_map(bytes));
        for bytes in [text.into(), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)] {
            assert_eq!(read_with(&bytes, &[]), ["a/Ærø.mp3"], "{bytes:?}");
        }
    }
    assert!(read_with(b"", &[]).is_empty());
}

#[test]
fn damaged_title_does_not_change_how_the_paths_are_read() {
    assert_eq!(read_with(b"#EXTINF:1,Caf\xc3\nCaf\xc3\xa9.mp3", &[]), ["Café.mp3"]);
}

#[test]
fn legacy_charset_is_guessed() {
    let bytes = WINDOWS_1252.encode("#EXTM3U\r\n#EXTINF:1,Café\r\nBjörk\\Café 100%.mp3\r\n\r\n").0;
    assert_eq!(read_with(&bytes, &[]), ["Björk\\Café 100%.mp3"]);
}

#[test]
fn library_decides_between_legacy_charsets() {
    for names in [["Café.mp3", "èas.mp3"], ["Café.mp3", "čas.mp3"]] {
        assert_eq!(read_with(b"Caf\xe9.mp3\r\n\xe8as.mp3", &names), names);
        assert_eq!(read_with(b"[playlist]\nFile1=Caf\xe9.mp3\nFile2=\"\xe8as.mp3\"", &names), names);
    }
    assert_eq!(read_with(b"D:\\\xca\xe8\xed\xee\\1.mp3", &["Кино"]), ["D:\\Кино\\1.mp3"]);
    // The second byte of this character is a backslash.
    assert_eq!(read_with(b"a\\\x83\x5c.mp3", &["ソ.mp3"]), ["a\\ソ.mp3"]);
}
