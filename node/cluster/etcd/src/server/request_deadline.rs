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

    /// Finite response streams. They hold memory or a permit until they end, so a client that stops reading must be
    /// disconnected. They may last for any time while the client keeps up.
    const MUST_BE_READ: [&str; 10] = [
        "/etcdserverpb.Maintenance/Snapshot",
        "/autoradio.admin.v1.History/Stats",
        "/autoradio.admin.v1.History/Plays",
        "/autoradio.admin.v1.History/Report",
        "/autoradio.admin.v1.History/Spots",
        "/autoradio.admin.v1.History/Timeline",
        "/autoradio.admin.v1.Recordings/Get",
        "/autoradio.keep.v1.Keep/LeaveWithProgress",
        "/autoradio.keep.v1.Keep/RecoverWithProgress",
        "/autoradio.keep.v1.Keep/Backup",
    ];

    struct Rpc {
        path: String,
        streams_requests: bool,
        streams_responses: bool,
    }

    fn client_port_rpcs() -> Vec<Rpc> {
        let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the build made the descriptors");
        let methods = pool.services().flat_map(|service| service.methods().collect::<Vec<_>>());
        let rpcs = methods.map(|method| Rpc {
            path: format!("/{}/{}", method.parent_service().full_name(), method.name()),
            streams_requests: method.is_client_streaming(),
            streams_responses: method.is_server_streaming(),
        });
        rpcs.collect()
    }

    /// The descriptors omit the service that only the admin socket has, so this function reads its source.
    fn admin_socket_rpcs() -> Vec<Rpc> {
        let source = include_str!("../../../../../proto/proto/recovery.proto");
        let rpcs = source.lines().filter_map(|line| line.trim().strip_prefix("rpc ")).map(|rpc| {
            let [name, request, response] = rpc.split('(').collect::<Vec<_>>().try_into().expect("one RPC per line");
            Rpc {
                path: format!("/autoradio.keep.v1.Keep/{name}"),
                streams_requests: request.starts_with("stream "),
                streams_responses: response.starts_with("stream "),
            }
        });
        rpcs.collect()
    }

    #[test]
    fn only_streaming_rpcs_are_exempt_from_timeouts() {
        let rpcs: Vec<_> = client_port_rpcs().into_iter().chain(admin_socket_rpcs()).collect();
        for Rpc { path, streams_requests, streams_responses } in &rpcs {
            // The health check's Watch takes one request, but has the same suffix as etcd's.
            let is_exempt = *streams_requests || path == "/grpc.health.v1.Health/Watch";
            assert_eq!(is_open_ended(path), is_exempt, "{path}: check OPEN_ENDED");
            let is_exempt = is_exempt || (*streams_responses && !MUST_BE_READ.contains(&path.as_str()));
            assert_eq!(has_streaming_response(path), is_exempt, "{path}: check STREAMING_RESPONSES and MUST_BE_READ");
        }
        for path in MUST_BE_READ {
            assert!(rpcs.iter().any(|rpc| rpc.path == path && rpc.streams_responses), "{path} is not a stream");
        }
    }

    #[test]
    fn json_streams_are_open_ended() {
        assert!(is_open_ended("/v3/watch") && is_open_ended("/v3beta/lease/keepalive"));
        assert!(!is_open_ended("/v3/kv/put"));
    }
}
