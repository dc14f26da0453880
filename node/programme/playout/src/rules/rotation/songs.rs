//! Chooses songs: those that people have added or requested, and those of the playlists and clocks that are due.

use std::cell::LazyCell;

use autoradio_machine::library::{ListenerRequest, NamedPlaylist};

use super::{Circumstances, Pick, Rotation, inserts::Start, listener_request_entry_id, request_entry_id};
use crate::rules::{
    lists::{Leniency, Music},
    programme::Origin,
    repeats::{Play, Rule, Rules},
    shuffle::length_ms,
};

/// A request waits for at most this long for the distances between tracks, artists and albums. It is the default for artists.
const REQUEST_WAIT_MS: u64 = 30 * 60_000;

impl Rotation {
    /// The next added track, if it is one that was moved in the queue, or one that was not.
    pub(super) fn added<'a>(&mut self, circumstances: &Circumstances<'a, '_>, is_moved: bool) -> Option<Pick<'a>> {
        let Circumstances { lists, edits, start_ms, takes_requests, .. } = *circumstances;
        let waiting = edits.requests.iter().filter(|request| takes_requests && request.number > self.request);
        let playable = waiting.filter_map(|request| Some((request, lists.track(request.track, start_ms)?)));
        let (request, track) =
            playable.min_by_key(|(request, _)| request.number).filter(|(it, _)| it.playlist.is_some() == is_moved)?;
        self.request = request.number;
        let list = request.playlist.as_ref().and_then(|name| lists.get(name));
        if let Some((name, _)) = list {
            self.cursor(name).take_early(request.track);
        }
        Some(Pick { list, ..Pick::new(Origin::Added, request_entry_id(request.number), request.track, track) })
    }

    /// A playlist's next song. A song that was moved in the queue or requested takes its place, so that inserts and the
    /// steps of a clock keep theirs.
    fn song<'a>(
        &mut self,
        list: NamedPlaylist<'a>,
        circumstances: &Circumstances<'a, '_>,
        songs: &[Play],
        stretch: usize,
    ) -> Option<Pick<'a>> {
        self.added(circumstances, true)
            .or_else(|| self.requested(list, circumstances, songs, stretch))
            .or_else(|| self.take(list, circumstances, songs, stretch))
    }

    /// The oldest request of a listener that may play instead of the next song of `list`.
    fn requested<'a>(
        &mut self,
        list: NamedPlaylist<'a>,
        circumstances: &Circumstances<'a, '_>,
        plays: &[Play],
        stretch: usize,
    ) -> Option<Pick<'a>> {
        let Circumstances { lists, edits, start_ms, takes_requests, .. } = *circumstances;
        let is_waiting = |request: &&ListenerRequest| {
            takes_requests
                && !self.granted.contains(&request.time_ms)
                && start_ms < request.time_ms + ListenerRequest::TIMEOUT_MS
                && !lists.members.is_insert(request.track)
        };
        let instead = LazyCell::new(|| self.clone().take(list, circumstances, plays, stretch));
        let (request, track, own) = edits.listener_requests.iter().filter(is_waiting).find_map(|request| {
            let (track, own) = (lists.track(request.track, start_ms)?, lists.granting(request, start_ms)?);
            let rules = Rules { playlist: own.1, plays };
            let is_overdue = start_ms >= request.time_ms + REQUEST_WAIT_MS;
            let is_relaxed = |rule: Rule| {
                (is_overdue && rule != Rule::UsLimits)
                    || instead.as_ref().is_some_and(|it| rules.broken_by(it.id, it.track, true).contains(&rule))
            };
            rules.broken_by(request.track, track, true).into_iter().all(is_relaxed).then_some((request, track, own))
        })?;
        self.granted.push(request.time_ms);
        let entry_id = listener_request_entry_id(request.time_ms);
        Some(Pick { list: Some(own), ..Pick::new(Origin::Request, entry_id, request.track, track) })
    }

    /// Whether a playlist of recorded programmes has played all that fits into its present slot or show.
    fn is_spent<'a>(&self, list: NamedPlaylist<'a>, at: &Circumstances<'a, '_>) -> bool {
        if !list.1.clock.is_empty() {
            let steps = || at.lists.library().steps(list.1).filter(|step| !step.1.is_insert());
            return steps().next().is_some() && steps().all(|step| self.is_spent(step, at));
        }
        let aired = at.programme_time(list).and_then(|time| Some((self.cursors.get(list.0)?.aired_in(&time)?, time)));
        let Some((aired, time)) = aired else { return false };
        let starts_in_time = |next: Pick<'_>| at.start_ms + length_ms(next.track) / 3 < time.end;
        aired.tracks >= at.lists.tracks(list, at.start_ms).members.len()
            || !self.clone().take(list, at, &self.plays(at.lists.library(), true), 1).is_some_and(starts_in_time)
    }

    /// The show's playlist, or else the mount's music.
    fn music<'a>(&self, at: &Circumstances<'a, '_>) -> Option<Music<'a>> {
        let of_mount = || at.lists.music_without(at.start_ms, &|list| self.is_spent(list, at));
        let Some(name) = at.show.and_then(|show| show.playlist.as_ref()) else { return Some(of_mount()) };
        let of_show = at.lists.show_music(name, at.start_ms)?;
        let rest = of_show.shares.iter().all(|share| self.is_spent(share.list, at)).then(of_mount);
        Some(rest.filter(|rest| rest.shares.iter().any(|share| !share.list.1.is_insert())).unwrap_or(of_show))
    }

    /// The next track of the show's playlist, or of the playlists that are due. Those take turns by their weights.
    pub(super) fn rotate<'a>(&mut self, circumstances: &Circumstances<'a, '_>, songs: &[Play]) -> Option<Pick<'a>> {
        let Music { shares, leniency } = self.music(circumstances)?;
        for share in &shares {
            self.cursor(share.list.0).credit += i64::from(share.weight);
        }
        let share = *shares.iter().min_by_key(|share| -self.cursor(share.list.0).credit)?;
        let weights: u32 = shares.iter().map(|share| share.weight).sum();
        self.cursor(share.list.0).credit -= i64::from(weights);
        let (list, stretch) = (share.list, (weights / share.weight) as usize);
        if !list.1.clock.is_empty() {
            self.clock_step(list, leniency, circumstances, songs, stretch)
        } else if list.1.is_insert() {
            self.take(list, circumstances, &self.plays(circumstances.lists.library(), false), stretch)
        } else {
            self.song(list, circumstances, songs, stretch)
        }
    }

    /// Plays a clock's next step, and passes over those that have nothing to play. If an insert must wait, the next
    /// step of songs fills in, and the clock keeps its place.
    fn clock_step<'a>(
        &mut self,
        clock: NamedPlaylist<'a>,
        leniency: Leniency,
        circumstances: &Circumstances<'a, '_>,
        songs: &[Play],
        stretch: usize,
    ) -> Option<Pick<'a>> {
        let (Circumstances { lists, start_ms, .. }, names) = (*circumstances, &clock.1.clock);
        let (first, mut is_waiting) = (self.playing_cursor(clock, circumstances).step, false);
        // A spent clock plays only if the mount has nothing else.
        let is_ready = |step: &NamedPlaylist<'a>| !step.1.is_insert() && lists.is_ready(*step, start_ms, leniency);
        let is_all_spent =
            lists.library().steps(clock.1).filter(is_ready).all(|step| self.is_spent(step, circumstances));
        for at in (first..first + names.len()).map(|at| at % names.len()) {
            let Some(step) = lists.library().step(clock.1, &names[at]) else { continue };
            let pick = if !step.1.is_insert() {
                if !lists.is_ready(step, start_ms, leniency) || (!is_all_spent && self.is_spent(step, circumstances)) {
                    continue;
                }
                let song_steps = lists.library().steps(clock.1).filter(|(_, playlist)| !playlist.is_insert()).count();
                let stretch = stretch * song_steps / names.iter().filter(|name| *name == step.0).count();
                self.song(step, circumstances, songs, stretch)?
            } else if is_waiting || !lists.is_due(step, start_ms) {
                continue;
            } else {
                match self.start_if_it_fits(step, None, circumstances) {
                    Start::Playing(pick) => pick,
                    Start::Empty => continue,
                    Start::Deferred => {
                        is_waiting = true;
                        continue;
                    }
                }
            };
            if !is_waiting {
                self.cursor(clock.0).step = at + 1;
            }
            return Some(Pick { clock: pick.clock.or(Some(clock.0)), ..pick });
        }
        None
    }
}
