use super::*;
use crate::Container;

const MP3: &str = "audio/mpeg";
const OGG: &str = "application/ogg";

pub(super) fn at(epoch: u64, seq: u64) -> Position {
    Position { epoch, seq }
}

/// A frame of 100 bytes and 100 ms.
fn frame(epoch: u64, seq: u64, kind: FrameKind) -> Frame {
    let duration_us = if matches!(kind, FrameKind::Join | FrameKind::Continue) { 100_000 } else { 0 };
    Frame { position: at(epoch, seq), kind, duration_us, data: Bytes::from(vec![seq as u8; 100]) }
}

fn join(epoch: u64, seq: u64) -> Frame {
    frame(epoch, seq, FrameKind::Join)
}

/// A join frame of one second.
pub(super) fn second(position: Position, data: &'static [u8]) -> Frame {
    Frame { position, kind: FrameKind::Join, duration_us: 1_000_000, data: Bytes::from_static(data) }
}

fn title(epoch: u64, seq: u64, text: &'static str) -> Frame {
    Frame { data: Bytes::from_static(text.as_bytes()), ..frame(epoch, seq, FrameKind::Title) }
}

fn start(epoch: u64, content_type: &str, continues: Option<Position>) -> EpochStart {
    EpochStart::new(epoch, content_type, continues)
}

fn empty_log(content_type: &str) -> MountLog {
    let mut log = MountLog::new(LogLimits { duration_us_max: 1_000_000, bytes_max: 1_000_000 });
    log.begin_epoch(start(1, content_type, None)).unwrap();
    log
}

/// Builds a log with `count` join frames in epoch 1.
fn with_frames(count: u64) -> MountLog {
    let mut log = empty_log(MP3);
    (0..count).for_each(|seq| log.append(join(1, seq)).unwrap());
    log
}

fn positions(frames: &[Frame]) -> Vec<(u64, u64)> {
    frames.iter().map(|frame| (frame.position.epoch, frame.position.seq)).collect()
}

#[test]
fn frames_are_accepted_only_in_order() {
    let mut log = with_frames(3);
    assert_eq!(log.append(join(1, 2)), Err(LogError::Duplicate(at(1, 2))));
    assert_eq!(log.append(join(1, 4)), Err(LogError::Gap { frame: at(1, 4), newest: Some(at(1, 2)) }));
    assert_eq!(log.append(join(2, 0)), Err(LogError::NotBegun { epoch: 2 }));
    assert_eq!(log.newest(), Some(at(1, 2)), "rejected frames do not change the log");
    assert_eq!(log.append_after_gap(join(1, 4)), Ok(1));
    assert_eq!(log.append_after_gap(join(1, 4)), Err(LogError::Duplicate(at(1, 4))));
    assert_eq!(log.append(join(1, 5)), Ok(()));
    assert_eq!((log.oldest(), log.newest()), (Some(at(1, 0)), Some(at(1, 5))));
}

#[test]
fn an_empty_log_begins_anywhere() {
    let mut log = empty_log(MP3);
    assert_eq!((log.oldest(), log.newest(), log.join_point(0), log.title()), (None, None, None, None));
    assert_eq!(log.after(Some(at(1, 3)), 1000), Ok(vec![]));
    assert_eq!(log.append(join(1, 70)), Ok(()));
}

#[test]
fn old_epoch_is_stale_after_the_first_frame_of_the_next() {
    let mut log = with_frames(2);
    log.begin_epoch(start(3, MP3, Some(at(1, 2)))).unwrap();
    assert_eq!(log.append(join(1, 2)), Ok(()), "the old epoch's tail is still accepted");
    assert_eq!(log.append(join(3, 0)), Ok(()));
    let stale = LogError::StaleEpoch { epoch: 1, newest: 3 };
    assert_eq!(log.append(join(1, 3)), Err(stale));
    assert_eq!(log.append_after_gap(join(1, 3)), Err(stale));
    assert_eq!(log.begin_epoch(start(1, MP3, None)), Err(stale));
    assert_eq!(log.begin_epoch(start(2, MP3, None)), Err(LogError::StaleEpoch { epoch: 2, newest: 3 }));
    assert_eq!(log.begin_epoch(start(3, OGG, None)), Ok(()));
    assert_eq!(log.epoch_start(3), Some(&start(3, MP3, Some(at(1, 2)))), "the second begin_epoch is ignored");
}

#[test]
fn missing_frames_are_counted_across_epochs() {
    let missing = |continues, seq| {
        let mut log = with_frames(2);
        log.begin_epoch(start(3, MP3, continues)).unwrap();
        let appended = log.append(join(3, seq));
        let missing = log.append_after_gap(join(3, seq));
        assert_eq!(appended.is_ok(), missing.is_err(), "exactly one of the two calls appends the frame");
        missing.unwrap_or_default()
    };
    assert_eq!(missing(None, 0), 0);
    assert_eq!(missing(Some(at(1, 1)), 0), 0);
    assert_eq!(missing(Some(at(1, 0)), 0), 0, "the new origin had less than this log");
    assert_eq!(missing(Some(at(1, 4)), 0), 3);
    assert_eq!(missing(Some(at(1, 4)), 2), 5);
    assert_eq!(missing(Some(at(2, 4)), 0), 5);
    assert_eq!(missing(Some(at(2, u64::MAX)), 7), u64::MAX, "a number from outside does not overflow");
}

#[test]
fn log_evicts_by_duration_and_by_size() {
    let log = with_frames(30);
    assert_eq!((log.oldest(), log.newest()), (Some(at(1, 20)), Some(at(1, 29))));
    assert_eq!(log.frames().count(), 10);

    let limits = LogLimits { duration_us_max: u64::MAX, bytes_max: 3 * (100 + FRAME_OVERHEAD_BYTES) };
    let mut log = MountLog::new(limits);
    log.begin_epoch(start(1, MP3, None)).unwrap();
    (0..9).for_each(|seq| log.append(join(1, seq)).unwrap());
    assert_eq!(log.oldest(), Some(at(1, 6)));
    log.append(Frame { data: Bytes::from(vec![0; 5000]), ..join(1, 9) }).unwrap();
    assert_eq!(log.oldest(), Some(at(1, 9)), "an oversized newest frame is kept");
    (10..1000).for_each(|seq| log.append(title(1, seq, "")).unwrap());
    assert!(log.frames().count() < 12, "frames without bytes are bounded too");
}

#[test]
fn untimed_frames_use_a_nominal_rate_and_are_evicted_only_by_size() {
    let mut log = empty_log("application/octet-stream");
    // A second of 128 kbit/s is 16,000 bytes.
    let untimed = |seq| Frame { duration_us: 0, data: Bytes::from(vec![0; 1600]), ..join(1, seq) };
    (0..30).for_each(|seq| log.append(untimed(seq)).unwrap());
    assert_eq!(log.frames().count(), 30, "frames without durations are not evicted by time");
    assert_eq!(log.join_point(500_000).unwrap().first, at(1, 25));
    assert_eq!(log.bitrate_bits_per_s(), 0);
}

#[test]
fn untimed_frames_among_timed_ones_add_no_time() {
    let mut log = empty_log(OGG);
    for seq in 0..40 {
        let frame = frame(1, seq, if seq % 2 == 0 { FrameKind::Join } else { FrameKind::Continue });
        log.append(Frame { duration_us: if seq % 2 == 0 { 100_000 } else { 0 }, ..frame }).unwrap();
    }
    assert_eq!(log.frames().filter(|frame| frame.duration_us > 0).count(), 10);
    assert_eq!(log.join_point(300_000).unwrap().first, at(1, 34));
    assert_eq!(log.bitrate_bits_per_s(), (log.frames().count() * 800) as u64);
}

#[test]
fn after_returns_the_following_frames() {
    let mut log = with_frames(15);
    assert_eq!(log.after(None, 250).map(|f| positions(&f)), Ok(vec![(1, 5), (1, 6)]));
    assert_eq!(log.after(Some(at(1, 12)), 1).map(|f| positions(&f)), Ok(vec![(1, 13)]), "at least one");
    assert_eq!(log.after(Some(at(1, 14)), 1000), Ok(vec![]));
    assert_eq!(log.after(Some(at(1, 4)), 1).map(|f| positions(&f)), Ok(vec![(1, 5)]));
    let evicted = |after| Err(LogError::Evicted { after, oldest: Some(at(1, 5)) });
    assert_eq!(log.after(Some(at(1, 3)), 1), evicted(at(1, 3)));
    assert_eq!(log.after(Some(at(0, u64::MAX)), 1), evicted(at(0, u64::MAX)));

    log.begin_epoch(start(2, MP3, Some(at(1, 14)))).unwrap();
    (0..10).for_each(|seq| log.append(join(2, seq)).unwrap());
    assert_eq!(log.oldest(), Some(at(2, 0)));
    assert_eq!(log.after(Some(at(1, 14)), 1).map(|f| positions(&f)), Ok(vec![(2, 0)]));
    assert_eq!(log.after(Some(at(1, u64::MAX)), 1).map(|f| positions(&f)), Ok(vec![(2, 0)]));
    let evicted = LogError::Evicted { after: at(1, 13), oldest: Some(at(2, 0)) };
    assert_eq!(log.after(Some(at(1, 13)), 1), Err(evicted));
}

#[test]
fn listener_starts_one_burst_behind_the_newest_frame() {
    let log = with_frames(9);
    for (burst_us, seq) in [(0, 8), (100_000, 8), (100_001, 7), (500_000, 4), (60_000_000, 0)] {
        assert_eq!(log.join_point(burst_us), Some(JoinPoint { first: at(1, seq), header: None }), "{burst_us}");
    }
    let mut log = empty_log(OGG);
    log.append(frame(1, 0, FrameKind::Header)).unwrap();
    assert_eq!(log.join_point(0), None);
    log.append(frame(1, 1, FrameKind::Continue)).unwrap();
    assert_eq!(log.join_point(0), None);
    log.append(join(1, 2)).unwrap();
    log.append(frame(1, 3, FrameKind::Continue)).unwrap();
    let point = JoinPoint { first: at(1, 2), header: Some(frame(1, 0, FrameKind::Header)) };
    assert_eq!((log.join_point(0), log.join_point(9_000_000)), (Some(point.clone()), Some(point)));
}

#[test]
fn header_outlives_its_eviction() {
    let mut log = empty_log(OGG);
    log.append(frame(1, 0, FrameKind::Header)).unwrap();
    (1..40).for_each(|seq| log.append(join(1, seq)).unwrap());
    assert!(log.oldest() > Some(at(1, 0)));
    let header = |log: &MountLog| log.join_point(300_000).unwrap().header.map(|header| header.position);
    assert_eq!(header(&log), Some(at(1, 0)));
    // The next epoch has no header of its own, and spells the content type differently.
    log.begin_epoch(start(2, "audio/ogg; codecs=opus", Some(at(1, 39)))).unwrap();
    (0..40).for_each(|seq| log.append(join(2, seq)).unwrap());
    assert!(log.epoch_start(1).is_none());
    assert_eq!(header(&log), Some(at(1, 0)));
    log.append(frame(2, 40, FrameKind::Header)).unwrap();
    log.append(join(2, 41)).unwrap();
    assert_eq!(header(&log), Some(at(1, 0)));
    (42..45).for_each(|seq| log.append(join(2, seq)).unwrap());
    assert_eq!(header(&log), Some(at(2, 40)));
}

#[test]
fn set_header_accepts_only_an_older_header() {
    let mut log = empty_log(OGG);
    log.set_header(frame(1, 0, FrameKind::Header));
    log.append(join(1, 50)).unwrap();
    log.set_header(frame(1, 60, FrameKind::Header));
    assert_eq!(log.join_point(0).unwrap().header, Some(frame(1, 0, FrameKind::Header)), "a later header is ignored");
}

#[test]
fn another_content_type_is_another_stream() {
    let mut log = empty_log(OGG);
    log.append(frame(1, 0, FrameKind::Header)).unwrap();
    (1..5).for_each(|seq| log.append(join(1, seq)).unwrap());
    log.begin_epoch(start(2, MP3, Some(at(1, 4)))).unwrap();
    (0..3).for_each(|seq| log.append(Frame { duration_us: 50_000, ..join(2, seq) }).unwrap());
    assert_eq!(log.join_point(60_000_000), Some(JoinPoint { first: at(2, 0), header: None }));
    assert_eq!(log.header_for(at(1, 3)).map(|header| header.position), Some(at(1, 0)));
    assert_eq!(log.bitrate_bits_per_s(), 16_000, "only the newest content type counts");
    (3..40).for_each(|seq| log.append(join(2, seq)).unwrap());
    assert_eq!(log.header_for(at(2, 39)), None, "the old type's header is dropped with its frames");
    assert_eq!(log.container(2), Some(Container::Mp3));
}

#[test]
fn a_title_frame_of_an_older_node_is_kept_as_sent_and_read_clean() {
    let (mut log, sent) = (empty_log(OGG), "a';\r\nb");
    log.append(title(1, 0, sent)).unwrap();
    assert_eq!(log.title().unwrap().text(), "a’; b");
    assert_eq!(log.frames().next().unwrap().data, sent);
}

#[test]
fn newest_title_outlives_its_frame() {
    let mut log = with_frames(2);
    log.append(title(1, 2, "a")).unwrap();
    log.append(title(1, 3, "b")).unwrap();
    (4..50).for_each(|seq| log.append(join(1, seq)).unwrap());
    assert_eq!(log.title(), Some("b".into()), "the title outlives its frame");
    assert_eq!(log.bitrate_bits_per_s(), 8000);
}

#[test]
fn epochs_without_frames_are_bounded() {
    let mut log = with_frames(1);
    (2..10_000).for_each(|epoch| log.begin_epoch(start(epoch, MP3, None)).unwrap());
    assert!(log.epochs.len() <= EMPTY_EPOCHS_MAX + 1);
    assert!(log.epoch_start(1).is_some() && log.epoch_start(9_999).is_some());
    log.append(join(9_999, 0)).unwrap();
    log.begin_epoch(start(10_000, MP3, None)).unwrap();
    assert_eq!(log.epochs.len(), 3);
}

/// If frames were kept as slices of 16 KiB read buffers, 40 s of MP3 would hold 27 MB.
#[test]
fn retained_frames_do_not_reference_the_read_buffer() {
    let read = Bytes::from(vec![7; 16 * 1024]);
    let mut log = empty_log(OGG);
    log.set_header(Frame { data: read.slice(5..90), ..frame(1, 0, FrameKind::Header) });
    log.append(Frame { data: read.slice(90..500), ..join(1, 1) }).unwrap();
    log.append(Frame { data: read.slice(500..510), ..title(1, 2, "") }).unwrap();
    log.append_after_gap(Frame { data: read.slice(600..900), ..join(1, 9) }).unwrap();
    assert!(read.is_unique());
    assert_eq!(log.frames().map(|frame| frame.data.len()).collect::<Vec<_>>(), [410, 10, 300]);
}

#[test]
fn short_log_keeps_its_full_length_while_it_holds_an_earlier_source() {
    let mut log = MountLog::default();
    log.set_short(true);
    let mut play = |epoch, seconds: std::ops::Range<u64>| {
        log.begin_epoch(EpochStart::new(epoch, "audio/aac", None)).unwrap();
        seconds.for_each(|seq| log.append(second(Position { epoch, seq }, b"aac")).unwrap());
        log.frames().count()
    };
    assert_eq!([play(1, 0..60), play(2, 0..40), play(2, 40..60)], [19, 48, 19]);
}

#[test]
fn interrupted_group_of_pictures_does_not_shorten_the_join_interval() {
    let mut log = with_frames(1);
    assert_eq!(log.join_interval_us(), 0);
    for seq in 1..8 {
        log.append(frame(1, seq, if [4, 5].contains(&seq) { FrameKind::Join } else { FrameKind::Continue })).unwrap();
    }
    assert_eq!(log.join_interval_us(), 400_000);
}
