//! Datagrams that are answered from the address that was asked. A socket for all addresses, as systemd's is, would answer from the
//! one that the route prefers, and resolvers drop that.

use std::{
    io::{self, IoSlice, IoSliceMut},
    net::SocketAddr,
    os::fd::AsRawFd,
};

use nix::{
    libc::{in_pktinfo, in6_pktinfo},
    sys::socket::{
        ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, sendmsg, setsockopt, sockopt,
    },
};
use tokio::{io::Interest, net::UdpSocket};

/// A socket that knows where each question went to.
pub(super) struct Datagrams {
    socket: UdpSocket,
    control: Vec<u8>,
}

/// Both ends of a question.
pub(super) struct Ends {
    pub(super) client: SocketAddr,
    asked: Option<Asked>,
}

enum Asked {
    V4(in_pktinfo),
    /// Also for IPv4 at a socket that takes both.
    V6(in6_pktinfo),
}

impl Datagrams {
    pub(super) fn new(socket: UdpSocket) -> io::Result<Self> {
        match socket.local_addr()? {
            own if !own.ip().is_unspecified() => {}
            SocketAddr::V4(_) => setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?,
            SocketAddr::V6(_) => setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?,
        }
        Ok(Self { socket, control: nix::cmsg_space!(in6_pktinfo) })
    }

    /// The next question's length and ends.
    pub(super) async fn receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, Ends)> {
        let Self { socket, control } = self;
        let receive = || {
            let mut parts = [IoSliceMut::new(buffer)];
            let got = recvmsg::<SockaddrStorage>(socket.as_raw_fd(), &mut parts, Some(control), MsgFlags::empty())?;
            // Without the device: the way back may be another.
            let asked = got.cmsgs().into_iter().flatten().find_map(|message| match message {
                ControlMessageOwned::Ipv4PacketInfo(to) => Some(Asked::V4(in_pktinfo { ipi_ifindex: 0, ..to })),
                ControlMessageOwned::Ipv6PacketInfo(to) => Some(Asked::V6(in6_pktinfo { ipi6_ifindex: 0, ..to })),
                _ => None,
            });
            let client = got.address.and_then(|from| {
                let four = from.as_sockaddr_in().map(|from| SocketAddr::from(*from));
                four.or(from.as_sockaddr_in6().map(|from| SocketAddr::from(*from)))
            });
            Ok((got.bytes, Ends { client: client.ok_or(io::ErrorKind::InvalidData)?, asked }))
        };
        socket.async_io(Interest::READABLE, receive).await
    }

    /// Sends an answer, without waiting for room.
    pub(super) fn answer(&self, bytes: &[u8], ends: &Ends) -> io::Result<()> {
        let from = ends.asked.as_ref().map(|asked| match asked {
            Asked::V4(info) => ControlMessage::Ipv4PacketInfo(info),
            Asked::V6(info) => ControlMessage::Ipv6PacketInfo(info),
        });
        let to = SockaddrStorage::from(ends.client);
        sendmsg(self.socket.as_raw_fd(), &[IoSlice::new(bytes)], from.as_slice(), MsgFlags::empty(), Some(&to))?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_answer_comes_from_the_address_that_was_asked() {
        // Not every machine has IPv6.
        let sockets = [Some(UdpSocket::bind("0.0.0.0:0").await.unwrap()), UdpSocket::bind("[::]:0").await.ok()];
        for socket in sockets.into_iter().flatten() {
            let asked = SocketAddr::from(([127, 0, 0, 9], socket.local_addr().unwrap().port()));
            let mut server = Datagrams::new(socket).unwrap();
            let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
            client.send_to(b"who", asked).await.unwrap();
            let (length, ends) = server.receive(&mut [0; 8]).await.unwrap();
            assert_eq!(length, 3);
            server.answer(b"me", &ends).unwrap();
            assert_eq!(client.recv_from(&mut [0; 8]).await.unwrap(), (2, asked));
        }
    }
}
