//! Decodes a source's body: unframed, with a fixed length, or chunked.

use autoradio_icy::{framing::Framing, head::RequestHead};
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt};

use super::error::BodyError;

/// The buffer space reserved for each read from a source.
const READ_BYTES: usize = 16 * 1024;

/// Removes the transfer framing from a source's body.
#[derive(Debug, Serialize, Deserialize)]
pub struct Body {
    framing: Framing,
    buffer: BytesMut,
}

impl Body {
    /// The body of an HTTP request. `read` holds the bytes that were read together with the request head.
    pub fn new(head: &RequestHead, read: BytesMut) -> Self {
        Self::framed(head.is_chunked(), head.content_length(), read)
    }

    /// A body with the given framing. `read` holds its first bytes. Without chunking or a length, it ends with the
    /// connection.
    pub fn framed(is_chunked: bool, length: Option<u64>, read: BytesMut) -> Self {
        Self { framing: Framing::new(is_chunked, length), buffer: read }
    }

    /// Returns the next bytes of the stream, or `None` at its end.
    ///
    /// # Errors
    /// The connection broke, or the chunked encoding is invalid.
    pub async fn next(&mut self, from: &mut (impl AsyncRead + Unpin)) -> Result<Option<Bytes>, BodyError> {
        loop {
            if !self.buffer.is_empty() {
                let raw = self.buffer.split().freeze();
                let data = self.decode(&raw)?;
                if !data.is_empty() {
                    return Ok(Some(data));
                }
            }
            if self.framing.has_ended() {
                return Ok(None);
            }
            self.buffer.reserve(READ_BYTES);
            if from.read_buf(&mut self.buffer).await? == 0 {
                return Ok(None);
            }
        }
    }

    fn decode(&mut self, raw: &Bytes) -> Result<Bytes, BodyError> {
        Ok(match self.framing.decode(raw)?.as_slice() {
            [piece] => raw.slice(piece.clone()),
            pieces => pieces.iter().map(|piece| &raw[piece.clone()]).collect::<Vec<_>>().concat().into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};

    use super::*;

    async fn body_of(request: &str) -> Vec<u8> {
        let HeadResult::Head { head, body_offset } = parse_head(request.as_bytes()) else { panic!("{request}") };
        let mut rest = &request.as_bytes()[body_offset..];
        let mut body = Body::new(&head, BytesMut::new());
        let mut all = Vec::new();
        while let Some(data) = body.next(&mut rest).await.unwrap() {
            all.extend_from_slice(&data);
        }
        all
    }

    #[tokio::test]
    async fn each_framing_is_decoded() {
        for (request, expected) in [
            ("PUT /a HTTP/1.1\r\n\r\nabc", "abc"),
            ("SOURCE /a HTTP/1.0\r\nContent-Length: 0\r\n\r\nabc", "abc"),
            ("PUT /a HTTP/1.1\r\nContent-Length: 2\r\n\r\nabc", "ab"),
            ("PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\nxyz", "abc"),
        ] {
            assert_eq!(body_of(request).await, expected.as_bytes(), "{request}");
        }
    }
}
