//! Files as the fallback of a video mount, checked by decoding what a viewer receives.

use autoradio_media::Parser;
use autoradio_proto::admin::ListFilesRequest;
use bytes::BytesMut;
use futures_util::future::join_all;

use super::{
    conversion::play,
    intro::{encode, ffmpeg},
    *,
};

const STUDIO: &str = "color=white:s=64x36:r=10:d=2 -f lavfi -i sine=r=48000:d=2";
const H264: &str = "-c:v libx264 -preset ultrafast";

/// Reads whole frames that last `total_s`.
pub(super) async fn watch(stream: &mut TcpStream, parser: &mut Parser, total_s: u32) -> Vec<u8> {
    let (mut seen, mut seen_us) = (Vec::new(), 0);
    while seen_us < total_s * 1_000_000 {
        let mut bytes = BytesMut::with_capacity(4_096);
        let count = timeout(TIMEOUT, stream.read_buf(&mut bytes)).await.expect("video arrives");
        assert!(count.is_ok_and(|count| count > 0), "the viewer of {} was disconnected", parser.describe());
        for cut in parser.push(&bytes.freeze()) {
            seen_us += cut.duration_us;
            seen.extend(cut.data);
        }
    }
    seen
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_sees_a_looping_file_after_the_source() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let gray = encode("color=gray:s=30x50:r=24:d=1", &format!("{H264} -f mpegts")).await;
    upload(context, "gray.ts", gray).await;
    upload(context, "tone.mp3", encode("sine=d=1", "-f mp3").await).await;
    let cases = [
        ("/ts", "video/mp2t", format!("{H264} -c:a aac -f mpegts"), "gray.ts", "gray"),
        ("/webm", "video/webm", "-c:v libvpx -c:a libopus -f webm".into(), "tone.mp3", "black"),
    ];
    join_all(cases.map(async |(mount, content_type, options, file, expected)| {
        let settings = MountSettings { hold_ms: Some(60_000), convert_sources: Some(true), ..MountSettings::default() };
        let mounted = create(context, mount, settings).await;
        let source = play(context, &mounted, mount, &encode(STUDIO, &options).await).await;
        let (mut stream, _) = wait_for_stream(http_addr(context), mount, "").await;
        drop(source);
        edit(context, mount, MountSettings { fallback: vec![format!("file:{file}")], ..Default::default() }).await;
        eventually("the file is transcoded", async || {
            let files = admin(context).await.list_files(ListFilesRequest {}).await.ok()?.into_inner().files;
            files.iter().any(|file| file.ready.iter().any(|ready| ready == mount)).then_some(())
        })
        .await;
        let seen = watch(&mut stream, &mut Parser::new(content_type), 5).await;
        let centers = ffmpeg("-v error -i pipe:0 -vf crop=2:2 -pix_fmt gray -f rawvideo", &seen).await;
        let mut colors: Vec<_> = centers.iter().map(|it| ["black", "gray", "white"][usize::from(it / 86)]).collect();
        colors.dedup();
        assert_eq!(colors, ["white", expected], "{mount}");
    }))
    .await;
    cluster.shutdown().await;
}
