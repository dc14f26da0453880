//! Fits a programme's entries to the shows of its agenda, and to all else that starts on the second. This applies only
//! while the programme has an anchor.

use std::{ops::Range, time::Duration};

use autoradio_machine::library::PlaylistName;
use autoradio_placement::seeded_hash::mix;
use autoradio_stream::origin::FINISH_TRACK_MAX_MS;

use super::Planner;
use crate::rules::{
    Entry,
    agenda::{Part, ShowFile},
    programme::{Content, Placement},
};

/// The range of the fade with which a track makes way for a show.
pub(super) const FADE: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(2));
/// The silence after that fade if a source is waiting. The source takes over during it.
const HANDOVER_PAUSE: Duration = Duration::from_millis(600);
/// No track starts within this time before a show.
const TRACK_MIN_MS: u64 = 500;
/// A file that is late by less than this starts at its beginning. A file with less than this left does not start.
const FILE_MARGIN_MS: u64 = 2_000;
/// A song still fades out for an insert or a pin that was due this recently, as when playout has just returned.
const CATCH_UP_MS: u64 = 20_000;
/// No insert starts that a show would cut within this time. It is within the agenda's [`LEAD`](crate::rules::LEAD).
const SHOW_AHEAD_MS: u64 = 150_000;

/// The audio that a show wants at some time.
#[derive(Clone, Copy)]
pub(super) enum Wanted<'a> {
    /// A file, and the milliseconds of it that have passed.
    File(&'a Part, &'a ShowFile, u64),
    Playlist(&'a Part, &'a PlaylistName),
}

impl Wanted<'_> {
    fn content(self) -> Content {
        match self {
            Self::File(_, file, _) => Content::File(file.clip.id),
            Self::Playlist(_, name) => Content::Playlist(name.clone()),
        }
    }
}

/// The place of the next entry.
pub(super) struct Opening<'a> {
    /// The first sample, if the entry does not overlap the one before it.
    pub start: u64,
    pub may_overlap: bool,
    pub wanted: Option<Wanted<'a>>,
    pub placement: Placement,
}

/// The id of the queue's entry for a show's file.
pub(super) fn file_entry_id(file: &ShowFile) -> u64 {
    mix(file.clip.id.0 ^ mix(file.start_ms)) >> 32
}

impl<'a> Planner<'a> {
    /// `is_delayed` means that the show has waited for a track to finish.
    fn wanted(&self, time_ms: u64, is_delayed: bool) -> Option<Wanted<'a>> {
        let part = self.inputs.agenda.at(time_ms)?;
        let begun = self.programme.entries.last().map_or(&self.programme.base, |last| &last.after).file;
        let can_play = |file: &&ShowFile| {
            let entry_id = file_entry_id(file);
            // New audio that arrives during the show does not continue the old.
            let is_replaced =
                begun.is_some_and(|(id, added_ms)| id == entry_id && added_ms != file.clip.track.added_ms);
            (self.inputs.can_play)(file.clip.id) && !self.edits.dropped.contains(&entry_id) && !is_replaced
        };
        let file = part.file.as_ref().filter(can_play).and_then(|file| {
            let is_on_time = is_delayed || time_ms < part.period.start + FILE_MARGIN_MS;
            let passed_ms = if is_on_time { part.period.start } else { time_ms }.saturating_sub(file.start_ms);
            let has_more = passed_ms + FILE_MARGIN_MS < file.clip.length_ms();
            has_more.then_some(Wanted::File(part, file, passed_ms))
        });
        let playlist = || part.playlist.as_ref().filter(|name| self.lists.show_music(name, time_ms).is_some());
        file.or_else(|| Some(Wanted::Playlist(part, playlist()?)))
    }

    /// Whether an entry with this placement may play at a time.
    fn suits(&self, placement: &Placement, time_ms: u64) -> bool {
        let part = self.inputs.agenda.at(time_ms);
        let is_same_show = placement.show_start_ms == part.map(|part| part.period.start);
        match &placement.content {
            // A file that began late plays to its end.
            Some(Content::File(id)) => {
                is_same_show && part.and_then(|it| it.file.as_ref()).is_some_and(|it| it.clip.id == *id)
            }
            Some(_) if !is_same_show => false,
            content => *content == self.wanted(time_ms, false).map(Wanted::content),
        }
    }

    fn planned_ms(&self, entry: &Entry) -> Option<u64> {
        entry.placement.planned_ms.or(self.programme.time_ms(entry.start))
    }

    /// The time at which an entry must have ended, if that is before its own end. Its samples before `earliest` are fixed.
    fn deadline_ms(&self, entry: &Entry, earliest: u64) -> Option<u64> {
        let (agenda, planned_ms) = (self.inputs.agenda, self.planned_ms(entry)?);
        let (from_ms, end_ms) =
            (self.programme.time_ms(earliest)?.max(planned_ms), self.programme.time_ms(entry.end())?);
        let show_ms = agenda.cues_from(from_ms).into_iter().take_while(|cue_ms| *cue_ms < end_ms).find(|cue_ms| {
            match agenda.at(*cue_ms).filter(|part| part.finish_track && planned_ms < part.period.start) {
                Some(Part { period, .. }) => {
                    !self.situation.is_on_air || end_ms > period.end.min(period.start + FINISH_TRACK_MAX_MS)
                }
                None => {
                    !self.suits(&entry.placement, *cue_ms)
                        || (*cue_ms > from_ms && agenda.handovers_ms.contains(cue_ms))
                }
            }
        });
        // A song that was chosen off air has had no chance to let an earlier time go first.
        let first_ms = entry.placement.planned_ms.map_or(0, |planned_ms| planned_ms + 1);
        let during = from_ms.saturating_sub(CATCH_UP_MS).max(first_ms)..end_ms;
        show_ms.into_iter().chain(self.on_time_ms(entry, during)).min()
    }

    /// The time within `during` at which a song makes way for an insert or a pin.
    fn on_time_ms(&self, entry: &Entry, during: Range<u64>) -> Option<u64> {
        let may_air = |time_ms, is_pin| match self.wanted(time_ms, false) {
            None => true,
            Some(Wanted::Playlist(part, _)) => is_pin || part.has_inserts,
            Some(Wanted::File(..)) => false,
        };
        let is_song = !entry.is_jingle && !entry.is_file();
        is_song.then(|| entry.after.next_on_time_ms(&self.lists, &self.edits, during, may_air))?
    }

    /// The time at which a show's start or end will soon cut an entry at this place.
    pub(super) fn next_show_ms(&self, opening: &Opening<'a>) -> Option<u64> {
        let (agenda, from_ms) = (self.inputs.agenda, opening.placement.planned_ms?);
        let mut cues = agenda.cues_from(from_ms).into_iter().skip(1).take_while(|ms| *ms < from_ms + SHOW_AHEAD_MS);
        cues.find(|ms| {
            let is_live = agenda.at(*ms).is_some_and(|part| part.is_live() && part.period.start == *ms);
            is_live || agenda.handovers_ms.contains(ms) || !self.suits(&opening.placement, *ms)
        })
    }

    /// Gives an entry its full length, or fades it out for the next show, insert or pin.
    pub(super) fn fit(&self, entry: &mut Entry, fixed: u64) {
        if let Some(length) = entry.placement.full_length.take() {
            (entry.length, entry.fade_out) = (length, 0);
        }
        let (format, earliest) = (self.programme.format, fixed.max(entry.start + entry.fade_in));
        let deadline = self.deadline_ms(entry, earliest).and_then(|ms| self.programme.sample_at(ms));
        let end = deadline.map(|deadline| deadline.max(earliest + format.samples(FADE.0)));
        if let Some(end) = end.filter(|end| *end < entry.end()) {
            entry.placement.full_length = Some(entry.length);
            (entry.length, entry.fade_out) = (end - entry.start, format.samples(FADE.1).min(end - earliest));
        }
    }

    /// Applies changes of the agenda to the entries that have begun. `fixed` is the first sample that may change.
    pub(super) fn follow_agenda(&mut self, fixed: u64) {
        for (index, old) in self.programme.entries.iter().enumerate() {
            let mut entry = old.clone();
            if !old.is_cut && old.ending() >= fixed {
                self.fit(&mut entry, fixed);
            }
            if entry.length != old.length {
                let changed = entry.ending().min(old.ending());
                self.programme.entries.truncate(index);
                self.programme.entries.push(entry);
                return self.programme.end_before(changed);
            }
        }
        if let Some((begun, start)) = self.show_in_silence(fixed) {
            self.programme.entries.truncate(begun);
            self.programme.end_before(start);
        }
    }

    /// Finds a show that now starts within silence that has begun. Returns the number of entries before that silence,
    /// and the show's first sample.
    fn show_in_silence(&self, fixed: u64) -> Option<(usize, u64)> {
        let Self { programme, inputs, .. } = self;
        let begun = programme.entries.partition_point(|entry| entry.start - entry.placement.pause <= fixed);
        let from = programme.entries[..begun].last().map_or(fixed, |entry| entry.end().max(fixed));
        let next = programme.entries.get(begun).map(|entry| entry.start - entry.placement.pause);
        let until_ms = programme.time_ms(next.unwrap_or(programme.end() * programme.format.frame_samples()))?;
        let cues = inputs.agenda.cues_from(programme.time_ms(from)?).into_iter();
        let start_ms =
            cues.take_while(|ms| ms + TRACK_MIN_MS < until_ms).find(|ms| self.wanted(*ms, false).is_some())?;
        Some((begun, programme.sample_at(start_ms)?.max(from)))
    }

    /// The places at which the next entry can start, in order. The first is `from`, and the others follow silence.
    pub(super) fn openings(&self, from: u64) -> impl Iterator<Item = Opening<'a>> {
        let from_ms = self.programme.time_ms(from);
        let cues = from_ms.into_iter().flat_map(|from_ms| self.inputs.agenda.cues_from(from_ms));
        let mut later = cues.map(move |cue_ms| self.opening((from, from_ms.unwrap_or(cue_ms)), cue_ms));
        let unanchored = Opening { start: from, may_overlap: true, wanted: None, placement: Placement::default() };
        let (mut first, mut second) = (later.next().or(Some(unanchored)), later.next());
        if let (Some(now), Some(next)) = (&first, &mut second)
            && next.placement.planned_ms < from_ms.map(|from_ms| from_ms + TRACK_MIN_MS)
            && (next.placement.pause > 0
                || next.placement.show_start_ms != now.placement.show_start_ms
                || next.placement.content != now.placement.content)
        {
            next.placement.pause = next.start - from;
            first = None;
        }
        first.into_iter().chain(second).chain(later)
    }

    fn opening(&self, (from, from_ms): (u64, u64), time_ms: u64) -> Opening<'a> {
        let (agenda, last) = (self.inputs.agenda, self.programme.entries.last().filter(|_| time_ms == from_ms));
        let (part, last_ms) = (agenda.at(time_ms), last.and_then(|last| self.planned_ms(last)));
        let is_whole = last.is_some_and(|last| last.placement.full_length.is_none() && last.end() == from);
        let is_delayed = is_whole && part.is_some_and(|part| part.finish_track && last_ms < Some(part.period.start));
        let wanted = self.wanted(time_ms, is_delayed);
        let is_handover =
            |ms: &u64| *ms == time_ms || last_ms.is_some_and(|last_ms| (last_ms + 1..time_ms).contains(ms));
        let ends_content = wanted.is_none() && last.is_some_and(|last| last.placement.content.is_some());
        let pauses = agenda.handovers_ms.iter().any(is_handover) || (ends_content && agenda.has_waiting_source);
        let placement = Placement {
            planned_ms: Some(time_ms),
            pause: if pauses { self.programme.format.samples(HANDOVER_PAUSE) } else { 0 },
            show_start_ms: part.filter(|part| part.finish_track || wanted.is_some()).map(|part| part.period.start),
            content: wanted.map(Wanted::content),
            ..Placement::default()
        };
        let start = self.programme.sample_at(time_ms).filter(|_| time_ms > from_ms).unwrap_or(from) + placement.pause;
        Opening { start, may_overlap: is_whole && !pauses, wanted, placement }
    }
}
