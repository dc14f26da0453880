//! Tests the relay's HTTP client against mock upstream servers.

use async_compression::tokio::bufread::{DeflateEncoder, GzipEncoder, ZlibEncoder};
use autoradio_placement::routing::relay_address::AddressError;
use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt};

use super::{
    client::Client,
    error::FetchError,
    mock::{Server, client, mp3, open, read_all, reason},
};

async fn body(server: &Server, path: &str) -> Result<Bytes, FetchError> {
    client().get(&server.url(path).parse().unwrap()).await?.read_all(100_000, "the body").await
}

async fn encoded(mut encoder: impl AsyncRead + Unpin) -> Vec<u8> {
    let mut bytes = Vec::new();
    encoder.read_to_end(&mut bytes).await.unwrap();
    bytes
}

fn redirect(server: &Server, path: &str, to: &str, headers: &str) {
    server.raw(path, &format!("HTTP/1.1 302 Found\r\nLocation: {to}\r\n{headers}\r\n"), "");
}

#[tokio::test]
async fn standard_and_sloppy_responses_deliver_their_body() {
    let server = Server::start().await;
    for (number, response) in [
        "ICY 200 OK\r\nicy-notice1:<BR>This stream requires Winamp<BR>\r\n\r\nabc",
        "ICY 200\nicy-name:x\n\nabc",
        "HTTP/1.0  200  OK\r\nContent-Type : audio/mpeg\r\nbroken line\r\nA: b\r\n c\r\n\r\nabc",
        "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\nabc",
        "HTTP/1.0 200 OK\r\nContent-Length: -1\r\n\r\nabc",
        "HTTP/1.0 200 OK\r\nContent-Length: 99999999999999999999\r\n\r\nabc",
        "HTTP/1.1 200 OK\r\nContent-Length: 2147483647\r\n\r\nabc",
        "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\nabcX",
        "HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n3;x=y\r\nabc\r\n0\r\nTrailer: 1\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Encoding: utf-8\r\n\r\nabc",
        "HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\nabc",
        "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\nabc",
    ]
    .into_iter()
    .enumerate()
    {
        server.raw(&format!("/{number}"), response, "");
        assert_eq!(body(&server, &format!("/{number}")).await.expect(response), "abc", "{response}");
    }
    assert!(server.requests()[0].contains("\r\nIcy-MetaData: 1\r\n"), "{:?}", server.requests()[0]);
}

#[tokio::test]
async fn invalid_responses_give_the_reason() {
    let server = Server::start().await;
    let long_head = format!("HTTP/1.1 200 OK\r\nA: {}\r\n\r\n", "b".repeat(200_000));
    for (number, (response, expected)) in [
        ("", "no valid HTTP or SHOUTcast response"),
        ("SSH-2.0-OpenSSH\r\n", "no valid HTTP or SHOUTcast response"),
        ("ICY 401 Service Unavailable\r\n\r\n", "HTTP 401"),
        (&long_head, "the response head is larger than the limit of 64 KiB"),
        ("HTTP/1.1 200 OK\r\nContent-Encoding: br\r\n\r\nabcd", "Brotli"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n", "cannot read the response"),
        ("HTTP/1.1 302 Found\r\nLocation: rtsp://127.0.0.1/a\r\n\r\n", "unsupported scheme rtsp"),
        ("HTTP/1.1 302 Found\r\nLocation: #again\r\n\r\n", "too many redirects"),
    ]
    .into_iter()
    .enumerate()
    {
        server.raw(&format!("/{number}"), response, "");
        let reason = reason(&server.url(&format!("/{number}"))).await;
        assert!(reason.contains(expected), "{reason}, not {expected}");
    }
}

#[tokio::test]
async fn content_codings_are_removed() {
    let (server, plain) = (Server::start().await, &mp3(1)[..]);
    let gzip = encoded(GzipEncoder::new(plain)).await;
    let (first, second) = plain.split_at(1000);
    for (path, header, coded) in [
        ("/gzip", "gzip", gzip.clone()),
        ("/twice", "gzip, gzip", encoded(GzipEncoder::new(&gzip[..])).await),
        ("/undeclared", "identity", gzip),
        (
            "/members",
            "x-gzip",
            [encoded(GzipEncoder::new(first)).await, encoded(GzipEncoder::new(second)).await].concat(),
        ),
        ("/zlib", "Deflate", encoded(ZlibEncoder::new(plain)).await),
        ("/raw", "deflate", encoded(DeflateEncoder::new(plain)).await),
    ] {
        server.raw(path, &format!("HTTP/1.1 200 OK\r\nContent-Encoding: {header}\r\n\r\n"), coded);
        assert!(body(&server, path).await.expect(path) == plain, "{path}");
    }
}

#[tokio::test]
async fn playlist_limit_counts_decompressed_bytes() {
    let server = Server::start().await;
    server.ok("/list", encoded(GzipEncoder::new(&vec![b'#'; 256 * 1024][..])).await.repeat(65));
    assert_eq!(reason(&server.url("/list")).await, "the playlist is larger than the limit of 16 MiB");
}

#[tokio::test]
async fn byte_range_is_exact_whatever_the_server_sends() {
    let server = Server::start().await;
    server.raw("/exact", "HTTP/1.1 206 Partial Content\r\nContent-Range: bytes 2-4/8\r\n\r\n", "234");
    server.raw("/wider", "HTTP/1.1 206 Partial Content\r\nContent-Range: bytes 1-7/8\r\n\r\n", "1234567");
    server.ok("/whole", "01234567");
    server.raw("/later", "HTTP/1.1 206 Partial Content\r\nContent-Range: bytes 3-4/8\r\n\r\n", "34");
    server.ok("/short", "0");
    let get = async |path| client().get_range(&server.url(path).parse().unwrap(), 2..5).await;
    for path in ["/exact", "/wider", "/whole"] {
        assert_eq!(get(path).await.unwrap().read_all(9, "the range").await.unwrap(), "234", "{path}");
    }
    for path in ["/later", "/short"] {
        assert!(matches!(get(path).await, Err(FetchError::WrongRange)), "{path}");
    }
    assert!(server.requests()[0].contains("\r\nRange: bytes=2-4\r\n"));
}

#[tokio::test]
async fn cookies_and_credentials_stay_with_their_server_and_attempt() {
    let (station, other, client) = (Server::start().await, Server::start_on("127.0.0.2").await, client());
    redirect(&station, "/start", &station.url("/list"), "Set-Cookie: ticket=1; Path=/\r\n");
    station.ok("/list", format!("{}\n{}", other.url("/gone"), station.url("/live")));
    station.ok("/live", mp3(1));
    let url = station.url("/start").replace("://", "://anna:p%40ss@");
    for _ in 0..2 {
        assert_eq!(open(&client, &url).await.unwrap().station.url, station.url("/live"));
    }
    let sent =
        |server: &Server, header: &str| server.requests().iter().map(|it| it.contains(header)).collect::<Vec<_>>();
    assert_eq!(sent(&station, "\r\nCookie: ticket=1\r\n"), [false, true, true, false, true, true]);
    assert_eq!(sent(&station, "\r\nAuthorization: Basic YW5uYTpwQHNz\r\n"), [true; 6]);
    assert_eq!([sent(&other, "Cookie"), sent(&other, "Authorization")], [[false; 2]; 2]);
}

/// An upstream server may change hands, and must not be able to lead a relay into the cluster's network.
#[tokio::test]
async fn every_redirect_and_playlist_entry_is_checked_before_connecting() {
    let (inner, outer) = (Server::start().await, Server::start_on("127.0.0.2").await);
    let secret = inner.url("/secret");
    redirect(&outer, "/redirect", &secret, "");
    outer.ok("/m3u", &secret);
    outer.ok("/asx", format!("<asx><entryref href='{secret}'/></asx>"));
    outer.ok("/nested", "[playlist]\nFile1=/redirect");
    let allowed = outer.address.ip();
    let client =
        Client::new(move |_, ip| if ip == allowed { Ok(()) } else { Err(AddressError::NotPublic(ip, "private")) });
    for path in ["/redirect", "/m3u", "/asx", "/nested"] {
        let opened = open(&client, &outer.url(path)).await;
        let Err(FetchError::Http(autoradio_http_client::Error::Forbidden(why))) = opened else { panic!("{path}") };
        assert_eq!(why.downcast_ref(), Some(&AddressError::NotPublic(inner.address.ip(), "private")), "{path}");
    }
    assert!(inner.requests().is_empty());
}

#[tokio::test]
async fn titles_and_station_name_use_the_mounts_charset() {
    let (server, audio) = (Server::start().await, mp3(1));
    let head = b"ICY 200 OK\r\nicy-name:\xdf\r\nicy-metaint:5000\r\n\r\n";
    server.raw("/live", "", [&head[..], &audio[..5000], b"\x01StreamTitle='\xdf';", &audio[5000..]].concat());
    let client = client().with_charset(|| Some("windows-1251".into()));
    let mut fetch = open(&client, &server.url("/live")).await.unwrap();
    assert_eq!(fetch.station.ice["name"], "Я");
    assert!(read_all(&mut fetch).await == audio);
    assert_eq!(fetch.titles.recv().await, Some("Я".into()));
}
