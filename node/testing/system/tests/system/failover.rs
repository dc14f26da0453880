//! Listeners on other nodes are not affected when the origin is killed.

use std::{collections::BTreeMap, time::Duration};

use autoradio_system::{
    Cluster, Encoding, FfmpegLoop, Host, RawSource, Recording, TIMEOUT, decoder_complaints, mpv_complaints, packets,
    record_time, wait_until,
};

/// The most audio that may be lost: what was in flight to the killed node, plus its last unreplicated batch.
const LOST_MAX: Duration = Duration::from_secs(1);
/// The goal for the time from the encoder's next write until another node has claimed the mount. It includes half a
/// second for polling.
const CLAIM_GOAL: Duration = Duration::from_millis(2_500);

/// Kills the origin of `/live` once the listeners at the other nodes have `bytes`, and lets them listen on. Returns them,
/// and the time until host 2 was the origin.
fn listen_across_a_kill(cluster: &mut Cluster, encoding: Encoding, bytes: u64) -> ([Recording; 2], Duration) {
    wait_until("on air at host1", TIMEOUT, || (cluster.origin(3, "/live")? == "host1").then_some(()));
    let mut listeners = [2, 3]
        .map(|n| Recording::start(&cluster.testbed, &format!("at{n}.{}", encoding.ending()), Host::Node(n), "/live"));
    Recording::wait_more_of_each(&listeners, bytes, TIMEOUT);
    cluster.kill(1);
    let (_, took) = wait_until("another origin", TIMEOUT, || cluster.origin(3, "/live").filter(|node| node == "host2"));
    Recording::wait_more_of_each(&listeners, 60_000, TIMEOUT);
    assert!(listeners.iter_mut().all(Recording::connected), "listeners stay connected");
    (listeners, took)
}

/// The encoder sends a file of unique packets, so that each received packet can be identified.
fn packets_by_name(encoding: Encoding) {
    let mut cluster = Cluster::up(3);
    let credentials = cluster.create_mount(2, "/live");
    let file = encoding.make_file(&cluster.testbed.folder("audio"), 60);
    let _source =
        RawSource::start(&cluster.testbed, encoding.mime(), &file, &credentials, &[Host::Node(1), Host::Node(2)]);
    let (listeners, took) = listen_across_a_kill(&mut cluster, encoding, 60_000);
    record_time(&format!("{encoding:?}: another origin after the kill"), took, CLAIM_GOAL);

    let sent = packets(&file);
    let index: BTreeMap<&str, usize> = sent.iter().enumerate().map(|(i, p)| (p.hash.as_str(), i)).collect();
    assert_eq!(index.len(), sent.len(), "every packet differs from every other");
    let heard = listeners.map(|l| {
        let heard = packets(&l.finish(encoding));
        let name = |hash: &str| *index.get(hash).expect("a packet that was sent, whole");
        heard.iter().map(|p| name(&p.hash)).collect::<Vec<_>>()
    });
    for (n, heard) in heard.iter().enumerate() {
        assert!(heard.len() > 100, "{} packets at listener {n}", heard.len());
        assert!(heard.windows(2).all(|w| w[0] < w[1]), "in order, none twice, at listener {n}");
        let gaps: Vec<_> = heard.windows(2).filter(|w| w[1] != w[0] + 1).map(|w| (w[0], w[1])).collect();
        println!("{encoding:?}: gaps at listener {n}: {gaps:?}");
        assert!(gaps.len() <= 1, "only the kill may lose packets: {gaps:?}");
        let lost_ms: i64 = gaps.iter().map(|(a, b)| sent[*b].time_ms - sent[a + 1].time_ms).sum();
        let lost = Duration::from_millis(lost_ms.unsigned_abs());
        record_time(&format!("{encoding:?}: audio that died with the origin"), lost, LOST_MAX);
    }
    // Both listeners must have the same packets and the same gap.
    let [one, other] = &heard;
    let range = one[0].max(other[0])..=one[one.len() - 1].min(other[other.len() - 1]);
    let common = |heard: &[usize]| heard.iter().copied().filter(|i| range.contains(i)).collect::<Vec<_>>();
    assert_eq!(common(one), common(other));
}

/// ffmpeg restarts after the kill, and real decoders must still see one continuous stream.
fn decoders_notice_nothing(encoding: Encoding) {
    let mut cluster = Cluster::up(3);
    let credentials = cluster.create_mount(2, "/live");
    let _encoder = FfmpegLoop::start(&cluster.testbed, encoding, &credentials, &[Host::Node(1), Host::Node(2)]);
    let (listeners, took) = listen_across_a_kill(&mut cluster, encoding, 40_000);
    println!("{encoding:?}: a new ffmpeg was on air {took:?} after the kill");
    for listener in listeners {
        let path = listener.finish(encoding);
        assert_eq!(decoder_complaints(&path), "", "{encoding:?}: ffmpeg at {}", path.display());
        assert_eq!(mpv_complaints(&path), "", "{encoding:?}: mpv at {}", path.display());
        let packets = packets(&path);
        assert!(packets.len() > 50, "{encoding:?}: {} packets", packets.len());
        let steps = || packets.windows(2).map(|w| w[1].time_ms - w[0].time_ms);
        assert!(steps().all(|step| (0..200).contains(&step)), "{encoding:?}: time stamps run on: {:?}", steps().max());
    }
}

macro_rules! for_each_encoding {
    ($($encoding:ident $by_name:ident $noticed:ident),*) => { $(
        #[test]
        #[ignore = "needs root and network namespaces"]
        fn $by_name() {
            packets_by_name(Encoding::$encoding);
        }

        #[test]
        #[ignore = "needs root and network namespaces"]
        fn $noticed() {
            decoders_notice_nothing(Encoding::$encoding);
        }
    )* };
}
for_each_encoding!(
    Mp3 every_packet_is_heard_once_mp3 decoders_notice_nothing_mp3,
    Aac every_packet_is_heard_once_aac decoders_notice_nothing_aac,
    Vorbis every_packet_is_heard_once_vorbis decoders_notice_nothing_vorbis,
    Opus every_packet_is_heard_once_opus decoders_notice_nothing_opus,
    WebM every_packet_is_heard_once_webm decoders_notice_nothing_webm
);
