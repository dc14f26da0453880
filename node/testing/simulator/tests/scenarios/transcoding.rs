//! A transcoding mount continues where it stopped.

use autoradio_simulator::scenario::*;

/// Each node loses power once, so that one of the faults hits the transcoder.
#[test]
fn transcoded_copy_loses_under_a_second_when_its_node_loses_power() {
    let report = cluster(2)
        .mount(mount(Mp3(44_100), encoder('A')).playout(5).in_order())
        .mount(transcoded(Mp3(48_000), 'B'))
        .episode([(PowerCut(1), 46_000..52_000)])
        .healed_by_ms(66_000)
        .episode([(PowerCut(2), 67_000..73_000)])
        .healed_by_ms(87_000)
        .run();
    let is_takeover = |(at_ms, line): &(u64, String)| *at_ms > 46_000 && line.contains("on air mount=/b.mp3");
    assert!(report.trace.iter().any(is_takeover), "no fault has hit the transcoder");
    for listener in report.assert_buffers_kept().listeners.iter().filter(|it| it.mount == 'B') {
        let mut joints = listener.music.windows(2).filter(|two| two[0].track == two[1].track);
        assert!(joints.all(|two| two[0].track_ms.end.abs_diff(two[1].track_ms.start) < 1_000), "{listener:?}");
    }
}
