//! Short responses and keep-alive connections.

use super::*;

/// Reads the next response by its `Content-Length`, and returns its head and body.
async fn read_response(stream: &mut TcpStream) -> (String, String) {
    let head = head_of(stream).await.to_ascii_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok()).expect(&head);
    let mut body = vec![0; length];
    timeout(TIMEOUT, stream.read_exact(&mut body)).await.expect("a body").expect("a whole one");
    (head, String::from_utf8_lossy(&body).into_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn keep_alive_connection_is_reused_and_can_become_a_listener() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (_, _sender) = start_live(context, b"one;").await;
    // Two pipelined requests, and the start of a third.
    let requests =
        "GET /live.m3u HTTP/1.1\r\nHost: a\r\n\r\nGET /healthz HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\nGET /no";
    let mut stream = send(context, requests).await;
    let (head, body) = read_response(&mut stream).await;
    assert!(head.contains("connection: keep-alive\r\n") && body.contains("/live\n"), "{head}{body}");
    let (head, _) = read_response(&mut stream).await;
    assert!(head.contains("connection: keep-alive\r\n") && head.contains("cache-control: no-store"), "{head}");
    stream.write_all(b"ne.m3u HTTP/1.1\r\n\r\n").await.unwrap();
    assert!(read_response(&mut stream).await.0.contains(" 404 "));
    stream.write_all(b"GET /live HTTP/1.1\r\n\r\n").await.unwrap();
    assert!(read_to(&mut stream, "one;").await.ends_with("\r\n\r\none;"));
    // A body must never be taken for a request.
    let with_body = "HTTP/1.1\r\nContent-Length: 25\r\n\r\nGET /healthz HTTP/1.0\r\n\r\n";
    for rest in ["HTTP/1.0\r\n\r\n", "HTTP/1.1\r\nConnection: close\r\n\r\n", with_body] {
        let all = round_trip(context, &format!("GET /live.m3u {rest}")).await;
        assert!(all.contains("Connection: Close\r\n") && all.matches("HTTP/1.").count() == 1, "{all}");
    }
    cluster.shutdown().await;
}
