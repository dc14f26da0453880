//! Chooses what plays at a time or after some songs: inserts, breaks and pins.

use std::ops::Range;

use autoradio_machine::library::{InsertRule, NamedPlaylist, PlaylistName, QueueEdits, TrackId};
use autoradio_placement::reports::song::airing_entry_id;
use serde::{Deserialize, Serialize};

use super::{Circumstances, Pick, Rotation, pin_entry_id};
use crate::rules::{
    lists::{Lists, times_on_return},
    programme::Origin,
    shuffle::length_ms,
};

/// Something that is ordered for a second starts up to this much earlier, because no song fits into that time.
pub(in crate::rules) const EARLY_MS: u64 = 500;
/// The estimate of an entry's start can change by this much between two choices, mostly through overlaps.
const START_ERROR_MS: u64 = 20_000;
/// An insert still airs after playout was interrupted for up to this long.
const INTERRUPTION_MS: u64 = 5 * 60_000;
/// An insert waits if it would overrun something that starts on the second within this time. One that is longer might
/// never fit, so it delays the other.
const DEFERRAL_MS: u64 = 10 * 60_000;
/// Shuffling avoids a song that would end within this time before a show, or something that starts on the second.
const FRAGMENT_MS: u64 = 25_000;
/// The rest of a break is given up this long after the end of its last step.
const BREAK_TIMEOUT_MS: u64 = INTERRUPTION_MS;

/// How well the time of an entry is known.
#[derive(Clone, Copy)]
pub(in crate::rules) enum Timing {
    /// Playout is off air, and may return at any time.
    Waiting {
        /// The next time at which a waiting DJ or relay may take over.
        handover_ms: Option<u64>,
    },
    /// The programme has no anchor, because nothing is ordered for a time.
    Unanchored,
    Anchored {
        /// The entry's start if it overlaps nothing.
        latest_start_ms: u64,
        /// The time at which a show will soon end the entry.
        show_ms: Option<u64>,
    },
}

/// The ordered times that may still be served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Window {
    /// All times up to this one were served or missed.
    since_ms: u64,
    /// The time of the last choice, and the rotation's clock then.
    chosen_ms: u64,
    clock_ms: u64,
}

/// A break that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Break {
    name: PlaylistName,
    /// The index of the next step.
    step: usize,
    due_ms: Option<u64>,
    /// The track of the last step, and when it ends.
    last: Option<(TrackId, u64)>,
}

pub(super) enum Start<'a> {
    Playing(Pick<'a>),
    /// It has no track.
    Empty,
    /// It would not end in time.
    Deferred,
}

impl Rotation {
    pub(super) fn open_window(&mut self, circumstances: &Circumstances<'_, '_>) {
        let now_ms = circumstances.start_ms;
        match circumstances.timing {
            Timing::Waiting { .. } => return,
            Timing::Unanchored => return self.window = None,
            Timing::Anchored { .. } => {}
        }
        let continued = self.window.filter(|window| {
            let expected_ms = window.chosen_ms + self.clock_ms.saturating_sub(window.clock_ms);
            (window.chosen_ms.saturating_sub(INTERRUPTION_MS)..=expected_ms + INTERRUPTION_MS).contains(&now_ms)
        });
        if continued.is_none() {
            // A wrong clock may have served times that are still to come.
            let served = self.cursors.values_mut().map(|cursor| &mut cursor.served_ms).chain([&mut self.pinned_ms]);
            served.filter(|ms| **ms > now_ms + INTERRUPTION_MS).for_each(|ms| *ms = 0);
        }
        let song_start_ms = now_ms.saturating_sub(self.clock_ms - self.song_ms + START_ERROR_MS);
        let since_ms = continued.map_or(song_start_ms, |window| window.since_ms);
        self.window = Some(Window { since_ms, chosen_ms: now_ms, clock_ms: self.clock_ms });
    }

    pub(super) fn close_window(&mut self) {
        if let Some(window) = &mut self.window {
            window.since_ms = window.since_ms.max(window.chosen_ms);
        }
    }

    /// The first time within `during` at which an insert or a pin starts on the second, and has not been served.
    /// `may_air` decides about a time, and is told whether it is a pin's.
    pub(in crate::rules) fn next_on_time_ms(
        &self,
        lists: &Lists<'_>,
        edits: &QueueEdits,
        during: Range<u64>,
        may_air: impl Fn(u64, bool) -> bool,
    ) -> Option<u64> {
        let airings = lists.airings.iter().filter(|(insert, _)| insert.1.on_time).filter_map(|(insert, times)| {
            let served_ms = self.cursors.get(insert.0).map_or(0, |cursor| cursor.served_ms);
            let is_removed =
                |ms| insert.1.clock.is_empty() && edits.dropped.contains(&airing_entry_id(insert.0, ms, 0));
            let rest = times[times.partition_point(|ms| *ms < during.start.max(served_ms + 1))..].iter().copied();
            rest.take_while(|ms| *ms < during.end)
                .find(|ms| may_air(*ms, false) && !is_removed(*ms) && lists.can_air(*insert, *ms))
        });
        let pins = edits.pins.iter().filter(|pin| pin.on_time && pin.time_ms > self.pinned_ms);
        let pins = pins.filter(|pin| during.contains(&pin.time_ms) && may_air(pin.time_ms, true));
        airings.chain(pins.filter(|pin| lists.track(pin.track, pin.time_ms).is_some()).map(|pin| pin.time_ms)).min()
    }

    /// The insert or pin whose time has come. Those that start on the second come first, and then the longest waiting.
    pub(super) fn timed<'a>(&mut self, at: &Circumstances<'a, '_>, is_deferring: &mut bool) -> Option<Pick<'a>> {
        let (since_ms, on_time_until_ms, waiting_until_ms) = match at.timing {
            Timing::Anchored { latest_start_ms, .. } => {
                (self.window?.since_ms, latest_start_ms + EARLY_MS, at.start_ms)
            }
            Timing::Waiting { handover_ms } => {
                let times = times_on_return(at.start_ms);
                let end_ms = handover_ms.map_or(times.end, |handover_ms| handover_ms.min(times.end));
                (times.start.saturating_sub(1), end_ms - 1, 0)
            }
            Timing::Unanchored => return None,
        };
        for (on_time, until_ms) in [(true, on_time_until_ms), (false, waiting_until_ms)] {
            let inserts = at.lists.airings.iter().filter(|(insert, _)| insert.1.on_time == on_time && at.has_inserts());
            // Of several times that have passed, only the last one airs, so that no spot plays twice in a row.
            let last_times = inserts.filter_map(|(insert, times)| {
                let due_ms = *times[..times.partition_point(|ms| *ms <= until_ms)].last()?;
                (due_ms > since_ms.max(self.cursor(insert.0).served_ms)).then_some((due_ms, *insert))
            });
            let mut waiting: Vec<_> = last_times.collect();
            waiting.sort_by_key(|(due_ms, _)| *due_ms);
            for (due_ms, insert) in waiting {
                let start = match on_time {
                    true => self.start(insert, Some(due_ms), at).map_or(Start::Empty, Start::Playing),
                    false => self.start_if_it_fits(insert, Some(due_ms), at),
                };
                match start {
                    Start::Playing(pick) => return Some(pick),
                    Start::Empty => {}
                    Start::Deferred => *is_deferring = true,
                }
            }
            if let Some(pick) = self.pin(at, on_time, since_ms, until_ms) {
                return Some(pick);
            }
        }
        None
    }

    /// Pins play in their order, so one that waits is given up for a later one that starts on the second.
    fn pin<'a>(&mut self, at: &Circumstances<'a, '_>, on_time: bool, since_ms: u64, until_ms: u64) -> Option<Pick<'a>> {
        let due = since_ms.max(self.pinned_ms) + 1..=until_ms;
        let mut pins = at.edits.pins.iter().filter(|pin| pin.on_time == on_time && due.contains(&pin.time_ms));
        let (pin, track) = pins.find_map(|pin| Some((pin, at.lists.track(pin.track, at.start_ms)?)))?;
        self.pinned_ms = pin.time_ms;
        let pick = Pick::new(Origin::Pin, pin_entry_id(pin.time_ms), pin.track, track);
        Some(Pick { is_insert: at.lists.members.is_insert(pin.track), due_ms: Some(pin.time_ms), ..pick })
    }

    /// The lengths of a song that would leave only a few seconds of another before a show, or something on the second.
    pub(super) fn awkward_lengths_ms(&self, at: &Circumstances<'_, '_>) -> Range<u64> {
        let Timing::Anchored { show_ms, .. } = at.timing else { return 0..0 };
        let soon = at.start_ms..at.start_ms + 2 * DEFERRAL_MS;
        let due_ms = self.next_on_time_ms(at.lists, at.edits, soon, |_, is_pin| is_pin || at.has_inserts());
        let left_ms = due_ms.into_iter().chain(show_ms).min().map_or(0, |end_ms| end_ms.saturating_sub(at.start_ms));
        left_ms.saturating_sub(FRAGMENT_MS)..left_ms
    }

    pub(super) fn count_song(&mut self, at: &Circumstances<'_, '_>) {
        for (name, playlist) in at.lists.own.iter().map(|share| share.list).filter(|_| at.has_inserts()) {
            if let Some(InsertRule::EverySongs(_)) = playlist.insert {
                self.cursor(name).songs = self.cursor(name).songs.saturating_add(1);
            }
        }
    }

    /// The first insert for which enough songs have played.
    pub(super) fn counted_insert<'a>(&mut self, at: &Circumstances<'a, '_>) -> Option<Pick<'a>> {
        for insert in at.lists.own.iter().map(|share| share.list).filter(|_| at.has_inserts()) {
            if let Some(InsertRule::EverySongs(songs)) = insert.1.insert
                && self.cursor(insert.0).songs >= songs
                && at.lists.is_due(insert, at.start_ms)
                && let Start::Playing(pick) = self.start_if_it_fits(insert, None, at)
            {
                return Some(pick);
            }
        }
        None
    }

    /// Starts an insert or a break, unless it would still play when a show or something on the second begins.
    pub(super) fn start_if_it_fits<'a>(
        &mut self,
        insert: NamedPlaylist<'a>,
        due_ms: Option<u64>,
        at: &Circumstances<'a, '_>,
    ) -> Start<'a> {
        if let Timing::Anchored { latest_start_ms, show_ms } = at.timing {
            let soon = at.start_ms..show_ms.unwrap_or(at.start_ms + DEFERRAL_MS);
            let on_time_ms = self.next_on_time_ms(at.lists, at.edits, soon, |_, is_pin| is_pin || at.has_inserts());
            if let Some(deadline_ms) = on_time_ms.or(show_ms) {
                let mut trial = self.clone();
                let picks = std::iter::successors(trial.start(insert, due_ms, at), |_| trial.continue_break(at));
                let total_ms: u64 = picks.map(|pick| length_ms(pick.track)).sum();
                if total_ms > 0 && latest_start_ms + total_ms > deadline_ms {
                    return Start::Deferred;
                }
            }
        }
        self.start(insert, due_ms, at).map_or(Start::Empty, Start::Playing)
    }

    fn start<'a>(
        &mut self,
        insert: NamedPlaylist<'a>,
        due_ms: Option<u64>,
        at: &Circumstances<'a, '_>,
    ) -> Option<Pick<'a>> {
        let pick = if insert.1.clock.is_empty() {
            let pick = self.take(insert, at, &self.plays(at.lists.library(), false), 1)?;
            Pick { entry_id: due_ms.map_or(pick.entry_id, |ms| airing_entry_id(insert.0, ms, 0)), due_ms, ..pick }
        } else {
            self.open_break = Some(Break { name: insert.0.clone(), step: 0, due_ms, last: None });
            self.continue_break(at)?
        };
        let cursor = self.cursor(insert.0);
        cursor.songs = 0;
        cursor.served_ms = due_ms.unwrap_or(cursor.served_ms);
        Some(pick)
    }

    /// The next step of the break that has begun. A step is left out if it would repeat the track before it.
    pub(super) fn continue_break<'a>(&mut self, at: &Circumstances<'a, '_>) -> Option<Pick<'a>> {
        let is_recent = |open: &Break| open.last.is_none_or(|(_, end_ms)| at.start_ms <= end_ms + BREAK_TIMEOUT_MS);
        let open = self.open_break.take().filter(is_recent)?;
        let ((name, playlist), library) = (at.lists.get(&open.name)?, at.lists.library());
        for (index, step) in playlist.clock.iter().enumerate().skip(open.step) {
            let step =
                library.step(playlist, step).filter(|it| at.lists.is_due(*it, open.due_ms.unwrap_or(at.start_ms)));
            let pick = step.and_then(|step| self.take(step, at, &self.plays(library, false), 1));
            if let Some(pick) = pick.filter(|pick| open.last.is_none_or(|(id, _)| id != pick.id)) {
                let (due_ms, last) = (open.due_ms, Some((pick.id, at.start_ms + length_ms(pick.track))));
                self.open_break = Some(Break { step: index + 1, last, ..open });
                let entry_id = due_ms.map_or(pick.entry_id, |ms| airing_entry_id(name, ms, index));
                return Some(Pick { entry_id, clock: Some(name), is_insert: true, due_ms, ..pick });
            }
        }
        None
    }
}
