//! Server side of the call stream, which multiplexes another node's latency-sensitive RPCs.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use autoradio_machine::NodeId;
use autoradio_proto::peer::{Answer, Call, answer, call};
use autoradio_store::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio_stream::Stream;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::{Status, Streaming};

use super::service::PeerService;
use crate::{membership::removed_member, peer::wire};

/// Maximum number of concurrent calls per stream. Further calls are not read until one finishes.
const IN_FLIGHT_MAX: usize = 1_024;

/// Handles calls concurrently until the stream ends or the node stops. All calls run in the task that sends the
/// responses, because spawning a task for each would cost more than the rest of the call.
pub(super) struct CallServer {
    from: NodeId,
    calls: Streaming<Call>,
    service: Arc<PeerService>,
    in_flight: FuturesUnordered<BoxFuture<'static, Answer>>,
    ended: bool,
    stop: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl CallServer {
    pub(super) fn new(from: NodeId, calls: Streaming<Call>, service: PeerService) -> Self {
        let stop = Box::pin(service.stop.clone().cancelled_owned());
        Self { from, calls, service: Arc::new(service), in_flight: FuturesUnordered::new(), ended: false, stop }
    }

    /// Starts the calls that have arrived, up to the limit.
    fn start_calls(&mut self, cx: &mut Context<'_>) {
        while !self.ended && self.in_flight.len() < IN_FLIGHT_MAX {
            match Pin::new(&mut self.calls).poll_next(cx) {
                Poll::Ready(Some(Ok(call))) => {
                    self.in_flight.push(Box::pin(dispatch(self.service.clone(), self.from, call)));
                }
                // Stop reading after a disconnect or a decoding error. The peer then opens a new stream.
                Poll::Ready(Some(Err(_)) | None) => self.ended = true,
                Poll::Pending => return,
            }
        }
    }
}

impl Stream for CallServer {
    type Item = Result<Answer, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.stop.as_mut().poll(cx).is_ready() {
            return Poll::Ready(None);
        }
        self.start_calls(cx);
        match Pin::new(&mut self.in_flight).poll_next(cx) {
            Poll::Ready(Some(answer)) => Poll::Ready(Some(Ok(answer))),
            Poll::Ready(None) if self.ended => Poll::Ready(None),
            Poll::Ready(None) | Poll::Pending => Poll::Pending,
        }
    }
}

async fn dispatch(service: Arc<PeerService>, from: NodeId, call: Call) -> Answer {
    let result = async {
        removed_member::refuse(&service.raft, from)?;
        match call.what {
            Some(call::What::Raft(request)) => service.handle_raft(request).await.map(answer::What::Raft),
            Some(call::What::Propose(request)) => service.handle_propose(request).await.map(answer::What::Propose),
            Some(call::What::ReadIndex(request)) => {
                service.handle_read_index(request).await.map(answer::What::ReadIndex)
            }
            None => Err(Status::unimplemented("this node does not support the request; upgrade autoradio on it")),
        }
    };
    let what = result.await.unwrap_or_else(|status| answer::What::Refused(wire::to_refused(&status)));
    Answer { number: call.number, what: Some(what) }
}
