//! Sends a large segment. On a plain connection, the kernel takes it from a memory file without a copy.

use std::{io::IoSlice, time::Duration};

use autoradio_icy::response_heads::Response;
use autoradio_runtime::memory_file::MemoryFile;
use tokio::io::AsyncWriteExt;

use crate::server::{
    ConnectionError,
    request::Request,
    short_responses::{with_timeout, write_last},
    socket_buffers,
    transport::Transport,
};

/// Smaller bodies fit into a connection's usual send buffer.
pub(super) const BYTES_MIN: usize = 384 * 1024;
/// How long a player may take to read a large segment. By then the segment has left the playlist.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends the response and closes the connection. `file` must hold the same bytes as `body`.
pub(super) async fn send(
    mut request: Request,
    response: &Response,
    body: &[u8],
    file: Option<MemoryFile>,
) -> Result<(), ConnectionError> {
    request.visit.record_response(response.status, (response.http1_len() + body.len()) as u64);
    let (head, may_send_more) = (request.stream.start_response(response)?, request.may_send_more());
    with_timeout(WRITE_TIMEOUT, "sending the segment", write(&mut request.stream, &head, body, file)).await??;
    write_last(&mut request.stream, &[], &[], may_send_more).await
}

async fn write(stream: &mut Transport, head: &[u8], body: &[u8], file: Option<MemoryFile>) -> std::io::Result<()> {
    stream.socket().map(|socket| socket_buffers::fit_writes(socket, head.len() + body.len())).transpose()?;
    if let (Transport::Plain(socket), Some(file)) = (&mut *stream, file) {
        let sent = socket.send_before_end(&[IoSlice::new(head)])?;
        socket.write_all(&head[sent..]).await?;
        return socket.send_file(&file).await;
    }
    stream.write_all_buf(&mut bytes::Buf::chain(head, body)).await?;
    stream.flush().await
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::AsyncReadExt,
        net::{TcpListener, TcpStream},
    };

    use super::*;
    use crate::server::socket::Socket;

    #[tokio::test]
    async fn body_larger_than_the_socket_buffers_arrives_unchanged() {
        let body = (0..251).collect::<Vec<u8>>().repeat(60_000);
        let (file, listener) = (MemoryFile::new(&body).unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
        for sent_file in [Some(file.clone()), None] {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let sent = async {
                let socket = Socket::new(listener.accept().await?.0.into_std()?);
                write(&mut Transport::Plain(socket), b"head", file.as_ref(), sent_file).await
            };
            let mut received = Vec::new();
            tokio::try_join!(sent, client.read_to_end(&mut received)).unwrap();
            assert!(received.strip_prefix(b"head") == Some(&body[..]));
        }
    }
}
