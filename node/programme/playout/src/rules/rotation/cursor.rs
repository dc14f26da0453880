//! The progress in one playlist.

use std::ops::Range;

use autoradio_machine::library::{QueueEdits, TrackId};
use serde::{Deserialize, Serialize};

use crate::rules::{
    lists::List,
    repeats::{Play, Rules},
};

/// How many tracks of a shuffled order are searched for one that satisfies the repeat rules, and how many that were
/// passed over are remembered.
const CANDIDATES_MAX: usize = 64;

/// What a playlist of recorded programmes has played in one slot or show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Aired {
    start_ms: u64,
    pub tracks: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Cursor {
    /// How many tracks were taken from the playlist.
    pub turn: u64,
    /// The playlist with the most credit supplies the next song.
    pub credit: i64,
    /// For inserts: the songs since the last one, and the last ordered time that was served.
    pub songs: u32,
    pub served_ms: u64,
    /// For a clock: the index of the next step.
    pub step: usize,
    /// For a playlist that restarts: the start of the slot or show in which it last played.
    period_ms: u64,
    /// For a playlist in order: the last track, its index, and the track that followed it then.
    last: Option<(TrackId, usize)>,
    successor: Option<TrackId>,
    /// For a shuffled playlist: the number of the pass, and the sort key that was reached in it.
    pass: u32,
    key: u64,
    /// The tracks that the repeat rules have passed over. They have the next turn.
    deferred: Vec<TrackId>,
    /// The tracks that were moved in the queue, and have played before the playlist reached them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    early: Vec<TrackId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    aired: Option<Aired>,
}

impl Cursor {
    pub(super) fn aired_in(&self, time: &Range<u64>) -> Option<Aired> {
        self.aired.filter(|aired| aired.start_ms == time.start)
    }

    pub(super) fn note_aired(&mut self, time: &Range<u64>) {
        let tracks = self.aired_in(time).map_or(0, |aired| aired.tracks) + 1;
        self.aired = Some(Aired { start_ms: time.start, tracks });
    }

    /// Returns to the first track or step, unless the playlist has played in this period.
    pub(super) fn restart_in(&mut self, period_ms: u64) {
        if std::mem::replace(&mut self.period_ms, period_ms) != period_ms {
            self.last = None;
            self.step = 0;
        }
    }

    /// Counts a track that plays out of turn. The playlist will pass over it.
    pub(super) fn take_early(&mut self, id: TrackId) {
        self.turn += 1;
        if self.deferred.contains(&id) {
            self.deferred.retain(|other| *other != id);
        } else {
            self.early.push(id);
            self.early.drain(..self.early.len().saturating_sub(QueueEdits::LENGTH_MAX));
        }
    }

    /// The index of the next track. The list supplies one in `stretch` of the `plays`. Shuffling avoids the
    /// lengths `awkward_ms`.
    pub(super) fn take(
        &mut self,
        list: &List<'_>,
        plays: &[Play],
        stretch: usize,
        awkward_ms: &Range<u64>,
    ) -> Option<usize> {
        self.turn += 1;
        if list.playlist.shuffle {
            return self.shuffled(list, plays, stretch, awkward_ms);
        }
        loop {
            let index = self.in_order(list);
            let id = list.members.get(index)?.0;
            match self.early.iter().position(|early| *early == id) {
                Some(at) => self.early.remove(at),
                None => return Some(index),
            };
        }
    }

    fn in_order(&mut self, list: &List<'_>) -> usize {
        let is_at = |id, index: usize| list.members.get(index).is_some_and(|(other, _)| *other == id);
        let find = |id| list.members.iter().position(|(other, _)| *other == id);
        let next = match self.last {
            None => 0,
            Some((id, index)) if is_at(id, index) => index + 1,
            Some((id, index)) => find(id).map(|at| at + 1).or_else(|| find(self.successor?)).unwrap_or(index),
        };
        let next = if next < list.members.len() { next } else { 0 };
        self.last = list.members.get(next).map(|(id, _)| (*id, next));
        self.successor = list.members.get(next + 1).map(|(id, _)| *id);
        next
    }

    fn shuffled(&mut self, list: &List<'_>, plays: &[Play], stretch: usize, awkward_ms: &Range<u64>) -> Option<usize> {
        let shuffle = list.shuffle();
        let index_of = |wanted: &TrackId| list.members.iter().position(|(id, _)| id == wanted);
        let mut candidates: Vec<_> = self.deferred.iter().filter_map(index_of).map(|index| (None, index)).collect();
        let mut upcoming = shuffle.after((self.pass, self.key), CANDIDATES_MAX + self.early.len());
        let mut passed = Vec::new();
        for id in std::mem::take(&mut self.early) {
            let at = upcoming.iter().position(|(_, index)| list.members[*index].0 == id);
            passed.extend(at.filter(|_| upcoming.len() > 1).map(|at| (upcoming.remove(at).0, id)));
        }
        candidates.extend(upcoming.into_iter().map(|(place, index)| (Some(place), index)));
        let tracks: Vec<_> = candidates.iter().map(|(_, index)| list.members[*index]).collect();
        let at = Rules { playlist: list.playlist, plays }.choose(&tracks, shuffle, stretch, awkward_ms);
        let (place, index) = *candidates.get(at)?;
        let waiting = candidates.iter().enumerate().filter(|(other, (place, _))| *other < at || place.is_none());
        self.deferred.clear();
        for id in waiting.map(|(_, (_, other))| list.members[*other].0).filter(|id| *id != list.members[index].0) {
            if self.deferred.len() < CANDIDATES_MAX && !self.deferred.contains(&id) {
                self.deferred.push(id);
            }
        }
        (self.pass, self.key) = place.unwrap_or((self.pass, self.key));
        self.early = passed.into_iter().filter(|(place, _)| *place > (self.pass, self.key)).map(|(_, id)| id).collect();
        Some(index)
    }
}
