//! Messages between nodes, with latency and partitions.

use std::{collections::VecDeque, sync::Arc};

use autoradio_media::{EpochStart, Frame, Position, Progress};
use autoradio_placement::{Load, takeover::HolderResponse};

/// Frames of a mount log, with the metadata that a replica needs to append them.
pub(super) struct Batch {
    pub(super) starts: Vec<EpochStart>,
    pub(super) marks: Vec<Progress>,
    pub(super) frames: Vec<Frame>,
    /// How far the sending node's log is ahead of real time after the last frame.
    pub(super) lead_us: Option<i64>,
}

/// The end of a node's log.
#[derive(Clone, Copy)]
pub(super) struct LogEnd {
    pub(super) newest: Option<Position>,
    pub(super) lead_us: Option<i64>,
}

pub(super) enum Message {
    Report(Arc<Load>),
    /// Asks the node that holds the claim whether its source is working.
    Ask,
    Answer(HolderResponse),
    /// Fences older epochs, and requests the end of the log.
    Head {
        epoch: u64,
        priority: i32,
    },
    HeadReply {
        epoch: u64,
        newest: Option<Position>,
    },
    Fetch {
        epoch: u64,
        end: LogEnd,
    },
    Fetched {
        epoch: u64,
        batch: Batch,
    },
    Subscribe {
        id: u64,
        end: LogEnd,
    },
    Subscribed {
        id: u64,
    },
    Unsubscribe {
        id: u64,
    },
    Frames {
        id: u64,
        batch: Batch,
    },
}

pub(super) struct Envelope {
    due_ms: u64,
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) message: Message,
}

pub(super) struct Net {
    latency_ms: u64,
    pub(super) sides: Vec<u64>,
    pub(super) is_up: Vec<bool>,
    in_flight: VecDeque<Envelope>,
}

impl Net {
    pub(super) fn new(nodes: usize, latency_ms: u64) -> Self {
        Self { latency_ms, sides: vec![0; nodes], is_up: vec![true; nodes], in_flight: VecDeque::new() }
    }

    pub(super) fn connects(&self, one: usize, other: usize) -> bool {
        self.is_up[one] && self.is_up[other] && self.sides[one] == self.sides[other]
    }

    /// The running nodes on this node's side, including itself.
    pub(super) fn side_of(&self, node: usize) -> impl Iterator<Item = usize> + Clone {
        (0..self.sides.len()).filter(move |other| self.connects(node, *other))
    }

    pub(super) fn has_majority(&self, node: usize) -> bool {
        self.side_of(node).count() * 2 > self.sides.len()
    }

    pub(super) fn round_trip_ms(&self) -> u64 {
        2 * self.latency_ms
    }

    /// Sends a message. The message is lost if a partition separates the two nodes.
    pub(super) fn send(&mut self, now: u64, from: usize, to: usize, message: Message) {
        if self.connects(from, to) {
            self.in_flight.push_back(Envelope { due_ms: now + self.latency_ms, from, to, message });
        }
    }

    pub(super) fn next_due(&mut self, now: u64) -> Option<Envelope> {
        self.in_flight.front().filter(|envelope| envelope.due_ms <= now)?;
        self.in_flight.pop_front()
    }

    /// Marks the node as down and ends its connections. After a restart, the node receives no message that was sent
    /// before.
    pub(super) fn power_off(&mut self, node: usize) {
        self.is_up[node] = false;
        self.in_flight.retain(|envelope| envelope.to != node);
    }
}
