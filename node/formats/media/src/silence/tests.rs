//! Checks the frames themselves. `fallback_tests.rs` decodes them with ffmpeg.

use super::*;
use crate::{
    EpochStart, Frame, LogLimits, Parser, Position, Splicer,
    ogg::{pages, tests::opus},
};

fn log(content_type: &str, data: &Bytes) -> MountLog {
    let mut log = MountLog::new(LogLimits::default());
    log.begin_epoch(EpochStart::new(1, content_type, None)).unwrap();
    let mut parser = Parser::new(content_type);
    let cuts = parser.push(data).into_iter().chain(parser.finish());
    for (seq, Cut { kind, duration_us, data }) in (0..).zip(cuts) {
        log.append(Frame { position: Position { epoch: 1, seq }, kind, duration_us, data }).unwrap();
    }
    log
}

/// Frames of MP3 at 128 kbit/s, 44.1 kHz.
fn mp3_frames(count: usize) -> Bytes {
    let frame = [&[0xff, 0xfb, 0x90, 0x44][..], &[0x55; 413]].concat();
    frame.repeat(count).into()
}

#[test]
fn silent_frames_match_the_stream_format() {
    for (content_type, data) in [
        ("audio/mpeg", mp3_frames(4)),
        // Layer I, and ADTS frames with two blocks each.
        ("audio/mpeg", [&[0xff, 0xff, 0x44, 0x00][..], &[0x55; 124]].concat().repeat(4).into()),
        ("audio/aac", [&[0xff, 0xf1, 0x50, 0x80, 0x02, 0x1f, 0xfd][..], &[0x55; 9]].concat().repeat(4).into()),
        ("audio/aac", [&[0xff, 0xf1, 0x50, 0x80, 0x02, 0x1f, 0xfc][..], &[0x55; 9]].concat().repeat(4).into()),
    ] {
        let log = log(content_type, &data);
        let cuts = Silence::after(&log).unwrap().next(Duration::from_millis(500));
        let stream: Bytes = cuts.iter().flat_map(|cut| cut.data.to_vec()).collect::<Vec<_>>().into();
        let mut parser = Parser::new(content_type);
        let reparsed = [parser.push(&stream), parser.finish()].concat();
        assert_eq!((reparsed.len(), parser.skipped_bytes()), (cuts.len(), 0), "{content_type}");
        assert!(reparsed[0].duration_us.abs_diff(cuts[0].duration_us) <= 1, "{content_type}");
        let mut own = Parser::new(content_type);
        own.push(&data);
        assert_eq!(parser.describe().to_string(), own.describe().to_string());
        let us: u64 = cuts.iter().map(|cut| u64::from(cut.duration_us)).sum();
        assert!((500_000..530_000).contains(&us), "{us}");
    }
}

#[test]
fn ogg_silence_continues_without_new_headers() {
    let mut log = log("audio/ogg", &opus(7, "First", 3));
    let mut silence = Silence::after(&log).unwrap();
    let mut splicer = Splicer::new(2, "audio/ogg", &log);
    log.begin_epoch(EpochStart::new(2, "audio/ogg", log.newest())).unwrap();
    let frames: Vec<_> =
        silence.next(Duration::from_millis(600)).into_iter().flat_map(|cut| splicer.push(cut)).collect();
    let marks: Vec<_> = frames.iter().flat_map(|frame| pages(&frame.data)).map(|page| page.marks).collect();
    let found: Vec<_> = marks.iter().map(|marks| (marks.serial, marks.sequence, marks.granule)).collect();
    assert_eq!(found, [(7, 5, 24_000), (7, 6, 33_600), (7, 7, 43_200)]);
}

#[test]
fn empty_log_and_unknown_codec_have_no_silence() {
    assert!(Silence::after(&MountLog::new(LogLimits::default())).is_none());
    assert!(Silence::after(&log("application/x-a", &Bytes::from_static(&[1; 100]))).is_none());
}
