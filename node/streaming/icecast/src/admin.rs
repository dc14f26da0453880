//! Sends admin and listener requests to the local Icecast.

use std::{io, time::Duration};

use autoradio_icy::response::{ResponseHead, ResponseHeadResult, parse_response};
use bytes::BytesMut;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::{feed::Target, request};

/// The timeout for an admin page. It is short because Icecast runs on this machine.
const PAGE_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum size of an admin page. Each mount takes about 2 KB.
const PAGE_BYTES_MAX: u64 = 8 << 20;

/// A response from Icecast whose head has been read.
pub struct IcecastResponse {
    /// The connection, from which the rest of the body is read.
    pub stream: TcpStream,
    /// The status and headers.
    pub head: ResponseHead,
    /// The body bytes that were read together with the head.
    pub rest: BytesMut,
}

impl Target {
    /// Sends a request and reads the response head. The caller sets the timeout.
    pub(super) async fn send(&self, request: &str) -> io::Result<IcecastResponse> {
        let (mut stream, mut read) = (TcpStream::connect(self.address).await?, BytesMut::with_capacity(4_096));
        stream.write_all(request.as_bytes()).await?;
        while stream.read_buf(&mut read).await? > 0 {
            match parse_response(&read) {
                ResponseHeadResult::Incomplete => {}
                ResponseHeadResult::Bad => break,
                ResponseHeadResult::Complete { response: answer, body_offset } => {
                    return Ok(IcecastResponse { stream, head: answer, rest: read.split_off(body_offset) });
                }
            }
        }
        Err(io::Error::other("Icecast sent no valid response"))
    }

    /// Fetches a page below `/admin/`. Returns the body whatever the status is.
    pub(super) async fn admin(&self, page: &str, query: &[(&str, &str)]) -> io::Result<String> {
        self.page(&request::admin(page, query, self.address, &self.secrets.admin)).await
    }

    /// Sends a request for a page. Returns the body whatever the status is.
    pub(super) async fn page(&self, request: &str) -> io::Result<String> {
        let read = async {
            let IcecastResponse { stream, head, rest } = self.send(request).await?;
            let (mut body, length) = (Vec::new(), head.content_length().unwrap_or(u64::MAX).min(PAGE_BYTES_MAX));
            rest.chain(stream).take(length).read_to_end(&mut body).await?;
            Ok(String::from_utf8_lossy(&body).into_owned())
        };
        timeout(PAGE_TIMEOUT, read).await?
    }
}
