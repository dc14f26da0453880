//! Limits the connections on a port. Used for sources and listeners, etcd clients and other nodes.
//!
//! The open-file limit bounds the connections of each port. An attacker could fill a port with idle connections and
//! take a station off the air without sending a byte. A full port therefore evicts an idle connection to admit a new
//! client. It picks the network with the most idle connections, and evicts that network's oldest. Busy connections are
//! never evicted.

mod activity;
mod eviction;
mod fair_share;
mod log_throttle;
mod network_prefix;

use std::{
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

use self::{
    activity::Slot,
    eviction::{Admission, SlotTable},
};
pub use self::{
    fair_share::{FairLimiter, FairPermit, SlotError},
    log_throttle::LogThrottle,
    network_prefix::NetworkPrefix,
};

/// How long a new connection waits for evicted connections to close. Closing should be almost immediate.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Number of activity checks within one idle timeout.
const IDLE_CHECKS: u32 = 8;

/// The limit that caused a connection to be refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LimitReached {
    /// The port is at its limit and no connection is idle.
    #[error("all {0} connections that this node allows on this port are in use")]
    All(usize),
    /// The client's network is at its limit and none of its connections is idle.
    #[error("this address has reached its limit of {0} connections to this port")]
    Network(usize),
}

/// Limits the concurrent connections of one port. Clones are cheap and share the same state.
#[derive(Clone, Debug)]
pub struct ConnectionLimiter {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    max_connections: usize,
    table: Mutex<SlotTable>,
    /// Notified when an evicted connection has closed.
    closed: Notify,
}

impl ConnectionLimiter {
    /// Creates a limiter with a total limit and no per-network limit.
    pub fn new(max_connections: usize) -> Self {
        Self::with_network_limit(max_connections, usize::MAX)
    }

    /// Creates a limiter with a total limit and a per-network limit.
    pub fn with_network_limit(max_connections: usize, max_per_network: usize) -> Self {
        let table = Mutex::new(SlotTable::new(max_connections, max_per_network));
        Self { inner: Arc::new(Inner { max_connections, table, closed: Notify::new() }) }
    }

    /// Admits a connection from this address. Pass `None` for a Unix socket.
    ///
    /// # Errors
    /// [`LimitReached`] if a limit is reached and no connection can be evicted.
    pub async fn admit(&self, from: Option<IpAddr>) -> Result<ConnectionPermit, LimitReached> {
        let prefix = from.map(NetworkPrefix::site);
        let wait = async {
            loop {
                // Register before checking the table, so that a close in between is not missed.
                let closed = self.inner.closed.notified();
                match self.table().admit(prefix) {
                    Admission::Admitted(slot) => return Ok(ConnectionPermit { limiter: self.clone(), slot }),
                    Admission::Full(full) => return Err(full),
                    Admission::Wait => {}
                }
                closed.await;
            }
        };
        timeout(CLOSE_TIMEOUT, wait).await.unwrap_or(Err(LimitReached::All(self.inner.max_connections)))
    }

    fn table(&self) -> MutexGuard<'_, SlotTable> {
        self.inner.table.lock().expect("the slot table's lock is not poisoned")
    }
}

/// A connection's slot, released on drop. The connection may be evicted while it is idle.
#[derive(Debug)]
pub struct ConnectionPermit {
    limiter: ConnectionLimiter,
    slot: Arc<Slot>,
}

impl ConnectionPermit {
    /// Protects the connection from eviction until the guard is dropped. Returns `None` if it was already evicted.
    pub fn begin_request(&self) -> Option<RequestGuard> {
        let in_flight = self.slot.begin()?;
        Some(RequestGuard { limiter: self.limiter.clone(), slot: self.slot.clone(), in_flight })
    }

    /// Exempts the connection from eviction permanently. Returns false if it was already evicted.
    pub fn pin(&self) -> bool {
        let is_pinned = self.slot.pin();
        self.limiter.table().mark_pinned(&self.slot);
        is_pinned
    }

    /// Whether the connection is exempt from eviction.
    pub fn is_pinned(&self) -> bool {
        self.slot.is_pinned()
    }

    /// Waits until the connection is evicted. The caller must then close it.
    pub async fn evicted(&self) {
        self.slot.evicted().await;
    }

    /// Waits until no request has been in flight for `limit`. The wait is accurate to an eighth of `limit`, because the
    /// state is polled. Polling keeps the cost per request down to two counter updates.
    pub async fn idle(&self, limit: Duration) {
        let (mut seen, mut idle_checks) = (self.slot.request_counts().1, 0);
        while idle_checks < IDLE_CHECKS {
            sleep(limit / IDLE_CHECKS).await;
            let (open, started) = self.slot.request_counts();
            idle_checks = if open > 0 || started != seen { 0 } else { idle_checks + 1 };
            seen = started;
        }
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        if self.limiter.table().remove(&self.slot) {
            self.limiter.inner.closed.notify_waiters();
        }
    }
}

/// Marks a request as in flight until the guard is dropped.
#[derive(Debug)]
pub struct RequestGuard {
    limiter: ConnectionLimiter,
    slot: Arc<Slot>,
    in_flight: usize,
}

impl RequestGuard {
    /// The number of requests that were in flight on the connection when this request started, including this request.
    pub fn in_flight(&self) -> usize {
        self.in_flight
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        if self.slot.end() {
            self.limiter.table().mark_idle(&self.slot);
        }
    }
}

#[cfg(test)]
mod tests;
