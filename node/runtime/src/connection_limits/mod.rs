//! Limits the connections on a port. Used for sources and listeners, etcd clients and other nodes.
//!
//! The open-file limit bounds the connections of each port. An attacker could fill a port with idle connections and
//! take a station off the air without sending a byte. A full port therefore evicts an idle connection to admit a new
//! one. It picks the oldest idle connection of the network that has the most. Busy connections are never evicted.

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
    activity::Seat,
    eviction::{Entry, Table},
};
pub use self::{
    fair_share::{Fair, NoPlace, Share},
    log_throttle::Seldom,
    network_prefix::Block,
};

/// How long a new connection waits for evicted connections to close. Closing should be almost immediate.
const LEAVING_LIMIT: Duration = Duration::from_secs(1);

/// Number of activity checks within one idle timeout.
const LOOKS: u32 = 8;

/// The limit that caused a connection to be refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Full {
    /// The port is at its limit and no connection is idle.
    #[error("all {0} connections that this node allows on this port are in use")]
    All(usize),
    /// The client's network is at its limit and none of its connections is idle.
    #[error("all {0} connections that one address may have on this port are in use")]
    Network(usize),
}

/// Limits the concurrent connections of one port. Clones are cheap and share the same state.
#[derive(Clone, Debug)]
pub struct ConnectionLimits {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    most: usize,
    table: Mutex<Table>,
    /// Notified when an evicted connection has closed.
    gone: Notify,
}

impl ConnectionLimits {
    /// Creates a limiter with a total limit and no per-network limit.
    pub fn new(most: usize) -> Self {
        Self::with_networks(most, usize::MAX)
    }

    /// Creates a limiter with a total limit and a per-network limit.
    pub fn with_networks(most: usize, most_of_network: usize) -> Self {
        let table = Mutex::new(Table::new(most, most_of_network));
        Self { inner: Arc::new(Inner { most, table, gone: Notify::new() }) }
    }

    /// Admits a connection from this address. Pass `None` for a Unix socket.
    ///
    /// # Errors
    /// [`LimitReached`] if a limit is reached and no connection can be evicted.
    pub async fn enter(&self, from: Option<IpAddr>) -> Result<Guest, Full> {
        let block = from.map(Block::site);
        let wait = async {
            loop {
                // Register before checking the table, so that a close in between is not missed.
                let gone = self.inner.gone.notified();
                match self.table().enter(block) {
                    Entry::Seated(seat) => return Ok(Guest { door: self.clone(), seat }),
                    Entry::Full(full) => return Err(full),
                    Entry::Soon => {}
                }
                gone.await;
            }
        };
        timeout(LEAVING_LIMIT, wait).await.unwrap_or(Err(Full::All(self.inner.most)))
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.inner.table.lock().expect("the slot table's lock is not poisoned")
    }
}

/// A connection's slot, released on drop. The connection may be evicted while it is idle.
#[derive(Debug)]
pub struct Guest {
    door: ConnectionLimits,
    seat: Arc<Seat>,
}

impl Guest {
    /// Protects the connection from eviction until the guard is dropped. Returns `None` if it was already evicted.
    pub fn work(&self) -> Option<Work> {
        let under_way = self.seat.begin()?;
        Some(Work { door: self.door.clone(), seat: self.seat.clone(), under_way })
    }

    /// Exempts the connection from eviction permanently. Returns false if it was already evicted.
    pub fn stay(&self) -> bool {
        let stays = self.seat.stay();
        self.door.table().stays(&self.seat);
        stays
    }

    /// Whether the connection is exempt from eviction.
    pub fn stays(&self) -> bool {
        self.seat.stays()
    }

    /// Waits until the connection is evicted. The caller must then close it.
    pub async fn must_go(&self) {
        self.seat.told().await;
    }

    /// Waits until no request has been in flight for `limit`, give or take an eighth. Polling keeps the cost per
    /// request down to two counter updates.
    pub async fn idle(&self, limit: Duration) {
        let (mut seen, mut quiet) = (self.seat.work().1, 0);
        while quiet < LOOKS {
            sleep(limit / LOOKS).await;
            let (open, begun) = self.seat.work();
            quiet = if open > 0 || begun != seen { 0 } else { quiet + 1 };
            seen = begun;
        }
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        if self.door.table().leave(&self.seat) {
            self.door.inner.gone.notify_waiters();
        }
    }
}

/// Marks a request as in flight until the guard is dropped.
#[derive(Debug)]
pub struct Work {
    door: ConnectionLimits,
    seat: Arc<Seat>,
    under_way: usize,
}

impl Work {
    /// The number of requests in flight on the connection when this one started, including this one.
    pub fn under_way(&self) -> usize {
        self.under_way
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        if self.seat.end() {
            self.door.table().rests(&self.seat);
        }
    }
}

#[cfg(test)]
mod tests;

//~ LEAVING_LIMIT>CLOSE_TIMEOUT LOOKS>IDLE_CHECKS Full#0>LimitReached ConnectionLimits>ConnectionLimiter most>max_connections most_of_network>max_per_network gone>closed with_networks>with_network_limit enter>admit block>prefix Guest>ConnectionPermit door>limiter seat>slot work>begin_request Work>RequestGuard under_way>in_flight stay>pin stays>is_pinned must_go>evicted quiet>idle_checks begun>started
