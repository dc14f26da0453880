//! Runs HTTP requests on a connection with hyper.

use std::{
    future::poll_fn,
    io,
    pin::Pin,
    task::{Context, Poll},
};

use futures_util::{FutureExt, future::BoxFuture};
use http_body_util::Full;
use hyper::{
    Request, Response, Uri,
    body::{Bytes, Frame, Incoming, SizeHint},
    client::conn::http1,
    header::{HOST, HeaderValue},
};
use hyper_util::rt::TokioIo;

use crate::{Connection, Error, error::io_cause};

/// The maximum size of a response head, and of hyper's read buffer. CDNs send several kilobytes of cookies and policies.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of headers in a response.
const HEADERS_MAX: usize = 200;

pub(crate) type Sender = http1::SendRequest<Full<Bytes>>;
/// Reads and writes a connection until it closes. hyper reports its errors through the response or the body.
type Driver = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

/// A response body. Dropping it before its end closes the connection. A truncated body fails with
/// [`io::ErrorKind::UnexpectedEof`].
pub struct Body {
    pub(crate) incoming: Incoming,
    /// `None` if the connection has a task of its own.
    pub(crate) driver: Option<Driver>,
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if let Some(driver) = &mut self.driver {
            let _progress = driver.poll_unpin(cx);
        }
        let frame = Pin::new(&mut self.incoming).poll_frame(cx);
        frame.map_err(|error| io_cause(&error).unwrap_or_else(|| io::Error::other(error)))
    }

    fn size_hint(&self) -> SizeHint {
        self.incoming.size_hint()
    }
}

pub(crate) async fn handshake(connection: Box<dyn Connection>) -> Result<(Sender, Driver), Error> {
    let handshake = http1::Builder::new()
        // Radio servers send malformed headers, and such a header must not cause a webhook's event to be sent again.
        .allow_spaces_after_header_name_in_responses(true)
        .allow_obsolete_multiline_headers_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        // Simple servers match header names case-sensitively.
        .title_case_headers(true)
        .max_headers(HEADERS_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .handshake(TokioIo::new(connection));
    let (sender, driver) = handshake.await?;
    Ok((sender, Box::pin(driver.map(drop).fuse())))
}

/// Moves the host from the request's URI to its `Host` header, unless it has that header already.
pub(crate) fn to_origin_form(mut request: Request<Bytes>) -> Request<Full<Bytes>> {
    let uri = std::mem::take(request.uri_mut());
    if let Some(host) = uri.authority().and_then(|authority| HeaderValue::from_str(authority.as_str()).ok()) {
        request.headers_mut().entry(HOST).or_insert(host);
    }
    *request.uri_mut() = uri.path_and_query().cloned().map(Uri::from).unwrap_or_default();
    request.map(Full::new)
}

/// Sends one request on a connection from [`Client::connect`](crate::Client::connect), and returns the final response.
/// Informational responses are skipped. The caller's task drives the connection.
pub fn exchange(
    connection: Box<dyn Connection>,
    request: Request<Bytes>,
) -> BoxFuture<'static, Result<Response<Body>, Error>> {
    Box::pin(async {
        let (mut sender, mut driver) = handshake(connection).await?;
        let mut sent = sender.send_request(to_origin_form(request)).boxed();
        let response = poll_fn(|cx| {
            let _progress = driver.poll_unpin(cx);
            sent.poll_unpin(cx)
        });
        Ok(response.await?.map(|incoming| Body { incoming, driver: Some(driver) }))
    })
}
