//! The part of a mount's schedule that playout must follow in the near future.

use std::{ops::Range, time::Duration};

use autoradio_machine::{
    Catalog, Mount, MountName,
    library::{Chapter, Clip, Library, PlaylistName},
};
use autoradio_text::Action;
use autoradio_timetable::{Airtime, DjTimes, timetable};
use jiff::tz::TimeZone;

use super::lists::staleness_ms;

/// Playout follows a show from this long before its start, so that a large file is copied and encoded in time.
pub(crate) const LEAD: Duration = Duration::from_secs(180);

/// The file that a show plays: an upload, a track, or the episode that it repeats.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ShowFile {
    pub clip: Clip,
    /// The time at which the file's first sample is due.
    pub start_ms: u64,
    pub chapters: Vec<Chapter>,
}

/// Why a show has no file, although it should have one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Missing {
    Episode,
    Track,
    FreshTrack,
}

/// One airtime of a show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Part {
    pub name: String,
    pub period: Range<u64>,
    /// How long before this airtime its broadcast began, if another show has interrupted that.
    pub earlier_ms: u64,
    pub finish_track: bool,
    pub file: Option<ShowFile>,
    pub playlist: Option<PlaylistName>,
    /// Whether the mount's inserts play during the playlist.
    pub has_inserts: bool,
    /// Whether the show has DJs or a relay.
    pub has_source: bool,
    pub djs: Vec<String>,
    pub missing: Option<Missing>,
}

impl Part {
    fn new(catalog: &Catalog, name: &MountName, Airtime { broadcast, period }: &Airtime<'_>, now_ms: u64) -> Self {
        let (show, start_ms) = (broadcast.show, broadcast.period.start);
        let upload = catalog.upload(name, show.id, broadcast.regular_start);
        let file = match (upload, show.repeat_of(), show.track()) {
            (Some((_, clip)), ..) => Some(Ok((Clip::clone(clip), Vec::new()))),
            (None, Some(original), _) => {
                let episode = catalog.repeated(name, original, start_ms).ok_or(Missing::Episode);
                Some(episode.map(|(_, episode)| (episode.clip().clone(), episode.chapters())))
            }
            (None, None, Some(id)) => Some(match catalog.library.track_for(id, Some(name)) {
                None => Err(Missing::Track),
                Some(track) if track.is_stale(staleness_ms(now_ms, start_ms)) => Err(Missing::FreshTrack),
                Some(track) => Ok((Clip { id, track: track.clone() }, Vec::new())),
            }),
            (None, None, None) => None,
        };
        Self {
            name: show.name.clone(),
            period: period.clone(),
            earlier_ms: period.start.saturating_sub(start_ms),
            finish_track: show.finish_track,
            missing: file.as_ref().and_then(|file| file.as_ref().err().copied()),
            file: file.and_then(Result::ok).map(|(clip, chapters)| ShowFile { clip, start_ms, chapters }),
            playlist: show.playlist().cloned(),
            has_inserts: show.inserts,
            has_source: !show.djs.is_empty() || show.relay().is_some(),
            djs: show.djs.clone(),
        }
    }

    /// Whether only a DJ or a relay supplies the show's audio.
    pub(super) fn is_live(&self) -> bool {
        self.has_source && self.file.is_none() && self.playlist.is_none()
    }

    /// Why the show has nothing to play, although it should have.
    pub(crate) fn problem(&self, library: &Library, mount: &MountName) -> Option<String> {
        let why = match self.playlist.as_ref().map(|name| (name, library.playlist_for(name, mount))) {
            _ if self.file.is_some() => return None,
            Some((name, None)) => format!("its playlist {name} does not exist{}", Action::ListPlaylists),
            Some((name, Some(playlist))) if library.members(playlist, self.period.start).is_empty() => {
                format!("its playlist {name} has no tracks; add some{}", Action::AddTracks)
            }
            None => match self.missing? {
                Missing::Episode => {
                    format!("the show that it repeats has no episode{}", Action::ListEpisodes.on(mount))
                }
                Missing::Track => "its track is no longer in the library; restore it, or choose another".into(),
                Missing::FreshTrack => "its track is stale; check the track's download".into(),
            },
            _ => return None,
        };
        Some(format!("the show {:?} cannot play, because {why}", self.name))
    }
}

/// The current and the next shows of a mount.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Agenda {
    pub parts: Vec<Part>,
    /// The times at which a waiting DJ or relay may take over.
    pub handovers_ms: Vec<u64>,
    /// Whether a source waits for the mount while there are shows.
    pub has_waiting_source: bool,
}

impl Agenda {
    pub(crate) fn new(
        catalog: &Catalog,
        (name, mount): (&MountName, &Mount),
        zone: &TimeZone,
        during: &Range<u64>,
        has_waiting_source: bool,
    ) -> Self {
        let (airtimes, mut handovers_ms) = (timetable(mount, zone, during), Vec::new());
        if has_waiting_source {
            let shows = airtimes.iter().map(|airtime| (airtime.broadcast.show, airtime.period.start));
            let live = shows.filter(|(show, _)| !show.djs.is_empty() || show.relay().is_some());
            let with_slots = DjTimes::all(mount).filter(|times| !times.dj.slots.is_empty());
            let slots = with_slots.flat_map(|times| times.periods(zone, during.start)).map(|period| period.start);
            handovers_ms.extend(live.map(|(_, start_ms)| start_ms).chain(slots.filter(|ms| during.contains(ms))));
        }
        let parts: Vec<_> = airtimes.iter().map(|airtime| Part::new(catalog, name, airtime, during.start)).collect();
        Self { has_waiting_source: has_waiting_source && !parts.is_empty(), parts, handovers_ms }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.parts.is_empty() && self.handovers_ms.is_empty()
    }

    /// Whether playout has audio of its own for one of the shows.
    pub(crate) fn has_content(&self) -> bool {
        self.parts.iter().any(|part| part.file.is_some() || part.playlist.is_some())
    }

    pub(crate) fn at(&self, time_ms: u64) -> Option<&Part> {
        self.parts.iter().find(|part| part.period.contains(&time_ms))
    }

    /// `from_ms`, and then the later times at which the audio may have to change, in order.
    pub(super) fn cues_from(&self, from_ms: u64) -> Vec<u64> {
        let ends = self.parts.iter().flat_map(|part| [part.period.start, part.period.end]);
        let later = ends.chain(self.handovers_ms.iter().copied()).filter(|cue_ms| *cue_ms > from_ms);
        let mut cues: Vec<_> = later.chain([from_ms]).collect();
        cues.sort_unstable();
        cues.dedup();
        cues
    }
}
