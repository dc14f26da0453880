//! Derives a programme's future from its past and from the library.
//!
//! Planning again with the same inputs gives the same segments. Any change, such as an edited playlist or a skip, is
//! therefore applied by planning again and encoding the segments that are new.

mod entry;
mod preview;
mod problems;
mod shows;

use std::time::Duration;

use autoradio_machine::{
    Mount, MountName,
    library::{Library, QueueEdits, TrackId},
};
use autoradio_placement::seeded_hash::mix;
use jiff::tz::TimeZone;

pub(crate) use self::preview::preview;
use self::shows::Opening;
use super::{
    Agenda, Entry, Mix, OutputFormat, Pace, Programme, Segment,
    lists::Lists,
    pace::FIRST_SEGMENT,
    programme::{Origin, Placement},
};

const DEFAULT_KBIT_PER_S: u32 = 128;
/// The programme reaches this many segments and this much time ahead. It then outlasts slow encoders and short outages
/// of the archive, and an edit wastes little work.
const AHEAD: (usize, Duration) = (3, Duration::from_secs(60));
/// The past is kept for this long, because a node that takes over may be behind.
const BEHIND: Duration = Duration::from_secs(20);
/// Each segment costs an encoder's start, so a short track shares the segment of the next one.
const SEGMENT_MIN: Duration = Duration::from_secs(4);
/// The range of the length at which a long track is split. A segment is loaded into memory as a whole.
const SPLIT: (Duration, Duration) = (FIRST_SEGMENT, Duration::from_secs(300));
/// The length of a segment after the last entry.
const SILENCE: Duration = Duration::from_secs(30);
const SKIP_FADE: Duration = Duration::from_secs(1);
/// An interrupted track starts again if less than this was played of it.
const REPLAY_MAX: Duration = Duration::from_secs(5);
/// Silence replaces a track that would have to end within this time, because a pause is less noticeable than a fragment.
const FRAGMENT_MAX: Duration = Duration::from_secs(3);
/// A run-up covers the times before an insert at which playout returns with it, and the pause after a source.
const RUN_UP: Duration = Duration::from_secs(20);
/// How many entries a forecast has after the requests.
const FORECAST_ENTRIES: usize = 10;
/// The playlists' times are known for this long before the present, and after the time that is planned.
const CALENDAR_MS: u64 = 24 * 3_600_000;
/// The programme keeps its anchor for this long after a pin's time, because the pin may wait for a long track.
const PIN_WAIT_MS: u64 = 3_600_000;

/// The configuration from which a programme is planned.
#[derive(Clone, Copy)]
pub(crate) struct Inputs<'a> {
    pub library: &'a Library,
    pub name: &'a MountName,
    pub mount: &'a Mount,
    pub agenda: &'a Agenda,
    pub zone: &'a TimeZone,
    /// Whether this node can read a track.
    pub can_play: &'a dyn Fn(TrackId) -> bool,
    /// The part of a cover's URL before its path.
    pub base_url: &'a str,
}

impl Inputs<'_> {
    pub(crate) fn mix(&self, programme: &Programme, frames: std::ops::Range<u64>) -> Mix {
        Mix::new(programme, frames, self.kbit_per_s(), self.can_play)
    }

    fn kbit_per_s(&self) -> u32 {
        self.mount.playout_bitrate_kbit_per_s.unwrap_or(DEFAULT_KBIT_PER_S)
    }
}

/// The state of the mount.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Situation {
    pub format: OutputFormat,
    /// The frame that plays next.
    pub position: u64,
    pub is_on_air: bool,
    /// The time at which that frame is due by the mount's playout clock, or the present while playout is off air.
    pub due_ms: u64,
    /// While the position advances, no audio within this time may change, because encoding takes time.
    pub margin: Duration,
    pub pace: Pace,
    /// Whether playout has been off air for so long that it should return with a new track.
    pub is_interrupted: bool,
}

struct Planner<'a> {
    programme: Programme,
    /// The segments of the last plan. They may be encoded already, so they are kept where their audio is the same.
    earlier: Vec<Segment>,
    inputs: &'a Inputs<'a>,
    situation: Situation,
    lists: Lists<'a>,
    edits: QueueEdits,
    /// Whether the programme has an anchor because of shows. It then has silence where nothing can play.
    follows_shows: bool,
}

/// Plans the entries and the segments that are needed next.
pub(crate) fn plan(old: &Programme, inputs: &Inputs<'_>, situation: Situation) -> Programme {
    let mut planner = Planner::new(old, inputs, situation, situation.due_ms);
    let (format, position) = (planner.programme.format, planner.situation.position);
    let is_enough = |programme: &Programme| {
        programme.segments.iter().filter(|segment| segment.start > position).count() >= AHEAD.0
            && programme.end() >= position + format.frames(AHEAD.1)
    };
    while !is_enough(&planner.programme) && planner.add_segment().is_some() {}
    planner.programme
}

/// Plans the entries that a queue shows.
pub(crate) fn forecast(old: &Programme, inputs: &Inputs<'_>, situation: Situation) -> Programme {
    let mut planner = Planner::new(old, inputs, situation, situation.due_ms);
    let now = planner.situation.position * planner.programme.format.frame_samples();
    let upcoming =
        |programme: &Programme| programme.entries.iter().filter(|it| it.start >= now && it.playlist.is_some()).count();
    while upcoming(&planner.programme) < FORECAST_ENTRIES && planner.add_entry().is_some() {}
    planner.programme
}

impl<'a> Planner<'a> {
    /// Starts with the part of `old` that can no longer change. Entries will be added up to about `until_ms`.
    fn new(old: &Programme, inputs: &'a Inputs<'a>, situation: Situation, until_ms: u64) -> Self {
        let (Inputs { library, name, agenda, .. }, Situation { is_on_air, due_ms, .. }) = (*inputs, situation);
        let lists = Lists::new(inputs, due_ms, &(due_ms.saturating_sub(CALENDAR_MS)..until_ms + CALENDAR_MS));
        let edits = library.queues.get(name).map(|edits| QueueEdits::clone(edits)).unwrap_or_default();
        let has_content = old.entries.iter().any(|it| it.placement.content.is_some());
        let is_shortened = old.entries.iter().any(|entry| entry.placement.full_length.is_some());
        let follows_shows = if is_on_air { !agenda.is_empty() || has_content } else { agenda.has_content() };
        let has_pins = edits.pins.iter().any(|pin| pin.time_ms + PIN_WAIT_MS > due_ms);
        let is_anchored = follows_shows || (is_on_air && (is_shortened || has_pins || !lists.airings.is_empty()));
        let (programme, earlier) = (old.clone(), old.segments.clone());
        let mut planner = Self { programme, earlier, inputs, situation, lists, edits, follows_shows };
        // With an anchor, the entries pass even off air. A request that was chosen before would be used up unheard.
        let has_request = old.entries.iter().any(|entry| matches!(entry.origin, Origin::Added | Origin::Request));
        let would_lose_request = situation.is_interrupted && !is_on_air && old.anchor_ms.is_none() && has_request;
        let is_interrupted = would_lose_request || (!is_anchored && (situation.is_interrupted || has_content));
        let is_fresh = situation.format != old.format || is_interrupted || situation.position > old.end();
        if is_fresh {
            planner.start_afresh();
        }
        let anchor_ms = planner.programme.anchor_for(planner.situation.position, situation.due_ms);
        planner.programme.anchor_ms = is_anchored.then_some(anchor_ms);
        if !is_fresh {
            planner.forget_the_past();
            planner.release_the_future();
        }
        planner
    }

    /// The time at which a sample plays, if playout is on air.
    fn time_ms(&self, sample: u64) -> u64 {
        let (format, Situation { position, due_ms, .. }) = (self.programme.format, self.situation);
        let unanchored = || (due_ms + format.ms(sample)).saturating_sub(format.ms(position * format.frame_samples()));
        self.programme.time_ms(sample).unwrap_or_else(unanchored)
    }

    fn start_afresh(&mut self) {
        let Self { programme: old, situation, .. } = self;
        let (now, replay_max) = (situation.position * old.format.frame_samples(), old.format.samples(REPLAY_MAX));
        let played = old.entries.iter().rfind(|entry| entry.start + entry.length.min(replay_max) <= now);
        let base = played.map_or(&old.base, |entry| &entry.after).clone();
        if situation.format != old.format {
            situation.position = 0;
        }
        let new = Programme::new(self.inputs.name, situation.format);
        self.programme = Programme { edition: old.edition, cut: situation.position, base, ..new };
    }

    fn forget_the_past(&mut self) {
        let programme = &mut self.programme;
        let first = self.situation.position.saturating_sub(programme.format.frames(BEHIND));
        programme.segments.retain(|segment| segment.end > first);
        let is_past = |entry: &&Entry| entry.end() < first * programme.format.frame_samples();
        let past = programme.entries.iter().take_while(is_past).count();
        if let Some(entry) = programme.entries.drain(..past).next_back() {
            programme.base = entry.after;
        }
    }

    /// Keeps the segments that have begun, up to a skip, and the entries that are audible in them.
    fn release_the_future(&mut self) {
        let Self { programme, situation, edits, inputs, .. } = self;
        let (format, size, post_roll) =
            (programme.format, programme.format.frame_samples(), programme.format.post_roll_samples());
        let is_advancing = situation.is_on_air || programme.anchor_ms.is_some();
        let fixed = situation.position + if is_advancing { format.frames(situation.margin) } else { 0 };
        programme.segments.retain(|segment| segment.start < fixed);
        let end = programme.end();
        let audible_until = programme.segments.last().map_or(0, |_| end * size + post_roll);
        programme.entries.retain(|entry| entry.start < audible_until);
        if let Some(last) = programme.entries.last_mut().filter(|last| last.ending() >= audible_until) {
            last.restore_tail();
        }
        let fade = format.samples(SKIP_FADE);
        for (index, entry) in programme.entries.iter_mut().enumerate().filter(|(_, entry)| !entry.is_cut) {
            let cut = match edits.dropped.contains(&entry.id) {
                true => fixed.max((entry.start + entry.fade_in).div_ceil(size)),
                false if !(inputs.can_play)(entry.track) => end.max((entry.start + entry.fade_in).div_ceil(size)),
                false => continue,
            };
            let fade_start = cut * size + post_roll;
            if fade_start + fade <= entry.ending() {
                entry.after.rewind(format.ms(entry.ending() - fade_start));
                (entry.length, entry.fade_out, entry.is_cut) = (fade_start + fade - entry.start, fade, true);
                (entry.overlap_max, entry.placement.full_length) = (entry.overlap_max.min(fade), None);
                programme.entries.truncate(index + 1);
                programme.segments.retain(|segment| segment.start < cut);
                programme.segments.iter_mut().for_each(|segment| segment.end = segment.end.min(cut));
                programme.cut = cut.min(end);
                return;
            }
        }
        if programme.anchor_ms.is_some() {
            self.follow_agenda(fixed * size + post_roll);
        }
    }

    /// A segment ends just before an entry's ending, so that it does not depend on what follows.
    fn add_segment(&mut self) -> Option<()> {
        let (format, start) = (self.programme.format, self.programme.end());
        let last_frame =
            |entry: &Entry| entry.ending().saturating_sub(format.post_roll_samples()) / format.frame_samples();
        let end = loop {
            match self.programme.entries.iter().map(last_frame).find(|end| *end >= start + format.frames(SEGMENT_MIN)) {
                Some(end) => break end,
                None if self.add_entry().is_some() => {}
                // Silence keeps the timeline going, so that the last entry plays to its end.
                None => break self.follows_shows.then(|| start + format.frames(SILENCE))?,
            }
        };
        let segment = |end: u64| Segment { id: self.inputs.mix(&self.programme, start..end).id(), start, end };
        let kept = self.earlier.iter().find(|it| it.start == start && it.end <= end && **it == segment(it.end));
        let split = self.split(start);
        let new =
            kept.copied().unwrap_or_else(|| segment(if end - start > split + split / 2 { start + split } else { end }));
        self.programme.segments.push(new);
        Some(())
    }

    /// The length at which a segment that begins at `start` is split, so that it is encoded before it is due.
    fn split(&self, start: u64) -> u64 {
        let format = self.programme.format;
        let lead = format.time(start.saturating_sub(self.programme.cut.max(self.situation.position)));
        format.frames(self.situation.pace.length_after(lead).clamp(SPLIT.0, SPLIT.1))
    }

    fn add_entry(&mut self) -> Option<()> {
        let (programme, format) = (&self.programme, self.programme.format);
        let (last, end) = (programme.entries.last(), programme.end() * format.frame_samples());
        let encoded = programme.segments.last().map_or(end, |_| end + format.post_roll_samples());
        // Segments reach beyond the last entry's ending only if they were filled with silence.
        let is_padded = last.is_none_or(|last| last.ending() < encoded);
        let from = last.map_or(0, Entry::end).max(if is_padded { encoded } else { 0 });
        let mut entry = self.entry_from(from, !is_padded)?;
        if last.is_none()
            && !self.situation.is_on_air
            && programme.anchor_ms.is_none()
            && let Some(run_up) = entry.due_ms.and_then(|due_ms| self.run_up(from, due_ms))
        {
            entry.start = run_up.end();
            self.programme.entries.extend([run_up, entry]);
            return Some(());
        }
        let cue = entry.end();
        // Without an entry at the cue, playout would leave the air before its show has ended.
        if entry.placement.full_length.is_some()
            && cue < from + format.samples(FRAGMENT_MAX)
            && let Some(next) = self.entry_from(cue, false).filter(|next| next.start - next.placement.pause == cue)
        {
            entry = next;
            entry.placement.wait = cue - from;
            entry.placement.pause += cue - from;
        }
        let may_fade = |last: &&mut Entry| !last.is_cut && last.placement.full_length.is_none() && !is_padded;
        if let Some(last) = self.programme.entries.last_mut().filter(may_fade) {
            last.make_way_for(&entry);
        }
        self.programme.entries.push(entry);
        Some(())
    }

    /// The beginning of the next song, which stays the next one.
    fn run_up(&self, start: u64, due_ms: u64) -> Option<Entry> {
        let placement = Placement { run_up_to_ms: Some(due_ms), ..Placement::default() };
        let song = self.entry(Opening { start, may_overlap: false, wanted: None, placement })?;
        let format = self.programme.format;
        // The insert then begins with a frame, so a late return plays nothing of the song.
        let end = (start + song.length.min(format.samples(RUN_UP))) / format.frame_samples() * format.frame_samples();
        let length = end.checked_sub(start).filter(|length| *length > 0)?;
        let (fade_out, after) = (format.samples(shows::FADE.1).min(length), self.programme.base.clone());
        let id = mix(song.id ^ due_ms) >> 32;
        Some(Entry { id, length, fade_out, overlap_max: 0, segue: None, is_cut: true, after, ..song })
    }

    /// The first entry that can start at this sample or later, with the length that the schedule leaves it.
    fn entry_from(&self, from: u64, may_overlap: bool) -> Option<Entry> {
        let with_overlap = |it: Opening<'a>| Opening { may_overlap: it.may_overlap && may_overlap, ..it };
        let mut entry = self.openings(from).map(with_overlap).find_map(|opening| self.entry(opening))?;
        self.fit(&mut entry, 0);
        Some(entry)
    }
}
