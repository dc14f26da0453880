//! Descriptors inherited from systemd (sd_listen_fds(3)): sockets that it bound, and descriptors that it stored across
//! a restart.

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

/// The descriptors and their names. Global because they belong to the process, like its environment.
static INHERITED: Mutex<Vec<(String, OwnedFd)>> = Mutex::new(Vec::new());

fn with<R>(f: impl FnOnce(&mut Vec<(String, OwnedFd)>) -> R) -> R {
    f(&mut INHERITED.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Takes ownership of the descriptors in `LISTEN_FDS` and `LISTEN_FDNAMES` and marks them close-on-exec. Call this
/// before the process opens any file. A second call does nothing.
///
/// # Errors
/// The variables are malformed, or name a descriptor that is not open.
pub fn adopt() -> io::Result<()> {
    static ADOPTED: AtomicBool = AtomicBool::new(false);
    // If the variables were meant for a parent process, the count is zero and the names must be ignored.
    if ADOPTED.swap(true, Ordering::Relaxed) || sd_notify::listen_fds()?.len() == 0 {
        return Ok(());
    }
    for (number, name) in sd_notify::listen_fds_with_names()? {
        // SAFETY: the descriptor was just found open, `LISTEN_PID` assigns it to this process, and `ADOPTED` ensures a
        // single owner.
        #[allow(unsafe_code, reason = "there is no safe way to own a raw descriptor")]
        add(&name, unsafe { OwnedFd::from_raw_fd(number) });
    }
    Ok(())
}

/// Registers a descriptor that did not come from systemd, as if it had been inherited.
pub fn add(name: &str, descriptor: OwnedFd) {
    with(|all| all.push((name.to_owned(), descriptor)));
}

/// Removes and returns the descriptors with this name.
#[must_use]
pub fn take(name: &str) -> Vec<OwnedFd> {
    with(|all| all.extract_if(.., |(known, _)| known == name).map(|(_, descriptor)| descriptor).collect())
}

/// Returns the local addresses of the sockets with this name.
#[must_use]
pub fn addresses(name: &str) -> Vec<SocketAddr> {
    with(|all| all.iter().filter(|(known, _)| known == name).filter_map(|(_, socket)| address(socket)).collect())
}

/// A non-blocking duplicate of the TCP socket that is bound to this address.
///
/// # Errors
/// The socket exists but cannot be duplicated.
pub fn tcp_listener(address: SocketAddr) -> io::Result<Option<TcpListener>> {
    Ok(duplicate(address, SocketType::STREAM)?.map(TcpListener::from))
}

/// A non-blocking duplicate of the UDP socket that is bound to this address.
///
/// # Errors
/// The socket exists but cannot be duplicated.
pub fn udp_socket(address: SocketAddr) -> io::Result<Option<UdpSocket>> {
    Ok(duplicate(address, SocketType::DGRAM)?.map(UdpSocket::from))
}

/// Duplicates the inherited socket. The original stays registered, because the node may restart within this process,
/// which may lack the privilege to bind the port.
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
