//! A deadline for request bodies. Without it, a slow or incomplete request would hold its slot forever.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use tokio::time::{Sleep, sleep};
use tower::BoxError;

use super::request_limits::RequestPermit;

/// Path suffixes of client-streaming requests: watches, keep-alives and reflection (gRPC and JSON), and a restore or
/// a full backup on the admin socket.
const OPEN_ENDED: [&str; 7] =
    ["/Watch", "/LeaseKeepAlive", "/ServerReflectionInfo", "/watch", "/keepalive", "/Restore", "/Transfer"];

/// Path suffixes of the other requests with unbounded responses: election observers and event subscribers.
const STREAMING_RESPONSES: [&str; 3] = ["/Observe", "/observe", "/Events"];

/// A request body that must arrive before a deadline. Its bytes count against the limit until the response is sent.
pub(super) struct DeadlineBody {
    body: Incoming,
    in_flight: Arc<RequestPermit>,
    limit: Option<Duration>,
    /// The deadline timer. It starts the first time that the body has no data ready.
    time: Option<Pin<Box<Sleep>>>,
}

impl DeadlineBody {
    /// Wraps a request body with the timeout `limit`. Paths whose requests are open-ended get no timeout.
    pub(super) fn new(body: Incoming, path: &str, limit: Duration, in_flight: Arc<RequestPermit>) -> Self {
        Self { body, in_flight, limit: (!is_open_ended(path)).then_some(limit), time: None }
    }
}

fn is_open_ended(path: &str) -> bool {
    OPEN_ENDED.iter().any(|end| path.ends_with(end))
}

/// Whether the response is a stream that the client may read at any pace.
pub(super) fn has_streaming_response(path: &str) -> bool {
    is_open_ended(path) || STREAMING_RESPONSES.iter().any(|end| path.ends_with(end))
}

impl Body for DeadlineBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) {
            if self.limit.is_some()
                && let Some(Ok(frame)) = &frame
                && let Some(data) = frame.data_ref()
                && let Err(reason) = self.in_flight.sent(data.len())
            {
                // tonic extracts this status from the error.
                return Poll::Ready(Some(Err(tonic::Status::resource_exhausted(reason.to_string()).into())));
            }
            return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
        }
        let Some(limit) = self.limit else { return Poll::Pending };
        let time = self.time.get_or_insert_with(|| Box::pin(sleep(limit)));
        time.as_mut().poll(cx).map(|()| Some(Err(format!("the request was not received within {limit:?}").into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::*;

    #[test]
    fn all_client_streaming_methods_are_listed() {
        let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the build made the descriptors");
        for method in pool.services().flat_map(|service| service.methods().collect::<Vec<_>>()) {
            let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
            let is_ours = path.starts_with("/autoradio.peer");
            assert!(is_ours || !method.is_client_streaming() || is_open_ended(&path), "{path}");
        }
        assert!(is_open_ended("/v3/watch") && is_open_ended("/v3beta/lease/keepalive"));
        assert!(is_open_ended("/autoradio.keep.v1.Keep/Transfer"), "a full backup lasts longer than a request");
        assert!(!is_open_ended("/v3/kv/put") && !is_open_ended("/etcdserverpb.KV/Put"));
    }
}
