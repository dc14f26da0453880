//! Decides whether a new source may take over a mount that is already claimed.

use std::time::Duration;

use autoradio_description::StreamDescription;
pub use autoradio_icy::sender_messages::SOURCE_STALLED_MS;
use autoradio_machine::{Claim, MountName, NodeId, Origin, OriginKind, Revision};

use crate::{
    ClusterView,
    deadline::{CHECK_INTERVAL, RESPONSE_TIME, REVIEW_INTERVAL, SENDING_WITHIN, millis},
    failover::fallback::is_received,
    nodes::{
        eligibility::{LIVENESS_TIMEOUT_MS, is_alive},
        link,
    },
};

/// A lossless source counts as stalled after this long without data. Lossless silence compresses so well that an Ogg
/// page takes 27 s to fill.
const LOSSLESS_STALLED_MS: u64 = 30_000;

/// The store key that holds the name of the node whose turn it is to restart.
pub const RESTART_KEY: &[u8] = b"autoradio/jobs/restart";

/// Whether the current source keeps its claim while its node restarts. Applies if the new source's priority is not
/// higher than the current source's.
///
/// An encoder keeps its claim, because its connection is handed to the next process. There are two exceptions: a
/// fallback, and a new source that may be the same encoder reconnecting. These take the claim, because they must not
/// wait for a process that may never start.
#[must_use]
pub fn outlives_restart(holder: &Origin, newcomer: &Origin) -> bool {
    holder.rules().stays_connected && !newcomer.is_stand_in() && !may_be_reconnect(holder, newcomer)
}

/// The result of querying a mount's holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderResponse {
    /// The holder responded. For this node's own claim, the fields hold the local state.
    Responded {
        /// Whether a source is connected to the holder. True from the moment that the holder proposes its claim.
        has_source: bool,
        /// How long ago the source last sent something, in milliseconds.
        source_idle_ms: u64,
        /// The epoch of the holder's claim.
        epoch: u64,
        /// The source's priority. `None` without a source.
        priority: Option<i32>,
    },
    /// The holder did not respond in time, or could not be reached.
    NoResponse {
        /// The time since the first request, in milliseconds.
        waited_ms: u64,
    },
    /// The connection was refused, so the holder's process has exited.
    Exited,
}

impl HolderResponse {
    /// Subtracts the expected network delay from the time waited, so that the result can be compared with LAN timeouts.
    #[must_use]
    pub fn net_of(self, round_trip: Duration) -> Self {
        let Self::NoResponse { waited_ms } = self else { return self };
        Self::NoResponse {
            waited_ms: waited_ms.saturating_sub(link::timeout_ms(0, round_trip, link::REQUEST_ROUND_TRIPS)),
        }
    }
}

/// Whether a new source may be the current encoder reconnecting after a network failure, while its dead connection
/// still holds the mount. Encoders do not retry after "mount in use", so such a source is kept waiting until the state
/// of the old connection is known.
#[must_use]
pub fn may_be_reconnect(holder: &Origin, newcomer: &Origin) -> bool {
    let is_same_client = (&holder.source, &holder.user_agent) == (&newcomer.source, &newcomer.user_agent);
    holder.dj == newcomer.dj && (is_same_client || (holder.lacks_client() && newcomer.kind() == OriginKind::Encoder))
}

/// Whether a newcomer is certainly the holder's own source: both number their frames, and have the same sender id.
#[must_use]
pub fn is_same_sender(holder: &Origin, newcomer: &Origin) -> bool {
    holder.dj == newcomer.dj && holder.sender.zip(newcomer.sender).is_some_and(|(one, other)| one.id == other.id)
}

/// Whether the new source is a later connection from the sender that holds the claim. If so, the sender has abandoned
/// its old connection, and the holder's node need not be queried.
#[must_use]
pub fn has_moved(holder: &Origin, newcomer: &Origin) -> bool {
    is_same_sender(holder, newcomer) && holder.sender.map(|it| it.turn) < newcomer.sender.map(|it| it.turn)
}

/// Decides between two connections of the same sender (`radioctl send`): the one opened later wins. A node may process
/// an abandoned connection late, and that connection must not take the mount from the newer one.
#[must_use]
pub fn by_turn(present: &Claim, newcomer: &Origin) -> Option<Decision> {
    if has_moved(newcomer, &present.origin) {
        return Some(Decision::Busy);
    }
    take_over(present, "the sender has reconnected to this node".into())
        .filter(|_| has_moved(&present.origin, newcomer))
}

/// How long a source with this codec must be idle before a new source may take over its mount, in milliseconds.
#[must_use]
pub fn stalled_ms(codec: &StreamDescription, may_be_reconnect: bool) -> u64 {
    if codec.is_quiet_when_silent() && !may_be_reconnect { LOSSLESS_STALLED_MS } else { SOURCE_STALLED_MS }
}

/// How long a node may fail to respond before it counts as dead, given the age of its last report (`None` if it has
/// never reported). A working source must not lose its mount when its machine stalls briefly. A node whose reports are
/// already missing gets the time for one more, because the querying node may itself have been suspended.
pub(crate) fn response_timeout_ms(report_age_ms: Option<u64>) -> u64 {
    if report_age_ms.is_some_and(|age| age < LIVENESS_TIMEOUT_MS) {
        LIVENESS_TIMEOUT_MS
    } else {
        millis(REVIEW_INTERVAL)
    }
}

/// Times the requests that one claim sends to a mount's holder. All times are on the caller's monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct HolderWait {
    began: Duration,
    first_response: Option<Duration>,
}

impl HolderWait {
    /// Begins the wait.
    #[must_use]
    pub fn new(now: Duration) -> Self {
        Self { began: now, first_response: None }
    }

    /// Records the result of a request. If the holder did not respond, the result gets the time that was waited.
    pub fn record(&mut self, now: Duration, response: HolderResponse) -> HolderResponse {
        if let HolderResponse::NoResponse { .. } = response {
            let waited = now.saturating_sub(self.first_response.unwrap_or(self.began));
            return HolderResponse::NoResponse { waited_ms: millis(waited) };
        }
        self.first_response.get_or_insert(now);
        response
    }

    /// Whether the holder's source has sent nothing between the holder's first response and the request at `sent`.
    /// A holder that wakes from a pause reads old data as it responds, so only later data shows a working source.
    #[must_use]
    pub fn is_source_idle(self, sent: Duration, response: HolderResponse) -> bool {
        let since = self.first_response.map_or(sent, |first| first + CHECK_INTERVAL);
        let HolderResponse::Responded { has_source: true, source_idle_ms, .. } = response else { return false };
        source_idle_ms >= millis(sent.saturating_sub(since))
    }
}

/// Decides whether a new source takes over the mount because its rank is higher than the current source's.
#[must_use]
pub fn by_priority(present: &Claim, newcomer: &Origin) -> Option<Decision> {
    let why = || match present.origin.rules().is_pulled {
        _ if newcomer.is_show_content() => "a show has begun".to_owned(),
        true => "a source has connected".to_owned(),
        false if newcomer.priority == present.origin.priority => "a DJ's slot has begun".to_owned(),
        false => format!(
            "a source with priority {} is replaced by a source with priority {}",
            present.origin.priority, newcomer.priority
        ),
    };
    (newcomer.rank() > present.origin.rank()).then(|| take_over(present, why()))?
}

/// Lets a source replace a lower one whose claim has not arrived here, as just after a partition. A relay or a fallback
/// must wait for that claim, because it may have no audio yet.
#[must_use]
pub fn by_reported_priority(present: &Claim, newcomer: &Origin, response: HolderResponse) -> Option<Decision> {
    let HolderResponse::Responded { priority: Some(priority), epoch, .. } = response else { return None };
    let is_lower = (epoch == 0 || epoch > present.epoch) && priority < newcomer.priority;
    take_over(present, "a source has connected".into()).filter(|_| is_lower && !newcomer.rules().is_pulled)
}

/// Whether the node that holds a claim still works, and only this node's link to it is broken. Two conditions must
/// hold. First, other nodes still report receiving the holder's frames. Second, the holder has been unreachable for so
/// long that those reports must have been sent after the outage began.
#[must_use]
pub fn is_only_link_broken(view: &ClusterView, mount: &MountName, claim: &Claim) -> bool {
    let is_long_gone =
        view.loads.get(&claim.origin.node).is_none_or(|report| !report.is_within(2 * LIVENESS_TIMEOUT_MS, view.me));
    is_long_gone && is_received(view, mount, claim.epoch)
}

/// Whether a displaced source may take the mount back.
#[must_use]
pub fn may_return(view: &ClusterView, mount: &MountName, claim: Option<&Claim>, source: &Origin) -> bool {
    claim.is_none_or(|claim| {
        let present = &claim.origin;
        // The challenger never completed its takeover, so the claim still belongs to this source.
        let is_own = (present.node, &present.dj, present.kind()) == (source.node, &source.dj, source.kind())
            && present.may_come_from(&source.source);
        present.rank() < source.rank()
            || is_own
            || !(is_alive(view, present.node) || is_received(view, mount, claim.epoch))
    })
}

/// The decision on a new source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The mount is unclaimed: claim it, provided that its key does not exist.
    Free,
    /// Replace the old claim.
    TakeOver {
        /// The reason, for the log.
        why: String,
    },
    /// Another source is sending: reject the new one with 403.
    Busy,
    /// Query the holder again, because it may only be slow.
    Retry,
}

/// Decides whether a new source gets the mount. `report_age_ms` is the age of the last report from the node that holds
/// the claim; `None` if that node has never reported.
///
/// A relay keeps its claim as long as its node responds, because that node reconnects the relay by itself. If the node
/// does not respond, a relay's claim times out sooner than an encoder's, because the next node can resume the relay
/// where it stopped.
#[must_use]
pub fn decide(claim: &Claim, me: NodeId, report_age_ms: Option<u64>, answer: HolderResponse) -> Decision {
    let holder = if claim.origin.node == me { "this node".to_owned() } else { format!("node {:x}", claim.origin.node) };
    let why = match answer {
        HolderResponse::Responded { .. } if claim.origin.kind() == OriginKind::Relay && claim.origin.node != me => {
            return Decision::Busy;
        }
        HolderResponse::Responded { has_source: true, source_idle_ms, epoch, .. } => {
            if source_idle_ms < SOURCE_STALLED_MS {
                return Decision::Busy;
            }
            format!("the source at {holder} (epoch {epoch}) sent nothing for {source_idle_ms} ms")
        }
        HolderResponse::Responded { has_source: false, .. } => format!("{holder} no longer has a source"),
        HolderResponse::Exited => format!("{holder} has exited"),
        HolderResponse::NoResponse { waited_ms } => {
            if waited_ms < response_timeout_ms(report_age_ms.filter(|_| claim.origin.kind() != OriginKind::Relay)) {
                return Decision::Retry;
            }
            format!("{holder} did not respond for {waited_ms} ms")
        }
    };
    take_over(claim, why).unwrap_or(Decision::Busy)
}

/// `None` if the claim must be left alone, because its epoch is outside the range of etcd revisions.
pub(crate) fn take_over(present: &Claim, why: String) -> Option<Decision> {
    Revision::try_from(present.epoch).is_ok().then_some(Decision::TakeOver { why })
}

/// Decides whether a fallback or a waiting source takes over when listeners' buffers are running out. The timeouts are
/// shorter than in [`decide`]. That is safe because a source that was merely slow stays connected, and its priority
/// lets it take the mount back. `log_epoch` is the epoch of this node's newest frame.
#[must_use]
pub fn by_urgency(present: &Claim, newcomer: &Origin, log_epoch: u64, answer: HolderResponse) -> Option<Decision> {
    // The holder starts the fallback for a stalled source. After a fork, this node's listeners may run dry before that.
    // Two holders are exempt: a fallback ends a fork even without audio, and an HLS relay is idle between segments.
    let is_stranded =
        |holder_epoch| !present.origin.rules().is_pulled && holder_epoch == present.epoch && log_epoch > holder_epoch;
    let why = match answer {
        HolderResponse::NoResponse { waited_ms } if waited_ms >= millis(RESPONSE_TIME) => {
            format!("its node did not respond for {waited_ms} ms")
        }
        HolderResponse::Responded { has_source: true, source_idle_ms, epoch, .. }
            if source_idle_ms >= millis(SENDING_WITHIN) && (!newcomer.is_stand_in() || is_stranded(epoch)) =>
        {
            format!("its source sent nothing for {source_idle_ms} ms")
        }
        _ => return None,
    };
    take_over(present, why)
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{FALLBACK_PRIORITY, RELAY_PRIORITY};

    use super::*;

    fn claim_of_node_2(priority: i32) -> Claim {
        Claim { epoch: 17, origin: Origin { node: 2, priority, ..Origin::default() }.into() }
    }

    /// Regression test: a standby encoder that kept retrying took the mount of a DJ whose node was being upgraded.
    #[test]
    fn only_an_encoders_claim_outlives_a_restart_and_only_against_others() {
        let of = |source: &str, priority| Origin {
            source: source.into(),
            user_agent: "butt".into(),
            priority,
            ..Origin::default()
        };
        let newcomers = [of("b", 0), of("a", 0), of("b", FALLBACK_PRIORITY)];
        assert_eq!(newcomers.map(|newcomer| outlives_restart(&of("a", 0), &newcomer)), [true, false, false]);
        assert!(!outlives_restart(&of("a", RELAY_PRIORITY), &of("b", RELAY_PRIORITY)));
    }

    /// Regression test: a DJ whose network failed for a second was locked out by their own dead connection.
    #[test]
    fn reconnecting_encoder_is_recognized() {
        let origin =
            |source: &str, agent: &str| Origin { source: source.into(), user_agent: agent.into(), ..Origin::default() };
        let holder = origin("192.0.2.7", "butt 1.47");
        assert!(may_be_reconnect(&holder, &holder));
        assert!(!may_be_reconnect(&holder, &origin("192.0.2.8", "butt 1.47")));
        assert!(!may_be_reconnect(&holder, &origin("192.0.2.7", "Mixxx")));
        assert!(may_be_reconnect(&origin("192.0.2.7", ""), &origin("192.0.2.7", "")));
        assert!(!may_be_reconnect(&holder, &Origin { dj: "anna".into(), ..holder.clone() }));
    }

    #[test]
    fn data_that_a_holder_reads_after_its_pause_shows_no_working_source() {
        let (ms, mut wait) = (Duration::from_millis, HolderWait::new(Duration::ZERO));
        let idle_for =
            |source_idle_ms| HolderResponse::Responded { has_source: true, source_idle_ms, epoch: 17, priority: None };
        let no_response = |waited_ms| HolderResponse::NoResponse { waited_ms };
        assert_eq!(wait.record(ms(1_500), no_response(0)), no_response(1_500));
        assert_eq!(wait.record(ms(2_000), idle_for(0)), idle_for(0));
        assert!(wait.is_source_idle(ms(1_600), idle_for(0)) && wait.is_source_idle(ms(2_500), idle_for(450)));
        assert!(!wait.is_source_idle(ms(2_500), idle_for(20)), "the holder is still sending");
        assert!(!wait.is_source_idle(ms(2_500), HolderResponse::Exited));
        assert_eq!(wait.record(ms(3_000), no_response(0)), no_response(1_000));
    }

    #[test]
    fn relay_is_taken_over_quickly_but_only_from_a_dead_node() {
        let claim = claim_of_node_2(RELAY_PRIORITY);
        let decide = |me, answer| decide(&claim, me, Some(100), answer);
        let answered =
            |has_source| HolderResponse::Responded { has_source, source_idle_ms: 9_000, epoch: 17, priority: None };
        assert_eq!((decide(1, answered(true)), decide(1, answered(false))), (Decision::Busy, Decision::Busy));
        assert_eq!(decide(1, HolderResponse::NoResponse { waited_ms: 500 }), Decision::Retry);
        for (me, answer) in
            [(1, HolderResponse::NoResponse { waited_ms: 1_000 }), (1, HolderResponse::Exited), (2, answered(false))]
        {
            assert!(matches!(decide(me, answer), Decision::TakeOver { .. }), "{answer:?}");
        }
        assert!(
            by_priority(&claim, &Origin { priority: -100, ..Origin::default() }).is_some(),
            "every encoder outranks a relay"
        );
    }

    #[test]
    fn decision_depends_on_response_and_report_age() {
        let claim = claim_of_node_2(0);
        let answered = |has_source, source_idle_ms| HolderResponse::Responded {
            has_source,
            source_idle_ms,
            epoch: 17,
            priority: None,
        };
        let no_response = |waited_ms| HolderResponse::NoResponse { waited_ms };
        let (busy, again, over) = ("busy", "again", "over");
        for (age, answer, wanted) in [
            (Some(100), answered(true, 0), busy),
            (Some(100), answered(true, 2_999), busy),
            (Some(100), answered(true, 3_000), over),
            (Some(100), answered(false, 0), over),
            (Some(9_000), answered(true, 0), busy),
            (Some(100), HolderResponse::Exited, over),
            // A stall of half a second must not cost a working source its mount.
            (Some(100), no_response(500), again),
            (Some(100), no_response(2_999), again),
            (Some(100), no_response(3_000), over),
            // The requesting node has just resumed or started.
            (Some(9_000), no_response(500), again),
            (None, no_response(500), again),
            (Some(9_000), no_response(1_000), over),
            (None, no_response(1_000), over),
        ] {
            let found = match decide(&claim, 1, age, answer) {
                Decision::Busy => busy,
                Decision::Retry => again,
                Decision::TakeOver { why } => {
                    assert!(why.contains("node 2"), "{why}");
                    over
                }
                Decision::Free => panic!("{age:?} {answer:?}"),
            };
            assert_eq!(found, wanted, "{age:?} {answer:?}");
        }
        let endless = Claim { epoch: u64::MAX, ..claim };
        assert_eq!(decide(&endless, 1, None, HolderResponse::Exited), Decision::Busy);
    }

    #[test]
    fn urgent_takeover_needs_an_unreachable_node_or_an_idle_source() {
        let (present, waiting) = (Claim { epoch: 7, origin: Origin::default().into() }, Origin::default());
        let fallback = Origin { priority: FALLBACK_PRIORITY, ..Origin::default() };
        let idle =
            |source_idle_ms| HolderResponse::Responded { has_source: true, source_idle_ms, epoch: 7, priority: None };
        let answers = [
            idle(50),
            idle(1_000),
            HolderResponse::NoResponse { waited_ms: 20 },
            HolderResponse::NoResponse { waited_ms: 500 },
        ];
        let takes_over =
            |newcomer, epoch| answers.map(|answer| by_urgency(&present, newcomer, epoch, answer).is_some());
        assert_eq!(takes_over(&waiting, present.epoch), [false, true, false, true]);
        assert_eq!(takes_over(&fallback, present.epoch), [false, false, false, true]);
        assert_eq!(takes_over(&fallback, present.epoch + 1), [false, true, false, true], "after a fork");
        for (epoch, priority) in [(6, 0), (7, FALLBACK_PRIORITY), (7, RELAY_PRIORITY)] {
            let present = Claim { epoch, origin: Origin { priority, ..Origin::default() }.into() };
            assert_eq!(by_urgency(&present, &fallback, 8, idle(1_000)), None, "{present:?}");
        }
    }

    #[test]
    fn a_senders_latest_connection_has_the_mount_at_once() {
        let of = |id, turn| Origin { sender: Some(autoradio_machine::SenderTurn { id, turn }), ..Origin::default() };
        let present = Claim { epoch: 7, origin: of(1, 5).into() };
        assert!(matches!(by_turn(&present, &of(1, 6)), Some(Decision::TakeOver { .. })));
        assert_eq!(by_turn(&present, &of(1, 4)), Some(Decision::Busy));
        for other in [of(1, 5), of(2, 6), Origin { dj: "anna".into(), ..of(1, 6) }, Origin::default()] {
            assert_eq!(by_turn(&present, &other), None, "{other:?}");
        }
    }

    #[test]
    fn source_replaces_a_lower_one_whose_claim_is_unknown() {
        let present = Claim { epoch: 5, origin: Origin::default().into() };
        let takes_over = |own, priority, epoch| {
            let response = HolderResponse::Responded { has_source: true, source_idle_ms: 0, epoch, priority };
            by_reported_priority(&present, &Origin { priority: own, ..Origin::default() }, response).is_some()
        };
        assert_eq!([0, 3, 5, 7].map(|epoch| takes_over(0, Some(FALLBACK_PRIORITY), epoch)), [true, false, false, true]);
        assert_eq!([Some(0), Some(10), None].map(|priority| takes_over(10, priority, 7)), [true, false, false]);
        assert!(!takes_over(FALLBACK_PRIORITY, Some(FALLBACK_PRIORITY), 7));
        assert!(!takes_over(RELAY_PRIORITY, Some(FALLBACK_PRIORITY), 7));
    }
}
