//! Sends each UDP response from the address that received the query. A wildcard socket, such as systemd's, would
//! otherwise use the route's preferred source address, and resolvers drop such responses.

use std::{
    io::{self, IoSlice, IoSliceMut, PipeReader},
    mem::offset_of,
    net::{SocketAddr, UdpSocket},
    os::fd::{AsFd, AsRawFd},
};

use nix::{
    errno::Errno,
    libc::{MSG_DONTWAIT, cmsghdr, in_pktinfo, in6_pktinfo},
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::socket::{MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt},
};
use socket2::{MsgHdr, SockAddr, SockRef};

/// A UDP socket that remembers the destination address of the last query.
pub(super) struct ReplySocket {
    socket: UdpSocket,
    /// The packet-info control message, received with a query and sent back with the response. Empty if the socket is
    /// bound to a single address.
    control: Vec<u8>,
    /// Offset of the interface index in `control`.
    ifindex_offset: usize,
}

impl ReplySocket {
    pub(super) fn new(socket: UdpSocket) -> io::Result<Self> {
        let (control, ifindex_offset) = match socket.local_addr()? {
            own if !own.ip().is_unspecified() => (Vec::new(), 0),
            SocketAddr::V4(_) => {
                setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?;
                (nix::cmsg_space!(in_pktinfo), offset_of!(in_pktinfo, ipi_ifindex))
            }
            // Request each query's destination address. On a dual-stack socket, the IPv6 option also covers IPv4
            // queries.
            SocketAddr::V6(_) => {
                setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?;
                (nix::cmsg_space!(in6_pktinfo), offset_of!(in6_pktinfo, ipi6_ifindex))
            }
        };
        Ok(Self { socket, control, ifindex_offset: size_of::<cmsghdr>() + ifindex_offset })
    }

    /// Receives a query. Returns its length and the client's address.
    pub(super) fn receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        if self.control.is_empty() {
            return self.socket.recv_from(buffer);
        }
        let (socket, mut parts) = (self.socket.as_raw_fd(), [IoSliceMut::new(buffer)]);
        let got = recvmsg::<SockaddrStorage>(socket, &mut parts, Some(&mut self.control), MsgFlags::empty())?;
        let client = got.address.and_then(|from| {
            let four = from.as_sockaddr_in().map(|from| SocketAddr::from(*from));
            four.or(from.as_sockaddr_in6().map(|from| SocketAddr::from(*from)))
        });
        Ok((got.bytes, client.ok_or(io::ErrorKind::InvalidData)?))
    }

    /// Sleeps until a query arrives, a signal interrupts, or the other end of `stop` is closed.
    pub(super) fn wait(&self, stop: &PipeReader) -> io::Result<()> {
        let mut watched = [self.socket.as_fd(), stop.as_fd()].map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        match poll(&mut watched, PollTimeout::NONE) {
            Ok(_) | Err(Errno::EINTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Responds to the last query. Fails instead of blocking if the send buffer is full.
    pub(super) fn reply(&mut self, bytes: &[u8], client: SocketAddr) -> io::Result<usize> {
        let (socket, to) = (SockRef::from(&self.socket), SockAddr::from(client));
        if self.control.is_empty() {
            return socket.send_to_with_flags(bytes, &to, MSG_DONTWAIT);
        }
        // Clear the interface index: the return route may use another interface.
        self.control[self.ifindex_offset..][..size_of::<u32>()].fill(0);
        let parts = [IoSlice::new(bytes)];
        socket.sendmsg(&MsgHdr::new().with_addr(&to).with_buffers(&parts).with_control(&self.control), MSG_DONTWAIT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_is_sent_from_the_queried_address() {
        // Not every machine has IPv6.
        let sockets = [Some(UdpSocket::bind("0.0.0.0:0").unwrap()), UdpSocket::bind("[::]:0").ok()];
        for socket in sockets.into_iter().flatten() {
            let port = socket.local_addr().unwrap().port();
            let (mut server, client) = (ReplySocket::new(socket).unwrap(), UdpSocket::bind("127.0.0.1:0").unwrap());
            for asked in [9, 8].map(|last| SocketAddr::from(([127, 0, 0, last], port))) {
                client.send_to(b"who", asked).unwrap();
                let (length, from) = server.receive(&mut [0; 8]).unwrap();
                assert_eq!(length, 3);
                server.reply(b"me", from).unwrap();
                assert_eq!(client.recv_from(&mut [0; 8]).unwrap(), (2, asked));
            }
        }
    }
}
