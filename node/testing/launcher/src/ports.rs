//! Loopback ports that no other test uses.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpListener},
    os::{linux::net::SocketAddrExt, unix::net as unix},
};

/// Reserves a free port on 127.0.0.1 for this process, even while nothing listens on it. The port is below the
/// ephemeral range, and an abstract Unix socket marks it as taken for other test processes.
#[must_use]
pub fn free_addr() -> SocketAddr {
    let reserve = |port: u16| {
        let name = unix::SocketAddr::from_abstract_name(format!("autoradio-test-port-{port}")).ok()?;
        std::mem::forget(unix::UnixDatagram::bind_addr(&name).ok()?);
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok()?.local_addr().ok()
    };
    (20_000..32_000).skip(std::process::id() as usize * 37 % 10_000).find_map(reserve).expect("loopback has free ports")
}

/// Like [`free_addr`], but also reserves the next port.
#[must_use]
pub fn free_port_pair() -> SocketAddr {
    let mut first = free_addr();
    loop {
        let second = free_addr();
        if second.port() == first.port() + 1 {
            return first;
        }
        first = second;
    }
}
