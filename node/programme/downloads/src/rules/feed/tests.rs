use jiff::{
    Timestamp,
    tz::{Offset, TimeZone},
};
use proptest::{collection::btree_set, prelude::*, sample::select, test_runner::RngSeed};

use super::*;
use crate::rules::example::NOON_MS;

fn item(file: &str, date: &str) -> String {
    format!(r#"<item><title>Q & A</title><pubDate>{date}</pubDate><enclosure url="{file}" type="audio/mpeg"/></item>"#)
}

fn rss(items: &[String]) -> String {
    format!("\n<?xml version=\"1.0\"?><rss><channel><pubDate>x</pubDate>{}</channel></rss>", items.concat())
}

fn url(feed: &str) -> String {
    newest(feed.as_bytes(), "UTF-8", NOON_MS).unwrap().episode.url
}

#[test]
fn date_decides_and_not_the_position() {
    let (old, new) = (item("old", "Tue, 05 Jan 2027 11:30:00 +0100"), item("new", "Tue, 05 Jan 2027 11:00:00 GMT"));
    assert_eq!([url(&rss(&[old.clone(), new.clone()])), url(&rss(&[new, old]))], ["new", "new"]);
    assert_eq!(url(&rss(&[item("first", ""), item("second", "")])), "first");
    let [odd, a, b] = [item("odd", "gestern"), item("a", "01 Jan 2027"), item("b", "02 Jan 2027")];
    assert_eq!(url(&rss(&[odd.clone(), b.clone(), a.clone()])), "odd");
    assert_eq!([url(&rss(&[a.clone(), b.clone(), odd.clone()])), url(&rss(&[b, a, odd]))], ["odd", "b"]);
}

#[test]
fn episode_with_next_months_date_hides_no_other() {
    let feed = rss(&[item("wrong", "05 Feb 2027 09:00 GMT"), item("early", "05 Jan 2027 12:05 GMT")]);
    let found = newest(feed.as_bytes(), "UTF-8", NOON_MS).unwrap();
    assert_eq!((found.episode.url.as_str(), found.has_future_episode), ("early", true));
}

#[test]
fn default_maximum_age_follows_the_rhythm_of_the_feed() {
    let max_age_days = |days_of_december: &[u32]| {
        let items = Vec::from_iter(days_of_december.iter().map(|day| item("a", &format!("{day} Dec 2026 09:00 GMT"))));
        let mut download = autoradio_machine::library::Download::default();
        download.state.episode_interval_s = newest(rss(&items).as_bytes(), "UTF-8", NOON_MS).unwrap().interval_s;
        download.max_age_s() / 86_400
    };
    let (weekly, with_bonus, weekdays) = (&[29, 22, 15][..], &[1, 8, 15, 16, 22, 29][..], &[14, 11, 10, 9, 8, 7][..]);
    assert_eq!([weekly, with_bonus, weekdays, &[9, 9, 9], &[9]].map(max_age_days), [8, 8, 1, 1, 1]);
}

#[test]
fn feed_whose_order_is_unknown_is_refused() {
    let error = newest(rss(&[item("a", "last week"), item("b", "today")]).as_bytes(), "UTF-8", NOON_MS).unwrap_err();
    assert!(error.to_string().contains("\"last week\""), "{error}");
    let only = newest(rss(&[item("a", "today")]).as_bytes(), "UTF-8", NOON_MS).unwrap().episode;
    assert!(only.published_ms(None, NOON_MS).is_err() && only.published_ms(Some(7), NOON_MS).unwrap() == 7);
}

#[test]
fn address_follows_the_charset_and_the_bases() {
    let entry =
        b"<feed xml:base='/a/'><entry xml:base='b/'><link rel='enclosure' href='M\xfcnchen.mp3'/></entry></feed>";
    for (declaration, charset) in [("<?xml version='1.0' encoding='ISO-8859-1'?>", "UTF-8"), ("", "latin1")] {
        let episode = newest(&[declaration.as_bytes(), entry].concat(), charset, NOON_MS).unwrap().episode;
        let url = episode.file_url(&"https://a.example/x/feed".parse().unwrap()).unwrap();
        assert_eq!(url.as_str(), "https://a.example/a/b/M%C3%BCnchen.mp3");
    }
}

#[test]
fn atom_entry_gives_its_audio_and_not_its_page_or_picture() {
    let feed = r#"<feed><entry><updated>2027-01-05T11:00:00Z</updated><published>2026-01-01T00:00:00Z</published>
        <link rel="enclosure" href="corrected.mp3"/></entry>
        <entry><published><![CDATA[2027-01-04T00:00:00Z]]></published><content><p>a<br>b</p></content>
        <link href="page"/><link rel="enclosure" type="image/png" href="cover"/>
        <link rel="enclosure" type="audio/mp4" href="a.m4a?x=1&amp;y=2&z=3"/></entry></feed>"#;
    assert_eq!(url(feed), "a.m4a?x=1&y=2&z=3");
    let wide = Vec::from_iter(format!("\u{feff}{feed}").encode_utf16().flat_map(u16::to_le_bytes));
    assert!(is_document(&wide) && newest(&wide, "UTF-8", NOON_MS).is_ok());
}

#[test]
fn document_without_an_episode_is_an_error() {
    let error = |text: &str| newest(text.as_bytes(), "UTF-8", NOON_MS).unwrap_err().to_string();
    assert!(error("<!DOCTYPE html><html><body>Please log in</body></html>").contains("web page"));
    assert!(error(&rss(&["<item><title>A post</title></item>".into()])).contains("no episode with audio"));
    assert!(error(rss(&[item("old", "")]).trim_end_matches("</channel></rss>")).contains("incomplete"));
}

#[test]
fn new_token_in_the_url_is_no_new_episode() {
    let identity =
        |file, date| newest(rss(&[item(file, date)]).as_bytes(), "UTF-8", NOON_MS).unwrap().episode.identity();
    let (ten, eleven) = ("05 Jan 2027 10:00 GMT", "05 Jan 2027 11:00 GMT");
    assert_eq!(identity("https://a.example/a.mp3?t=1", ten), identity("https://a.example/a.mp3?t=2", ten));
    assert_ne!(identity("https://a.example/a.mp3", ten), identity("https://a.example/a.mp3", eleven));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(110), ..ProptestConfig::default() })]

    #[test]
    fn newest_episode_is_found_in_any_order_and_never_seems_younger(
        ages_min in btree_set(0..100_000_u64, 1..12).prop_map(Vec::from_iter).prop_shuffle(),
        form in select(vec!["%a, %d %b %Y %T", "%A, %B %-d, %Y %-I:%M %p", "%a %b %e %T %Y", "%FT%T", "%d.%m.%Y %R"]),
        (zone, offset_min) in select(vec![
            (" GMT", 0), ("+05:45", 345), (" -0800", -480), (" CEST", 120), (" AEDT", 660), (" NZDT", 780), (" CST", -360),
            (" IST", 330), (" IST", 60), (" FJT", 720), (" CLT", -240),
        ]),
    ) {
        let clock = TimeZone::fixed(Offset::from_seconds(offset_min * 60).unwrap());
        let time_ms = |age_min: &u64| NOON_MS - age_min * 60_000;
        let local = |age_min| clock.to_datetime(Timestamp::from_millisecond(time_ms(age_min).cast_signed()).unwrap());
        let items = ages_min.iter().map(|age| item(&age.to_string(), &format!("{}{zone}", local(age).strftime(form))));
        let found = newest(rss(&Vec::from_iter(items)).as_bytes(), "UTF-8", NOON_MS).unwrap().episode;
        let youngest = ages_min.iter().min().unwrap();
        prop_assert_eq!(&found.url, &youngest.to_string());
        prop_assert!(found.published_ms(None, NOON_MS).unwrap() <= time_ms(youngest));
        prop_assert_eq!(found.published_ms(Some(time_ms(youngest)), NOON_MS).unwrap(), time_ms(youngest));
    }

    #[test]
    fn no_date_and_no_cut_panics(date in "([0-9]{0,6}[-+:./ é]?(Jan|pm|T|CST)?){0,8}", length in 0..200_usize) {
        let feed = rss(&[item("a", &date)]);
        let whole = newest(feed.as_bytes(), "UTF-8", NOON_MS).unwrap().episode;
        prop_assert!(whole.published_ms(None, NOON_MS).unwrap_or(0) <= NOON_MS);
        prop_assert!(newest(&feed.as_bytes()[..length.min(feed.len() - 1)], "UTF-8", NOON_MS).is_err());
    }
}
