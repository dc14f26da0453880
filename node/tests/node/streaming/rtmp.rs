//! RTMP sources and the SRT bridge, with ffmpeg as the encoder.

use std::process::Stdio;

use autoradio_media::Parser;
use autoradio_proto::admin::{CreateDjRequest, DjInfo};
use autoradio_rtmp::StreamKey;
use tempfile::NamedTempFile;
use tokio::process::{Child, Command};

use super::{
    intro::{encode, ffmpeg},
    sender::Studio,
    video_fallback::watch,
    *,
};
use crate::support::free_addr;

const VIDEO: &str = "mpegts h264 160x90 + aac 44100 Hz mono";

/// A node that accepts RTMP, and a clip to send to it.
struct Station {
    cluster: Cluster,
    rtmp: SocketAddr,
    clip: NamedTempFile,
}

impl Station {
    async fn start() -> Self {
        let (rtmp, clip) = (free_addr(), NamedTempFile::new().expect("a temporary file"));
        let options =
            "-f lavfi -i sine -t 4 -c:v libx264 -preset ultrafast -pix_fmt yuv420p -g 10 -bf 2 -c:a aac -f flv";
        std::fs::write(&clip, encode("testsrc=s=160x90", options).await).expect("the clip is written");
        Self { cluster: Cluster::start_with(1, |_, config| config.rtmp_listen = vec![rtmp]).await, rtmp, clip }
    }

    /// Sends the clip in a loop, until the child is dropped.
    fn send(&self, output: &str) -> Child {
        let mut command = Command::new("ffmpeg");
        command.args("-nostdin -v error -readrate 4 -stream_loop -1 -i".split(' ')).arg(self.clip.path());
        command.args(output.split(' ')).stderr(Stdio::piped()).kill_on_drop(true).spawn().expect("ffmpeg starts")
    }

    fn publish(&self, to: SocketAddr, options: &str, key: &str) -> Child {
        self.send(&format!("{options} -f flv rtmp://{to}/live/{key}"))
    }

    /// Checks the mount's format, and returns the first second that a listener receives.
    async fn play(&self, mount: &str, content_type: &str, format: &str) -> Vec<u8> {
        let (mut stream, head) = wait_for_stream(http_addr(self.cluster.context(0)), mount, "").await;
        assert!(head.contains(content_type), "{head}");
        let mut parser = Parser::new(content_type);
        let received = watch(&mut stream, &mut parser, 1).await;
        assert!(parser.describe().to_string().starts_with(format), "{}", parser.describe().to_string());
        received
    }

    /// Checks that a listener's first pictures decode to consecutive pictures of the clip.
    async fn assert_plays_the_clip(&self, mount: &str) {
        const PICTURE_BYTES: usize = 160 * 90 * 3 / 2;
        let options = "-v error -i pipe:0 -an -vsync passthrough -f rawvideo";
        let received = ffmpeg(options, &self.play(mount, "video/mp2t", VIDEO).await).await;
        let sent = ffmpeg(options, &std::fs::read(&self.clip).expect("the clip exists")).await;
        assert!(sent.chunks(10 * PICTURE_BYTES).any(|group| received.starts_with(group)));
    }
}

async fn assert_rejected(encoder: Child, reason: &str) {
    let output = timeout(TIMEOUT, encoder.wait_with_output()).await.expect("ffmpeg exits").expect("it ran");
    let log = String::from_utf8_lossy(&output.stderr);
    assert!(log.contains(reason), "{reason}: {log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn video_and_audio_only_streams_play() {
    let station = Station::start().await;
    for (mount, options, content_type, format) in [
        ("/a/b/tv.ts", "-c copy", "video/mp2t", VIDEO),
        ("/radio.aac", "-vn -c copy", "audio/aac", "aac 44100 Hz mono"),
        ("/radio.mp3", "-vn -c:a libmp3lame", "audio/mpeg", "mp3 44100 Hz mono"),
    ] {
        let mounted = create(station.cluster.context(0), mount, MountSettings::default()).await;
        let _encoder = station.publish(station.rtmp, options, &StreamKey::format(mount, "source", &mounted.password()));
        station.play(mount, content_type, format).await;
    }
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_slots_and_priorities_apply_and_rejections_are_reported() {
    let station = Station::start().await;
    let context = station.cluster.context(0);
    let own = format!("tv?pass={}", create(context, "/tv", MountSettings::default()).await.password());
    let dj = async |name: &str, from_ms| {
        let dj = Some(DjInfo { name: name.into(), priority: 5, from_ms, ..DjInfo::default() });
        let reply =
            admin(context).await.create_dj(CreateDjRequest { mount: "/tv".into(), dj, ..Default::default() }).await;
        StreamKey::format("/tv", name, &reply.unwrap().into_inner().password)
    };
    for (options, key, reason) in [
        ("-c copy", "tv?pass=secret", "wrong user name or password"),
        ("-c copy", "secret", "the stream key to MOUNT"),
        ("-c copy", &dj("ben", Some(4_000_000_000_000)).await, "time slot"),
        ("-c:v flv1 -an", &own, "-c:v libx264"),
    ] {
        assert_rejected(station.publish(station.rtmp, options, key), reason).await;
        let reported = format!("{:?}", context.metrics.stream.rejections.recent());
        assert!(reported.contains(reason) && !reported.contains("secret"), "{reported}");
    }
    let _studio = station.publish(station.rtmp, "-c copy", &own);
    station.assert_plays_the_clip("/tv").await;
    let _anna = station.publish(station.rtmp, "-c copy", &dj("anna", None).await);
    let is_on_air = async || context.raft.catalog().origins.values().any(|it| it.origin.dj == "anna").then_some(());
    eventually("the DJ takes over", is_on_air).await;
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sender_accepts_rtmp_on_its_icecast_port() {
    let station = Station::start().await;
    let mounted = create(station.cluster.context(0), "/live", MountSettings::default()).await;
    let studio = Studio::start(&http_addr(station.cluster.context(0)).to_string(), &mounted, Vec::new()).await;
    assert_rejected(station.publish(studio.at, "-c copy", "live?pass=guess"), "wrong password").await;
    let _encoder = station.publish(studio.at, "-c copy", &format!("live?pass={}", mounted.password()));
    station.assert_plays_the_clip("/live").await;
    station.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_srt_bridge_works() {
    let (station, srt) = (Station::start().await, free_addr());
    let context = station.cluster.context(0);
    let page = include_str!("../../../../docs/streaming/rtmp.md");
    let mut line = page.split("```").find(|block| block.contains("mode=listener")).unwrap().to_owned();
    for (placeholder, value) in [
        ("sh\nffmpeg", "exec ffmpeg -nostdin -v error".into()),
        ("0.0.0.0:9000", srt.to_string()),
        ("radio.example.org", http_addr(context).to_string()),
        ("PASSWORD", create(context, "/tv.ts", MountSettings::default()).await.password()),
    ] {
        assert!(line.contains(placeholder), "{line}");
        line = line.replace(placeholder, &value);
    }
    let _bridge = Command::new("sh").args(["-c", &line]).env_remove("http_proxy").kill_on_drop(true).spawn().unwrap();
    let _encoder = station.send(&format!("-c copy -f mpegts srt://{srt}?passphrase=PASSPHRASE&connect_timeout=20000"));
    station.assert_plays_the_clip("/tv.ts").await;
    station.cluster.shutdown().await;
}
