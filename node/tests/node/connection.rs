//! Raw TCP connections, for tests that control every byte of a request.

use std::net::SocketAddr;

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::support::{TIMEOUT, eventually};

pub(crate) async fn wait_until_open(address: SocketAddr) {
    eventually(&format!("{address} is open"), async || TcpStream::connect(address).await.ok()).await;
}

/// Connects and sends `text`.
pub(crate) async fn connect(address: SocketAddr, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.expect("the port is open");
    stream.write_all(text.as_bytes()).await.expect("the text is sent");
    stream
}

/// Sends a GET with these header lines. Returns the connection and the response's head.
pub(crate) async fn open(address: SocketAddr, target: &str, headers: &str) -> (TcpStream, String) {
    let mut stream = connect(address, &format!("GET {target} HTTP/1.0\r\n{headers}\r\n")).await;
    let head = head_of(&mut stream).await;
    (stream, head)
}

/// Like [`open`], but retries until the mount plays.
pub(crate) async fn wait_for_stream(address: SocketAddr, mount: &str, headers: &str) -> (TcpStream, String) {
    let plays =
        async || Some(open(address, mount, headers).await).filter(|(_, head)| head.starts_with("HTTP/1.0 200 "));
    eventually("the mount plays", plays).await
}

/// Reads until the text ends in `end`.
pub(crate) async fn read_to(stream: &mut TcpStream, end: &str) -> String {
    let mut read = Vec::new();
    let whole = timeout(TIMEOUT, async {
        while !read.ends_with(end.as_bytes()) {
            match stream.read_u8().await {
                Ok(byte) => read.push(byte),
                Err(_) => break,
            }
        }
    });
    whole.await.unwrap_or_else(|_| panic!("no {end:?}"));
    String::from_utf8_lossy(&read).into_owned()
}

pub(crate) async fn head_of(stream: &mut TcpStream) -> String {
    read_to(stream, "\r\n\r\n").await
}

pub(crate) fn status_of(head: &str) -> u16 {
    head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect(head)
}

/// Waits until the server closes the connection, and returns the rest of the response.
pub(crate) async fn until_closed(mut stream: TcpStream) -> String {
    let mut rest = Vec::new();
    timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.expect("the server disconnects").expect("without a reset");
    String::from_utf8_lossy(&rest).into_owned()
}
