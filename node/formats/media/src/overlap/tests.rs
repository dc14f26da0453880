use super::*;
use crate::{
    EpochStart, Frame, LogLimits, Parser, Position, Splicer,
    ogg::tests::{opus_head, opus_tags, page},
};

const NOW: Duration = Duration::ZERO;

/// Builds an MP3 frame that contains `number`. Repeating number 0 stands in for silence.
fn mp3(number: u32) -> Vec<u8> {
    [&[0xff, 0xfb, 0x90, 0x44][..], &number.to_be_bytes(), &[0x55; 409]].concat()
}

fn stream(frames: impl IntoIterator<Item = u32>) -> Bytes {
    frames.into_iter().flat_map(mp3).collect::<Vec<_>>().into()
}

fn cuts(content_type: &str, data: &Bytes) -> Vec<Cut> {
    let mut parser = Parser::new(content_type);
    let mut cuts = parser.push(data);
    cuts.extend(parser.finish());
    cuts
}

/// Builds a log with one epoch per connection.
fn log(content_type: &str, connections: &[Bytes]) -> MountLog {
    let mut log = MountLog::new(LogLimits::default());
    for (epoch, data) in (1..).zip(connections) {
        let mut splicer = Splicer::new(epoch, content_type, &log);
        log.begin_epoch(EpochStart::new(epoch, content_type, log.newest())).unwrap();
        for frame in cuts(content_type, data).into_iter().flat_map(|cut| splicer.push(cut)) {
            log.append(frame).unwrap();
        }
    }
    log
}

fn numbers(cuts: &[Cut]) -> Vec<u32> {
    cuts.iter().map(|cut| u32::from_be_bytes(cut.data[4..8].try_into().unwrap())).collect()
}

#[test]
fn exactly_the_duplicate_audio_is_dropped() {
    let log = log("audio/mpeg", &[stream(1..=100)]);
    let burst = cuts("audio/mpeg", &stream(60..=130));
    for step in [1, 7, 100] {
        let mut overlap = Overlap::new("audio/mp3", &log);
        let new: Vec<_> = burst.chunks(step).flat_map(|part| overlap.push(part.to_vec(), NOW)).collect();
        assert_eq!(numbers(&new), (101..=130).collect::<Vec<_>>(), "in steps of {step}");
        assert!(overlap.is_over());
        assert_eq!(overlap.dropped_us() / 1_000, 41 * 26_122 / 1_000);
    }
}

#[test]
fn silence_is_neither_matched_nor_repeated() {
    let silence = [0; 20];
    let log = log("audio/mpeg", &[stream((1..=50).chain(silence))]);
    let mut overlap = Overlap::new("audio/mpeg", &log);
    let new = overlap.push(cuts("audio/mpeg", &stream((40..=50).chain(silence).chain(51..=60))), NOW);
    assert_eq!(numbers(&new), (51..=60).collect::<Vec<_>>());
    // A log of only silence has no position to match, so nothing is dropped.
    let log = self::log("audio/mpeg", &[stream([0; 50])]);
    let new = Overlap::new("audio/mpeg", &log).push(cuts("audio/mpeg", &stream([0, 0, 1])), NOW);
    assert_eq!(numbers(&new), [0, 0, 1]);
}

#[test]
fn stream_without_overlap_passes_after_half_a_second() {
    let log = log("audio/mpeg", &[stream(1..=50)]);
    let mut overlap = Overlap::new("audio/mpeg", &log);
    assert!(overlap.push(cuts("audio/mpeg", &stream(70..=90)), NOW).is_empty());
    let new = overlap.push(cuts("audio/mpeg", &stream(91..=92)), MATCH_WAIT);
    assert_eq!(numbers(&new), (70..=92).collect::<Vec<_>>());
    assert_eq!(numbers(&overlap.push(cuts("audio/mpeg", &stream(1..=2)), MATCH_WAIT)), [1, 2]);
}

/// The new connection's audio lacks the log's end if a fallback played in between, or if the previous connection lost
/// audio.
#[test]
fn overlap_need_not_include_the_log_end() {
    let log = log("audio/mpeg", &[stream(1..=50), stream(1_000..=1_020)]);
    let mut overlap = Overlap::new("audio/mpeg", &log);
    assert!(overlap.push(cuts("audio/mpeg", &stream(40..=90)), NOW).is_empty());
    assert_eq!(numbers(&overlap.push(Vec::new(), MATCH_WAIT)), (51..=90).collect::<Vec<_>>());
}

#[test]
fn lagging_server_is_played_after_the_timeout() {
    let log = log("audio/mpeg", &[stream(1..=500)]);
    let mut overlap = Overlap::new("audio/mpeg", &log);
    let mut played = Vec::new();
    for (second, from) in (0..4).zip((100..).step_by(38)) {
        let arrived = cuts("audio/mpeg", &stream(from..from + 38));
        played.extend(overlap.push(arrived, Duration::from_millis(second * 400)));
    }
    assert_eq!(played.len(), 0, "all frames before the timeout are duplicates");
    assert!(overlap.push(cuts("audio/mpeg", &stream(252..=253)), SEARCH_TIMEOUT).is_empty());
    assert_eq!(numbers(&overlap.push(cuts("audio/mpeg", &stream(254..=255)), SEARCH_TIMEOUT)), [254, 255]);
}

/// Whole pages cannot be compared, because the splicer rewrites page headers before the pages enter the log.
#[test]
fn ogg_pages_are_matched_by_their_packets() {
    let opus = |serial: u32, title: &str, from: u32, to: u32| -> Bytes {
        let packet = |n: u32| [&[0xfc][..], &n.to_be_bytes(), &[0x33; 40]].concat();
        let audio = (from..=to).flat_map(|n| {
            let packets: Vec<Vec<u8>> = (0..5).map(|part| packet(n * 5 + part)).collect();
            let packets: Vec<&[u8]> = packets.iter().map(Vec::as_slice).collect();
            page(0, i64::from(n) * 4_800, serial, n + 1, &packets).to_vec()
        });
        let head = [page(2, 0, serial, 0, &[&opus_head(2, 56)]), page(0, 0, serial, 1, &[&opus_tags(title)])].concat();
        head.into_iter().chain(audio).collect::<Vec<_>>().into()
    };
    let log = log("audio/ogg", &[opus(7, "a", 1, 5), opus(8, "a", 900, 930)]);
    let mut overlap = Overlap::new("application/ogg", &log);
    let new = overlap.push(cuts("audio/ogg", &opus(9, "a", 920, 940)), NOW);
    let kinds: Vec<_> = new.iter().map(|cut| cut.kind).collect();
    assert_eq!((kinds[0], kinds.len()), (FrameKind::Header, 11));
    assert!(cuts("audio/ogg", &opus(9, "a", 931, 940)) == new);
}

#[test]
fn webm_blocks_are_matched_by_their_ends() {
    use crate::webm::testing::{audio_track, cluster_head, element, header};
    let clusters = |from: u32, to: u32| {
        (from..to).flat_map(|second| {
            let block = |n: u32| {
                let head = [&[0x81][..], &(n as u16 * 20).to_be_bytes(), &[0x80]].concat();
                element(crate::webm::ebml::id::SIMPLE_BLOCK, &[&head, &(second * 50 + n).to_be_bytes(), &[9; 60]])
            };
            [cluster_head(second * 1_000), (0..50).flat_map(block).collect()].concat()
        })
    };
    let head = header(&[&audio_track(1, "A_OPUS", b"OpusHead")]);
    let stream = |from, to| -> Bytes { head.iter().copied().chain(clusters(from, to)).collect::<Vec<_>>().into() };
    let log = log("audio/webm", &[stream(10, 20)]);
    let mut overlap = Overlap::new("audio/webm", &log);
    let mut new = overlap.push(cuts("audio/webm", &stream(15, 25)), NOW);
    new.extend(overlap.finish());
    let audio: u64 = new.iter().map(|cut| u64::from(cut.duration_us)).sum();
    assert!((4_900_000..=5_300_000).contains(&audio), "expected 5 s of new audio, got {audio} µs");
}

#[test]
fn nothing_is_buffered_after_another_codec_or_an_empty_log() {
    let frames = cuts("audio/mpeg", &stream(1..=3));
    for log in [MountLog::new(LogLimits::default()), log("application/x-strange", &[stream(1..=3)])] {
        assert_eq!(Overlap::new("audio/mpeg", &log).push(frames.clone(), NOW), frames);
    }
    // Audio from before the other codec is not matched.
    let mut log = log("audio/mpeg", &[stream(1..=50)]);
    log.begin_epoch(EpochStart::new(9, "audio/x-other", None)).unwrap();
    let position = Position { epoch: 9, seq: 0 };
    log.append(Frame { position, kind: FrameKind::Join, duration_us: 0, data: Bytes::from_static(b"x") }).unwrap();
    assert_eq!(Overlap::new("audio/mpeg", &log).push(frames.clone(), NOW), frames);
}
