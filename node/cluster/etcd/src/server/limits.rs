//! Limits and timeouts of the client port and the admin socket.

use std::time::Duration;

/// The limits of one port. Tests use smaller ones.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Maximum number of concurrent connections, over all listening sockets.
    pub(super) connections: usize,
    /// Concurrent connections from one IPv4 address or one IPv6 site prefix.
    pub(super) connections_per_address: usize,
    /// Concurrent streams on one HTTP/2 connection. Further requests wait in the client.
    pub(super) streams: u32,
    /// Requests in flight, over all connections.
    pub(super) requests: usize,
    /// Total body bytes of the requests in flight. Client-streaming requests are not counted.
    pub(super) request_bytes: usize,
    /// Timeout for a connection's first byte and its TLS handshake.
    pub(super) handshake_timeout: Duration,
    /// Timeout for receiving a complete request. It does not apply to client-streaming requests.
    pub(super) request_timeout: Duration,
    /// How long a response chunk may stay unread.
    pub(super) unread_timeout: Duration,
    /// A connection without a request is closed after this time.
    pub(super) idle: Duration,
    /// Lifetime of an overflow connection, which is accepted when all regular slots are taken.
    pub(super) overflow_lifetime: Duration,
}

impl Limits {
    /// The default limits, and the reason for each:
    /// - 2,048 connections: a client library needs one. Each costs a descriptor and some tens of kilobytes.
    /// - 1,024 connections per address: a benchmark or a host with many services must not lock out other clients.
    /// - 1,024 streams per connection: etcd long allowed 250, but one process can have a thousand watches.
    /// - 16,384 requests in flight: nearly all are watch streams, each a task of a few kilobytes.
    /// - 256 MiB of bodies: 170 maximum-size requests. A thousand per connection would exhaust a node's memory.
    /// - 10 s for the first byte: three intercontinental round trips, with some packet loss.
    /// - 30 s per request: the time to send the largest request at 400 kbit/s.
    /// - 60 s per unread chunk: the time to read the 400 kB that may be in transit, at 50 kbit/s.
    /// - 10 min idle: twice the usual proxy timeout. Client libraries reconnect transparently.
    /// - 10 s per overflow connection: a write without a majority fails after 5 s.
    pub(super) const DEFAULT: Self = Self {
        connections: 2_048,
        connections_per_address: 1_024,
        streams: 1_024,
        requests: 16_384,
        request_bytes: 256 << 20,
        handshake_timeout: Duration::from_secs(10),
        request_timeout: Duration::from_secs(30),
        unread_timeout: Duration::from_secs(60),
        idle: Duration::from_secs(600),
        overflow_lifetime: Duration::from_secs(10),
    };

    /// The default limits with a different number of connections.
    #[must_use]
    pub fn with_connections(connections: usize) -> Self {
        Self { connections, connections_per_address: connections.div_ceil(2), ..Self::DEFAULT }
    }
}

/// A connection is pinged after it has been idle for this long. It is closed if the reply takes longer than this.
pub(super) const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// TCP user timeout: the connection is closed if the client accepts no data for this long.
pub(super) const TCP_USER_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for receiving a request's headers.
pub(super) const HEAD_TIMEOUT: Duration = Duration::from_secs(10);

/// Grace period for requests in flight when the node stops or a connection's lifetime ends.
pub(super) const DRAIN: Duration = Duration::from_secs(2);

/// Grace period for an evicted connection. It is short, because another client is waiting for the slot.
pub(super) const EVICTION_GRACE: Duration = Duration::from_millis(20);

/// Overflow connections allowed beyond the regular limit, so that `/health`, radioctl and etcdctl still work.
pub(super) const OVERFLOW_MAX: usize = 64;

/// Request slots reserved for every connection: enough for a watch, a keep-alive and two short requests. A connection
/// gets extra slots only if that leaves the other connections' reserved slots available, so busy clients cannot starve
/// new ones.
pub(super) const RESERVED_REQUESTS: usize = 4;
