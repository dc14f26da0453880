//! A fallback covers a missing source.

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

#[test]
fn fallback_comes_and_goes_and_nobody_leaves() {
    let report = cluster(2)
        .mount(mount(Opus(10), encoder('L').on_nodes([2])))
        .mount(mount(Opus(10), encoder('A').on_nodes([1])).fallback(Fallback::FirstMount))
        .episode([(Absence('A'), 46_000..56_000), (Absence('A'), 62_000..72_000)])
        .run();
    assert_eq!(report.assert_no_symptom().assert_buffers_kept().listener('A', 2).letters(), "ALALA");
}

#[test]
fn gap_before_the_fallback_is_due_becomes_a_pause_if_it_is_short() {
    let report = cluster(2)
        .mount(mount(MP3, encoder('L').on_nodes([2])))
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])).fallback(Fallback::FirstMount).fallback_after_s(30))
        .episode([46_000..47_500, 51_000..53_000, 57_000..60_200, 66_000..69_200].map(|ms| (Absence('A'), ms)))
        .run();
    assert_eq!(report.assert_no_symptom().assert_buffers_kept().listener('A', 2).letters(), "A-A-ALALA");
}

/// Node 3 is drained, so the fallback moves between the other two.
#[test]
fn fallback_loses_and_repeats_no_frame_when_its_node_stops_or_dies() {
    let report = cluster(3)
        .mount(mount(MP3, encoder('L').on_nodes([3])))
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::FirstMount))
        .command(45_000, &["drain", "n3"])
        .command(52_000, &["edit-mount", "/a.mp3", "--fallback-after=60s"])
        .command(54_000, &["show-mount", "/a.mp3"])
        .command(66_000, &["show-mount", "/a.mp3"])
        .command(78_000, &["undrain", "n3"])
        .episode([(Absence('A'), 46_000..80_000), (Stop(2), 55_000..60_000), (Kill(1), 67_000..73_000)])
        .run();
    assert_eq!([2, 3].map(|command| &report.outputs[command]["mount"]["origin"]), ["n2", "n1"]);
    assert_eq!(report.assert_no_symptom().listener('A', 3).letters(), "ALA");
}

#[test]
fn stalled_fallback_mount_does_not_delay_the_next_fallback() {
    cluster(2)
        .round_trip_ms(120)
        .mount(mount(MP3, encoder('L').on_nodes([2])))
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::FirstMount))
        .episode([(Stall('A', false), 46_000..56_000), (Stall('L', false), 46_500..58_000)])
        .run();
}

#[test]
fn fallback_starts_behind_an_encoder_that_reconnects_and_sends_nothing() {
    cluster(2)
        .round_trip_ms(150)
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])).fallback(Fallback::Silence))
        .episode([(PowerCut(1), 46_000..56_000), (Absence('A'), 46_100..46_750), (Stall('A', false), 46_100..56_000)])
        .run()
        .assert_no_symptom();
}

#[test]
fn source_that_returns_with_only_headers_does_not_hold_back_the_fallback() {
    let report = cluster(2)
        .mount(mount(Opus(50), sender('A')).fallback(Fallback::Silence).fallback_after_s(10))
        .episode([(Absence('A'), 46_000..58_000), (Stall('A', true), 58_500..72_000)])
        .run();
    // The fallback is late by its setting, so dry buffers are no finding. It must play through the whole stall.
    let silences = report.listener('A', 2).runs.iter().filter(|run| run.letter == '-');
    let silence_ms: u64 = silences.map(|run| run.audio_ms.end - run.audio_ms.start).sum();
    assert!(silence_ms >= 20_000, "{silence_ms} ms");
}

#[test]
fn short_gaps_in_video_do_not_drain_the_buffers() {
    cluster(1)
        .mount(mount(Video(10), encoder('A')).fallback(Fallback::File))
        .episode([46_000, 53_000, 60_000, 67_000].map(|ms| (Stall('A', false), ms..ms + 900)))
        .run()
        .assert_buffers_kept();
}
