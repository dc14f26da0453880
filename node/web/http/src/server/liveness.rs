//! Uses TCP's state to detect a dead peer on a connection that carries no data.

use std::{
    io,
    os::fd::{AsRawFd, BorrowedFd},
    time::Duration,
};

use autoradio_runtime::tcp_info::tcp_info;
use socket2::{SockRef, TcpKeepalive};

/// The TCP keepalive interval for an idle source. The source counts as dead after `SOURCE_TIMEOUT` without a reply.
const SOURCE_PROBE_INTERVAL: Duration = Duration::from_secs(2);
const SOURCE_TIMEOUT: Duration = Duration::from_secs(10);
/// A listener counts as dead after this many unanswered retransmissions or probes, provided that no ACK has arrived for
/// `LISTENER_TIMEOUT_MS`.
const LISTENER_TRIES_MAX: u8 = 3;
const LISTENER_TIMEOUT_MS: u32 = 30_000;

/// Configures a source's socket so that the connection fails soon after the network link goes down.
pub(crate) fn watch_source(socket: BorrowedFd<'_>) -> io::Result<()> {
    let socket = SockRef::from(&socket);
    socket.set_tcp_keepalive(
        &TcpKeepalive::new().with_time(SOURCE_PROBE_INTERVAL).with_interval(SOURCE_PROBE_INTERVAL),
    )?;
    socket.set_tcp_user_timeout(Some(SOURCE_TIMEOUT))
}

/// Removes `TCP_USER_TIMEOUT` from a listener's connection. That option would also disconnect a paused player, which
/// keeps advertising a zero window. The caller must poll [`is_gone`] to detect a dead host instead.
pub(crate) fn allow_pauses(socket: BorrowedFd<'_>) -> io::Result<()> {
    SockRef::from(&socket).set_tcp_user_timeout(None)
}

/// Whether a listener's host has stopped responding.
pub(crate) fn is_gone(socket: &impl AsRawFd) -> bool {
    tcp_info(socket).is_some_and(|info| {
        info.tcpi_retransmits.max(info.tcpi_probes) >= LISTENER_TRIES_MAX
            && info.tcpi_last_ack_recv >= LISTENER_TIMEOUT_MS
    })
}

/// The time since data was last received.
pub(crate) fn idle(socket: &impl AsRawFd) -> Option<Duration> {
    Some(Duration::from_millis(tcp_info(socket)?.tcpi_last_data_recv.into()))
}
