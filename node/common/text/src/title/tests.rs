use proptest::prelude::*;

use super::*;

#[test]
fn text_is_cleaned() {
    for (given, clean) in [
        ("Guns N' Roses - Don't  Cry", "Guns N' Roses - Don't  Cry"),
        (" a\r\nb\u{2028}c\u{9b}\0", "a b c"),
        ("a\u{202e}b\u{2066}", "ab"),
        ("Rockin';StreamUrl='x", "Rockin’;StreamUrl=’x"),
        ("a'\u{202e};b=\u{feff}'", "a’;b=’"),
        ("A\u{1f}http://a.test/", "A http://a.test/"),
    ] {
        assert_eq!(Title::from(given).encoded(), clean);
    }
}

#[test]
fn long_text_is_truncated_and_a_long_url_is_dropped() {
    let title = Title::new(&"日".repeat(100_000), &"x".repeat(Title::MAX_BYTES + 1));
    assert_eq!(title.encoded(), "日".repeat(341));
    assert_eq!(Title::new("", "http://a.test/';\r\n").url(), "http://a.test/%27;");
}

#[test]
fn stored_title_is_cleaned_when_read() {
    // MessagePack's fixstr and bin 8.
    for stored in [&b"\xa7a';\x1b\x1f/b"[..], b"\xc4\x07a';\x1b\x1f/b"] {
        let title: Title = rmp_serde::from_slice(stored).unwrap();
        assert_eq!((title.text(), title.url()), ("a’;", "/b"));
    }
    assert_eq!(serde_json::from_str::<Title>(r#""a\nb""#).unwrap().text(), "a b");
    assert_eq!(rmp_serde::to_vec(&Title::new("a", "/b")).unwrap(), b"\xa4a\x1f/b");
}

#[test]
fn tags_survive_encoding_and_stay_out_of_the_text_and_the_url() {
    let tags =
        Tags { artist: "A - B", title: "C", album: "D\u{1f}\nE", label: &"é".repeat(200), isrc: "us-rc1-76-07839" };
    let title = Title::decode(Title::new("A - B - C", "/u").with_tags(tags).encoded().as_bytes());
    assert_eq!((title.text(), title.url()), ("A - B - C", "/u"));
    assert_eq!(title.tags(), Tags { album: "D E", label: &"é".repeat(128), isrc: "USRC17607839", ..tags });
    assert_eq!(title.without_url().encoded(), "A - B - C");
}

#[test]
fn missing_artist_and_title_come_from_the_text() {
    for (text, given, expected) in [
        ("A - B - C", ("", ""), ("A", "B - C")),
        ("Jingle", ("", ""), ("", "Jingle")),
        ("A - B", ("", "A - B"), ("A", "B")),
        ("A - B - C", ("A - B", ""), ("A - B", "C")),
        ("A - B - C", ("", "C"), ("A - B", "C")),
        ("Song", ("A", ""), ("A", "Song")),
        ("A", ("A", ""), ("A", "")),
    ] {
        let title = Title::from(text).with_tags(Tags { artist: given.0, title: given.1, ..Tags::default() });
        assert_eq!((title.tags().artist, title.tags().title), expected, "{text} {given:?}");
    }
}

#[test]
fn redundant_tags_and_an_invalid_isrc_are_not_encoded() {
    let tags = Tags { artist: "A", title: "B", isrc: "not known", ..Tags::default() };
    assert_eq!(Title::from("A - B").with_tags(tags).encoded(), "A - B");
}

#[test]
fn exact_title_with_a_dash_gets_no_artist() {
    let exact = |text, artist, title| {
        let title = Title::new(text, "/u").with_exact_tags(Tags { artist, title, album: "C", ..Tags::default() });
        assert_eq!(Title::decode(title.with_play_id(5).encoded().as_bytes()), title.with_play_id(5));
        title
    };
    for text in ["Suite - Prelude", "Suite – Prelude", "Prelude"] {
        assert_eq!(exact(text, "", text).tags(), Tags { title: text, album: "C", ..Tags::default() });
    }
    assert_eq!(exact("A - B", "A", "B").encoded(), "A - B\u{1f}/u\u{1f}\u{1f}\u{1f}C");
}

#[test]
fn play_id_changes_nothing_that_listeners_see() {
    let plain = Title::new("A - B", "/u");
    let played = Title::decode(plain.with_play_id(1).with_play_id(u64::MAX).encoded().as_bytes());
    assert_eq!((plain.play_id(), played.play_id()), (None, Some(u64::MAX)));
    assert_eq!((played.text(), played.url(), played.tags()), (plain.text(), plain.url(), plain.tags()));
    assert_eq!(played.without_url(), plain.without_url());
    assert!(Title::default().with_play_id(1).is_empty());
}

proptest! {
    #[test]
    fn every_title_is_clean_and_survives_encoding(
        padding in 0usize..=1,
        text in "[a日 ';=\\n\\x1f\u{202e}\u{3000}]{0,30}",
        url in "[a ';=\\n\\x1f\u{202e}]{0,10}",
    ) {
        let title = Title::new(&("x".repeat(padding * (Title::MAX_BYTES - 8)) + &text), &url);
        for part in [title.text(), title.url()] {
            prop_assert!(part.len() <= Title::MAX_BYTES && !part.contains(is_unsafe));
            prop_assert!(!part.contains("';") && !part.contains("='"));
        }
        prop_assert_eq!(Title::decode(title.encoded().as_bytes()), title);
    }
}

#[test]
fn insert_travels_with_a_title_and_changes_nothing_that_listeners_see() {
    let insert = InsertPlay {
        id: u64::MAX,
        planned_ms: 1_000,
        due_ms: Some(5),
        playlist: "spots".into(),
        clock: String::new(),
        track: "0123".into(),
        title: "Bakery".into(),
    };
    let song = Title::new("A - B", "https://a.example/").with_play_id(7).with_playlist("hits");
    assert_eq!((song.playlist(), song.insert()), ("hits", None));
    for before in [song, Title::from("A"), Title::default()] {
        for insert in [insert.clone(), InsertPlay::default()] {
            let during = before.with_insert(&InsertPlay { title: "earlier".into(), ..insert.clone() });
            let during = during.with_insert(&insert);
            assert_eq!(Title::decode(during.encoded().as_bytes()), during);
            assert_eq!((during.insert(), during.without_insert()), (Some(insert), before.clone()));
            assert_eq!((during.text(), during.url(), during.tags()), (before.text(), before.url(), before.tags()));
            assert_eq!((during.is_empty(), during.without_url()), (before.is_empty(), before.without_url()));
            assert!(during.changes_only_insert(Some(&before)) && before.changes_only_insert(Some(&during)));
            assert!(!during.changes_only_insert(Some(&"C".into())) && !before.changes_only_insert(Some(&before)));
            assert_eq!(during.changes_only_insert(None), before.is_empty());
        }
    }
}

#[test]
fn names_cannot_add_fields_to_a_title() {
    let insert = InsertPlay { playlist: "a\u{1f}b".into(), title: "x".repeat(5_000), ..InsertPlay::default() };
    let title = Title::from("A").with_play_id(1).with_playlist("c\u{1f}1\u{1f}2");
    assert_eq!((title.playlist(), title.insert()), ("c 1 2", None));
    let found = title.with_insert(&insert).insert().unwrap();
    assert_eq!((found.playlist.as_str(), found.clock.as_str(), found.title.len()), ("a b", "", Tags::MAX_BYTES));
}
