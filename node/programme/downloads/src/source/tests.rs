//! Follows URLs on mock servers.

use std::{
    io::Write,
    sync::{Arc, Mutex},
};

use flate2::{Compression, write::GzEncoder};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};
use tokio_util::task::AbortOnDropHandle;

use super::*;
use crate::rules::example::{MINUTE_MS, NOON_MS};

const ELEVEN: &str = "Tue, 05 Jan 2027 11:00:00 GMT";

/// A server on loopback that sends its responses in order, one for each connection.
struct Server {
    url: String,
    requests: Arc<Mutex<Vec<String>>>,
    _task: AbortOnDropHandle<()>,
}

impl Server {
    async fn start(ip: &str, responses: Vec<Vec<u8>>) -> Self {
        let listener = TcpListener::bind((ip, 0)).await.unwrap();
        let (url, requests) = (format!("http://{}", listener.local_addr().unwrap()), Arc::new(Mutex::new(Vec::new())));
        let received = requests.clone();
        let task = tokio::spawn(async move {
            for response in responses {
                let (mut stream, mut head) = (listener.accept().await.unwrap().0, Vec::new());
                while !head.ends_with(b"\r\n\r\n") && stream.read_buf(&mut head).await.is_ok_and(|count| count > 0) {}
                received.lock().unwrap().push(String::from_utf8_lossy(&head).to_lowercase());
                // The client may close the connection before it has read everything.
                let _sent = stream.write_all(&response).await;
            }
        });
        Self { url, requests, _task: AbortOnDropHandle::new(task) }
    }

    /// Whether each request so far had this text.
    fn saw(&self, text: &str) -> Vec<bool> {
        self.requests.lock().unwrap().iter().map(|request| request.contains(text)).collect()
    }
}

fn response(head: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    [format!("HTTP/1.1 {head}\r\n\r\n").as_bytes(), body.as_ref()].concat()
}

fn redirect(to: &str) -> Vec<u8> {
    response(&format!("302 Found\r\nLocation: {to}"), "")
}

fn feed(enclosure: &str) -> String {
    format!(r#"<rss><channel><item><pubDate>{ELEVEN}</pubDate><enclosure url="{enclosure}"/></item></channel></rss>"#)
}

fn client() -> Client {
    Client::new(|_, _| Ok(()))
}

/// The version, and the new file with the time at which it was published.
async fn fetch(client: &Client, url: &str, known: &Version) -> Result<(Version, Option<(String, u64)>), String> {
    let Found { version, file } = find(client, url, known, NOON_MS, 0).await.map_err(|error| error.to_string())?;
    let Some(mut file) = file else { return Ok((version, None)) };
    let limit = SizeLimit { what: "file", bytes_max: 10_000 };
    while file.response.read(&mut file.start, limit).await.map_err(|error| error.to_string())? {}
    Ok((version, Some((String::from_utf8(file.start).unwrap(), file.published_ms))))
}

#[tokio::test]
async fn request_is_conditional_only_for_the_same_url() {
    let file = response(&format!("200 OK\r\nETag: \"one\"\r\nLast-Modified: {ELEVEN}"), "audio");
    let server = Server::start("127.0.0.1", vec![file.clone(), response("304 Not Modified", ""), file]).await;
    let (today, tomorrow) = (format!("{}/05.mp3", server.url), format!("{}/06.mp3", server.url));
    let (version, file) = fetch(&client(), &today, &Version::default()).await.unwrap();
    assert_eq!(file, Some(("audio".into(), NOON_MS - 60 * MINUTE_MS)));
    assert_eq!(fetch(&client(), &today, &version).await, Ok((version.clone(), None)));
    assert!(fetch(&client(), &tomorrow, &version).await.unwrap().1.is_some());
    assert_eq!(server.saw("if-none-match: \"one\""), [false, true, false]);
    assert_eq!(server.saw("if-modified-since: tue, 05 jan"), [false, true, false]);
}

#[tokio::test]
async fn validators_belong_to_the_final_url() {
    let file = response(&format!("200 OK\r\nETag: \"one\"\r\nLast-Modified: {ELEVEN}"), "audio");
    let steps = [("/a?s=1", &file), ("/a?s=1", &response("304 Not Modified", "")), ("/a?s=2", &file), ("/b", &file)];
    let responses = steps.iter().flat_map(|(to, file)| [redirect(to), file.to_vec()]).collect();
    let (server, mut known) = (Server::start("127.0.0.1", responses).await, Version::default());
    for is_new in [true, false, false, true] {
        let (version, file) = fetch(&client(), &server.url, &known).await.unwrap();
        assert_eq!(file.is_some(), is_new);
        known = version;
    }
    assert_eq!(server.saw("if-"), [false, false, false, true, false, false, false, false]);
}

#[tokio::test]
async fn cookie_lasts_for_one_chain_and_compressed_audio_is_expanded() {
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all("audio".repeat(1_000).as_bytes()).unwrap();
    let compressed = compressed.finish().unwrap();
    let link = response("302 Found\r\nLocation: /file\r\nSet-Cookie: guest=1", "");
    let [whole, cut] = [0, 9].map(|lost| response("200 OK", &compressed[..compressed.len() - lost]));
    let server = Server::start("127.0.0.1", vec![link.clone(), whole, link, cut]).await;
    let (_, file) = fetch(&client(), &server.url, &Version::default()).await.unwrap();
    assert_eq!(file.unwrap().0, "audio".repeat(1_000));
    assert!(fetch(&client(), &server.url, &Version::default()).await.unwrap_err().contains("cut short"));
    assert_eq!(server.saw("cookie: guest=1"), [false, true, false, true]);
}

#[tokio::test]
async fn date_in_the_future_is_neither_believed_nor_sent_back() {
    let file = response("200 OK\r\nLast-Modified: Wed, 06 Jan 2027 11:00:00 GMT", "audio");
    let server = Server::start("127.0.0.1", vec![file]).await;
    let (version, file) = fetch(&client(), &server.url, &Version::default()).await.unwrap();
    assert_eq!((version.validators, file), (Validators::default(), Some(("audio".into(), NOON_MS))));
}

#[tokio::test]
async fn login_stays_on_its_server_and_a_known_episode_is_not_fetched_again() {
    let cdn = Server::start("127.0.0.1", vec![response("200 OK\r\nContent-Type: text/html", "audio")]).await;
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(feed("play/https%3A%2F%2Fa.mp3").as_bytes()).unwrap();
    let listed = response("200 OK\r\nContent-Type: audio/mpeg", compressed.finish().unwrap());
    let server =
        Server::start("127.0.0.1", vec![redirect("/new/feed"), listed.clone(), redirect(&cdn.url), listed]).await;
    let url = server.url.replace("//", "//ann:p%40ss@");
    let (version, file) = fetch(&client(), &url, &Version::default()).await.unwrap();
    assert_eq!(file, Some(("audio".into(), NOON_MS - 60 * MINUTE_MS)));
    let (again, file) = fetch(&client(), &url, &version).await.unwrap();
    assert_eq!((again.episode_hash, file), (version.episode_hash, None));
    assert_eq!(server.saw("get /new/play/https%3a%2f%2fa.mp3 "), [false, false, true, false]);
    assert_eq!(
        (server.saw("authorization: basic yw5uonbac3m="), cdn.saw("authorization")),
        (vec![true; 4], vec![false])
    );
}

#[tokio::test]
async fn address_filter_applies_to_redirects_and_episodes() {
    let inner = Server::start("127.0.0.2", vec![response("200 OK", "audio")]).await;
    let server = Server::start("127.0.0.1", vec![redirect(&inner.url), response("200 OK", feed(&inner.url))]).await;
    let client = Client::new(|host, _| if host == "127.0.0.1" { Ok(()) } else { Err("forbidden".into()) });
    for _ in 0..2 {
        assert!(fetch(&client, &server.url, &Version::default()).await.unwrap_err().ends_with("forbidden"));
    }
    assert!(inner.saw("").is_empty());
}

#[tokio::test]
async fn bad_response_gives_its_reason() {
    for (responses, reason) in [
        (vec![response("200 OK\r\nContent-Type: audio/mpeg", "<html>Try later</html>")], "web page"),
        (
            vec![response("200 OK", feed("a.mp3")), response("200 OK", "<html></html>")],
            "newest episode: expected audio",
        ),
        (vec![response("200 OK\r\nContent-Length: 9", "audio")], "cut short"),
        (vec![response("200 OK\r\nTransfer-Encoding: chunked", "5\r\naudio\r\n")], "cut short"),
        (vec![response("200 OK\r\nContent-Length: 5000000000", "audio")], "larger than the limit"),
        (vec![response("200 OK", "audio".repeat(4_000))], "larger than the limit"),
        (vec![response("200 OK\r\nicy-name: Radio", "audio")], "live stream"),
        (vec![response("206 Partial Content", "audio")], "HTTP 206"),
        (vec![response("304 Not Modified", "")], "HTTP 304"),
        (vec![response("401 Unauthorized", "")], "check the login"),
        (vec![redirect("/again"); 16], "too many redirects"),
        (vec![redirect("ftp://files.example/a.mp3")], "unsupported scheme"),
    ] {
        let server = Server::start("127.0.0.1", responses).await;
        let error = fetch(&client(), &server.url, &Version::default()).await.unwrap_err();
        assert!(error.contains(reason), "{reason}: {error}");
    }
}

#[tokio::test]
async fn file_of_an_undated_episode_is_checked_although_the_feed_stays_the_same() {
    let answer = |head: &str, body: &str| {
        format!("HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).into_bytes()
    };
    let feed =
        answer("200 OK\r\nETag: \"feed\"", r#"<rss><channel><item><enclosure url="/a.mp3"/></item></channel></rss>"#);
    let files = [answer("200 OK\r\nETag: \"one\"", "ID3"), answer("304 Not Modified", ""), answer("200 OK", "ID3")];
    let server = Server::start("127.0.0.1", files.into_iter().flat_map(|file| [feed.clone(), file]).collect()).await;
    let (client, mut known) = (Client::new(|_, _| Ok(())), Version::default());
    for has_file in [true, false, true] {
        let found = find(&client, &server.url, &known, NOON_MS, 0).await.unwrap();
        assert_eq!(found.file.is_some(), has_file);
        known = found.version;
    }
    let conditional = Vec::from_iter(server.requests.lock().unwrap().iter().map(|head| head.contains("if-none-match")));
    assert_eq!(conditional, [false, false, false, true, false, true]);
}
