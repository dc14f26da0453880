//! Joins the processes' descriptors to the simulated TCP sockets, and handles the shim's requests about them.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind, Read, Write},
    net::{Shutdown, SocketAddrV4},
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::net::UnixStream,
    },
    time::Duration,
};

use mio::{Events, Interest, Poll, Token, unix::SourceFd};

use super::{
    links::{Host, ip},
    protocol::{Request, Words, pack_address, unpack_address},
    tcp::{SocketId, State, Tcp},
};

/// A new socket is filled with this many bytes, so that it is not writable until its connection is established.
const FILLER_BYTES: usize = 64 * 1024;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    New(SocketAddrV4),
    Listening(SocketAddrV4),
    Connecting(SocketId),
    Refused,
    Connected(SocketId),
}

/// The simulator's end of a process's socket.
struct Descriptor {
    host: Host,
    inode: u64,
    stream: UnixStream,
    role: Role,
    has_ended: bool,
}

/// The TCP sockets of all processes.
pub(super) struct Descriptors {
    /// Indexed in the order of creation. Inode numbers differ between runs, so they must not decide any order.
    all: BTreeMap<usize, Descriptor>,
    by_inode: BTreeMap<u64, usize>,
    by_socket: BTreeMap<SocketId, usize>,
    /// The descriptors that have unsent bytes, and whether their process has closed them.
    throttled: BTreeMap<usize, bool>,
    last_index: usize,
    poll: Poll,
    events: Events,
    buffer: Vec<u8>,
}

impl Descriptors {
    pub(super) fn new() -> io::Result<Self> {
        let (all, by_inode, by_socket, throttled) = Default::default();
        let (poll, events, buffer) = (Poll::new()?, Events::with_capacity(4_096), vec![0; FILLER_BYTES]);
        Ok(Self { all, by_inode, by_socket, throttled, last_index: 0, poll, events, buffer })
    }

    /// Returns the process's end of a new descriptor.
    fn add(&mut self, host: Host, role: Role) -> io::Result<OwnedFd> {
        let (stream, mut theirs) = UnixStream::pair()?;
        if matches!(role, Role::New(_)) {
            theirs.write_all(&self.buffer)?;
        }
        stream.set_nonblocking(true)?;
        theirs.set_nonblocking(true)?;
        self.last_index += 1;
        let (interest, inode) = (Interest::READABLE | Interest::WRITABLE, rustix::fs::fstat(&theirs)?.st_ino);
        self.poll.registry().register(&mut SourceFd(&stream.as_raw_fd()), Token(self.last_index), interest)?;
        self.by_inode.insert(inode, self.last_index);
        self.all.insert(self.last_index, Descriptor { host, inode, stream, role, has_ended: false });
        Ok(theirs.into())
    }

    /// Handles a request from a process on `host`, and returns the reply.
    pub(super) fn handle(&mut self, tcp: &mut Tcp, host: Host, request: Words) -> io::Result<(Words, Option<OwnedFd>)> {
        let failure = |error: i32| Ok(([error as u64, 0, 0, 0, 0, 0], None));
        let [code, inode, argument, ..] = request;
        if code == Request::SOCKET {
            return Ok((Words::default(), Some(self.add(host, Role::New(SocketAddrV4::new(ip(host), 0)))?)));
        }
        let found = self.by_inode.get(&inode).and_then(|index| Some((*index, self.all.get_mut(index)?)));
        let Some((index, descriptor)) = found else { return failure(libc::ENOTSOCK) };
        // Every host has one address, so the loopback address and the wildcard address stand for it.
        let address = unpack_address(argument);
        let own_address = SocketAddrV4::new(ip(host), address.port());
        match (code, descriptor.role) {
            (Request::BIND, Role::New(_)) => descriptor.role = Role::New(own_address),
            (Request::LISTEN, Role::New(address)) => {
                descriptor.stream.read_exact(&mut self.buffer)?;
                descriptor.role = Role::Listening(address);
                descriptor.stream.write_all(&vec![0; tcp.listening.entry(address).or_default().len()])?;
            }
            (Request::CONNECT, Role::New(_)) => {
                let id = tcp.connect(host, if address.ip().octets()[2] == 0 { own_address } else { address });
                descriptor.role = Role::Connecting(id);
                self.by_socket.insert(id, index);
                return failure(libc::EINPROGRESS);
            }
            (Request::ACCEPT, Role::Listening(address)) => {
                let Some(id) = tcp.listening.entry(address).or_default().pop_front() else {
                    return failure(libc::EAGAIN);
                };
                let (client, theirs) = (pack_address(tcp.sockets[&id].remote), self.add(host, Role::Connected(id))?);
                self.by_socket.insert(id, self.last_index);
                self.deliver(tcp, self.last_index)?;
                return Ok(([0, client, 0, 0, 0, 0], Some(theirs)));
            }
            (Request::DESCRIBE, role) => return Ok((describe(tcp, role), None)),
            (Request::SET_TIMEOUT, Role::Connected(id)) => {
                tcp.sockets.entry(id).and_modify(|socket| socket.timeout_ms = argument);
            }
            (Request::LISTEN | Request::SET_TIMEOUT, _) => {}
            _ => return failure(libc::EINVAL),
        }
        Ok((Words::default(), None))
    }

    /// Passes on what the network has delivered. Returns the hosts whose processes may have something to do.
    pub(super) fn deliver_all(&mut self, tcp: &mut Tcp) -> io::Result<BTreeSet<Host>> {
        let mut hosts = BTreeSet::new();
        for id in std::mem::take(&mut tcp.changed) {
            let Some(local) = tcp.sockets.get(&id).map(|socket| socket.local) else { continue };
            hosts.insert(local.ip().octets()[3]);
            if let Some(index) = self.by_socket.get(&id) {
                self.deliver(tcp, *index)?;
            } else if let Some(port) = self.all.values_mut().rfind(|it| it.role == Role::Listening(local)) {
                ignore_closed(port.stream.write(&[0]))?;
            }
        }
        for (index, is_closed) in std::mem::take(&mut self.throttled) {
            hosts.extend(self.collect(tcp, index, is_closed)?);
        }
        Ok(hosts)
    }

    fn deliver(&mut self, tcp: &mut Tcp, index: usize) -> io::Result<()> {
        let Some(descriptor) = self.all.get_mut(&index) else { return Ok(()) };
        let (Role::Connecting(id) | Role::Connected(id)) = descriptor.role else { return Ok(()) };
        let Some(socket) = tcp.sockets.get_mut(&id).filter(|it| it.state != State::Connecting) else { return Ok(()) };
        if descriptor.role == Role::Connecting(id) {
            descriptor.stream.read_exact(&mut self.buffer)?;
            descriptor.role = if socket.state == State::Broken { Role::Refused } else { Role::Connected(id) };
        }
        if !socket.received.is_empty() {
            socket.received.drain(..ignore_closed(descriptor.stream.write(&socket.received))?);
        }
        match (socket.state, descriptor.role) {
            (State::Ended, _) if socket.received.is_empty() => descriptor.stream.shutdown(Shutdown::Write)?,
            (_, Role::Refused) => {
                self.by_socket.remove(&id);
                tcp.close(id);
            }
            (State::Broken, _) => self.remove(tcp, index),
            _ => {}
        }
        Ok(())
    }

    /// Sends what the processes have written, and fills the room that their reads have made.
    pub(super) fn collect_all(&mut self, tcp: &mut Tcp) -> io::Result<()> {
        self.poll.poll(&mut self.events, Some(Duration::ZERO))?;
        let mut events: Vec<_> =
            self.events.iter().map(|it| (it.token().0, it.is_readable(), it.is_write_closed())).collect();
        events.sort_unstable();
        for (index, is_readable, is_closed) in events {
            if let Some(Descriptor { role: Role::Connected(id), .. }) = self.all.get(&index)
                && tcp.sockets.get(id).is_some_and(|socket| !socket.received.is_empty())
            {
                tcp.changed.insert(*id);
            }
            if is_readable || is_closed {
                self.collect(tcp, index, is_closed)?;
            }
        }
        Ok(())
    }

    /// Sends what a process has written to one descriptor. Returns its host if there was anything.
    fn collect(&mut self, tcp: &mut Tcp, index: usize, is_closed: bool) -> io::Result<Option<Host>> {
        let Some(descriptor) = self.all.get_mut(&index) else { return Ok(None) };
        let mut host = None;
        while let (Role::Connected(id), false) = (descriptor.role, descriptor.has_ended) {
            if !tcp.has_room(id) {
                *self.throttled.entry(index).or_default() |= is_closed;
                return Ok(host);
            }
            match descriptor.stream.read(&mut self.buffer) {
                Ok(length @ 1..) => tcp.write(id, self.buffer[..length].to_vec()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Ok(0) | Err(_) => {
                    descriptor.has_ended = true;
                    tcp.shut_down(id);
                }
            }
            host = Some(descriptor.host);
        }
        if is_closed {
            self.remove(tcp, index);
        }
        Ok(host)
    }

    fn remove(&mut self, tcp: &mut Tcp, index: usize) {
        let Some(Descriptor { inode, role, .. }) = self.all.remove(&index) else { return };
        self.by_inode.remove(&inode);
        match role {
            Role::Connecting(id) | Role::Connected(id) => {
                self.by_socket.remove(&id);
                tcp.close(id);
            }
            // After a hand-over, the port has a second descriptor.
            Role::Listening(address) if self.all.values().all(|other| other.role != role) => {
                tcp.listening.remove(&address).into_iter().flatten().for_each(|id| tcp.close(id));
            }
            Role::New(_) | Role::Listening(_) | Role::Refused => {}
        }
    }
}

fn describe(tcp: &Tcp, role: Role) -> Words {
    match role {
        Role::New(address) | Role::Listening(address) => [0, pack_address(address), 0, 0, 0, 0],
        Role::Refused => [0, 0, 0, libc::ECONNREFUSED as u64, 0, 0],
        Role::Connecting(id) | Role::Connected(id) => tcp.sockets.get(&id).map_or_else(Words::default, |socket| {
            let (round_trip_ms, idle_ms) = (tcp.round_trip_ms(socket), tcp.now_ms - socket.received_at_ms);
            [0, pack_address(socket.local), pack_address(socket.remote), 0, round_trip_ms, idle_ms]
        }),
    }
}

/// The number of bytes written, which is 0 if the process has not made room or has closed its end.
fn ignore_closed(written: io::Result<usize>) -> io::Result<usize> {
    written.or_else(|error| match error.kind() {
        ErrorKind::WouldBlock | ErrorKind::BrokenPipe | ErrorKind::ConnectionReset => Ok(0),
        _ => Err(error),
    })
}
