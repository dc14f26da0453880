//! The timeouts of the consensus: the configured values on a LAN, extended by the measured round-trip time.
//!
//! Safety does not depend on the measurements. A leader responds without contacting a majority only within the
//! [`Timeouts::lease`], which is the same on every node and in every release. The round-trip time can only extend a
//! voter's promise beyond the lease.

use std::{sync::Arc, time::Duration};

use autoradio_machine::NodeId;

use crate::{Options, Transport};

/// The number of round trips that are added to the leader lease to give the election timeout. TCP needs about one round
/// trip to resend a lost heartbeat, so two round trips also cover a lost retransmission.
///
/// A higher value would make failover too slow. The election itself takes two more round trips, and must end within 3 s
/// at a round-trip time of 400 ms.
const ELECTION_ROUND_TRIPS: u32 = 2;

/// Round trips for one step of an election: one for the request and its response, and one for jitter or a lost packet.
pub(crate) const STEP_ROUND_TRIPS: u32 = 2;

/// Round trips that are added to the timeout of an RPC that is retried. An earlier retry would only queue behind TCP's
/// retransmissions.
pub(crate) const RPC_ROUND_TRIPS: u32 = 8;

/// The timeouts of one node. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Timeouts {
    election: (Duration, Duration),
    transport: Arc<dyn Transport>,
}

impl std::fmt::Debug for Timeouts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Timeouts").field("election", &self.election).finish_non_exhaustive()
    }
}

impl Timeouts {
    pub(crate) fn new(options: &Options, transport: Arc<dyn Transport>) -> Self {
        Self { election: options.election, transport }
    }

    /// How long a voter refuses to vote for other candidates after it receives a message from its leader. This is a
    /// minimum.
    pub(crate) fn lease(&self) -> Duration {
        self.election.0.min(Options::ELECTION.0)
    }

    /// The minimum and maximum election timeout on a LAN.
    pub(crate) fn configured(&self) -> (Duration, Duration) {
        self.election
    }

    /// The maximum jitter of the election timeout.
    pub(crate) fn max_jitter(&self) -> Duration {
        self.election.1.saturating_sub(self.election.0)
    }

    /// The election timeout without jitter, for a leader with this round-trip time.
    pub(crate) fn election(&self, round_trip: Duration) -> Duration {
        self.election.0.max(self.lease() + round_trip * ELECTION_ROUND_TRIPS)
    }

    pub(crate) fn round_trip(&self, node: NodeId) -> Duration {
        self.transport.round_trip(node)
    }

    /// The round trip to the most distant of `nodes`.
    pub(crate) fn longest_round_trip(&self, nodes: impl IntoIterator<Item = NodeId>) -> Duration {
        nodes.into_iter().map(|node| self.round_trip(node)).max().unwrap_or_default()
    }

    /// `base` plus `round_trips` times the round-trip time to `node`.
    pub(crate) fn for_node(&self, node: NodeId, base: Duration, round_trips: u32) -> Duration {
        base.saturating_add(self.round_trip(node) * round_trips)
    }
}

/// A transport for unit tests. Every node has this round-trip time, and none responds.
#[cfg(test)]
pub(crate) struct UnresponsiveTransport(pub(crate) Duration);

#[cfg(test)]
impl Transport for UnresponsiveTransport {
    fn call(
        &self,
        target: NodeId,
        _: String,
        _: crate::RpcKind,
        _: bytes::Bytes,
        timeout: Duration,
    ) -> crate::BoxFuture<'_, Result<bytes::Bytes, crate::TransportError>> {
        Box::pin(async move { Err(crate::TransportError::Timeout { target, timeout }) })
    }

    fn round_trip(&self, _: NodeId) -> Duration {
        self.0
    }
}
