//! Transcoding mounts on a node that has only ffmpeg.

use autoradio_proto::admin::TranscodeSettings;
use autoradio_sources::TranscoderChoice;

use super::{
    conversion::{Player, play, wait_until_free},
    intro::encode,
    *,
};

const MP3: &str = "-ac 2 -write_xing 0 -id3v2_version 0 -f mp3";

fn held() -> MountSettings {
    MountSettings { hold_ms: Some(60_000), ..MountSettings::default() }
}

fn copy_of(source: &str, codec: &str) -> MountSettings {
    let transcode =
        TranscodeSettings { source: source.into(), codec: codec.into(), channels: Some(1), ..Default::default() };
    MountSettings { transcode: Some(transcode), ..held() }
}

/// One node with the mount `/live`, to which an encoder sends MP3 until its task is aborted.
async fn station() -> (Cluster, MountLogin, tokio::task::JoinHandle<()>) {
    let cluster = Cluster::start_with(1, |_, config| config.transcoder = TranscoderChoice::Ffmpeg).await;
    let mounted = create(cluster.context(0), "/live", held()).await;
    let second = encode("sine=200:d=1", MP3).await;
    let source = play(cluster.context(0), &mounted, "/live", &second).await;
    (cluster, mounted, tokio::spawn(keep_sending(source, second, 1_000)))
}

/// Reads until the player has seen `title`.
async fn read_title(player: &mut Player, title: &str) {
    while !player.titles.contains(&format!("StreamTitle='{title}'")) {
        player.read_until(player.received_ms() + 100).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_keeps_its_format_and_gets_the_titles_whatever_the_sources_send() {
    let (cluster, mounted, encoder) = station().await;
    let context = cluster.context(0);
    create(context, "/copy.mp3", copy_of("/live", "mp3")).await;
    let mut player = Player::connect(context, "/copy.mp3").await;
    encoder.abort();
    wait_until_free(&cluster, "/live").await;

    // Each song is a chain of its own, and the last one has another codec and sample rate.
    let song = |number, codec| format!("-c:a {codec} -metadata title=Song{number} -serial_offset {number} -f ogg");
    let songs = [
        encode("sine=400:d=1", &song(1, "libopus")).await,
        encode("sine=500:d=1", &song(2, "libopus")).await,
        encode("sine=600:d=6:r=22050", &song(3, "libvorbis")).await,
    ];
    let dj = play(context, &mounted, "/live", &songs.concat()).await;
    read_title(&mut player, "Song3").await;
    drop(dj);
    wait_until_free(&cluster, "/live").await;

    // A source in an unknown format must not count as a failure of this node.
    let unknown = tokio::spawn(keep_sending(source(context, &mounted, "/live", "").await, vec![b'x'; 4_000], 250));
    let names_source = |problem: &String| problem.contains("cannot transcode /live");
    let is_reported = async || context.sources.problems.all().iter().any(names_source).then_some(());
    eventually("the status names the format", is_reported).await;
    unknown.abort();
    wait_until_free(&cluster, "/live").await;

    // A damaged frame must not end the transcoder.
    let mut show = encode("sine=700:d=1", "-ar 32000 -f adts").await;
    show[2_000..2_100].fill(0x55);
    let encoder = tokio::spawn(keep_sending(play(context, &mounted, "/live", &[]).await, show, 1_000));
    player.read_until(player.received_ms() + 10_000).await;
    assert_eq!(player.formats, ["mp3 44100 Hz mono"]);
    assert_eq!(context.metrics.sources.transcoder_failures_total.get(), 0);
    encoder.abort();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_codec_goes_on_air_and_an_edit_takes_effect() {
    let (cluster, _mounted, encoder) = station().await;
    let context = cluster.context(0);
    let formats = [("aac", "aac 44100"), ("opus", "ogg opus 48000"), ("vorbis", "ogg vorbis 44100")];
    for (codec, _) in formats {
        create(context, &format!("/{codec}"), copy_of("/live", codec)).await;
    }
    // A copy may itself be the source of another one.
    create(context, "/flac", copy_of("/opus", "flac")).await;
    for (codec, format) in formats.into_iter().chain([("flac", "ogg flac 44100")]) {
        let mut player = Player::connect(context, &format!("/{codec}")).await;
        player.read_until(1_000).await;
        assert_eq!(player.formats, [format!("{format} Hz mono")]);
    }
    edit(context, "/vorbis", copy_of("/live", "mp3")).await;
    let is_mp3 =
        async || round_trip(context, "HEAD /vorbis HTTP/1.0\r\n\r\n").await.contains("audio/mpeg").then_some(());
    eventually("the edited mount plays MP3", is_mp3).await;
    assert_eq!(context.metrics.sources.transcoder_failures_total.get(), 0);
    encoder.abort();
    cluster.shutdown().await;
}
