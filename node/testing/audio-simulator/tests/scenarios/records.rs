//! Recordings, the play log and the statistics agree with what was on air.

use std::ops::Range;

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

#[test]
fn plays_keep_their_times_after_a_pause_of_the_origin() {
    cluster(3)
        .check_records()
        .mount(mount(MP3, encoder('A').on_nodes([1])))
        .episode([(Pause(1), 53_000..59_800)])
        .run();
}

#[test]
fn plays_keep_their_times_when_a_node_starts_with_a_wrong_clock() {
    cluster(2)
        .check_records()
        .mount(mount(MP3, encoder('A').on_nodes([1]).dj_until_minute(25)).recorded())
        .episode([(WrongClock(1, 3_600), 46_000..66_000), (PowerCut(1), 46_000..50_000)])
        .run();
}

#[test]
fn play_of_a_fallback_ends_when_the_source_returns_from_a_partition() {
    cluster(2)
        .check_records()
        .mount(mount(MP3, encoder('A').on_nodes([1]).without_titles()).fallback(Fallback::File))
        .episode([(Partition(vec![2]), 46_000..56_000), (Stall('A', false), 46_000..52_000)])
        .episode([(Absence('A'), 82_000..90_000)])
        .run();
}

#[test]
fn recording_keeps_the_end_of_a_senders_stream_before_a_fork() {
    cluster(2)
        .check_records()
        .mount(mount(MP3, sender('A').on_nodes([1, 2])).recorded())
        .episode([(Partition(vec![1]), 46_000..54_000), (Absence('A'), 47_500..50_000), (Pause(1), 49_000..53_000)])
        .run();
}

#[test]
fn recording_repeats_no_picture_when_a_sender_leaves_a_paused_node() {
    cluster(2)
        .check_records()
        .mount(mount(Video(20), sender('A')).recorded())
        .episode([(Pause(1), 46_700..52_000)])
        .at_origin()
        .run();
}

/// Listeners with numbered user agents, who are spread over the nodes. They start and end up to 6 s late, which is the
/// length of an HLS segment.
fn group(name: &str, count: u64, nodes: &[u8], during_ms: Range<u64>) -> Vec<Visit> {
    let visit = |(number, node): (u64, &u8)| {
        let late_ms = number * 6_000 / count;
        let during_ms = during_ms.start + late_ms..during_ms.end + late_ms;
        Visit { agent: format!("VLC/3 {name} {number}"), is_hls: name == "hls", node: *node, during_ms }
    };
    (0..count).zip(nodes.iter().cycle()).map(visit).collect()
}

#[test]
fn history_matches_200_scripted_listeners_when_the_origin_dies() {
    // The replicas get a record within 7 s, so they know that node 1 had listeners during the title of 80 s.
    let death_ms = 88_000;
    let mut stranded = group("stranded", 3, &[1], 41_000..death_ms);
    stranded.iter_mut().for_each(|visit| visit.during_ms.end = death_ms);
    let visits = [
        group("regular", 90, &[1, 2, 3], 41_000..112_000),
        stranded,
        group("early", 30, &[2, 3], 41_000..52_000),
        group("hls", 50, &[2, 3], 41_000..88_000),
        // These share an address and a user agent with regular listeners.
        group("regular", 10, &[3], 61_000..90_000),
        group("late", 17, &[2, 3], 101_000..112_000),
    ]
    .concat();
    let scripted_ms: u64 = visits.iter().map(|visit| visit.during_ms.end - visit.during_ms.start).sum();
    let report = cluster(3)
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])))
        .visits(visits)
        .command(135_000, &["history", "/a.mp3"])
        .command(135_000, &["stats", "--from=1h", "--by=player"])
        .command(155_000, &["history", "/a.mp3"])
        .command(155_000, &["stats", "--from=1h", "--by=player"])
        .episode([(Kill(1), death_ms..137_000)])
        .run();
    // Node 2 responds while node 1 is dead, and node 1 afterwards.
    for [history, stats] in report.outputs.as_chunks().0 {
        let plays = history["plays"].as_array().unwrap();
        let audience = |title| plays.iter().find(|play| play["text"] == title).unwrap()["listeners"].clone();
        // The first burst gives the end of A2 to 7 more listeners, and that of A4 to 12.
        assert_eq!(["A2", "A3", "A4", "A5"].map(audience), [180, 153, 165, 107]);
        let total = &stats["total"];
        assert_eq!([&total["unique_listeners"], &total["sessions"]], [190, 200]);
        let recorded_ms = total["listener_hours"].as_f64().unwrap() * 3_600_000.0;
        assert!((recorded_ms / scripted_ms as f64 - 1.0).abs() < 0.01, "{recorded_ms} ms instead of {scripted_ms}");
    }
}
