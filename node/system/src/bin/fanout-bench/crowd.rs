//! Listeners by the thousand, in one thread. They look into their sockets and wait on none: no server's processor wakes a real one either.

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
/// Who has no answer so long after the last has come is not served.
const ANSWER_LIMIT: Duration = Duration::from_secs(15);
/// So many connect before those who wait are looked after.
const COME_AT_ONCE: usize = 256;
const AGENT: &str =
    "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36";

/// An address of the network that `scripts/bench` makes local. Who connects to one comes from it, so that each is a household of its own.
pub(crate) fn address(number: usize, port: u16) -> SocketAddr {
    let number = u32::try_from(number % 60_000).expect("it is small");
    (Ipv4Addr::from_bits(Ipv4Addr::new(11, 0, 0, 1).to_bits() + (number << 8)), port).into()
}

struct Listener {
    /// `None` once it was refused or dropped.
    socket: Option<Socket>,
    has_asked: bool,
    /// When it was to connect, and later when bytes came last.
    since: Instant,
    first_byte: Option<Duration>,
    silence: Duration,
    bytes: usize,
}

impl Listener {
    fn connect(address: SocketAddr, due: Instant) -> Self {
        let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None).expect("ulimit -n allows for all");
        let is_under_way =
            socket.connect(&address.into()).err().is_none_or(|e| e.raw_os_error() == Some(libc::EINPROGRESS));
        let socket = is_under_way.then_some(socket);
        Self { socket, has_asked: false, since: due, first_byte: None, silence: Duration::ZERO, bytes: 0 }
    }

    /// Goes as far as it can towards its answer; whether it still waits.
    fn waits(&mut self, wants_titles: bool) -> bool {
        let Some(socket) = &self.socket else { return false };
        let mut line = [0; 12];
        let read = if self.has_asked {
            std::io::Read::read(&mut &*socket, &mut line)
        } else {
            let titles = u8::from(wants_titles);
            let request = format!("GET {MOUNT} HTTP/1.0\r\nUser-Agent: {AGENT}\r\nIcy-MetaData: {titles}\r\n\r\n");
            socket.send(request.as_bytes()).inspect(|_| self.has_asked = true).and(Err(ErrorKind::WouldBlock.into()))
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

    /// Counts what has come; the kernel throws it away.
    fn read(&mut self, room: &mut [MaybeUninit<u8>]) {
        let Some(socket) = self.socket.as_ref().filter(|_| self.first_byte.is_some()) else { return };
        self.silence = self.silence.max(self.since.elapsed());
        match socket.recv_with_flags(room, libc::MSG_TRUNC) {
            Ok(count @ 1..) => (self.bytes, self.since) = (self.bytes + count, Instant::now()),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            _ => self.socket = None,
        }
    }
}

/// What some listeners have lived through.
pub(crate) struct Heard {
    /// Refused, never answered, or dropped.
    pub(crate) lost: usize,
    /// From when they were to connect, so that this thread's own lateness counts: p50 and p99, in seconds.
    pub(crate) first_byte_s: [f64; 2],
    /// The longest that any had no byte.
    pub(crate) silence_s: f64,
    pub(crate) bytes: usize,
}

/// Listeners, until this is dropped.
pub(crate) struct Crowd {
    listeners: Vec<Listener>,
    /// Who reads next, and when the last ones did.
    turn: (usize, Instant),
    room: Box<[MaybeUninit<u8>]>,
}

impl Crowd {
    pub(crate) fn new() -> Self {
        Self { listeners: Vec::new(), turn: (0, Instant::now()), room: Box::new_uninit_slice(1 << 20) }
    }

    /// So many more come, evenly within this time; every second one wants titles. Returns their numbers, once they have answers.
    pub(crate) fn come(&mut self, server: &Server, count: usize, within: Duration) -> Range<usize> {
        let (began, all) = (Instant::now(), self.listeners.len()..self.listeners.len() + count);
        let due = |number: usize| began + within.mul_f64((number - all.start) as f64 / count as f64);
        let mut waiting = Vec::new();
        while self.listeners.len() < all.end || (!waiting.is_empty() && began.elapsed() < within + ANSWER_LIMIT) {
            let are_due = (self.listeners.len()..all.end).take_while(|number| due(*number) <= Instant::now());
            for number in are_due.take(COME_AT_ONCE) {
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

    /// All listen for so long.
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
            (first..first + count).for_each(|number| self.listeners[number % all].read(&mut self.room));
        }
    }

    /// Bytes and silences count from now on.
    pub(crate) fn count_anew(&mut self) {
        self.listeners.iter_mut().for_each(|listener| (listener.bytes, listener.silence) = (0, Duration::ZERO));
    }

    pub(crate) fn heard(&self, numbers: Range<usize>) -> Heard {
        let some = &self.listeners[numbers];
        let mut waits: Vec<_> =
            some.iter().map(|it| it.first_byte.map_or(f64::INFINITY, |it| it.as_secs_f64())).collect();
        waits.sort_by(f64::total_cmp);
        Heard {
            lost: some.iter().filter(|it| it.socket.is_none() || it.first_byte.is_none()).count(),
            first_byte_s: [50, 99].map(|percent| waits[waits.len() * percent / 100]),
            silence_s: some.iter().map(|it| it.silence).max().unwrap_or_default().as_secs_f64(),
            bytes: some.iter().map(|it| it.bytes).sum(),
        }
    }
}
