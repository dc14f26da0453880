//! Tracks which nodes' peer ports this node can reach. It needs no probes, because every node responds to a load report
//! once a second.

use std::{
    collections::BTreeMap,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_placement::{
    link::{self, LOSSY_ROUND_TRIPS},
    reach::{Unreached, Why},
};
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::link_meter::LinkMeters;

/// A node is unreachable after this time (on a LAN) and this number of requests without a response.
/// The count is needed because the time alone also passes while this process is paused or the machine is suspended.
const UNANSWERED: (Duration, u32) = (Duration::from_millis(1_500), 3);

/// Maximum length of a reported error message, in characters.
const SAID_MAX: usize = 200;

/// The reachability of every other node. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Reachability {
    inner: Arc<Mutex<BTreeMap<NodeId, ConnectionLimits>>>,
    pub(crate) meters: LinkMeters,
}

#[derive(Debug, Default)]
struct ConnectionLimits {
    /// The time of the first request since the last response, and the number of requests since then.
    unanswered: Option<(Instant, u32)>,
    /// Why the last connection attempt failed.
    why: Option<(Why, String)>,
}

impl Reachability {
    /// Records a request that a reachable node responds to immediately.
    pub(crate) fn called(&self, node: NodeId) {
        let mut doors = self.lock();
        let (_, calls) = doors.entry(node).or_default().unanswered.get_or_insert_with(|| (Instant::now(), 0));
        *calls = calls.saturating_add(1);
    }

    /// Records a response, which makes the node reachable.
    pub(crate) fn answered(&self, node: NodeId) {
        *self.lock().entry(node).or_default() = ConnectionLimits::default();
    }

    /// Records a failed connection attempt.
    pub(crate) fn failed(&self, node: NodeId, error: &io::Error) {
        self.lock().entry(node).or_default().why = Some(why(error));
    }

    /// The nodes that are currently unreachable.
    #[must_use]
    pub fn unreached(&self) -> BTreeMap<NodeId, Unreached> {
        let unreached = |node: NodeId, door: &ConnectionLimits| {
            let (since, calls) = door.unanswered?;
            let passed = since.elapsed();
            let (why, said) = door.why.clone().unwrap_or_default();
            let for_ms = u64::try_from(passed.as_millis()).unwrap_or(u64::MAX);
            let timeout = link::timeout(UNANSWERED.0, self.meters.round_trip(node), LOSSY_ROUND_TRIPS);
            (passed >= timeout && calls >= UNANSWERED.1).then_some(Unreached { for_ms, why, said })
        };
        self.lock().iter().filter_map(|(node, door)| Some((*node, unreached(*node, door)?))).collect()
    }

    /// Forgets nodes that are no longer members.
    pub(crate) fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.lock().retain(|node, _| keep(*node));
        self.meters.retain(keep);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, ConnectionLimits>> {
        self.inner.lock().expect("the reachability lock is not poisoned")
    }
}

fn why(error: &io::Error) -> (Why, String) {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => (Why::Refused, String::new()),
        io::ErrorKind::TimedOut => (Why::NoAnswer, String::new()),
        _ => (Why::Other, error.to_string().chars().take(SAID_MAX).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates the passing of `time` by backdating all recorded requests.
    fn pass(doors: &Reachability, time: Duration) {
        for (since, _) in doors.lock().values_mut().filter_map(|door| door.unanswered.as_mut()) {
            *since = since.checked_sub(time).expect("the machine has run for some seconds");
        }
    }

    #[test]
    fn a_node_that_answers_no_call_is_not_reached_and_one_answer_is_enough() {
        let doors = Reachability::default();
        doors.called(2);
        doors.called(2);
        doors.called(3);
        doors.answered(3);
        pass(&doors, UNANSWERED.0);
        assert!(doors.unreached().is_empty(), "two requests are too few: this process may have been paused");
        doors.failed(2, &io::ErrorKind::ConnectionRefused.into());
        doors.called(2);
        let unreached = doors.unreached();
        assert_eq!((unreached.len(), unreached[&2].why), (1, Why::Refused));
        assert!(unreached[&2].for_ms >= 1_500);
        doors.answered(2);
        assert!(doors.unreached().is_empty());
    }

    #[test]
    fn calls_that_fail_at_once_are_given_time() {
        let doors = Reachability::default();
        (0..10).for_each(|_| doors.called(2));
        assert!(doors.unreached().is_empty(), "the node may be restarting");
        pass(&doors, UNANSWERED.0);
        assert_eq!(doors.unreached().len(), 1);
        doors.retain(|node| node != 2);
        assert!(doors.unreached().is_empty());
    }

    #[test]
    fn reasons_are_short_and_told_apart() {
        assert_eq!(why(&io::ErrorKind::TimedOut.into()).0, Why::NoAnswer);
        let (other, said) = why(&io::Error::other("é".repeat(1_000)));
        assert_eq!((other, said.chars().count()), (Why::Other, SAID_MAX));
    }
}

//~ ConnectionLimits>PeerState door>state doors#0>states doors#2>reachability doors#4>reachability doors#16>reachability SAID_MAX>MESSAGE_CHARS_MAX called>record_request answered>record_response failed>record_failure why#6>classify a_node_that_answers_no_call_is_not_reached_and_one_answer_is_enough>node_is_unreachable_until_its_next_response calls_that_fail_at_once_are_given_time>quick_failures_wait_for_the_timeout reasons_are_short_and_told_apart>errors_are_classified_and_truncated
