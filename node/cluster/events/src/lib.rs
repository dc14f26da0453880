//! Events, webhooks, the access log, and the observations for the listener history.
//!
//! Start with [`Reporter`], which receives a node's events and access log entries, and [`RequestRecord`], which
//! accounts for one request. [`rules::Event`] defines the JSON that webhooks receive.

mod access_log;
mod context;
mod events;
pub mod history;
pub mod http_client;
mod metrics;
mod request_accounting;
pub mod rules;
mod shared_ledger;
mod webhooks;

use std::{
    hash::{BuildHasher, RandomState},
    io,
    net::{IpAddr, Ipv6Addr},
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use self::access_log::AccessLog;
pub use self::events::{Events, TimedEvent};
pub use self::request_accounting::RequestRecord;
pub use self::shared_ledger::{LedgerReport, SharedLedger};
pub use self::webhooks::test_hook;
pub use self::{context::Context, metrics::Metrics};

/// Starts announcing events and delivering webhooks. Both run until the node stops.
pub fn start(ctx: &Context) {
    ctx.supervisor.supervise("webhook sender", ctx.clone(), |ctx, stop| Box::pin(webhooks::dispatch(ctx, stop)));
    ctx.supervisor.supervise("event announcer", ctx.clone(), |ctx, stop| Box::pin(events::announce(ctx, stop)));
}

/// Receives a node's events and access log entries.
#[derive(Debug)]
pub struct Reporter {
    /// The channel on which this node announces events.
    pub events: Events,
    /// Collects the observations for the listener history and the play log.
    pub history: history::Observer,
    /// The record of delivered alerts and webhooks.
    pub ledger: SharedLedger,
    /// The mounts that have lost their source, each with the time of the loss in milliseconds since 1970.
    pub lost_sources: tokio::sync::watch::Sender<std::collections::BTreeMap<autoradio_machine::MountName, u64>>,
    node: String,
    metrics: Arc<Metrics>,
    access_log: OnceLock<AccessLog>,
    plain_addresses: bool,
    /// The key for hashing client addresses and listener ids. It is random and never stored, because anyone with the
    /// key could reverse a hash by trying all IPv4 addresses in a minute.
    key: RandomState,
    listeners: AtomicU64,
}

impl Reporter {
    /// Creates the reporter for the node named `node`. Client addresses are hashed unless `plain_addresses` is set.
    #[must_use]
    pub fn new(node: String, metrics: Arc<Metrics>, plain_addresses: bool) -> Self {
        let (events, history, ledger, lost_sources, access_log, key, listeners) = Default::default();
        Self { events, history, ledger, lost_sources, node, metrics, access_log, plain_addresses, key, listeners }
    }

    /// Starts writing the access log to `path`.
    ///
    /// # Errors
    /// The writer thread cannot be started, or an access log is already open.
    pub fn log_to(&self, path: &Path) -> io::Result<()> {
        let log = AccessLog::open(path.to_owned(), self.metrics.access_log_lost_total.clone())?;
        self.access_log.set(log).map_err(|_| io::Error::other("an access log is already open"))
    }

    /// Counts audio that was sent to a listener outside a [`RequestRecord`].
    pub fn count_sent(&self, bytes: u64) {
        self.metrics.sent_bytes_total.inc_by(bytes);
    }

    /// The address to report for a client: the real address or its hash. A hash is formatted as a private IPv6 address,
    /// because log analysers expect addresses.
    fn reported_address(&self, address: IpAddr) -> IpAddr {
        match address.to_canonical() {
            plain if self.plain_addresses => plain,
            plain => Ipv6Addr::from_bits(0xfd << 120 | u128::from(self.key.hash_one(plain))).into(),
        }
    }

    /// A listener id that is unique across the cluster.
    fn listener_id(&self) -> u64 {
        self.key.hash_one(self.listeners.fetch_add(1, Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_hashed_by_default() {
        let reporter = |plain| Reporter::new(String::new(), Arc::default(), plain);
        let (one, two, hashing) = ([192, 0, 2, 1].into(), [192, 0, 2, 2].into(), reporter(false));
        assert_eq!(reporter(true).reported_address(one), one);
        assert_eq!(hashing.reported_address(one), hashing.reported_address("::ffff:192.0.2.1".parse().unwrap()));
        assert_ne!(hashing.reported_address(one), hashing.reported_address(two));
        assert_ne!(hashing.reported_address(one), reporter(false).reported_address(one));
    }
}
