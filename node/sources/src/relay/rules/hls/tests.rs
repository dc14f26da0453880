use autoradio_media::Container;
use proptest::prelude::*;
use url::Url;

use super::*;
use crate::relay::mock::mp3;

/// An initialization section and a fragment with 0.2 s of AAC, made by ffmpeg.
const MP4: &[u8] = include_bytes!("tone.mp4");

fn base() -> Url {
    Url::parse("https://a.example/x/list.m3u8").unwrap()
}

fn parse(text: &str) -> MediaPlaylist {
    MediaPlaylist::parse(text, &base()).unwrap()
}

fn chosen(text: &str) -> Vec<String> {
    variants(text, &base()).iter().map(|url| url.path().replace("/x/", "")).collect()
}

/// Builds an ID3v2.3 or ID3v2.4 tag.
fn id3_frames(version: u8, frames: &[(&str, &[u8])]) -> Vec<u8> {
    let synchsafe = |size: usize| [21, 14, 7, 0].map(|shift| (size >> shift) as u8 & 0x7f);
    let frame = |(id, body): &(&str, &[u8])| {
        let size = if version == 4 { synchsafe(body.len()) } else { (body.len() as u32).to_be_bytes() };
        [id.as_bytes(), &size, &[0, 0], body].concat()
    };
    let frames = Vec::from_iter(frames.iter().flat_map(frame));
    [&b"ID3"[..], &[version, 0, 0], &synchsafe(frames.len()), &frames].concat()
}

/// Version 3 gets UTF-16, and version 4 gets UTF-8.
fn id3_tag(version: u8, artist: &str, song: &str) -> Vec<u8> {
    let body = |text: &str| match version {
        3 => Vec::from_iter([1, 0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes))),
        _ => [b"\x03", text.as_bytes()].concat(),
    };
    id3_frames(version, &[("TPE1", &body(artist)), ("TIT2", &body(song))])
}

/// Builds the transport stream packets of one table or PES packet.
fn packets(pid: u16, payload: &[u8]) -> Vec<u8> {
    let packet = |(index, chunk): (usize, &[u8])| {
        let [high, low] = (pid | if index == 0 { 0x4000 } else { 0 }).to_be_bytes();
        let fill = 182 - chunk.len();
        [&[0x47, high, low, 0x30, fill as u8 + 1, 0][..], &vec![0xff; fill], chunk].concat()
    };
    payload.chunks(182).enumerate().flat_map(packet).collect()
}

/// A transport stream with video, MP3 and a title after the first half of the audio.
fn transport_stream(song: &str) -> Vec<u8> {
    let table = |id, body: &[u8]| [&[0, id, 0xb0, body.len() as u8 + 9, 0, 1, 0xc1, 0, 0][..], body, &[0; 4]].concat();
    let pes = |pid, data: &[u8]| packets(pid, &[&[0, 0, 1, 0xc0, 0, 0, 0x80, 0, 0][..], data].concat());
    let streams = [0xe1, 1, 0xf0, 0, 0x1b, 0xe1, 0, 0xf0, 2, 9, 0, 0x03, 0xe1, 1, 0xf0, 0, 0x15, 0xe1, 2, 0xf0, 0];
    let tables = [packets(0, &table(0, &[0, 0, 0xe0, 0x10, 0, 1, 0xf0, 0])), packets(0x1000, &table(2, &streams))];
    let tag = pes(0x102, &id3_tag(4, "A", song));
    [tables.concat(), pes(0x100, b"video"), pes(0x101, &mp3(1)), tag, pes(0x101, &mp3(2))].concat()
}

fn titles(audio: &Audio) -> Vec<(usize, &str)> {
    audio.titles.iter().map(|(at, title)| (*at, title.text())).collect()
}

#[test]
fn segments_follow_in_sequence() {
    let list = parse(
        "#EXTM3U\n#EXT-X-TARGETDURATION:6\n#EXT-X-MEDIA-SEQUENCE:40\n#EXTINF:6,\na.ts\n#EXTINF:6,\nb.ts\n#EXTINF:6,\nc.ts\n\
         #EXT-X-GAP\n#EXTINF:6,\ngap.ts\n#EXTINF:6,\nhttps://b.example/d.ts?x",
    );
    assert_eq!(list.segments[3].media.url.as_str(), "https://b.example/d.ts?x");
    let after = |played| list.after(played).map(|segment| segment.sequence);
    assert_eq!([41, 42, 44].map(after), [Some(42), Some(44), None]);
    assert_eq!(after(10), Some(40), "the relay fell far behind");
    assert_eq!((after(45), after(9_000)), (None, Some(41)), "a stale copy, and restarted numbering");
}

#[test]
fn day_long_playlist_starts_three_target_durations_from_its_end() {
    let start = "#EXTM3U\n#EXT-X-TARGETDURATION:6\n#EXT-X-MAP:URI=\"a\",BYTERANGE=\"9@0\"\n#EXT-X-BYTERANGE:1@9\na\n";
    let list = parse(&format!("{start}{}", "#EXTINF:2,\n#EXT-X-BYTERANGE:10\na\n".repeat(43_200)));
    assert_eq!([false, true].map(|resumes| list.first(resumes).unwrap().sequence), [43_192, 43_191]);
    let last = list.segments.last().unwrap();
    assert_eq!((&last.media.range, &last.init.as_ref().unwrap().range), (&Some(432_000..432_010), &Some(0..9)));
}

#[test]
fn plain_key_is_used_when_drm_is_offered_too() {
    let list = parse("#EXT-X-KEY:METHOD=AES-128,URI=\"k\"\n#EXT-X-KEY:METHOD=AES-128,URI=\"w\",KEYFORMAT=\"drm\"\na\n");
    let key = KeySource::Url(base().join("k").unwrap());
    assert_eq!(list.segments[0].media.encryption, Ok(Some(Encryption { key, iv: 0 })));
}

#[test]
fn default_rendition_is_chosen_and_other_languages_never() {
    let media = |group, language, rest| {
        format!("#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"{group}\",LANGUAGE=\"{language}\",{rest}\n")
    };
    let variant = |group, rate| format!("#EXT-X-STREAM-INF:BANDWIDTH={rate},AUDIO=\"{group}\"\n{group}\n");
    let french = [media("lo", "fr", "URI=\"lo-fr\""), media("hi", "fr", "AUTOSELECT=YES,URI=\"hi-fr\"")].concat();
    let rest = [french, variant("lo", 1), variant("hi", 2)].concat();
    let english = [media("lo", "en", "DEFAULT=YES,URI=\"lo-en\""), media("hi", "en", "DEFAULT=YES,URI=\"hi-en\"")];
    assert_eq!(chosen(&format!("{rest}{}", english.concat())), ["hi-en", "lo-en"]);
    assert_eq!(chosen(&format!("{rest}{}", media("lo", "en", "DEFAULT=YES"))), ["lo"]);
    assert_eq!(chosen(&rest), ["hi-fr", "lo-fr"]);
}

#[test]
fn variants_are_ordered_by_codec_then_video_then_bandwidth() {
    let all = [("ec-3", 9), ("fLaC", 8), ("avc1.4d401f,mp4a.40.2", 7), ("mp4a.40.5", 1), ("mp4a.40.2", 2)];
    let text = all.map(|(codecs, n)| format!("#EXT-X-STREAM-INF:CODECS=\"{codecs}\",BANDWIDTH={n}\n\n{n}\n")).concat();
    assert_eq!(chosen(&text), ["2", "1", "7", "8", "9"]);
}

#[test]
fn extinf_titles_are_plain_text_or_attributes() {
    let title = |text| titles::of_extinf(text).map(|title| title.text().to_owned());
    assert_eq!(title("title=\"One, Two\",artist=\"A\",url=\"x=\\\"1\\\"\"").unwrap(), "A - One, Two");
    assert_eq!(title("E=MC2").unwrap(), "E=MC2");
    assert_eq!([" ", " no desc", "title=\"\",artist=\" \""].map(title), [None, None, None]);
}

#[test]
fn titles_are_read_from_packed_audio() {
    let tags = [id3_tag(3, "Björk", "Jóga"), id3_tag(4, "", "Ð¯")];
    let audio = Demuxer::default().read(&[&tags[0][..], &mp3(1), &tags[1], &mp3(2)].concat(), 0).unwrap();
    assert_eq!((audio.format, titles(&audio)), (Container::Mp3, vec![(0, "Björk - Jóga"), (mp3(1).len(), "Я")]));
    assert!(audio.data == [mp3(1), mp3(2)].concat());
}

#[test]
fn mount_charset_applies_only_to_id3_text_that_is_declared_as_latin_1() {
    let latin_1 = b"ID3\x03\0\0\0\0\0\x0fTIT2\0\0\0\x05\0\0\0\xca\xe8\xed\xee";
    let title = |tag: &[u8], charset| titles::of_id3(tag, charset).unwrap().text().to_owned();
    assert_eq!([Some("latin1"), Some("cp1251")].map(|charset| title(latin_1, charset)), ["Êèíî", "Кино"]);
    assert_eq!(title(&id3_frames(3, &[("TIT2", b"\0Beyonc\xe9")]), None), "Beyoncé");
    assert_eq!(title(&id3_tag(4, "Björk", "Jóga"), Some("cp1251")), "Björk - Jóga");
}

#[test]
fn id3_title_has_all_artists_and_the_url() {
    let tag = id3_frames(4, &[("TPE1", b"\x03A\0B\0"), ("TIT2", b"\x03C"), ("WXXX", b"\x03name\0http://a.example/c")]);
    let title = titles::of_id3(&tag, None).unwrap();
    assert_eq!((title.text(), title.url()), ("A, B - C", "http://a.example/c"));
}

#[test]
fn titles_are_read_from_a_transport_stream_with_a_prefix() {
    let song = "long ".repeat(50) + "song";
    let audio = Demuxer::default().read(&[&b"GIF89a"[..], &transport_stream(&song)].concat(), 0).unwrap();
    assert_eq!(titles(&audio), [(mp3(1).len(), format!("A - {song}").as_str())]);
    assert!(audio.data == [mp3(1), mp3(2)].concat());
}

#[test]
fn titles_are_read_from_mp4_events() {
    let (strings, tag) = (&b"https://aomedia.org/emsg/ID3\0\0"[..], id3_tag(4, "A", "B"));
    for fields in [[&[0; 4], strings, &[0; 16]].concat(), [&[1, 0, 0, 0][..], &[0; 20], strings].concat()] {
        let size = (8 + fields.len() + tag.len()) as u32;
        let segment = [&size.to_be_bytes()[..], b"emsg", &fields, &tag].concat();
        assert_eq!(Demuxer::default().read(&segment, 0).unwrap_err(), SegmentError::NoInit);
        let audio = Demuxer::default().read(&[&segment[..], MP4].concat(), 0).unwrap();
        assert_eq!((audio.format, titles(&audio)), (Container::Adts, vec![(0, "A - B")]));
    }
}

#[test]
fn common_encryption_is_reported() {
    let (mut segment, at) = (MP4.to_vec(), MP4.windows(4).position(|name| name == b"mp4a").unwrap());
    segment[at..at + 4].copy_from_slice(b"enca");
    assert!(Demuxer::default().initialize(&segment).unwrap_err().to_string().contains("DRM"));
}

proptest! {
    #[test]
    fn damaged_segments_never_panic_or_grow(
        kind in 0..3usize,
        changes in prop::collection::vec((0..1_000usize, any::<u8>()), 1..6),
        length in 0..4_000usize,
    ) {
        let mut data = match kind {
            0 => MP4.to_vec(),
            1 => transport_stream("B"),
            _ => [id3_tag(3, "A", "B"), mp3(1)].concat(),
        };
        changes.into_iter().for_each(|(at, byte)| data[at] = byte);
        data.truncate(length);
        let length = Demuxer::default().read(&data, 0).map_or(0, |audio| audio.data.len());
        prop_assert!(length <= 8 * data.len());
    }
}
