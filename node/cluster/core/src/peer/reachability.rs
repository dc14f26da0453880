//! Tracks which nodes' peer ports this node can reach. It needs no probes, because every node responds to a load report
//! once a second.

use std::{
    collections::BTreeMap,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_placement::nodes::{
    link::{self, LOSSY_ROUND_TRIPS},
    reach::{ConnectFailure, FailureKind},
};
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::link_meter::LinkMeters;

/// A node counts as unreachable once it has not responded for this long (on a LAN) and to this many requests. Time
/// alone is not enough, because time also passes while this process is paused or the machine is suspended.
const UNANSWERED: (Duration, u32) = (Duration::from_millis(1_500), 3);

/// Maximum length of a reported error message, in characters.
const MESSAGE_CHARS_MAX: usize = 200;

/// The reachability of every other node. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Reachability {
    inner: Arc<Mutex<BTreeMap<NodeId, PeerState>>>,
    pub(crate) meters: LinkMeters,
}

#[derive(Debug, Default)]
struct PeerState {
    has_responded: bool,
    /// The time of the first request since the last response, and the number of requests since then.
    unanswered: Option<(Instant, u32)>,
    /// Why the last connection attempt failed.
    why: Option<(FailureKind, String)>,
}

impl Reachability {
    /// Records that a request was sent to `node`. Use it for requests that get an immediate response if the node is
    /// reachable.
    pub(crate) fn record_request(&self, node: NodeId) {
        let mut states = self.lock();
        let (_, calls) = states.entry(node).or_default().unanswered.get_or_insert_with(|| (Instant::now(), 0));
        *calls = calls.saturating_add(1);
    }

    /// Records a response, which makes the node reachable.
    pub(crate) fn record_response(&self, node: NodeId) {
        *self.lock().entry(node).or_default() = PeerState { has_responded: true, ..PeerState::default() };
    }

    /// Whether `node` has responded to this process, and is not unreachable now.
    pub(crate) fn responds(&self, node: NodeId) -> bool {
        let has_responded = self.lock().get(&node).is_some_and(|state| state.has_responded);
        has_responded && !self.unreached().contains_key(&node)
    }

    /// Records a failed connection attempt.
    pub(crate) fn record_failure(&self, node: NodeId, error: &io::Error) {
        self.lock().entry(node).or_default().why = Some(classify(error));
    }

    /// The nodes that are currently unreachable.
    #[must_use]
    pub fn unreached(&self) -> BTreeMap<NodeId, ConnectFailure> {
        let unreached = |node: NodeId, state: &PeerState| {
            let (since, calls) = state.unanswered?;
            let passed = since.elapsed();
            let (why, said) = state.why.clone().unwrap_or_default();
            let for_ms = u64::try_from(passed.as_millis()).unwrap_or(u64::MAX);
            let timeout = link::timeout(UNANSWERED.0, self.meters.round_trip(node), LOSSY_ROUND_TRIPS);
            (passed >= timeout && calls >= UNANSWERED.1).then_some(ConnectFailure { for_ms, why, said })
        };
        self.lock().iter().filter_map(|(node, state)| Some((*node, unreached(*node, state)?))).collect()
    }

    /// Forgets nodes that are no longer members.
    pub(crate) fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.lock().retain(|node, _| keep(*node));
        self.meters.retain(keep);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, PeerState>> {
        self.inner.lock().expect("the reachability lock is not poisoned")
    }
}

fn classify(error: &io::Error) -> (FailureKind, String) {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => (FailureKind::Refused, String::new()),
        io::ErrorKind::TimedOut => (FailureKind::NoAnswer, String::new()),
        _ => (FailureKind::Other, error.to_string().chars().take(MESSAGE_CHARS_MAX).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates the passing of `time` by backdating all recorded requests.
    fn pass(reachability: &Reachability, time: Duration) {
        for (since, _) in reachability.lock().values_mut().filter_map(|state| state.unanswered.as_mut()) {
            *since = since.checked_sub(time).expect("the machine has run for some seconds");
        }
    }

    #[test]
    fn node_is_unreachable_until_its_next_response() {
        let reachability = Reachability::default();
        reachability.record_request(2);
        reachability.record_request(2);
        reachability.record_request(3);
        reachability.record_response(3);
        pass(&reachability, UNANSWERED.0);
        assert!(reachability.unreached().is_empty(), "two requests are too few: this process may have been paused");
        reachability.record_failure(2, &io::ErrorKind::ConnectionRefused.into());
        reachability.record_request(2);
        let unreached = reachability.unreached();
        assert_eq!((unreached.len(), unreached[&2].why), (1, FailureKind::Refused));
        assert!(unreached[&2].for_ms >= 1_500);
        reachability.record_response(2);
        assert!(reachability.unreached().is_empty());
    }

    #[test]
    fn quick_failures_wait_for_the_timeout() {
        let reachability = Reachability::default();
        (0..10).for_each(|_| reachability.record_request(2));
        assert!(reachability.unreached().is_empty(), "the node may be restarting");
        pass(&reachability, UNANSWERED.0);
        assert_eq!(reachability.unreached().len(), 1);
        reachability.retain(|node| node != 2);
        assert!(reachability.unreached().is_empty());
    }

    #[test]
    fn errors_are_classified_and_truncated() {
        assert_eq!(classify(&io::ErrorKind::TimedOut.into()).0, FailureKind::NoAnswer);
        let (other, said) = classify(&io::Error::other("é".repeat(1_000)));
        assert_eq!((other, said.chars().count()), (FailureKind::Other, MESSAGE_CHARS_MAX));
    }
}
