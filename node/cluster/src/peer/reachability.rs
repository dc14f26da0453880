//! Whether the other nodes' ports for peers can be reached from here, by the calls that are made anyway: each is sent a load
//! report once a second, and answers it.

use std::{
    collections::BTreeMap,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_policy::{
    link::{self, LOSSY_ROUND_TRIPS},
    reach::{Unreached, Why},
};
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::link_meter::LinkMeters;

/// A node that has not answered for so long is not reached, where it has not answered so many calls either: a process that was
/// stopped for a while, or a machine that slept, has made one. The time is that of a LAN.
const UNANSWERED: (Duration, u32) = (Duration::from_millis(1_500), 3);

/// The longest reason that is passed on, in characters.
const SAID_MAX: usize = 200;

/// The doors of the other nodes. Cheap to clone, all clones are one.
#[derive(Clone, Debug, Default)]
pub struct Reachability {
    inner: Arc<Mutex<BTreeMap<NodeId, ConnectionLimits>>>,
    pub(crate) meters: LinkMeters,
}

#[derive(Debug, Default)]
struct ConnectionLimits {
    /// The first call since the last answer, and how many there were.
    unanswered: Option<(Instant, u32)>,
    /// Why the last connection could not be made.
    why: Option<(Why, String)>,
}

impl Reachability {
    /// A call was made that is answered at once where it arrives.
    pub(crate) fn called(&self, node: NodeId) {
        let mut doors = self.lock();
        let (_, calls) = doors.entry(node).or_default().unanswered.get_or_insert_with(|| (Instant::now(), 0));
        *calls = calls.saturating_add(1);
    }

    /// It answered.
    pub(crate) fn answered(&self, node: NodeId) {
        *self.lock().entry(node).or_default() = ConnectionLimits::default();
    }

    /// No connection could be made.
    pub(crate) fn failed(&self, node: NodeId, error: &io::Error) {
        self.lock().entry(node).or_default().why = Some(why(error));
    }

    /// The nodes that are not reached.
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

    /// Forgets nodes that are no members any more.
    pub(crate) fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.lock().retain(|node, _| keep(*node));
        self.meters.retain(keep);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, ConnectionLimits>> {
        self.inner.lock().expect("nothing panics while it holds the doors")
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

    /// As if all that was noted had been so much earlier.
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
        assert!(doors.unreached().is_empty(), "what was stopped for a while has made a call or two");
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
        assert!(doors.unreached().is_empty(), "it is being started anew");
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
