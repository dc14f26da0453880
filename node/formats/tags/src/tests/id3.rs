use std::io::Write;

use super::*;
use crate::{Cover, ImageFormat};

#[test]
fn all_fields_are_read_in_each_version() {
    let texts: [&[u8]; 9] = [
        b"\0Ann",
        b"\0One",
        b"\0First",
        b"\0Acme",
        b"\0US-RC1-76-07839",
        b"\0(17)",
        b"\x001999",
        b"\x003/12",
        b"\0Bob",
    ];
    let expected = FileTags {
        artists: vec!["Ann".into()],
        title: "One".into(),
        album: "First".into(),
        label: "Acme".into(),
        isrc: "USRC17607839".into(),
        genre: "Rock".into(),
        year: Some(1999),
        track_number: Some(3),
        composer: "Bob".into(),
        cover: None,
    };
    for (version, ids) in [
        (2, "TP1 TT2 TAL TPB TRC TCO TYE TRK TCM"),
        (3, "TPE1 TIT2 TALB TPUB TSRC TCON TYER TRCK TCOM"),
        (4, "TPE1 TIT2 TALB TPUB TSRC TCON TDRC TRCK TCOM"),
    ] {
        assert_eq!(read(&[&id3v2(version, &Vec::from_iter(ids.split(' ').zip(texts))), &mp3()]), expected);
    }
}

#[test]
fn each_field_comes_from_the_best_tag_that_has_it() {
    let gain = id3v2(3, &[("TXXX", b"\0replaygain_track_gain\0-6 dB"), ("TPE1", b"\0 "), ("TPE2", b"\0Various")]);
    let tags =
        read(&[&gain, &mp3(), &ape(&[("Title", b"Long")]), b"LYRICSBEGIN000011LYRICS200", &id3v1(b"Ann", b"Lo")]);
    assert_eq!(shown(&tags), "Ann: Long");
    assert_eq!(
        (tags.year, tags.track_number, tags.genre.as_str(), tags.album.as_str()),
        (Some(2001), Some(7), "Rock", "")
    );
    assert_eq!(shown(&read(&[&gain, &mp3()])), "Various: ");
}

/// Navidrome issue 2623.
#[test]
fn all_artists_are_kept_in_order() {
    let tag = id3v2(4, &[("TPE1", b"\x03Bob\0AC/DC\0bob\0"), ("TPE1", b"\x01\xff\xfeA\0\0\0\xfe\xff\0B")]);
    assert_eq!(read(&[&tag, &mp3()]).artists, ["Bob", "AC/DC", "A", "B"]);
    let many: String = (0..500).map(|number| format!("\0{number}")).collect();
    assert_eq!(read(&[&id3v2(4, &[("TPE1", many.as_bytes())]), &mp3()]).artists.len(), FileTags::ARTISTS_MAX);
}

#[test]
fn first_valid_isrc_is_taken() {
    for text in ["\0none\0USRC17607839\0GBAYE0000351", "\0USRC17607839/GBAYE0000351", "\0ISRC US RC1 76 07839"] {
        assert_eq!(read(&[&id3v2(4, &[("TSRC", text.as_bytes())]), &mp3()]).isrc, "USRC17607839");
    }
}

/// Navidrome issue 503.
#[test]
fn numeric_genres_get_their_names() {
    for (text, name) in [
        ("(9)", "Metal"),
        ("9", "Metal"),
        ("(9)(17)", "Metal"),
        ("(9)Doom", "Doom"),
        ("(RX)", "Remix"),
        ("(255)", ""),
        ("80s", "80s"),
    ] {
        assert_eq!(read(&[&id3v2(3, &[("TCON", format!("\0{text}").as_bytes())]), &mp3()]).genre, name);
    }
}

/// lofty issues 452 and 462, and the value with a line break in LibreTime issue 1157.
#[test]
fn year_is_found_in_any_form_of_date() {
    for (text, year) in [("20010304", Some(2001)), ("4/3/2001", Some(2001)), ("\n2020", Some(2020)), ("0000", None)] {
        let tags = read(&[&id3v2(4, &[("TDRC", format!("\0{text}").as_bytes()), ("TIT2", b"\0One")]), &mp3()]);
        assert_eq!((tags.year, tags.title.as_str()), (year, "One"));
    }
}

/// lofty issues 204, 211, 306, 458 and 492, and LibreTime issue 610.
#[test]
fn bad_frame_costs_no_other_frame() {
    let frames = [
        frame(3, "UFID", b"\0"),
        frame(3, "RVA2", b"SeratoGain"),
        frame(3, "TALB", b""),
        frame(3, "TCOM", b"\x09?"),
        frame(3, "APIC", b"\0image"),
        frame(3, "TPE1", b"\x01\xff\xfeA\0n\0n\0\0"),
        frame(3, "TIT2", b"\x01O\0n\0e\0"),
        b"TCON\x7f\0\0\0\0\0junk".to_vec(),
    ];
    assert_eq!(shown(&read(&[&id3v2_around(3, 0, &frames.concat()), &mp3()])), "Ann: One");
}

#[test]
fn unusual_layouts_are_read() {
    let title = frame(3, "TIT2", b"\0One");
    let mut zlib = flate2::write::ZlibEncoder::new(be(4).to_vec(), flate2::Compression::fast());
    zlib.write_all(b"\0One").unwrap();
    let mut compressed = frame(3, "TIT2", &zlib.finish().unwrap());
    compressed[9] = 0x80;
    let appended = [&id3v2_around(4, 0x10, &title)[..], b"3DI\x04\0\x10", &synchsafe(title.len())].concat();
    for (layout, file) in [
        ("extended header", [id3v2_around(3, 0x40, &[&padded(&be(6), 10)[..], &title].concat()), mp3()]),
        ("unsynchronized", [id3v2_around(3, 0x80, &[b"PRIV\0\0\0\x02\0\0\xff\0\xe0", &title[..]].concat()), mp3()]),
        ("sizes of iTunes", [id3v2_around(4, 0, &[frame(3, "COMM", &[b'a'; 300]), title.clone()].concat()), mp3()]),
        ("compressed", [id3v2_around(3, 0, &compressed), mp3()]),
        ("second tag", [[id3v2(3, &[]), vec![0; 9], id3v2_around(3, 0, &title)].concat(), mp3()]),
        ("junk before the tag", [[b"junk".to_vec(), id3v2_around(3, 0, &title)].concat(), mp3()]),
        ("appended", [mp3(), appended]),
    ] {
        assert_eq!(read(&[&file.concat()]).title, "One", "{layout}");
    }
}

#[test]
fn front_cover_is_preferred_and_its_label_is_ignored() {
    let cover = |pictures: &[(u8, &[u8])]| {
        let frames: Vec<_> = pictures.iter().flat_map(|(kind, data)| frame(3, "APIC", &apic(*kind, data))).collect();
        read(&[&id3v2_around(3, 0, &frames), &mp3()]).cover
    };
    let jpeg = Some(Cover { data: JPEG.to_vec(), format: ImageFormat::Jpeg });
    assert_eq!(cover(&[(4, PNG), (0, PNG), (3, JPEG), (3, PNG)]), jpeg);
    assert_eq!(cover(&[(4, PNG), (0, JPEG)]), jpeg);
    assert_eq!(cover(&[(1, PNG), (3, b"http://example.org/cover"), (8, JPEG), (4, PNG)]), jpeg);
    assert_eq!(cover(&[(1, PNG), (2, PNG)]), None);
    assert_eq!(read(&[&id3v2(2, &[("PIC", &[b"\x01PNG\x03\xff\xfea\0\0\0", JPEG].concat())]), &mp3()]).cover, jpeg);
}
