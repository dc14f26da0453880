use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::{
    Cut, EpochStart, FLICKS_PER_S, LogLimits, MountLog, Parser, Position, Splicer,
    numbered_stream::ChunkReader,
    ogg::tests::{OPUS_20_MS, opus, opus_head, opus_tags, page},
};

/// The timeline begins with segment 100.
const START_S: u64 = 100 * SEGMENT_S;
/// 2026-01-01 as Unix time.
const START_MS: u64 = 1_767_225_600_000;

/// Builds MP3 frames of 24 ms (48 kHz) or 36 ms (32 kHz), each containing its own number.
fn mp3(numbers: std::ops::Range<u32>, is_48_khz: bool) -> Vec<Cut> {
    let (rate, len) = if is_48_khz { (0x94, 384) } else { (0x98, 576) };
    let frame = |n: u32| [&[0xff, 0xfb, rate, 0x44][..], &vec![0x55; len - 8], &n.to_be_bytes()].concat();
    let mut parser = Parser::new("audio/mpeg");
    [parser.push(&numbers.flat_map(frame).collect()), parser.finish()].concat()
}

/// Appends a source's frames as a new epoch, as an origin does.
fn send(log: &mut MountLog, epoch: u64, content_type: &str, title: &str, cuts: Vec<Cut>) {
    send_with(SegmentLength::Standard, log, epoch, content_type, title, cuts);
}

fn send_with(length: SegmentLength, log: &mut MountLog, epoch: u64, content_type: &str, title: &str, cuts: Vec<Cut>) {
    let (mut splicer, mut segmenter) =
        (Splicer::new(epoch, content_type, log), Segmenter::new(log, content_type, length, START_S, false));
    log.begin_epoch(EpochStart::new(epoch, content_type, log.newest())).unwrap();
    let mut frames: Vec<_> =
        (!title.is_empty()).then(|| splicer.title_without_chain(&title.into())).into_iter().collect();
    frames.extend(cuts.into_iter().flat_map(|cut| splicer.push(cut)));
    let mut now_ms = START_MS + log.frames().map(|frame| u64::from(frame.duration_us) / 1_000).sum::<u64>();
    for frame in frames {
        now_ms += u64::from(frame.duration_us) / 1_000;
        let marks = segmenter.push(std::slice::from_ref(&frame), now_ms);
        log.append(frame).unwrap();
        marks.into_iter().for_each(|mark| log.push_mark(mark));
    }
}

/// Copies the selected frames to another log, as replication does.
fn copy(from: &MountLog, to: &mut MountLog, wanted: impl Fn(Position) -> bool) {
    for frame in from.frames().filter(|frame| wanted(frame.position)) {
        to.begin_epoch(from.epoch_start(frame.position.epoch).unwrap().clone()).unwrap();
        from.header_for(frame.position).into_iter().for_each(|header| to.set_header(header));
        to.append_after_gap(frame.clone()).unwrap();
        from.marks().for_each(|mark| to.push_mark(mark.clone()));
    }
}

fn empty() -> MountLog {
    MountLog::new(LogLimits::default())
}

fn segments(log: &MountLog) -> Vec<Segment> {
    log.marks().filter_map(|mark| Segment::of(log, mark.number)).collect()
}

fn without_tag(segment: &Segment) -> Bytes {
    segment.data.slice(10 + segment.data[6..10].iter().fold(0, |size, byte| size << 7 | usize::from(*byte))..)
}

proptest! {
    // Few cases, because each one is half a minute of audio.
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn segments_are_identical_across_origin_changes_and_followers(changes in 1..1_199u32, joins in 0..1_200u64) {
        let (mut whole, mut spliced, mut follower) = (empty(), empty(), empty());
        send(&mut whole, 1, "audio/mpeg", "A", mp3(0..1_200, true));
        let mut cuts = mp3(0..1_200, true);
        let later = cuts.split_off(changes as usize);
        send(&mut spliced, 1, "audio/mpeg", "A", cuts);
        send(&mut spliced, 5, "audio/mpeg", "", later);
        let data = |log| segments(log).into_iter().map(|segment| segment.data).collect::<Vec<_>>();
        prop_assert_eq!(data(&whole).len(), 4);
        prop_assert!(data(&whole) == data(&spliced));
        copy(&whole, &mut follower, |position| position.seq >= joins);
        prop_assert!(segments(&whole).ends_with(&segments(&follower)));
        let received: Vec<u8> = segments(&spliced).iter().flat_map(without_tag).collect();
        prop_assert!(mp3(0..1_200, true).into_iter().flat_map(|cut| cut.data).collect::<Vec<_>>().starts_with(&received));
    }

    #[test]
    fn numbered_stream_resumes_at_the_next_frame(had in 0..299u64) {
        let mut log = empty();
        send(&mut log, 1, "audio/mpeg", "", mp3(0..150, true));
        send(&mut log, 2, "audio/mpeg", "B", mp3(150..300, true));
        let after = if had < 150 { Position { epoch: 1, seq: had } } else { Position { epoch: 2, seq: had - 149 } };
        let mut reader = ChunkReader::new(&log, Some(after), 0, vec!["audio/mpeg".into()]).unwrap();
        let chunks: Vec<_> = std::iter::from_fn(|| reader.next(&log).unwrap()).collect();
        let received: Vec<u8> = chunks.iter().flat_map(|chunk| chunk.data.clone()).collect();
        let sent = mp3(0..300, true).into_iter().skip(had as usize + 1).flat_map(|cut| cut.data);
        prop_assert!(received.into_iter().eq(sent));
        prop_assert_eq!(chunks.iter().filter_map(|chunk| chunk.title.as_ref().map(autoradio_text::Title::text)).collect::<Vec<_>>(), ["B"]);
        prop_assert_eq!(chunks.last().and_then(|chunk| chunk.upto), log.newest());
    }
}

proptest! {
    #[test]
    fn corrupt_headers_never_panic(kind in 0..3usize, at in 0..40usize, byte: u8) {
        let (content_type, mut stream) = [
            ("audio/flac", crate::flac::tests::flac(3)),
            ("audio/aac", [0xff, 0xf0, 0x50, 0x80, 0x01, 0x5f, 0xfc, 1, 2, 3].repeat(9)),
            ("audio/ogg", opus_head(2, 56)),
        ][kind].clone();
        let at = at % stream.len();
        stream[at] = byte;
        if kind == 2 {
            stream = [page(2, 0, 7, 0, &[&stream[..=at]]), opus(7, "a", 3).slice(47..)].concat();
        }
        let mut log = empty();
        send(&mut log, 1, content_type, "", Parser::new(content_type).push(&stream.into()));
        ChunkReader::new(&log, None, u64::MAX, Vec::new()).map(|mut reader| reader.next(&log).unwrap());
    }
}

#[test]
fn segment_with_a_gap_is_not_built() {
    let (mut origin, mut follower) = (empty(), empty());
    send(&mut origin, 1, "audio/mpeg", "", mp3(0..900, true));
    copy(&origin, &mut follower, |position| position.seq != 300);
    assert_eq!(segments(&follower).iter().map(|segment| segment.mark.number).collect::<Vec<_>>(), [100, 102]);
}

#[test]
fn frames_that_the_next_origin_never_had_are_in_no_segment() {
    let (mut dead, mut next, mut follower) = (empty(), empty(), empty());
    send(&mut dead, 1, "audio/mpeg", "", mp3(0..255, true));
    copy(&dead, &mut next, |position| position.seq < 240);
    copy(&dead, &mut follower, |_| true);
    send(&mut next, 2, "audio/mpeg", "", mp3(1_000..1_300, true));
    copy(&next, &mut follower, |position| position.epoch == 2);
    assert_eq!(segments(&next).len(), 2);
    assert_eq!(segments(&follower), segments(&next));
}

#[test]
fn frames_that_a_sender_has_resent_to_the_next_origin_give_the_same_segments() {
    let (mut former, mut next) = (empty(), empty());
    send(&mut former, 1, "audio/mpeg", "", mp3(0..300, true));
    copy(&former, &mut next, |position| position.seq < 280);
    send(&mut next, 2, "audio/mpeg", "", mp3(280..800, true));
    copy(&next, &mut former, |position| position >= Position { epoch: 2, seq: 20 });
    assert_eq!(segments(&next).len(), 3);
    assert_eq!(segments(&former), segments(&next));
    assert_eq!([100, 101, 102, 103].map(|number| former.has_break_near(number)), [false, true, true, false]);
}

#[test]
fn ogg_segment_is_built_across_a_fork_that_is_joined_after_its_headers() {
    let (mut own, mut other) = (empty(), empty());
    let stream = |serial, pages| Parser::new("audio/ogg").push(&opus(serial, "a", pages));
    send(&mut own, 1, "audio/ogg", "", stream(7, 80));
    send(&mut other, 2, "audio/ogg", "", stream(8, 200));
    copy(&other, &mut own, |position| position.seq == 0 || position.seq > 85);
    assert_eq!(segments(&own).iter().map(|segment| segment.mark.number).collect::<Vec<_>>(), [100, 101, 102]);
    assert!(own.has_break_near(101));
}

#[test]
fn inserted_frames_are_marked_only_if_they_continue_the_timeline() {
    let numbers = |has_same_format| {
        let mut log = empty();
        send(&mut log, 1, "audio/mpeg", "", mp3(0..300, true));
        let mut splicer = crate::Splicer::new(2, "audio/mpeg", &log);
        let frames = Vec::from_iter(mp3(0..600, has_same_format).into_iter().flat_map(|cut| splicer.push(cut)));
        Vec::from_iter(Segmenter::marks_after(&log, &frames, START_MS + 22_000).iter().map(|mark| mark.number))
    };
    assert_eq!(numbers(true), [102, 103]);
    assert!(numbers(false).is_empty());
}

#[test]
fn source_continues_the_later_timeline_after_a_fork() {
    let next_mark = |own_frames: u32| {
        let (mut own, mut other) = (empty(), empty());
        send(&mut own, 1, "audio/mpeg", "", mp3(0..own_frames, true));
        send(&mut other, 2, "audio/mpeg", "", mp3(0..900, true));
        copy(&other, &mut own, |position| position.seq >= 890);
        own.join_timeline(other.timeline_at(Position { epoch: 2, seq: 890 }).unwrap());
        send(&mut own, 3, "audio/mpeg", "", mp3(0..250, true));
        own.marks().next_back().map(|mark| (mark.number, mark.frame.seq, mark.discontinuity)).unwrap()
    };
    assert_eq!([300, 600, 800].map(next_mark), [(104, 100, 0); 3]);
    assert_eq!([950, 1_100].map(next_mark), [(104, 40, 0), (105, 140, 0)]);
}

#[test]
fn timeline_advances_with_the_audio_between_marks() {
    let timeline_ms = |frames: u32| {
        let mut log = empty();
        send(&mut log, 1, "audio/mpeg", "", mp3(0..frames, true));
        log.timeline_ms().unwrap()
    };
    assert_eq!((timeline_ms(900) - timeline_ms(300), empty().timeline_ms()), (600 * 24, None));
}

#[test]
fn segment_across_a_fork_with_two_formats_is_not_built() {
    let (mut own, mut other) = (empty(), empty());
    send(&mut own, 1, "audio/mpeg", "", mp3(0..300, true));
    send(&mut other, 2, "audio/mpeg", "", mp3(0..520, false));
    copy(&other, &mut own, |position| position.seq >= 200);
    assert_eq!(segments(&own).iter().map(|segment| segment.mark.number).collect::<Vec<_>>(), [100, 102]);
}

#[test]
fn segment_that_an_earlier_release_recorded_across_a_merge_is_built_again() {
    let (mut own, mut other) = (empty(), empty());
    send(&mut own, 1, "audio/mpeg", "", mp3(0..400, true));
    send(&mut other, 2, "audio/mpeg", "", mp3(0..520, true));
    own.begin_epoch(crate::EpochStart::new(2, "audio/mpeg", None)).unwrap();
    for (seq, frame) in (0..).zip(other.frames().skip(300)) {
        let position = Position { epoch: 2, seq };
        own.append(crate::Frame { position, ..frame.clone() }).unwrap();
        other.marks().filter(|mark| mark.frame == frame.position).for_each(|mark| {
            own.push_mark(SegmentMark { frame: position, ..mark.clone() });
        });
    }
    let trimmed = Segment::of(&own, 101).unwrap();
    let (_, packets) = own.packets_between(own.mark(101).unwrap(), own.mark(102)).unwrap();
    let mut whole = id3::tag(Some(trimmed.mark.start_flicks), &trimmed.mark.title);
    whole.extend(packets.iter().flat_map(|packet| packet.data.clone()));
    assert!(whole.len() > trimmed.data.len());
    let checksum = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI).checksum(&whole);
    assert_eq!(Segment::with_checksum(&own, 101, checksum).unwrap().data, whole);
    assert_eq!(Segment::with_checksum(&own, 101, trimmed.checksum), Some(trimmed));
    assert_eq!(Segment::with_checksum(&own, 101, !checksum), None);
}

#[test]
fn timeline_that_skips_an_outage_matches_one_that_has_played_through_it() {
    let (mut steady, mut cut_off) = (empty(), empty());
    send(&mut steady, 1, "audio/mpeg", "", mp3(0..1_600, true));
    copy(&steady, &mut cut_off, |position| position.seq < 300);
    let mut segmenter = Segmenter::new(&cut_off, "audio/mpeg", SegmentLength::Standard, 0, false);
    segmenter.skip(std::time::Duration::from_millis(24 * 900));
    let marks = segmenter.push(&Vec::from_iter(steady.frames().skip(1_200)), 0);
    let place = |mark: &SegmentMark| (mark.number, mark.frame, mark.start_flicks, mark.discontinuity);
    assert_eq!((marks.len(), marks[0].number), (3, 104));
    assert!(marks[1..].iter().map(place).eq(steady.marks().skip(5).map(place)));
}

#[test]
fn timeline_restarts_after_off_air_and_never_goes_back() {
    let mut log = empty();
    send(&mut log, 1, "audio/mpeg", "", mp3(0..300, true));
    let frame = log.frames().next().unwrap();
    let first = |start_s| {
        Segmenter::new(&log, "audio/mpeg", SegmentLength::Standard, start_s, true).push(std::slice::from_ref(&frame), 0)
            [0]
        .number
    };
    assert_eq!([first(10 * START_S), first(0)], [1_000, 103]);
}

#[test]
fn numbers_keep_rising_after_an_origin_with_shorter_segments() {
    let (mut ours, mut theirs) = (empty(), empty());
    send(&mut ours, 1, "audio/mpeg", "", mp3(0..100, true));
    theirs.begin_epoch(ours.epoch_start(1).unwrap().clone()).unwrap();
    for frame in ours.frames() {
        theirs.append(frame.clone()).unwrap();
        ours.marks().for_each(|mark| theirs.push_mark(SegmentMark { number: 150, ..mark.clone() }));
    }
    send(&mut theirs, 2, "audio/mpeg", "", mp3(100..400, true));
    assert_eq!(theirs.marks().map(|mark| mark.number).collect::<Vec<_>>(), [150, 152, 153]);
}

#[test]
fn another_format_is_a_discontinuity() {
    let mut log = empty();
    send(&mut log, 1, "audio/mpeg", "", mp3(0..300, true));
    send(&mut log, 2, "audio/mpeg", "", mp3(0..180, false));
    let segments = segments(&log);
    let hide = |text: String, segment: &Segment| text.replace(&format!("?v={}\n", segment.checksum), "?v=CHECKSUM\n");
    insta::assert_snapshot!(segments.iter().fold(playlist::media("a.hls", &segments), hide), @r"
    #EXTM3U
    #EXT-X-VERSION:3
    #EXT-X-TARGETDURATION:6
    #EXT-X-MEDIA-SEQUENCE:100
    #EXT-X-DISCONTINUITY-SEQUENCE:0
    #EXT-X-PROGRAM-DATE-TIME:2026-01-01T00:00:00.000Z
    #EXTINF:6.000000,
    a.hls/100.mp3?v=CHECKSUM
    #EXT-X-PROGRAM-DATE-TIME:2026-01-01T00:00:06.000Z
    #EXTINF:1.200000,
    a.hls/101.mp3?v=CHECKSUM
    #EXT-X-DISCONTINUITY
    #EXT-X-PROGRAM-DATE-TIME:2026-01-01T00:00:07.200Z
    #EXTINF:6.012000,
    a.hls/102.mp3?v=CHECKSUM
    ");
}

#[test]
fn a_long_page_is_several_segments_and_a_new_song_is_no_discontinuity() {
    // Use two Opus frames per packet, because a page holds at most 255 packets.
    const OPUS_40_MS: &[u8] = &[OPUS_20_MS[0] | 1, 7, 7];
    let long = page(4, 200 * 1_920, 8, 2, &[OPUS_40_MS; 200]);
    let second = [page(2, 0, 8, 0, &[&opus_head(2, 99)]), page(0, 0, 8, 1, &[&opus_tags("b")]), long].concat();
    let mut log = empty();
    send(
        &mut log,
        1,
        "audio/ogg",
        "Title",
        Parser::new("audio/ogg").push(&[&opus(7, "a", 50)[..], &second].concat().into()),
    );
    let [first, second] = &segments(&log)[..] else { panic!("{:?}", log.marks().collect::<Vec<_>>()) };
    assert_eq!([first.duration_flicks, second.duration_flicks], [SEGMENT_S * FLICKS_PER_S; 2]);
    assert_eq!((second.mark.packet, second.mark.frame, second.mark.discontinuity), (25, second.end, 0));
    assert!(playlist::multivariant(&[("a".into(), segments(&log))]).contains("CODECS=\"Opus\""));
    assert!(first.init.is_some() && first.init == second.init);
    assert!(second.data.ends_with(&[b"mdat", &OPUS_40_MS.repeat(150)[..]].concat()));
    assert!(second.data.windows(6).any(|part| part == b"\x03Title"));
}

#[test]
fn short_segments_continue_across_origins_and_numbers_rise_across_changes_of_length() {
    let numbers = |log: &MountLog| Vec::from_iter(segments(log).iter().map(|it| it.mark.number));
    let mut log = empty();
    send(&mut log, 1, "audio/mpeg", "", mp3(0..300, true));
    send_with(SegmentLength::Short, &mut log, 2, "audio/mpeg", "", mp3(300..430, true));
    send_with(SegmentLength::Short, &mut log, 3, "audio/mpeg", "", mp3(430..560, true));
    assert_eq!(numbers(&log), [100, 300, 301, 302]);
    assert!(segments(&log)[1..].iter().all(|it| it.duration_flicks.abs_diff(2 * FLICKS_PER_S) < FLICKS_PER_S / 40));
    let playlist = playlist::media(".", &segments(&log)[1..]);
    assert!(playlist.contains("TARGETDURATION:2\n") && playlist.contains("DISCONTINUITY-SEQUENCE:1\n"), "{playlist}");
    send(&mut log, 4, "audio/mpeg", "", mp3(560..860, true));
    send_with(SegmentLength::Short, &mut log, 5, "audio/mpeg", "", mp3(860..990, true));
    assert_eq!(numbers(&log), [100, 300, 301, 302, 305, 308]);
}

#[test]
fn short_log_always_holds_the_three_segments_of_a_new_player() {
    for frames in (1_100..1_400).step_by(7) {
        let mut log = empty();
        log.set_short(true);
        send(&mut log, 1, "audio/mpeg", "", mp3(0..frames, true));
        assert!(segments(&log).len() >= 3 && log.frames().count() * 24 <= 25_000, "after {frames} frames");
    }
}
