//! Multiplexes latency-sensitive RPCs to another node over one long-lived stream.
//!
//! A unary RPC costs each side one or two tasks and three frames in each direction. Unary RPCs remain the fallback
//! while the stream is opening or broken.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_proto::peer::{Answer, Call, answer, call};
use autoradio_runtime::backoff::Backoff;
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tracing_mutex::stdsync::Mutex;

use super::Client;
use crate::peer::wire;

/// Maximum number of calls waiting to be written. Further calls fall back to unary RPCs.
const QUEUE_MAX: usize = 256;

/// Timeout for opening the stream on a LAN.
pub(super) const OPEN_TIMEOUT: Duration = Duration::from_secs(2);

/// Minimum and maximum backoff before the stream is reopened.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(10));

const UNPOISONED: &str = "the lock is not poisoned";

/// Holds the call stream to one node and opens it on demand. Dropping the slot closes the stream.
pub(crate) struct CallStreamSlot(Arc<Mutex<State>>);

enum State {
    Closed { until: Instant, backoff: Backoff },
    Opening(Backoff),
    Open(CallStream),
}

fn new_backoff() -> Backoff {
    Backoff::new(RETRY.0, RETRY.1)
}

impl Default for CallStreamSlot {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(State::Closed { until: Instant::now(), backoff: new_backoff() })))
    }
}

impl CallStreamSlot {
    /// Returns the stream if it is open. Otherwise starts opening it for later calls, with the client and timeout from
    /// `opener`.
    pub(crate) fn stream(&self, opener: impl FnOnce() -> (Client, Duration)) -> Option<CallStream> {
        let mut state = self.0.lock().expect(UNPOISONED);
        match &mut *state {
            State::Open(stream) => return Some(stream.clone()),
            State::Closed { until, backoff } if *until <= Instant::now() => {
                *state = State::Opening(std::mem::replace(backoff, new_backoff()));
                // The task ends with the RPC, which ends when the slot is dropped or the connection closes.
                tokio::spawn(run(opener(), Arc::downgrade(&self.0)));
            }
            State::Closed { .. } | State::Opening(_) => {}
        }
        None
    }
}

fn open(slot: &Mutex<State>, stream: CallStream) {
    *slot.lock().expect(UNPOISONED) = State::Open(stream);
}

/// Marks the stream as closed. The delay before reopening grows with each failed attempt.
fn close(slot: &Mutex<State>) {
    let mut state = slot.lock().expect(UNPOISONED);
    let mut backoff = match std::mem::replace(&mut *state, State::Opening(new_backoff())) {
        State::Opening(backoff) | State::Closed { backoff, .. } => backoff,
        State::Open(_) => new_backoff(),
    };
    *state = State::Closed { until: Instant::now() + backoff.next_delay(), backoff };
}

/// Closes the stream when its task ends, even by a panic. Otherwise the slot could stay in `Opening` for ever.
struct CloseGuard {
    slot: std::sync::Weak<Mutex<State>>,
    in_flight: Arc<InFlightCalls>,
}

impl Drop for CloseGuard {
    fn drop(&mut self) {
        if let Some(slot) = self.slot.upgrade() {
            close(&slot);
        }
        self.in_flight.fail_all();
    }
}

/// Opens the stream and dispatches responses until it ends.
async fn run((mut client, limit): (Client, Duration), slot: std::sync::Weak<Mutex<State>>) {
    let in_flight = Arc::<InFlightCalls>::default();
    let _guard = CloseGuard { slot: slot.clone(), in_flight: in_flight.clone() };
    let (queue, calls) = mpsc::channel(QUEUE_MAX);
    let opened = timeout(limit, client.calls(ReceiverStream::new(calls))).await;
    if let Ok(Ok(opened)) = opened {
        let mut answers = opened.into_inner();
        // The slot owns the queue's sender, so dropping the slot ends the RPC.
        match slot.upgrade() {
            Some(slot) => open(&slot, CallStream { queue, in_flight: in_flight.clone() }),
            None => return,
        }
        while let Ok(Some(answer)) = answers.message().await {
            in_flight.deliver(answer);
        }
    }
}

/// An open call stream. Cheap to clone.
#[derive(Clone)]
pub(crate) struct CallStream {
    queue: mpsc::Sender<Call>,
    in_flight: Arc<InFlightCalls>,
}

impl CallStream {
    /// Queues a request. If the stream is full or closed, returns the request in `Err`.
    pub(crate) fn call(&self, request: call::What) -> Result<PendingCall, call::What> {
        let Some((number, answer)) = self.in_flight.register() else { return Err(request) };
        let pending = PendingCall { number, answer, in_flight: self.in_flight.clone() };
        match self.queue.try_send(Call { number, what: Some(request) }) {
            Ok(()) => Ok(pending),
            Err(mpsc::error::TrySendError::Full(call) | mpsc::error::TrySendError::Closed(call)) => {
                Err(call.what.expect("the request was set above"))
            }
        }
    }
}

/// A call in flight. Dropping it discards the response.
pub(crate) struct PendingCall {
    number: u64,
    answer: oneshot::Receiver<answer::What>,
    in_flight: Arc<InFlightCalls>,
}

impl PendingCall {
    /// Waits for the response.
    ///
    /// # Errors
    /// The peer's error, or `Unavailable` if the stream broke. In that case the request may or may not have arrived.
    pub(crate) async fn response(mut self) -> Result<answer::What, Status> {
        match (&mut self.answer).await {
            Ok(answer::What::Refused(refused)) => Err(wire::from_refused(refused)),
            Ok(what) => Ok(what),
            Err(_) => Err(Status::unavailable("the call stream to the node was interrupted")),
        }
    }
}

impl Drop for PendingCall {
    fn drop(&mut self) {
        self.in_flight.forget(self.number);
    }
}

/// The callers that wait for a response, by call number. `waiting` is `None` once the stream has ended.
struct InFlightCalls {
    next: AtomicU64,
    waiting: Mutex<Option<HashMap<u64, oneshot::Sender<answer::What>>>>,
}

impl Default for InFlightCalls {
    fn default() -> Self {
        Self { next: AtomicU64::new(1), waiting: Mutex::new(Some(HashMap::new())) }
    }
}

impl InFlightCalls {
    fn register(&self) -> Option<(u64, oneshot::Receiver<answer::What>)> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = oneshot::channel();
        self.waiting.lock().expect(UNPOISONED).as_mut()?.insert(number, sender);
        Some((number, receiver))
    }

    fn take(&self, number: u64) -> Option<oneshot::Sender<answer::What>> {
        self.waiting.lock().expect(UNPOISONED).as_mut()?.remove(&number)
    }

    fn forget(&self, number: u64) {
        drop(self.take(number));
    }

    /// Delivers a response, or discards it if the caller has stopped waiting.
    fn deliver(&self, answer: Answer) {
        if let (Some(waiter), Some(what)) = (self.take(answer.number), answer.what) {
            let _late = waiter.send(what);
        }
    }

    fn fail_all(&self) {
        let waited = self.waiting.lock().expect(UNPOISONED).take();
        // Dropping the senders wakes the callers, so do it after the lock is released.
        drop(waited);
    }
}

#[cfg(test)]
mod tests {
    use autoradio_proto::peer::{RaftReply, RaftRequest};

    use super::*;

    fn stream() -> (CallStream, mpsc::Receiver<Call>) {
        let (queue, calls) = mpsc::channel(2);
        (CallStream { queue, in_flight: Arc::default() }, calls)
    }

    fn raft_request(payload: &'static str) -> call::What {
        call::What::Raft(RaftRequest { kind: 1, payload: payload.into() })
    }

    fn reply(number: u64, payload: &'static str) -> Answer {
        Answer { number, what: Some(answer::What::Raft(RaftReply { payload: payload.into() })) }
    }

    #[tokio::test]
    async fn responses_are_matched_out_of_order() {
        let (stream, mut calls) = stream();
        let (first, second) =
            (stream.call(raft_request("a")).ok().unwrap(), stream.call(raft_request("b")).ok().unwrap());
        let numbers = [calls.recv().await.unwrap().number, calls.recv().await.unwrap().number];
        stream.in_flight.deliver(reply(numbers[1], "to b"));
        stream.in_flight.deliver(reply(99, "to nobody"));
        stream.in_flight.deliver(reply(numbers[0], "to a"));
        let text = |answer| match answer {
            Ok(answer::What::Raft(reply)) => reply.payload,
            other => panic!("{other:?}"),
        };
        assert_eq!((text(first.response().await), text(second.response().await)), ("to a".into(), "to b".into()));
    }

    #[tokio::test]
    async fn rejected_call_is_returned_and_queued_call_may_have_arrived() {
        let (stream, calls) = stream();
        let pending: Vec<_> = (0..2).map(|_| stream.call(raft_request("x")).ok().unwrap()).collect();
        assert_eq!(stream.call(raft_request("full")).err(), Some(raft_request("full")));
        assert_eq!(
            stream.in_flight.waiting.lock().unwrap().as_ref().map(HashMap::len),
            Some(2),
            "the rejected call is not registered"
        );
        stream.in_flight.fail_all();
        drop(calls);
        for pending in pending {
            let status = pending.response().await.unwrap_err();
            assert!(status.code() == tonic::Code::Unavailable && !wire::was_never_sent(&status), "{status}");
        }
        assert_eq!(stream.call(raft_request("later")).err(), Some(raft_request("later")));
    }

    #[tokio::test]
    async fn dropped_call_is_unregistered() {
        let (stream, _calls) = stream();
        let pending = stream.call(raft_request("x")).ok().unwrap();
        drop(pending);
        assert_eq!(stream.in_flight.waiting.lock().unwrap().as_ref().map(HashMap::len), Some(0));
    }
}
