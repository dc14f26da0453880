//! Tests the relay client against mock upstream servers.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};
use tokio_util::task::TaskTracker;

use super::hls::StartAt;
use super::{choice::first_of, client::Client, error::FetchError, fetch::Fetch};

/// Starts a server that sends the listed response for each path and closes the connection. `HERE` is replaced by the
/// server's address. If a path is listed twice, the second response is used from the second request on.
async fn server(responses: &'static [(&'static str, &'static [u8])]) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let here = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let mut asked = BTreeMap::<String, usize>::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut head = vec![0; 4096];
            let read = stream.read(&mut head).await.unwrap();
            let head = String::from_utf8_lossy(&head[..read]).into_owned();
            let path = head.split(' ').nth(1).unwrap_or_default().to_owned();
            let times = asked.entry(path.clone()).or_default();
            *times += 1;
            let found = responses.iter().filter(|(known, _)| *known == path).take(*times).last();
            let response = found.map_or(&b"HTTP/1.0 404 Not Found\r\n\r\n"[..], |(_, response)| response);
            let text = String::from_utf8_lossy(response).replace("HERE", &here.to_string());
            let bytes = if text.contains(&here.to_string()) { text.into_bytes() } else { response.to_vec() };
            stream.write_all(&bytes).await.unwrap();
        }
    });
    here
}

async fn read_all(fetch: &mut Fetch) -> Vec<u8> {
    let mut bytes = Vec::new();
    fetch.bytes.read_to_end(&mut bytes).await.unwrap();
    bytes
}

fn unrestricted_client() -> Client {
    Client::new(|_, _| Ok(()))
}

#[tokio::test]
async fn follows_playlists_and_redirects_and_extracts_titles() {
    let here = server(&[
        ("/list.m3u", b"HTTP/1.1 200 OK\r\nContent-Type: audio/x-mpegurl\r\n\r\nhttp://HERE/gone\nhttp://HERE/moved\n"),
        ("/moved", b"HTTP/1.1 302 Found\r\nLocation: /live\r\n\r\n"),
        (
            "/live",
            b"ICY 200 OK\r\ncontent-type:audio/mpeg\r\nicy-name:X\r\nicy-metaint:4\r\n\r\nabcd\x01StreamTitle='a';ef",
        ),
    ])
    .await;
    let tasks = TaskTracker::new();
    let mut fetch =
        Fetch::open(&unrestricted_client(), &tasks, &format!("http://u:secret@{here}/list.m3u"), StartAt::Usual)
            .await
            .unwrap();
    assert_eq!((fetch.station.content_type.as_str(), fetch.station.ice["name"].as_str()), ("audio/mpeg", "X"));
    assert_eq!(fetch.station.url, format!("http://{here}/live"));
    assert_eq!(read_all(&mut fetch).await, b"abcdef");
    assert_eq!(fetch.titles.recv().await, Some("a".into()));
}

#[tokio::test]
async fn decodes_chunks_and_concatenates_segments() {
    let here = server(&[
        ("/live", b"HTTP/1.1 200 OK\r\nContent-Type: audio/aac\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n"),
        ("/hls", b"HTTP/1.1 200 OK\r\nContent-Type: application/vnd.apple.mpegurl\r\n\r\n#EXTM3U\n#EXT-X-TARGETDURATION:1\n\
                   #EXT-X-MEDIA-SEQUENCE:7\n#EXTINF:1,\none\n#EXTINF:1,\nlate\n#EXTINF:1,\ntwo\n"),
        ("/late", b"HTTP/1.1 404 Not Found\r\n\r\n"),
        ("/late", b"HTTP/1.1 200 OK\r\n\r\nlate"),
        ("/one", b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\noneX"),
        ("/two", b"HTTP/1.1 200 OK\r\n\r\ntwo"),
    ])
    .await;
    let (client, tasks) = (unrestricted_client(), TaskTracker::new());
    for (path, expected, is_segmented) in [("live", &b"abc"[..], false), ("hls", b"onelatetwo", true)] {
        let mut fetch = Fetch::open(&client, &tasks, &format!("http://{here}/{path}"), StartAt::Usual).await.unwrap();
        assert_eq!(
            (read_all(&mut fetch).await.as_slice(), fetch.station.is_segmented),
            (expected, is_segmented),
            "{path}"
        );
    }
    let again = Fetch::open(&client, &tasks, &format!("http://{here}/hls"), StartAt::Usual).await;
    assert!(
        matches!(again, Err(FetchError::Playlist(why)) if why.contains("stopped updating")),
        "the last segments were already played"
    );
}

/// An upstream server may change hands, and must not be able to redirect a relay into the cluster's network.
#[tokio::test]
async fn redirect_target_is_checked_before_connecting() {
    let inner = server(&[("/secret", b"HTTP/1.0 200 OK\r\nContent-Type: audio/mpeg\r\n\r\nx")]).await;
    let outer = TcpListener::bind("127.0.0.2:0").await.unwrap();
    let at = outer.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = outer.accept().await {
            let _read = stream.read(&mut [0; 4096]).await;
            let response = format!("HTTP/1.0 302 Found\r\nLocation: http://{inner}/secret\r\n\r\n");
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    let asked = Arc::new(Mutex::new(Vec::new()));
    let seen = asked.clone();
    let client = Client::new(move |_, ip| {
        seen.lock().unwrap().push(ip.to_string());
        if ip.to_string() == "127.0.0.2" { Ok(()) } else { Err(format!("{ip} is private")) }
    });
    let opened = Fetch::open(&client, &TaskTracker::new(), &format!("http://{at}/"), StartAt::Usual).await;
    assert!(matches!(opened, Err(FetchError::Forbidden(why)) if why == "127.0.0.1 is private"));
    assert_eq!(*asked.lock().unwrap(), ["127.0.0.2", "127.0.0.1"]);
}

#[tokio::test]
async fn first_url_with_audio_is_chosen() {
    let here = server(&[
        ("/page", b"HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\n<html>"),
        ("/circle", b"HTTP/1.0 301 Moved\r\nLocation: /circle\r\n\r\n"),
        ("/live", b"HTTP/1.0 200 OK\r\nContent-Type: audio/mpeg\r\n\r\nx"),
    ])
    .await;
    let (client, tasks) = (unrestricted_client(), TaskTracker::new());
    let urls =
        |paths: &[&str]| -> Vec<_> { paths.iter().map(|path| format!("http://{here}{path}")).enumerate().collect() };
    let found = first_of(&client, &tasks, urls(&["/gone", "/page", "/live", "/live"]), StartAt::Usual).await;
    assert_eq!(found.map(|(at, _)| at).ok(), Some(2));
    let why = first_of(&client, &tasks, urls(&["/gone", "/page", "/circle"]), StartAt::Usual)
        .await
        .map(|(at, _)| at)
        .unwrap_err();
    for part in ["404", "text/html", "too many redirects"] {
        assert!(why.contains(part), "{why}");
    }
}
