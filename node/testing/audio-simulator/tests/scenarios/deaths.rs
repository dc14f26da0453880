//! The node of a source or of playout dies.

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

/// An encoder waits 1 s before it reconnects. Another second may be in flight to the dead node, or not yet replicated.
const ENCODER_LOSS_MS_MAX: u64 = 2_000;

#[test]
fn encoder_that_reconnects_leaves_one_short_gap_that_is_the_same_on_all_nodes() {
    let report = cluster(3)
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])))
        .mount(mount(Opus(10), encoder('B').on_nodes([1, 2])))
        .mount(mount(Video(10), encoder('C').on_nodes([1, 2])))
        .episode([(Kill(1), 46_000..52_000)])
        .run();
    for letter in ['A', 'B', 'C'] {
        let [gap_ms, other_gap_ms] = [2, 3].map(|node| match &report.listener(letter, node).runs[..] {
            [before, after] => before.audio_ms.end..after.audio_ms.start,
            runs => panic!("expected one gap: {runs:?}"),
        });
        assert_eq!(gap_ms, other_gap_ms);
        assert!(gap_ms.end - gap_ms.start <= ENCODER_LOSS_MS_MAX, "{letter} lost {gap_ms:?}");
    }
}

#[test]
fn sender_loses_no_frame_when_its_node_is_killed_loses_power_or_is_cut_off() {
    cluster(3)
        .mount(mount(MP3, sender('A')).hls_players().fallback(Fallback::Silence))
        .episode([(Kill(1), 46_000..50_000)])
        .at_origin()
        .episode([(PowerCut(1), 73_000..79_000)])
        .at_origin()
        .episode([(Partition(vec![1]), 102_000..108_000), (Kill(1), 105_000..109_000)])
        .at_origin()
        .run()
        .assert_no_symptom()
        .assert_lossless('A');
}

#[test]
fn sender_loses_no_frame_when_a_distant_node_loses_power() {
    cluster(3)
        .round_trip_ms(150)
        .loss_per_mille(10)
        .mount(mount(MP3, sender('A')))
        .episode([(Stall('A', true), 46_000..47_000), (PowerCut(1), 50_000..58_000)])
        .at_origin()
        .run()
        .assert_lossless('A');
}

/// One of the two runs begins with the leader's death, and the other with the follower's.
#[test]
fn two_nodes_lose_no_frame_when_each_loses_power_in_turn() {
    for [first, second] in [[1, 2], [2, 1]] {
        let report = cluster(2)
            .mount(mount(MP3, sender('A').on_nodes([first, second])).hls_players())
            .mount(mount(MP3, encoder('B').on_nodes([first, second])))
            .command(45_000, &["show-mount", "/a.mp3"])
            .command(54_000, &["show-mount", "/b.mp3"])
            .command(76_000, &["show-mount", "/a.mp3"])
            .episode([(PowerCut(first), 46_000..55_000)])
            .episode([(PowerCut(second), 78_000..86_000)])
            .run();
        report.assert_lossless('A');
        for (output, node) in report.outputs.iter().zip([first, second, second]) {
            assert_eq!(output["mount"]["origin"], format!("n{node}"));
        }
    }
}

#[test]
fn sender_loses_no_picture_when_one_of_two_nodes_dies() {
    cluster(2)
        .mount(mount(Video(20), sender('A')))
        .episode([(Kill(1), 46_300..52_000)])
        .at_origin()
        .run()
        .assert_no_symptom()
        .assert_lossless('A');
}

#[test]
fn low_latency_listeners_notice_no_power_cut() {
    cluster(3)
        .mount(mount(Opus(10), sender('A')).low_latency())
        .episode([(PowerCut(1), 46_000..50_000)])
        .at_origin()
        .run()
        .assert_no_symptom()
        .assert_lossless('A');
}

/// The first and the last death hit a crossfade, which is the first two seconds of a song.
#[test]
fn deaths_of_the_playing_node_change_no_frame() {
    let report = cluster(3)
        .mount(mount(Mp3(44_100), encoder('A')).playout(5))
        .command(47_000, &["queue", "/a.mp3"])
        .command(81_700, &["queue", "/a.mp3"])
        .episode([(Kill(1), 47_000..49_000)])
        .at_origin()
        .healed_by_ms(64_000)
        .episode([(Kill(1), 64_500..65_500)])
        .at_origin()
        .healed_by_ms(81_000)
        .episode([(PowerCut(1), 81_700..84_200)])
        .at_origin()
        .healed_by_ms(100_000)
        .run();
    report.assert_no_symptom().assert_lossless('A');
    for queue in &report.outputs {
        assert!((-2_000..0).contains(&queue["current"]["starts_in_ms"].as_i64().unwrap()), "{queue}");
    }
}

#[test]
fn sender_leaves_a_node_that_dies_while_it_admits_the_stream() {
    let report = cluster(3)
        .round_trip_ms(150)
        .mount(mount(MP3, sender('A').on_nodes([1, 2, 3])).fallback(Fallback::Silence))
        .episode([(Absence('A'), 46_000..54_000), (PowerCut(3), 54_350..64_000)])
        .run();
    let is_admission = |line: &str| line.contains(" n3 ") && line.contains("a source has connected");
    assert!(report.trace.iter().any(|(_, line)| is_admission(line)), "the sender must first try node 3");
    // The admission's own timeout is 7 s.
    let runs = &report.assert_no_symptom().listener('A', 2).runs;
    assert!(runs.last().is_some_and(|run| run.audio_ms.start < 59_000), "{runs:?}");
}
