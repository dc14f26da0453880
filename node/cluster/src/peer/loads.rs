//! The latest load report of each node, with its arrival time on this node's monotonic clock.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_placement::{
    Heard, Load,
    fitness::HEARD_LIMIT_MS,
    load_change::is_news,
    reach::{Told, Unreached},
};
use tokio::sync::watch;
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::copy_detection::CopiedFolders;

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
    twins: CopiedFolders,
}

#[derive(Debug)]
struct Entry {
    /// When the first report or response from the node arrived.
    first: Instant,
    /// The node's latest report and its arrival time.
    report: Option<(Instant, Arc<Load>)>,
    /// When a report or response last updated `unreached`.
    told: Instant,
    unreached: Arc<BTreeMap<NodeId, Unreached>>,
}

impl Entry {
    fn new() -> Self {
        let now = Instant::now();
        Self { first: now, report: None, told: now, unreached: Arc::default() }
    }

    /// Records which peers the node cannot reach. Returns whether that set has changed.
    fn tell(&mut self, unreached: &BTreeMap<NodeId, Unreached>) -> bool {
        self.told = Instant::now();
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
        Self { inner: Arc::new(Inner { me, table: Mutex::default(), changes, twins: CopiedFolders::default() }) }
    }

    /// Records a report that has just arrived.
    pub fn put(&self, node: NodeId, load: Arc<Load>) {
        let is_news = {
            let mut table = self.lock();
            let entry = table.entry(node).or_insert_with(Entry::new);
            let told = entry.tell(&load.unreached);
            let silence = Duration::from_millis(HEARD_LIMIT_MS);
            let known = entry.report.replace((Instant::now(), load.clone()));
            told || known.is_none_or(|(at, before)| at.elapsed() >= silence || is_news(&before, &load))
        };
        self.tell_change(is_news);
    }

    /// Records a response that has just arrived, which lists the peers that `node` cannot reach.
    pub(crate) fn answered(&self, node: NodeId, unreached: &BTreeMap<NodeId, Unreached>) {
        let is_news = self.lock().entry(node).or_insert_with(Entry::new).tell(unreached);
        self.tell_change(is_news);
    }

    fn tell_change(&self, is_news: bool) {
        if is_news {
            self.inner.changes.send_modify(|count| *count = count.wrapping_add(1));
        }
    }

    /// All reports with their ages.
    #[must_use]
    pub fn heard(&self) -> BTreeMap<NodeId, Heard> {
        let heard = |(&node, entry): (&NodeId, &Entry)| {
            let (at, load) = entry.report.as_ref()?;
            let age_ms = if node == self.inner.me { 0 } else { age_ms(*at) };
            Some((node, Heard { age_ms, load: load.clone() }))
        };
        self.lock().iter().filter_map(heard).collect()
    }

    /// The peers that each node last reported as unreachable.
    #[must_use]
    pub fn told(&self) -> BTreeMap<NodeId, Told> {
        let told = |(&node, entry): (&NodeId, &Entry)| {
            let silent_ms = age_ms(entry.report.as_ref().map_or(entry.first, |(at, _)| *at));
            (node, Told { age_ms: age_ms(entry.told), silent_ms, unreached: entry.unreached.clone() })
        };
        self.lock().iter().map(told).collect()
    }

    /// Forgets nodes that are no longer members.
    pub fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.inner.twins.retain(&keep);
        self.lock().retain(|&node, _| keep(node));
    }

    pub(crate) fn twins(&self) -> &CopiedFolders {
        &self.inner.twins
    }

    /// Notifies of significant changes in a report. Counters that change all the time do not trigger it.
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
    fn only_news_wake_and_answers_tell_of_who_does_not_call() {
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
        let unreached = BTreeMap::from([(1, Unreached::default())]);
        loads.answered(3, &unreached);
        assert!(changes.has_changed().expect("the sender is alive"));
        assert!(!loads.heard().contains_key(&3), "node 3 has sent no report");
        assert_eq!(*loads.told()[&3].unreached, unreached);
        loads.retain(|node| node == 2);
        assert_eq!(loads.told().len(), 1);
    }
}

//~ twins>copy_detector told#0>unreached_updated told#3>unreached_changed told#5>reachability_reports told#6>to_report tell>set_unreached tell_change>notify_if answered>record_response heard#0>reports heard#1>to_report silence>report_timeout only_news_wake_and_answers_tell_of_who_does_not_call>only_significant_changes_notify_and_responses_update_reachability
