//! Asks the local Icecast, as its administrator or as a listener.

use std::{io, time::Duration};

use autoradio_icy::response::{AnswerHead, ForeignAnswer, parse_answer};
use bytes::BytesMut;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::{feed::Target, request};

/// How long a page may take; it is on this machine.
const LIMIT: Duration = Duration::from_secs(2);
/// The longest page that is read: 2 KB for each mount, and room.
const PAGE_BYTES_MAX: u64 = 8 << 20;

/// An answer whose head has been read.
pub struct Answered {
    pub stream: TcpStream,
    pub head: ForeignAnswer,
    /// What came with it.
    pub rest: BytesMut,
}

impl Target {
    /// Sends a request; the time limit is the caller's.
    pub(super) async fn ask(&self, request: &str) -> io::Result<Answered> {
        let (mut stream, mut read) = (TcpStream::connect(self.address).await?, BytesMut::with_capacity(4_096));
        stream.write_all(request.as_bytes()).await?;
        while stream.read_buf(&mut read).await? > 0 {
            match parse_answer(&read) {
                AnswerHead::Incomplete => {}
                AnswerHead::Bad => break,
                AnswerHead::Whole { answer, body_offset } => {
                    return Ok(Answered { stream, head: answer, rest: read.split_off(body_offset) });
                }
            }
        }
        Err(io::Error::other("it gave no answer"))
    }

    /// A page below `/admin/`, or what is said in its place.
    pub(super) async fn admin(&self, page: &str, mount: Option<&str>) -> io::Result<String> {
        let read = async {
            let Answered { stream, head, rest } =
                self.ask(&request::admin(page, mount, self.address, &self.secrets.admin)).await?;
            let (mut body, length) = (Vec::new(), head.content_length().unwrap_or(u64::MAX).min(PAGE_BYTES_MAX));
            rest.chain(stream).take(length).read_to_end(&mut body).await?;
            Ok(String::from_utf8_lossy(&body).into_owned())
        };
        timeout(LIMIT, read).await?
    }
}
