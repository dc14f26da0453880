//! Descriptors that this process was started with (sd_listen_fds(3)): sockets that systemd bound, and what it kept over a restart.

use std::{
    io,
    net::{SocketAddr, TcpListener, UdpSocket},
    os::fd::{FromRawFd, OwnedFd},
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use rustix::net::{SocketType, getsockname, sockopt::socket_type};

/// By their names. They are the process', as its environment is.
static INHERITED: Mutex<Vec<(String, OwnedFd)>> = Mutex::new(Vec::new());

fn with<R>(f: impl FnOnce(&mut Vec<(String, OwnedFd)>) -> R) -> R {
    f(&mut INHERITED.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Takes what `LISTEN_FDS` and `LISTEN_FDNAMES` tell of, and keeps it from children. To be called before the process opens anything;
/// a second call does nothing.
///
/// # Errors
/// The variables make no sense, or name a descriptor that is not open.
pub fn adopt() -> io::Result<()> {
    static ADOPTED: AtomicBool = AtomicBool::new(false);
    // Variables that were meant for a parent count no descriptors, whatever they name.
    if ADOPTED.swap(true, Ordering::Relaxed) || sd_notify::listen_fds()?.len() == 0 {
        return Ok(());
    }
    for (number, name) in sd_notify::listen_fds_with_names()? {
        // SAFETY: it was found open just now, `LISTEN_PID` says that it is this process', and this is its only owner (`ADOPTED`).
        #[allow(unsafe_code, reason = "there is no safe way from a number to a descriptor")]
        add(&name, unsafe { OwnedFd::from_raw_fd(number) });
    }
    Ok(())
}

/// Counts a descriptor among them that came another way.
pub fn add(name: &str, descriptor: OwnedFd) {
    with(|all| all.push((name.to_owned(), descriptor)));
}

/// Takes those of this name out.
#[must_use]
pub fn take(name: &str) -> Vec<OwnedFd> {
    with(|all| all.extract_if(.., |(known, _)| known == name).map(|(_, descriptor)| descriptor).collect())
}

/// What the sockets of this name are bound to.
#[must_use]
pub fn addresses(name: &str) -> Vec<SocketAddr> {
    with(|all| all.iter().filter(|(known, _)| known == name).filter_map(|(_, socket)| address(socket)).collect())
}

/// A non-blocking duplicate of the TCP socket that is bound to this address.
///
/// # Errors
/// There is one, and it cannot be duplicated.
pub fn tcp_listener(address: SocketAddr) -> io::Result<Option<TcpListener>> {
    Ok(duplicate(address, SocketType::STREAM)?.map(TcpListener::from))
}

/// A non-blocking duplicate of the UDP socket that is bound to this address.
///
/// # Errors
/// There is one, and it cannot be duplicated.
pub fn udp_socket(address: SocketAddr) -> io::Result<Option<UdpSocket>> {
    Ok(duplicate(address, SocketType::DGRAM)?.map(UdpSocket::from))
}

/// A duplicate, since a node may be started more than once in a process that could not bind the port itself.
fn duplicate(wanted: SocketAddr, kind: SocketType) -> io::Result<Option<OwnedFd>> {
    let fits = |socket: &&OwnedFd| address(socket) == Some(wanted) && socket_type(socket) == Ok(kind);
    let found = with(|all| all.iter().map(|(_, socket)| socket).find(fits).map(OwnedFd::try_clone)).transpose()?;
    if let Some(socket) = &found {
        rustix::io::ioctl_fionbio(socket, true)?;
    }
    Ok(found)
}

fn address(socket: &OwnedFd) -> Option<SocketAddr> {
    getsockname(socket).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_socket_is_found_by_address_and_kind_until_it_is_taken() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        add("http", listener.into());
        assert_eq!(addresses("http"), [address]);
        assert!(udp_socket(address).unwrap().is_none());
        for _ in 0..2 {
            assert_eq!(tcp_listener(address).unwrap().unwrap().local_addr().unwrap(), address);
        }
        assert_eq!(take("http").len(), 1);
        assert!(tcp_listener(address).unwrap().is_none());
    }
}
