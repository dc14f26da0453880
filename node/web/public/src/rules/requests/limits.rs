//! The limits on requests. They are judged from the replicated list, so they hold across nodes.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::library::{Library, ListenerRequest, QueueEdits, TrackId};
use autoradio_playout::exceeds_us_limits;

use super::Refusal;

/// The shortest time between two requests from one address. It is AzuraCast's default.
pub(crate) const INTERVAL_MS: u64 = 5 * 60_000;
/// One address cannot fill the list.
pub(crate) const WAITING_PER_LISTENER_MAX: usize = 3;
/// Ten songs last about 40 minutes, so the last one still plays soon.
pub(crate) const WAITING_MAX: usize = 10;

/// What a mount's playout has played.
#[derive(Clone, Debug, Default)]
pub(crate) struct Playback {
    /// The track that is on air.
    pub(crate) current: Option<TrackId>,
    /// The times of the requests that have begun to play.
    pub(crate) granted: Vec<u64>,
    /// The time since each recent song began.
    pub(crate) ages_ms: BTreeMap<TrackId, u64>,
}

impl Playback {
    fn awaits(&self, request: &ListenerRequest, now_ms: u64) -> bool {
        now_ms.saturating_sub(request.time_ms) < ListenerRequest::TIMEOUT_MS && !self.granted.contains(&request.time_ms)
    }
}

/// A request that has not been accepted yet.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) track: TrackId,
    /// The shortest time between two plays of the track.
    pub(crate) repeat_ms: u64,
    /// Whether one of the due playlists keeps the US limits.
    pub(crate) has_us_limits: bool,
    /// As in [`ListenerRequest::listener`].
    pub(crate) listener: u64,
    /// The requested tracks that are not offered now. They wait for another daypart, so they must not fill the list.
    pub(crate) paused: BTreeSet<TrackId>,
}

impl Candidate {
    /// Checks the limit that does not depend on what has played.
    pub(crate) fn check_interval(&self, list: &[ListenerRequest], now_ms: u64) -> Result<(), Refusal> {
        let last = list.iter().rfind(|request| request.listener == self.listener);
        match last.map_or(0, |last| INTERVAL_MS.saturating_sub(now_ms.saturating_sub(last.time_ms))) {
            0 => Ok(()),
            wait_ms => Err(Refusal::TooSoon { wait_ms }),
        }
    }

    /// Returns the list with this request, and without those that neither playout nor a limit still needs.
    pub(crate) fn add_to(
        &self,
        list: &[ListenerRequest],
        playback: &Playback,
        now_ms: u64,
    ) -> Result<Vec<ListenerRequest>, Refusal> {
        self.check_interval(list, now_ms)?;
        let age_ms = |request: &ListenerRequest| now_ms.saturating_sub(request.time_ms);
        let is_waiting = |request: &ListenerRequest| playback.awaits(request, now_ms);
        let waiting: Vec<_> = list.iter().filter(|it| is_waiting(it) && !self.paused.contains(&it.track)).collect();
        if waiting.iter().any(|request| request.track == self.track) {
            return Err(Refusal::AlreadyRequested);
        }
        self.check_repeat(playback)?;
        if waiting.iter().filter(|request| request.listener == self.listener).count() >= WAITING_PER_LISTENER_MAX {
            return Err(Refusal::TooManyOwn);
        }
        let mut kept: Vec<_> = list.iter().copied().filter(|it| is_waiting(it) || age_ms(it) < INTERVAL_MS).collect();
        if waiting.len() >= WAITING_MAX || kept.len() >= QueueEdits::LENGTH_MAX {
            return Err(Refusal::ListFull);
        }
        // The time identifies a request, and another node's clock may have been ahead.
        let earlier = list.iter().map(|request| request.time_ms).chain(playback.granted.iter().copied());
        let time_ms = earlier.map(|time_ms| time_ms.saturating_add(1)).fold(now_ms, u64::max);
        kept.push(ListenerRequest { time_ms, track: self.track, listener: self.listener });
        Ok(kept)
    }

    /// Playout never exceeds the US limits for a request, so that one could wait for hours.
    pub(crate) fn check_us_limits(
        &self,
        library: &Library,
        list: &[ListenerRequest],
        playback: &Playback,
        now_ms: u64,
    ) -> Result<(), Refusal> {
        let waiting = list.iter().filter(|request| playback.awaits(request, now_ms)).map(|request| (request.track, 0));
        let others = playback.ages_ms.iter().map(|(id, age_ms)| (*id, *age_ms)).chain(waiting);
        let others = others.filter_map(|(id, age_ms)| Some((&**library.tracks.get(&id)?, age_ms)));
        let track = library.tracks.get(&self.track).filter(|_| self.has_us_limits);
        if track.is_some_and(|track| exceeds_us_limits(track, others)) { Err(Refusal::PlayedOften) } else { Ok(()) }
    }

    fn check_repeat(&self, playback: &Playback) -> Result<(), Refusal> {
        if playback.current == Some(self.track) {
            return Err(Refusal::PlayingNow);
        }
        match playback.ages_ms.get(&self.track).map_or(0, |age_ms| self.repeat_ms.saturating_sub(*age_ms)) {
            0 => Ok(()),
            wait_ms => Err(Refusal::PlayedRecently { wait_ms }),
        }
    }
}
