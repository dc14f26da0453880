//! Relays HLS streams from a mock server. Most streams are made by ffmpeg.

use std::{fs, process::Command};

use autoradio_skip::require_program;
use tempfile::TempDir;

use super::{Hls, StartAt};
use crate::relay::{
    mock::{Server, client, mp3, open, read_all, reason},
    rules::MediaPlaylist,
};

const TONE: &str = "-f lavfi -i sine=440:d=2.5:r=48000";
const HLS: &str = "-f hls -hls_time 1 -hls_list_size 0 -hls_flags omit_endlist";
const MP4: &str = "-strict -2 -hls_segment_type fmp4";
const HEAD: &str = "#EXTM3U\n#EXT-X-TARGETDURATION:1\n";

/// Runs ffmpeg in `folder`, and returns its output.
fn ffmpeg(folder: &TempDir, arguments: &str) -> Vec<u8> {
    let mut command = Command::new("ffmpeg");
    let output = command.current_dir(folder).args(["-v", "error"]).args(arguments.split_whitespace()).output().unwrap();
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

/// Serves a live playlist that has ended when it is reloaded.
fn serve_playlist(server: &Server, text: &str) -> String {
    server.ok("/live", text);
    server.ok("/live", format!("{text}#EXT-X-ENDLIST\n"));
    server.url("/live")
}

/// Serves the files that ffmpeg has written.
async fn serve(folder: &TempDir) -> (Server, String) {
    let server = Server::start().await;
    for file in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        server.ok(&format!("/{}", file.file_name().to_str().unwrap()), fs::read(file.path()).unwrap());
    }
    let url = serve_playlist(&server, &fs::read_to_string(folder.path().join("x.m3u8")).unwrap());
    (server, url)
}

/// Encodes the file `source`, and packages it as HLS.
fn package(source: &str, encoder: &str, packaging: &str) -> TempDir {
    let folder = TempDir::new().unwrap();
    fs::write(folder.path().join("key"), b"0123456789abcdef").unwrap();
    fs::write(folder.path().join("key.info"), "key\nkey\n").unwrap();
    ffmpeg(&folder, &format!("{TONE} {encoder} {source}"));
    ffmpeg(&folder, &format!("-i {source} {} x.m3u8", packaging.replace("HLS", &format!("-c:a copy {HLS}"))));
    folder
}

async fn relay_all(folder: &TempDir) -> Vec<u8> {
    let (_server, url) = serve(folder).await;
    read_all(&mut open(&client(), &url).await.unwrap()).await
}

#[tokio::test]
async fn every_container_and_codec_is_relayed_packet_for_packet() {
    if !require_program("ffmpeg") {
        return;
    }
    let video = "-f lavfi -i color=s=32x32:d=2.5:r=5 -map 1:v -map 0:a -c:v mpeg4 -g 5";
    let (in_mp4, plain_mp3) = (format!("-bsf:a aac_adtstoasc HLS {MP4}"), "-write_xing 0 -id3v2_version 0");
    let cases = [
        ("a.aac", "", format!("{video} HLS")),
        ("a.aac", "", format!("{video} {in_mp4}")),
        ("a.aac", "", format!("{in_mp4} -hls_flags omit_endlist+single_file")),
        ("a.aac", "", "HLS -hls_key_info_file key.info".into()),
        ("a.mp3", plain_mp3, format!("HLS {MP4}")),
        ("a.opus", "", "HLS".into()),
        ("a.opus", "", format!("HLS {MP4}")),
        ("a.flac", "", format!("HLS {MP4}")),
    ];
    // ffmpeg blocks the runtime, so it must not run while a request's timeout does.
    let folders: Vec<_> =
        cases.iter().map(|(source, encoder, packaging)| package(source, encoder, packaging)).collect();
    let streams = futures_util::future::join_all(folders.iter().map(relay_all)).await;
    for (((source, _, packaging), folder), stream) in cases.iter().zip(&folders).zip(streams) {
        fs::write(folder.path().join(format!("relayed-{source}")), stream).unwrap();
        let packets = |file: &str| ffmpeg(folder, &format!("-i {file} -map 0:a -c copy -f data -"));
        let expected = packets(source);
        assert!(expected.len() > 1_000 && packets(&format!("relayed-{source}")) == expected, "{source} {packaging}");
    }
}

#[tokio::test]
async fn unsupported_codecs_and_missing_audio_are_reported() {
    if !require_program("ffmpeg") {
        return;
    }
    for (arguments, expected) in [
        (format!("{TONE} -c:a ac3 {HLS}"), "AC-3"),
        (format!("{TONE} -c:a alac {HLS} {MP4}"), "\"alac\""),
        (format!("-f lavfi -i color=s=32x32:d=1:r=5 -c:v mpeg4 {HLS}"), "no audio track"),
    ] {
        let folder = TempDir::new().unwrap();
        ffmpeg(&folder, &format!("{arguments} x.m3u8"));
        let (_server, url) = serve(&folder).await;
        let reason = reason(&url).await;
        assert!(reason.contains(expected), "{reason}");
    }
}

#[tokio::test]
async fn unplayable_segments_are_reported() {
    for (tags, expected) in [
        ("#EXT-X-KEY:METHOD=SAMPLE-AES,URI=\"key\"", "SAMPLE-AES"),
        ("#EXT-X-KEY:METHOD=SAMPLE-AES,URI=\"skd://a\",KEYFORMAT=\"com.apple.streamingkeydelivery\"", "FairPlay DRM"),
        ("#EXT-X-KEY:METHOD=AES-128,URI=\"file:///key\"", "not available over HTTP"),
        ("#EXT-X-KEY:METHOD=AES-128,URI=\"none\"", "cannot fetch the HLS key"),
        ("#EXT-X-KEY:METHOD=AES-128,URI=\"a.aac\"", "not 16 bytes"),
        ("#EXT-X-KEY:METHOD=AES-128,URI=\"key\"", "the key is wrong"),
        ("#EXT-X-BYTERANGE:40000000@0", "32 MiB"),
        ("#EXT-X-BYTERANGE:1@18446744073709551615", "malformed byte range"),
        ("", "a web page"),
    ] {
        let server = Server::start().await;
        server.ok("/key", [7; 16]);
        server.ok("/a.aac", "<html><body>Not available</body>");
        let reason = reason(&serve_playlist(&server, &format!("{HEAD}{tags}\n#EXTINF:1,\na.aac\n"))).await;
        assert!(reason.contains(expected), "{tags}: {reason}");
    }
}

#[tokio::test]
async fn keys_rotate_and_each_is_fetched_once() {
    use aes::cipher::{BlockModeEncrypt, KeyIvInit, block_padding::Pkcs7};
    let server = Server::start().await;
    for (number, key, iv) in [(5u8, 1u8, 5u128), (6, 1, 6), (7, 0, 0xab)] {
        let mut buffer = [mp3(number), vec![0; 16]].concat();
        let cipher = cbc::Encryptor::<aes::Aes128>::new(&[key; 16].into(), &iv.to_be_bytes().into());
        server.ok(&format!("/{number}"), cipher.encrypt_padded::<Pkcs7>(&mut buffer, mp3(0).len()).unwrap());
    }
    server.ok("/8", mp3(8));
    server.ok("/key", [1; 16]);
    let text = "#EXT-X-MEDIA-SEQUENCE:5\n#EXT-X-KEY:METHOD=AES-128,URI=\"key\"\n#EXTINF:0.5,\n5\n#EXTINF:0.5,\n6\n\
                #EXT-X-KEY:METHOD=AES-128,URI=\"data:;base64,AAAAAAAAAAAAAAAAAAAAAA==\",IV=0xAB\n#EXTINF:0.5,\n7\n\
                #EXT-X-KEY:METHOD=NONE\n#EXTINF:0.5,\n8\n";
    let mut fetch = open(&client(), &serve_playlist(&server, &format!("{HEAD}{text}"))).await.unwrap();
    assert!(read_all(&mut fetch).await == [5, 6, 7, 8].map(mp3).concat());
    assert_eq!(server.requests().iter().filter(|head| head.starts_with("GET /key ")).count(), 1);
}

#[tokio::test]
async fn late_segment_is_retried_and_missing_segment_is_skipped() {
    let server = Server::start().await;
    server.ok("/1", mp3(1));
    server.raw("/2", "HTTP/1.1 404 Not Found\r\n\r\n", "");
    server.ok("/2", mp3(2));
    server.ok("/4", mp3(4));
    let text = format!("{HEAD}#EXTINF:0.5,Earth, Wind & Fire\n1\n#EXTINF:0.5,\n2\n#EXTINF:0.5,\n3\n#EXTINF:0.5,B\n4\n");
    let mut fetch = open(&client(), &serve_playlist(&server, &text)).await.unwrap();
    assert!(read_all(&mut fetch).await == [1, 2, 4].map(mp3).concat());
    let titles: Vec<_> = std::iter::from_fn(|| Some(fetch.titles.try_recv().ok()?.text().to_owned())).collect();
    assert_eq!(titles, ["Earth, Wind & Fire", "B"]);
}

#[tokio::test]
async fn next_connection_starts_at_a_change_of_codec() {
    let (server, client) = (Server::start().await, client());
    let aac = [0xff, 0xf1, 0x4c, 0x80, 0x01, 0x5f, 0xfc, 1, 2, 3].repeat(50);
    server.ok("/1", mp3(1));
    server.ok("/2", &aac);
    let text = format!("{HEAD}#EXTINF:1,\n1\n#EXT-X-DISCONTINUITY\n#EXTINF:1,\n2\n");
    let url = serve_playlist(&server, &text);
    assert!(read_all(&mut open(&client, &url).await.unwrap()).await == mp3(1));
    let url = url.parse().unwrap();
    let list = MediaPlaylist::parse(&text, &url).unwrap();
    assert_eq!(Hls::open(client, url, list, StartAt::Overlap).await.unwrap().first.data, aac);
}
