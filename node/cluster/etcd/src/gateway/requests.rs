//! Converts a request body of JSON objects into a stream of gRPC messages.

use std::{
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{Context, Poll, ready},
};

use axum::body::Body;
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame};
use tonic::Status;

use super::{frame, method::Method, objects::ObjectSplitter};

/// The error that aborted the request stream, shared with the response body so that the client learns of it.
pub(super) type Fault = Arc<OnceLock<Status>>;

/// A gRPC request body built from JSON objects.
pub(super) struct RequestStream {
    method: Arc<Method>,
    body: Body,
    objects: ObjectSplitter,
    bytes_max: usize,
    fault: Fault,
    ended: bool,
}

impl RequestStream {
    /// Converts `body`, in which each JSON object may have up to `bytes_max` bytes.
    pub(super) fn new(method: Arc<Method>, body: Body, bytes_max: usize) -> (Self, Fault) {
        let fault = Fault::default();
        (
            Self { method, body, objects: ObjectSplitter::default(), bytes_max, fault: fault.clone(), ended: false },
            fault,
        )
    }

    fn next(&mut self) -> Result<Option<Bytes>, Status> {
        let next = self.objects.take().map_err(|_| Status::invalid_argument("a JSON object was expected"))?;
        match next {
            Some(json) => Ok(Some(frame::encode(&self.method.parse(&json)?))),
            None if self.objects.len() > self.bytes_max => {
                Err(Status::resource_exhausted(format!("a JSON object has more than {} bytes", self.bytes_max)))
            }
            None if self.ended && self.objects.is_inside() => Err(Status::invalid_argument("unexpected EOF")),
            None => Ok(None),
        }
    }
}

impl HttpBody for RequestStream {
    type Data = Bytes;
    type Error = Status;

    /// Fails on invalid input, which ends the call. The error is also stored in `fault`, because the service may not
    /// report it.
    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        loop {
            match self.next() {
                Ok(Some(message)) => return Poll::Ready(Some(Ok(Frame::data(message)))),
                Ok(None) if self.ended => return Poll::Ready(None),
                Ok(None) => {}
                Err(status) => {
                    // Keep only the first error.
                    let _first = self.fault.set(status.clone());
                    self.ended = true;
                    return Poll::Ready(Some(Err(status)));
                }
            }
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => {
                    if let Ok(data) = frame.into_data() {
                        self.objects.add(&data);
                    }
                }
                // The client has disconnected, so there is no one to report an error to.
                Some(Err(_)) | None => self.ended = true,
            }
        }
    }
}
