//! A network that loses, delays and reorders messages, and can be partitioned.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    sync::{Arc, Mutex},
};

use tokio::sync::oneshot;

use crate::{
    rng::Rng,
    trace::Trace,
    wire::{Address, Failure, Reply, Request},
};

pub(crate) const UNPOISONED: &str = "the lock is not poisoned";

/// The normal delay of a message. A few messages are delayed for longer, so that later messages overtake them.
const DELAY_MS: std::ops::RangeInclusive<u64> = 1..=10;
const LATE_PER_MILLE: u64 = 20;
const LATE_MS: std::ops::RangeInclusive<u64> = 30..=400;
/// How long a lost message's reply channel stays open: longer than any request timeout.
const FORGOTTEN_MS: u64 = 20_000;

/// The channel for a request's reply.
pub(crate) type Answer = oneshot::Sender<Reply>;

/// A message that has arrived.
pub(crate) enum Packet {
    Request {
        from: Address,
        to: usize,
        request: Box<Request>,
        answer: Answer,
    },
    Reply {
        from: Address,
        to: Address,
        reply: Box<Reply>,
        answer: Answer,
    },
    /// A lost message. It keeps the reply channel open, so that the caller times out instead of seeing a closed
    /// channel.
    Lost {
        _answer: Answer,
    },
}

impl Packet {
    /// The bytes that count against the bandwidth between nodes. Only Raft payloads are large enough to matter.
    fn bytes_between_nodes(&self) -> u64 {
        let payload = match self {
            Self::Request { from: Address::Node(_), request, .. } => match request.as_ref() {
                Request::Raft { payload, .. } => payload.len(),
                _ => 0,
            },
            Self::Reply { to: Address::Node(_), reply, .. } => match reply.as_ref() {
                Reply::Raft(payload) => payload.len(),
                _ => 0,
            },
            _ => 0,
        };
        payload as u64
    }
}

struct Inner {
    now_ms: u64,
    sequence: u64,
    in_flight: BTreeMap<(u64, u64), Packet>,
    /// Requests that nodes have received and not yet answered, by slot and request number.
    unanswered: BTreeMap<(usize, u64), (Address, Answer)>,
    /// The cut links, as pairs of sender and receiver.
    cut: BTreeSet<(Address, Address)>,
    loss_per_mille: u64,
    /// Nodes that can send requests, but receive none from other nodes.
    closed: BTreeSet<usize>,
    /// The bandwidth between nodes while links are slow.
    bytes_per_ms: Option<u64>,
    /// Whether requests over a cut link are refused instead of dropped.
    refuses: bool,
    rng: Rng,
    trace: Trace,
}

/// The simulated network. Clones refer to the same network.
#[derive(Clone)]
pub(crate) struct Net(Arc<Mutex<Inner>>);

impl Net {
    pub(crate) fn new(rng: Rng, trace: Trace) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            now_ms: 0,
            sequence: 0,
            in_flight: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            cut: BTreeSet::new(),
            closed: BTreeSet::new(),
            bytes_per_ms: None,
            loss_per_mille: 0,
            refuses: false,
            rng,
            trace,
        })))
    }

    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.0.lock().expect(UNPOISONED))
    }

    /// Sends a request, and returns the receiver for its reply. The reply may never arrive.
    pub(crate) fn call(&self, from: Address, to: usize, request: Request) -> oneshot::Receiver<Reply> {
        let (answer, receiver) = oneshot::channel();
        self.with(|inner| {
            let refused = inner.refuses && inner.cut.contains(&(from, Address::Node(to)));
            let packet = if refused {
                let reply = Box::new(Reply::Failed(Failure::Unreachable));
                Packet::Reply { from, to: from, reply, answer }
            } else {
                Packet::Request { from, to, request: Box::new(request), answer }
            };
            inner.send(packet);
        });
        receiver
    }

    /// Records that a node has received a request. Returns the number to pass to `answer`.
    pub(crate) fn register_request(&self, at: usize, from: Address, answer: Answer) -> u64 {
        self.with(|inner| {
            inner.sequence += 1;
            inner.unanswered.insert((at, inner.sequence), (from, answer));
            inner.sequence
        })
    }

    /// Sends the reply to a received request.
    pub(crate) fn answer(&self, at: usize, number: u64, reply: Reply) {
        self.with(|inner| {
            if let Some((to, answer)) = inner.unanswered.remove(&(at, number)) {
                inner.send(Packet::Reply { from: Address::Node(at), to, reply: Box::new(reply), answer });
            }
        });
    }

    /// Breaks a dead node's connections in a fixed order. Leaving this to the dropped runtime would not be
    /// deterministic.
    pub(crate) fn reset(&self, at: usize) {
        self.with(|inner| inner.unanswered.retain(|(place, _), _| *place != at));
    }

    /// Advances the time, and returns the packets that have arrived.
    pub(crate) fn arrived(&self, now_ms: u64) -> Vec<Packet> {
        self.with(|inner| {
            inner.now_ms = now_ms;
            let later = inner.in_flight.split_off(&(now_ms + 1, 0));
            let due = std::mem::replace(&mut inner.in_flight, later);
            due.into_values().filter_map(|packet| inner.arrive(packet)).collect()
        })
    }

    pub(crate) fn set_loss(&self, per_mille: u64) {
        self.with(|inner| inner.loss_per_mille = per_mille);
    }

    /// Replaces the set of cut links. Each pair cuts one direction.
    pub(crate) fn cut(&self, links: BTreeSet<(Address, Address)>, refuses: bool) {
        self.with(|inner| (inner.cut, inner.refuses) = (links, refuses));
    }

    /// Replaces the set of nodes whose peer port is closed.
    pub(crate) fn close(&self, places: BTreeSet<usize>) {
        self.with(|inner| inner.closed = places);
    }

    /// Limits the bandwidth between nodes. `None` removes the limit.
    pub(crate) fn set_slow(&self, bytes_per_ms: Option<u64>) {
        self.with(|inner| inner.bytes_per_ms = bytes_per_ms);
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.with(|inner| inner.bytes_per_ms.is_some())
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.with(|inner| inner.now_ms)
    }

    /// Adds an event to the trace.
    pub(crate) fn note(&self, what: &impl Debug, bytes: &[u8]) {
        self.with(|inner| inner.trace.note(inner.now_ms, what, bytes));
    }

    /// Returns the number of events, their hash, and the recorded lines.
    pub(crate) fn trace(&self) -> (u64, u64, Vec<String>) {
        self.with(|inner| (inner.trace.events(), inner.trace.hash(), inner.trace.lines()))
    }
}

impl Inner {
    fn send(&mut self, packet: Packet) {
        let late = self.rng.chance(LATE_PER_MILLE);
        let mut delay_ms = self.rng.within(if late { LATE_MS } else { DELAY_MS });
        delay_ms += packet.bytes_between_nodes().checked_div(self.bytes_per_ms.unwrap_or(0)).unwrap_or(0);
        let lost = self.rng.chance(self.loss_per_mille);
        let packet = match packet {
            Packet::Request { answer, .. } | Packet::Reply { answer, .. } if lost => {
                delay_ms = FORGOTTEN_MS;
                Packet::Lost { _answer: answer }
            }
            packet => packet,
        };
        self.sequence += 1;
        self.in_flight.insert((self.now_ms + delay_ms, self.sequence), packet);
    }

    /// Delivers a packet, unless its link was cut while it was in flight.
    fn arrive(&mut self, packet: Packet) -> Option<Packet> {
        let (from, to) = match &packet {
            Packet::Request { from, to, .. } => (*from, Address::Node(*to)),
            Packet::Reply { from, to, .. } => (*from, *to),
            Packet::Lost { .. } => return None,
        };
        let is_closed =
            matches!((&packet, from), (Packet::Request { to, .. }, Address::Node(_)) if self.closed.contains(to));
        if is_closed || self.cut.contains(&(from, to)) {
            if let Packet::Request { answer, .. } | Packet::Reply { answer, .. } = packet {
                self.sequence += 1;
                self.in_flight.insert((self.now_ms + FORGOTTEN_MS, self.sequence), Packet::Lost { _answer: answer });
            }
            return None;
        }
        self.note(&packet);
        Some(packet)
    }

    fn note(&mut self, packet: &Packet) {
        match packet {
            Packet::Request { from, to, request, .. } => match request.as_ref() {
                Request::Raft { envelope, kind, payload } => {
                    self.trace.note(self.now_ms, &(from, to, envelope, kind, payload.len()), payload);
                }
                other => self.trace.note(self.now_ms, &(from, to, other), &[]),
            },
            Packet::Reply { from, to, reply, .. } => match reply.as_ref() {
                Reply::Raft(payload) => self.trace.note(self.now_ms, &(from, to, payload.len()), payload),
                other => self.trace.note(self.now_ms, &(from, to, other), &[]),
            },
            Packet::Lost { .. } => {}
        }
    }
}
