//! Remembers what has recently failed on this node, so that the programme goes on without it. This module does no IO.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_machine::{NodeId, library::TrackId};
use tokio::time::Instant;

use crate::rules::EncoderState;

/// A track that has failed is passed over for this long. After a run has failed or was late, another node prepares the
/// programme for this long.
const RETRY: Duration = Duration::from_secs(60);
/// A track that is ordered for a time would miss it after that long, so it gets one earlier attempt.
const TIMED_RETRY: Duration = Duration::from_secs(5);
/// If this many tracks fail in a row, their holder is probably down, and only tracks on this node are chosen.
const FAILURES_MAX: usize = 2;
/// The pause before the next run grows by the first time with each failure in a row, up to the second.
const PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(10));

/// The tracks that can play.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Playable {
    failed: BTreeSet<TrackId>,
    only: Option<BTreeSet<TrackId>>,
}

impl Playable {
    pub(crate) fn contains(&self, id: TrackId) -> bool {
        !self.failed.contains(&id) && self.only.as_ref().is_none_or(|only| only.contains(&id))
    }
}

/// The tracks that this node could not read or decode.
#[derive(Default)]
pub(crate) struct TrackTrouble {
    /// When each track failed, and the message for the status.
    tracks: BTreeMap<TrackId, (Instant, String)>,
    /// When the tracks that get an earlier attempt first failed.
    timed: BTreeMap<TrackId, Instant>,
    in_a_row: usize,
    local: Option<(Instant, BTreeSet<TrackId>)>,
    /// The digest of the reachable audio when all tracks were last tried again.
    retried_with: Option<u64>,
    /// The nodes that were alive at the last check.
    alive: Vec<NodeId>,
    /// When each node's return caused a retry, within the last [`RETRY`].
    returns: BTreeMap<NodeId, Instant>,
}

impl TrackTrouble {
    /// Returns whether the caller should pass this node's tracks to [`Self::restrict_to`].
    pub(crate) fn failed(&mut self, id: TrackId, message: String, is_timed: bool, now: Instant) -> bool {
        if is_timed {
            self.timed.entry(id).or_insert(now);
        }
        self.tracks.insert(id, (now, message));
        self.in_a_row += 1;
        self.in_a_row >= FAILURES_MAX && self.local.is_none()
    }

    pub(crate) fn restrict_to(&mut self, local: BTreeSet<TrackId>, now: Instant) {
        self.local = Some((now, local)).filter(|(_, local)| local.iter().any(|id| !self.tracks.contains_key(id)));
    }

    /// Lifts the restriction, because the playlists have none of this node's tracks.
    pub(crate) fn try_all(&mut self) {
        self.local = None;
    }

    /// Forgets all failures if a node has returned. Its tracks would otherwise miss their times for another minute.
    /// Each node causes one retry per [`RETRY`], so that a flapping node cannot keep interrupting the tracks that work.
    pub(crate) fn retry_if_node_returned(&mut self, alive: &[NodeId], now: Instant) {
        self.returns.retain(|_, at| now < *at + RETRY);
        let is_back = |node: &&NodeId| !self.alive.contains(node) && !self.returns.contains_key(node);
        let returned: Vec<_> = alive.iter().filter(is_back).map(|node| (*node, now)).collect();
        if !returned.is_empty() && (!self.tracks.is_empty() || self.local.is_some()) {
            self.returns.extend(returned);
            self.forget_failures();
        }
        alive.clone_into(&mut self.alive);
    }

    /// Forgets all failures if the reachable audio has changed, as it does during a restore.
    pub(crate) fn retry_if_changed(&mut self, digest: impl FnOnce() -> u64) {
        if self.tracks.is_empty() {
            return;
        }
        let retried_with = Some(digest());
        if retried_with != self.retried_with {
            self.retried_with = retried_with;
            self.forget_failures();
        }
    }

    fn forget_failures(&mut self) {
        self.tracks.clear();
        self.timed.clear();
        self.in_a_row = 0;
        self.local = None;
    }

    /// Attempts are spaced out if even the tracks on this node fail.
    pub(crate) fn may_start(&self, now: Instant) -> bool {
        self.in_a_row <= 2 * FAILURES_MAX || self.tracks.values().all(|(at, _)| now >= *at + PAUSE.0)
    }

    pub(crate) fn succeeded(&mut self) {
        self.in_a_row = 0;
    }

    /// Forgets the failures that are due for another attempt.
    pub(crate) fn playable(&mut self, now: Instant) -> Playable {
        self.tracks.retain(|id, (at, _)| now < *at + if self.timed.get(id) == Some(at) { TIMED_RETRY } else { RETRY });
        self.timed.retain(|_, at| now < *at + RETRY);
        self.local.take_if(|(at, _)| now >= *at + RETRY);
        Playable { failed: self.tracks.keys().copied().collect(), only: self.local.as_ref().map(|(_, it)| it.clone()) }
    }

    /// The latest failure.
    pub(crate) fn message(&self) -> Option<&str> {
        self.tracks.values().max_by_key(|(at, _)| *at).map(|(_, message)| message.as_str())
    }
}

/// The runs of one mount that have failed or were late.
#[derive(Default)]
pub(crate) struct EncoderTrouble {
    last: Option<(Instant, EncoderState)>,
    /// The reason for `last`, until a run succeeds.
    cause: Option<String>,
    in_a_row: u32,
    paused_until: Option<Instant>,
}

impl EncoderTrouble {
    /// Returns whether the run before has failed too.
    pub(crate) fn failed(&mut self, cause: String, now: Instant) -> bool {
        self.last = Some((now, EncoderState::Failing));
        self.cause = Some(cause);
        self.paused_until = Some(now + PAUSE.0.saturating_mul(self.in_a_row).min(PAUSE.1));
        self.in_a_row = self.in_a_row.saturating_add(1);
        self.in_a_row > 1
    }

    pub(crate) fn note_late(&mut self, cause: &str, now: Instant) {
        self.last = Some((now, EncoderState::Late));
        self.cause = Some(cause.into());
    }

    /// The state stays as it is, so that two slow nodes do not take turns with every segment.
    pub(crate) fn succeeded(&mut self) {
        *self = Self { last: self.last, ..Self::default() };
    }

    pub(crate) fn may_start(&self, now: Instant) -> bool {
        self.paused_until.is_none_or(|until| now >= until)
    }

    pub(crate) fn state(&self, now: Instant) -> EncoderState {
        self.last.filter(|(at, _)| now < *at + RETRY).map_or(EncoderState::Ready, |(_, state)| state)
    }

    pub(crate) fn cause(&self, now: Instant) -> Option<&str> {
        self.cause.as_deref().filter(|_| self.state(now) != EncoderState::Ready)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tracks_are_tried_again_once_for_each_change_of_the_reachable_audio() {
        let (mut trouble, now, id) = (TrackTrouble::default(), Instant::now(), TrackId(1));
        let is_retried = [7, 7, 8, 8].map(|digest| {
            trouble.failed(id, String::new(), false, now);
            trouble.retry_if_changed(|| digest);
            trouble.playable(now).contains(id)
        });
        assert_eq!(is_retried, [true, false, true, false]);
    }

    #[test]
    fn tracks_are_tried_again_when_a_node_returns_but_not_when_one_dies() {
        let (mut trouble, now, id) = (TrackTrouble::default(), Instant::now(), TrackId(1));
        trouble.retry_if_node_returned(&[1, 2, 3], now);
        trouble.failed(id, String::new(), false, now);
        trouble.restrict_to([TrackId(2)].into(), now);
        let is_retried = [&[1, 2][..], &[1], &[1, 3]].map(|alive| {
            trouble.retry_if_node_returned(alive, now);
            trouble.playable(now).contains(id)
        });
        assert_eq!(is_retried, [false, false, true]);
    }

    #[test]
    fn flapping_node_causes_one_retry_a_minute() {
        let (mut trouble, start, id) = (TrackTrouble::default(), Instant::now(), TrackId(1));
        trouble.retry_if_node_returned(&[1], start);
        let is_retried = [(0, 2), (15, 2), (30, 3), (45, 2), (60, 2)].map(|(second, node)| {
            let now = start + Duration::from_secs(second);
            trouble.retry_if_node_returned(&[1], now);
            trouble.failed(id, String::new(), false, now);
            trouble.retry_if_node_returned(&[1, node], now);
            trouble.playable(now).contains(id)
        });
        assert_eq!(is_retried, [true, false, true, false, true]);
    }

    #[test]
    fn timed_track_gets_one_early_attempt() {
        let (mut trouble, start, id) = (TrackTrouble::default(), Instant::now(), TrackId(1));
        let at = |seconds| start + Duration::from_secs(seconds);
        trouble.failed(id, String::new(), true, at(0));
        assert_eq!([4, 5].map(|second| trouble.playable(at(second)).contains(id)), [false, true]);
        trouble.failed(id, String::new(), true, at(6));
        assert_eq!([20, 66].map(|second| trouble.playable(at(second)).contains(id)), [false, true]);
    }
}
