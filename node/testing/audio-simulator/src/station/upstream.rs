//! Another station's server, which sends a burst and then live audio to each relay, as Icecast does.

use std::{collections::VecDeque, net::SocketAddrV4};

use crate::{
    machine::tcp::{SocketId, Tcp},
    media::Format,
};

/// Icecast's default of 64 KiB at 128 kbit/s.
const BURST_MS: u64 = 4_000;

pub(super) struct Upstream {
    address: SocketAddrV4,
    format: Format,
    /// The newest frames.
    burst: VecDeque<Vec<u8>>,
    /// The connections whose request has not arrived yet.
    accepted: Vec<SocketId>,
    clients: Vec<SocketId>,
}

impl Upstream {
    pub(super) fn new(address: SocketAddrV4, format: Format) -> Self {
        Self { address, format, burst: VecDeque::new(), accepted: Vec::new(), clients: Vec::new() }
    }

    /// Sends the new frames, and responds to requests. Returns whether the server has a client.
    pub(super) fn step(&mut self, tcp: &mut Tcp, frames: Vec<Vec<u8>>) -> bool {
        for socket in self.clients.extract_if(.., |socket| !tcp.read(*socket).1).collect::<Vec<_>>() {
            tcp.close(socket);
        }
        if !frames.is_empty() {
            self.clients.iter().for_each(|socket| tcp.write(*socket, frames.concat()));
        }
        self.burst.extend(frames);
        self.burst.drain(..self.burst.len().saturating_sub(self.format.frames(BURST_MS) as usize));
        self.accepted.extend(tcp.listening.entry(self.address).or_default().drain(..));
        for socket in std::mem::take(&mut self.accepted) {
            match tcp.read(socket) {
                (_, false) => tcp.close(socket),
                (request, true) if request.is_empty() => self.accepted.push(socket),
                (_, true) => {
                    let head = format!(
                        "HTTP/1.0 200 OK\r\nContent-Type: {}\r\nicy-name: Partner\r\n\r\n",
                        self.format.content_type()
                    );
                    tcp.write(socket, head.bytes().chain(self.burst.iter().flatten().copied()).collect());
                    self.clients.push(socket);
                }
            }
        }
        !self.clients.is_empty()
    }

    /// Closes all connections and the port, until the next step.
    pub(super) fn stop(&mut self, tcp: &mut Tcp) {
        let waiting = tcp.listening.remove(&self.address).into_iter().flatten();
        waiting.chain(self.accepted.drain(..)).chain(self.clients.drain(..)).for_each(|socket| tcp.close(socket));
        self.burst.clear();
    }
}
