//! Requests have to arrive: one that is sent a byte an hour, or never whole, would have its place for ever.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use tokio::time::{Sleep, sleep};
use tower::BoxError;

use super::request_limits::UnderWay;

/// What the paths of those end in who go on sending: watches, keep-alives and reflection, by gRPC and by JSON; and a backup, by
/// the admin socket.
const OPEN_ENDED: [&str; 6] =
    ["/Watch", "/LeaseKeepAlive", "/ServerReflectionInfo", "/watch", "/keepalive", "/Restore"];

/// Who is answered for as long as he likes, besides: he who observes an election, or follows events.
const ANSWERED_ON: [&str; 3] = ["/Observe", "/observe", "/Events"];

/// A request's body, which has to be whole in time, and counts until it is answered.
pub(super) struct Arriving {
    body: Incoming,
    under_way: Arc<UnderWay>,
    limit: Option<Duration>,
    /// From when on it is waited for.
    time: Option<Pin<Box<Sleep>>>,
}

impl Arriving {
    /// The body of a request for this path.
    pub(super) fn new(body: Incoming, path: &str, limit: Duration, under_way: Arc<UnderWay>) -> Self {
        Self { body, under_way, limit: (!is_open_ended(path)).then_some(limit), time: None }
    }
}

fn is_open_ended(path: &str) -> bool {
    OPEN_ENDED.iter().any(|end| path.ends_with(end))
}

/// Whether a client may take the answers when he likes.
pub(super) fn is_answered_on(path: &str) -> bool {
    is_open_ended(path) || ANSWERED_ON.iter().any(|end| path.ends_with(end))
}

impl Body for Arriving {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) {
            if self.limit.is_some()
                && let Some(Ok(frame)) = &frame
                && let Some(data) = frame.data_ref()
                && let Err(reason) = self.under_way.sent(data.len())
            {
                // gRPC's services find this status in it.
                return Poll::Ready(Some(Err(tonic::Status::resource_exhausted(reason.to_string()).into())));
            }
            return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
        }
        let Some(limit) = self.limit else { return Poll::Pending };
        let time = self.time.get_or_insert_with(|| Box::pin(sleep(limit)));
        time.as_mut().poll(cx).map(|()| Some(Err(format!("the request was not whole within {limit:?}").into())))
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
    fn those_who_go_on_sending_are_known() {
        let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the build made the descriptors");
        for method in pool.services().flat_map(|service| service.methods().collect::<Vec<_>>()) {
            let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
            let is_ours = path.starts_with("/autoradio.peer");
            assert!(is_ours || !method.is_client_streaming() || is_open_ended(&path), "{path}");
        }
        assert!(is_open_ended("/v3/watch") && is_open_ended("/v3beta/lease/keepalive"));
        assert!(!is_open_ended("/v3/kv/put") && !is_open_ended("/etcdserverpb.KV/Put"));
    }
}
