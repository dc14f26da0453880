use autoradio_events::history::{Part, Subject};
use autoradio_media::{Frame, LogLimits};

use super::*;

/// The second of a poll, the titles with their ages in ms, and whether this node is the origin. A step without
/// titles finds the mount off air.
type Step<'a> = (u64, &'a [(&'a str, u64)], bool);
/// A play's text or a session's DJ, with its start and its end.
type Row = (String, u64, Option<u64>);

fn row(text: &str, start_ms: u64, end_ms: Option<u64>) -> Row {
    (text.into(), start_ms, end_ms)
}

/// Returns the plays and the sessions.
fn record(steps: &[Step<'_>]) -> (Vec<Row>, Vec<Row>) {
    let (history, mount, mut tracker) = (Observer::default(), MountName::parse("/a").unwrap(), Tracker::default());
    history.start(0);
    for &(second, titles, is_own) in steps {
        let now_ms = second * 1_000;
        let source = Source { kind: SourceKind::Dj, dj: "ann".into(), dj_id: None, agent: String::new() };
        let content =
            |title: &str| Content { title: title.into(), play_id: None, source: Some(source.clone()), is_own };
        let poll = Poll { history: &history, mount: &mount, previous_ms: now_ms - 1_000, now_ms };
        tracker.update(&poll, now_ms, titles.iter().map(|&(title, age_ms)| (content(title), age_ms)).collect());
        if titles.is_empty() {
            tracker.go_off_air();
        }
    }
    let (mut plays, mut sessions) = (Vec::new(), Vec::new());
    for Part { subject, start_ms, end_ms, .. } in history.drain().unwrap().parts {
        match subject {
            Subject::Play(play) => plays.push((play.text, start_ms, end_ms)),
            Subject::Source(source) => sessions.push((source.dj, start_ms, end_ms)),
            _ => {}
        }
    }
    (plays, sessions)
}

#[test]
fn play_ends_exactly_where_the_next_begins() {
    let (plays, sessions) = record(&[
        (101, &[("A", 400)], true),
        (102, &[("A", 1_000)], true),
        (103, &[("A", 1_000), ("B", 250)], true),
        (104, &[("", 0)], true),
    ]);
    assert_eq!(plays, [row("A", 100_600, Some(102_750)), row("B", 102_750, Some(104_000))]);
    assert_eq!(sessions, [row("ann", 100_600, None)]);
}

#[test]
fn title_that_is_replaced_between_two_polls_is_recorded() {
    let (plays, _) = record(&[(101, &[("A", 400)], true), (102, &[("B", 700), ("C", 200)], true)]);
    let expected = [row("A", 100_600, Some(101_300)), row("B", 101_300, Some(101_800)), row("C", 101_800, None)];
    assert_eq!(plays, expected);
}

#[test]
fn new_origin_reports_the_last_play_of_the_previous_one_from_its_start() {
    for title in ["A", "Fallback"] {
        let (plays, sessions) = record(&[
            (101, &[("A", 400)], false),
            (102, &[("A", 1_000)], false),
            (105, &[], false),
            (107, &[(title, 100)], true),
        ]);
        assert_eq!(plays, [row("A", 100_600, Some(102_000)), row(title, 106_900, None)]);
        assert_eq!(sessions, [row("ann", 100_600, Some(102_000)), row("ann", 106_900, None)]);
    }
}

#[test]
fn same_title_after_a_long_interruption_is_a_new_play() {
    let (plays, _) = record(&[
        (101, &[("A", 400)], false),
        (104, &[], false),
        (200, &[("A", 300)], false),
        (201, &[("B", 500)], true),
    ]);
    assert_eq!(plays, [row("A", 199_700, Some(200_500)), row("B", 200_500, None)]);
}

#[test]
fn new_origin_does_not_record_an_earlier_outage_as_on_air() {
    let (_, sessions) = record(&[
        (101, &[("A", 400)], false),
        (104, &[], false),
        (121, &[("A", 300)], false),
        (122, &[("A", 500)], true),
    ]);
    assert_eq!(sessions, [row("ann", 120_700, Some(121_500)), row("ann", 121_500, None)]);
}

#[test]
fn play_does_not_cover_the_time_off_air() {
    let (plays, _) = record(&[(101, &[("A", 400)], true), (120, &[], true), (121, &[("A", 300)], true)]);
    assert_eq!(plays, [row("A", 100_600, Some(101_000)), row("A", 120_700, None)]);
}

#[test]
fn pause_of_the_process_ends_the_play_unless_its_audio_is_caught_up() {
    let (before, ended) = ((101, [("A", 400)].as_slice(), true), row("A", 100_600, Some(101_500)));
    let (plays, _) = record(&[before, (120, &[("A", 700), ("B", 200)], true)]);
    assert_eq!(plays, [ended.clone(), row("B", 119_800, None)]);
    let (plays, _) = record(&[before, (110, &[("A", 500)], true), (111, &[("A", 9_500), ("B", 200)], true)]);
    assert_eq!(plays, [ended, row("A", 101_500, Some(110_800)), row("B", 110_800, None)]);
}

#[test]
fn partial_backlog_after_a_pause_is_dated_after_the_pause() {
    let (plays, _) = record(&[(101, &[("A", 400)], true), (115, &[("A", 5_000)], true), (118, &[], true)]);
    assert_eq!(plays, [row("A", 100_600, Some(101_000)), row("A", 110_000, Some(115_000))]);
}

#[test]
fn first_audio_may_begin_one_poll_interval_before_it_arrives() {
    let (history, mount) = (Observer::default(), MountName::parse("/a").unwrap());
    let poll = Poll { history: &history, mount: &mount, previous_ms: 100_000, now_ms: 101_000 };
    for age_ms in [1_000, 5_000] {
        let mut tracker = Tracker::default();
        tracker.update(&poll, 100_300, vec![(Content::default(), age_ms)]);
        assert_eq!(tracker.since_ms, 99_300);
    }
}

#[test]
fn polls_directly_after_a_gap_wait_for_the_backlog() {
    let mut tracker = Tracker::default();
    let waits = [100_000, 101_000, 109_990, 110_000, 111_000].map(|now_ms| tracker.awaits_backlog(now_ms));
    assert_eq!(waits, [false, false, true, true, false]);
}

#[test]
fn each_segment_has_the_title_and_the_source_of_its_own_frames() {
    let mut log = MountLog::new(LogLimits::default());
    for (epoch, frames) in [(1, vec!["", "", "B", ""]), (2, vec!["", "C", "D", ""]), (3, vec![""])] {
        let source = EpochSource { node: Some(epoch), ..EpochSource::default() };
        log.begin_epoch(log.next_epoch(epoch, "audio/aac", source, false)).unwrap();
        for (seq, title) in (0..).zip(frames) {
            let (kind, duration_us) = if title.is_empty() { (FrameKind::Join, 100_000) } else { (FrameKind::Title, 0) };
            let data = Title::from(title).encoded().to_owned().into();
            log.append(Frame { position: Position { epoch, seq }, kind, duration_us, data }).unwrap();
        }
    }
    let found = |seen| {
        let content_of = |title, source: &EpochSource| Content {
            title,
            play_id: None,
            source: None,
            is_own: source.node == Some(2),
        };
        let describe = |(it, age_ms): Segment| format!("{} {} {age_ms}", it.title.text(), it.is_own);
        segments_after(&log, (seen, "Old".into()), content_of).into_iter().map(describe).collect::<Vec<_>>()
    };
    let expected = ["Old false 500", "B false 400", "B true 300", "D true 200", "D false 100"];
    assert_eq!(found(Some(Position { epoch: 1, seq: 0 })), expected);
    assert_eq!(found(None)[1..], expected[1..]);
    assert!(found(log.newest()).is_empty());
}
