//! Decodes a source's body: unframed, with a fixed length, or chunked.

use std::time::Duration;

use autoradio_icy::{framing::Framing, head::RequestHead};
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    time::{Instant, timeout_at},
};

use super::error::BodyError;

/// The buffer space reserved for each read from a source.
const READ_BYTES: usize = 16 * 1024;
/// How long to wait for more data after a source has sent its declared `Content-Length`. Live encoders send at least
/// once a second.
const OVERRUN_TIMEOUT: Duration = Duration::from_secs(1);

/// Removes the transfer framing from a source's body.
#[derive(Debug, Serialize, Deserialize)]
pub struct Body {
    framing: Framing,
    buffer: BytesMut,
    /// Whether the body may still turn out not to match its `Content-Length` or chunked encoding. Icecast ignores these
    /// headers, so some encoders send more than their `Content-Length`, or declare chunks and send none.
    #[serde(default)]
    may_be_unframed: bool,
    #[serde(skip)]
    overrun_deadline: Option<Instant>,
    /// Whether the body is read as soon as it has data, even if the node batches its reads.
    #[serde(skip)]
    pub(super) is_unbatched: bool,
}

impl Body {
    /// The body of a source's HTTP request. `read` holds the bytes that were read together with the request head.
    pub fn new(head: &RequestHead, read: BytesMut) -> Self {
        Self { may_be_unframed: true, ..Self::framed(head.is_chunked(), head.content_length(), read) }
    }

    /// A body with the given framing. `read` holds its first bytes. Without chunking or a length, it ends with the
    /// connection.
    pub fn framed(is_chunked: bool, length: Option<u64>, read: BytesMut) -> Self {
        let framing = Framing::new(is_chunked, length);
        Self { framing, buffer: read, may_be_unframed: false, overrun_deadline: None, is_unbatched: false }
    }

    /// An unframed body whose reads are not batched. A short pipe holds less audio than plays between two batches, and the
    /// end of an RTMP stream would be noticed late.
    pub fn unbatched() -> Self {
        Self { is_unbatched: true, ..Self::framed(false, None, BytesMut::new()) }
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
            self.buffer.reserve(READ_BYTES);
            let count = if !self.framing.has_ended() {
                from.read_buf(&mut self.buffer).await?
            } else if self.may_be_unframed {
                let deadline = *self.overrun_deadline.get_or_insert_with(|| Instant::now() + OVERRUN_TIMEOUT);
                // Treat a timeout or a read error as a normal end, because the declared body is complete.
                timeout_at(deadline, from.read_buf(&mut self.buffer)).await.ok().and_then(Result::ok).unwrap_or(0)
            } else {
                0
            };
            if count == 0 {
                return Ok(None);
            }
        }
    }

    fn decode(&mut self, raw: &Bytes) -> Result<Bytes, BodyError> {
        if self.may_be_unframed && self.framing.is_contradicted_by(raw) {
            self.framing = Framing::Unframed;
        }
        // Check a chunked body only once, because its first bytes show whether it really is chunked.
        self.may_be_unframed &= !matches!(self.framing, Framing::Chunked(_));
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

    #[tokio::test(start_paused = true)]
    async fn source_ends_at_its_length_only_if_it_stops_sending() {
        use tokio::io::AsyncWriteExt;
        for more in [None, Some(Bytes::from("c"))] {
            let (mut encoder, mut node) = tokio::io::duplex(16);
            let mut body = Body { may_be_unframed: true, ..Body::framed(false, Some(2), "ab".into()) };
            assert_eq!(body.next(&mut node).await.unwrap().unwrap(), "ab");
            encoder.write_all(more.as_deref().unwrap_or_default()).await.unwrap();
            assert_eq!(body.next(&mut node).await.unwrap(), more);
        }
    }

    #[tokio::test]
    async fn each_framing_is_decoded() {
        for (request, expected) in [
            ("PUT /a HTTP/1.1\r\n\r\nabc", "abc"),
            ("SOURCE /a HTTP/1.0\r\nContent-Length: 0\r\n\r\nabc", "abc"),
            ("PUT /a HTTP/1.1\r\nContent-Length: 2\r\n\r\nabc", "abc"),
            ("PUT /a HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc", "abc"),
            ("PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nfLaC", "fLaC"),
            ("PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\nxyz", "abc"),
        ] {
            assert_eq!(body_of(request).await, expected.as_bytes(), "{request}");
        }
    }
}
