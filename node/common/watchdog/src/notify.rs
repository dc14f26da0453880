//! Notifications to systemd. Outside systemd they do nothing. Status messages never block, because systemd itself may
//! be stuck.

use std::{
    ffi::OsStr,
    io,
    os::{
        fd::BorrowedFd,
        linux::net::SocketAddrExt,
        unix::{
            ffi::OsStrExt,
            net::{SocketAddr, UnixDatagram},
        },
    },
    time::Duration,
};

use autoradio_runtime::fd_bundle;
use autoradio_text::sanitize;
use sd_notify::NotifyState;

/// Timeout for sending a descriptor to systemd.
const STORE_TIMEOUT: Duration = Duration::from_secs(3);
/// The extra time to stop that is requested from systemd while a restart is waiting. It is enough for the next attempt,
/// the handover and the shutdown.
const MORE_TIME_US: u32 = 40_000_000;

/// Reports that the daemon has started, even if it is only waiting for `init` or `join`.
pub fn ready(status: &str) {
    send(&[NotifyState::Ready, NotifyState::Status(status)]);
}

/// Sets the line that `systemctl status` shows.
pub fn status(status: &str) {
    // Reduce the status to one line, because systemd would read a second line as another command.
    send(&[NotifyState::Status(&sanitize::line(status))]);
}

/// Reports that the daemon is shutting down.
pub fn stopping() {
    send(&[NotifyState::Stopping]);
}

/// Pings systemd's watchdog.
pub fn alive() {
    // Ignore a failure, because the next ping follows soon.
    let _sent = try_send(&[NotifyState::Watchdog]);
}

/// Whether the process runs under systemd with a notification socket.
#[must_use]
pub fn is_enabled() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Asks systemd to extend the stop timeout.
pub fn extend_timeout(status: &str) {
    send(&[NotifyState::ExtendTimeoutUsec(MORE_TIME_US), NotifyState::Status(status)]);
}

/// Stores a descriptor in systemd for the next process. This call blocks, so run it on a blocking thread.
pub fn store(name: &str, descriptor: BorrowedFd<'_>) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.connect_addr(&address(&std::env::var_os("NOTIFY_SOCKET").unwrap_or_default())?)?;
    socket.set_write_timeout(Some(STORE_TIMEOUT))?;
    socket.send(format!("FDSTOREREMOVE=1\nFDNAME={name}\n").as_bytes())?;
    // Set FDPOLL=0, because systemd would otherwise drop a socket whose other end is closed.
    fd_bundle::send(&socket, format!("FDSTORE=1\nFDNAME={name}\nFDPOLL=0\n").as_bytes(), &[descriptor])
}

/// Takes a descriptor out of systemd's store.
pub fn forget(name: &str) {
    send(&[NotifyState::Custom(&format!("FDSTOREREMOVE=1\nFDNAME={name}"))]);
}

fn send(state: &[NotifyState<'_>]) {
    if let Err(error) = try_send(state) {
        tracing::debug!(%error, "cannot notify systemd");
    }
}

fn try_send(state: &[NotifyState<'_>]) -> io::Result<()> {
    let Some(path) = std::env::var_os("NOTIFY_SOCKET") else { return Ok(()) };
    let text: String = state.iter().map(|state| format!("{state}\n")).collect();
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    socket.send_to_addr(text.as_bytes(), &address(&path)?).map(drop)
}

/// Parses the address of systemd's socket: a path, or an abstract socket name that begins with `@`.
fn address(path: &OsStr) -> io::Result<SocketAddr> {
    match path.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name),
        None => SocketAddr::from_pathname(path),
    }
}
