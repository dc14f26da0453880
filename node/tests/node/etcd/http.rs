//! A hand-written HTTP/1.1 client for the client port, so that tests control every byte.

use std::net::SocketAddr;

use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
    time::timeout,
};

use crate::support::TIMEOUT;

pub(crate) struct HttpResponse {
    pub(crate) code: u16,
    /// The status line and headers, in lower case.
    pub(super) head: String,
    pub(crate) body: String,
}

impl HttpResponse {
    pub(super) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body).expect("the body is JSON")
    }
}

async fn send(at: SocketAddr, host: &str, method: &str, path: &str, headers: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(at).await.expect("the node listens");
    let length = body.len();
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}"
    );
    // A node may reject the request and close the connection before it has read everything.
    let _sent = stream.write_all(format!("{head}\r\n{body}").as_bytes()).await;
    stream
}

/// Sends one request. Each line in `headers` must end with CRLF.
pub(crate) async fn request(at: SocketAddr, method: &str, path: &str, headers: &str, body: &str) -> HttpResponse {
    answer(send(at, "x", method, path, headers, body).await).await
}

/// Sends a GET with this `Host` header.
pub(super) async fn get_with_host(at: SocketAddr, host: &str, path: &str, headers: &str) -> HttpResponse {
    answer(send(at, host, "GET", path, headers, "").await).await
}

async fn answer(mut stream: TcpStream) -> HttpResponse {
    let mut bytes = Vec::new();
    // The connection ends with a reset if the node did not read the whole request.
    let _end = timeout(TIMEOUT, stream.read_to_end(&mut bytes)).await.expect("it ends in time");
    let text = String::from_utf8(bytes).expect("answers are text");
    let (head, body) = text.split_once("\r\n\r\n").expect("an answer has a head");
    let code = head.split(' ').nth(1).and_then(|code| code.parse().ok()).expect("an answer has a status");
    HttpResponse { code, head: head.to_lowercase(), body: body.to_owned() }
}

/// Calls the JSON gateway.
pub(super) async fn call(at: SocketAddr, path: &str, body: &str) -> HttpResponse {
    request(at, "POST", path, "", body).await
}

/// The lines of a streaming response.
pub(super) struct Lines {
    stream: BufReader<TcpStream>,
}

impl Lines {
    pub(super) async fn open(at: SocketAddr, path: &str, body: &str) -> Self {
        Self { stream: BufReader::new(send(at, "x", "POST", path, "", body).await) }
    }

    /// The next JSON line, skipping headers and chunk sizes.
    pub(super) async fn next(&mut self) -> serde_json::Value {
        loop {
            let mut line = String::new();
            let read = timeout(TIMEOUT, self.stream.read_line(&mut line)).await.expect("a line comes in time");
            assert!(read.expect("it is text") > 0, "the answer ended");
            if line.starts_with('{') {
                return serde_json::from_str(&line).expect("a line is JSON");
            }
        }
    }
}
