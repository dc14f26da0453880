//! Creates the valid inputs from which fuzzing starts.

use std::process::Command;

use autoradio_media::{NumberedItem, StreamItem};
use bytes::BytesMut;

use crate::media::{CONTENT_TYPES, parse};

pub(crate) const H264: &str = "-c:v libx264 -b_strategy 0 -c:a aac";

/// Encodes a fraction of a second of a tiny picture and a tone.
pub(crate) fn encode(options: &str) -> Vec<u8> {
    let inputs = "-f lavfi -i color=s=16x16:r=15 -f lavfi -i sine=r=16000";
    let arguments = format!("-v error {inputs} -t 0.6 -g 4 -b:a 24k -bitexact {options} -");
    let output = Command::new("ffmpeg").args(arguments.split(' ')).output().expect("ffmpeg is installed");
    assert!(output.status.success(), "ffmpeg {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

pub(crate) fn sender() -> Vec<Vec<u8>> {
    let video = ["matroska", "mpegts"].map(|muxer| format!("{H264} -f {muxer}"));
    let formats = ["-vn -f mp3", "-f adts", "-f opus", "-vn -f flac", &video[0], &video[1]];
    let seeds = (0..).zip(CONTENT_TYPES).zip(formats).map(|((selector, content_type), options)| {
        let mut out = BytesMut::from(&[selector][..]);
        for (next, cut) in (1..).zip(parse(content_type, &encode(options), usize::MAX)) {
            NumberedItem { next, item: StreamItem::Cut(cut) }.encode(&mut out);
        }
        out.to_vec()
    });
    seeds.collect()
}

/// The messages with which an encoder publishes this FLV file. Each message is one chunk.
pub(crate) fn rtmp(flv: &[u8]) -> Vec<u8> {
    const SET_CHUNK_SIZE: u8 = 1;
    const COMMAND: u8 = 20;
    const FLV_HEAD_BYTES: usize = 13;
    const TAG_HEAD_BYTES: usize = 11;
    let message = |kind: u8, time: &[u8], stream: u8, body: &[u8]| {
        [&[3], time, &(body.len() as u32).to_be_bytes()[1..], &[kind, stream, 0, 0, 0], body].concat()
    };
    let text = |text: &str| [&[2, 0, text.len() as u8], text.as_bytes()].concat();
    let command =
        |name, stream, rest: &[u8]| message(COMMAND, &[0; 3], stream, &[&text(name)[..], &[0; 9], rest].concat());
    let mut out = [
        message(SET_CHUNK_SIZE, &[0; 3], 0, &[0, 1, 0, 0]),
        command("connect", 0, b"\x03\0\x03app\x02\0\x04live\0\0\x09"),
        command("createStream", 0, &[5]),
        command("publish", 1, &[vec![5], text("tv.ts?pass=secret"), text("live")].concat()),
    ]
    .concat();
    let mut tags = &flv[FLV_HEAD_BYTES..];
    while let Some((head, rest)) = tags.split_at_checked(TAG_HEAD_BYTES) {
        let len = u32::from_be_bytes([0, head[1], head[2], head[3]]) as usize;
        out.extend(message(head[0], &head[4..7], 1, &rest[..len]));
        // Each tag is followed by its size.
        tags = &rest[len + 4..];
    }
    out
}

pub(crate) fn http() -> Vec<Vec<u8>> {
    let seeds = [
        "PUT /live.mp3?a=%C3%A9 HTTP/1.1\r\nAuthorization: Basic YTpi\r\nIce-Name: x\r\nContent-Length: 5\r\n\r\n",
        "SOURCE /live ICE/1.0\ncontent-type: audio/mpeg\nicy-metaint: 8\n\n",
        "ICY 200 OK\r\nicy-name:x\r\nicy-metaint:4\r\n\r\n",
        "PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n",
        "4;a=b\r\nabcd\r\n0\r\n\r\n",
        "abcd\x01StreamTitle='a';efgh\0",
    ];
    seeds.map(Vec::from).into()
}

#[cfg(feature = "relay")]
pub(crate) fn relay() -> Vec<Vec<u8>> {
    let playlists = [
        "#EXTM3U\n#EXT-X-TARGETDURATION:6\n#EXT-X-MEDIA-SEQUENCE:7\n#EXT-X-KEY:METHOD=AES-128,URI=\"k\"\n#EXTINF:6,a\n\
         #EXT-X-BYTERANGE:9@3\n7.ts\n",
        "#EXTM3U\n#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a\",DEFAULT=YES,URI=\"a\"\n#EXT-X-STREAM-INF:BANDWIDTH=1,AUDIO=\"a\"\nb\n",
        "[playlist]\nFile1=http://radio.example.org/a\n",
        "<asx><entry><ref href=\"http://radio.example.org/a\"/></entry></asx>",
    ];
    let segments = ["-vn -c:a aac -f mpegts", "-vn -c:a libopus -f mpegts", "-vn -movflags empty_moov+cmaf -f mp4"];
    playlists.map(Vec::from).into_iter().chain(segments.map(encode)).collect()
}
