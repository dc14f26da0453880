//! Simulates thousands of listeners in one thread. The listeners poll their sockets instead of blocking. Otherwise the
//! server would spend CPU time on waking them, which it does not do for remote listeners.

use std::{
    io::ErrorKind,
    mem::MaybeUninit,
    net::{Ipv4Addr, SocketAddr},
    ops::Range,
    time::{Duration, Instant},
};

use socket2::{Domain, Socket, Type};

use crate::server::{MOUNT, Server};

/// How often each listener reads.
const READ_EVERY: Duration = Duration::from_millis(200);
const PAUSE: Duration = Duration::from_millis(2);
/// A listener that has no response this long after the last one connected counts as lost.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// The most listeners that connect before pending connections are polled again.
const CONNECT_BATCH: usize = 256;
pub(crate) const AGENT: &str =
    "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36";

/// A distinct server address for listener `number`, in the network that `scripts/bench` routes to loopback. The kernel
/// uses the same address as the connection's source address, so the server puts each listener in a separate client
/// group.
pub(crate) fn address(number: usize, port: u16) -> SocketAddr {
    let number = u32::try_from(number % 60_000).expect("the number is below 60,000");
    (Ipv4Addr::from_bits(Ipv4Addr::new(11, 0, 0, 1).to_bits() + (number << 8)), port).into()
}

struct Listener {
    /// The listener's socket. `None` once the connection was refused or dropped.
    socket: Option<Socket>,
    request_sent: bool,
    /// Before the response arrives: when the listener was due to connect. Afterwards: when it last received data.
    since: Instant,
    first_byte: Option<Duration>,
    silence: Duration,
    bytes: usize,
}

impl Listener {
    fn connect(address: SocketAddr, due: Instant) -> Self {
        let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None)
            .expect("ulimit -n is high enough for all listeners");
        let is_connecting =
            socket.connect(&address.into()).err().is_none_or(|e| e.raw_os_error() == Some(libc::EINPROGRESS));
        let socket = is_connecting.then_some(socket);
        Self { socket, request_sent: false, since: due, first_byte: None, silence: Duration::ZERO, bytes: 0 }
    }

    /// Sends the request or reads the status line, without blocking. Returns whether the response is still pending.
    fn waits(&mut self, wants_titles: bool) -> bool {
        let Some(socket) = &self.socket else { return false };
        let mut line = [0; 12];
        let read = if self.request_sent {
            std::io::Read::read(&mut &*socket, &mut line)
        } else {
            let titles = u8::from(wants_titles);
            let request = format!("GET {MOUNT} HTTP/1.0\r\nUser-Agent: {AGENT}\r\nIcy-MetaData: {titles}\r\n\r\n");
            socket.send(request.as_bytes()).inspect(|_| self.request_sent = true).and(Err(ErrorKind::WouldBlock.into()))
        };
        match read {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return true,
            Ok(_) if line.ends_with(b"200") => {
                (self.first_byte, self.since) = (Some(self.since.elapsed()), Instant::now())
            }
            _ => self.socket = None,
        }
        false
    }

    /// Counts the received bytes. The kernel discards them without copying.
    fn read(&mut self, buffer: &mut [MaybeUninit<u8>]) {
        let Some(socket) = self.socket.as_ref().filter(|_| self.first_byte.is_some()) else { return };
        self.silence = self.silence.max(self.since.elapsed());
        match socket.recv_with_flags(buffer, libc::MSG_TRUNC) {
            Ok(count @ 1..) => (self.bytes, self.since) = (self.bytes + count, Instant::now()),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            _ => self.socket = None,
        }
    }
}

/// Statistics of a group of listeners.
pub(crate) struct ListenerStats {
    /// The number of listeners that were refused, got no response, or were disconnected.
    pub(crate) lost: usize,
    /// The p50 and p99 time to the first byte, in seconds. It counts from when a listener was due to connect, so it
    /// includes this thread's delay.
    pub(crate) first_byte_s: [f64; 2],
    /// The longest time that any listener received nothing.
    pub(crate) silence_s: f64,
    pub(crate) bytes: usize,
}

/// A set of listeners. Dropping it disconnects them.
pub(crate) struct Crowd {
    listeners: Vec<Listener>,
    /// The index of the next listener to read, and the time of the last reads.
    turn: (usize, Instant),
    buffer: Box<[MaybeUninit<u8>]>,
}

impl Crowd {
    pub(crate) fn new() -> Self {
        Self { listeners: Vec::new(), turn: (0, Instant::now()), buffer: Box::new_uninit_slice(1 << 20) }
    }

    /// Adds `count` listeners, spread evenly over `within`. Every second listener requests titles. Waits for the
    /// responses, and returns the indices of the new listeners.
    pub(crate) fn add_listeners(&mut self, server: &Server, count: usize, within: Duration) -> Range<usize> {
        let (began, all) = (Instant::now(), self.listeners.len()..self.listeners.len() + count);
        let due = |number: usize| began + within.mul_f64((number - all.start) as f64 / count as f64);
        let mut waiting = Vec::new();
        while self.listeners.len() < all.end || (!waiting.is_empty() && began.elapsed() < within + RESPONSE_TIMEOUT) {
            let are_due = (self.listeners.len()..all.end).take_while(|number| due(*number) <= Instant::now());
            for number in are_due.take(CONNECT_BATCH) {
                self.listeners.push(Listener::connect(address(number, server.port), due(number)));
                if self.listeners[number].waits(number % 2 == 0) {
                    waiting.push(number);
                }
            }
            waiting.retain(|number| self.listeners[*number].waits(number % 2 == 0));
            self.read_in_turn();
            if self.listeners.len() == all.end || due(self.listeners.len()) + PAUSE > Instant::now() {
                std::thread::sleep(PAUSE);
            }
        }
        all
    }

    /// Lets all listeners read for `time`.
    pub(crate) fn listen(&mut self, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end {
            self.read_in_turn();
            std::thread::sleep((PAUSE * 5).min(end.saturating_duration_since(Instant::now())));
        }
    }

    fn read_in_turn(&mut self) {
        let ((first, last_time), all) = (self.turn, self.listeners.len());
        let count = (all as u128 * last_time.elapsed().as_micros() / READ_EVERY.as_micros()).min(all as u128) as usize;
        if count > 0 {
            self.turn = ((first + count) % all, Instant::now());
            (first..first + count).for_each(|number| self.listeners[number % all].read(&mut self.buffer));
        }
    }

    /// Resets the byte counts and the longest gaps.
    pub(crate) fn reset_counters(&mut self) {
        self.listeners.iter_mut().for_each(|listener| (listener.bytes, listener.silence) = (0, Duration::ZERO));
    }

    pub(crate) fn stats(&self, numbers: Range<usize>) -> ListenerStats {
        let some = &self.listeners[numbers];
        let mut waits: Vec<_> =
            some.iter().map(|it| it.first_byte.map_or(f64::INFINITY, |it| it.as_secs_f64())).collect();
        waits.sort_by(f64::total_cmp);
        ListenerStats {
            lost: some.iter().filter(|it| it.socket.is_none() || it.first_byte.is_none()).count(),
            first_byte_s: [50, 99].map(|percent| waits[waits.len() * percent / 100]),
            silence_s: some.iter().map(|it| it.silence).max().unwrap_or_default().as_secs_f64(),
            bytes: some.iter().map(|it| it.bytes).sum(),
        }
    }
}
