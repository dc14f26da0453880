//! Nodes are drained, leave the cluster, and join it again.

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

#[test]
fn sender_loses_no_frame_when_its_node_leaves_and_joins_again() {
    let report = cluster(3)
        .mount(mount(MP3, sender('A').on_nodes([1, 2, 3])))
        .command(85_000, &["node", "list"])
        .episode([(Drain(2), 45_000..50_000), (Leave(1), 46_000..76_000)])
        .run();
    report.assert_no_symptom().assert_lossless('A');
    assert_eq!(report.outputs[0]["nodes"].as_array().unwrap().len(), 3);
}
