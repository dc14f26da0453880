//! Tests of the transition from an intro to the live stream, with synthetic frames.

use proptest::prelude::*;

use super::{checksum::Polynomial, *};
use crate::{
    flac::{CRC_16, tests::flac},
    ogg::tests::opus,
    webm::testing::{audio_clusters, audio_track, header},
};

/// Parses a stream, and checks that every byte belongs to a frame with a valid checksum.
fn parse(content_type: &str, data: &[u8]) -> Vec<Cut> {
    let mut parser = Parser::new(content_type);
    let mut cuts = parser.push(&Bytes::copy_from_slice(data));
    cuts.extend(parser.finish());
    assert_eq!(parser.skipped_bytes(), 0);
    cuts
}

fn concat(cuts: &[Cut]) -> Bytes {
    cuts.iter().flat_map(|cut| cut.data.to_vec()).collect()
}

/// Returns the bytes that a listener receives: `first_header`, the intro in `file`, and then `live` from frame `at`.
fn listen(content_type: &str, file: &[u8], first_header: &Bytes, live: &[Cut], at: usize) -> Vec<u8> {
    let intro = Intro::parse(content_type, &Bytes::copy_from_slice(file)).unwrap();
    let mut cursor = intro.start(content_type, first_header, &concat(&live[at..])).unwrap();
    let mut sent = vec![first_header.clone()];
    sent.extend(std::iter::from_fn(|| cursor.next_chunk(&intro)).flatten());
    assert_eq!(cursor.played(), intro.length());
    let (first, mut retimer) = cursor.finish(content_type, live[0].data.clone(), *first_header != live[0].data);
    sent.extend(first);
    assert!(retimer.rewrite(&Bytes::new()).is_empty());
    sent.extend(live[at..].chunks(3).flat_map(|chunk| retimer.rewrite(&concat(chunk))));
    sent.concat()
}

/// The serial, sequence number and granule position of each page.
fn counters(stream: Vec<u8>) -> Vec<(u32, u32, i64)> {
    parse("audio/ogg", &stream);
    pages(&stream.into()).iter().map(|page| (page.marks.serial, page.marks.sequence, page.marks.granule)).collect()
}

#[test]
fn ogg_counters_continue_until_the_next_chain() {
    let live = parse("audio/ogg", &[opus(7, "Song", 40), opus(8, "Next", 2)].concat());
    let sent = listen("audio/ogg", &opus(1, "", 25), &live[0].data, &live, 31);
    assert!(sent.starts_with(&live[0].data) && sent.ends_with(&opus(8, "Next", 2)));
    let expected: Vec<_> = (1..=35).map(|n| (7, n + 1, i64::from(n) * 4_800)).collect();
    assert_eq!(counters(sent)[2..37], expected);
}

#[test]
fn title_that_changed_during_the_intro_begins_a_chain_at_time_zero() {
    let (before, live) = (parse("audio/ogg", &opus(7, "Old", 1)), parse("audio/ogg", &opus(8, "New", 40)));
    let sent = listen("audio/ogg", &opus(1, "", 2), &before[0].data, &live, 39);
    let (old, new) =
        ([(7, 3, 9_600), (7, 4, 9_600)], [(8, 0, 0), (8, 1, 0), (8, 2, 9_600), (8, 3, 14_400), (8, 4, 19_200)]);
    assert_eq!(counters(sent)[3..], [&old[..], &new[..]].concat());
}

#[test]
fn webm_time_codes_continue() {
    let head = header(&[&audio_track(1, "A_OPUS", b"OpusHead")]);
    let live = parse("audio/webm", &[head.clone(), audio_clusters(500_000, 3)].concat());
    let sent = listen("audio/webm", &[head, audio_clusters(0, 2)].concat(), &live[0].data, &live, 5);
    let times: Vec<_> = parse("audio/webm", &sent).iter().filter_map(|cut| cluster::time(&cut.data)).collect();
    assert!(times[0] == 0 && times.len() > 35, "{times:?}");
    assert!(times.windows(2).all(|pair| pair[1] - pair[0] == times[1]), "{times:?}");
}

#[test]
fn flac_frames_are_numbered_consecutively() {
    let live = parse("audio/flac", &flac(200));
    let sent = parse("audio/flac", &listen("audio/flac", &flac(20), &live[0].data, &live, 121));
    let numbers: Vec<_> = sent[1..].iter().map(|cut| FrameHeader::parse(&cut.data).unwrap().number).collect();
    assert_eq!(numbers, Vec::from_iter(0..100));
}

#[test]
fn first_flac_frame_fades_in() {
    // A mono frame of 192 samples at 16 bits, with the constant value 19,200.
    let mut frame = vec![0xff, 0xf8, 0x19, 0x08, 0];
    frame.push(crate::flac::CRC_8.checksum(&frame));
    frame.extend([0, 0x4b, 0]);
    frame.extend(CRC_16.checksum(&frame).to_be_bytes());
    let faded = std::io::Cursor::new(fade::flac_frame(&frame).unwrap());
    let block = claxon::frame::FrameReader::new(faded).read_next_or_eof(Vec::new()).unwrap().unwrap();
    assert_eq!(block.channel(0), Vec::from_iter((0..192).map(|at| at * 100)));
}

/// A stereo frame of 417 bytes, of which 381 are main data.
fn mp3_frame(needed_bytes: u16) -> Vec<u8> {
    [&[0xff, 0xfb, 0x90, 0x44][..], &(needed_bytes << 7).to_be_bytes(), &[0x55; 411]].concat()
}

#[test]
fn mp3_frames_are_muted_until_the_reservoir_is_complete() {
    for (needed_bytes, muted) in [(0, 0), (1, 1), (381, 1), (382, 2), (511, 2)] {
        let frame = mp3_frame(needed_bytes);
        let sent = reservoir::mute_incomplete_frames(&frame.repeat(4).into()).concat();
        let silent = [&frame[..4], &[0; 32], &frame[36..]].concat();
        assert_eq!(sent, [silent.repeat(muted), frame.repeat(4 - muted)].concat(), "{needed_bytes}");
    }
}

#[test]
fn intro_in_another_format_does_not_start() {
    let intro = Intro::parse("audio/mpeg", &mp3_frame(0).repeat(9).into()).unwrap();
    let start = |content_type, audio: &[u8]| intro.start(content_type, &Bytes::new(), audio).map(drop);
    assert_eq!(start("audio/mp3", &mp3_frame(9)), Ok(()));
    for (content_type, audio) in
        [("audio/mpeg", [0xff, 0xfb, 0x94, 0x44]), ("audio/mpeg", [0xff, 0xfb, 0x90, 0xc4]), ("audio/ogg", *b"OggS")]
    {
        assert_eq!(start(content_type, &audio), Err(IntroMismatch::Format));
    }
    assert!(Intro::parse("audio/mpeg", &Bytes::from_static(b"no audio")).is_none());
}

#[test]
fn he_aac_is_recognized_by_its_fill_elements() {
    let frame = |rate_index: u8, tail: &str| {
        let bits = format!("{:0<96}", format!("{}{}111", "01".repeat(8), tail.replace(' ', "")));
        let body = (0..12).map(|at| u8::from_str_radix(&bits[8 * at..8 * at + 8], 2).unwrap());
        let head = [0xff, 0xf1, 0x40 | rate_index << 2, 0x80, 19 >> 3, (19 & 7) << 5 | 0x1f, 0xfc];
        head.into_iter().chain(body).collect::<Vec<u8>>().repeat(4)
    };
    let (sbr, padding) = ("110 0010 1101 0101 01010101", "110 0001 0000 0000");
    assert!(he_aac::is_he_aac(&frame(7, sbr)) && he_aac::is_he_aac(&frame(7, &format!("{sbr}{padding}"))));
    assert!(!he_aac::is_he_aac(&frame(7, padding)) && !he_aac::is_he_aac(&frame(4, sbr)));
}

proptest! {
    #[test]
    fn carried_checksum_equals_the_computed_one(old: [u8; 6], new: [u8; 9], body: Vec<u8>) {
        let of = |head: &[u8], body: &[u8]| u32::from(CRC_16.checksum(&[head, body].concat()));
        let change = Polynomial::FLAC.carry(of(&old, &[]) ^ of(&new, &[]), body.len());
        prop_assert_eq!(of(&old, &body) ^ change, of(&new, &body));
    }

    #[test]
    fn damaged_live_audio_causes_no_panic(at in 0..200_usize, damage: Vec<u8>) {
        let (ogg, webm) = (opus(7, "", 9).to_vec(), [header(&[&audio_track(1, "A_OPUS", b"")]), audio_clusters(0, 1)].concat());
        for (content_type, stream) in [("audio/ogg", ogg), ("audio/webm", webm), ("audio/flac", flac(5)), ("audio/mpeg", mp3_frame(9).repeat(9))] {
            let cuts = parse(content_type, &stream);
            let mut audio = concat(&cuts[1..]).to_vec();
            audio.iter_mut().skip(at).zip(&damage).for_each(|(byte, other)| *byte = *other);
            he_aac::is_he_aac(&audio);
            let mut retimer = Retimer::after(Container::of_mime(content_type), cuts[0].data.clone(), StreamEnd::default());
            prop_assert!(!retimer.rewrite(&audio.into()).concat().is_empty());
        }
    }
}
