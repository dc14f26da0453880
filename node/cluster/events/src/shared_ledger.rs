//! This node's copy of the [`Ledger`].

use std::{collections::BTreeSet, sync::Arc};

use autoradio_placement::reports::ledger::Ledger;
use autoradio_runtime::watched::WatchExt;
use tokio::sync::watch;

/// The part of a load report that concerns deliveries.
#[derive(Clone, Debug, Default)]
pub struct LedgerReport {
    /// The ledger.
    pub ledger: Arc<Ledger>,
    /// The ids of the alerts for which this node has a message in flight.
    pub sending_alerts: BTreeSet<u64>,
}

/// The ledger that webhooks, alerts and the load report share.
#[derive(Debug, Default)]
pub struct SharedLedger {
    report: watch::Sender<LedgerReport>,
    news: watch::Sender<()>,
}

impl SharedLedger {
    /// The current state.
    #[must_use]
    pub fn report(&self) -> LedgerReport {
        self.report.value()
    }

    /// The current ledger.
    #[must_use]
    pub fn now(&self) -> Arc<Ledger> {
        self.report().ledger
    }

    /// Changes the ledger. The other nodes receive the change with the next load report.
    pub fn update(&self, change: impl FnOnce(&mut Ledger)) {
        self.report.send_modify(|report| change(Arc::make_mut(&mut report.ledger)));
    }

    /// Announces to the other nodes at once that a message of this alert is, or is no longer, in flight.
    pub fn set_sending(&self, alert: u64, is_sending: bool) {
        self.report.send_if_modified(|LedgerReport { sending_alerts, .. }| {
            if is_sending { sending_alerts.insert(alert) } else { sending_alerts.remove(&alert) }
        });
        self.news.send_replace(());
    }

    /// Subscribes to the changes that must not wait for the next regular load report.
    #[must_use]
    pub fn watch_news(&self) -> watch::Receiver<()> {
        self.news.subscribe()
    }
}
