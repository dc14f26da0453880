//! Monitors one connection between nodes. The monitor runs inside the connection's reads and writes, so it needs no
//! task.
//!
//! It counts lost packets for the link's meter, and closes the connection if the peer does not respond within a timeout
//! that grows with the round trip. The HTTP/2 library sends the pings, but its own timeout is fixed before the round
//! trip is known.

use std::{
    io,
    pin::Pin,
    sync::{Arc, OnceLock},
    task::Context,
    time::Duration,
};

use autoradio_placement::nodes::link::{self, LOSSY_ROUND_TRIPS};
use autoradio_runtime::tcp_info::tcp_info;
use tokio::{
    net::TcpStream,
    time::{Instant, Sleep, sleep},
};

use super::{link_meter::LinkMeter, socket};

/// How often a connection's TCP statistics are sampled while it sends data.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// When a connection is pinged, and when it is closed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    /// Time without received data before a ping.
    pub(crate) interval: Duration,
    /// Timeout for the response to a ping, on a LAN.
    timeout: Duration,
}

impl KeepAlive {
    /// The keep-alive of all connections except control connections.
    pub(crate) const DEFAULT: Self = Self { interval: Duration::from_secs(5), timeout: Duration::from_secs(5) };

    /// The shorter keep-alive of control connections. After an outage, reconnecting is faster than waiting for TCP's
    /// retransmission backoff.
    pub(crate) const CONTROL: Self = Self { interval: Duration::from_secs(1), timeout: Duration::from_secs(2) };

    /// The ping timeout to give the HTTP/2 library on a monitored connection. It allows for the longest supported round
    /// trip.
    pub(crate) fn timeout_max(self) -> Duration {
        self.timeout_at(link::ROUND_TRIP_MAX)
    }

    fn timeout_at(self, round_trip: Duration) -> Duration {
        link::timeout(self.timeout, round_trip, LOSSY_ROUND_TRIPS)
    }
}

/// Holds the meter that measures the link to a connection's peer. On an accepted connection, the slot is empty until
/// the first request identifies the peer.
pub(crate) type MeterSlot = Arc<OnceLock<LinkMeter>>;

/// The state of the monitoring of one connection.
pub(crate) struct Monitor {
    meter: MeterSlot,
    keep_alive: KeepAlive,
    round_trip: Duration,
    next_sample: Instant,
    /// The counts of sent and lost packets that have already been passed to the meter.
    counted: (u32, u32),
    last_read: Instant,
    /// The deadline for the peer's response. It is set by the first write after `keep_alive.interval` has passed
    /// without a read. On an idle connection, that write is the ping.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl Monitor {
    pub(crate) fn new(meter: MeterSlot, keep_alive: KeepAlive) -> Self {
        let (now, round_trip) = (Instant::now(), Duration::ZERO);
        Self { meter, keep_alive, round_trip, next_sample: now, counted: (0, 0), last_read: now, deadline: None }
    }

    pub(super) fn received(&mut self) {
        (self.last_read, self.deadline) = (Instant::now(), None);
    }

    /// Returns an error if the peer's response is overdue. Otherwise schedules a wake-up of the task for the deadline.
    pub(super) fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if self.deadline.as_mut().is_some_and(|deadline| deadline.as_mut().poll(cx).is_ready()) {
            return Err(io::Error::new(io::ErrorKind::TimedOut, "the node did not respond to a keep-alive ping"));
        }
        Ok(())
    }

    pub(super) fn before_write(&mut self, stream: &TcpStream, cx: &mut Context<'_>) -> io::Result<()> {
        let now = Instant::now();
        if now >= self.next_sample {
            self.next_sample = now + SAMPLE_INTERVAL;
            self.sample(stream)?;
        }
        if self.deadline.is_none() && now >= self.last_read + self.keep_alive.interval {
            let deadline = self.deadline.insert(Box::pin(sleep(self.keep_alive.timeout_at(self.round_trip))));
            // Poll only to register the waker. The deadline is enforced on reads, because the peer's response may
            // already be waiting in the socket.
            let _pending = deadline.as_mut().poll(cx);
        }
        Ok(())
    }

    fn sample(&mut self, stream: &TcpStream) -> io::Result<()> {
        let Some(info) = tcp_info(stream) else { return Ok(()) };
        let mut round_trip = Duration::from_micros(info.tcpi_min_rtt.min(info.tcpi_rtt).into());
        if let Some(meter) = self.meter.get() {
            // Subtract the retransmissions that the peer reported as duplicates, because those packets were not lost.
            let lost = info.tcpi_total_retrans.saturating_sub(info.tcpi_dsack_dups).max(self.counted.1);
            let (sent_before, lost_before) = std::mem::replace(&mut self.counted, (info.tcpi_data_segs_out, lost));
            let sent = info.tcpi_data_segs_out.wrapping_sub(sent_before);
            meter.record_packets(sent, lost - lost_before, Duration::from_micros(info.tcpi_rtt.into()));
            round_trip = round_trip.max(meter.round_trip());
        }
        if std::mem::replace(&mut self.round_trip, round_trip).as_millis() != round_trip.as_millis() {
            socket::set_round_trip(stream, round_trip)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
        time::timeout,
    };

    use super::*;
    use crate::peer::stream::{Monitored, Stream};

    const LAN_TIMEOUT: Duration = Duration::from_millis(20);

    /// Returns a connection that has sent a ping over a link with this round trip, and the peer's end of the
    /// connection.
    async fn pinged(round_trip: Duration) -> (Monitored, TcpStream) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (client, accepted) = tokio::join!(TcpStream::connect(listener.local_addr().unwrap()), listener.accept());
        let meter = LinkMeter::default();
        meter.record_handshake(round_trip, false);
        let monitor =
            Monitor::new(Arc::new(meter.into()), KeepAlive { interval: Duration::ZERO, timeout: LAN_TIMEOUT });
        let mut connection = Monitored { stream: Stream::Plain(client.unwrap()), monitor };
        connection.write_all(b"ping").await.unwrap();
        (connection, accepted.unwrap().0)
    }

    #[tokio::test]
    async fn an_unanswered_ping_closes_the_connection() {
        let (mut connection, _peer) = pinged(Duration::ZERO).await;
        let read = timeout(Duration::from_secs(20), connection.read_u8()).await.unwrap();
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_distant_peer_has_longer_to_respond() {
        let (mut connection, mut peer) = pinged(link::ROUND_TRIP_MAX).await;
        assert!(timeout(LAN_TIMEOUT * 5, connection.read_u8()).await.is_err(), "the read is still pending");
        peer.write_u8(7).await.unwrap();
        assert_eq!(connection.read_u8().await.unwrap(), 7);
        assert!(connection.monitor.deadline.is_none());
    }
}
