//! The latest load report of each node, with its arrival time on this node's monotonic clock.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_placement::{
    Load, LoadReport,
    nodes::{
        eligibility::LIVENESS_TIMEOUT_MS,
        reach::{ConnectFailure, ReachabilityReport},
    },
    reports::load_change::has_urgent_change,
};
use tokio::sync::watch;
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::copy_detection::CopyDetector;

/// The loads of all nodes. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Loads {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    me: NodeId,
    table: Mutex<BTreeMap<NodeId, Entry>>,
    changes: watch::Sender<u64>,
    copy_detector: CopyDetector,
}

#[derive(Debug)]
struct Entry {
    /// When the first report or response from the node arrived.
    first: Instant,
    /// The node's latest report and its arrival time.
    report: Option<(Instant, Arc<Load>)>,
    /// When a report or response last updated `unreached`.
    unreached_updated: Instant,
    unreached: Arc<BTreeMap<NodeId, ConnectFailure>>,
}

impl Entry {
    fn new() -> Self {
        let now = Instant::now();
        Self { first: now, report: None, unreached_updated: now, unreached: Arc::default() }
    }

    /// Records which peers the node cannot reach. Returns whether that set has changed.
    fn set_unreached(&mut self, unreached: &BTreeMap<NodeId, ConnectFailure>) -> bool {
        self.unreached_updated = Instant::now();
        let is_news = !self.unreached.keys().eq(unreached.keys());
        if *self.unreached != *unreached {
            self.unreached = Arc::new(unreached.clone());
        }
        is_news
    }
}

fn age_ms(at: Instant) -> u64 {
    u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX)
}

impl Loads {
    /// An empty table for the node `me`.
    #[must_use]
    pub fn new(me: NodeId) -> Self {
        let changes = watch::Sender::new(0);
        Self { inner: Arc::new(Inner { me, table: Mutex::default(), changes, copy_detector: CopyDetector::default() }) }
    }

    /// Records a report that has just arrived.
    pub fn put(&self, node: NodeId, load: Arc<Load>) {
        let is_news = {
            let mut table = self.lock();
            let entry = table.entry(node).or_insert_with(Entry::new);
            let unreached_changed = entry.set_unreached(&load.unreached);
            let report_timeout = Duration::from_millis(LIVENESS_TIMEOUT_MS);
            let known = entry.report.replace((Instant::now(), load.clone()));
            unreached_changed
                || known.is_none_or(|(at, before)| at.elapsed() >= report_timeout || has_urgent_change(&before, &load))
        };
        self.notify_if(is_news);
    }

    /// Records a response that has just arrived, which lists the peers that `node` cannot reach.
    pub(crate) fn record_response(&self, node: NodeId, unreached: &BTreeMap<NodeId, ConnectFailure>) {
        let is_news = self.lock().entry(node).or_insert_with(Entry::new).set_unreached(unreached);
        self.notify_if(is_news);
    }

    fn notify_if(&self, is_news: bool) {
        if is_news {
            self.inner.changes.send_modify(|count| *count = count.wrapping_add(1));
        }
    }

    /// All reports with their ages.
    #[must_use]
    pub fn reports(&self) -> BTreeMap<NodeId, LoadReport> {
        let to_report = |(&node, entry): (&NodeId, &Entry)| {
            let (at, load) = entry.report.as_ref()?;
            let age_ms = if node == self.inner.me { 0 } else { age_ms(*at) };
            Some((node, LoadReport { age_ms, load: load.clone() }))
        };
        self.lock().iter().filter_map(to_report).collect()
    }

    /// The peers that each node last reported as unreachable.
    #[must_use]
    pub fn reachability_reports(&self) -> BTreeMap<NodeId, ReachabilityReport> {
        let to_report = |(&node, entry): (&NodeId, &Entry)| {
            let silent_ms = age_ms(entry.report.as_ref().map_or(entry.first, |(at, _)| *at));
            (
                node,
                ReachabilityReport {
                    age_ms: age_ms(entry.unreached_updated),
                    since_request_ms: silent_ms,
                    unreached: entry.unreached.clone(),
                },
            )
        };
        self.lock().iter().map(to_report).collect()
    }

    /// Forgets nodes that are no longer members.
    pub fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.inner.copy_detector.retain(&keep);
        self.lock().retain(|&node, _| keep(node));
    }

    pub(crate) fn copy_detector(&self) -> &CopyDetector {
        &self.inner.copy_detector
    }

    /// Subscribes to significant changes in the load reports. Counters that change constantly do not trigger a
    /// notification.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.inner.changes.subscribe()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Entry>> {
        self.inner.table.lock().expect("the load table lock is not poisoned")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_significant_changes_notify_and_responses_update_reachability() {
        let loads = Loads::new(1);
        let mut changes = loads.watch();
        let mut put = |load: Load| {
            loads.put(2, Arc::new(load));
            let is_news = changes.has_changed().expect("the sender is alive");
            changes.mark_unchanged();
            is_news
        };
        assert!(put(Load::default()), "the first report of a node is a change");
        assert!(!put(Load { listeners: 7, ..Load::default() }));
        assert!(put(Load { ready: true, ..Load::default() }));
        let unreached = BTreeMap::from([(1, ConnectFailure::default())]);
        loads.record_response(3, &unreached);
        assert!(changes.has_changed().expect("the sender is alive"));
        assert!(!loads.reports().contains_key(&3), "node 3 has sent no report");
        assert_eq!(*loads.reachability_reports()[&3].unreached, unreached);
        loads.retain(|node| node == 2);
        assert_eq!(loads.reachability_reports().len(), 1);
    }
}
