//! Connections to a node, and HTTP requests on them.

use std::{io, time::Duration};

use autoradio_http_client::{Connection, tls};
use autoradio_icy::{
    response::{ResponseHead, ResponseHeadResult, parse_response},
    sender_messages::Address,
};
use bytes::BytesMut;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::Instant,
};

use crate::Options;

/// Returns the connection, and how long its TCP handshake took.
pub(crate) async fn connect(options: &Options, node: &Address) -> io::Result<(Box<dyn Connection>, Duration)> {
    let began = Instant::now();
    let socket = TcpStream::connect(node.at).await?;
    let handshake = began.elapsed();
    socket.set_nodelay(true)?;
    let Some(connector) = &options.tls else { return Ok((Box::new(socket), handshake)) };
    Ok((Box::new(tls::handshake(connector, &node.host, socket).await?), handshake))
}

/// Returns the head of the response, and the bytes that came after it.
pub(crate) async fn request(connection: &mut Box<dyn Connection>, head: &str) -> io::Result<(ResponseHead, BytesMut)> {
    connection.write_all(head.as_bytes()).await?;
    connection.flush().await?;
    let mut read = BytesMut::new();
    loop {
        if connection.read_buf(&mut read).await? == 0 {
            return Err(io::Error::other("the server closed the connection"));
        }
        match parse_response(&read) {
            ResponseHeadResult::Incomplete => {}
            ResponseHeadResult::Complete { response: answer, body_offset } => {
                return Ok((answer, read.split_off(body_offset)));
            }
            ResponseHeadResult::Bad => {
                return Err(io::Error::other(
                    "the response is not HTTP; if the port uses TLS, put https:// before the host",
                ));
            }
        }
    }
}

/// Whether a response comes from autoradio.
pub(crate) fn is_node(response: &ResponseHead) -> bool {
    response.header("server") == Some("autoradio")
}
