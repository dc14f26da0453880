//! Tests what the backlog retains, and that resuming at any frame yields the same stream.

use proptest::prelude::*;

use super::*;
use crate::{
    EpochStart, LogLimits, MountLog, Parser, Splicer,
    flac::tests::flac,
    ogg::tests::{OPUS_20_MS, opus, page},
    webm::testing::{audio_clusters, audio_track, header},
};

fn cut(kind: FrameKind, name: u8) -> StreamItem {
    let duration_us = if kind == FrameKind::Header { 0 } else { 1_000_000 };
    StreamItem::Cut(Cut { kind, duration_us, data: vec![name].into() })
}

fn seconds(backlog: &Backlog) -> [u64; 3] {
    [backlog.sent_us(), backlog.behind_us(), backlog.lost_us()].map(|us| us / 1_000_000)
}

#[test]
fn resumes_at_the_log_end_despite_a_later_acknowledgement() {
    let mut backlog = Backlog::new(100);
    (0..10).for_each(|n| backlog.push(cut(FrameKind::Join, n)));
    backlog.acknowledge(108);
    assert_eq!(seconds(&backlog), [8, 2, 0]);
    assert_eq!(backlog.resume(None).1, 108, "the node does not know the sender");
    assert_eq!((backlog.resume(Some(105)).1, seconds(&backlog)), (105, [5, 5, 0]));
    assert_eq!(backlog.get(105), Some(NumberedItem { next: 106, item: cut(FrameKind::Join, 5) }));
    assert_eq!(backlog.resume(Some(3)).1, 100, "the log ends before the backlog starts");
    assert_eq!(backlog.resume(Some(u64::MAX)).1, 110);
}

#[test]
fn after_overflow_resumes_at_a_join_point_with_title_and_headers() {
    let (mut backlog, title) = (Backlog::new(0), StreamItem::Title("A".into()));
    [title.clone(), cut(FrameKind::Header, 0)].into_iter().for_each(|piece| backlog.push(piece));
    for n in 2..42 {
        assert_eq!(backlog.is_full(), n > 17);
        backlog.push(cut(if n % 5 == 0 { FrameKind::Join } else { FrameKind::Continue }, n));
    }
    assert_eq!((seconds(&backlog), backlog.get(11)), ([0, 30, 10], None));
    let preamble = [title, cut(FrameKind::Header, 0)].map(|piece| NumberedItem { next: 15, item: piece });
    assert_eq!(backlog.resume(Some(4)), (preamble.to_vec(), 15));
    assert_eq!(seconds(&backlog), [0, 27, 13]);
}

#[test]
fn frames_without_duration_are_bounded_by_size() {
    let mut backlog = Backlog::new(0);
    (0..300).for_each(|_| {
        backlog.push(StreamItem::Cut(Cut { kind: FrameKind::Join, duration_us: 0, data: vec![0; 64 * 1024].into() }))
    });
    assert!(backlog.items.len() < 192, "{}", backlog.items.len());
}

/// Returns the bytes that listeners receive if a new origin takes over before each item number in `origins`.
fn listener_bytes(content_type: &str, pieces: &[StreamItem], origins: impl Iterator<Item = u64>) -> Vec<u8> {
    let (mut backlog, mut log) = (Backlog::new(0), MountLog::new(LogLimits::default()));
    pieces.iter().for_each(|piece| backlog.push(piece.clone()));
    let origins: Vec<u64> = [0].into_iter().chain(origins).chain([backlog.end()]).collect();
    for (epoch, span) in (1..).zip(origins.windows(2)) {
        let mut splicer = Splicer::new(epoch, content_type, &log);
        log.begin_epoch(EpochStart::new(epoch, content_type, log.newest())).unwrap();
        let (preamble, next) = backlog.resume(Some(span[0]));
        for message in preamble.into_iter().chain((next..span[1]).filter_map(|number| backlog.get(number))) {
            let frames = match message.item {
                StreamItem::Cut(cut) => splicer.push(cut),
                StreamItem::Title(title) => vec![splicer.title(&title)],
                StreamItem::End => Vec::new(),
            };
            frames.into_iter().for_each(|frame| log.append(frame).unwrap());
        }
    }
    log.frames().filter(|frame| frame.kind != FrameKind::Title).flat_map(|frame| frame.data.to_vec()).collect()
}

/// Builds streams whose frames the splicer rewrites, with both in-band and external titles.
fn streams() -> [(&'static str, Vec<StreamItem>); 3] {
    let pieces = |content_type, bytes: Vec<u8>| {
        let mut parser = Parser::new(content_type);
        [parser.push(&bytes.into()), parser.finish()].concat().into_iter().map(StreamItem::Cut).collect::<Vec<_>>()
    };
    let song = |serial, title: &str| {
        [vec![StreamItem::Title(title.into())], pieces("audio/ogg", opus(serial, title, 6).into())].concat()
    };
    // The splicer splits this song's first audio page in two.
    let long = [&opus(27, "c", 0)[..], &page(0, 48_000, 27, 2, &[OPUS_20_MS; 50])].concat();
    let mut ogg =
        [song(7, "a"), song(17, "b"), vec![StreamItem::Title("c".into())], pieces("audio/ogg", long)].concat();
    ogg.insert(4, StreamItem::Title("from outside".into()));
    let webm = [header(&[&audio_track(1, "A_OPUS", b"head")]), audio_clusters(0, 2)].concat();
    [("audio/ogg", ogg), ("audio/flac", pieces("audio/flac", flac(12))), ("audio/webm", pieces("audio/webm", webm))]
}

#[test]
fn listeners_get_the_same_bytes_wherever_the_origin_dies() {
    for (content_type, pieces) in streams() {
        let whole = listener_bytes(content_type, &pieces, 0..0);
        assert!(pieces.len() > 10 && whole.len() > 150, "{content_type}");
        for at in 1..pieces.len() as u64 {
            assert!(listener_bytes(content_type, &pieces, at..at + 1) == whole, "{content_type} before item {at}");
        }
        assert!(
            listener_bytes(content_type, &pieces, 1..pieces.len() as u64) == whole,
            "{content_type} before each item"
        );
    }
}

proptest! {
    /// A node passes a sender's frames to the splicer without parsing them first.
    #[test]
    fn damaged_frames_never_panic(
        which in 0..3usize,
        damages in prop::collection::vec((any::<prop::sample::Index>(), 0..64usize, any::<u8>(), 0..8u8), 1..12),
        origin in 1..10u64,
    ) {
        let (content_type, mut pieces) = streams()[which].clone();
        for (piece, at, byte, how) in damages {
            let StreamItem::Cut(cut) = piece.get_mut(&mut pieces) else { continue };
            let mut data = cut.data.to_vec();
            match how {
                0 => data.truncate(at),
                1 => cut.kind = FrameKind::Header,
                2 => cut.kind = FrameKind::Join,
                3 => data.iter_mut().skip(at).take(8).for_each(|it| *it = byte | 0x7f),
                _ => data.iter_mut().skip(at).take(1).for_each(|it| *it = byte),
            }
            cut.data = data.into();
        }
        listener_bytes(content_type, &pieces, origin..origin + 1);
    }
}
