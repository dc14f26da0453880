//! Derives a programme's future from its past and from the library.
//!
//! Planning again with the same inputs gives the same segments. Any change, such as an edited playlist or a skip, is
//! therefore applied by planning again and encoding the segments that are new.

mod shows;

use std::{cell::OnceCell, collections::BTreeSet, time::Duration};

use autoradio_machine::{
    Mount, MountName,
    library::{Chapter, Library, Playlist, PlaylistName, QueueEdits, Track, TrackId},
};
use autoradio_text::Title;

use self::shows::{Opening, Wanted, file_entry_id};
use super::{
    Agenda, Entry, LocalTime, Mix, OutputFormat, Pace, Programme, Segment,
    joint::Extent,
    pace::FIRST_SEGMENT,
    repeats::memory_ms,
    rotation::{Circumstances, List, Pick, Requests, Rotation, request_playlist},
};

const DEFAULT_KBIT_PER_S: u32 = 128;
/// The loudness of normalized tracks: -16 LUFS, which AES TD1008 recommends for music streams.
const TARGET_CDB: i32 = -1_600;
/// More gain would mostly amplify noise.
const GAIN_MAX_CDB: i32 = 4_000;
/// A track stays quieter than the target if its peaks would have to be limited by more than this.
const LIMITING_MAX_CDB: i32 = 1_200;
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
/// How many entries a forecast has after the requests.
const FORECAST_ENTRIES: usize = 10;

/// The configuration from which a programme is planned.
pub(crate) struct Inputs<'a> {
    pub library: &'a Library,
    pub name: &'a MountName,
    pub mount: &'a Mount,
    pub agenda: &'a Agenda,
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
    /// The time at which that frame plays. `None` while playout is off air.
    pub now: Option<LocalTime>,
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
    lists: Vec<List<'a>>,
    show_lists: Vec<List<'a>>,
    requests: Requests<'a>,
    edits: QueueEdits,
}

/// Plans the entries and the segments that are needed next.
pub(crate) fn plan(old: &Programme, inputs: &Inputs<'_>, situation: Situation) -> Programme {
    let mut planner = Planner::new(old, inputs, situation);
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
    let mut planner = Planner::new(old, inputs, situation);
    let now = planner.situation.position * planner.programme.format.frame_samples();
    let upcoming =
        |programme: &Programme| programme.entries.iter().filter(|it| it.start >= now && it.playlist.is_some()).count();
    while upcoming(&planner.programme) < FORECAST_ENTRIES && planner.add_entry().is_some() {}
    planner.programme
}

impl<'a> Planner<'a> {
    /// Starts with the part of `old` that can no longer change.
    fn new(old: &Programme, inputs: &'a Inputs<'a>, situation: Situation) -> Self {
        let Inputs { library, name, mount, agenda, can_play, .. } = *inputs;
        let list = |list: &'a PlaylistName, weight| {
            let playlist = library.playlist_for(list, name)?;
            let members = library.members(playlist).into_iter().filter(|(id, _)| can_play(*id)).collect();
            Some(List { name: list, playlist, weight, members, shuffle: OnceCell::new() })
        };
        let edits = library.queues.get(name).map(|edits| QueueEdits::clone(edits)).unwrap_or_default();
        let (is_on_air, has_content) =
            (situation.now.is_some(), old.entries.iter().any(|it| it.placement.content.is_some()));
        let is_shortened = old.entries.iter().any(|entry| entry.placement.full_length.is_some());
        let is_anchored =
            if is_on_air { !agenda.is_empty() || has_content || is_shortened } else { agenda.has_content() };
        // Nobody would hear a request while the programme follows the clock off air.
        let requests = edits.requests.iter().filter(|request| can_play(request.track) && (is_on_air || !is_anchored));
        let requests =
            requests.filter_map(|it| Some((it.number, (it.track, library.track_for(it.track, Some(name))?))));
        let (lists, requests) =
            (mount.playlist.iter().filter_map(|it| list(&it.name, it.weight)).collect(), requests.collect());
        let of_shows: BTreeSet<_> = agenda.parts.iter().filter_map(|part| part.playlist.as_ref()).collect();
        let show_lists = of_shows.into_iter().filter_map(|name| list(name, 1)).collect();
        let (programme, earlier) = (old.clone(), old.segments.clone());
        let mut planner = Self { programme, earlier, inputs, situation, lists, show_lists, requests, edits };
        let is_interrupted = !is_anchored && (situation.is_interrupted || has_content);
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
        let is_advancing = situation.now.is_some() || programme.anchor_ms.is_some();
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
                None => break self.programme.anchor_ms.map(|_| start + format.frames(SILENCE))?,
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
        let openings = self.openings(last.map_or(0, Entry::end).max(if is_padded { encoded } else { 0 }));
        let with_overlap = |it: Opening<'a>| Opening { may_overlap: it.may_overlap && !is_padded, ..it };
        let mut entry = openings.into_iter().find_map(|opening| self.entry(with_overlap(opening)))?;
        self.fit(&mut entry, 0);
        let may_fade = |last: &&mut Entry| !last.is_cut && last.placement.full_length.is_none() && !is_padded;
        if let Some(last) = self.programme.entries.last_mut().filter(may_fade) {
            last.make_way_for(&entry);
        }
        self.programme.entries.push(entry);
        Some(())
    }

    fn pick<'b>(&'b self, opening: &Opening<'a>, after: &mut Rotation) -> Option<Pick<'b>> {
        static NO_REQUESTS: Requests<'static> = Requests::new();
        let (format, situation) = (self.programme.format, self.situation);
        let memory_ms = self.lists.iter().chain(&self.show_lists).map(|list| memory_ms(list.playlist)).max();
        let of_show = Circumstances {
            library: self.inputs.library,
            requests: &NO_REQUESTS,
            edits: &self.edits,
            memory_ms: memory_ms.unwrap_or(0),
            start: None,
        };
        match opening.wanted {
            Some(Wanted::File(_, file, _)) => {
                let (entry_id, id, track) = (file_entry_id(file), file.clip.id, &file.clip.track);
                Some(Pick { entry_id, id, track, list: None, broken_rules: Vec::new() })
            }
            Some(Wanted::Playlist(name)) => after.next(std::slice::from_ref(self.show_list(name)?), &of_show),
            None => {
                after.forget_deleted(self.inputs.library, &self.lists);
                let last = self.programme.entries.last().filter(|last| opening.may_overlap && last.segue.is_some());
                let start = last.map_or(opening.start, Entry::ending);
                let wait_ms = format.ms(start.saturating_sub(situation.position * format.frame_samples()));
                let start = situation.now.map(|now| LocalTime { ms: now.ms + wait_ms, ..now });
                after.next(&self.lists, &Circumstances { requests: &self.requests, start, ..of_show })
            }
        }
    }

    /// `None` leaves the audio as it is.
    fn gain_cdb(&self, track: &Track, playlist: &Playlist) -> Option<i32> {
        let (format, own_cdb) = (self.programme.format, track.cues.gain_cdb.unwrap_or(0));
        if !playlist.normalize {
            // The mixer makes up for the encoder's loss only in entries that have a gain.
            return (own_cdb != 0).then(|| own_cdb - format.loss_cdb(self.inputs.kbit_per_s()));
        }
        let gain_max_cdb = GAIN_MAX_CDB.min(format.ceiling_cdb() + LIMITING_MAX_CDB - track.levels.peak_cdb);
        Some(track.levels.loudness_cdb.map_or(0, |loudness| (TARGET_CDB - loudness).min(gain_max_cdb)) + own_cdb)
    }

    fn entry(&self, opening: Opening<'a>) -> Option<Entry> {
        let (format, last) = (self.programme.format, self.programme.entries.last());
        let mut after = last.map_or(&self.programme.base, |last| &last.after).clone();
        let Pick { entry_id, id, track, list, broken_rules } = self.pick(&opening, &mut after)?;
        let Opening { start, may_overlap, wanted, mut placement } = opening;
        let (default, is_file) = (Playlist::default(), matches!(wanted, Some(Wanted::File(..))));
        let of_request = request_playlist(&self.lists).filter(|_| !is_file);
        let playlist = list.map(|list| list.playlist).or(of_request).unwrap_or(&default);
        let cover = autoradio_library::cover_path(id, track);
        let mut title = match playlist.jingle {
            Some(_) => last.map(|last| last.title.clone()).unwrap_or_default(),
            None if cover.is_empty() => track.tags.to_title(""),
            None => track.tags.to_title(&format!("{}{cover}", self.inputs.base_url)),
        };
        let extent = if let Some(Wanted::File(part, file, passed_ms)) = wanted {
            title = if track.tags.title.is_empty() { Title::new(&part.name, "") } else { track.tags.to_title("") };
            let place = |it: &Chapter| (format.samples(Duration::from_millis(it.start_ms)), Title::new(&it.title, ""));
            placement.chapters = file.chapters.iter().map(place).collect();
            Extent::of_file(format, track, passed_ms)
        } else {
            let extent = Extent::of_track(format, track, playlist);
            after.advance(format.ms(extent.length - extent.overlap_max));
            extent
        };
        let Extent { offset, length, gaps, overlap_max, segue } = extent;
        let mut entry = Entry {
            id: entry_id,
            track: id,
            added_ms: track.added_ms,
            bytes: track.bytes,
            playlist: list.map(|list| list.name.clone()),
            is_jingle: playlist.jingle.is_some(),
            title,
            start,
            length,
            offset,
            gaps,
            fade_in: 0,
            starts_at_full_level: false,
            fade_out: segue.filter(|segue| segue.fades).map_or(0, |segue| segue.tail),
            overlap_max,
            segue,
            is_cut: false,
            gain_cdb: self.gain_cdb(track, playlist),
            peak_cdb: track.levels.peak_cdb,
            changes_format: track.levels.changes_format,
            broken_rules,
            after,
            placement,
        };
        if let Some(last) = last.filter(|_| may_overlap && !is_file) {
            entry.overlap(last, format, playlist);
        }
        Some(entry)
    }
}
