//! Tests with streams built from the first example in RFC 9639 (appendix D.1), and with corrupt input.

use proptest::prelude::*;

use super::*;
use crate::{LogLimits, MountLog, SpliceKind};

const START: &[u8] = b"fLaC\x00\0\0\x22\x10\0\x10\0\0\0\x0f\0\0\x0f\x0a\xc4\x42\xf0\0\0\0\x01sixteen byte MD5";
const FRAME: Bytes = Bytes::from_static(b"\xff\xf8\x69\x18\0\0\xbf\x03\x58\xfd\x03\x12\x8b\xaa\x9a");

fn frame(number: u64) -> Bytes {
    FrameHeader::parse(&FRAME).unwrap().renumber(&FRAME, number).unwrap()
}

/// Builds a file with a title, a picture and `frames` frames.
pub(crate) fn flac(frames: u64) -> Vec<u8> {
    let metadata = [START, b"\x04\0\0\x13\0\0\0\0\x01\0\0\0\x07\0\0\0TITLE=A", b"\x86\0\x10\0", &[0xff; 4096]].concat();
    metadata.into_iter().chain((0..frames).flat_map(frame)).collect()
}

fn cut(parser: &mut FlacParser, stream: &[u8], chunk: usize) -> Vec<Cut> {
    let mut cuts: Vec<_> = stream.chunks(chunk).flat_map(|chunk| parser.push(&Bytes::copy_from_slice(chunk))).collect();
    cuts.extend(parser.finish());
    cuts
}

#[test]
fn two_files_become_one_stream_at_any_chunk_size() {
    assert_eq!(frame(0), FRAME);
    for chunk in [1, 7, 100_000] {
        let (mut parser, log) = (FlacParser::default(), MountLog::new(LogLimits::default()));
        let mut splice = FlacSplice::new(SpliceKind::First, &log);
        let cuts = cut(&mut parser, &flac(100).repeat(2), chunk);
        let sent: Vec<_> = cuts.into_iter().filter_map(|cut| splice.push(cut)).map(|cut| cut.data).collect();
        assert!(sent[0].starts_with(b"fLaC\x80") && sent[0].ends_with(&[0; 20]), "length and MD5 are cleared");
        assert_eq!(sent[1..], (0..200).map(frame).collect::<Vec<_>>());
        assert_eq!(
            (parser.describe().to_string(), parser.take_title()),
            ("flac 44100 Hz stereo".into(), Some("A".into()))
        );
    }
}

#[test]
fn trailing_tag_does_not_hide_the_next_file() {
    let cuts = cut(&mut FlacParser::default(), &[&flac(10), &b"TAG of a song"[..], &flac(10)].concat(), 50);
    assert_eq!((cuts.iter().filter(|cut| cut.kind == FrameKind::Header).count(), cuts.len()), (2, 21));
}

proptest! {
    #[test]
    fn any_number_is_read_back(number in 0..1u64 << 31, shift in 0..31) {
        prop_assert_eq!(FrameHeader::parse(&frame(number >> shift)).unwrap().number, number >> shift);
    }
}

#[test]
fn damage_costs_a_few_frames() {
    for back in 500..500 + 2 * FRAME.len() {
        for junk_bytes in [1, 2, 200] {
            let mut stream = flac(100);
            let at = stream.len() - back;
            stream.splice(at..at, vec![0x55; junk_bytes]);
            assert!(cut(&mut FlacParser::default(), &stream, 50).len() > 95, "{junk_bytes} bytes at {at}");
        }
    }
}
