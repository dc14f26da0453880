//! Data from sources and relayed stations must not be interpreted as a web page, an ICY field or a terminal command.

use super::*;

const PAGE: &[u8] = b"<html><script>console.log(1)</script></html>;";
pub(super) const SEND_PROTOCOL: &str = "Connection: Upgrade\r\nUpgrade: autoradio-send/1\r\nAutoradio-Sender: 1.1\r\n";

/// Connects a source with a PUT request. `headers` may select the protocol of `radioctl send`.
pub(super) async fn connect(context: &Context, mount: &str, content_type: &str, headers: &str) -> TcpStream {
    // The source timeout must not be what closes the connection.
    let settings = MountSettings { source_timeout_ms: Some(300_000), ..Default::default() };
    let login = create(context, mount, settings).await.login;
    let request = format!(
        "PUT /_stream{mount} HTTP/1.1\r\nHost: a\r\nAuthorization: {login}\r\nContent-Type: {content_type}\r\n{headers}\r\n"
    );
    let mut stream = send(context, &request).await;
    let head = head_of(&mut stream).await;
    assert!(head.contains(" 200 ") || head.contains(" 101 "), "{head}");
    stream
}

/// Builds a message of the `radioctl send` protocol by hand, so that the sender's code does not sanitize it.
fn message(kind: u8, next: u64, data: &[u8]) -> Vec<u8> {
    let length = u32::try_from(data.len()).expect("it is short");
    [&[kind][..], &next.to_be_bytes(), &26_122_u32.to_be_bytes(), &length.to_be_bytes(), data].concat()
}

/// The head of the first successful response to a request.
async fn served(context: &Context, request: &str) -> String {
    let head = eventually(request, async || {
        let head = head_of(&mut send(context, &format!("{request} HTTP/1.0\r\n\r\n")).await).await;
        head.contains(" 200 ").then_some(head)
    });
    let head = head.await;
    for header in ["\r\nX-Content-Type-Options: nosniff\r\n", "\r\nContent-Security-Policy: sandbox\r\n"] {
        assert!(head.contains(header), "{request}: {head}");
    }
    head
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_sent_as_a_stream_is_served_as_opaque_bytes_by_every_node() {
    let cluster = Cluster::start(2).await;
    let mut put = connect(cluster.context(0), "/put", "application/xhtml+xml", "").await;
    put.write_all(PAGE).await.unwrap();
    let mut sender = connect(cluster.context(0), "/send", "text/html", SEND_PROTOCOL).await;
    sender.write_all(&message(1, 1, PAGE)).await.unwrap();
    for context in cluster.running() {
        for request in ["GET /put", "HEAD /put", "GET /_stream/put", "GET /send", "HEAD /_stream/send"] {
            let head = served(context, request).await;
            assert!(head.contains("\r\nContent-Type: application/octet-stream\r\n"), "{request}: {head}");
        }
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn audio_is_sandboxed_and_a_senders_title_is_clean_on_every_output() {
    let cluster = Cluster::start(2).await;
    let mut sender = connect(cluster.context(0), "/live", "audio/mpeg", SEND_PROTOCOL).await;
    let title = format!("A';StreamUrl='x\r\n\u{202e}{}", "y".repeat(9_000));
    let clean = format!("A’;StreamUrl=’x {}", "y".repeat(1_004));
    let frames = (2..1_000).flat_map(|next| message(1, next, &mp3("")));
    sender.write_all(&message(3, 1, title.as_bytes()).into_iter().chain(frames).collect::<Vec<_>>()).await.unwrap();
    for context in cluster.running() {
        assert!(served(context, "GET /live").await.contains("\r\nContent-Type: audio/mpeg\r\n"));
        for request in ["GET /live?after=", "GET /live.m3u8", "GET /live.m3u"] {
            served(context, request).await;
        }
        let (mut stream, _) = listener(context, "/live", "Icy-MetaData: 1\r\n").await;
        assert!(read_to(&mut stream, "';").await.ends_with(&format!("StreamTitle='{clean}';")));
        eventually("the status has the clean title", async || {
            page(context, "/status.json").await.contains(&format!("\"{clean}\"")).then_some(())
        })
        .await;
    }
    cluster.shutdown().await;
}
