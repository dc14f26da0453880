//! Socket options of a connection between two nodes, at both of its ends.

use std::{io, time::Duration};

use autoradio_placement::nodes::link::{self, LOSSY_ROUND_TRIPS};
use autoradio_runtime::tcp_info::tcp_info;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

/// On a LAN, data that stays unacknowledged or unread for this long closes the connection. HTTP/2 alone would wait for
/// ever for a peer that never reads. After an outage, reconnecting is also faster than waiting for TCP's retransmission
/// backoff.
const USER_TIMEOUT: Duration = Duration::from_secs(5);

/// Idle time before a TCP keep-alive probe, and between two probes.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// The properties of a connection right after the TCP handshake.
pub(crate) struct Handshake {
    pub(crate) round_trip: Duration,
    pub(crate) uses_bbr: bool,
}

/// Sets the options of a new connection.
pub(crate) fn prepare(stream: &TcpStream) -> io::Result<Handshake> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(PROBE_INTERVAL).with_interval(PROBE_INTERVAL))?;
    // Try to select BBR congestion control. An unprivileged process may do so only if the administrator has allowed it.
    // On failure, the kernel's default algorithm stays in use.
    let uses_bbr = socket.set_tcp_congestion(b"bbr").is_ok();
    let round_trip = Duration::from_micros(tcp_info(stream).map_or(0, |info| info.tcpi_rtt).into());
    set_round_trip(stream, round_trip)?;
    Ok(Handshake { round_trip, uses_bbr })
}

/// Adapts `TCP_USER_TIMEOUT` to the round trip.
pub(super) fn set_round_trip(stream: &TcpStream, round_trip: Duration) -> io::Result<()> {
    SockRef::from(stream).set_tcp_user_timeout(Some(link::timeout(USER_TIMEOUT, round_trip, LOSSY_ROUND_TRIPS)))
}
