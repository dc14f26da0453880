use super::*;
use crate::{TagError, from_ffmetadata};

#[test]
fn vorbis_comments_are_read_in_each_container() {
    let fields = ["ARTIST=Ann", "artist=Bob", "TITLE=One", "PUBLISHER=Other", "LABEL=Acme", "DATE=2001-03-04"];
    let list = comments(&fields);
    for file in [
        flac(&fields, &[]),
        ogg(&[&[b"\x7fFLAC\x01\0\0\x01", &flac(&fields, &[])[..]].concat()]),
        ogg(&[&padded(b"\x01vorbis", 30), &[b"\x03vorbis", &list[..], b"\x01"].concat(), b"\x05vorbis"]),
        ogg(&[&padded(b"OpusHead", 19), &[b"OpusTags", &list[..]].concat()]),
        ogg(&[&padded(b"Speex   ", 80), &list]),
    ] {
        let tags = read(&[&file]);
        assert_eq!((shown(&tags).as_str(), tags.label.as_str(), tags.year), ("Ann|Bob: One", "Acme", Some(2001)));
    }
}

/// Navidrome issue 308.
#[test]
fn id3_before_flac_hides_nothing() {
    let id3 = id3v2(3, &[("TIT2", b"\0Old"), ("TPE1", b"\0Ann")]);
    let tags = read(&[&id3, &flac(&["TITLE=New"], &[(4, PNG), (3, JPEG)])]);
    assert_eq!(shown(&tags), "Ann: New");
    assert_eq!(tags.cover.unwrap().data, JPEG);
}

#[test]
fn flac_with_a_wrong_block_size_and_legacy_text_is_read() {
    let mut file = flac(&["ARTIST=Zo?", "TITLE=One"], &[(3, JPEG)]);
    let letter = file.iter().position(|byte| *byte == b'?').unwrap();
    file[letter] = 0xeb;
    file[45] = 9;
    let tags = read(&[&file]);
    assert_eq!((shown(&tags).as_str(), tags.cover.is_some()), ("Zoë: One", true));
}

#[test]
fn ogg_picture_may_span_pages_between_those_of_another_stream() {
    use data_encoding::BASE64;
    let data = padded(JPEG, 10_000);
    let block = BASE64.encode(&[&be(3)[..], &[0; 24], &be(data.len()), &data].concat());
    let list = comments(&[&format!("METADATA_BLOCK_PICTURE={block}"), "TITLE=One"]);
    let mut video = ogg(&[b"\x80theora"]);
    video[5] = 2;
    video[14] = 1;
    let tags = read(&[&video, &ogg(&[b"Speex"]), &video, &ogg(&[&list])]);
    assert_eq!((tags.title.as_str(), tags.cover.unwrap().data), ("One", data));
}

#[test]
fn mp4_items_are_read() {
    let isrc =
        [atom(b"mean", b"\0\0\0\0com.apple.iTunes"), atom(b"name", b"\0\0\0\0ISRC"), mp4_data(1, b"USRC17607839")];
    let tags = read(&[&mp4(&[
        atom(b"\xa9ART", &[mp4_data(1, b"Ann"), mp4_data(1, b"Bob")].concat()),
        atom(b"\xa9nam", &mp4_data(1, b"One")),
        atom(b"gnre", &mp4_data(0, &[0, 18])),
        atom(b"trkn", &mp4_data(0, &[0, 0, 0, 3, 0, 9, 0, 0])),
        atom(b"covr", &mp4_data(14, JPEG)),
        atom(b"----", &isrc.concat()),
    ])]);
    assert_eq!(shown(&tags), "Ann|Bob: One");
    assert_eq!((tags.genre.as_str(), tags.track_number, tags.isrc.as_str()), ("Rock", Some(3), "USRC17607839"));
    assert_eq!(tags.cover.unwrap().format, crate::ImageFormat::Jpeg);
}

#[test]
fn ape_tag_is_read_behind_each_codec() {
    let tag =
        ape(&[("Artist", b"Ann\0Bob"), ("TITLE", b"Caf\xe9"), ("Cover Art (Front)", &[b"a.png\0", JPEG].concat())]);
    for audio in [&mp3()[..], b"wvpk....", b"MAC ....", b"MPCK....", b"MP+....."] {
        let tags = read(&[audio, &tag]);
        assert_eq!(shown(&tags), "Ann|Bob: Café");
        assert_eq!(tags.cover.unwrap().data, JPEG);
    }
}

#[test]
fn wav_prefers_id3_then_cart_then_info() {
    let cart = chunk("cart", &padded(&[b"0101", &padded(b"Cart", 64)[..], b"Bob"].concat(), 2_048));
    let chunks = [info(b"Ann\0", b"Info\0"), cart, chunk("id3 ", &id3v2(3, &[("TIT2", b"\0Id3")]))];
    let found = [1, 2, 3].map(|count| shown(&read(&[&wav(&chunks[..count])])));
    assert_eq!(found, ["Ann: Info", "Bob: Cart", "Bob: Id3"]);
}

#[test]
fn chunks_are_found_behind_samples_of_any_layout() {
    let tag = info(b"Ann", b"One");
    let ds64 = chunk("ds64", &padded(&[&[0; 8][..], &le(4)].concat(), 28));
    assert_eq!(shown(&read(&[b"RF64\xff\xff\xff\xffWAVE", &ds64, b"data\xff\xff\xff\xff....", &tag])), "Ann: One");
    assert_eq!(shown(&read(&[b"RIFF\0\0\0\0WAVEdata\x03\0\0\0...", &tag])), "Ann: One");
    let id3 = id3v2(3, &[("TPE1", b"\0Ann")]);
    assert_eq!(shown(&read(&[b"FORM\0\0\0\0AIFFNAME\0\0\0\x03One\0ID3 ", &be(id3.len()), &id3])), "Ann: One");
}

#[test]
fn other_containers_are_unsupported() {
    let attached = [b"\x1a\x45\xdf\xa3", &id3v2(3, &[("TIT2", b"\0Attached")])[..]].concat();
    for file in [&b""[..], b"\x30\x26\xb2\x75\x8e\x66\xcf\x11", &attached, &ogg(&[b"\x80theora"])] {
        assert!(matches!(crate::read(Cursor::new(file)), Err(TagError::Unsupported)));
    }
    assert_eq!(read(&[&mp3()]), FileTags::default());
}

#[test]
fn ffmpeg_s_names_of_all_formats_are_understood() {
    let id3 = ";FFMETADATA1\nalbum_artist=Ann\ntitle=One\nalbum=First\npublisher=Acme\nTSRC=US-RC1-76-07839\n";
    let vorbis = ";FFMETADATA1\nARTIST=Ann\nTITLE=One\nALBUM=First\nLABEL=Acme\nISRC=USRC17607839";
    for output in [id3, vorbis] {
        let tags = from_ffmetadata(output.as_bytes());
        assert_eq!([shown(&tags), tags.album, tags.label, tags.isrc], ["Ann: One", "First", "Acme", "USRC17607839"]);
    }
}

#[test]
fn escaped_text_and_sections_cannot_add_a_field() {
    let tags =
        from_ffmetadata(b"artist=A\\=B\\;C\\\\\ntitle=Caf\xe9\nlyrics=la\\\nalbum\\=Wrong\n[CHAPTER]\nalbum=Wrong\n");
    assert_eq!([shown(&tags), tags.album], ["A=B;C\\: Café", ""]);
}
