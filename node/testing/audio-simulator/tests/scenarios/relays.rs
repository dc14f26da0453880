//! A mount relays another station.

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

#[test]
fn relay_loses_and_repeats_no_frame_when_its_node_dies() {
    cluster(2)
        .mount(mount(MP3, relayed('A')).fallback(Fallback::Silence))
        .episode([(PowerCut(1), 46_000..52_000)])
        .at_origin()
        .run()
        .assert_no_symptom()
        .assert_lossless('A');
}

/// The relay reconnects during the stall, so the backlog is the first new audio of its connection.
#[test]
fn backlog_of_a_stalled_station_adds_no_delay() {
    cluster(1).mount(mount(MP3, relayed('A'))).episode([(Stall('A', true), 46_000..58_000)]).run();
}
