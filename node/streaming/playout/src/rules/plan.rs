//! Derives a programme's future from its past and from the library.
//!
//! Planning again with the same inputs gives the same segments. Any change, such as an edited playlist or a skip, is
//! therefore applied by planning again and encoding the segments that are new.

use std::time::Duration;

use autoradio_machine::{
    Mount, MountName,
    library::{Library, Playlist, QueueEdits, TrackId},
};

use super::{
    Entry, LocalTime, Mix, OutputFormat, Programme, Segment,
    rotation::{List, Pick, Requests},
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
const SPLIT: (Duration, Duration) = (Duration::from_secs(15), Duration::from_secs(300));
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
    /// Whether this node can read a track.
    pub can_play: &'a dyn Fn(TrackId) -> bool,
    /// The part of a cover's URL before its path.
    pub base_url: &'a str,
}

impl Inputs<'_> {
    pub(crate) fn mix(&self, programme: &Programme, frames: std::ops::Range<u64>) -> Mix {
        Mix::new(programme, frames, self.mount.playout_bitrate_kbit_per_s.unwrap_or(DEFAULT_KBIT_PER_S), self.can_play)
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
    /// While playout is on air, no audio within this time may change, because encoding takes time.
    pub margin: Duration,
    /// Whether playout has been off air for so long that it should return with a new track.
    pub is_interrupted: bool,
}

struct Planner<'a> {
    programme: Programme,
    inputs: &'a Inputs<'a>,
    situation: Situation,
    lists: Vec<List<'a>>,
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
        let Inputs { library, name, mount, can_play, .. } = *inputs;
        let list = |entry: &'a autoradio_machine::library::WeightedPlaylist| {
            let playlist = library.playlist_for(&entry.name, name)?;
            let members = library.members(playlist).into_iter().filter(|(id, _)| can_play(*id)).collect();
            Some(List { name: &entry.name, playlist, weight: entry.weight, members })
        };
        let edits = library.queues.get(name).map(|edits| QueueEdits::clone(edits)).unwrap_or_default();
        let requests = edits.requests.iter().filter(|request| can_play(request.track));
        let requests =
            requests.filter_map(|it| Some((it.number, (it.track, library.track_for(it.track, Some(name))?))));
        let (lists, requests) = (mount.playlist.iter().filter_map(list).collect(), requests.collect());
        let mut planner = Self { programme: old.clone(), inputs, situation, lists, requests, edits };
        if situation.format != old.format || situation.is_interrupted || situation.position > old.end() {
            planner.start_afresh();
        } else {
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
        let fixed = situation.position + situation.now.map_or(0, |_| format.frames(situation.margin));
        programme.segments.retain(|segment| segment.start < fixed);
        let end = programme.end();
        let audible_until = programme.segments.last().map_or(0, |_| end * size + post_roll);
        programme.entries.retain(|entry| entry.start < audible_until);
        let fade = format.samples(SKIP_FADE);
        for (index, entry) in programme.entries.iter_mut().enumerate().filter(|(_, entry)| !entry.is_cut) {
            let cut = match edits.dropped.contains(&entry.id) {
                true => fixed.max((entry.start + entry.fade_in).div_ceil(size)),
                false if !(inputs.can_play)(entry.track) => end.max((entry.start + entry.fade_in).div_ceil(size)),
                false => continue,
            };
            let fade_start = cut * size + post_roll;
            if fade_start + fade <= entry.ending() {
                (entry.length, entry.fade_out, entry.is_cut) = (fade_start + fade - entry.start, fade, true);
                entry.overlap_max = entry.overlap_max.min(fade);
                programme.entries.truncate(index + 1);
                programme.segments.retain(|segment| segment.start < cut);
                programme.segments.iter_mut().for_each(|segment| segment.end = segment.end.min(cut));
                programme.cut = cut.min(end);
                return;
            }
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
                None => self.add_entry()?,
            }
        };
        let split =
            (4 * start.saturating_sub(self.programme.cut)).clamp(format.frames(SPLIT.0), format.frames(SPLIT.1));
        let end = if end - start > split + split / 2 { start + split } else { end };
        let id = self.inputs.mix(&self.programme, start..end).id();
        self.programme.segments.push(Segment { id, start, end });
        Some(())
    }

    fn add_entry(&mut self) -> Option<()> {
        let Self { programme, situation, .. } = self;
        let (format, size, last) = (programme.format, programme.format.frame_samples(), programme.entries.last());
        let (mut after, end) =
            last.map_or((programme.base.clone(), programme.end() * size), |it| (it.after.clone(), it.end()));
        after.forget_deleted(self.inputs.library, &self.lists);
        let wait_ms = format.ms(end.saturating_sub(situation.position * size));
        let time = situation.now.map(|now| LocalTime { ms: now.ms + wait_ms, ..now });
        let Pick { entry_id, id, track, list } = after.next(&self.lists, (&self.requests, &self.edits), time)?;
        // A request follows the rules of the mount's first playlist of songs.
        let songs = || self.lists.iter().find(|list| list.playlist.jingle.is_none());
        let default = Playlist::default();
        let playlist = list.or_else(songs).map_or(&default, |list| list.playlist);
        let [offset, stop] =
            [track.levels.start_us, track.levels.end_us].map(|us| format.samples(Duration::from_micros(us)));
        let length = stop.saturating_sub(offset).max(size);
        let overlap_max = format.samples(Duration::from_millis(playlist.crossfade_ms().into())).min(length / 2);
        let overlap = last.map_or(0, |last| last.overlap_max.min(overlap_max));
        let cover = autoradio_library::cover_path(id, track);
        let title = match playlist.jingle {
            Some(_) => last.map(|last| last.title.clone()).unwrap_or_default(),
            None if cover.is_empty() => track.tags.to_title(""),
            None => track.tags.to_title(&format!("{}{cover}", self.inputs.base_url)),
        };
        let gain_max_cdb = GAIN_MAX_CDB.min(format.ceiling_cdb() + LIMITING_MAX_CDB - track.levels.peak_cdb);
        let gain_cdb = track.levels.loudness_cdb.map_or(0, |loudness| (TARGET_CDB - loudness).min(gain_max_cdb));
        let entry = Entry {
            id: entry_id,
            track: id,
            added_ms: track.added_ms,
            bytes: track.bytes,
            playlist: list.map(|list| list.name.clone()),
            is_jingle: playlist.jingle.is_some(),
            title,
            start: end - overlap,
            length,
            offset,
            fade_in: overlap,
            fade_out: 0,
            overlap_max,
            is_cut: false,
            gain_cdb: playlist.normalize.then_some(gain_cdb),
            peak_cdb: track.levels.peak_cdb,
            changes_format: track.levels.changes_format,
            after,
        };
        if let Some(last) = programme.entries.last_mut().filter(|last| !last.is_cut) {
            last.fade_out = overlap;
        }
        programme.entries.push(entry);
        Some(())
    }
}
