//! Sockets of one address: one TCP listener, and UDP sockets that share the port.

use std::{
    io,
    net::{SocketAddr, TcpListener, UdpSocket},
    num::NonZero,
    thread::available_parallelism,
};

use autoradio_runtime::inherited;
use socket2::{Domain, Protocol, Socket, Type};

/// Maximum number of UDP sockets per address. There is one socket per core, and the kernel spreads clients over them.
/// Eight sockets can saturate a gigabit link.
const UDP_SOCKETS_MAX: usize = 8;
/// Maximum number of connections waiting to be accepted.
const TCP_BACKLOG: i32 = 128;
/// How many ports to try when the configured port is 0. The TCP port that the kernel picks may already be in use for
/// UDP.
const PORT_ATTEMPTS: usize = 16;

/// The sockets of one address.
pub(super) struct Sockets {
    /// The bound address. If port 0 was requested, this has the port that the system chose.
    pub(super) address: SocketAddr,
    pub(super) tcp: TcpListener,
    pub(super) udp: Vec<UdpSocket>,
}

/// Binds all sockets of an address. Port 0 gives one free port for UDP and TCP.
pub(super) fn bind(address: SocketAddr) -> io::Result<Sockets> {
    let mut tries = if address.port() == 0 { PORT_ATTEMPTS } else { 1 };
    loop {
        tries = tries.saturating_sub(1);
        match bind_once(address) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && tries > 0 => {}
            other => return other,
        }
    }
}

fn bind_once(address: SocketAddr) -> io::Result<Sockets> {
    let tcp = bind_tcp(address)?;
    let address = tcp.local_addr()?;
    // Binding TCP does not detect another server that uses the port only for UDP, so probe with a UDP socket without
    // SO_REUSEPORT. Close the probe at once, or it would block the shared sockets.
    drop(udp_socket(address, false)?);
    let cores = available_parallelism().map_or(1, NonZero::get);
    let udp = (0..cores.min(UDP_SOCKETS_MAX)).map(|_| bind_udp(address)).collect::<io::Result<_>>()?;
    Ok(Sockets { address, tcp, udp })
}

/// Returns the inherited TCP listener for the address, or binds a new one.
pub(super) fn bind_tcp(address: SocketAddr) -> io::Result<TcpListener> {
    if let Some(listener) = inherited::tcp_listener(address)? {
        return Ok(listener);
    }
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(TCP_BACKLOG)?;
    Ok(socket.into())
}

/// Returns the inherited UDP socket for the address, or binds a new one that shares the port.
pub(super) fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    Ok(udp_socket(address, true)?.into())
}

fn udp_socket(address: SocketAddr, share_port: bool) -> io::Result<Socket> {
    if let Some(socket) = inherited::udp_socket(address)? {
        return Ok(socket.into());
    }
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_port(share_port)?;
    socket.bind(&address.into())?;
    Ok(socket)
}
