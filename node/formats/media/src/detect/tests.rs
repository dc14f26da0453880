use proptest::prelude::*;

use super::*;
use crate::{ogg::tests::opus, webm::testing};

fn mp3() -> Vec<u8> {
    let mut frame = vec![0x55; 417];
    frame[..4].copy_from_slice(&[0xff, 0xfb, 0x90, 0xc0]);
    frame.repeat(40)
}

fn aac() -> Vec<u8> {
    let mut frame = vec![0x55; 300];
    frame[..7].copy_from_slice(&[0xff, 0xf1, 0x50, 0x80, 0x25, 0x9f, 0xfc]);
    frame.repeat(60)
}

fn webm() -> Vec<u8> {
    let track = testing::audio_track(1, "A_OPUS", b"OpusHead");
    [testing::header(&[&track]), testing::audio_clusters(0, 3)].concat()
}

/// Feeds the stream in chunks of `chunk` bytes. Returns the detected type and the bytes of all frames.
fn detect(announced: &str, stream: &[u8], chunk: usize) -> (String, Vec<u8>) {
    let mut detector = Detector::new(announced);
    let mut chunks = stream.chunks(chunk).map(Bytes::copy_from_slice);
    let mut found = chunks.by_ref().find_map(|chunk| detector.push(&chunk)).unwrap_or_else(|| detector.finish());
    let mut cuts = std::mem::take(&mut found.cuts);
    chunks.for_each(|chunk| cuts.extend(found.parser.push(&chunk)));
    cuts.extend(found.parser.finish());
    (found.content_type, cuts.iter().flat_map(|cut| cut.data.to_vec()).collect())
}

/// Without detection, a source with a wrong type goes on air but listeners receive nothing.
#[test]
fn content_overrides_the_announced_type() {
    let ogg = opus(7, "Song", 30).to_vec();
    for (stream, container, right) in [
        (mp3(), Container::Mp3, "audio/mpeg"),
        (aac(), Container::Adts, "audio/aac"),
        (ogg, Container::Ogg, "application/ogg"),
        (webm(), Container::WebM, "video/webm"),
        (crate::flac::tests::flac(50), Container::Flac, "audio/flac"),
    ] {
        for announced in [
            "audio/mpeg",
            "audio/aacp",
            "audio/ogg",
            "audio/webm",
            "application/octet-stream",
            "text/plain",
            "video/mp2t",
        ] {
            let (_, plain) = detect(right, &stream, 1_400);
            assert!(!plain.is_empty());
            let tagged = [&b"ID3\x04\0\0\0\0\x10\0"[..], &mp3()[..2048], &stream].concat();
            assert_eq!(detect(announced, &tagged, 7).1, plain, "{right} as {announced}, after a tag");
            for chunk in [100, 1_400, 16_384] {
                let (found, frames) = detect(announced, &stream, chunk);
                let wanted = if Container::of_mime(announced) == container { announced } else { right };
                assert_eq!(found, wanted, "{announced}, {chunk} bytes at a time");
                assert_eq!(frames, plain, "{right} as {announced}: nothing is lost");
            }
        }
    }
}

#[test]
fn unknown_formats_pass_through() {
    let noise: Vec<u8> = (0..200_000_u32).map(|n| (n.wrapping_mul(2_654_435_761) >> 25) as u8).collect();
    // The first byte passes at once, so that low-rate sources are not delayed.
    assert!(Detector::new("application/x-own").push(&Bytes::from_static(b"a")).is_some());
    let (found, frames) = detect("application/x-own", &noise, 1_000);
    assert_eq!((found.as_str(), frames.len()), ("application/x-own", noise.len()));
    let ts = [&[0x47][..], &mp3()[..187]].concat().repeat(9);
    assert_eq!(detect("audio/mpeg", &ts, 100), ("video/mp2t".into(), ts));
    for start in [b"\0\0\x01\xba.....", b"\xff\xff......."] {
        let video = [&start[..], &mp3()].concat();
        assert_eq!(detect("video/mpeg", &video, 1_400), ("video/mpeg".into(), video));
    }
    // Cover art before the first frame does not count as unrecognized data.
    let size = 500_000_u32;
    let tag = [&b"ID3\x04\0\0"[..], &[0, (size >> 14) as u8 & 127, (size >> 7) as u8 & 127, size as u8 & 127]].concat();
    let tagged = [tag, vec![0; size as usize], mp3()].concat();
    assert_eq!(detect("audio/mpeg", &tagged, 1_400), ("audio/mpeg".into(), mp3()));
}

#[test]
fn unplayable_streams_are_reported() {
    let headless = opus(7, "Song", 2_000).slice(47..);
    for (stream, why) in [
        (Bytes::from("<html>".repeat(20_000)), UnplayableError::NoFrames),
        (headless, UnplayableError::NoFrames),
        (Bytes::from_static(b"RIFF\xff\xff\xff\xffWAVEfmt "), UnplayableError::FileFormat("WAV".into())),
        (Bytes::from_static(b"\0\0\0\x1cftypM4A "), UnplayableError::FileFormat("MP4".into())),
    ] {
        for announced in ["audio/mpeg", "application/ogg", "application/octet-stream", ""] {
            let mut detector = Detector::new(announced);
            assert!(detector.push(&stream).is_none());
            assert_eq!(detector.unplayable(), Some(why.clone()), "{announced}");
        }
    }
}

proptest! {
    #[test]
    fn any_input_gets_a_content_type(chunks in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..400), 0..50)) {
        let mut detector = Detector::new("audio/mpeg");
        let found = chunks.iter().find_map(|chunk| detector.push(&Bytes::copy_from_slice(chunk)));
        let found = found.unwrap_or_else(|| detector.finish());
        prop_assert!(!found.content_type.is_empty());
    }
}
