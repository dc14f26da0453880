//! A transcoding mount continues where it stopped.

use autoradio_audio_simulator::{Report, scenario::*};

fn assert_transcoder_moved(report: &Report) {
    let is_takeover = |(at_ms, line): &(u64, String)| *at_ms > 46_000 && line.contains("on air mount=/b.mp3");
    assert!(report.trace.iter().any(is_takeover), "no fault has hit the transcoder");
}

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
    assert_transcoder_moved(&report);
    for listener in report.assert_buffers_kept().listeners.iter().filter(|it| it.mount == 'B') {
        let mut joints = listener.music.windows(2).filter(|two| two[0].track == two[1].track);
        assert!(joints.all(|two| two[0].track_ms.end.abs_diff(two[1].track_ms.start) < 1_000), "{listener:?}");
    }
}

/// Each node hangs once, so that one of the faults hits the transcoder.
#[test]
fn other_node_continues_a_copy_whose_ffmpeg_hangs() {
    let report = cluster(2)
        .mount(mount(Mp3(44_100), encoder('A')).playout(5).in_order())
        .mount(transcoded(Mp3(48_000), 'B'))
        .episode([(Ffmpeg(1, Stuck), 46_000..58_000)])
        .healed_by_ms(62_000)
        .episode([(Ffmpeg(2, Stuck), 63_000..75_000)])
        .healed_by_ms(80_000)
        .run();
    assert_transcoder_moved(report.assert_buffers_kept());
}

#[test]
fn mount_that_falls_back_to_a_copy_waits_for_the_next_transcoder() {
    let report = cluster(3)
        .mount(mount(Mp3(44_100), encoder('A')).playout(5).in_order())
        .mount(transcoded(Mp3(48_000), 'B'))
        .mount(mount(Mp3(48_000), encoder('C')).fallback(Fallback::TranscodedMount))
        .episode([(PowerCut(1), 46_000..52_000)])
        .healed_by_ms(66_000)
        .episode([(PowerCut(2), 67_000..73_000)])
        .healed_by_ms(87_000)
        .episode([(PowerCut(3), 88_000..94_000)])
        .healed_by_ms(108_000)
        .run();
    assert_transcoder_moved(report.assert_buffers_kept());
    assert!(!report.trace.iter().any(|(ms, line)| *ms > 46_000 && line.contains("the fallback silence is heard")));
}
