//! Datagrams that are answered from the address that was asked. A socket for all addresses, as systemd's is, would answer from the
//! one that the route prefers, and resolvers drop that.

use std::{
    io::{self, IoSlice, IoSliceMut},
    mem::offset_of,
    net::{SocketAddr, UdpSocket},
    os::fd::AsRawFd,
};

use nix::{
    libc::{MSG_DONTWAIT, cmsghdr, in_pktinfo, in6_pktinfo},
    sys::socket::{MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt},
};
use socket2::{MsgHdr, SockAddr, SockRef};

/// A socket that knows where the last question went to.
pub(super) struct Datagrams {
    socket: UdpSocket,
    /// The one control message that the kernel gives with a question, and is given back with the answer; empty where the socket has
    /// one address.
    control: Vec<u8>,
    /// Where the number of the device is in it.
    device_at: usize,
}

impl Datagrams {
    pub(super) fn new(socket: UdpSocket) -> io::Result<Self> {
        let (control, device_at) = match socket.local_addr()? {
            own if !own.ip().is_unspecified() => (Vec::new(), 0),
            SocketAddr::V4(_) => {
                setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?;
                (nix::cmsg_space!(in_pktinfo), offset_of!(in_pktinfo, ipi_ifindex))
            }
            // Also for IPv4 at a socket that takes both.
            SocketAddr::V6(_) => {
                setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?;
                (nix::cmsg_space!(in6_pktinfo), offset_of!(in6_pktinfo, ipi6_ifindex))
            }
        };
        Ok(Self { socket, control, device_at: size_of::<cmsghdr>() + device_at })
    }

    /// The next question's length, and who asks.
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

    /// Answers the last question, without waiting for room.
    pub(super) fn answer(&mut self, bytes: &[u8], client: SocketAddr) -> io::Result<usize> {
        let (socket, to) = (SockRef::from(&self.socket), SockAddr::from(client));
        if self.control.is_empty() {
            return socket.send_to_with_flags(bytes, &to, MSG_DONTWAIT);
        }
        // Without the device: the way back may be another.
        self.control[self.device_at..][..size_of::<u32>()].fill(0);
        let parts = [IoSlice::new(bytes)];
        socket.sendmsg(&MsgHdr::new().with_addr(&to).with_buffers(&parts).with_control(&self.control), MSG_DONTWAIT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_comes_from_the_address_that_was_asked() {
        // Not every machine has IPv6.
        let sockets = [Some(UdpSocket::bind("0.0.0.0:0").unwrap()), UdpSocket::bind("[::]:0").ok()];
        for socket in sockets.into_iter().flatten() {
            let port = socket.local_addr().unwrap().port();
            let (mut server, client) = (Datagrams::new(socket).unwrap(), UdpSocket::bind("127.0.0.1:0").unwrap());
            for asked in [9, 8].map(|last| SocketAddr::from(([127, 0, 0, last], port))) {
                client.send_to(b"who", asked).unwrap();
                let (length, from) = server.receive(&mut [0; 8]).unwrap();
                assert_eq!(length, 3);
                server.answer(b"me", from).unwrap();
                assert_eq!(client.recv_from(&mut [0; 8]).unwrap(), (2, asked));
            }
        }
    }
}
