//! A workaround for etcdctl 3.4. For single-endpoint commands (`endpoint status`, `hashkv`, `defrag`) it sends the
//! whole URL, including `http://`, as `:authority`. The HTTP/2 library rejects that as malformed.
//!
//! This module rewrites the prefix before the headers are decoded. In HPACK (RFC 7541) that changes two bytes. The
//! replacement has a Huffman code of the same length, so the lengths of the frame, the string and the dynamic table
//! entry stay the same. This server never reads the authority.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// What an HTTP/2 connection begins with (RFC 9113, 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEAD_BYTES: usize = 9;
const HEADERS: u8 = 1;

/// A literal header field with incremental indexing, named `:authority` (RFC 7541, 6.2.1 and appendix A).
const AUTHORITY: u8 = 0x41;
/// The flag in a string length that marks Huffman coding.
const HUFFMAN: u8 = 0x80;
/// The Huffman encoding of `http://`, except for its last bit. That bit is a 0 and falls into the next byte.
const HTTP_SLASHES: [u8; 5] = [0x9d, 0x29, 0xae, 0xe3, 0x0c];
/// The Huffman encoding of `httpB--`, which has the same length as that of `http://`.
const HTTP_DASHES: [u8; 5] = [0x9d, 0x29, 0xae, 0xea, 0xcb];
/// The length of the pattern to match: one byte for the header name, one for the value's length, and the Huffman code
/// of `http://` including the byte that holds its last bit.
const PATTERN_BYTES: usize = 2 + HTTP_SLASHES.len() + 1;

/// A stream that rewrites malformed `:authority` headers as they are read.
pub(super) struct AuthorityRewriter<S> {
    stream: S,
    cursor: Position,
}

/// The position of the next byte in the HTTP/2 framing.
#[derive(Debug, PartialEq, Eq)]
enum Position {
    /// The next byte is part of the HTTP/2 connection preface.
    Preface(usize),
    /// Inside a frame header. Holds the header's buffer and the number of bytes read so far.
    Head([u8; FRAME_HEAD_BYTES], usize),
    /// Inside a frame's payload. Holds the frame type and the number of remaining bytes.
    Payload(u8, usize),
    /// The connection is not HTTP/2.
    Other,
}

impl<S> AuthorityRewriter<S> {
    pub(super) fn new(stream: S) -> Self {
        Self { stream, cursor: Position::Preface(0) }
    }
}

impl Position {
    /// Scans the received bytes and rewrites the `http://` prefix in `:authority`. A prefix that is split across two
    /// reads is not rewritten; in practice, request headers arrive in one read.
    fn advance(&mut self, mut bytes: &mut [u8]) {
        while !bytes.is_empty() {
            let taken = match self {
                Self::Preface(seen) => {
                    let part = bytes.len().min(PREFACE.len() - *seen);
                    if bytes[..part] != PREFACE[*seen..*seen + part] {
                        *self = Self::Other;
                        return;
                    }
                    *seen += part;
                    if *seen == PREFACE.len() {
                        *self = Self::Head([0; FRAME_HEAD_BYTES], 0);
                    }
                    part
                }
                Self::Head(head, seen) => {
                    let part = bytes.len().min(FRAME_HEAD_BYTES - *seen);
                    head[*seen..*seen + part].copy_from_slice(&bytes[..part]);
                    *seen += part;
                    if *seen == FRAME_HEAD_BYTES {
                        let left = usize::from(head[0]) << 16 | usize::from(head[1]) << 8 | usize::from(head[2]);
                        *self = Self::after(head[3], left);
                    }
                    part
                }
                Self::Payload(kind, left) => {
                    let part = bytes.len().min(*left);
                    if *kind == HEADERS {
                        rewrite(&mut bytes[..part]);
                    }
                    *self = Self::after(*kind, *left - part);
                    part
                }
                Self::Other => return,
            };
            bytes = &mut bytes[taken..];
        }
    }

    fn after(kind: u8, left: usize) -> Self {
        if left == 0 { Self::Head([0; FRAME_HEAD_BYTES], 0) } else { Self::Payload(kind, left) }
    }
}

fn rewrite(headers: &mut [u8]) {
    let found = headers.windows(PATTERN_BYTES).position(|bytes| {
        bytes[0] == AUTHORITY && bytes[1] & HUFFMAN != 0 && bytes[2..7] == HTTP_SLASHES && bytes[7] & 0x80 == 0
    });
    if let Some(cursor) = found {
        headers[cursor + 2..cursor + 2 + HTTP_DASHES.len()].copy_from_slice(&HTTP_DASHES);
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for AuthorityRewriter<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buf);
        if matches!(polled, Poll::Ready(Ok(()))) {
            self.cursor.advance(&mut buf.filled_mut()[before..]);
        }
        polled
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for AuthorityRewriter<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
        let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
        let mut bytes = vec![length[1], length[2], length[3], kind, 4, 0, 0, 0, 1];
        bytes.extend_from_slice(payload);
        bytes
    }

    fn authority(code: [u8; 5]) -> Vec<u8> {
        [&[0x82, AUTHORITY, 0x90][..], &code, &[0x08, 0x9d, 0x5c]].concat()
    }

    #[test]
    fn the_slashes_of_an_authority_are_replaced_and_nothing_else() {
        let sent = [PREFACE, &frame(4, &[]), &frame(0, &authority(HTTP_SLASHES)), &frame(1, &authority(HTTP_SLASHES))];
        let wanted = [PREFACE, &frame(4, &[]), &frame(0, &authority(HTTP_SLASHES)), &frame(1, &authority(HTTP_DASHES))];
        let mut bytes = sent.concat();
        Position::Preface(0).advance(&mut bytes);
        assert_eq!(bytes, wanted.concat());
        // Reads may split the frames anywhere except inside the pattern.
        let mut bytes = sent.concat();
        let (mut cursor, at) = (Position::Preface(0), bytes.len() - authority(HTTP_SLASHES).len());
        let (first, last) = bytes.split_at_mut(at);
        first.chunks_mut(5).for_each(|chunk| cursor.advance(chunk));
        cursor.advance(last);
        assert_eq!(bytes, wanted.concat());
    }

    #[test]
    fn other_protocols_pass_as_they_are() {
        let mut bytes = [b"GET / HTTP/1.1\r\n".as_slice(), &authority(HTTP_SLASHES)].concat();
        let before = bytes.clone();
        let mut cursor = Position::Preface(0);
        cursor.advance(&mut bytes);
        assert_eq!((bytes, cursor), (before, Position::Other));
    }
}
