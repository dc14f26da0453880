//! Multiplexes latency-sensitive RPCs to another node over one long-lived stream.
//!
//! A unary RPC costs each side one or two tasks and three frames in each direction. Unary RPCs remain the fallback
//! while the stream is opening or broken, or if the peer runs an earlier version.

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
pub(super) const OPEN_LIMIT: Duration = Duration::from_secs(2);

/// Minimum and maximum backoff before the stream is reopened.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(10));

const UNPOISONED: &str = "the lock is not poisoned";

/// Holds the call stream to one node and opens it on demand. Dropping the slot closes the stream.
pub(crate) struct Slot(Arc<Mutex<State>>);

enum State {
    Closed { until: Instant, backoff: Backoff },
    Opening(Backoff),
    Open(Line),
}

fn fresh() -> Backoff {
    Backoff::new(RETRY.0, RETRY.1)
}

impl Default for Slot {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(State::Closed { until: Instant::now(), backoff: fresh() })))
    }
}

impl Slot {
    /// Returns the stream if it is open. Otherwise starts opening it for later calls, with the client and timeout from
    /// `opener`.
    pub(crate) fn line(&self, opener: impl FnOnce() -> (Client, Duration)) -> Option<Line> {
        let mut state = self.0.lock().expect(UNPOISONED);
        match &mut *state {
            State::Open(line) => return Some(line.clone()),
            State::Closed { until, backoff } if *until <= Instant::now() => {
                *state = State::Opening(std::mem::replace(backoff, fresh()));
                // The task ends with the RPC, which ends when the slot is dropped or the connection closes.
                tokio::spawn(run(opener(), Arc::downgrade(&self.0)));
            }
            State::Closed { .. } | State::Opening(_) => {}
        }
        None
    }
}

fn open(slot: &Mutex<State>, line: Line) {
    *slot.lock().expect(UNPOISONED) = State::Open(line);
}

/// Marks the stream as closed. The delay before reopening grows with each failed attempt.
fn close(slot: &Mutex<State>) {
    let mut state = slot.lock().expect(UNPOISONED);
    let mut backoff = match std::mem::replace(&mut *state, State::Opening(fresh())) {
        State::Opening(backoff) | State::Closed { backoff, .. } => backoff,
        State::Open(_) => fresh(),
    };
    *state = State::Closed { until: Instant::now() + backoff.step(), backoff };
}

/// Closes the stream when its task ends, even by a panic. Otherwise the slot could stay in `Opening` for ever.
struct Running {
    slot: std::sync::Weak<Mutex<State>>,
    asked: Arc<Asked>,
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(slot) = self.slot.upgrade() {
            close(&slot);
        }
        self.asked.hang_up();
    }
}

/// Opens the stream and dispatches responses until it ends.
async fn run((mut client, limit): (Client, Duration), slot: std::sync::Weak<Mutex<State>>) {
    let asked = Arc::<Asked>::default();
    let _running = Running { slot: slot.clone(), asked: asked.clone() };
    let (queue, calls) = mpsc::channel(QUEUE_MAX);
    let opened = timeout(limit, client.calls(ReceiverStream::new(calls))).await;
    if let Ok(Ok(opened)) = opened {
        let mut answers = opened.into_inner();
        // The slot owns the queue's sender, so dropping the slot ends the RPC.
        match slot.upgrade() {
            Some(slot) => open(&slot, Line { queue, asked: asked.clone() }),
            None => return,
        }
        while let Ok(Some(answer)) = answers.message().await {
            asked.answer(answer);
        }
    }
}

/// An open call stream. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Line {
    queue: mpsc::Sender<Call>,
    asked: Arc<Asked>,
}

impl Line {
    /// Queues a request. Returns it as the error if the stream is full or closed.
    pub(crate) fn call(&self, what: call::What) -> Result<Pending, call::What> {
        let Some((number, answer)) = self.asked.ask() else { return Err(what) };
        let pending = Pending { number, answer, asked: self.asked.clone() };
        match self.queue.try_send(Call { number, what: Some(what) }) {
            Ok(()) => Ok(pending),
            Err(mpsc::error::TrySendError::Full(call) | mpsc::error::TrySendError::Closed(call)) => {
                Err(call.what.expect("the request was set above"))
            }
        }
    }
}

/// A call in flight. Dropping it discards the response.
pub(crate) struct Pending {
    number: u64,
    answer: oneshot::Receiver<answer::What>,
    asked: Arc<Asked>,
}

impl Pending {
    /// Waits for the response.
    ///
    /// # Errors
    /// The peer's error, or `Unavailable` if the stream broke. In that case the request may or may not have arrived.
    pub(crate) async fn answer(mut self) -> Result<answer::What, Status> {
        match (&mut self.answer).await {
            Ok(answer::What::Refused(refused)) => Err(wire::from_refused(refused)),
            Ok(what) => Ok(what),
            Err(_) => Err(Status::unavailable("the call stream to the node was interrupted")),
        }
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        self.asked.forget(self.number);
    }
}

/// The callers that wait for a response, by call number. `waiting` is `None` once the stream has ended.
struct Asked {
    next: AtomicU64,
    waiting: Mutex<Option<HashMap<u64, oneshot::Sender<answer::What>>>>,
}

impl Default for Asked {
    fn default() -> Self {
        Self { next: AtomicU64::new(1), waiting: Mutex::new(Some(HashMap::new())) }
    }
}

impl Asked {
    fn ask(&self) -> Option<(u64, oneshot::Receiver<answer::What>)> {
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
    fn answer(&self, answer: Answer) {
        if let (Some(waiter), Some(what)) = (self.take(answer.number), answer.what) {
            let _late = waiter.send(what);
        }
    }

    fn hang_up(&self) {
        let waited = self.waiting.lock().expect(UNPOISONED).take();
        // Dropping the senders wakes the callers, so do it after the lock is released.
        drop(waited);
    }
}

#[cfg(test)]
mod tests {
    use autoradio_proto::peer::{RaftReply, RaftRequest};

    use super::*;

    fn line() -> (Line, mpsc::Receiver<Call>) {
        let (queue, calls) = mpsc::channel(2);
        (Line { queue, asked: Arc::default() }, calls)
    }

    fn what(payload: &'static str) -> call::What {
        call::What::Raft(RaftRequest { kind: 1, payload: payload.into() })
    }

    fn reply(number: u64, payload: &'static str) -> Answer {
        Answer { number, what: Some(answer::What::Raft(RaftReply { payload: payload.into() })) }
    }

    #[tokio::test]
    async fn each_gets_its_own_answer_in_whatever_order_they_come() {
        let (line, mut calls) = line();
        let (first, second) = (line.call(what("a")).ok().unwrap(), line.call(what("b")).ok().unwrap());
        let numbers = [calls.recv().await.unwrap().number, calls.recv().await.unwrap().number];
        line.asked.answer(reply(numbers[1], "to b"));
        line.asked.answer(reply(99, "to nobody"));
        line.asked.answer(reply(numbers[0], "to a"));
        let text = |answer| match answer {
            Ok(answer::What::Raft(reply)) => reply.payload,
            other => panic!("{other:?}"),
        };
        assert_eq!((text(first.answer().await), text(second.answer().await)), ("to a".into(), "to b".into()));
    }

    #[tokio::test]
    async fn what_a_line_does_not_take_is_given_back_and_what_it_took_may_have_arrived() {
        let (line, calls) = line();
        let pending: Vec<_> = (0..2).map(|_| line.call(what("x")).ok().unwrap()).collect();
        assert_eq!(line.call(what("full")).err(), Some(what("full")));
        assert_eq!(
            line.asked.waiting.lock().unwrap().as_ref().map(HashMap::len),
            Some(2),
            "the rejected call is not registered"
        );
        line.asked.hang_up();
        drop(calls);
        for pending in pending {
            let status = pending.answer().await.unwrap_err();
            assert!(status.code() == tonic::Code::Unavailable && !wire::was_never_sent(&status), "{status}");
        }
        assert_eq!(line.call(what("later")).err(), Some(what("later")));
    }

    #[tokio::test]
    async fn who_gives_up_is_forgotten() {
        let (line, _calls) = line();
        let pending = line.call(what("x")).ok().unwrap();
        drop(pending);
        assert_eq!(line.asked.waiting.lock().unwrap().as_ref().map(HashMap::len), Some(0));
    }
}

//~ OPEN_LIMIT>OPEN_TIMEOUT Line>CallStream line>stream Slot>CallStreamSlot Running>CloseGuard _running>_guard Asked>InFlightCalls asked>in_flight ask>register hang_up>fail_all Pending>PendingCall fresh>new_backoff answer#8>response answer#15>deliver what#0>request what#10>raft_request each_gets_its_own_answer_in_whatever_order_they_come>responses_are_matched_out_of_order what_a_line_does_not_take_is_given_back_and_what_it_took_may_have_arrived>rejected_call_is_returned_and_queued_call_may_have_arrived who_gives_up_is_forgotten>dropped_call_is_unregistered
