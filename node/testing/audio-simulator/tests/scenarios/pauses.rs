//! A node's process does not run for a while, as on an overloaded or migrating machine.

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

#[test]
fn encoder_is_admitted_while_its_former_node_is_paused() {
    cluster(2)
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])))
        .episode([(Pause(1), 46_000..48_500), (Absence('A'), 46_600..47_000)])
        .run();
}

#[test]
fn ogg_listeners_stay_connected_when_the_origin_wakes_and_skips_its_backlog() {
    cluster(2)
        .mount(mount(Opus(25), encoder('A').on_nodes([1])).fallback(Fallback::Silence))
        .episode([(Pause(1), 46_000..64_000)])
        .run();
}

#[test]
fn node_that_becomes_the_origin_after_its_pause_refills_the_buffers() {
    cluster(2)
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])).fallback(Fallback::Silence).burst_s(15).fallback_after_s(10))
        .episode([(Pause(2), 46_000..53_000), (Absence('A'), 47_000..54_000)])
        .run()
        .assert_buffers_kept();
}

#[test]
fn pause_during_a_claim_adds_no_delay() {
    cluster(2)
        .round_trip_ms(150)
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])).fallback(Fallback::Silence))
        .episode([(Absence('A'), 46_000..52_000), (Pause(2), 52_350..57_500)])
        .run();
}

#[test]
fn backlog_of_a_stall_during_a_pause_refills_the_buffers() {
    cluster(1)
        .mount(mount(MP3, encoder('A')))
        .episode([(Pause(1), 46_000..56_000), (Stall('A', true), 52_000..58_000)])
        .run();
}

#[test]
fn two_pauses_of_the_origin_cause_no_later_skip() {
    cluster(2)
        .round_trip_ms(120)
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::Silence))
        .episode([(Pause(1), 46_000..53_400), (Pause(1), 54_450..55_950)])
        .run();
}

#[test]
fn woken_origin_neither_repeats_nor_delays_a_sender_that_has_ended() {
    cluster(2)
        .round_trip_ms(120)
        .mount(mount(MP3, sender('A').on_nodes([1, 2])).fallback(Fallback::Silence))
        .episode([(Pause(1), 46_400..53_800), (Absence('A'), 49_700..53_600)])
        .run()
        .assert_buffers_kept();
}

#[test]
fn hls_timeline_continues_when_a_source_connects_to_a_waking_node() {
    cluster(2)
        .round_trip_ms(120)
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::Silence).hls_players())
        .episode([(Pause(1), 46_000..63_700), (Absence('A'), 49_650..63_650)])
        .healed_by_ms(100_000)
        .run();
}

#[test]
fn cancelled_requests_do_not_close_a_connection_between_nodes() {
    cluster(3).mount(mount(MP3, encoder('A').on_nodes([1]))).episode([(Pause(1), 53_000..59_800)]).run();
}
