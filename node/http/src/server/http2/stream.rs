//! One stream of HTTP/2 that is read and written as a connection of HTTP/1.0.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use h2::{RecvStream, SendStream, server::SendResponse};
use hyper::Request;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::head;

/// A request and its answer.
pub(crate) struct Stream {
    /// The request's head, then the piece of its body that came last.
    unread: Bytes,
    /// `None` for a request without one: its client is there until it resets the stream, and must not look half closed.
    body: Option<RecvStream>,
    answer: Answer,
}

enum Answer {
    /// With what was written of it.
    Head(SendResponse<Bytes>, Vec<u8>),
    Body(SendStream<Bytes>),
    Ended,
}

impl Stream {
    pub(crate) fn new(request: Request<RecvStream>, respond: SendResponse<Bytes>) -> Box<Self> {
        let (parts, body) = request.into_parts();
        let body = (!parts.method.is_safe()).then_some(body);
        Box::new(Self { unread: head::request(&parts), body, answer: Answer::Head(respond, Vec::new()) })
    }

    fn end(&mut self) -> io::Result<()> {
        match std::mem::replace(&mut self.answer, Answer::Ended) {
            Answer::Body(mut body) => body.send_data(Bytes::new(), true).map_err(io::Error::other),
            Answer::Head(..) | Answer::Ended => Ok(()),
        }
    }
}

impl Drop for Stream {
    /// As a connection that is closed: a reset would throw away what is on its way.
    fn drop(&mut self) {
        let _gone = self.end();
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        while this.unread.is_empty() {
            let reset = |_| Err(io::ErrorKind::ConnectionReset.into());
            let body = match (&mut this.body, &mut this.answer) {
                (_, Answer::Ended) => return Poll::Ready(Ok(())),
                (Some(body), _) => body,
                (None, Answer::Head(respond, _)) => return respond.poll_reset(cx).map(reset),
                (None, Answer::Body(answer)) => return answer.poll_reset(cx).map(reset),
            };
            let Some(data) = ready!(body.poll_data(cx)) else { return Poll::Ready(Ok(())) };
            this.unread = data.map_err(io::Error::other)?;
            body.flow_control().release_capacity(this.unread.len()).map_err(io::Error::other)?;
        }
        buffer.put_slice(&this.unread.split_to(buffer.remaining().min(this.unread.len())));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match &mut self.answer {
            _ if bytes.is_empty() => Poll::Ready(Ok(0)),
            Answer::Head(respond, written) => {
                let before = written.len();
                written.extend_from_slice(bytes);
                let Some((response, length)) = head::response(written)? else { return Poll::Ready(Ok(bytes.len())) };
                self.answer = Answer::Body(respond.send_response(response, false).map_err(io::Error::other)?);
                Poll::Ready(Ok(length - before))
            }
            Answer::Body(body) => {
                body.reserve_capacity(bytes.len());
                while body.capacity() == 0 {
                    let granted = ready!(body.poll_capacity(cx)).ok_or(io::ErrorKind::BrokenPipe)?;
                    granted.map_err(io::Error::other)?;
                }
                let taken = &bytes[..bytes.len().min(body.capacity())];
                body.send_data(Bytes::copy_from_slice(taken), false).map_err(io::Error::other)?;
                Poll::Ready(Ok(taken.len()))
            }
            Answer::Ended => Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
        }
    }

    /// The connection's task sends what there is by itself.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.end())
    }
}
