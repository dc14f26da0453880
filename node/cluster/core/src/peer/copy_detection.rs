//! Detects a copied data folder, that is, two processes that run with the same node id at the same time.
//!
//! Each process has a random instance number. Seeing two numbers for one node proves nothing: the node may have
//! restarted, and load reports from the old process may arrive late.
//!
//! Each response therefore carries a counter of the reports received, and each report echoes the last counter that its
//! sender saw. If process A echoes a counter that was issued after the first report of process B, then A was alive
//! after B started. A copy is reported only if B was also alive after A started. No delay, restart or duplicate
//! connection can cause both.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use autoradio_machine::NodeId;

/// Maximum number of instances tracked per node. The oldest is evicted first.
const INSTANCES_MAX: usize = 4;

/// Tracks the instances that have reported for each node. Clones share the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct CopyDetector {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Debug, Default)]
struct Inner {
    count: u64,
    nodes: BTreeMap<NodeId, Vec<Instance>>,
}

#[derive(Debug)]
struct Instance {
    instance: u64,
    /// The value of the report counter when this instance's first report arrived.
    first: u64,
    /// The highest response counter that the instance has sent back in a report.
    echo: u64,
}

impl CopyDetector {
    /// Records a load report. Returns the counter value to send in the response, and whether another process is running
    /// with the same node id.
    pub(crate) fn record(&self, node: NodeId, instance: u64, echo: u64) -> (u64, bool) {
        let mut inner = self.inner.lock().expect("the lock is not poisoned");
        inner.count += 1;
        let count = inner.count;
        let seen = inner.nodes.entry(node).or_default();
        match seen.iter_mut().find(|seen| seen.instance == instance) {
            Some(known) => known.echo = known.echo.max(echo),
            None => {
                if seen.len() == INSTANCES_MAX {
                    seen.remove(0);
                }
                seen.push(Instance { instance, first: count, echo });
            }
        }
        let me = seen.iter().find(|seen| seen.instance == instance).expect("the instance was inserted above");
        let is_concurrent =
            |other: &&Instance| other.instance != instance && me.echo >= other.first && other.echo >= me.first;
        (count, seen.iter().any(|other| is_concurrent(&other)))
    }

    /// Forgets nodes that are no longer members.
    pub(crate) fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.inner.lock().expect("the lock is not poisoned").nodes.retain(|node, _| keep(*node));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = 7;

    /// A simulated process that sends reports and echoes the responses.
    struct Process {
        instance: u64,
        echo: u64,
    }

    impl Process {
        fn new(instance: u64) -> Self {
            Self { instance, echo: 0 }
        }

        fn report(&mut self, detector: &CopyDetector) -> bool {
            let (count, found) = detector.record(NODE, self.instance, self.echo);
            self.echo = count;
            found
        }
    }

    #[test]
    fn concurrent_instances_are_detected_in_three_rounds() {
        let detector = CopyDetector::default();
        let (mut a, mut b) = (Process::new(1), Process::new(2));
        let mut found = Vec::new();
        for _ in 0..3 {
            found.extend([a.report(&detector), b.report(&detector)]);
        }
        assert_eq!(found, [false, false, false, false, true, true]);
    }

    #[test]
    fn restart_with_late_reports_is_not_a_copy() {
        let detector = CopyDetector::default();
        let mut before = Process::new(1);
        (0..3).for_each(|_| assert!(!before.report(&detector)));
        let echo = before.echo;
        let mut after = Process::new(2);
        for _ in 0..5 {
            assert!(!after.report(&detector));
            // A late report from the old process, which echoes only counters from before it exited.
            assert!(!detector.record(NODE, 1, echo).1);
        }
    }

    #[test]
    fn queued_reports_of_an_exited_process_are_not_a_copy() {
        let detector = CopyDetector::default();
        // Reports from both processes were queued. The old process's report is read first.
        assert!(!detector.record(NODE, 1, 0).1);
        let mut after = Process::new(2);
        (0..5).for_each(|_| assert!(!after.report(&detector)));
        assert!(!detector.record(NODE, 1, 0).1);
    }

    #[test]
    fn duplicate_connections_are_not_a_copy_and_memory_is_bounded() {
        let detector = CopyDetector::default();
        for n in 0..5 {
            assert!(!detector.record(NODE, 1, n).1);
            assert!(!detector.record(NODE, 1, n).1);
            assert!(!detector.record(8, 2, n).1);
        }
        (0..100).for_each(|instance| assert!(!detector.record(NODE, instance, 0).1));
        assert_eq!(detector.inner.lock().unwrap().nodes[&NODE].len(), INSTANCES_MAX);
        detector.retain(|node| node == 8);
        assert_eq!(detector.inner.lock().unwrap().nodes.len(), 1);
    }
}
