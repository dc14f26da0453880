//! The play log across stalls and failovers.

use super::*;

/// A source session's kind, and its titles with their lengths in milliseconds. An empty title is no play.
type Session<'a> = (&'a str, &'a [(&'a str, i64)]);

/// Records consecutive sessions, and returns each play's title with its start and end in seconds.
fn log(sessions: &[Session<'_>]) -> Vec<String> {
    let (mut records, mut time_ms) = (Vec::new(), T0);
    for (kind, titles) in sessions {
        let source = Detail::Source(Source { kind: (*kind).into(), ..Source::default() });
        records.push(record(time_ms, titles.iter().map(|(_, length_ms)| length_ms).sum(), source));
        for (title, length_ms) in *titles {
            records.extend((!title.is_empty()).then(|| play(title, time_ms, *length_ms)));
            time_ms += length_ms;
        }
    }
    let describe =
        |row: PlayRow| format!("{} {}-{}", row.track.title, (row.start_ms - T0) / SECOND, (row.end_ms - T0) / SECOND);
    Node::with(records).plays(T0, T0 + HOUR).into_iter().map(describe).collect()
}

#[test]
fn song_that_returns_after_a_brief_fallback_is_one_play() {
    let (song, fallback) = (("source", &[("A", 30_000)][..]), ("fallback", &[("F", 10_000)][..]));
    assert_eq!(log(&[song, fallback, song, fallback, song]), ["A 0-110", "F 30-40", "F 70-80"]);
    assert_eq!(log(&[song, ("fallback", &[("F", 61_000)]), song]), ["A 0-30", "F 30-91", "A 91-121"]);
}

#[test]
fn title_of_a_moment_is_no_play() {
    let song = ("source", &[("A", 30_000)][..]);
    assert_eq!(log(&[song, ("fallback", &[("F", 100)]), song]), ["A 0-60"]);
    assert_eq!(log(&[("source", &[("A", 100), ("B", 30_000), ("C", 100), ("B", 30_000)])]), ["B 0-60"]);
}

#[test]
fn older_title_after_a_failover_is_no_play() {
    let before = ("source", &[("A", 30_000), ("B", 30_000)][..]);
    assert_eq!(log(&[before, ("source", &[("A", 3_000), ("B", 30_000)])]), ["A 0-30", "B 30-93"]);
    assert_eq!(log(&[before, ("source", &[("A", 3_000), ("C", 30_000)])]), ["A 0-30", "B 30-60", "C 63-93"]);
    let (fallback, after) = (("fallback", &[("F", 5_000)][..]), ("source", &[("A", 3_000), ("B", 30_000)][..]));
    assert_eq!(log(&[before, fallback, after]), ["A 0-30", "B 30-98", "F 60-65"]);
    let again = ("source", &[("A", 3_000), ("B", 30_000), ("A", 30_000)][..]);
    assert_eq!(log(&[before, again]), ["A 0-30", "B 30-93", "A 93-123"]);
}

#[test]
fn song_that_is_played_again_is_two_plays() {
    let titles = [("A", 4_000), ("B", 4_000), ("A", 4_000), ("B", 4_000)];
    assert_eq!(log(&[("source", &titles)]), ["A 0-4", "B 4-8", "A 8-12", "B 12-16"]);
    assert_eq!(log(&[("source", &titles[..2]), ("source", &[("A", 30_000)])]), ["A 0-4", "B 4-8", "A 8-38"]);
}

#[test]
fn fallback_continues_only_across_a_brief_source() {
    let fallback = ("fallback", &[("F", 10_000)][..]);
    assert_eq!(log(&[fallback, ("source", &[("", 40_000)]), fallback]), ["F 0-10", "F 50-60"]);
    assert_eq!(log(&[fallback, ("source", &[("", 2_000)]), fallback]), ["F 0-22"]);
}

#[test]
fn short_track_that_playout_repeats_after_a_dj_is_a_play() {
    let (before, dj) = (("playout", &[("A", 30_000), ("B", 30_000)][..]), ("dj", &[("", 40_000)][..]));
    let after = ("playout", &[("A", 6_000), ("C", 30_000)][..]);
    assert_eq!(log(&[before, dj, after]), ["A 0-30", "B 30-60", "A 100-106", "C 106-136"]);
}

#[test]
fn source_on_the_other_side_of_a_partition_takes_the_time_of_a_fallbacks_play() {
    let plays_with_gap = |gap_ms: i64| {
        let source = |kind: &str| Detail::Source(Source { kind: kind.into(), ..Source::default() });
        let mut records = vec![record(T0, 200_000, source("source"))];
        for start_ms in [T0 + 20_000, T0 + 30_000 + gap_ms] {
            records.extend([record(start_ms, 10_000, source("fallback")), play("F", start_ms, 10_000)]);
        }
        Node::with(records).plays(T0, T0 + HOUR).len()
    };
    assert_eq!([2_000, 30_000].map(plays_with_gap), [0, 0]);
}

#[test]
fn former_title_of_a_returning_source_does_not_stretch_its_play() {
    let (before, after) = (("source", &[("A", 20_000)][..]), ("source", &[("A", 100), ("B", 19_900)][..]));
    assert_eq!(log(&[before, ("fallback", &[("", 30_000)]), after]), ["A 0-20", "B 50-70"]);
}

#[test]
fn title_that_is_too_short_without_its_overlap_splits_no_play() {
    let node = Node::with([play("A", T0, 5_000), play("B", T0 + 5_000, 1_200), play("A", T0 + 5_900, 5_000)]);
    assert_eq!(node.plays(T0, T0 + HOUR).len(), 1);
}
