//! Remembers what has recently failed on this node, so that the programme goes on without it. This module does no IO.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_machine::library::TrackId;
use tokio::time::Instant;

/// A track that has failed is passed over for this long.
const TRACK_RETRY: Duration = Duration::from_secs(60);
/// After the encoder or the disk has failed, another node prepares the programme for this long.
const ENCODER_RETRY: Duration = Duration::from_secs(20);
/// If this many tracks fail in a row, their holder is probably down, and only tracks on this node are chosen.
const FAILURES_MAX: usize = 2;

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

#[derive(Default)]
pub(crate) struct Trouble {
    /// When each track failed, and the message for the status.
    tracks: BTreeMap<TrackId, (Instant, String)>,
    in_a_row: usize,
    local: Option<(Instant, BTreeSet<TrackId>)>,
    encoder: Option<(Instant, String)>,
}

impl Trouble {
    /// Returns whether the caller should pass this node's tracks to [`Self::restrict_to`].
    pub(crate) fn track_failed(&mut self, id: TrackId, message: String, now: Instant) -> bool {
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

    pub(crate) fn encoder_failed(&mut self, message: String, now: Instant) {
        self.encoder = Some((now, message));
    }

    /// Whether even the tracks on this node fail, so that further attempts should be spaced out.
    pub(crate) fn keeps_failing(&self) -> bool {
        self.in_a_row > 2 * FAILURES_MAX
    }

    pub(crate) fn succeeded(&mut self) {
        (self.in_a_row, self.encoder) = (0, None);
    }

    /// Forgets the failures that are due for another attempt. That of the encoder is still shown until one succeeds.
    pub(crate) fn playable(&mut self, now: Instant) -> Playable {
        self.tracks.retain(|_, (at, _)| now < *at + TRACK_RETRY);
        self.local.take_if(|(at, _)| now >= *at + TRACK_RETRY);
        Playable { failed: self.tracks.keys().copied().collect(), only: self.local.as_ref().map(|(_, it)| it.clone()) }
    }

    pub(crate) fn can_encode(&self, now: Instant) -> bool {
        self.encoder.as_ref().is_none_or(|(at, _)| now >= *at + ENCODER_RETRY)
    }

    /// The most important failure.
    pub(crate) fn message(&self) -> Option<&str> {
        self.encoder.iter().chain(self.tracks.values().max_by_key(|(at, _)| *at)).map(|(_, it)| it.as_str()).next()
    }
}
