//! Tests a session with the bytes that encoders send, and with malformed ones.

mod encoder;
mod properties;

use rml_rtmp::rml_amf0::Amf0Value::{Null, Number};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use self::encoder::*;
use crate::{
    Connection, RtmpError, Session, StreamKey,
    amf::{self, text},
    chunks::CHUNK_STREAMS_MAX,
    remux::PROBE_FRAMES_MAX,
    session::{AUDIO, COMMAND, DATA, MESSAGE_BYTES_MAX, VIDEO},
};

fn error_of(input: &[u8]) -> String {
    feed(&mut Session::default(), input).expect_err("the input is invalid").to_string()
}

#[test]
fn key_is_read_as_each_encoder_splits_and_rewrites_it() {
    for (application, name, mount, user, password) in [
        ("live/", " /tv.ts?pass=a ", "/tv.ts", None, "a"),
        ("live/show", "late/tv.ts?pass=a&user=b", "/show/late/tv.ts", Some("b"), "a"),
        ("live", "live?user=b c&pass=%41&+/?", "/live", Some("b c"), "%41&+/?"),
        ("live", "tv?user=b&pass=a&videoKeyframeFrequency=3&totalDatarate=2756", "/tv", Some("b"), "a"),
        ("live", "tv?pass=a&user=b&rate=1", "/tv", Some("b"), "a"),
        ("live", "tv?rate=1&user=b&x=y&pass=a?backup=1", "/tv", Some("b"), "a"),
        ("live", "tv?pass=a&b=c", "/tv", None, "a&b=c"),
        ("live/tv?user=b&pass=a", "", "/tv", Some("b"), "a"),
        ("live/tv?pass=a/", "stream", "/tv", None, "a"),
        ("live", "rtmp://host:1935/live/tv?pass=a", "/tv", None, "a"),
        ("live", "mp3:radio?pass=a", "/radio.mp3", None, "a"),
        ("live", "mp3:radio.mp3?pass=a", "/radio.mp3", None, "a"),
    ] {
        let key = StreamKey::parse(application, name).unwrap();
        assert_eq!((key.mount.as_str(), key.user.as_deref()), (mount, user));
        assert!(key.passwords().contains(&password.to_owned()), "{name}");
    }
    for (application, name) in [("live", "secret"), ("lively", "a?pass=secret"), ("live", "a?key=secret")] {
        let error = error_of(&login(application, name));
        assert!(error.contains("MOUNT?user=") && !error.contains("secret"), "{error}");
    }
}

#[test]
fn tracks_select_the_format() {
    let (video, aac) = ([avc_config(), picture(0)].concat(), [aac_config(), aac(0)].concat());
    let mp3 = |time_ms| message(AUDIO, time_ms, b"\x2fmp3");
    for (input, expected) in [
        (vec![metadata(&["audiocodecid"]), aac.clone(), self::aac(1_000)], Some("audio/aac")),
        (vec![metadata(&["audiocodecid"]), aac.clone(), video.clone()], Some("video/mp2t")),
        (vec![metadata(&["videocodecid"]), video.clone(), picture(1_000)], Some("video/mp2t")),
        (vec![metadata(&["videocodecid", "audiocodecid"]), video.clone()], None),
        (vec![mp3(0), mp3(2_999)], None),
        (vec![mp3(0), mp3(3_000)], Some("audio/mpeg")),
        (vec![mp3(0); PROBE_FRAMES_MAX], Some("audio/mpeg")),
        (vec![mp3(0), video], Some("video/mp2t")),
        (vec![aac, command("deleteStream", &[])], Some("audio/aac")),
    ] {
        let mut session = publishing();
        let media = feed(&mut session, &input.concat()).unwrap();
        assert_eq!((session.content_type(), media.is_empty()), (expected, expected.is_none()));
    }
}

#[test]
fn bad_input_gets_its_own_error() {
    let unfinished = |id, length| chunks(id, VIDEO, 0, &vec![0; length], true).swap_remove(0);
    for (input, expected) in [
        (message(VIDEO, 0, b"\x90hvc1"), "HEVC is not supported over RTMP; set the video encoder to H.264"),
        (message(VIDEO, 0, b"\x90av01"), "AV1 is not"),
        (message(VIDEO, 0, b"\x12a"), "FLV1"),
        (message(AUDIO, 0, b"\xb2a"), "Speex is not supported over RTMP; set the audio encoder"),
        (message(AUDIO, 0, b"\x90Opus"), "Opus is not"),
        ([message(VIDEO, 0, b"\x17\0\0\0\0\x07"), picture(0), picture(3_000)].concat(), "sets are unreadable"),
        ([show(0), message(VIDEO, 0, b"\x17\x01\0\0\0\xff\xff\xff\xff\x65")].concat(), "picture is unreadable"),
        (message(1, 0, &[0; 4]), "chunk size is 0"),
        (message(1, 0, &[0]), "control message"),
        (message(COMMAND, 0, &[5]), "command is unreadable"),
        (message(COMMAND, 0, &[3, 0, 1, b'a'].repeat(4_000)), "command is unreadable"),
        (message(COMMAND, 0, &[10, 255, 255, 255, 255].repeat(3_000)), "command is unreadable"),
        (command("publish", &[Null, text("b?pass=c")]), "out of order"),
        (command("play", &[]), "only for encoders"),
        (vec![0xff], "without a header"),
        ([unfinished(9, 300), unfinished(9, 1)].concat(), "inside another"),
        ([unfinished(9, MESSAGE_BYTES_MAX), unfinished(10, 1)].concat(), "4096 KiB"),
        ((100..).take(CHUNK_STREAMS_MAX).flat_map(|id| unfinished(id, 300)).collect(), "too many chunk streams"),
        (message(4, 0, &[0, 6, 0, 0, 0, 0]).repeat(4_000), "does not read"),
    ] {
        let error = feed(&mut publishing(), &input).expect_err(expected).to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    assert!(error_of(b"GET / HTTP/1.0").contains("rtmp://"));
    assert!(error_of(&[handshake(), unfinished(9, amf::BYTES_MAX + 1)].concat()).contains("16 KiB"));
    assert!(error_of(&[handshake(), picture(0)].concat()).contains("before the stream key"));
}

#[tokio::test]
async fn late_picture_continues_the_connection_in_another_format() {
    let (mut encoder, socket) = tokio::io::duplex(64 * 1024);
    encoder.write_all(&[aac_config(), aac(0), aac(3_000), show(3_020)].concat()).await.unwrap();
    drop(encoder);
    let (mut connection, mut audio, mut video) = (Connection::new(socket, publishing()), Vec::new(), Vec::new());
    connection.read_to_end(&mut audio).await.unwrap();
    assert_eq!((audio.len(), connection.next_format()), (2 * 47, Some("video/mp2t")));
    connection.read_to_end(&mut video).await.unwrap();
    assert_eq!((video, connection.next_format()), (expected_show(3_020), None));
}

#[test]
fn fc_publish_is_answered_and_bytes_are_acknowledged_without_a_window() {
    let (mut session, connect) = (Session::default(), command("connect", &[amf::object([("app", text("live"))])]));
    feed(&mut session, &[handshake(), connect, command("FCPublish", &[Null, text(KEY)])].concat()).unwrap();
    assert!(session.responses().windows(11).any(|name| name == b"onFCPublish"));
    let mut session = publishing();
    session.responses().clear();
    feed(&mut session, &message(DATA, 0, &vec![0; 3_000_000])).unwrap();
    assert!(!session.responses().is_empty());
}

#[test]
fn nesting_is_limited() {
    let nested = |depth| amf::decode(&[[10, 0, 0, 0, 1].repeat(depth), vec![5]].concat());
    assert!(nested(16).is_some() && nested(17).is_none());
}

#[test]
fn aborted_and_unknown_messages_are_skipped() {
    let input = [
        chunks(9, VIDEO, 0, &[0; 300], true).swap_remove(0),
        message(2, 0, &9_u32.to_be_bytes()),
        message(DATA, 0, &[11; 9]),
        message(4, 0, &[0, 99]),
        command("vendor", &[Number(1.0)]),
        show(0),
    ];
    assert_eq!(feed(&mut publishing(), &input.concat()).unwrap(), expected_show(0));
}

#[test]
fn bytes_are_acknowledged_once_per_window() {
    let (mut session, input) = (publishing(), message(5, 0, &1_000_u32.to_be_bytes()));
    feed(&mut session, &input).unwrap();
    let total = (login("live", KEY).len() + input.len()) as u32;
    assert!(session.responses().split().ends_with(&total.to_be_bytes()));
    feed(&mut session, &input).unwrap();
    assert!(session.responses().is_empty());
}

#[test]
fn time_runs_on_where_time_stamps_are_extended_or_wrap() {
    for start_ms in [0xff_ffff - 40, 0x7fff_ffff - 50, u32::MAX - 50] {
        assert_eq!(feed(&mut publishing(), &show(start_ms)).unwrap(), expected_show(start_ms));
    }
    let ending_at = |time_ms| feed(&mut publishing(), &[show(0x7fff_ff00), picture(time_ms)].concat()).unwrap();
    assert_eq!(ending_at(5), ending_at(0x8000_0005));
}

/// The fixture was saved in the middle of a chunk. If this test fails, an upgrade would disconnect RTMP encoders. Give
/// the new field `#[serde(default)]`, and do not change the fixture.
#[test]
fn session_saved_by_an_earlier_version_continues() {
    let input = show(0);
    let (before, after) = input.split_at(input.len() / 2);
    let mut saved = rmp_serde::from_slice(include_bytes!("tests/session-0.1.0.msgpack")).unwrap();
    let media = [feed(&mut publishing(), before).unwrap(), feed(&mut saved, after).unwrap()].concat();
    assert_eq!(media, expected_show(0));
}

#[tokio::test(start_paused = true)]
async fn idle_encoder_times_out_in_each_step() {
    let (_encoder, socket) = tokio::io::duplex(64);
    let mut connection = Connection::new(socket, Session::default());
    assert!(matches!(connection.stream_key(&[]).await, Err(RtmpError::TimedOut { .. })));
    assert_eq!(connection.stream_key(&login("live", KEY)).await.unwrap().mount, "/a");
    assert!(matches!(connection.accept().await, Err(RtmpError::TimedOut { .. })));
    assert_eq!(connection.close(Some("late")).await.unwrap_err().kind(), std::io::ErrorKind::TimedOut);
}

#[tokio::test]
async fn media_before_an_error_is_delivered() {
    let (mut encoder, socket) = tokio::io::duplex(64 * 1024);
    encoder.write_all(&[show(0), vec![0xff]].concat()).await.unwrap();
    let (mut connection, mut media) = (Connection::new(socket, publishing()), Vec::new());
    assert!(connection.read_to_end(&mut media).await.is_err() && connection.failure().is_some());
    assert_eq!(media, expected_show(0));
}
