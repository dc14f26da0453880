//! One HTTP/2 stream. Reading yields the request's body, and writing sends the response's body.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use h2::{RecvStream, SendStream, server::SendResponse};
use hyper::{Request, Response, http::request::Parts};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The bodies of one request and its response.
pub(crate) struct Http2Stream {
    /// The unread part of the latest DATA frame.
    unread: Bytes,
    /// The request body, or `None` if the request has none. A client that sends no body counts as connected until it
    /// resets the HTTP/2 stream, so reads must not report end-of-file before that reset.
    body: Option<RecvStream>,
    response: ResponseState,
    resets_on_drop: bool,
}

enum ResponseState {
    /// The response's head has not been sent yet.
    Head(SendResponse<Bytes>),
    Body(SendStream<Bytes>),
    Ended,
}

impl Http2Stream {
    /// Splits a request into its stream and its head.
    pub(crate) fn new(request: Request<RecvStream>, respond: SendResponse<Bytes>) -> (Box<Self>, Box<Parts>) {
        let (parts, body) = request.into_parts();
        let body = (!parts.method.is_safe()).then_some(body);
        let response = ResponseState::Head(respond);
        (Box::new(Self { unread: Bytes::new(), body, response, resets_on_drop: false }), Box::new(parts))
    }

    /// Takes the request body. Afterwards, a read waits until the client resets the stream.
    pub(crate) fn take_body(&mut self) -> Option<RecvStream> {
        self.body.take()
    }

    /// Resets the stream if it is dropped before `shutdown`, so that the client notices an incomplete response.
    pub(crate) fn reset_unless_shut_down(&mut self) {
        self.resets_on_drop = true;
    }

    /// Sends the response's head. Call this once, before the first write.
    pub(crate) fn send_head(&mut self, head: Response<()>) -> io::Result<()> {
        let ResponseState::Head(respond) = &mut self.response else {
            return Err(io::Error::other("the response's head was already sent"));
        };
        self.response = ResponseState::Body(respond.send_response(head, false).map_err(io::Error::other)?);
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        match std::mem::replace(&mut self.response, ResponseState::Ended) {
            ResponseState::Body(mut body) => body.send_data(Bytes::new(), true).map_err(io::Error::other),
            ResponseState::Head(..) | ResponseState::Ended => Ok(()),
        }
    }
}

impl Drop for Http2Stream {
    /// By default, ends the stream normally, because a reset would discard data in flight.
    fn drop(&mut self) {
        match &mut self.response {
            ResponseState::Body(body) if self.resets_on_drop => body.send_reset(h2::Reason::INTERNAL_ERROR),
            _ => drop(self.end()),
        }
    }
}

impl AsyncRead for Http2Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        while this.unread.is_empty() {
            let reset = |_| Err(io::ErrorKind::ConnectionReset.into());
            let body = match (&mut this.body, &mut this.response) {
                (_, ResponseState::Ended) => return Poll::Ready(Ok(())),
                (Some(body), _) => body,
                (None, ResponseState::Head(respond)) => return respond.poll_reset(cx).map(reset),
                (None, ResponseState::Body(response)) => return response.poll_reset(cx).map(reset),
            };
            let Some(data) = ready!(body.poll_data(cx)) else { return Poll::Ready(Ok(())) };
            this.unread = data.map_err(io::Error::other)?;
            body.flow_control().release_capacity(this.unread.len()).map_err(io::Error::other)?;
        }
        buffer.put_slice(&this.unread.split_to(buffer.remaining().min(this.unread.len())));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Http2Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match &mut self.response {
            _ if bytes.is_empty() => Poll::Ready(Ok(0)),
            ResponseState::Head(_) => Poll::Ready(Err(io::Error::other("the response's head was not sent"))),
            ResponseState::Body(body) => {
                body.reserve_capacity(bytes.len());
                while body.capacity() == 0 {
                    let granted = ready!(body.poll_capacity(cx)).ok_or(io::ErrorKind::BrokenPipe)?;
                    granted.map_err(io::Error::other)?;
                }
                let taken = &bytes[..bytes.len().min(body.capacity())];
                body.send_data(Bytes::copy_from_slice(taken), false).map_err(io::Error::other)?;
                Poll::Ready(Ok(taken.len()))
            }
            ResponseState::Ended => Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
        }
    }

    /// Does nothing, because the connection's task sends buffered data without a flush.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.end())
    }
}
