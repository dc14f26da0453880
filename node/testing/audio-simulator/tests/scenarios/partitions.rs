//! Both sides of a partition stay on air, and join again afterwards (invariant 5).

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

#[test]
fn live_source_wins_after_a_partition_and_nobody_hears_a_backlog() {
    let report = cluster(3)
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::Silence))
        .mount(mount(MP3, encoder('B').on_nodes([2])).fallback(Fallback::Silence))
        .episode([(Partition(vec![1]), 46_000..60_000)])
        .run();
    report.assert_no_symptom().assert_buffers_kept();
    let heard = |letter| [1, 2, 3].map(|node| report.listener(letter, node).letters());
    assert_eq!(heard('A'), ["A", "A-A", "A-A"]);
    assert_eq!(heard('B'), ["B-B", "B", "B"]);
}

#[test]
fn listener_who_ran_dry_without_a_fallback_skips_the_backlog() {
    let report = cluster(3)
        .mount(mount(MP3, encoder('A').on_nodes([1])))
        .command(30_000, &["edit-mount", "/a.mp3", "--hold=2m"])
        .episode([(Partition(vec![1]), 46_000..60_000)])
        .run();
    assert_eq!([1, 3].map(|node| report.listener('A', node).letters()), ["A", "AA"]);
}

/// Node 2 gets no audio for over 10 s, and starts no fallback. Its Ogg copy has forked, so it cannot fetch what it missed.
#[test]
fn long_buffers_are_refilled() {
    let source = encoder('A').on_nodes([2, 1]);
    cluster(2)
        .mount(mount(Opus(25), source).fallback(Fallback::Silence).burst_s(15).fallback_after_s(14))
        .episode([(Partition(vec![2]), 46_000..57_000), (Absence('A'), 46_500..47_500)])
        .run()
        .assert_buffers_kept();
}

#[test]
fn hls_continues_on_a_node_that_cannot_open_connections() {
    cluster(2)
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::Silence).hls_players())
        .episode([(OneWay(2, false), 46_000..70_000)])
        .run()
        .assert_no_symptom();
}

#[test]
fn hls_of_opus_skips_no_segment() {
    cluster(2)
        .mount(mount(Opus(25), encoder('A').on_nodes([1])).fallback(Fallback::Silence).hls_players())
        .episode([(Partition(vec![2]), 46_000..58_000)])
        .run()
        .assert_no_symptom();
}

#[test]
fn fallback_continues_if_the_source_stalls_as_the_partition_heals() {
    cluster(2)
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::Silence).burst_s(15))
        .episode([(Partition(vec![2]), 46_000..61_000), (Stall('A', true), 60_000..72_000)])
        .run();
}

#[test]
fn viewers_keep_their_buffer() {
    cluster(2)
        .round_trip_ms(120)
        .mount(mount(Video(20), encoder('A').on_nodes([1])).fallback(Fallback::File))
        .episode([(Partition(vec![2]), 46_000..52_000), (Partition(vec![2]), 53_000..56_000)])
        .run();
}

#[test]
fn ogg_stays_decodable_across_a_flapping_link() {
    cluster(2)
        .round_trip_ms(80)
        .mount(mount(Opus(10), encoder('A').on_nodes([1])).fallback(Fallback::Silence))
        .episode([(Partition(vec![2]), 46_000..51_500), (Partition(vec![2]), 52_500..58_500)])
        .run();
}

#[test]
fn replication_does_not_wait_for_the_retransmissions_of_an_old_connection() {
    cluster(2)
        .round_trip_ms(120)
        .mount(mount(MP3, encoder('A').on_nodes([1])).fallback(Fallback::Silence))
        .mount(mount(MP3, encoder('B').on_nodes([1])).fallback(Fallback::Silence).burst_s(15))
        .episode([(Partition(vec![2]), 46_000..51_500)])
        .run();
}

#[test]
fn short_partitions_do_not_pause_video() {
    cluster(2)
        .round_trip_ms(80)
        .loss_per_mille(10)
        .mount(mount(MP3, encoder('A').on_nodes([1])).burst_s(15))
        .mount(mount(Video(10), encoder('B').on_nodes([1])).burst_s(15))
        .episode([(Partition(vec![2]), 46_000..48_500), (Partition(vec![2]), 52_000..55_000)])
        .run()
        .assert_lossless('B');
}

#[test]
fn encoder_is_admitted_behind_a_one_way_link() {
    cluster(2)
        .mount(mount(MP3, encoder('A').on_nodes([1, 2])).fallback(Fallback::Silence))
        .episode([(OneWay(2, true), 46_000..62_000), (Absence('A'), 48_000..56_000)])
        .run();
}

#[test]
fn sender_that_crosses_a_partition_adds_no_delay() {
    cluster(3)
        .round_trip_ms(80)
        .mount(mount(Opus(25), sender('A')).fallback(Fallback::Silence))
        .episode([(Partition(vec![1]), 46_000..60_000), (Stall('A', false), 46_500..55_000)])
        .at_origin()
        .run();
}
