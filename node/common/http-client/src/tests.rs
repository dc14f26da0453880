use std::time::Duration;

use http_body_util::BodyExt;
use hyper::{Request, body::Bytes};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    time::timeout,
};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test]
async fn pooled_connection_is_reused_until_the_server_closes_it() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (client, address) = (Client::new(TIMEOUT), listener.local_addr().unwrap());
    let serve = async {
        for responses in [&["\r\na", "Connection: close\r\n\r\nb"][..], &["\r\nc"]] {
            let mut stream = listener.accept().await.unwrap().0;
            for rest in responses {
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") && stream.read_buf(&mut head).await.unwrap() > 0 {}
                assert_eq!(head, format!("GET /x?y HTTP/1.1\r\nHost: {address}\r\n\r\n").as_bytes());
                stream.write_all(format!("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n{rest}").as_bytes()).await.unwrap();
            }
        }
    };
    let fetch = async {
        for expected in ["a", "b", "c"] {
            let request = Request::get(format!("http://{address}/x?y")).body(Bytes::new()).unwrap();
            let body = client.send_pooled(request).await.unwrap().into_body();
            assert_eq!(body.collect().await.unwrap().to_bytes(), expected);
        }
    };
    timeout(TIMEOUT, async { tokio::join!(serve, fetch) }).await.unwrap();
}

#[tokio::test]
async fn unresponsive_address_does_not_hold_up_the_next() {
    // Linux drops the SYN of a new connection while the accept queue is full. A backlog of 0 holds one connection.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let (full, open) = (socket.listen(0).unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let addresses = [&full, &open].map(|listener| listener.local_addr().unwrap());
    let _queued = TcpStream::connect(addresses[0]).await.unwrap();
    let (stream, _) = timeout(TIMEOUT, dial::connect(addresses.into(), 2 * TIMEOUT)).await.unwrap().unwrap();
    assert_eq!(stream.peer_addr().unwrap(), addresses[1]);
}
