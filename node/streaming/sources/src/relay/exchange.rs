//! Runs one HTTP request on a connection with hyper.

use std::{
    error::Error,
    io,
    pin::Pin,
    task::{Context, Poll, Waker, ready},
};

use autoradio_icy::{charset, response::ResponseHead};
use bytes::{Bytes, BytesMut};
use futures_util::{
    FutureExt, StreamExt,
    stream::{self, BoxStream},
};
use http_body_util::{BodyDataStream, Empty};
use hyper::{Request, client::conn::http1};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::{dial::Connection, error::FetchError, rules::repair_head};

/// The maximum size of a response head, and of hyper's read buffer. CDNs send several kilobytes of cookies and policies.
const HEAD_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of headers in a response.
const HEADERS_MAX: usize = 200;
/// hyper's spelling of the header that requests titles, and the spelling that some radio servers insist on.
const ICY_METADATA: (&[u8], &[u8]) = (b"\nIcy-Metadata:", b"\nIcy-MetaData:");

/// A response body. Dropping it closes the connection.
pub(super) type BodyStream = BoxStream<'static, io::Result<Bytes>>;

/// Sends the request, and returns the final response. Informational responses are skipped. Headers that are not
/// UTF-8, such as a station's name, are decoded in `header_charset`.
pub(super) async fn exchange(
    connection: Box<dyn Connection>,
    request: Request<Empty<Bytes>>,
    header_charset: Option<&str>,
) -> Result<(ResponseHead, BodyStream), FetchError> {
    let io = IcyAdapter { connection, head: Head::NotRequested(None) };
    let handshake = http1::Builder::new()
        .allow_spaces_after_header_name_in_responses(true)
        .allow_obsolete_multiline_headers_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        .title_case_headers(true)
        .writev(false)
        .max_headers(HEADERS_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .handshake::<_, Empty<Bytes>>(TokioIo::new(io));
    let (mut sender, driver) = handshake.await.map_err(head_error)?;
    // The caller's task drives the connection. hyper also reports the driver's errors through the response or its body.
    let mut driver = driver.map(drop).boxed().fuse();
    let mut sent = sender.send_request(request).boxed();
    let response = std::future::poll_fn(|cx| {
        let _progress = driver.poll_unpin(cx);
        sent.poll_unpin(cx)
    });
    let (parts, body) = response.await.map_err(head_error)?.into_parts();
    let headers = parts.headers.iter();
    let headers = headers
        .map(|(name, value)| (name.to_string(), charset::decode(value.as_bytes(), header_charset).trim().into()));
    let head = ResponseHead { status: parts.status.as_u16(), headers: headers.collect() };
    let mut body = BodyDataStream::new(body);
    let body = stream::poll_fn(move |cx| {
        let _progress = driver.poll_unpin(cx);
        Poll::Ready(match ready!(body.poll_next_unpin(cx)) {
            // Radio servers announce lengths that they never send, and close TLS connections without a notice.
            Some(Err(error)) if io_cause(&error).is_some_and(|cause| cause.kind() == io::ErrorKind::UnexpectedEof) => {
                None
            }
            next => next.map(|chunk| chunk.map_err(|error| to_io_error(&error))),
        })
    });
    Ok((head, body.fuse().boxed()))
}

fn io_cause(error: &hyper::Error) -> Option<&io::Error> {
    error.source()?.downcast_ref()
}

fn to_io_error(error: &hyper::Error) -> io::Error {
    io::Error::other(io_cause(error).map_or_else(|| error.to_string(), ToString::to_string))
}

fn head_error(error: hyper::Error) -> FetchError {
    if error.is_parse_too_large() {
        FetchError::TooLarge { what: "the response head", bytes_max: HEAD_BYTES_MAX }
    } else if io_cause(&error).is_some() {
        to_io_error(&error).into()
    } else {
        FetchError::InvalidResponse
    }
}

/// How much of the response head has passed through an [`IcyAdapter`].
enum Head {
    /// Reading waits for the request, because hyper rejects a response that arrives first.
    NotRequested(Option<Waker>),
    Incomplete(BytesMut),
    /// The repaired bytes that hyper has not read yet.
    Repaired(Bytes),
}

/// Makes a SHOUTcast or Icecast server look like an HTTP server to hyper: see [`repair_head`].
struct IcyAdapter {
    connection: Box<dyn Connection>,
    head: Head,
}

impl AsyncRead for IcyAdapter {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { connection, head } = self.get_mut();
        loop {
            match head {
                Head::NotRequested(reader) => {
                    *reader = Some(cx.waker().clone());
                    return Poll::Pending;
                }
                Head::Incomplete(received) => {
                    let count = ready!(tokio_util::io::poll_read_buf(Pin::new(&mut *connection), cx, received))?;
                    if let Some(repaired) = repair_head(received) {
                        *head = Head::Repaired(repaired.into());
                    } else if count == 0 || received.len() > HEAD_BYTES_MAX {
                        *head = Head::Repaired(received.split().freeze());
                    }
                }
                Head::Repaired(rest) if rest.is_empty() => return Pin::new(connection).poll_read(cx, out),
                Head::Repaired(rest) => {
                    let count = rest.len().min(out.remaining());
                    out.put_slice(&rest.split_to(count));
                    return Poll::Ready(Ok(()));
                }
            }
        }
    }
}

impl AsyncWrite for IcyAdapter {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, request: &[u8]) -> Poll<io::Result<usize>> {
        let Self { connection, head } = self.get_mut();
        let (mut request, (written, wanted)) = (request.to_vec(), ICY_METADATA);
        if let Some(at) = request.windows(written.len()).position(|window| window == written) {
            request[at..at + wanted.len()].copy_from_slice(wanted);
        }
        if let Head::NotRequested(reader) = head {
            if let Some(reader) = reader.take() {
                reader.wake();
            }
            *head = Head::Incomplete(BytesMut::with_capacity(1024));
        }
        Pin::new(connection).poll_write(cx, &request)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().connection).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().connection).poll_shutdown(cx)
    }
}
