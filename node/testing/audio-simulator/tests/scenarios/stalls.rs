//! A source's stalls neither add delay nor drain listeners' buffers (invariant 13).

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

#[test]
fn stall_within_the_buffer_loses_nothing() {
    cluster(2)
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::Silence).burst_s(20))
        .episode([(Stall('A', true), 46_000..51_000), (Stall('A', true), 54_000..59_000)])
        .run()
        .assert_lossless('A')
        .assert_buffers_kept();
}

#[test]
fn backlog_that_the_fallback_has_covered_is_dropped() {
    let report = cluster(2)
        .mount(mount(MP3, encoder('L').on_nodes([2])))
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::FirstMount))
        .episode([(Stall('A', true), 46_000..54_000), (Stall('A', true), 60_000..68_000)])
        .run();
    assert_eq!(report.assert_no_symptom().assert_buffers_kept().listener('A', 2).letters(), "ALALA");
}

#[test]
fn backlog_of_an_encoder_that_stalls_as_it_connects_adds_no_delay() {
    cluster(1)
        .mount(mount(MP3, encoder('A')).fallback(Fallback::Silence))
        .episode([(Absence('A'), 46_000..50_350), (Stall('A', true), 46_500..59_200)])
        .run()
        .assert_buffers_kept();
}

#[test]
fn backlog_of_a_sender_that_returns_with_only_headers_causes_no_later_skip() {
    cluster(2)
        .mount(mount(Opus(50), sender('A')).fallback(Fallback::Silence))
        .episode([(Absence('A'), 46_000..56_000), (Stall('A', true), 56_500..60_500)])
        .run()
        .assert_no_symptom();
}

#[test]
fn slow_link_of_one_node_does_not_pause_the_video_of_another() {
    cluster(3)
        .mount(mount(MP3, encoder('A').on_nodes([1])).burst_s(15))
        .mount(mount(Video(10), encoder('B').on_nodes([2])))
        .episode([(Throttle(1, 9_000), 46_000..58_000)])
        .run()
        .assert_lossless('A')
        .assert_lossless('B');
}
