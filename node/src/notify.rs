//! What systemd is told. Outside systemd nothing happens. Nobody waits for it: it may be what is stuck.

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

/// How long systemd is given to make room for a descriptor.
const STORE_LIMIT: Duration = Duration::from_secs(3);
/// What is asked for while a restart waits: enough for the next try, the hand-over and the end.
const MORE_TIME_US: u32 = 40_000_000;

/// The daemon runs (a node that waits for `init` or `join` does, too).
pub(super) fn ready(status: &str) {
    send(&[NotifyState::Ready, NotifyState::Status(status)]);
}

/// What `systemctl status` shows.
pub(super) fn status(status: &str) {
    // A second line would be read as another order.
    send(&[NotifyState::Status(&sanitize::line(status))]);
}

/// The daemon is ending.
pub(super) fn stopping() {
    send(&[NotifyState::Stopping]);
}

/// The daemon is alive, for systemd's watchdog.
pub(crate) fn alive() {
    // If it is not heard, the next one is.
    let _told = tell(&[NotifyState::Watchdog]);
}

/// Whether anybody listens.
pub(crate) fn is_heard() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// The daemon was told to end, and needs longer.
pub(crate) fn more_time(status: &str) {
    send(&[NotifyState::ExtendTimeoutUsec(MORE_TIME_US), NotifyState::Status(status)]);
}

/// Gives systemd a descriptor for the next process. This one does wait, and belongs on a thread that may.
pub(crate) fn store(name: &str, descriptor: BorrowedFd<'_>) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.connect_addr(&address(&std::env::var_os("NOTIFY_SOCKET").unwrap_or_default())?)?;
    socket.set_write_timeout(Some(STORE_LIMIT))?;
    socket.send(format!("FDSTOREREMOVE=1\nFDNAME={name}\n").as_bytes())?;
    // Without FDPOLL=0 systemd drops a socket whose other end is closed.
    fd_bundle::send(&socket, format!("FDSTORE=1\nFDNAME={name}\nFDPOLL=0\n").as_bytes(), &[descriptor])
}

/// Takes a descriptor out of systemd's store.
pub(crate) fn forget(name: &str) {
    send(&[NotifyState::Custom(&format!("FDSTOREREMOVE=1\nFDNAME={name}"))]);
}

fn send(state: &[NotifyState<'_>]) {
    if let Err(error) = tell(state) {
        tracing::debug!(%error, "systemd could not be told");
    }
}

fn tell(state: &[NotifyState<'_>]) -> io::Result<()> {
    let Some(path) = std::env::var_os("NOTIFY_SOCKET") else { return Ok(()) };
    let text: String = state.iter().map(|state| format!("{state}\n")).collect();
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    socket.send_to_addr(text.as_bytes(), &address(&path)?).map(drop)
}

/// A path, or a name that begins with `@`.
fn address(path: &OsStr) -> io::Result<SocketAddr> {
    match path.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name),
        None => SocketAddr::from_pathname(path),
    }
}
