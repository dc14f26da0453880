//! A mount relays another station.

use autoradio_simulator::scenario::*;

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
