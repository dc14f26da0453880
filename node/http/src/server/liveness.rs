//! Asking TCP whether the other side of a connection lives, while it sends or takes nothing.

use std::{
    io,
    os::fd::{AsRawFd, BorrowedFd},
    time::Duration,
};

use autoradio_runtime::tcp_info::tcp_info;
use socket2::{SockRef, TcpKeepalive};

/// A source that is silent is probed so often, and is gone when its machine has not answered for so long.
const SOURCE_PROBE_EVERY: Duration = Duration::from_secs(2);
const SOURCE_UNANSWERED_MAX: Duration = Duration::from_secs(10);
/// A listener is gone when so many tries in a row, and so long a time, have passed without an answer.
const LISTENER_TRIES_MAX: u8 = 3;
const LISTENER_UNANSWERED_MS_MAX: u32 = 30_000;

/// Has a source's connection break soon after its line did.
pub(crate) fn watch_source(socket: BorrowedFd<'_>) -> io::Result<()> {
    let socket = SockRef::from(&socket);
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(SOURCE_PROBE_EVERY).with_interval(SOURCE_PROBE_EVERY))?;
    socket.set_tcp_user_timeout(Some(SOURCE_UNANSWERED_MAX))
}

/// Takes the kernel's time limit off a listener's connection: it also ends one whose player pauses, and answers all the while that it
/// has no room. [`is_gone`] has to be asked instead.
pub(crate) fn allow_pauses(socket: BorrowedFd<'_>) -> io::Result<()> {
    SockRef::from(&socket).set_tcp_user_timeout(None)
}

/// Whether a listener's machine has stopped answering.
pub(crate) fn is_gone(socket: &impl AsRawFd) -> bool {
    tcp_info(socket).is_some_and(|info| {
        info.tcpi_retransmits.max(info.tcpi_probes) >= LISTENER_TRIES_MAX
            && info.tcpi_last_ack_recv >= LISTENER_UNANSWERED_MS_MAX
    })
}

/// How long ago bytes came last.
pub(crate) fn idle(socket: &impl AsRawFd) -> Option<Duration> {
    Some(Duration::from_millis(tcp_info(socket)?.tcpi_last_data_recv.into()))
}
