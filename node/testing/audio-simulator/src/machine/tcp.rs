//! TCP as programs notice it: ordered delivery, delay, retransmission with backoff, flow control, resets and timeouts.
//! This module does no IO.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::SocketAddrV4,
};

use super::links::{Host, Links, ip};

/// Linux's shortest retransmission timeout, and its first timeout for a handshake.
const RETRANSMIT_MS: u64 = 200;
const HANDSHAKE_RETRANSMIT_MS: u64 = 1_000;
/// Linux's time until it gives up on a connection without `TCP_USER_TIMEOUT`.
const DEFAULT_TIMEOUT_MS: u64 = 900_000;
/// A sender waits while this many of its bytes have not been read.
const WINDOW_BYTES: usize = 256 * 1024;

/// Identifies a socket. Ids are not reused.
pub(crate) type SocketId = u64;

enum Segment {
    Open,
    Accepted,
    Data(Vec<u8>),
    End,
    Reset,
}

impl Segment {
    fn bytes(&self) -> usize {
        if let Self::Data(bytes) = self { bytes.len() } else { 0 }
    }
}

/// A socket's progress. A closed socket has no state, because it has been removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Connecting,
    Open,
    /// The peer has finished sending.
    Ended,
    /// The connection was refused or reset, or has timed out.
    Broken,
}

/// One end of a connection.
pub(crate) struct Socket {
    pub(crate) local: SocketAddrV4,
    pub(crate) remote: SocketAddrV4,
    pub(crate) state: State,
    /// Bytes that have arrived and have not been read.
    pub(crate) received: Vec<u8>,
    pub(crate) received_at_ms: u64,
    /// `TCP_USER_TIMEOUT`, or 0.
    pub(crate) timeout_ms: u64,
    pub(crate) peer: Option<SocketId>,
    is_opener: bool,
    is_closed: bool,
    /// Segments with the time at which they were sent.
    in_flight: VecDeque<(u64, Segment)>,
    retries: u32,
}

impl Socket {
    fn hosts(&self) -> (Host, Host) {
        (self.local.ip().octets()[3], self.remote.ip().octets()[3])
    }
}

/// All connections.
pub(crate) struct Tcp {
    pub(crate) links: Links,
    pub(crate) now_ms: u64,
    pub(crate) sockets: BTreeMap<SocketId, Socket>,
    /// The ports that accept connections, each with the connections that wait to be accepted.
    pub(crate) listening: BTreeMap<SocketAddrV4, VecDeque<SocketId>>,
    /// The sockets that have changed since the owner last took this set.
    pub(crate) changed: BTreeSet<SocketId>,
    /// When each socket's first segment in flight arrives.
    arrivals: BTreeSet<(u64, SocketId)>,
    last_id: SocketId,
    rng: fastrand::Rng,
}

impl Tcp {
    pub(crate) fn new(links: Links, rng: fastrand::Rng) -> Self {
        let (sockets, listening, changed, arrivals) = Default::default();
        Self { links, now_ms: 0, sockets, listening, changed, arrivals, last_id: 0, rng }
    }

    pub(crate) fn connect(&mut self, from: Host, to: SocketAddrV4) -> SocketId {
        let id = self.add(SocketAddrV4::new(ip(from), 32_768 | self.last_id as u16), to, None);
        self.send(id, Segment::Open);
        id
    }

    fn add(&mut self, local: SocketAddrV4, remote: SocketAddrV4, peer: Option<SocketId>) -> SocketId {
        self.last_id += 1;
        let socket = Socket {
            local,
            remote,
            state: if peer.is_some() { State::Open } else { State::Connecting },
            received: Vec::new(),
            received_at_ms: self.now_ms,
            timeout_ms: 0,
            peer,
            is_opener: peer.is_none(),
            is_closed: false,
            in_flight: VecDeque::new(),
            retries: 0,
        };
        self.sockets.insert(self.last_id, socket);
        self.last_id
    }

    pub(crate) fn write(&mut self, id: SocketId, bytes: Vec<u8>) {
        self.send(id, Segment::Data(bytes));
    }

    /// Takes the bytes that have arrived. Also returns whether more may follow.
    pub(crate) fn read(&mut self, id: SocketId) -> (Vec<u8>, bool) {
        let Some(socket) = self.sockets.get_mut(&id) else { return (Vec::new(), false) };
        (std::mem::take(&mut socket.received), matches!(socket.state, State::Connecting | State::Open))
    }

    pub(crate) fn has_room(&self, id: SocketId) -> bool {
        let Some(socket) = self.sockets.get(&id) else { return true };
        let unread = socket.peer.and_then(|peer| self.sockets.get(&peer)).map_or(0, |peer| peer.received.len());
        socket.in_flight.iter().map(|(_, segment)| segment.bytes()).sum::<usize>() + unread < WINDOW_BYTES
    }

    pub(crate) fn shut_down(&mut self, id: SocketId) {
        self.send(id, Segment::End);
    }

    /// Closes a socket. It is removed when its last segment has arrived.
    pub(crate) fn close(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        socket.is_closed = true;
        match socket.state {
            State::Broken => drop(self.sockets.remove(&id)),
            _ if socket.received.is_empty() => self.send(id, Segment::End),
            _ => self.send(id, Segment::Reset),
        }
    }

    /// Removes a host's sockets without notifying their peers.
    pub(crate) fn cut_power(&mut self, host: Host) {
        self.links.without_power.insert(host);
        self.sockets.retain(|_, socket| socket.hosts().0 != host);
        self.listening.retain(|address, _| *address.ip() != ip(host));
    }

    pub(crate) fn round_trip_ms(&self, socket: &Socket) -> u64 {
        let (from, to) = socket.hosts();
        2 * self.links.quality(from, to).0
    }

    fn send(&mut self, id: SocketId, segment: Segment) {
        let Some(socket) = self.sockets.get_mut(&id).filter(|socket| socket.state != State::Broken) else { return };
        socket.in_flight.push_back((self.now_ms, segment));
        if socket.in_flight.len() == 1 {
            self.schedule(id);
        }
    }

    fn schedule(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get(&id) else { return };
        match socket.in_flight.front() {
            Some((sent_ms, segment)) => {
                let start_ms = self.now_ms.max(sent_ms + self.round_trip_ms(socket) / 2);
                self.arrivals.insert((start_ms + self.links.sending_ms(socket.hosts(), segment.bytes()), id));
            }
            None if socket.is_closed => drop(self.sockets.remove(&id)),
            None => {}
        }
    }

    pub(crate) fn next_arrival_ms(&self) -> u64 {
        self.arrivals.first().map_or(u64::MAX, |(at_ms, _)| *at_ms)
    }

    pub(crate) fn advance(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        while self.next_arrival_ms() <= now_ms
            && let Some((_, id)) = self.arrivals.pop_first()
        {
            self.transmit(id);
        }
    }

    /// Delivers a socket's first segment in flight, or sends it again later.
    fn transmit(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        let Some((sent_ms, segment)) = socket.in_flight.pop_front() else { return };
        let (from, to) = socket.hosts();
        let (delay_ms, loss_per_mille) = self.links.quality(from, to);
        let is_open = if socket.is_opener { self.links.is_open(from, to) } else { self.links.is_open(to, from) };
        if is_open && self.rng.u64(..1_000) >= loss_per_mille {
            socket.retries = 0;
            self.deliver(id, segment);
            return self.schedule(id);
        }
        let deadline_ms = sent_ms + if socket.timeout_ms == 0 { DEFAULT_TIMEOUT_MS } else { socket.timeout_ms };
        if self.now_ms >= deadline_ms {
            return self.reset(id);
        }
        let is_handshake = matches!(segment, Segment::Open | Segment::Accepted);
        let first_ms = if is_handshake { HANDSHAKE_RETRANSMIT_MS } else { RETRANSMIT_MS + 2 * delay_ms };
        self.arrivals.insert((deadline_ms.min(self.now_ms + (first_ms << socket.retries.min(7))), id));
        socket.retries += 1;
        socket.in_flight.push_front((sent_ms, segment));
    }

    fn deliver(&mut self, id: SocketId, segment: Segment) {
        let Socket { local, remote, peer, .. } = self.sockets[&id];
        if matches!(segment, Segment::Open) && self.listening.contains_key(&remote) {
            let accepted = self.add(remote, local, Some(id));
            self.sockets.entry(id).and_modify(|socket| socket.peer = Some(accepted));
            self.listening.entry(remote).or_default().push_back(accepted);
            self.changed.insert(accepted);
            return self.send(accepted, Segment::Accepted);
        }
        let receiver = peer.and_then(|peer| Some((peer, self.sockets.get_mut(&peer)?)));
        let Some((peer, receiver)) = receiver.filter(|(_, receiver)| receiver.state != State::Broken) else {
            return self.reset(id);
        };
        match segment {
            Segment::Open | Segment::Accepted => receiver.state = State::Open,
            Segment::Data(bytes) => {
                receiver.received.extend(bytes);
                receiver.received_at_ms = self.now_ms;
            }
            Segment::End => receiver.state = State::Ended,
            Segment::Reset => self.reset(peer),
        }
        self.changed.insert(peer);
    }

    fn reset(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        socket.state = State::Broken;
        socket.in_flight.clear();
        self.changed.insert(id);
        self.schedule(id);
    }
}
