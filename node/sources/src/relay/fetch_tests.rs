//! Tests how a relay finds the audio behind a URL.

use tokio::io::AsyncReadExt;
use tokio_util::task::TaskTracker;

use super::{
    choice::first_of,
    error::FetchError,
    hls::StartAt,
    mock::{Server, client, mp3, open, read_all, reason},
};

fn serve(server: &Server, path: &str, content_type: &str, body: impl AsRef<[u8]>) {
    server.raw(path, &format!("HTTP/1.0 200 OK\r\nContent-Type: {content_type}\r\n\r\n"), body);
}

fn serve_file(server: &Server, path: &str, body: &[u8]) {
    server.raw(path, &format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len()), body);
}

/// Twenty AAC frames.
fn adts() -> Vec<u8> {
    [&[0xff, 0xf1, 0x50, 0x80, 0x20, 0x1f, 0xfc][..], &[0; 249]].concat().repeat(20)
}

#[tokio::test]
async fn audio_is_recognized_under_any_content_type_and_extension() {
    let server = Server::start().await;
    let types = ["", "text/html", "audio/x-mpegurl", "video/x-ms-asf", "application/json", "audio/ogg", "audio/x-new"];
    for (number, declared) in types.into_iter().enumerate() {
        for (expected, audio) in [("audio/mpeg", mp3(b'U')), ("audio/aac", adts())] {
            let path = format!("/{number}/{expected}.m3u");
            // Live streams often start in the middle of a frame.
            serve(&server, &path, declared, &audio[100..]);
            let mut fetch = open(&client(), &server.url(&path)).await.expect(declared);
            assert_eq!(fetch.station.content_type, expected, "{declared}");
            assert!(read_all(&mut fetch).await == audio[100..], "{declared}");
        }
    }
}

#[tokio::test]
async fn playlists_are_recognized_under_any_content_type_and_extension() {
    let server = Server::start().await;
    server.ok("/live?a=1&b=2", mp3(1));
    let live = server.url("/live?a=1&b=2");
    let utf_16 = |text: String| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    for (path, declared, playlist) in [
        ("/m3u.mp3", "audio/mpeg", format!("/gone\n{live}").into_bytes()),
        ("/pls", "text/html", format!("\u{feff}[playlist]\r\nFile1={live}\r\n").into_bytes()),
        ("/asx", "video/x-ms-asf", utf_16(format!("\u{feff}<ASX><Entry><Ref HREF=\"{live}\"/></Entry></ASX>"))),
        ("/entryref", "", b"<asx version=\"3.0\"><ENTRYREF href=\"asx\"/></asx>".to_vec()),
        ("/xspf", "audio/aac", b"<playlist><trackList><track><location>pls</location></track>".to_vec()),
    ] {
        serve(&server, path, declared, playlist);
        let mut fetch = open(&client(), &server.url(path)).await.expect(path);
        assert!(read_all(&mut fetch).await == mp3(1), "{path}");
    }
}

#[tokio::test]
async fn unplayable_body_gives_the_reason_even_if_it_is_labelled_as_audio() {
    let server = Server::start().await;
    let padded = |start: &[u8]| [start, &[0; 70_000]].concat();
    for (path, body, expected) in [
        ("/page", b"<!DOCTYPE html>\n<a href=\"/live\">Offline</a>".to_vec(), "got a web page"),
        ("/json", b"{\"error\":\"token=SECRET expired\"}".to_vec(), "got a JSON document"),
        ("/dash", b"<?xml version=\"1.0\"?>\n<MPD type=\"dynamic\">".to_vec(), "got an MPEG-DASH manifest"),
        ("/message", b"Server full".to_vec(), "got text that is not a playlist"),
        ("/empty", Vec::new(), "got an empty response"),
        ("/zeros", padded(b""), "got data that is not MP3"),
        ("/image", b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR".to_vec(), "got data that is not MP3"),
        ("/wav", padded(b"RIFF\0\0\0\0WAVE"), "sends WAV"),
        ("/m4a", padded(b"\0\0\0\x18ftypM4A "), "sends MP4"),
        ("/wma", padded(b"\x30\x26\xb2\x75"), "sends Windows Media"),
    ] {
        serve(&server, path, "audio/mpeg", body);
        let reason = reason(&server.url(path)).await;
        assert!(reason.contains(expected) && !reason.contains("SECRET"), "{path}: {reason}");
    }
}

#[tokio::test]
async fn declared_format_without_a_parser_is_passed_through() {
    let server = Server::start().await;
    serve(&server, "/live", "audio/ac3", [1; 20_000]);
    assert_eq!(open(&client(), &server.url("/live")).await.unwrap().station.content_type, "audio/ac3");
    server.raw("/file", "HTTP/1.0 200 OK\r\nContent-Type: audio/ac3\r\nContent-Length: 20000\r\n\r\n", [1; 20_000]);
    assert!(reason(&server.url("/file")).await.contains("a file of the type audio/ac3"));
    serve(&server, "/mislabelled", "video/mp2t", [1; 20_000]);
    assert!(reason(&server.url("/mislabelled")).await.contains("got data that is not MP3"));
}

#[tokio::test]
async fn nesting_and_number_of_requests_are_bounded() {
    let server = Server::start().await;
    (0..6).for_each(|depth| server.ok(&format!("/{depth}"), format!("/{}", depth + 1)));
    server.ok("/6", mp3(1));
    assert!(open(&client(), &server.url("/1")).await.is_ok());
    assert_eq!(reason(&server.url("/0")).await, "too many redirects or nested playlists");
    let server = Server::start().await;
    server.ok("/wide", "/gone\n".repeat(100));
    assert_eq!(reason(&server.url("/wide")).await, "the server returned HTTP 404");
    assert_eq!(server.requests().len(), 20);
}

#[tokio::test]
async fn playlist_of_files_plays_in_order_and_repeats() {
    let server = Server::start().await;
    server.ok("/list", "/file?id=1\n/file?id=2\n/file?id=1\n/missing.mp3");
    serve_file(&server, "/file?id=1", &mp3(1));
    serve_file(&server, "/file?id=2", &mp3(2));
    let expected = [mp3(1), mp3(2), mp3(1), mp3(1)].concat();
    let (mut fetch, mut received) = (open(&client(), &server.url("/list")).await.unwrap(), vec![0; expected.len()]);
    fetch.bytes.read_exact(&mut received).await.unwrap();
    assert!(received == expected);
}

#[tokio::test]
async fn announcement_before_a_live_stream_plays_once() {
    let (server, client) = (Server::start().await, client());
    server.ok("/list", "welcome.mp3\nlive.aac");
    serve_file(&server, "/welcome.mp3", &mp3(1));
    server.ok("/live.aac", adts());
    for expected in [mp3(1), adts(), adts()] {
        assert!(read_all(&mut open(&client, &server.url("/list")).await.unwrap()).await == expected);
    }
}

#[tokio::test]
async fn announcement_does_not_hide_the_failure_of_the_live_stream() {
    let (server, client) = (Server::start().await, client());
    server.ok("/list", "welcome.mp3\nlive.aac");
    serve_file(&server, "/welcome.mp3", &mp3(1));
    assert!(read_all(&mut open(&client, &server.url("/list")).await.unwrap()).await == mp3(1));
    assert!(matches!(open(&client, &server.url("/list")).await, Err(FetchError::Status(404))));
}

#[tokio::test]
async fn entry_without_a_length_is_followed_by_the_next_and_is_retried_if_the_rest_fail() {
    let (server, client) = (Server::start().await, client());
    server.ok("/files", "1.mp3\n2.mp3");
    server.ok("/mirrors", "live.mp3\ngone.mp3");
    for (path, mark) in [("/1.mp3", 1), ("/2.mp3", 2), ("/live.mp3", 3)] {
        server.ok(path, mp3(mark));
    }
    for (list, mark) in [("/files", 1), ("/files", 2), ("/files", 1), ("/mirrors", 3), ("/mirrors", 3)] {
        assert!(read_all(&mut open(&client, &server.url(list)).await.unwrap()).await == mp3(mark), "{list} {mark}");
    }
}

#[tokio::test]
async fn first_url_with_audio_is_chosen() {
    let server = Server::start().await;
    server.ok("/page", "<html>");
    server.ok("/live", mp3(1));
    let first = async |paths: &[&str]| {
        let urls: Vec<_> = paths.iter().map(|path| server.url(path)).enumerate().collect();
        first_of(&client(), &TaskTracker::new(), urls, StartAt::Usual).await.map(|(at, _)| at)
    };
    assert_eq!(first(&["/gone", "/page", "/live"]).await, Ok(2));
    let why = first(&["/gone", "/page"]).await.unwrap_err();
    assert!(why.contains("/gone: the server returned HTTP 404") && why.contains("/page: expected audio"), "{why}");
}

#[tokio::test]
async fn only_a_url_that_leads_straight_to_a_file_plays_once() {
    let (server, client) = (Server::start().await, client().playing_file_once(true));
    serve_file(&server, "/news.mp3", &mp3(1));
    server.raw("/latest", "HTTP/1.1 302 Found\r\nLocation: /news.mp3\r\n\r\n", "");
    let mut fetch = open(&client, &server.url("/latest")).await.unwrap();
    assert!(fetch.station.is_single_file && read_all(&mut fetch).await == mp3(1) && fetch.failure.try_recv().is_err());

    server.raw("/cut.mp3", "HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n", mp3(1));
    let mut fetch = open(&client, &server.url("/cut.mp3")).await.unwrap();
    read_all(&mut fetch).await;
    assert!(matches!(fetch.failure.try_recv(), Ok(FetchError::Truncated)));

    server.ok("/live", mp3(2));
    server.ok("/list.m3u", "/news.mp3\n/live");
    for path in ["/live", "/list.m3u"] {
        assert!(!open(&client, &server.url(path)).await.unwrap().station.is_single_file, "{path}");
    }
}
