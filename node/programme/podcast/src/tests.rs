use std::sync::Arc;

use autoradio_machine::{
    Catalog, Mount, MountName, UniqueId,
    library::{BroadcastKey, Chapter, Clip, Episode, TrackId},
    show::{Publishing, Show},
};

use crate::*;

/// 2027-01-05T20:00Z.
const AIRED_MS: u64 = 1_799_179_200_000;
const VALID: Image = Image { width: 1_400, height: 1_400, is_rgb: true, has_alpha: false };

struct Station {
    catalog: Catalog,
    mount: MountName,
    show: Show,
}

impl Station {
    /// A complete podcast with one episode.
    fn new(settings: Mount) -> Self {
        let (mut catalog, mount) = (Catalog::default(), MountName::parse("/dj/café.mp3").unwrap());
        catalog.mounts.insert(mount.clone(), settings.into());
        let [author, language, category, email] =
            ["Radio", "en", "Kids & Family", "o&a@radio.test"].map(|text| Some(text.to_owned()));
        let show = Show {
            id: UniqueId(7),
            name: "R&B <live>".into(),
            description: "One\nTwo & three".into(),
            cover: Some("file:show.PNG".into()),
            djs: vec!["secret-login".into()],
            publishing: Publishing { podcast: true, author, language, category, email, ..Publishing::default() },
            ..Show::default()
        };
        let mut untrimmed = Clip { id: TrackId(9), ..Clip::default() };
        (untrimmed.track.bytes, untrimmed.track.levels.length_us) = (1_234, 59_600_000);
        let episode = Episode {
            aired_ms: AIRED_MS..AIRED_MS + 60_000,
            description: "<script>&amp;".into(),
            untrimmed,
            untrimmed_chapters: vec![Chapter { start_ms: 1_500, title: "\"A\"".into() }],
            ..Episode::default()
        };
        let regular_start = BroadcastKey::start_of("20270105-2000").unwrap();
        let key = BroadcastKey { show: show.id, regular_start, mount: catalog.mount_id(&mount) };
        catalog.library.episodes.insert(key, Arc::new(episode));
        Self { catalog, mount, show }
    }

    fn feed(&self) -> Feed<'_> {
        Feed { catalog: &self.catalog, mount: &self.mount, show: &self.show, now_ms: AIRED_MS + 60_000 }
    }
}

#[test]
fn every_path_is_ascii_and_leads_back_to_its_file() {
    let station = Station::new(Mount::default());
    let (Station { mount, show, .. }, episode) = (&station, &station.feed().episodes()[0]);
    let id = || "20270105-2000".to_owned();
    for (path, name, file) in [
        (feed_path(mount, show).unwrap(), "feed.xml", File::Feed),
        (cover_path(mount, show).unwrap(), "cover.png", File::Cover),
        (chapters_path(mount, show, episode), "20270105-2000.json", File::Chapters(id())),
        (
            audio_path(mount, show, episode),
            "20270105-2000-0000000000000009.mp3",
            File::Audio { episode: id(), version: TrackId(9) },
        ),
    ] {
        assert_eq!(path, format!("/api/shows/dj/caf%C3%A9.mp3/0000000000000007/{name}"));
        let expected = Address { mount: mount.clone(), show: show.id, file };
        assert_eq!(Address::parse(&path.replace("%C3%A9", "é")), Some(expected));
    }
    for rest in ["", "/", "/7/feed.xml", "/a/x/feed.xml", "/a/7/other.xml", "/a/7/1.mp3", "/a/7/covers.jpg"] {
        assert_eq!(Address::parse(&format!("/api/shows{rest}")), None, "{rest}");
    }
}

#[test]
fn feed_keeps_text_as_text_and_repeats_the_credentials() {
    let station = Station::new(Mount { private: true, ..Mount::default() });
    let xml = station.feed().to_xml("https://radio.test", "a=1&b=2", Some((0xab, "image/png"))).unwrap();
    for expected in [
        "<title>R&amp;B &lt;live&gt;</title>",
        "<description>One\nTwo &amp; three</description>",
        "<description>&lt;p&gt;&amp;#60;script&amp;#62;&amp;#38;amp;&lt;/p&gt;</description>",
        "<itunes:category text=\"Kids &amp; Family\"/>",
        "<itunes:email>o&amp;a@radio.test</itunes:email>",
        "<itunes:block>Yes</itunes:block>",
        "<pubDate>Tue, 05 Jan 2027 20:00:00 GMT</pubDate>",
        "<itunes:duration>60</itunes:duration>",
        "/cover-ab.png?a=1&amp;b=2\"",
        "/20270105-2000.json?a=1&amp;b=2\"",
        ".mp3?a=1&amp;b=2\" length=\"1234\" type=\"audio/mpeg\"/>",
    ] {
        assert!(xml.contains(expected), "{expected} in {xml}");
    }
    assert!(!xml.contains("secret-login"));
    let expected = serde_json::json!({ "version": "1.2.0", "chapters": [{ "startTime": 1.5, "title": "\"A\"" }] });
    assert_eq!(chapters(&station.feed().episodes()[0].episode), expected.to_string());
}

#[test]
fn feed_needs_its_own_switch_and_drops_expired_episodes() {
    let mut station = Station::new(Mount::default());
    assert_eq!(Feed { now_ms: AIRED_MS + 900 * 86_400_000, ..station.feed() }.episodes().len(), 1);
    station.show.publishing.expire_s = Some(14 * 86_400);
    let later = Feed { now_ms: AIRED_MS + 15 * 86_400_000, ..station.feed() };
    let xml = later.to_xml("", "", None).unwrap();
    assert!(!xml.contains("<item>") && !xml.contains("itunes:block") && !xml.contains("itunes:image"), "{xml}");
    assert_eq!(later.problems(Some(VALID)), ["The feed has no episode. Upload one, or wait for the next broadcast."]);
    (station.show.publishing.podcast, station.show.publishing.listen_again) = (false, true);
    assert_eq!(station.feed().to_xml("", "", None), None);
}

#[test]
fn moved_podcast_keeps_its_guid_and_names_its_new_feed() {
    let mut station = Station::new(Mount::default());
    assert!(!station.feed().to_xml("", "", None).unwrap().contains("new-feed-url"));
    let publishing = &mut station.show.publishing;
    publishing.guid = Some("917393e3-1b1e-5cef-ace4-edaa54e1f810".into());
    publishing.moved_to = Some("https://other.test/feed?a&b".into());
    publishing.category = Some("Music History".into());
    let xml = station.feed().to_xml("", "", None).unwrap();
    for expected in [
        "<podcast:guid>917393e3-1b1e-5cef-ace4-edaa54e1f810<",
        "<itunes:new-feed-url>https://other.test/feed?a&amp;b<",
        "<itunes:category text=\"Music\">\n<itunes:category text=\"Music History\"/>",
    ] {
        assert!(xml.contains(expected), "{expected} in {xml}");
    }
}

/// The example in the specification of `podcast:guid`.
#[test]
fn guid_is_a_uuid_of_version_5() {
    assert_eq!(feed::guid("mp3s.nashownotes.com/pc20rss.xml"), "917393e3-1b1e-5cef-ace4-edaa54e1f810");
}

#[test]
fn each_missing_requirement_is_named() {
    let mut station = Station::new(Mount::default());
    assert_eq!(station.feed().problems(Some(VALID)), [""; 0]);
    for (cover, fault) in [
        (Some(Image { width: 1_399, height: 1_399, ..VALID }), "(1399 by 1399 pixels) is too small."),
        (Some(Image { width: 3_001, ..VALID }), "is not square and too large."),
        (Some(Image { is_rgb: false, ..VALID }), "is not in RGB colours."),
        (Some(Image { has_alpha: true, ..VALID }), "is transparent (it has an alpha channel)."),
        (None, "is not a readable JPEG or PNG image."),
    ] {
        let problems = station.feed().problems(cover);
        assert!(problems.len() == 1 && problems[0].contains(fault), "{problems:?}");
    }
    station.show.cover = Some("https://user:password@images.test/a.png".into());
    assert_eq!(station.feed().artwork(), None);

    let mut station = Station::new(Mount { hidden: true, require_account: true, ..Mount::default() });
    station.show = Show { id: UniqueId(8), ..Show::default() };
    let problems = station.feed().problems(None).join("\n");
    for word in ["no cover", "description", "language", "category", "author", "email", "no episode", "hidden", "login"]
    {
        assert!(problems.contains(word), "{word} in {problems}");
    }
}

#[test]
fn image_headers_are_read_and_truncated_ones_are_not() {
    let png = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\x05\x78\0\0\x05\x78\x08\x06";
    // A comment that contains a frame's marker, a Huffman table, padding, and a progressive frame in CMYK.
    let jpeg = b"\xff\xd8\xff\xfe\0\x04\xff\xc0\xff\xc4\0\x02\xff\xff\xc2\0\x14\x08\0\x02\x01\0\x04";
    for (data, expected) in [
        (&png[..], Image { has_alpha: true, ..VALID }),
        (jpeg, Image { width: 256, height: 2, is_rgb: false, has_alpha: false }),
    ] {
        assert_eq!(Image::parse(data), Some(expected));
        assert!((0..data.len()).all(|length| Image::parse(&data[..length]).is_none()));
    }
    assert_eq!(Image::parse(b"RIFF\0\0\0\0WEBPVP8 "), None);
}

#[test]
fn uploaded_episode_keeps_its_guid_and_has_its_numbers_and_cover() {
    let mut station = Station::new(Mount::default());
    let mut cover = Clip { id: TrackId(5), ..Clip::default() };
    cover.track.paths = vec!["cover.png".into()];
    let episode = Episode {
        aired_ms: 86_400_000..86_400_000,
        upload_id: Some(UniqueId(1)),
        guid: "https://old.test/?p=1&t=<2>".into(),
        season: Some(3),
        number: Some(12),
        cover: Some(cover),
        ..Episode::default()
    };
    let published = "1970-01-02T00:00".parse().unwrap();
    let key = station.catalog.key_for_upload(&station.mount, station.show.id, published).unwrap();
    station.catalog.library.episodes.insert(key, Arc::new(episode));
    let xml = station.feed().to_xml("https://radio.test", "", None).unwrap();
    let item = xml.rsplit("<item>").next().unwrap();
    for expected in [
        "<guid isPermaLink=\"false\">https://old.test/?p=1&amp;t=&lt;2&gt;</guid>",
        "<pubDate>Fri, 02 Jan 1970 00:00:00 GMT</pubDate>",
        "<itunes:season>3</itunes:season>\n<itunes:episode>12</itunes:episode>",
        "/19700102-000001-0000000000000005.png\"/>",
    ] {
        assert!(item.contains(expected), "{expected} in {item}");
    }
    let address = Address::parse("/api/shows/a/0000000000000007/19700102-000001-0000000000000005.png").unwrap();
    assert_eq!(address.file, File::EpisodeCover("19700102-000001".into()));
}

#[test]
fn show_without_a_cover_has_its_station_logo_and_page() {
    let mut station = Station::new(Mount { station_logo: Some("https://a.test/logo.png".into()), ..Mount::default() });
    station.show.cover = None;
    assert_eq!(station.feed().artwork(), Some(Artwork::Remote("https://a.test/logo.png")));
    let xml = station.feed().to_xml("https://radio.test", "", None).unwrap();
    assert!(xml.contains("<link>https://radio.test/?station=/dj/caf%C3%A9.mp3</link>"), "{xml}");
}
